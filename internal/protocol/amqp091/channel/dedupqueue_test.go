package channel

import (
	"fmt"
	"slices"
	"testing"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/wire"
	"github.com/warrenmq/warren/internal/engine"
)

// declareUnique declares a queue that removes duplicates.
func declareUnique(t *testing.T, ch *Channel, name string, more ...any) {
	t.Helper()
	declare(t, ch, &wire.QueueDeclare{Queue: name, Durable: true, Arguments: arguments(append([]any{"x-message-deduplication", true}, more...)...)})
}

// get takes a message and returns its delivery tag.
func get(t *testing.T, ch *Channel, queue string) (tag uint64) {
	t.Helper()
	if ok, err := ch.Get(queue, false); err != nil || !ok {
		t.Fatal(ok, err)
	}
	for _, r := range drain(t, ch.conn) {
		if m, is := r.method.(*wire.BasicGetOk); is {
			tag = m.DeliveryTag
		}
	}
	return tag
}

// A queue takes no message whose value another one in it has, ready or with a consumer. The publisher gets an ack,
// also when the queue is full. An ack that the same client has sent before lets the next one in.
func TestQueueRemovesDuplicates(t *testing.T) {
	e := newTestEngine(t, engine.Config{Clock: newHandClock()})
	c, ch := open(t, e)
	declareUnique(t, ch, "q", "x-max-length", 2, "x-overflow", "reject-publish")
	declare(t, ch, &wire.QueueDeclare{Queue: "all"})
	for _, queue := range []string{"q", "all"} {
		must(t, ch.BindQueue(&wire.QueueBind{Queue: queue, Exchange: "amq.fanout"}))
	}
	_, pub := open(t, e)
	must(t, pub.SelectConfirm())
	publish := func(id uint64, value any) bool {
		must(t, send(pub, publishing{exchange: "amq.fanout", id: id, headers: onlyOnce(value), mandatory: true}))
		pub.conn.Flush()
		return awaitOutcomes(t, pub.conn, 1)[0]
	}
	for id, value := range []any{"a", "a", int32(7), int64(7), "a"} {
		if !publish(uint64(id+1), value) {
			t.Errorf("message %d is refused", id+1)
		}
	}
	if publish(6, "b") {
		t.Error("a full queue takes a message")
	}
	sameIDs(t, "beside it", idsIn(t, e, "all"), 1, 2, 3, 4, 5, 6)
	tag := get(t, ch, "q")
	if !publish(7, "a") {
		t.Error("what a consumer has can be repeated")
	}
	must(t, ch.Ack(tag, false)) // both in one read of the connection
	must(t, send(ch, publishing{key: "q", id: 8, headers: onlyOnce("a")}))
	c.Flush()
	if s := e.Queue("/", "q").Status(); s.Duplicates != 4 || s.Values != 2 {
		t.Errorf("%d duplicates and %d values", s.Duplicates, s.Values)
	}
	sameIDs(t, "in the queue", idsIn(t, e, "q"), 3, 8)
}

// A dead letter may come back to its queue, and a transaction may replace what it acknowledges.
func TestQueueLetsGoOfValues(t *testing.T) {
	e := newTestEngine(t, engine.Config{Clock: newHandClock()})
	c, ch := open(t, e)
	declareUnique(t, ch, "q", "x-dead-letter-exchange", "", "x-dead-letter-routing-key", "q")
	must(t, send(ch, publishing{key: "q", id: 1, headers: onlyOnce("a")}))
	c.Flush()
	must(t, ch.Reject(get(t, ch, "q"), false))
	tag := get(t, ch, "q")
	must(t, ch.SelectTx())
	must(t, send(ch, publishing{key: "q", id: 2, headers: onlyOnce("a")}))
	must(t, send(ch, publishing{key: "q", id: 3, headers: onlyOnce("a")}))
	must(t, ch.Ack(tag, false))
	must(t, ch.CommitTx(func() {}))
	sameIDs(t, "after the transaction", idsIn(t, e, "q"), 2)
}

// Wherever the machine stops: a publisher that then repeats everything that nobody has consumed has stored each
// message once. That holds for messages in a checkpoint, in pages on the disk and in the log.
func TestQueueDuplicatesAndCrash(t *testing.T) {
	const n = 700
	publish := func(e *engine.Engine, from, to uint64) {
		c, ch := open(t, e)
		for id := from; id <= to; id++ {
			must(t, send(ch, publishing{key: "q", id: id, persistent: true, headers: onlyOnce(fmt.Sprint(id))}))
		}
		c.Flush()
		must(t, settled(e))
		c.Close()
	}
	crashesDuringAt(t, newHandClock(), func(e *engine.Engine) {
		_, ch := open(t, e)
		declareUnique(t, ch, "q")
		publish(e, 1, n*4/5)
		probe(e).Janitor().Round() // moves the middle of the index to the disk
	}, func(e *engine.Engine) {
		if err := probe(e).Janitor().Checkpoint(never); err != nil {
			t.Error(err)
		}
		publish(e, n/2, n)
	}, func(e *engine.Engine, crash string, _ bool) {
		publish(e, 1, n)
		got := idsIn(t, e, "q")
		slices.Sort(got)
		sameIDs(t, crash, got, upTo(n)...)
		publish(e, 1, 3)
		sameIDs(t, crash+", after all are consumed", idsIn(t, e, "q"), 1, 2, 3)
	})
}

// The argument may be written as text, as some clients do. Anything else is refused.
func TestQueueDeduplicationArgument(t *testing.T) {
	e := newTestEngine(t, engine.Config{Clock: newHandClock()})
	_, ch := open(t, e)
	declare(t, ch, &wire.QueueDeclare{Queue: "q", Arguments: arguments("x-message-deduplication", "true")})
	if !e.Queue("/", "q").Status().Def.Config.Deduplicates {
		t.Error("the text has no effect")
	}
	if _, err := ch.DeclareQueue(&wire.QueueDeclare{Queue: "r", Arguments: arguments("x-message-deduplication", 1)}); err == nil || err.Code != amqp.PreconditionFailed {
		t.Error(err)
	}
}
