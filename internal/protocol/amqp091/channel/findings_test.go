package channel

import (
	"fmt"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/queue"
	"github.com/warrenmq/warren/internal/core/session"
	"github.com/warrenmq/warren/internal/core/wire"
	"github.com/warrenmq/warren/internal/engine"
	"github.com/warrenmq/warren/internal/engine/queues"
	"github.com/warrenmq/warren/internal/server/delivery"
	"github.com/warrenmq/warren/internal/server/output"
	"github.com/warrenmq/warren/internal/storage/store"
)

// A publish that makes the run before it be applied is not confirmed with that
// run: a full queue may still refuse it.
func TestConfirmWaitsForItsOwnPublish(t *testing.T) {
	e := newTestEngine(t, engine.Config{})
	c, ch := open(t, e)
	declare(t, ch, &wire.QueueDeclare{Queue: "one"})
	declare(t, ch, &wire.QueueDeclare{Queue: "full", Arguments: amqp.Table{
		{Key: "x-max-length", Value: int32(0)}, {Key: "x-overflow", Value: "reject-publish"}}})
	for _, name := range []string{"one", "full"} {
		must(t, ch.BindQueue(&wire.QueueBind{Queue: name, Exchange: "amq.fanout"}))
	}
	must(t, ch.SelectConfirm())
	must(t, send(ch, publishing{key: "one", id: 1}))
	must(t, send(ch, publishing{exchange: "amq.fanout", id: 2}))
	c.Flush()
	var got []string
	for _, r := range drain(t, c) {
		switch m := r.method.(type) {
		case *wire.BasicAck:
			got = append(got, fmt.Sprint("ack ", m.DeliveryTag))
		case *wire.BasicNack:
			got = append(got, fmt.Sprint("nack ", m.DeliveryTag))
		}
	}
	if want := []string{"ack 1", "nack 2"}; !slices.Equal(got, want) {
		t.Errorf("confirms %q, want %q", got, want)
	}
}

// What a connection that ends does not take goes to the next consumer at once.
func TestDeliveryRefusedByAClosedWriteQueueGoesToAnotherConsumer(t *testing.T) {
	e := newTestEngine(t, engine.Config{})
	dying, dyingCh := open(t, e)
	alive, aliveCh := open(t, e)
	declare(t, dyingCh, &wire.QueueDeclare{Queue: "q"})
	consume(t, dyingCh, Consume{Queue: "q", Tag: "dying"})
	consume(t, aliveCh, Consume{Queue: "q", Tag: "alive"})
	dying.Out.Close() // the write failed; the reader has not noticed
	for id := range uint64(4) {
		must(t, send(aliveCh, publishing{key: "q", id: id + 1}))
	}
	alive.Flush()
	if n := countOf[*wire.BasicDeliver](drain(t, alive)); n != 4 {
		t.Errorf("the live consumer got %d of 4 messages", n)
	}
	dying.Close()
	if n := countOf[*wire.BasicDeliver](drain(t, alive)); n != 0 {
		t.Errorf("the live consumer got %d messages twice", n)
	}
}

// A channel with publishes beyond a durable position hears of the next one.
func TestConfirmsOfLaterPositionsAreNotForgotten(t *testing.T) {
	e := newTestEngine(t, engine.Config{})
	c, ch := open(t, e)
	declare(t, ch, &wire.QueueDeclare{Queue: "q", Durable: true})
	must(t, ch.SelectConfirm())
	e.HoldConfirms()
	must(t, send(ch, publishing{key: "q", id: 1, persistent: true}))
	c.Flush()
	first := session.Position(probe(e).Log().End()) // as far as the log has come
	must(t, send(ch, publishing{key: "q", id: 2, persistent: true}))
	c.Flush()
	probe(e).ReleaseUpTo(first) // a sync that covers the first publish only
	if n := countOf[*wire.BasicAck](drain(t, c)); n != 1 {
		t.Fatalf("%d confirms after the first sync, want 1", n)
	}
	e.ReleaseConfirms()
	if n := countOf[*wire.BasicAck](drain(t, c)); n != 1 {
		t.Errorf("%d confirms after the second sync, want 1", n)
	}
	e.HoldConfirms()
	must(t, send(ch, publishing{key: "q", id: 3, persistent: true}))
	c.Flush()
	ch.Close()
	e.ReleaseConfirms()
	if probe(e).Waiting() != 0 {
		t.Error("a closed channel still waits for confirms")
	}
}

