package topology

import (
	"fmt"
	"slices"
	"strings"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/exchange"
)

const typeArg = "x-queue-type"

// withQueueType returns the arguments of a declare with x-queue-type added if it was
// missing. The type is the virtual host's default, or classic for a queue that is
// transient, exclusive or auto-delete. As in RabbitMQ, the table is sorted if something was
// added. The function does not change r.Args.
func withQueueType(r DeclareQueue) amqp.Table {
	args := r.Args
	if _, ok := args.Get(typeArg); ok {
		return args
	}
	name := Classic.String()
	if r.DefaultType != "" && r.Durable && !r.Exclusive && !r.AutoDelete {
		name = r.DefaultType
	}
	out := make(amqp.Table, 0, len(args)+1)
	out = append(append(out, args...), amqp.Field{Key: typeArg, Value: name})
	slices.SortStableFunc(out, func(a, b amqp.Field) int { return strings.Compare(a.Key, b.Key) })
	return out
}

// queueTypeOf reads x-queue-type. Like RabbitMQ, it treats the types "" and "undefined" as
// classic.
func queueTypeOf(args amqp.Table) QueueType {
	switch s, _ := amqp.Lookup[string](args, typeArg); s {
	case "quorum":
		return Quorum
	case "stream":
		return Stream
	}
	return Classic
}

// checkQueueType refuses unknown types.
func checkQueueType(v any, _ amqp.Table) string {
	s, ok := v.(string)
	if !ok {
		return unacceptable(v)
	}
	switch s {
	case "classic", "quorum", "stream", "", "undefined":
		return ""
	}
	return exchange.QuoteTerm("unsupported queue type '" + s + "'")
}

// serverNamedAllowed refuses names chosen by the broker for queue types that outlive their
// declarer, because only the declarer would know the name.
func serverNamedAllowed(args amqp.Table) *amqp.Error {
	v, _ := args.Get(typeArg)
	switch v {
	case "classic", "", "undefined":
		return nil
	case "quorum", "stream":
		return precondition(fmt.Sprintf("Cannot declare a server-named queue for type rabbit_%s_queue", v))
	}
	return precondition(fmt.Sprintf("unknown queue type '%v'", v))
}

// checkQueueArgs checks the arguments of a new queue, in RabbitMQ's order.
func (v *VHost) checkQueueArgs(name string, r DeclareQueue) *amqp.Error {
	on := v.describeQueue(name)
	invalid := func(key, reason string) *amqp.Error {
		return precondition("invalid arg '" + key + "' for " + on + ": " + reason)
	}
	if dlx, ok := r.Args.Get("x-dead-letter-exchange"); ok {
		if _, isString := dlx.(string); !isString {
			return precondition(fmt.Sprintf("invalid type '%s' for arg 'x-dead-letter-exchange' in %s",
				amqp.TypeName(dlx), on))
		}
	}
	if t, ok := r.Args.Get(typeArg); ok {
		if reason := checkQueueType(t, r.Args); reason != "" {
			return invalid(typeArg, reason)
		}
	}
	t := queueTypeOf(r.Args)
	for _, a := range arguments {
		if a.check == nil || !a.Known(t) {
			continue
		}
		if val, ok := r.Args.Get(a.Name); ok {
			if reason := a.check(val, r.Args); reason != "" {
				return invalid(a.Name, reason)
			}
		}
	}
	for _, f := range r.Args {
		if a, ok := argument(f.Key); ok && !a.Known(t) {
			return precondition(fmt.Sprintf("invalid arg '%s' for %s of queue type rabbit_%s_queue", f.Key, on, t))
		}
	}
	if t == Classic {
		return nil
	}
	if err := lastingProperties(on, r); err != nil || t == Quorum {
		return err
	}
	return checkStreamSizes(r.Args)
}

// lastingProperties refuses properties that do not fit a queue that outlives its declarer.
func lastingProperties(on string, r DeclareQueue) *amqp.Error {
	property := ""
	switch {
	case r.AutoDelete:
		property = "auto-delete"
	case r.Exclusive:
		property = "exclusive-owner"
	case !r.Durable:
		property = "non-durable"
	default:
		return nil
	}
	return precondition("invalid property '" + property + "' for " + on)
}
