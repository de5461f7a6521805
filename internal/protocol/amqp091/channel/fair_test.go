package channel

import (
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/catalog"
	"github.com/warrenmq/warren/internal/core/message"
	"github.com/warrenmq/warren/internal/core/topology"
	"github.com/warrenmq/warren/internal/core/wire"
	"github.com/warrenmq/warren/internal/engine"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

// Tenants take turns, in the order of their own messages, also after a crash, whether the index was in
// a checkpoint, on the disk or in the log.
func TestFairQueueOutlivesCrash(t *testing.T) {
	for _, kind := range []string{"classic", "quorum"} {
		fsys := vfs.NewMem()
		e := openDurable(t, fsys)
		c, ch := open(t, e)
		declare(t, ch, &wire.QueueDeclare{Queue: "q", Durable: true, Arguments: arguments("x-queue-type", kind, "x-fair-by", "tenant")})
		publish := func(ch *Channel, tenant any, first, last uint64) {
			for id := first; id <= last; id++ {
				must(t, send(ch, publishing{key: "q", id: id, persistent: true, headers: amqp.Table{{Key: "tenant", Value: tenant}}}))
			}
			ch.conn.Flush()
		}
		publish(ch, "large", 1, 1000)
		publish(ch, int32(7), 2001, 2002)
		publish(ch, int64(7), 2003, 2003)
		take := func(c *Conn, ch *Channel, n int) (ids []uint64) {
			for range n {
				if ok, err := ch.Get("q", true); err != nil || !ok {
					t.Fatal(ok, err)
				}
				for _, r := range drain(t, c) {
					ids = append(ids, r.id)
				}
			}
			return ids
		}
		sameIDs(t, "turns", take(c, ch, 3), 1, 2001, 2)
		must(t, settled(e))
		probe(e).Janitor().Round() // moves the middle of the index to the disk
		if err := probe(e).Janitor().Checkpoint(never); err != nil {
			t.Fatal(err)
		}
		publish(ch, "small", 3001, 3002)
		must(t, settled(e))
		fsys = fsys.CrashClone(vfs.KeepNone, rand.New(rand.NewPCG(1, 1)))
		e.Abandon()

		e = openDurable(t, fsys)
		c, ch = open(t, e)
		publish(ch, "small", 3003, 3003)
		publish(ch, "large", 1001, 1001)
		ids := take(c, ch, 1002-3+2+3)
		last := map[uint64]uint64{} // by tenant
		for i, id := range ids {
			tenant := max(id, 1999) / 1000
			if id <= last[tenant] {
				t.Errorf("%s: message %d comes behind %d", kind, id, last[tenant])
			}
			if last[tenant] = id; tenant > 1 && i >= 9 {
				t.Errorf("%s: message %d waits for %d others", kind, id, i)
			}
		}
		e.Abandon()
	}
}

// A policy makes a queue fair while it has messages, which stay in front of nobody. That holds after a crash, and
// when the policy has gone.
func TestFairQueueByPolicy(t *testing.T) {
	fsys := vfs.NewMem()
	policy := catalog.Entry{Key: catalog.Key{Kind: catalog.Policies, VHost: "/", Name: "turns"}, Value: amqp.Table{
		{Key: "pattern", Value: "q"}, {Key: "apply-to", Value: "queues"}, {Key: "definition", Value: amqp.Table{{Key: "fair-by", Value: "tenant"}}}}}
	e := openDurable(t, fsys)
	_, ch := open(t, e)
	declare(t, ch, &wire.QueueDeclare{Queue: "q", Durable: true})
	publish := func(ch *Channel, tenant string, ids ...uint64) {
		for _, id := range ids {
			must(t, send(ch, publishing{key: "q", id: id, persistent: true, headers: amqp.Table{{Key: "tenant", Value: tenant}}}))
		}
		ch.conn.Flush()
	}
	publish(ch, "a", 1, 2, 3)
	change(t, e, put(policy))
	publish(ch, "b", 11, 12, 13)
	publish(ch, "c", 21, 22, 23)
	again := func() []uint64 {
		must(t, settled(e))
		fsys = fsys.CrashClone(vfs.KeepNone, rand.New(rand.NewPCG(1, 1)))
		e.Abandon()
		e = openDurable(t, fsys)
		c, ch := open(t, e)
		var ids []uint64
		for range 3 {
			if ok, err := ch.Get("q", true); err != nil || !ok {
				t.Fatal(ok, err)
			}
			for _, r := range drain(t, c) {
				ids = append(ids, r.id)
			}
		}
		c.Close()
		return ids
	}
	sameIDs(t, "with the policy", again(), 11, 21, 1)
	change(t, e, remove(policy))
	got := slices.Concat(again(), again())
	slices.Sort(got)
	sameIDs(t, "without it", got, 2, 3, 12, 13, 22, 23)
	e.Abandon()
}

// In a quorum queue, the values take turns although its messages have a priority by default.
func TestFairQuorumQueueByPolicy(t *testing.T) {
	e := newTestEngine(t, engine.Config{})
	_, ch := open(t, e)
	change(t, e, put(catalog.Entry{Key: catalog.Key{Kind: catalog.Policies, VHost: "/", Name: "turns"}, Value: amqp.Table{
		{Key: "pattern", Value: "q"}, {Key: "apply-to", Value: "queues"}, {Key: "definition", Value: amqp.Table{{Key: "fair-by", Value: "tenant"}}}}}))
	declareQuorum(t, ch, "q")
	for id, tenant := range []string{"a", "a", "b"} {
		props := amqp.Properties{Flags: amqp.FlagHeaders, Headers: amqp.Table{{Key: "tenant", Value: tenant}}}
		must(t, publishRecord(ch, message.Build(nil, "", "q", props.AppendTo(nil), binary.BigEndian.AppendUint64(nil, uint64(id+1)), 131072), false))
	}
	ch.conn.Flush()
	sameIDs(t, "in turn", idsIn(t, e, "q"), 1, 3, 2)
}

// A directory of format 2 stays as the version before can read it, which knows no subqueues by policy.
func TestNoSubqueuesByPolicyInOldFormats(t *testing.T) {
	fsys := vfs.NewMem()
	loadDir(t, fsys, "testdata/data-v4-format2")
	e := openDurable(t, fsys)
	defer e.Abandon()
	change(t, e, put(catalog.Entry{Key: catalog.Key{Kind: catalog.Policies, VHost: "/", Name: "turns"}, Value: amqp.Table{
		{Key: "pattern", Value: "^new"}, {Key: "apply-to", Value: "queues"}, {Key: "definition", Value: amqp.Table{{Key: "key", Value: "order"}}}}}))
	c, ch := open(t, e)
	declare(t, ch, &wire.QueueDeclare{Queue: "new", Durable: true})
	for id := range uint64(2) {
		must(t, send(ch, publishing{key: "new", id: id + 1, persistent: true, headers: amqp.Table{{Key: "order", Value: "a"}}}))
	}
	c.Flush()
	for range 2 { // with subqueues, the second one would wait for an ack
		if ok, err := ch.Get("new", false); err != nil || !ok {
			t.Error(ok, err)
		}
	}
	hold := arguments("x-key", "order", "x-key-on-dead", "hold")
	declare(t, ch, &wire.QueueDeclare{Queue: "transient", Arguments: hold})
	if _, err := ch.DeclareQueue(&wire.QueueDeclare{Queue: "held", Durable: true, Arguments: hold}); err == nil ||
		err.Code != amqp.PreconditionFailed || !strings.Contains(err.Text, "warren upgrade-format") {
		t.Errorf("a durable queue that cannot hold keys: %v", err)
	}
	if err := e.Edit(func(x *engine.Edit) error {
		if _, err := x.DeclareQueue("/", topology.DeclareQueue{Name: "held", Durable: true, Args: hold}); err != nil {
			return err
		}
		return nil
	}); err == nil {
		t.Error("such a queue in a definitions file is taken")
	}
}

// The weights of a fair queue and its bound on unacknowledged messages, as clients set them.
func TestFairQueueShares(t *testing.T) {
	e := newTestEngine(t, engine.Config{Clock: newHandClock()})
	c, ch := open(t, e)
	declare(t, ch, &wire.QueueDeclare{Queue: "q", Arguments: arguments("x-fair-by", "tenant", "x-fair-max-unacked", 3,
		"x-fair-weights", amqp.Table{{Key: "a", Value: int32(2)}, {Key: "7", Value: int64(3)}})})
	for id := range uint64(15) {
		tenant := []any{"a", int32(7), "b"}[id/5]
		must(t, send(ch, publishing{key: "q", id: id + 1, headers: amqp.Table{{Key: "tenant", Value: tenant}}}))
	}
	c.Flush()
	consume(t, ch, Consume{Queue: "q", Tag: "t"})
	received := func() (ids []uint64, last uint64) {
		for _, r := range drain(t, c) {
			if m, ok := r.method.(*wire.BasicDeliver); ok {
				ids, last = append(ids, r.id), m.DeliveryTag
			}
		}
		return ids, last
	}
	ids, last := received()
	sameIDs(t, "at first", ids, 1, 2, 6, 7, 8, 11, 3, 12, 13)
	must(t, ch.Ack(last, false))
	c.Flush()
	ids, _ = received()
	sameIDs(t, "after an ack", ids, 14)
}

// When a policy stops bounding unacknowledged messages, those that have waited because of it come at once.
func TestFairQueueBoundEndsWithPolicy(t *testing.T) {
	e := newTestEngine(t, engine.Config{Clock: newHandClock()})
	setPolicy(t, e, catalog.Policies, "bound", "q", arguments("fair-by", "tenant", "fair-max-unacked", 1))
	c, ch := open(t, e)
	declare(t, ch, &wire.QueueDeclare{Queue: "q"})
	for id := range uint64(2) {
		must(t, send(ch, publishing{key: "q", id: id + 1, headers: amqp.Table{{Key: "tenant", Value: "a"}}}))
	}
	c.Flush()
	consume(t, ch, Consume{Queue: "q", Tag: "t"})
	if n := countOf[*wire.BasicDeliver](drain(t, c)); n != 1 {
		t.Errorf("%d messages with a bound of 1", n)
	}
	clearPolicy(t, e, catalog.Policies, "bound")
	if n := countOf[*wire.BasicDeliver](drain(t, c)); n != 1 {
		t.Errorf("%d more messages without the bound, want 1", n)
	}
}

// A fair queue has no priorities.
func TestFairQueueArguments(t *testing.T) {
	e := newTestEngine(t, engine.Config{Clock: newHandClock()})
	for _, args := range []amqp.Table{arguments("x-fair-by", ""), arguments("x-fair-by", 1), arguments("x-fair-by", "a", "x-max-priority", 3),
		arguments("x-fair-by", "a", "x-queue-type", "stream"), arguments("x-fair-max-unacked", 0), arguments("x-fair-weights", "a=1"),
		arguments("x-fair-weights", amqp.Table{{Key: "a", Value: int32(101)}})} {
		_, ch := open(t, e)
		if _, err := ch.DeclareQueue(&wire.QueueDeclare{Queue: "q", Durable: true, Arguments: args}); err == nil || err.Code != amqp.PreconditionFailed {
			t.Errorf("%v: %v", args, err)
		}
	}
}

// Competing consumers get the messages of a key one after the other. An ack by one of them lets another
// one go on.
func TestKeyedQueueOverConsumers(t *testing.T) {
	e := newTestEngine(t, engine.Config{Clock: newHandClock()})
	_, ch := open(t, e)
	declare(t, ch, &wire.QueueDeclare{Queue: "q", Arguments: arguments("x-key", "order")})
	var conns []*Conn
	var channels []*Channel
	for range 2 {
		c, ch := open(t, e)
		ch.Qos(10, false)
		consume(t, ch, Consume{Queue: "q", Tag: "t"})
		conns, channels = append(conns, c), append(channels, ch)
	}
	for id := range uint64(6) {
		must(t, send(ch, publishing{key: "q", id: id + 1, headers: amqp.Table{{Key: "order", Value: "a"}}}))
	}
	ch.conn.Flush()
	var got []uint64
	for len(got) < 6 {
		at := len(got)
		for i, c := range conns {
			for _, r := range drain(t, c) {
				m, ok := r.method.(*wire.BasicDeliver)
				if !ok {
					continue
				}
				got = append(got, r.id)
				must(t, channels[i].Ack(m.DeliveryTag, false))
			}
		}
		if len(got) != at+1 {
			t.Fatalf("%d messages of a key are there at once, behind %v", len(got)-at, got[:at])
		}
		for _, c := range conns {
			c.Flush()
		}
	}
	sameIDs(t, "in order", got, 1, 2, 3, 4, 5, 6)
}
