package channel

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/catalog"
	"github.com/warrenmq/warren/internal/core/wire"
	"github.com/warrenmq/warren/internal/engine"
	"github.com/warrenmq/warren/internal/storage/seglog"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

// clockOfToday returns a clock that does not start in 1970, because x-deliver-at takes no such time.
func clockOfToday() *handClock {
	clock := newHandClock()
	clock.advance(60 * 365 * 24 * time.Hour)
	return clock
}

// With a policy, messages wait in exchanges of any type, also in the default one. They do so through a
// restart, and still arrive if the policy has gone meanwhile.
func TestDelayByPolicy(t *testing.T) {
	fsys, clock := vfs.NewMem(), clockOfToday()
	start := func() *engine.Engine {
		e, err := engine.New(durableConfig(fsys, clock))
		if err != nil {
			t.Fatal(err)
		}
		return e
	}
	e := start()
	c, ch := open(t, e)
	declare(t, ch, &wire.QueueDeclare{Queue: "q", Durable: true})
	must(t, ch.DeclareExchange(&wire.ExchangeDeclare{Exchange: "x", Type: "topic", Durable: true}))
	must(t, ch.BindQueue(&wire.QueueBind{Queue: "q", Exchange: "x", RoutingKey: "#"}))
	at := func(d time.Duration) time.Time { return clock.Now().Add(d) }
	publish := func(first uint64) {
		t.Helper()
		for i, p := range []publishing{
			{exchange: "x", headers: amqp.Table{{Key: "x-delay", Value: int32(3000)}}},
			{key: "q", headers: amqp.Table{{Key: "x-delay", Value: int32(1000)}}},
			{key: "q", headers: amqp.Table{{Key: "x-deliver-at", Value: at(2 * time.Second).UnixMilli()}}},
			{key: "q", headers: amqp.Table{{Key: "x-deliver-at", Value: at(-time.Second).UnixMilli()}}},
			{key: "q", headers: amqp.Table{{Key: "other", Value: int32(1000)}}},
		} {
			p.id = first + uint64(i)
			must(t, send(ch, p))
		}
		c.Flush()
	}
	publish(1)
	sameIDs(t, "without the policy", idsIn(t, e, "q"), 1, 2, 3, 4, 5)
	setPolicy(t, e, catalog.Policies, "later", "", arguments("delayed-message", true))
	publish(11)
	sameIDs(t, "with the policy", idsIn(t, e, "q"), 14, 15)
	clock.advance(time.Second + time.Microsecond)
	sameIDs(t, "after a second", idsIn(t, e, "q"), 12)

	clearPolicy(t, e, catalog.Policies, "later")
	must(t, settled(e))
	fsys = fsys.CrashClone(vfs.KeepNone, nil)
	e.Abandon()
	e = start()
	defer e.Abandon()
	c, ch = open(t, e)
	publish(21)
	sameIDs(t, "without the policy again", idsIn(t, e, "q"), 21, 22, 23, 24, 25)
	clock.advance(time.Minute)
	sameIDs(t, "what had waited", idsIn(t, e, "q"), 13, 11)
	if e.Queue("/", "amq.delayed.amq.topic") != nil {
		t.Error("an exchange that has delayed nothing has a queue")
	}
}

// What x-deliver-at can be, and what is refused because the message would come at a wrong time.
func TestDeliverAt(t *testing.T) {
	clock := clockOfToday()
	e := newTestEngine(t, engine.Config{Clock: clock})
	_, ch := open(t, e)
	declare(t, ch, &wire.QueueDeclare{Queue: "q"})
	setPolicy(t, e, catalog.Policies, "later", "", arguments("delayed-message", true))
	at := clock.Now().Add(time.Minute).Truncate(time.Second)
	deliver := func(value any) *amqp.Error {
		err := send(ch, publishing{key: "q", id: 1, headers: amqp.Table{{Key: "x-deliver-at", Value: value}}})
		ch.conn.Flush()
		return err
	}
	for _, value := range []any{amqp.Timestamp(at.Unix()), at.UTC().Format(time.RFC3339), at.In(time.FixedZone("", 3600)).Format(time.RFC3339), at.UnixMilli(), float64(at.UnixMilli())} {
		must(t, deliver(value))
	}
	clock.advance(at.Sub(clock.Now()) - time.Millisecond)
	if early := idsIn(t, e, "q"); len(early) > 0 {
		t.Errorf("%d messages came early", len(early))
	}
	clock.advance(3 * time.Millisecond)
	if n := len(idsIn(t, e, "q")); n != 5 {
		t.Errorf("%d messages came on time, want 5", n)
	}
	for _, value := range []any{at.Unix(), "tomorrow", true, amqp.Timestamp(1 << 63), at.AddDate(11, 0, 0).UnixMilli()} {
		if err := deliver(value); err == nil || err.Code != amqp.PreconditionFailed {
			t.Errorf("%v: %v", value, err)
		}
	}
}

