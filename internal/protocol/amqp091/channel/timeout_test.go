package channel

import (
	"fmt"
	"testing"
	"time"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/catalog"
	"github.com/warrenmq/warren/internal/core/wire"
	"github.com/warrenmq/warren/internal/engine"
	"github.com/warrenmq/warren/internal/server/delivery"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

// timedOut returns the tags of the consumers that the broker has cancelled, and their number of deliveries.
func timedOut(t *testing.T, c *Conn) (cancelled []string, delivered int) {
	t.Helper()
	list := drain(t, c)
	for _, r := range list {
		if m, is := r.method.(*wire.BasicCancel); is {
			cancelled = append(cancelled, m.ConsumerTag)
		}
	}
	return cancelled, countOf[*wire.BasicDeliver](list)
}

// The time to acknowledge is that of the consumer, of the queue, of a policy or of the server. After it the message is back, also if
// the broker then crashes.
func TestConsumerTimeout(t *testing.T) {
	fsys, clock := vfs.NewMem(), newHandClock()
	config := durableConfig(fsys, clock)
	config.ConsumerTimeout = time.Hour
	e, err := engine.New(config)
	if err != nil {
		t.Fatal(err)
	}
	c, ch := open(t, e)
	declareQuorum(t, ch, "server")
	declareQuorum(t, ch, "never", arguments("x-consumer-timeout", int64(0))...)
	declare(t, ch, &wire.QueueDeclare{Queue: "classic", Durable: true})
	declare(t, ch, &wire.QueueDeclare{Queue: "argument", Durable: true, Arguments: arguments("x-consumer-timeout", int64(600_000))})
	declare(t, ch, &wire.QueueDeclare{Queue: "policy", Durable: true})
	declareQuorum(t, ch, "consumer")
	for i, q := range []string{"server", "never", "classic", "argument", "policy", "consumer"} {
		must(t, send(ch, publishing{key: q, id: uint64(i + 1), persistent: true}))
		ch.conn.Flush()
		r := Consume{Queue: q, Tag: q}
		if q == "consumer" {
			r.Args = arguments("x-consumer-timeout", int64(60_000))
		}
		consume(t, ch, r)
	}
	if _, n := timedOut(t, c); n != 6 {
		t.Fatalf("%d deliveries", n)
	}
	for _, step := range []struct {
		wait time.Duration
		want string
	}{{59 * time.Second, "[]"}, {2 * time.Second, "[consumer]"}, {9 * time.Minute, "[argument]"}, {51 * time.Minute, "[server]"}, {24 * time.Hour, "[]"}} {
		clock.advance(step.wait)
		if got, _ := timedOut(t, c); fmt.Sprint(got) != step.want {
			t.Fatalf("after another %v: got %v, want %s", step.wait, got, step.want)
		}
	}
	change(t, e, put(catalog.Entry{Key: catalog.Key{Kind: catalog.Policies, VHost: "/", Name: "p"}, Value: amqp.Table{
		{Key: "pattern", Value: "^policy$"}, {Key: "apply-to", Value: "queues"}, {Key: "definition", Value: amqp.Table{{Key: "consumer-timeout", Value: int64(1000)}}}}}))
	clock.advance(2 * time.Second)
	if got, _ := timedOut(t, c); fmt.Sprint(got) != "[policy]" {
		t.Fatalf("a policy applies to consumers that are there: got %v", got)
	}
	must(t, settled(e))
	e.Abandon()
	if e, err = engine.New(config); err != nil {
		t.Fatal(err)
	}
	defer e.Abandon()
	for i, q := range []string{"server", "never", "classic", "argument", "policy", "consumer"} {
		sameIDs(t, q, idsIn(t, e, q), uint64(i+1))
	}
}

// What is late may still be acknowledged, once, and counts against the prefetch limit of the channel until then.
func TestLateAck(t *testing.T) {
	clock := newHandClock()
	e := newTestEngine(t, engine.Config{Clock: clock})
	c, ch := open(t, e)
	for _, q := range []string{"slow", "other"} {
		declare(t, ch, &wire.QueueDeclare{Queue: q})
	}
	ch.Qos(2, true)
	publishIDs(t, ch, "slow", 1, 2)
	consume(t, ch, Consume{Queue: "slow", Tag: "slow", Args: arguments("x-consumer-timeout", int64(1000))})
	consume(t, ch, Consume{Queue: "other", Tag: "other"})
	publishIDs(t, ch, "other", 3, 4)
	clock.advance(time.Minute)
	if got, n := timedOut(t, c); fmt.Sprint(got) != "[slow]" || n != 2 {
		t.Fatalf("cancelled %v, %d deliveries", got, n)
	}
	sameIDs(t, "back in the queue", idsIn(t, e, "slow"), 1, 2)
	if s := ch.Status(); s.Unacked != 0 {
		t.Errorf("%d are unacked", s.Unacked)
	}
	must(t, ch.Ack(1, false))
	if _, n := timedOut(t, c); n != 1 {
		t.Fatalf("%d deliveries, want one for the late acknowledgement", n)
	}
	must(t, ch.Ack(3, true))
	ch.conn.Flush()
	if _, n := timedOut(t, c); n != 1 {
		t.Fatalf("%d deliveries, want the last one", n)
	}
	if err := ch.Ack(1, false); err == nil {
		t.Error("the same tag was acknowledged twice")
	}
	c.Close()
	sameIDs(t, "not acknowledged", idsIn(t, e, "other"), 4)
}

// Without a consumer that could be cancelled, the channel is closed. What was in a queue that is deleted is never late.
func TestTimeoutClosesChannel(t *testing.T) {
	clock := newHandClock()
	e := newTestEngine(t, engine.Config{Clock: clock, ConsumerTimeout: time.Minute})
	var closed []string
	c, err := Open(e, "/", delivery.Info{User: "guest", FrameMax: 131072, CancelNotify: true})
	must(t, err)
	c.CloseChannel = func(ch *Channel, err *amqp.Error) {
		closed = append(closed, fmt.Sprint(ch.Number(), " ", err.Code))
		ch.Close()
	}
	defer c.Close()
	gone, polls, cancels := c.OpenChannel(1), c.OpenChannel(2), c.OpenChannel(3)
	declareQuorum(t, gone, "gone")
	declareQuorum(t, gone, "q")
	publishIDs(t, gone, "gone", 9)
	consume(t, gone, Consume{Queue: "gone"})
	must(t, c.DeleteQueue("gone", false, false, func(uint32) {}))
	publishIDs(t, gone, "q", 1, 2)
	get(t, polls, "q")
	consume(t, cancels, Consume{Queue: "q", Tag: "t"})
	cancels.Cancel("t")
	clock.advance(2 * time.Minute)
	if len(closed) != 2 || closed[0] == closed[1] || closed[0] == "1 406" || closed[1] == "1 406" {
		t.Errorf("closed: %v, want channels 2 and 3", closed)
	}
	sameIDs(t, "back in the queue", idsIn(t, e, "q"), 1, 2)
}