// Consumers of one connection that share its output share it fairly, whether
// they are on one queue or on several.
func TestRefillIsFair(t *testing.T) {
	const messages, bodyBytes = 300, 16384 // a full output holds 16
	for name, queues := range map[string][]string{"one queue": {"a"}, "two queues": {"a", "b"}, "three queues": {"a", "b", "c"}} {
		t.Run(name, func(t *testing.T) {
			e := newTestEngine(t, engine.Config{})
			c, ch := open(t, e)
			p, pch := open(t, e)
			for _, q := range queues {
				declare(t, ch, &wire.QueueDeclare{Queue: q})
				for id := range messages {
					must(t, send(pch, publishing{key: q, id: uint64(id + 1), bodyBytes: bodyBytes}))
				}
				p.Flush()
			}
			for i := range 3 {
				consume(t, ch, Consume{Queue: queues[i%len(queues)], Tag: fmt.Sprint(i), NoAck: true})
			}
			total, seen, last := len(queues)*messages, 0, map[string]int{}
			for {
				some, any := drainOnce(t, c)
				if !any {
					break
				}
				for _, r := range some {
					if m, ok := r.method.(*wire.BasicDeliver); ok {
						seen++
						last[m.ConsumerTag] = seen
					}
				}
				for i := range 3 {
					if at := last[fmt.Sprint(i)]; seen < total/3 && seen-at > 60 {
						t.Fatalf("consumer %d got nothing of the last %d messages", i, seen-at)
					}
				}
			}
			if seen != total {
				t.Errorf("%d messages delivered, want %d", seen, total)
			}
			if held := c.Out.Held(); held != 0 {
				t.Errorf("%d bytes of output budget are held with nothing to write", held)
			}
		})
	}
}

// A deleted queue leaves nothing in the timers, however far its deadline was.
func TestTimersForgetDeletedQueues(t *testing.T) {
	clock := newHandClock()
	e := newTestEngine(t, engine.Config{Clock: clock})
	_, ch := open(t, e)
	for range 100 {
		declare(t, ch, &wire.QueueDeclare{Queue: "q", Arguments: amqp.Table{{Key: "x-expires", Value: int32(1 << 30)}}})
		must(t, ch.DeleteQueue(&wire.QueueDelete{Queue: "q"}, func(uint32) {}))
	}
	if n := probe(e).Timers(); n != 0 {
		t.Errorf("%d entries in the timers' heap, want none", n)
	}
	declare(t, ch, &wire.QueueDeclare{Queue: "short", Arguments: amqp.Table{{Key: "x-expires", Value: int32(10)}}})
	clock.advance(time.Second)
	if len(probe(e).Queues()) != 0 {
		t.Error("a queue past its x-expires is still there")
	}
}

// Deadlines that come nearer move a queue's one entry.
func TestTimersHoldOneEntryForEachQueue(t *testing.T) {
	clock := newHandClock()
	e := newTestEngine(t, engine.Config{Clock: clock})
	c, ch := open(t, e)
	declare(t, ch, &wire.QueueDeclare{Queue: "q"})
	for i := range 50 {
		must(t, send(ch, publishing{key: "q", id: 1, expiration: fmt.Sprint(100_000 - i)}))
		c.Flush()
		if _, err := ch.Purge("q"); err != nil {
			t.Fatal(err)
		}
	}
	if n := probe(e).Timers(); n != 1 {
		t.Errorf("%d entries in the timers' heap, want 1", n)
	}
}

// A channel that polls queue after queue does not keep them all.
func TestGetForgetsQueues(t *testing.T) {
	e := newTestEngine(t, engine.Config{})
	c, ch := open(t, e)
	for i := range 3 * delivery.MaxGetSources {
		name := fmt.Sprint(i)
		declare(t, ch, &wire.QueueDeclare{Queue: name})
		must(t, send(ch, publishing{key: name, id: 1}))
		c.Flush()
		if ok, err := ch.Get(name, false); !ok || err != nil {
			t.Fatalf("Get(%s) = %t, %v", name, ok, err)
		}
	}
	if _, _, _, polled := inside(ch).Counts(); polled > delivery.MaxGetSources {
		t.Errorf("%d queues are remembered, want at most %d", polled, delivery.MaxGetSources)
	}
	must(t, ch.Ack(0, true))
	c.Flush()
	if n := probe(e).Arena().References(); n != 0 {
		t.Errorf("%d messages are left after all were acknowledged", n)
	}
}

