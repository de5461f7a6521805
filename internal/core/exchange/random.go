package exchange

import "github.com/warrenmq/warren/internal/core/amqp"

// random sends each message along one of its bindings, chosen at random. It implements
// RabbitMQ's x-random, and also x-local-random, which accepts fewer bindings.
type random struct{ all fanout }

func newRandom(amqp.Table, Names) Table { return new(random) }

// checkLocalRandomBinding accepts only bindings of classic queues with an empty key. The
// checks, their order and the error texts are RabbitMQ's, including the text for an
// exchange as destination.
func checkLocalRandomBinding(b NewBinding) string {
	switch {
	case b.Key != "":
		return "Non empty binding '" + b.Key + "' key not permitted"
	case b.Kind == Exchange:
		return "Destination not found"
	case b.QueueType != "classic":
		return "Queue type rabbit_" + b.QueueType + "_queue not valid for this exchange type"
	}
	return ""
}

func (t *random) Bind(key string, args amqp.Table, d Dest) bool { return t.all.Bind(key, args, d) }

func (t *random) Unbind(key string, args amqp.Table, d Dest) bool { return t.all.Unbind(key, args, d) }

func (t *random) Route(dst []Dest, m Message) []Dest {
	entries := t.all.all.entries
	if len(entries) == 0 {
		return dst
	}
	return append(dst, entries[m.Random%uint64(len(entries))].dest)
}

func (t *random) Len() int { return t.all.Len() }
