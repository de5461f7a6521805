package checks

import (
	"fmt"

	"github.com/warrenmq/warren/internal/mgmt/rows"
)

// used reports whether the queue has messages, or has had any since the broker started.
func used(q *rows.Queue) bool {
	return q.Messages > 0 || q.Stats.Publish > 0 || q.Stats.DeliverGet > 0
}

// transientQueues finds queues with traffic that do not survive a restart. It skips
// exclusive queues, which end with their connection anyway.
func (x *examination) transientQueues() {
	for i := range x.now.Queues {
		q := &x.now.Queues[i]
		if q.Durable || q.Exclusive || !used(q) || !x.meant(q.Name) {
			continue
		}
		severity, seen := Loss, "the queue is not durable, and has had messages"
		if q.AutoDelete {
			severity, seen = Suspicion, "the queue is neither durable nor outlives its consumers (auto-delete), and has had messages"
		}
		x.add(Finding{TransientQueue, severity, q.VHost, "queue " + q.Name, seen,
			"when the broker restarts or crashes, the queue is lost with its bindings and all its messages, even persistent ones, and so is everything published to it until it is declared again",
			"declare it with durable true, under another name or after deleting it, because the durability of a queue cannot be changed; a reliable.Queue is always durable"})
	}
}

// transientExchanges finds exchanges that do not survive a restart, although a durable
// queue is bound to them or somebody publishes to them.
func (x *examination) transientExchanges() {
	for i := range x.now.Exchanges {
		e := &x.now.Exchanges[i]
		if e.Durable || e.Internal || e.Name == "" || len(x.o.Queues) > 0 {
			continue
		}
		var lasting []string
		for _, b := range x.bindings[Place{e.VHost, e.Name}] {
			if q := x.queues[Place{b.VHost, b.Destination}]; b.DestinationType == "queue" && q != nil && q.Durable {
				lasting = append(lasting, b.Destination)
			}
		}
		severity, seen := Risk, "the exchange is not durable, but durable queues are bound to it: "+some(lasting)
		if len(lasting) == 0 {
			if e.Stats.PublishIn == 0 {
				continue
			}
			severity = Suspicion
			seen = fmt.Sprintf("the exchange is not durable, and %s published to it", wasWere(e.Stats.PublishIn))
		}
		x.add(Finding{TransientExchange, severity, e.VHost, "exchange " + e.Name, seen,
			"when the broker restarts, the exchange and its bindings are gone: publishers get error 404 until it is declared again, and their messages reach no queue until the bindings are created again",
			"declare it with durable true, under another name or after deleting it, because the durability of an exchange cannot be changed"})
	}
}

func wasWere(n uint64) string {
	if n == 1 {
		return "1 message was"
	}
	return fmt.Sprintf("%d messages were", n)
}

// allPersistent reports whether all bytes in a queue are of persistent messages. RabbitMQ's numbers of messages and of
// persistent ones can be seconds apart, so they differ in a busy queue. Both sizes are of the same moment.
func allPersistent(q *rows.Queue) bool {
	return q.Bytes != nil && q.PersistentBytes != nil && *q.Bytes > 0 && *q.Bytes == *q.PersistentBytes
}

// transient finds messages that would be lost in a restart.
func (x *examination) transient() {
	x.work(func(q *rows.Queue) {
		if q.Type == "quorum" {
			return // quorum queues keep all messages
		}
		seen, sampled := "", 0
		for _, m := range x.o.Samples[placeOf(q)] {
			if mode, ok := m.Properties.Number("delivery_mode"); !ok || mode != 2 {
				sampled++
			}
		}
		switch {
		case q.Persistent != nil && *q.Persistent < q.Messages && !allPersistent(q):
			seen = fmt.Sprintf("%d of its %s are transient", q.Messages-*q.Persistent, count(q.Messages, "message"))
		case q.Transient > 0:
			seen = fmt.Sprintf("%d of the messages that came since the broker started were transient", q.Transient)
		case sampled > 0:
			seen = fmt.Sprintf("%d of %s that were looked at are transient", sampled, count(len(x.o.Samples[placeOf(q)]), "message"))
		default:
			return
		}
		x.add(Finding{TransientMessages, Loss, q.VHost, "queue " + q.Name, seen + ", although the queue is durable",
			"these messages are lost when the broker restarts or crashes, even if they were confirmed",
			"in the program: publish with DeliveryMode: amqp.Persistent (delivery_mode 2); reliable.NewPublisher always does"})
	})
}