// An alarm below the smallest unit of memory comes down again.
func TestTinyMemoryLimitDoesNotBlockForEver(t *testing.T) {
	e := newTestEngine(t, engine.Config{MemoryLimitBytes: 1000})
	c, ch := open(t, e)
	declare(t, ch, &wire.QueueDeclare{Queue: "q"})
	for id := range uint64(40) {
		must(t, send(ch, publishing{key: "q", id: id + 1, bodyBytes: 100_000}))
		c.Flush()
	}
	if !probe(e).Alarm().Up() {
		t.Fatal("four megabytes do not raise the alarm")
	}
	if _, err := ch.Purge("q"); err != nil {
		t.Fatal(err)
	}
	if probe(e).Alarm().Up() {
		t.Error("the alarm stays up with no message left")
	}
}

// A persistent message is persistent in its dead-letter queue even if the queue
// it died in was not durable.
func TestDeadLetterKeepsItsDeliveryMode(t *testing.T) {
	e := newTestEngine(t, engine.Config{})
	c, ch := open(t, e)
	declare(t, ch, &wire.QueueDeclare{Queue: "dead", Durable: true})
	declare(t, ch, &wire.QueueDeclare{Queue: "q", Arguments: amqp.Table{
		{Key: "x-dead-letter-exchange", Value: ""}, {Key: "x-dead-letter-routing-key", Value: "dead"}}})
	must(t, send(ch, publishing{key: "q", id: 1, persistent: true}))
	c.Flush()
	if ok, err := ch.Get("q", false); !ok || err != nil {
		t.Fatal(ok, err)
	}
	must(t, ch.Nack(1, false, false))
	var flags queue.Flags
	q := queueNamed(e, "dead")
	q.Machine().Relocate(new(queue.Cursor), func(x queue.Entry) uint64 { flags = x.Flags; return x.Ref })
	if q.Machine().ReadyCount() != 1 || flags&queue.Persistent == 0 {
		t.Errorf("%d dead letters, flags %b, want one that is persistent", q.Machine().ReadyCount(), flags)
	}
}

// The one message left of a large transaction does not pin the rest of it.
func TestSurvivorOfALargeRunIsMoved(t *testing.T) {
	e := newTestEngine(t, engine.Config{})
	c, ch := open(t, e)
	declare(t, ch, &wire.QueueDeclare{Queue: "q"})
	must(t, ch.SelectTx())
	for id := range uint64(100) {
		must(t, send(ch, publishing{key: "q", id: id + 1, bodyBytes: 100_000}))
	}
	must(t, ch.CommitTx(func() {}))
	for range 99 {
		if _, err := ch.Get("q", true); err != nil {
			t.Fatal(err)
		}
	}
	drain(t, c)
	probe(e).Sweep()
	if used := probe(e).Arena().Used(); used > 2*store.ChunkBytes {
		t.Errorf("one message of 100 kB holds %d bytes", used)
	}
}

func queueNamed(e *engine.Engine, name string) *queues.Queue {
	q, _ := e.Queue("/", name).(*queues.Queue)
	return q
}

// closesLate is a consumer whose connection ends just after it has taken its second
// message, which is not written yet.
type closesLate struct {
	queues.Consumer
	qc    *queue.Consumer
	out   *output.Queue
	taken int
}

func (c *closesLate) Take(bodyBytes int) bool {
	ok := c.Consumer.Take(bodyBytes)
	if c.taken++; c.taken == 2 {
		c.out.Close()
	}
	return ok
}

func (c *closesLate) Deliver(w *queues.Worker, q *queues.Queue, ds []queue.Delivery, from queues.Records) int {
	c.qc.Gate = c.Consumer // as those that come after it expect
	return c.Consumer.Deliver(w, q, ds, from)
}