// A message that is published in a transaction comes at its time, however late the commit is.
func TestDeliverAtInTransaction(t *testing.T) {
	clock := clockOfToday()
	e := newTestEngine(t, engine.Config{Clock: clock})
	_, ch := open(t, e)
	declare(t, ch, &wire.QueueDeclare{Queue: "q"})
	setPolicy(t, e, catalog.Policies, "later", "", arguments("delayed-message", true))
	must(t, ch.SelectTx())
	for id, after := range []time.Duration{time.Minute, time.Second} {
		must(t, send(ch, publishing{key: "q", id: uint64(id + 1), headers: amqp.Table{{Key: "x-deliver-at", Value: clock.Now().Add(after).UnixMilli()}}}))
	}
	clock.advance(30 * time.Second)
	must(t, ch.CommitTx(func() {}))
	sameIDs(t, "at the commit", idsIn(t, e, "q"), 2)
	clock.advance(30*time.Second + time.Millisecond)
	sameIDs(t, "at its time", idsIn(t, e, "q"), 1)
}

// The queue of an exchange with a very long name would have no name.
func TestDelayWithLongName(t *testing.T) {
	e := newTestEngine(t, engine.Config{})
	_, ch := open(t, e)
	setPolicy(t, e, catalog.Policies, "later", "", arguments("delayed-message", true))
	name := strings.Repeat("x", 250)
	must(t, ch.DeclareExchange(&wire.ExchangeDeclare{Exchange: name, Type: "fanout"}))
	err := send(ch, publishing{exchange: name, id: 1, headers: amqp.Table{{Key: "x-delay", Value: int32(1000)}}})
	if err == nil || err.Code != amqp.PreconditionFailed {
		t.Errorf("%v", err)
	}
	must(t, send(ch, publishing{exchange: name, id: 1}))
}

// A policy makes an exchange remove duplicates, also after a restart, and ends that.
func TestDedupByPolicy(t *testing.T) {
	mem := vfs.NewMem()
	e := openDurable(t, mem)
	c, ch := open(t, e)
	declare(t, ch, &wire.QueueDeclare{Queue: "q", Durable: true})
	publish := func(ids ...uint64) {
		t.Helper()
		for _, id := range ids {
			must(t, send(ch, publishing{exchange: "x", id: id, persistent: true, headers: onlyOnce(int32(id % 10))}))
		}
		c.Flush()
	}
	setPolicy(t, e, catalog.Policies, "once", "^x$", arguments("x-message-deduplication", true, "x-cache-size", int64(2)))
	must(t, ch.DeclareExchange(&wire.ExchangeDeclare{Exchange: "x", Type: "fanout", Durable: true}))
	must(t, ch.BindQueue(&wire.QueueBind{Queue: "q", Exchange: "x"}))
	publish(1, 11, 2, 12)
	must(t, settled(e))
	disk := mem.CrashClone(vfs.KeepNone, nil)
	e.Abandon()

	e = openDurable(t, disk)
	defer e.Abandon()
	c, ch = open(t, e)
	publish(21, 22, 3, 31) // the exchange remembers two values, and no longer that of message 1
	if got := idsIn(t, e, "q"); !slices.Equal(got, []uint64{1, 2, 3, 31}) {
		t.Errorf("messages %v have arrived", got)
	}
	clearPolicy(t, e, catalog.Policies, "once")
	publish(3, 3)
	sameIDs(t, "without the policy", idsIn(t, e, "q"), 3, 3)
	if values, _, removes := e.Duplicates("/", e.Exchange("/", "x")); values != 0 || removes {
		t.Errorf("the exchange still remembers %d values", values)
	}
}

