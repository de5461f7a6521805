package headers

import (
	"fmt"
	"strings"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/reliable/internal/topology"
)

// maxHeaderBytes bounds the size of a message's headers. They share a frame with the other
// properties, and servers accept frames of 128 KiB by default. The rest is reserved, because
// headers grow on a message's way (x-death, retries).
const maxHeaderBytes = 96 << 10

// tableBytes returns the approximate size of a table in a frame. The real size is never larger.
func tableBytes(t amqp.Table) int {
	n := 4
	for name, value := range t {
		n += 2 + len(name) + valueBytes(value)
	}
	return n
}

func valueBytes(v any) int {
	switch v := v.(type) {
	case string:
		return 4 + len(v)
	case []byte:
		return 4 + len(v)
	case amqp.Table:
		return tableBytes(v)
	case []any:
		n := 4
		for _, e := range v {
			n += 1 + valueBytes(e)
		}
		return n
	case time.Time:
		return 8
	}
	return 8 // numbers, booleans, decimals, nil
}

// longName looks for a name that is too long, in a table or in one inside it.
func longName(v any) (name string, found bool) {
	switch v := v.(type) {
	case amqp.Table:
		for name, value := range v {
			if len(name) > topology.MaxShortString {
				return name, true
			}
			if name, found = longName(value); found {
				return name, true
			}
		}
	case []any:
		for _, e := range v {
			if name, found = longName(e); found {
				return name, true
			}
		}
	}
	return "", false
}

// check refuses headers that cannot be sent.
func check(h amqp.Table) error {
	if err := h.Validate(); err != nil {
		return fmt.Errorf("reliable: headers: %w", err)
	}
	if size := tableBytes(h); size > maxHeaderBytes {
		return fmt.Errorf("reliable: the headers have %d bytes, at most %d are possible: they have to fit one frame", size, maxHeaderBytes)
	}
	if name, found := longName(h); found {
		return fmt.Errorf("reliable: the name of header %.20q… has %d bytes, at most %d are possible", name, len(name), topology.MaxShortString)
	}
	return nil
}

// Check refuses a message that AMQP cannot express. Such a message would end the connection, for
// all who use it. Check also refuses headers that only the toolkit may set.
func Check(key string, m *amqp.Publishing) error {
	if err := CheckOurs(key, m); err != nil {
		return err
	}
	if m.Priority > 9 {
		return fmt.Errorf("reliable: the priority is %d, it has to be 0 to 9", m.Priority)
	}
	for name := range m.Headers {
		if strings.HasPrefix(name, prefix) {
			return fmt.Errorf("reliable: header %q: names that begin with wrn- belong to this package", name)
		}
	}
	return nil
}

// CheckOurs is Check for copies. They have headers of the toolkit, and any priority that their
// publisher has chosen.
func CheckOurs(key string, m *amqp.Publishing) error {
	for _, field := range [...]struct{ name, value string }{
		{"routing key", key}, {"message id", m.MessageId}, {"type", m.Type}, {"content type", m.ContentType}, {"correlation id", m.CorrelationId},
		{"content encoding", m.ContentEncoding}, {"reply-to", m.ReplyTo}, {"app id", m.AppId}, {"expiration", m.Expiration}, {"user id", m.UserId},
	} {
		if len(field.value) > topology.MaxShortString {
			return fmt.Errorf("reliable: the %s has %d bytes, at most %d are possible", field.name, len(field.value), topology.MaxShortString)
		}
	}
	if len(m.Headers) == 0 {
		return nil
	}
	return check(m.Headers)
}