// A write queue may close between the moment its consumer took a message and the
// moment the message would be written there.
func TestDeliveryTakenBackGoesToAnotherConsumer(t *testing.T) {
	e := newTestEngine(t, engine.Config{})
	dying, dyingCh := open(t, e)
	alive, aliveCh := open(t, e)
	declare(t, dyingCh, &wire.QueueDeclare{Queue: "q"})
	consume(t, dyingCh, Consume{Queue: "q", Tag: "dying"})
	consume(t, aliveCh, Consume{Queue: "q", Tag: "alive"})
	q := queueNamed(e, "q")
	late := inside(dyingCh).Consumers()["dying"]
	q.Lock()
	late.Gate = &closesLate{Consumer: late.Gate.(queues.Consumer), qc: late, out: dying.Out}
	q.Unlock()
	_, pch := open(t, e)
	for id := range uint64(4) {
		must(t, send(pch, publishing{key: "q", id: id + 1}))
	}
	pch.conn.Flush()
	var got []uint64
	for _, r := range drain(t, alive) {
		if _, ok := r.method.(*wire.BasicDeliver); ok {
			got = append(got, r.id)
		}
	}
	slices.Sort(got)
	if want := []uint64{1, 2, 3, 4}; !slices.Equal(got, want) {
		t.Errorf("the live consumer got %d, want %d", got, want)
	}
	dying.Close()
	must(t, aliveCh.Ack(0, true))
	alive.Flush()
	if n := probe(e).Arena().References(); n != 0 {
		t.Errorf("%d messages are left after all were acknowledged", n)
	}
}

// Consumers without a prefetch limit that read slowly get every message once,
// however often their outputs fill up.
func TestSlowReadersMissNothing(t *testing.T) {
	const publishers, readers, consumers, messages = 2, 3, 4, 3000
	e := newTestEngine(t, engine.Config{})
	setup, setupCh := open(t, e)
	for i := range consumers {
		declare(t, setupCh, &wire.QueueDeclare{Queue: fmt.Sprint("q", i%2)})
	}
	var got atomic.Int64
	var writers, senders sync.WaitGroup
	var conns []*Conn
	for range readers {
		c, ch := open(t, e)
		conns = append(conns, c)
		for i := range consumers {
			consume(t, ch, Consume{Queue: fmt.Sprint("q", i%2), Tag: fmt.Sprint(i), NoAck: true})
		}
		writers.Go(func() {
			for {
				b, done, ok := writeTurn(c.Out)
				if !ok {
					return
				}
				list, err := parse(b)
				if err != nil {
					t.Error(err)
				}
				for range 50 {
					runtime.Gosched() // others fill the output meanwhile
				}
				got.Add(int64(countOf[*wire.BasicDeliver](list)))
				if done() {
					c.Refill(nil)
				}
			}
		})
	}
	for n := range publishers {
		c, ch := open(t, e)
		senders.Go(func() {
			for i := range messages {
				if err := send(ch, publishing{key: fmt.Sprint("q", i%2), id: uint64(n*messages + i + 1), bodyBytes: 1 + i%9000}); err != nil {
					t.Error(err)
				}
				if i%7 == 0 {
					c.Flush()
				}
			}
			c.Flush()
		})
	}
	senders.Wait()
	for deadline := time.Now().Add(5 * time.Minute); got.Load() < publishers*messages && time.Now().Before(deadline); {
		runtime.Gosched()
	}
	for _, c := range conns {
		c.Close()
	}
	writers.Wait()
	setup.Close()
	if n := got.Load(); n != publishers*messages {
		t.Errorf("%d messages delivered, want %d", n, publishers*messages)
	}
	if n := probe(e).Arena().References(); n != 0 {
		t.Errorf("%d references to bodies are left", n)
	}
}

// The route cache is bounded by the queues that its routes lead to, not only by
// their number.
func TestRouteCacheIsBoundedByQueues(t *testing.T) {
	const queues = 64
	e := newTestEngine(t, engine.Config{})
	c, ch := open(t, e)
	for i := range queues {
		declare(t, ch, &wire.QueueDeclare{Queue: fmt.Sprint(i), Arguments: arguments("x-max-length", 1)})
		must(t, ch.BindQueue(&wire.QueueBind{Queue: fmt.Sprint(i), Exchange: "amq.fanout"}))
	}
	_, most := probe(e).Routes(c.Session.Session)
	for i := range 2 * most / queues {
		must(t, send(ch, publishing{exchange: "amq.fanout", key: fmt.Sprint(i), id: 1}))
		c.Flush()
		if n, _ := probe(e).Routes(c.Session.Session); n*queues > most {
			t.Fatalf("%d queues in the route cache, want at most %d", n*queues, most)
		}
	}
}
