package channel

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/wire"
	"github.com/warrenmq/warren/internal/engine"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

// delayedIn is the queue in which the messages of exchange "later" wait.
const delayedIn = "amq.delayed.later"

// declareLater declares a delaying exchange and binds a queue to it.
func declareLater(t *testing.T, ch *Channel) {
	t.Helper()
	must(t, ch.DeclareExchange(&wire.ExchangeDeclare{Exchange: "later", Type: "x-delayed-message", Durable: true,
		Arguments: arguments("x-delayed-type", "direct")}))
	declare(t, ch, &wire.QueueDeclare{Queue: "q", Durable: true})
	must(t, ch.BindQueue(&wire.QueueBind{Queue: "q", Exchange: "later", RoutingKey: "k"}))
}

func sendLater(t *testing.T, ch *Channel, id uint64, delay any) {
	t.Helper()
	must(t, send(ch, publishing{exchange: "later", key: "k", id: id, headers: amqp.Table{{Key: "x-delay", Value: delay}}}))
}

// Messages come when they are due, whatever their order was. What is no positive number
// delays nothing.
func TestDelayedMessagesComeWhenDue(t *testing.T) {
	clock := newHandClock()
	e := newTestEngine(t, engine.Config{Clock: clock})
	c, ch := open(t, e)
	declareLater(t, ch)
	for i, delay := range []any{int32(3000), "1000", int64(2000), float64(1000), int32(0), int32(-5), "soon", true} {
		sendLater(t, ch, uint64(i+1), delay)
	}
	c.Flush()
	for _, step := range []struct {
		after time.Duration
		want  []uint64
	}{{0, []uint64{5, 6, 7, 8}}, {999 * time.Millisecond, nil}, {time.Millisecond, []uint64{2, 4}}, {time.Second, []uint64{3}}, {time.Hour, []uint64{1}}} {
		clock.advance(step.after + time.Microsecond) // timers are late by as much
		if got := idsIn(t, e, "q"); !slices.Equal(got, step.want) {
			t.Errorf("%v later messages %v came, want %v", step.after, got, step.want)
		}
	}
}

// More than the queue moves at a time are due at one instant, and come in their order.
func TestManyDelayedMessagesDueAtOnce(t *testing.T) {
	const n = 10_000
	clock := newHandClock()
	e := newTestEngine(t, engine.Config{Clock: clock})
	c, ch := open(t, e)
	declareLater(t, ch)
	for id := range uint64(n) {
		sendLater(t, ch, id+1, int32(1000))
	}
	c.Flush()
	for i := range 30 { // so many targets that fewer messages move at a time
		name := fmt.Sprint("too-", i)
		declare(t, ch, &wire.QueueDeclare{Queue: name})
		must(t, ch.BindQueue(&wire.QueueBind{Queue: name, Exchange: "later", RoutingKey: "k"}))
	}
	clock.advance(time.Minute)
	wantIDs(t, idsIn(t, e, "q"), 1, n)
	wantIDs(t, idsIn(t, e, "too-29"), 1, n)
}

