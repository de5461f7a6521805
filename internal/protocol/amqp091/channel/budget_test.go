package channel

import (
	"context"
	"fmt"
	"testing"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/wire"
	"github.com/warrenmq/warren/internal/engine"
	"github.com/warrenmq/warren/internal/engine/memory"
	"github.com/warrenmq/warren/internal/server/output"
)

// clientBytes is what the clients of an engine hold, by its budget.
// clientBytes is what clients hold that goes when they do: not what they have declared.
func clientBytes(e *engine.Engine) int64 {
	return probe(e).Alarm().Budget.Clients() - probe(e).Alarm().Budget.Definitions.Load()
}

// TestBudgetCountsOutput: what gathers for a client counts for as long as it is kept.
func TestBudgetCountsOutput(t *testing.T) {
	e := newTestEngine(t, engine.Config{})
	c, ch := open(t, e)
	declare(t, ch, &wire.QueueDeclare{Queue: "q"})
	for id := range uint64(4) {
		must(t, send(ch, publishing{key: "q", id: id + 1, bodyBytes: 100_000}))
	}
	c.Flush()
	before := clientBytes(e)
	slow, taker := open(t, e)
	consume(t, taker, Consume{Queue: "q", Tag: "t", NoAck: true})
	if n := clientBytes(e) - before; n < 300_000 || n > 1_000_000 {
		t.Errorf("output of 300 kB counts %d bytes", n)
	}
	for {
		if _, any := drainOnce(t, slow); !any {
			break
		}
	}
	if n := clientBytes(e) - before; n > 2*output.KeptBufferBytes {
		t.Errorf("%d bytes count after all was written", n)
	}
	slow.Close()
	c.Close()
	if n := clientBytes(e); n != 0 {
		t.Errorf("%d bytes count although nobody is there", n)
	}
}

// TestBudgetIsOne: what connections, transactions and halves of bodies take together is
// bounded, and counts against the memory alarm.
func TestBudgetIsOne(t *testing.T) {
	const limit = 64 << 20
	e := newTestEngine(t, engine.Config{MemoryLimitBytes: limit})
	c, ch := open(t, e)
	declare(t, ch, &wire.QueueDeclare{Queue: "q"})
	admitted := 0
	for e.AdmitConnection(false) {
		if admitted++; admitted > limit/memory.ConnTakesBytes {
			t.Fatal("connections without end")
		}
	}
	if want := limit / 8 * memory.ConnEighths / memory.ConnTakesBytes; admitted < want-1 || admitted > want {
		t.Errorf("%d connections were admitted, want %d", admitted, want)
	}
	must(t, c.Reading(1<<20, 2<<20)) // so much is always allowed
	if err := c.Reading(3<<20, 2<<20); err == nil || err.Code != amqp.ResourceError {
		t.Errorf("3 MiB of a half when connections take all: %v", err)
	}
	must(t, c.Reading(1<<20, 0)) // less is never too much
	for id := range uint64(20) {
		must(t, send(ch, publishing{key: "q", id: id + 1, bodyBytes: 1 << 20}))
		c.Flush()
	}
	if !probe(e).Alarm().Up() {
		t.Error("connections and bodies are over the limit together, and there is no alarm")
	}
	if _, err := ch.Purge("q"); err != nil {
		t.Fatal(err)
	}
	if probe(e).Alarm().Up() {
		t.Error("the alarm stays when there is no message")
	}
	for range admitted {
		e.DismissConnection(false)
	}
	must(t, c.Reading(3<<20, 0))
	c.Close()
	if n := clientBytes(e); n != 0 {
		t.Errorf("%d bytes count although nobody is there", n)
	}
}

// TestTightOutput: while clients hold much memory, little gathers for each.
func TestTightOutput(t *testing.T) {
	e := newTestEngine(t, engine.Config{MemoryLimitBytes: 64 << 20})
	c, ch := open(t, e)
	declare(t, ch, &wire.QueueDeclare{Queue: "q"})
	for id := range uint64(1000) {
		must(t, send(ch, publishing{key: "q", id: id + 1, bodyBytes: 1000}))
	}
	must(t, c.Reading(20<<20, 0))
	c.Flush()
	if !c.MemoryTight() {
		t.Fatal("20 of 64 MiB are not tight")
	}
	slow, taker := open(t, e)
	consume(t, taker, Consume{Queue: "q", Tag: "t", NoAck: true})
	if n := slow.Out.Held(); n > memory.TightOutputBytes+2000 {
		t.Errorf("%d bytes gather", n)
	}
	got := 0
	for {
		list, any := drainOnce(t, slow)
		if !any {
			break
		}
		got += countOf[*wire.BasicDeliver](list)
	}
	if got != 1000 {
		t.Errorf("%d of 1000 messages came", got)
	}
}

