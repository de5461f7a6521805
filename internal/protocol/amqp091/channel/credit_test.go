package channel

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/warrenmq/warren/internal/core/wire"
	"github.com/warrenmq/warren/internal/engine"
)

// shop is a channel whose own prefetch is limited, with consumers on several queues
// that hold more than they ever get.
type shop struct {
	t    *testing.T
	c    *Conn
	ch   *Channel
	tags []uint64       // delivered, not settled
	got  map[string]int // deliveries by consumer tag, since last asked
}

// newShop has the named queues with so many messages each, and the consumers of which a
// name begins with its queue's.
func newShop(t *testing.T, prefetch uint16, messages int, queues, consumers []string) *shop {
	e := newTestEngine(t, engine.Config{})
	c, ch := open(t, e)
	for i, name := range queues {
		declare(t, ch, &wire.QueueDeclare{Queue: name})
		for n := range messages {
			must(t, send(ch, publishing{key: name, id: uint64(i*messages + n + 1)}))
		}
	}
	c.Flush()
	ch.Qos(prefetch, true)
	for _, tag := range consumers {
		consume(t, ch, Consume{Queue: tag[:1], Tag: tag})
	}
	s := &shop{t: t, c: c, ch: ch, got: map[string]int{}}
	s.take()
	return s
}

// take reads what has been delivered.
func (s *shop) take() {
	for _, r := range drain(s.t, s.c) {
		if m, ok := r.method.(*wire.BasicDeliver); ok {
			s.tags = append(s.tags, m.DeliveryTag)
			s.got[m.ConsumerTag]++
		}
	}
}

// ack acknowledges the n oldest deliveries one after the other, or all at once.
func (s *shop) ack(n int, atOnce bool) {
	s.t.Helper()
	if atOnce {
		must(s.t, s.ch.Ack(s.tags[n-1], true))
		s.tags = s.tags[n:]
		s.c.Flush()
		s.take()
		return
	}
	for range n {
		must(s.t, s.ch.Ack(s.tags[0], false))
		s.tags = s.tags[1:]
		s.c.Flush()
		s.take()
	}
}

// since says who got how much since it was asked last.
func (s *shop) since() string {
	text := ""
	for _, tag := range slices.Sorted(maps.Keys(s.got)) {
		text += fmt.Sprintf("%s:%d ", tag, s.got[tag])
	}
	clear(s.got)
	return text
}

func (s *shop) want(what, want string) {
	s.t.Helper()
	if got := s.since(); got != want {
		s.t.Errorf("%s: %s, want %s", what, got, want)
	}
}

// A channel's own prefetch is shared by its queues, whether acks come one by one or
// many at once.
func TestChannelPrefetchIsSharedByQueues(t *testing.T) {
	s := newShop(t, 30, 200, []string{"a", "b", "c"}, []string{"a", "b", "c"})
	s.want("at first", "a:30 ") // who comes first finds all the room
	s.ack(30, false)
	s.want("after 30 acks one by one", "a:10 b:10 c:10 ")
	s.ack(30, true)
	s.want("after 30 acks at once", "a:10 b:10 c:10 ")
	s.ack(1, false)
	s.ack(1, false)
	s.ack(1, false)
	s.want("after 3 acks", "a:1 b:1 c:1 ")
}

// And by the consumers of one queue; a queue with two has twice as much of a large room.
func TestChannelPrefetchIsSharedByConsumers(t *testing.T) {
	s := newShop(t, 1, 100, []string{"a"}, []string{"a1", "a2"})
	s.ack(9, false)
	s.want("ten deliveries, the first two before the other one has waited", "a1:6 a2:4 ")

	s = newShop(t, 30, 200, []string{"a", "b"}, []string{"a1", "a2", "b"})
	s.since()
	s.ack(30, true)
	s.want("after 30 acks at once", "a1:10 a2:10 b:10 ")
}

// What a queue has no messages for goes to the others.
func TestChannelPrefetchGoesToWhoeverNeedsIt(t *testing.T) {
	s := newShop(t, 10, 6, []string{"a", "b", "c"}, []string{"a", "b", "c"})
	s.want("at first", "a:6 b:4 ")
	s.ack(10, true)
	s.want("then", "b:2 c:6 ")
	if len(s.tags) != 8 {
		t.Errorf("%d deliveries are out, want all that was left", len(s.tags))
	}
}

// A consumer that its own prefetch held back waits behind those that the channel's holds
// back, and is not forgotten: everything is delivered in the end, also if consumers come
// and go and if deliveries are given back.
func TestBothPrefetchesForgetNobody(t *testing.T) {
	const messages = 120
	s := newShop(t, 3, messages, []string{"a", "b"}, nil)
	s.ch.Qos(1, false)
	consume(t, s.ch, Consume{Queue: "a", Tag: "a1"})
	s.ch.Qos(2, false)
	consume(t, s.ch, Consume{Queue: "b", Tag: "b1"})
	consume(t, s.ch, Consume{Queue: "a", Tag: "a2"})
	s.take()
	settled := 0
	for step := 0; settled < 2*messages; step++ {
		if len(s.tags) == 0 {
			t.Fatalf("after %d of %d nothing is delivered any more", settled, 2*messages)
		}
		switch {
		case step%7 == 3:
			must(t, s.ch.Nack(s.tags[0], false, true))
			s.tags = s.tags[1:]
			s.c.Flush()
			s.take()
		case step%7 == 5:
			must(t, s.ch.Reject(s.tags[len(s.tags)-1], false))
			s.tags = s.tags[:len(s.tags)-1]
			settled++
			s.c.Flush()
			s.take()
		case step%31 == 30:
			s.ch.Cancel("a1")
			consume(t, s.ch, Consume{Queue: "a", Tag: "a1"})
			s.take()
		default:
			s.ack(1, step%2 == 0)
			settled++
		}
		if len(s.tags) > 3 {
			t.Fatalf("%d deliveries are out with a prefetch of 3", len(s.tags))
		}
	}
}

// Consumers that are cancelled while they wait leave nothing behind.
func TestCancelledConsumersLeaveTheLine(t *testing.T) {
	s := newShop(t, 1, 10, []string{"a"}, []string{"a0"})
	for range 50 {
		consume(t, s.ch, Consume{Queue: "a", Tag: "a1"})
		s.ch.Cancel("a1")
	}
	_, _, n, _ := inside(s.ch).Counts()
	if n != 1 {
		t.Errorf("%d consumers wait, want the one that is there", n)
	}
	s.ack(9, false)
	s.want("the one that stayed", "a0:10 ")
}
