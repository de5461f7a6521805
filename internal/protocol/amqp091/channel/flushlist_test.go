package channel

import (
	"slices"
	"testing"

	"github.com/warrenmq/warren/internal/core/wire"
	"github.com/warrenmq/warren/internal/engine"
	"github.com/warrenmq/warren/internal/server/output"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

// byLoop makes a connection one of an event loop. The test is the loop, and leave is called when the reader is about to
// wait.
func byLoop(c *Conn, list *output.FlushList, leave func()) {
	c.Out.ServeByLoops(list, func(b []byte) int { return len(b) }, c.Refill, leave)
	output.Probe{Queue: c.Out}.Idle()
}

// consumeMoreThanFits makes a consumer of queue q, with more messages than the connection has room for.
func consumeMoreThanFits(t *testing.T, c *Conn, ch *Channel) {
	t.Helper()
	declare(t, ch, &wire.QueueDeclare{Queue: "q"})
	for id := range uint64(100) {
		must(t, send(ch, publishing{key: "q", id: id, bodyBytes: 10_000}))
	}
	c.Flush()
	consume(t, ch, Consume{Queue: "q", NoAck: true})
}

// The goroutine that syncs the log writes what there is, but leaves it to a loop to hand out more messages. That may cause
// dead letters, and these may wait for the log.
func TestSyncerHandsOutNothing(t *testing.T) {
	e := newTestEngine(t, engine.Config{})
	c, ch := open(t, e)
	woken := 0
	list := output.NewFlushList(func() { woken++ })
	byLoop(c, list, func() {})
	consumeMoreThanFits(t, c, ch)
	ready := func() int { return e.Queue("/", "q").Status().Ready }
	before := ready()
	if before == 0 || woken != 1 {
		t.Fatalf("%d messages wait for room, and loops were woken %d times", before, woken)
	}
	list.Begin()
	list.End()
	if now := ready(); now != before || woken != 2 {
		t.Errorf("%d messages wait for room, want %d; loops were woken %d times, want 2", now, before, woken)
	}
	list.Awake()
	for !list.Empty() {
		list.Write(nil)
	}
	if now := ready(); now > 0 {
		t.Errorf("%d messages still wait for room", now)
	}
}

// Messages that a loop hands out may cause dead letters, and these may wait for the disk. The loop learns of it before.
func TestRefillHoldsNoLoop(t *testing.T) {
	e := newTestEngine(t, engine.Config{})
	c, ch := open(t, e)
	list := output.NewFlushList(func() {})
	byLoop(c, list, func() {})
	consumeMoreThanFits(t, c, ch)
	var order []string
	note := func(what string) func() { return func() { order = append(order, what) } }
	inside(ch).Writer().Later(note("wait"))
	list.Write(func() (goOn func()) { note("leave")(); return note("go on") })
	if want := []string{"leave", "wait", "go on"}; !slices.Equal(order, want) {
		t.Errorf("%q, want %q", order, want)
	}
}

// A client that publishes to a stream faster than the disk can write has to wait, but its event loop goes on.
func TestStreamHoldsNoLoop(t *testing.T) {
	e := openDurable(t, vfs.NewMem())
	defer e.Abandon()
	c, ch := open(t, e)
	left := 0
	byLoop(c, output.NewFlushList(func() {}), func() { left++ })
	declare(t, ch, &wire.QueueDeclare{Queue: "s", Durable: true, Arguments: arguments("x-queue-type", "stream")})
	left = 0
	for id := range uint64(80) {
		must(t, send(ch, publishing{key: "s", id: id, bodyBytes: 130_000}))
	}
	c.Flush()
	if left == 0 {
		t.Error("the reader has waited for the disk and kept the loop")
	}
}