// TestBudgetDuringAnAlarm: while bodies have all the memory, nothing else grows but by what is always
// allowed, so that the sum stays close to the limit.
func TestBudgetDuringAnAlarm(t *testing.T) {
	const limit = 64 << 20
	e := newTestEngine(t, engine.Config{MemoryLimitBytes: limit})
	c, ch := open(t, e)
	declare(t, ch, &wire.QueueDeclare{Queue: "q"})
	for id := uint64(1); !probe(e).Alarm().Up(); id++ {
		must(t, send(ch, publishing{key: "q", id: id, bodyBytes: 1 << 20}))
		c.Flush()
	}
	must(t, c.Reading(1<<20, 2<<20))
	if err := c.Reading(3<<20, 2<<20); err == nil {
		t.Error("a half of 3 MiB may grow")
	}
	must(t, c.Reading(0, 0))
	must(t, c.Reading(60<<20, 60<<20)) // of others, which does not keep consumers out
	defer func() { must(t, c.Reading(0, 0)) }()
	admitted := 0
	for e.AdmitConnection(true) {
		if admitted++; int64(admitted) > limit/memory.ConnBytes(true) {
			t.Fatal("connections without end")
		}
	}
	if admitted == 0 || int64(admitted)*memory.ConnBytes(true) > limit/8+limit/100 {
		t.Errorf("%d connections were admitted during an alarm", admitted)
	}
	must(t, c.Reading(0, 0))
	release, ok := e.HoldMemory(t.Context(), 1<<20)
	if !ok {
		t.Fatal("a request alone has no room")
	}
	over, cancel := context.WithCancel(t.Context())
	cancel()
	if _, ok := e.HoldMemory(over, 1<<20); ok {
		t.Error("a second request has room")
	}
	released := make(chan bool)
	go func() {
		next, ok := e.HoldMemory(t.Context(), 1<<20) // waits
		if ok {
			next()
		}
		released <- ok
	}()
	release()
	if !<-released {
		t.Error("a request that waited got no room")
	}
	for range admitted {
		e.DismissConnection(true)
	}
	c.Close()
	if n := clientBytes(e); n != 0 {
		t.Errorf("%d bytes count although nobody is there", n)
	}
}

// TestLargeMessagesWaitForRoom: one large message for many clients that do not read is not in memory
// once for each of them. When they are gone, those who read get theirs.
func TestLargeMessagesWaitForRoom(t *testing.T) {
	const limit, bodyBytes, clients = 64 << 20, 1 << 20, 60
	e := newTestEngine(t, engine.Config{MemoryLimitBytes: limit})
	c, ch := open(t, e)
	var deaf []*Conn
	for i := range clients {
		slow, taker := open(t, e)
		name := fmt.Sprint(i)
		declare(t, taker, &wire.QueueDeclare{Queue: name})
		must(t, taker.BindQueue(&wire.QueueBind{Queue: name, Exchange: "amq.fanout"}))
		consume(t, taker, Consume{Queue: name, Tag: "t", NoAck: true})
		deaf = append(deaf, slow)
	}
	must(t, send(ch, publishing{exchange: "amq.fanout", id: 1, bodyBytes: bodyBytes}))
	c.Flush()
	output := probe(e).Alarm().Budget.Output.Load()
	if output > limit/8*memory.OutputEighths+4*bodyBytes || output < limit/8*memory.OutputEighths {
		t.Errorf("%d bytes of output for %d clients", output, clients)
	}
	got := 0
	reading := deaf[len(deaf)-1]
	for _, slow := range deaf[:len(deaf)-1] {
		slow.Close()
	}
	for got == 0 { // its writer is woken once there is room
		b, done, ok := writeTurn(reading.Out)
		if !ok {
			t.Fatal("its output is closed")
		}
		list, err := parse(b)
		if err != nil {
			t.Fatal(err)
		}
		got = countOf[*wire.BasicDeliver](list)
		if done() || len(b) == 0 {
			reading.Refill(nil)
		}
	}
	reading.Close()
	c.Close()
	if n := clientBytes(e); n != 0 {
		t.Errorf("%d bytes count although nobody is there", n)
	}
}