// Messages that are due together go to all sorts of queues, in their order. What a full queue refuses waits for room.
func TestMessagesDueTogether(t *testing.T) {
	fsys, clock := vfs.NewMem(), newHandClock()
	e, err := engine.New(durableConfig(fsys, clock))
	if err != nil {
		t.Fatal(err)
	}
	c, ch := open(t, e)
	declareLater(t, ch)
	declare(t, ch, &wire.QueueDeclare{Queue: "transient"})
	declareQuorum(t, ch, "quorum")
	declare(t, ch, &wire.QueueDeclare{Queue: "full", Durable: true, Arguments: arguments("x-max-length", 1, "x-overflow", "reject-publish")})
	for _, b := range [][2]string{{"transient", "b"}, {"quorum", "b"}, {"quorum", "k"}, {"full", "f"}} {
		must(t, ch.BindQueue(&wire.QueueBind{Queue: b[0], Exchange: "later", RoutingKey: b[1]}))
	}
	for i, key := range []string{"k", "k", "b", "k", "none", "b", "b", "k", "f", "k", "f", "b"} {
		must(t, send(ch, publishing{exchange: "later", key: key, id: uint64(i + 1), persistent: i%3 > 0,
			headers: amqp.Table{{Key: "x-delay", Value: int32(1000)}}}))
	}
	c.Flush()
	clock.advance(time.Second + time.Microsecond)
	sameIDs(t, "in a queue that is not durable", idsIn(t, e, "transient"), 3, 6, 7, 12)
	must(t, settled(e))
	fsys = fsys.CrashClone(vfs.KeepNone, nil)
	e.Abandon()
	if e, err = engine.New(durableConfig(fsys, clock)); err != nil {
		t.Fatal(err)
	}
	defer e.Abandon()
	sameIDs(t, "persistent messages after a crash", idsIn(t, e, "q"), 2, 8)
	sameIDs(t, "in a quorum queue", idsIn(t, e, "quorum"), 1, 2, 3, 4, 6, 7, 8, 10, 12)
	sameIDs(t, "in a full queue", idsIn(t, e, "full"), 9)
	clock.advance(time.Minute)
	sameIDs(t, "when there is room", idsIn(t, e, "full"), 11)
}

// A message is routed by the bindings that there are when it is due, and one that is mandatory
// by those of the moment when it is published, too.
func TestDelayedMessageIsRoutedWhenDue(t *testing.T) {
	clock := newHandClock()
	e := newTestEngine(t, engine.Config{Clock: clock})
	c, ch := open(t, e)
	declareLater(t, ch)
	sendLater(t, ch, 1, int32(1000))
	delay := amqp.Table{{Key: "x-delay", Value: int32(1000)}}
	must(t, send(ch, publishing{exchange: "later", key: "none", id: 2, mandatory: true, headers: delay}))
	must(t, send(ch, publishing{exchange: "later", key: "k", id: 3, mandatory: true, headers: delay}))
	c.Flush()
	returned := drain(t, c)
	if n := len(returned); n == 0 || returned[n-1].id != 2 {
		t.Errorf("returned: %v, want message 2", returned)
	}
	declare(t, ch, &wire.QueueDeclare{Queue: "new"})
	must(t, ch.BindQueue(&wire.QueueBind{Queue: "new", Exchange: "later", RoutingKey: "k"}))
	must(t, ch.UnbindQueue(&wire.QueueUnbind{Queue: "q", Exchange: "later", RoutingKey: "k"}))
	clock.advance(time.Second + time.Microsecond)
	if old, now := idsIn(t, e, "q"), idsIn(t, e, "new"); len(old) > 0 || !slices.Equal(now, []uint64{1, 3}) {
		t.Errorf("the old queue has %v and the new one %v", old, now)
	}
}

// Clients cannot touch the queue in which messages wait, and it ends with its exchange.
func TestDelayedMessagesEndWithTheirExchange(t *testing.T) {
	clock := newHandClock()
	e := newTestEngine(t, engine.Config{Clock: clock})
	c, ch := open(t, e)
	declareLater(t, ch)
	sendLater(t, ch, 1, int32(1000))
	c.Flush()
	if n := readyIn(e, delayedIn); n != 1 {
		t.Fatalf("%d messages wait, want 1", n)
	}
	_, errGet := ch.Get(delayedIn, true)
	errBind := ch.BindQueue(&wire.QueueBind{Queue: delayedIn, Exchange: "amq.fanout"})
	errDelete := ch.DeleteQueue(&wire.QueueDelete{Queue: delayedIn}, func(uint32) {})
	for _, err := range []*amqp.Error{errGet, errBind, errDelete} {
		if err == nil || err.Code != amqp.AccessRefused {
			t.Errorf("a client uses the queue: %v", err)
		}
	}
	must(t, send(ch, publishing{key: delayedIn, id: 9}))
	c.Flush()
	if n := readyIn(e, delayedIn); n != 1 {
		t.Errorf("a publish by the queue's name comes in: %d messages", n)
	}
	must(t, ch.DeleteExchange(&wire.ExchangeDelete{Exchange: "later"}))
	if e.Queue("/", delayedIn) != nil {
		t.Error("the queue is still there")
	}
	declareLater(t, ch)
	clock.advance(time.Hour)
	if got := idsIn(t, e, "q"); len(got) > 0 {
		t.Errorf("%v came although its exchange was deleted", got)
	}
}

