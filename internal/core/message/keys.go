package message

import (
	"github.com/warrenmq/warren/internal/core/amqp"
)

// ExtraKeys appends the routing keys in the CC and BCC headers (RabbitMQ's sender-selected
// distribution). hasBCC reports whether there is a BCC header, which receivers must not
// see. raw is the header table without its length. If one of the headers is not an array,
// the error is RabbitMQ's 406. Values in it that are not strings are ignored.
func ExtraKeys(dst []string, raw []byte) (keys []string, hasBCC bool, err *amqp.Error) {
	for _, name := range [...]string{"CC", "BCC"} {
		v, ok := amqp.TableLookup(raw, name)
		if !ok {
			continue
		}
		hasBCC = hasBCC || name == "BCC"
		list, ok := v.(amqp.Array)
		if !ok {
			return nil, false, badKeys(name, v)
		}
		for _, k := range list {
			if s, ok := k.(string); ok {
				dst = append(dst, s)
			}
		}
	}
	return dst, hasBCC, nil
}

func badKeys(name string, v any) *amqp.Error {
	return amqp.ChannelError(amqp.PreconditionFailed,
		"invalid message: {unacceptable_type_in_header,\"%s\",%s}", name, amqp.TypeName(v))
}

// WithoutBCC appends a copy of r without its BCC header, for receivers.
func (r Record) WithoutBCC(dst []byte) (Record, error) {
	p, err := r.Properties()
	if err != nil {
		return nil, err
	}
	p.Headers = p.Headers.Delete("BCC")
	return r.Rewrite(dst, string(r.Exchange()), string(r.Key()), &p), nil
}
