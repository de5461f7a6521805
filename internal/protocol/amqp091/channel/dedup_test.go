package channel

import (
	"fmt"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/wire"
	"github.com/warrenmq/warren/internal/engine"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

// declareOnce declares an exchange that removes duplicates and binds a queue to it.
func declareOnce(t *testing.T, ch *Channel, more ...any) {
	t.Helper()
	must(t, ch.DeclareExchange(&wire.ExchangeDeclare{Exchange: "once", Type: "x-message-deduplication", Durable: true,
		Arguments: arguments(append([]any{"x-cache-size", 1000}, more...)...)}))
	declare(t, ch, &wire.QueueDeclare{Queue: "q", Durable: true})
	must(t, ch.BindQueue(&wire.QueueBind{Queue: "q", Exchange: "once"}))
}

func onlyOnce(value any) amqp.Table { return amqp.Table{{Key: "x-deduplication-header", Value: value}} }

// outcomes returns whether a client has received acks or nacks, in the order of their frames. An
// answer for several messages counts once.
func outcomes(t *testing.T, c *Conn) (list []bool) {
	t.Helper()
	for _, r := range drain(t, c) {
		switch r.method.(type) {
		case *wire.BasicAck:
			list = append(list, true)
		case *wire.BasicNack:
			list = append(list, false)
		}
	}
	return list
}

// awaitOutcomes waits until a client has received as many acks and nacks.
func awaitOutcomes(t *testing.T, c *Conn, n int) (list []bool) {
	t.Helper()
	for deadline := time.Now().Add(5 * time.Minute); len(list) < n; runtime.Gosched() {
		if list = append(list, outcomes(t, c)...); time.Now().After(deadline) {
			t.Fatalf("only %v has come", list)
		}
	}
	return list
}

// A message is a duplicate if the header's value was there before, in any connection, as long as the
// exchange remembers it. Duplicates are confirmed, and not returned.
func TestDuplicatesAreRemoved(t *testing.T) {
	clock := newHandClock()
	e := newTestEngine(t, engine.Config{Clock: clock})
	c, ch := open(t, e)
	must(t, ch.SelectConfirm())
	declareOnce(t, ch, "x-cache-ttl", 1000)
	_, other := open(t, e)
	must(t, send(ch, publishing{exchange: "once", id: 1, headers: onlyOnce("a")}))
	must(t, send(ch, publishing{exchange: "once", id: 2, headers: onlyOnce("a"), mandatory: true}))
	must(t, send(ch, publishing{exchange: "once", id: 3, headers: onlyOnce("b")}))
	must(t, send(ch, publishing{exchange: "once", id: 4}))
	must(t, send(ch, publishing{exchange: "once", id: 5}))
	c.Flush()
	must(t, send(other, publishing{exchange: "once", id: 6, headers: onlyOnce("b")}))
	other.conn.Flush()
	if got := drain(t, c); countOf[*wire.BasicNack](got)+countOf[*wire.BasicReturn](got) > 0 || countOf[*wire.BasicAck](got) == 0 {
		t.Errorf("the publisher hears %v", got)
	}
	sameIDs(t, "at first", idsIn(t, e, "q"), 1, 3, 4, 5)
	clock.advance(time.Second + time.Microsecond)
	must(t, send(ch, publishing{exchange: "once", id: 7, headers: onlyOnce("a")}))
	c.Flush()
	sameIDs(t, "when the value has expired", idsIn(t, e, "q"), 7)
	if err := ch.SelectTx(); err == nil {
		t.Error("a channel with confirms is transactional")
	}
	must(t, other.SelectTx())
	if err := send(other, publishing{exchange: "once", id: 8, headers: onlyOnce("c")}); err == nil || err.Code != amqp.PreconditionFailed {
		t.Errorf("a transaction gets %v", err)
	}
}

// What a full queue refuses is not remembered, and neither is what reaches no queue.
func TestRefusedMessageIsNoDuplicate(t *testing.T) {
	for _, fsys := range []vfs.FS{nil, vfs.NewMem()} {
		config := engine.Config{Clock: newHandClock()}
		if fsys != nil {
			config = durableConfig(fsys, newHandClock())
		}
		e := newTestEngine(t, config)
		c, ch := open(t, e)
		must(t, ch.SelectConfirm())
		must(t, ch.DeclareExchange(&wire.ExchangeDeclare{Exchange: "once", Type: "x-message-deduplication", Durable: true, Arguments: arguments("x-cache-size", 5)}))
		publish := func(id uint64) bool {
			must(t, send(ch, publishing{exchange: "once", id: id, persistent: true, headers: onlyOnce("a")}))
			c.Flush()
			return awaitOutcomes(t, c, 1)[0]
		}
		if !publish(1) {
			t.Error("an unroutable message is refused")
		}
		declare(t, ch, &wire.QueueDeclare{Queue: "q", Durable: true, Arguments: arguments("x-max-length", 1, "x-overflow", "reject-publish")})
		must(t, send(ch, publishing{key: "q", id: 2, persistent: true}))
		c.Flush()
		awaitOutcomes(t, c, 1)
		must(t, ch.BindQueue(&wire.QueueBind{Queue: "q", Exchange: "once"}))
		if publish(3) {
			t.Error("a full queue takes a message")
		}
		sameIDs(t, "full", idsIn(t, e, "q"), 2)
		if !publish(4) || !publish(5) {
			t.Error("a message or its duplicate is refused")
		}
		sameIDs(t, "with room again", idsIn(t, e, "q"), 4)
	}
}

// A duplicate stops at the exchange that knows it. Other ways stay open.
func TestDuplicateStopsWhereItIsKnown(t *testing.T) {
	e := newTestEngine(t, engine.Config{Clock: newHandClock()})
	c, ch := open(t, e)
	declareOnce(t, ch)
	declare(t, ch, &wire.QueueDeclare{Queue: "all"})
	bind(t, ch, "all", "entry")
	must(t, ch.BindExchange(&wire.ExchangeBind{Source: "entry", Destination: "once"}))
	for id := range uint64(3) {
		must(t, send(ch, publishing{exchange: "entry", id: id + 1, headers: onlyOnce(int32(5))}))
	}
	c.Flush()
	sameIDs(t, "behind the exchange", idsIn(t, e, "q"), 1)
	sameIDs(t, "beside it", idsIn(t, e, "all"), 1, 2, 3)
}

// A duplicate is confirmed only when the first message is on the disk.
func TestDuplicateWaitsForFirst(t *testing.T) {
	fault := vfs.NewFault(vfs.NewMem())
	e := newTestEngine(t, durableConfig(fault, newHandClock()))
	_, first := open(t, e)
	declareOnce(t, first)
	c, ch := open(t, e)
	must(t, ch.SelectConfirm())
	gate := make(chan struct{})
	fault.Add(vfs.Rule{Kinds: vfs.OpDatasync | vfs.OpSync, Before: func(vfs.Op) { <-gate }})
	must(t, send(first, publishing{exchange: "once", id: 1, persistent: true, headers: onlyOnce("a")}))
	first.conn.Flush()
	must(t, send(ch, publishing{exchange: "once", id: 2, headers: onlyOnce("a")}))
	c.Flush()
	if got := outcomes(t, c); len(got) > 0 {
		t.Errorf("the duplicate is confirmed: %v", got)
	}
	close(gate)
	must(t, settled(e))
	sameIDs(t, "in the queue", idsIn(t, e, "q"), 1)
	if !awaitOutcomes(t, c, 1)[0] {
		t.Error("the duplicate is refused")
	}
}

// Wherever the machine stops: a publisher that then repeats everything has stored each message once.
func TestDuplicatesAndCrash(t *testing.T) {
	const n = 60
	publish := func(e *engine.Engine, from, to uint64) {
		c, ch := open(t, e)
		for id := from; id <= to; id++ {
			must(t, send(ch, publishing{exchange: "once", id: id, persistent: true, headers: onlyOnce(fmt.Sprint(id))}))
			if id%10 == 0 {
				c.Flush()
				must(t, settled(e))
			}
		}
		c.Flush()
		must(t, settled(e))
		c.Close()
	}
	crashesDuringAt(t, newHandClock(), func(e *engine.Engine) {
		_, ch := open(t, e)
		declareOnce(t, ch)
		publish(e, 1, n/3)
	}, func(e *engine.Engine) {
		publish(e, n/3-5, n*2/3)
		if err := probe(e).Janitor().Checkpoint(never); err != nil {
			t.Error(err)
		}
		publish(e, n/2, n)
	}, func(e *engine.Engine, crash string, _ bool) {
		publish(e, 1, n)
		got := idsIn(t, e, "q")
		slices.Sort(got)
		sameIDs(t, crash, got, upTo(n)...)
	})
}