// A policy makes a queue remove duplicates of what comes from then on, also for publishers that know the
// queue already. It does not compare them with messages from before, until a restart.
func TestQueueDedupByPolicy(t *testing.T) {
	mem := vfs.NewMem()
	e := openDurable(t, mem)
	c, ch := open(t, e)
	declare(t, ch, &wire.QueueDeclare{Queue: "q", Durable: true})
	publish := func(ids ...uint64) {
		t.Helper()
		for _, id := range ids {
			must(t, send(ch, publishing{key: "q", id: id, persistent: true, headers: onlyOnce(int32(id % 10))}))
		}
		c.Flush()
	}
	publish(1, 11)
	setPolicy(t, e, catalog.Policies, "once", "^q$", arguments("x-message-deduplication", true))
	publish(21, 31, 2, 12)
	if s := e.Queue("/", "q").Status(); s.Ready != 4 || s.Values != 2 || s.Duplicates != 2 {
		t.Errorf("%d messages with %d values, %d removed", s.Ready, s.Values, s.Duplicates)
	}
	must(t, settled(e))
	disk := mem.CrashClone(vfs.KeepNone, nil)
	e.Abandon()

	e = openDurable(t, disk)
	defer e.Abandon()
	c, ch = open(t, e)
	publish(41, 22, 3)
	clearPolicy(t, e, catalog.Policies, "once")
	publish(3)
	sameIDs(t, "in the end", idsIn(t, e, "q"), 1, 11, 21, 2, 3, 3)
	if s := e.Queue("/", "q").Status(); s.Values != 0 {
		t.Errorf("the queue still knows %d values", s.Values)
	}
}

// The version before would lose messages that the default exchange delays, so a data directory that it can
// read gets none.
func TestDefaultExchangeDelaysNothingInOldFormat(t *testing.T) {
	fsys := vfs.NewMem()
	loadDir(t, fsys, "testdata/data-v4")
	delay := func() *amqp.Error {
		e := openDurable(t, fsys)
		defer e.Abandon()
		_, ch := open(t, e)
		setPolicy(t, e, catalog.Policies, "later", "^$", arguments("delayed-message", true))
		return send(ch, publishing{key: "q", id: 1, headers: amqp.Table{{Key: "x-delay", Value: int32(1000)}}})
	}
	if err := delay(); err == nil || !strings.Contains(err.Text, "upgrade-format") {
		t.Errorf("%v", err)
	}
	if _, _, err := seglog.Upgrade(fsys, "/data"); err != nil {
		t.Fatal(err)
	}
	must(t, delay())
}

// That version would not add the queue of an exchange that is there already, and would delay nothing.
func TestDelayQueueInOldFormat(t *testing.T) {
	fsys := vfs.NewMem()
	loadDir(t, fsys, "testdata/data-v4")
	e := openDurable(t, fsys)
	defer e.Abandon()
	_, ch := open(t, e)
	must(t, ch.DeclareExchange(&wire.ExchangeDeclare{Exchange: "x", Type: "x-delayed-message", Durable: true, Arguments: arguments("x-delayed-type", "fanout")}))
	if e.Queue("/", "amq.delayed.x") == nil {
		t.Error("the exchange has no queue")
	}
}

// tickingClock moves whenever somebody looks at it.
type tickingClock struct {
	*handClock
	tick time.Duration
}

func (c *tickingClock) Now() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.at = c.at.Add(c.tick)
	return c.at
}

// A dead letter can be due a moment before its time, because time passes while it is moved. Then it waits for the rest.
func TestDeliverAtOfDeadLetter(t *testing.T) {
	clock := &tickingClock{handClock: clockOfToday()}
	tick := func(d time.Duration) {
		clock.mu.Lock()
		defer clock.mu.Unlock()
		clock.tick = d
	}
	e := newTestEngine(t, engine.Config{Clock: clock})
	c, ch := open(t, e)
	declare(t, ch, &wire.QueueDeclare{Queue: "q"})
	declare(t, ch, &wire.QueueDeclare{Queue: "first", Arguments: arguments("x-dead-letter-exchange", "", "x-dead-letter-routing-key", "q")})
	at := clock.Now().Add(time.Minute)
	must(t, send(ch, publishing{key: "first", id: 1, expiration: "1000", headers: amqp.Table{{Key: "x-deliver-at", Value: at.UnixMilli()}}}))
	c.Flush()
	setPolicy(t, e, catalog.Policies, "later", "", arguments("delayed-message", true))
	tick(10 * time.Millisecond)
	clock.advance(2 * time.Second)
	tick(0)
	clock.advance(at.Sub(clock.Now()) - 5*time.Millisecond)
	sameIDs(t, "before the time", idsIn(t, e, "q"))
	clock.advance(time.Second)
	sameIDs(t, "after the time", idsIn(t, e, "q"), 1)
}
