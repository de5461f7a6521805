package topology

import (
	"errors"
	"strings"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/internal/core/deadletter"
)

// Declare sends all declarations without waiting for answers.
func (t *Topology) Declare(ch *amqp.Channel) (err error) {
	const noWait = true
	for _, e := range t.Exchanges {
		err = errors.Join(err, ch.ExchangeDeclare(e.Name, e.Type, e.Durable, e.AutoDelete, e.Internal, noWait, e.Arguments))
	}
	for _, q := range t.Queues {
		_, qerr := ch.QueueDeclare(q.Name, q.Durable, q.AutoDelete, false, noWait, q.Arguments)
		err = errors.Join(err, qerr)
	}
	for _, b := range t.Bindings {
		if b.DestinationType == "exchange" {
			err = errors.Join(err, ch.ExchangeBind(b.Destination, b.RoutingKey, b.Source, noWait, b.Arguments))
		} else {
			err = errors.Join(err, ch.QueueBind(b.Destination, b.RoutingKey, b.Source, noWait, b.Arguments))
		}
	}
	return err
}

// Check checks whether the exchanges and queues exist. AMQP has no way to check bindings.
func (t *Topology) Check(ch *amqp.Channel) error {
	for _, e := range t.Exchanges {
		if e.Type == delayedType && deadletter.InDelayNetwork(e.Name) {
			continue // older versions did not declare it, and a client that only checks does not use it: see On
		}
		if err := ch.ExchangeDeclarePassive(e.Name, e.Type, e.Durable, e.AutoDelete, e.Internal, false, nil); err != nil {
			return err
		}
	}
	for _, q := range t.Queues {
		if _, err := ch.QueueDeclarePassive(q.Name, q.Durable, q.AutoDelete, false, false, nil); err != nil {
			return err
		}
	}
	return nil
}

// Advice returns what to do about a declaration that the server has refused, or an empty string if
// there is no advice. passive means that the client only checked.
func Advice(err error, passive bool) string {
	refused, ok := errors.AsType[*amqp.Error](err)
	switch {
	case !ok:
		return ""
	case refused.Code == amqp.PreconditionFailed && strings.Contains(refused.Reason, "inequivalent arg") && strings.Contains(refused.Reason, " for exchange "):
		return "; it already exists with other properties: declare those (Exchange.Kind, Arguments), do not declare it (an empty Kind), or delete it"
	case refused.Code == amqp.PreconditionFailed && strings.Contains(refused.Reason, "inequivalent arg"):
		return "; it already exists with other properties: declare those (Queue.Type, DeliveryLimit, Arguments), do not declare it (Queue.Existing), or delete it"
	case refused.Code == amqp.PreconditionFailed && strings.Contains(refused.Reason, "invalid arg"):
		return "; the server does not accept these arguments for a queue of this type: see Queue.Arguments and Queue.Type"
	case refused.Code == amqp.AccessRefused && !passive && strings.Contains(refused.Reason, "refused for user"):
		return "; this user has no permission to declare: use another user for that (warren topology apply), and set Config.Passive"
	case refused.Code == amqp.NotFound && passive:
		return "; Config.Passive declares nothing: declare it beforehand (warren topology apply)"
	case refused.Code == amqp.NotFound && strings.Contains(refused.Reason, "no exchange"):
		return "; declare it beforehand, or set Exchange.Kind, so that this program declares it"
	case refused.Code == amqp.NotFound:
		return "; declare it beforehand, or do not set Queue.Existing, so that this program declares it"
	}
	return ""
}
