package topology

import (
	"strings"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/exchange"
)

// systemPrefix is the beginning of names that only the broker may create.
const systemPrefix = "amq."

// ReplyPrefix is the beginning of the names for direct reply-to, which are not queues.
const ReplyPrefix = "amq.rabbitmq.reply-to."

// describe returns a resource as RabbitMQ's error texts name it: queue 'q' in vhost '/'.
func (v *VHost) describe(kind exchange.DestKind, name string) string {
	return kind.String() + " '" + name + "' in vhost '" + v.name + "'"
}

func (v *VHost) describeQueue(name string) string { return v.describe(exchange.Queue, name) }

func (v *VHost) describeExchange(name string) string { return v.describe(exchange.Exchange, name) }

// NoQueue returns the 404 for a queue that does not exist.
func (v *VHost) NoQueue(name string) *amqp.Error {
	return amqp.ChannelError(amqp.NotFound, "no %s", v.describeQueue(name))
}

// NoExchange returns the 404 for an exchange that does not exist.
func (v *VHost) NoExchange(name string) *amqp.Error {
	return amqp.ChannelError(amqp.NotFound, "no %s", v.describeExchange(name))
}

func defaultExchangeRefused() *amqp.Error {
	return amqp.ChannelError(amqp.AccessRefused, "operation not permitted on the default exchange")
}

func reservedName(kind exchange.DestKind, name string) *amqp.Error {
	if !strings.HasPrefix(name, systemPrefix) {
		return nil
	}
	return amqp.ChannelError(amqp.AccessRefused, "%s name '%s' contains reserved prefix 'amq.*'", kind, name)
}

// precondition returns a 406 with this text. The text is not a format, because it may
// contain a client's percent signs.
func precondition(text string) *amqp.Error {
	return amqp.ChannelError(amqp.PreconditionFailed, "%s", text)
}

var nameCleaner = strings.NewReplacer("\r", "", "\n", "")

// CleanName returns a name without CR and LF. As in RabbitMQ, declares, deletes and
// bindings read names this way. These methods call CleanName themselves, but permission
// checks that come before them must do so too. Publishing and consuming use names
// unchanged.
func CleanName(name string) string {
	if strings.ContainsAny(name, "\r\n") {
		return nameCleaner.Replace(name)
	}
	return name
}