// Many messages wait in pages that have left memory, through a crash, and all come once when
// they are due.
func TestManyDelayedMessagesAfterCrash(t *testing.T) {
	pages := 40
	if testing.Short() {
		pages = 12
	}
	n := uint64(pages * 256)
	fsys, clock := vfs.NewMem(), newHandClock()
	start := func() *engine.Engine {
		e, err := engine.New(durableConfig(fsys, clock))
		if err != nil {
			t.Fatal(err)
		}
		return e
	}
	e := start()
	c, ch := open(t, e)
	declareLater(t, ch)
	for id := range n { // transient ones: they have to stay, too
		sendLater(t, ch, id+1, int64(100_000+id*7919%n*100))
	}
	c.Flush()
	probe(e).Janitor().Round()
	if coldPages(e) < pages/2 {
		t.Errorf("only %d pages have left memory", coldPages(e))
	}
	if err := probe(e).Janitor().Checkpoint(func() bool { return false }); err != nil {
		t.Fatal(err)
	}
	must(t, settled(e))
	fsys = fsys.CrashClone(vfs.KeepNone, nil)
	e.Abandon()

	e = start()
	defer e.Abandon()
	probe(e).Wait()
	if got, waiting := readyIn(e, "q"), readyIn(e, delayedIn); got != 0 || waiting != int(n) {
		t.Fatalf("after the start %d messages came early and %d wait", got, waiting)
	}
	got := map[uint64]bool{}
	for step := range 12 {
		clock.advance(100 * time.Second)
		probe(e).Wait()
		for _, id := range idsIn(t, e, "q") {
			due := time.Duration(100_000+(id-1)*7919%n*100) * time.Millisecond
			if passed := time.Duration(step+1) * 100 * time.Second; got[id] || due > passed {
				t.Fatalf("message %d comes twice, or early: after %v of %v", id, passed, due)
			}
			got[id] = true
		}
	}
	if len(got) != int(n) {
		t.Errorf("%d messages came, want %d; %d still wait", len(got), n, readyIn(e, delayedIn))
	}
}

// Wherever the machine stops while messages become due, each of them waits or has arrived.
func TestDelayedMessagesAndCrash(t *testing.T) {
	const n = 30
	clock := newHandClock()
	crashesDuringAt(t, clock, func(e *engine.Engine) {
		c, ch := open(t, e)
		declareLater(t, ch)
		for id := range uint64(n) {
			must(t, send(ch, publishing{exchange: "later", key: "k", id: id + 1, persistent: true,
				headers: amqp.Table{{Key: "x-delay", Value: int64(1000 + id%3)}}}))
		}
		c.Flush()
		must(t, settled(e))
	}, func(e *engine.Engine) {
		for range 3 {
			clock.advance(time.Second)
			must(t, settled(e))
		}
	}, func(e *engine.Engine, crash string, _ bool) {
		seen := map[uint64]int{}
		for _, id := range idsIn(t, e, "q") {
			seen[id]++
		}
		if waiting := readyIn(e, delayedIn); len(seen)+waiting != n {
			t.Errorf("%s: %d messages have arrived and %d wait, want %d", crash, len(seen), waiting, n)
		}
		for id, times := range seen {
			if times != 1 {
				t.Errorf("%s: message %d is there %d times", crash, id, times)
			}
		}
	})
}
