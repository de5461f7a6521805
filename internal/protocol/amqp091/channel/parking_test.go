package channel

import (
	"encoding/binary"
	"fmt"
	"path"
	"slices"
	"testing"
	"time"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/catalog"
	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/core/wire"
	"github.com/warrenmq/warren/internal/engine"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

// park is a policy that gives all queues and exchanges a parking queue.
func park(queue string) catalog.Change {
	return put(catalog.Entry{Key: catalog.Key{Kind: catalog.Policies, VHost: "/", Name: "park"}, Value: amqp.Table{
		{Key: "pattern", Value: "."}, {Key: "apply-to", Value: "all"}, {Key: "definition", Value: amqp.Table{{Key: "parking-queue", Value: queue}}}}})
}

// parked lists the messages in a parking queue, with their reasons.
func parked(t *testing.T, e *engine.Engine, queue string) (list []string) {
	t.Helper()
	_, _, err := e.Browse("/", queue, 0, 100, func(m *status.Browsed) bool {
		text := func(key string) any { v, _ := m.Properties.Headers.Get(key); return v }
		list = append(list, fmt.Sprintf("%d %v %v %v", binary.BigEndian.Uint64(m.Body), text("x-first-death-queue"), text("x-last-death-reason"), text("x-parked-reason")))
		return true
	})
	if err != nil {
		t.Fatal(err)
	}
	return list
}

// Everything that a queue would drop in silence is in the parking queue, with the reason. What a consumer rejects
// is dropped, since it wants that.
func TestDroppedMessagesAreParked(t *testing.T) {
	clock := newHandClock()
	e := newTestEngine(t, engine.Config{Clock: clock})
	_, ch := open(t, e)
	change(t, e, park("parked"))
	for _, q := range []wire.QueueDeclare{
		{Queue: "ttl", Arguments: arguments("x-message-ttl", 1000)},
		{Queue: "short", Arguments: arguments("x-max-length", 1)},
		{Queue: "nowhere", Arguments: arguments("x-message-ttl", 1000, "x-dead-letter-exchange", "missing")},
		{Queue: "full", Arguments: arguments("x-max-length", 0, "x-overflow", "reject-publish")},
		{Queue: "behind", Arguments: arguments("x-message-ttl", 1000, "x-dead-letter-exchange", "", "x-dead-letter-routing-key", "full")},
		{Queue: "expires", Arguments: arguments("x-expires", 1000)},
		{Queue: "poison", Durable: true, Arguments: arguments("x-queue-type", "quorum", "x-delivery-limit", 0)},
		{Queue: "rejects"}, {Queue: "other"},
	} {
		declare(t, ch, &q)
	}
	must(t, ch.DeclareExchange(&wire.ExchangeDeclare{Exchange: "later", Type: "x-delayed-message", Arguments: arguments("x-delayed-type", "direct")}))
	for id, key := range []string{"ttl", "short", "short", "nowhere", "behind", "expires", "expires", "poison", "rejects"} {
		must(t, send(ch, publishing{key: key, id: uint64(id + 1)}))
	}
	must(t, send(ch, publishing{exchange: "later", key: "gone", id: 10, headers: amqp.Table{{Key: "x-delay", Value: int64(1000)}}}))
	ch.conn.Flush()
	for _, queue := range []string{"expires", "poison", "rejects"} { // the first one stays with its client
		if ok, err := ch.Get(queue, false); err != nil || !ok {
			t.Fatal(ok, err)
		}
		for _, r := range drain(t, ch.conn) {
			if m, is := r.method.(*wire.BasicGetOk); is && queue != "expires" {
				must(t, ch.Reject(m.DeliveryTag, queue == "poison"))
			}
		}
	}
	clock.advance(time.Second + time.Millisecond)
	got := parked(t, e, "parked")
	slices.Sort(got)
	want := []string{
		"1 ttl expired no-dead-letter-exchange",
		"10 amq.delayed.later expired unroutable",
		"2 short maxlen no-dead-letter-exchange",
		"4 nowhere expired unroutable",
		"5 behind expired queue-full",
		"6 expires queue_expired queue-expired",
		"7 expires queue_expired queue-expired",
		"8 poison delivery_limit no-dead-letter-exchange",
	}
	if !slices.Equal(got, want) {
		t.Errorf("parked are\n%q, want\n%q", got, want)
	}
	if e.Queue("/", "expires") != nil {
		t.Error("the expired queue is still there")
	}
	for _, name := range []string{"ttl", "short", "behind", "rejects"} {
		if n := e.Queue("/", name).Status().Dropped; n != 0 {
			t.Errorf("queue %s has dropped %d messages", name, n)
		}
	}
}

// An expired queue stays while it has messages that cannot be read, and parks them once they can. The others are parked
// at once.
func TestExpiredQueueWithDamage(t *testing.T) {
	expires := []any{"x-expires", 3_600_000, "x-parking-queue", "parked"}
	check := func(t *testing.T, e *engine.Engine, n, lost int, repair func()) {
		hours := func() {
			for range 10 {
				probe(e).Clock().(*handClock).advance(time.Hour)
				probe(e).Wait()
			}
		}
		hours()
		if got := len(idsIn(t, e, "parked")); got != n-lost || e.Queue("/", "q") == nil {
			t.Fatalf("%d messages are parked, want %d; the queue: %v", got, n-lost, e.Queue("/", "q"))
		}
		repair()
		hours()
		if got := len(idsIn(t, e, "parked")); got != lost || e.Queue("/", "q") != nil {
			t.Errorf("then %d messages are parked, want %d; the queue: %v", got, lost, e.Queue("/", "q"))
		}
		e.Abandon()
	}
	t.Run("body", func(t *testing.T) {
		fsys := vfs.NewMem()
		e := openDurable(t, fsys)
		conn, ch := open(t, e)
		declare(t, ch, &wire.QueueDeclare{Queue: "q", Durable: true, Arguments: arguments(expires...)})
		for id := range uint64(30) {
			must(t, send(ch, publishing{key: "q", id: id + 1, bodyBytes: 200_000, persistent: true}))
			conn.Flush()
			must(t, settled(e))
		}
		damageBody(t, e, fsys, "q", 3)
		check(t, e, 30, 1, func() { damageBody(t, e, fsys, "q", 1) }) // the bit is flipped back
	})
	t.Run("page of the index", func(t *testing.T) {
		fsys := vfs.NewMem()
		e := longQueue(t, fsys, 5*256, expires...)
		noError(t, probe(e).Janitor().Checkpoint(func() bool { return false }))
		flip := func() { noError(t, vfs.FlipBit(fsys, path.Join("/data", pageFiles(t, fsys)[0]), (30+4200)*8)) }
		flip()
		check(t, e, 5*256, 256, flip)
	})
}

// A parking queue has limits. What it drops is counted, and goes round in no circle.
func TestFullParkingQueueDropsTheOldest(t *testing.T) {
	e := newTestEngine(t, engine.Config{Clock: newHandClock()})
	_, ch := open(t, e)
	change(t, e, park("one"))
	declare(t, ch, &wire.QueueDeclare{Queue: "one", Arguments: arguments("x-max-length", 2, "x-parking-queue", "two")})
	declare(t, ch, &wire.QueueDeclare{Queue: "two", Arguments: arguments("x-max-length", 2)})
	declare(t, ch, &wire.QueueDeclare{Queue: "q", Arguments: arguments("x-max-length", 0)})
	for id := range uint64(6) {
		must(t, send(ch, publishing{key: "q", id: id + 1}))
	}
	ch.conn.Flush()
	sameIDs(t, "the first parking queue", idsIn(t, e, "one"), 5, 6)
	sameIDs(t, "the second one", idsIn(t, e, "two"), 3, 4)
	if n := e.Queue("/", "two").Status().Dropped; n != 2 {
		t.Errorf("%d messages are counted as dropped, want 2", n)
	}
}

// At every moment of a crash, a message is in its queue or in the parking queue, and not in both.
func TestParkingAndCrash(t *testing.T) {
	const n = 20
	clock := newHandClock()
	crashesDuringAt(t, clock, func(e *engine.Engine) {
		c, ch := open(t, e)
		change(t, e, park("parked"))
		declare(t, ch, &wire.QueueDeclare{Queue: "q", Durable: true, Arguments: arguments("x-message-ttl", 1000)})
		declare(t, ch, &wire.QueueDeclare{Queue: "expires", Durable: true, Arguments: arguments("x-expires", 2000)})
		for id := range uint64(n) {
			must(t, send(ch, publishing{key: []string{"q", "expires"}[id%2], id: id + 1, persistent: true}))
		}
		c.Flush()
		must(t, settled(e))
	}, func(e *engine.Engine) {
		for range 2 {
			clock.advance(time.Second + time.Millisecond)
			must(t, settled(e))
		}
	}, func(e *engine.Engine, crash string, _ bool) {
		var ids []uint64
		for _, name := range []string{"q", "expires", "parked"} {
			if e.Queue("/", name) != nil {
				ids = append(ids, idsIn(t, e, name)...)
			}
		}
		slices.Sort(ids)
		if len(ids) != n || len(slices.Compact(ids)) != n {
			t.Errorf("%s: there are %d messages, want %d: %v", crash, len(ids), n, ids)
		}
	})
}

// A parking queue that the broker makes is durable and has limits, and so does the next start.
func TestParkingQueueIsMade(t *testing.T) {
	fsys := vfs.NewMem()
	e := openDurable(t, fsys)
	_, ch := open(t, e)
	declare(t, ch, &wire.QueueDeclare{Queue: "q", Durable: true, Arguments: arguments("x-max-length", 0, "x-parking-queue", "parked")})
	must(t, send(ch, publishing{key: "q", id: 1, persistent: true}))
	ch.conn.Flush()
	must(t, settled(e))
	e.Abandon()
	e = openDurable(t, fsys)
	def := e.Queue("/", "parked").Status().Def
	if !def.Durable || def.Config.MaxLength != 100_000 || def.Config.MaxLengthBytes != 1<<30 {
		t.Errorf("%+v", def)
	}
	sameIDs(t, "after a restart", idsIn(t, e, "parked"), 1)
	e.Abandon()
}
