package channel

import (
	"strconv"
	"testing"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/wire"
	"github.com/warrenmq/warren/internal/engine"
)

// Messages of one key and without headers are spread over all queues of an exchange
// that draws lots, also within one read: the connection caches no route to it.
func TestVolatileRouteIsDrawnForEachMessage(t *testing.T) {
	e := newTestEngine(t, engine.Config{})
	c, ch := open(t, e)
	must(t, ch.DeclareExchange(&wire.ExchangeDeclare{Exchange: "lots", Type: "x-local-random"}))
	names := []string{"a", "b"}
	for _, name := range names {
		declare(t, ch, &wire.QueueDeclare{Queue: name})
		must(t, ch.BindQueue(&wire.QueueBind{Queue: name, Exchange: "lots"}))
	}
	must(t, ch.SelectConfirm())
	const n = 200
	for id := range uint64(n) {
		must(t, send(ch, publishing{exchange: "lots", key: "k", id: id + 1, mandatory: true}))
	}
	c.Flush()
	list := drain(t, c)
	if returned := countOf[*wire.BasicReturn](list); returned != 0 {
		t.Errorf("%d messages returned", returned)
	}
	sum := 0
	for _, name := range names {
		d, err := ch.DeclareQueue(&wire.QueueDeclare{Queue: name, Passive: true})
		must(t, err)
		sum += int(d.Messages)
		if d.Messages == 0 { // by chance once in 2^199 runs
			t.Errorf("queue %s got none of %d messages", name, n)
		}
	}
	if sum != n {
		t.Errorf("the queues hold %d messages, want %d", sum, n)
	}
}

// A hash of the message id is taken for each message, although all have the same key, and
// no headers.
func TestHashOfPropertyIsTakenForEachMessage(t *testing.T) {
	e := newTestEngine(t, engine.Config{})
	c, ch := open(t, e)
	must(t, ch.DeclareExchange(&wire.ExchangeDeclare{
		Exchange: "x", Type: "x-consistent-hash", Arguments: amqp.Table{{Key: "hash-property", Value: "message_id"}},
	}))
	names := []string{"a", "b"}
	for _, name := range names {
		declare(t, ch, &wire.QueueDeclare{Queue: name})
		must(t, ch.BindQueue(&wire.QueueBind{Queue: name, Exchange: "x", RoutingKey: "1"}))
	}
	for range 2 {
		for id := range uint64(50) {
			must(t, send(ch, publishing{exchange: "x", key: "k", messageID: strconv.FormatUint(id, 10)}))
		}
	}
	c.Flush()
	for _, name := range names {
		d, err := ch.DeclareQueue(&wire.QueueDeclare{Queue: name, Passive: true})
		must(t, err)
		if d.Messages == 0 || d.Messages%2 != 0 {
			t.Errorf("queue %s has %d messages, where each id came twice", name, d.Messages)
		}
	}
}
