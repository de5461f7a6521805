package subscription

import (
	"slices"
	"sync"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/reliable/internal/link"
)

// settler sends the acknowledgements of one channel. Handlers finish in any order and in many
// goroutines. Each time the settler sends, it uses one basic.ack with multiple for all deliveries
// below the lowest open one, and single ones for those above it.
//
// A multiple acknowledgement never covers a delivery that is still open, or one that was rejected and
// whose reject is not written yet. So a reject is written first and then counted as settled. Each tag
// is settled at most once. ack does not allocate once its lists have grown, and never waits for the socket.
type settler struct {
	conn *link.Conn
	ch   *amqp.Channel
	wake chan struct{} // capacity 1

	mu      sync.Mutex
	base    uint64   // the lowest tag that is not settled
	settled []span   // settled tags above base: disjoint, ascending, not adjacent
	acks    []uint64 // to be sent

	sending sync.Mutex // held by flush, to keep acknowledgements in order
	batch   []uint64
}

func newSettler(conn *link.Conn, ch *amqp.Channel) *settler {
	return &settler{conn: conn, ch: ch, wake: make(chan struct{}, 1), base: 1}
}

// span is a range of tags, from first to last.
type span struct{ first, last uint64 }

// ack acknowledges a delivery. The acknowledgement is sent soon, together with others.
func (s *settler) ack(tag uint64) {
	s.mu.Lock()
	s.count(tag)
	s.acks = append(s.acks, tag)
	first := len(s.acks) == 1
	s.mu.Unlock()
	if first {
		select {
		case s.wake <- struct{}{}:
		default:
		}
	}
}

// reject refuses a delivery. With requeue it returns to its queue, otherwise it becomes a dead
// letter. If the reject cannot be written, the channel is lost, and the delivery returns to its
// queue anyway.
func (s *settler) reject(tag uint64, requeue bool) {
	s.refused(tag, s.ch.Nack(tag, false, requeue))
}

// fail returns a delivery to its queue by basic.reject, so that the queue counts a failed delivery.
func (s *settler) fail(tag uint64) { s.refused(tag, s.ch.Reject(tag, true)) }

func (s *settler) refused(tag uint64, err error) {
	if err != nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.count(tag)
}

// count marks a tag as settled.
func (s *settler) count(tag uint64) {
	if tag == s.base {
		s.base++
		if len(s.settled) > 0 && s.settled[0].first == s.base {
			s.base = s.settled[0].last + 1
			s.settled = slices.Delete(s.settled, 0, 1)
		}
		return
	}
	at := len(s.settled) // tags are nearly in order, so search from the end
	for at > 0 && s.settled[at-1].first > tag {
		at--
	}
	touchesBefore := at > 0 && s.settled[at-1].last+1 == tag
	touchesAfter := at < len(s.settled) && s.settled[at].first == tag+1
	switch {
	case touchesBefore && touchesAfter:
		s.settled[at-1].last = s.settled[at].last
		s.settled = slices.Delete(s.settled, at, at+1)
	case touchesBefore:
		s.settled[at-1].last = tag
	case touchesAfter:
		s.settled[at].first = tag
	default:
		s.settled = slices.Insert(s.settled, at, span{tag, tag})
	}
}

// run sends acknowledgements until over is closed.
func (s *settler) run(over <-chan struct{}) {
	for {
		select {
		case <-s.wake:
			s.flush()
		case <-over:
			return
		}
	}
}

// flush sends the acknowledgements that have gathered. It ignores errors, because they mean that
// the channel is lost, with all its deliveries.
func (s *settler) flush() {
	s.sending.Lock()
	defer s.sending.Unlock()
	s.mu.Lock()
	s.batch, s.acks = s.acks, s.batch[:0]
	base := s.base
	s.mu.Unlock()
	if len(s.batch) == 0 {
		return
	}
	s.conn.Cork()
	defer s.conn.Uncork()
	// The tag of a multiple acknowledgement must itself be open.
	upTo := uint64(0)
	for _, tag := range s.batch {
		if tag < base {
			upTo = max(upTo, tag)
		}
	}
	if upTo > 0 {
		_ = s.ch.Ack(upTo, true)
	}
	for _, tag := range s.batch {
		if tag >= base {
			_ = s.ch.Ack(tag, false)
		}
	}
}
