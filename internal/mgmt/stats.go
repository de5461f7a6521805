package mgmt

import (
	"slices"

	"github.com/warrenmq/warren/internal/core/status"
)

// kindName returns the name of a count in message_stats.
func kindName(k status.Kind) string {
	return [status.Kinds]string{
		"publish", "confirm", "return_unroutable", "drop_unroutable", "deliver", "deliver_no_ack",
		"get", "get_no_ack", "get_empty", "redeliver", "ack",
	}[k]
}

// publishKinds and deliverKinds return the counts that RabbitMQ shows together. If one of
// them is not zero, all of them are present.
func publishKinds() []status.Kind {
	return []status.Kind{status.Publish, status.Confirm, status.ReturnUnroutable, status.DropUnroutable}
}

func deliverKinds() []status.Kind {
	return []status.Kind{status.Ack, status.Deliver, status.DeliverNoAck, status.Get, status.GetNoAck, status.GetEmpty, status.Redeliver}
}

// messageStats returns message_stats. It is an empty object if nothing has happened.
func messageStats(c *status.Counts, r *status.Rates, publishing []status.Kind) object {
	o := object{}
	if anyOf(c, publishing) {
		o = appendKinds(o, c, r, publishing)
	}
	if anyOf(c, deliverKinds()) {
		o = appendKinds(o, c, r, deliverKinds())
		o = counted(o, "deliver_get", c.DeliverGet(), r.DeliverGet())
	}
	return o
}

func anyOf(c *status.Counts, kinds []status.Kind) bool {
	return slices.ContainsFunc(kinds, func(k status.Kind) bool { return c[k] > 0 })
}

func appendKinds(o object, c *status.Counts, r *status.Rates, kinds []status.Kind) object {
	for _, k := range kinds {
		o = counted(o, kindName(k), c[k], r[k])
	}
	return o
}

// counted adds a number and its rate, in the form that RabbitMQ uses everywhere.
func counted[N any](o object, name string, n N, perSecond float64) object {
	return append(o, member{name, n}, member{name + "_details", object{{"rate", perSecond}}})
}

// withStats adds message_stats if it is not empty.
func withStats(o object, stats object) object {
	if len(stats) == 0 {
		return o
	}
	return o.With("message_stats", stats)
}

// queueTotals adds the numbers of messages of one or many queues.
func queueTotals(o object, ready, unacked int, readyRate, unackedRate float64) object {
	o = counted(o, "messages", ready+unacked, readyRate+unackedRate)
	return readyAndUnacked(o, ready, unacked, readyRate, unackedRate)
}

func readyAndUnacked(o object, ready, unacked int, readyRate, unackedRate float64) object {
	o = counted(o, "messages_ready", ready, readyRate)
	return counted(o, "messages_unacknowledged", unacked, unackedRate)
}
