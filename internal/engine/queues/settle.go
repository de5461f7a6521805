package queues

import (
	"github.com/warrenmq/warren/internal/core/queue"
	"github.com/warrenmq/warren/internal/core/status"
)

// Out is one unacknowledged delivery.
type Out struct {
	From *Source
	Seq  queue.Seq
	Tag  uint64 // its delivery tag
	At   queue.Time
}

// Source is where deliveries of a channel come from: a consumer, or a queue that is polled with
// basic.get. It gathers the acks of a batch.
type Source struct {
	Queue *Queue
	// Consumer is nil for a queue that is polled. Its Gate is a Consumer.
	Consumer *queue.Consumer
	Timeout  queue.Time // the consumer's own time to settle a delivery, 0 if that of the queue applies
	settled  []queue.Seq
}

// Decision says what happens to a delivery.
type Decision uint8

// The decisions about a delivery.
const (
	Ack         Decision = iota
	Requeue              // to its place in the queue
	Fail                 // the same, but it counts as a failed delivery
	Discard              // to the dead-letter exchange, if there is one
	Undelivered          // to its place, as if it had not been handed out
)

// Gather takes an acknowledged delivery, and reports whether it is the first since Apply.
func (s *Source) Gather(seq queue.Seq) (first bool) {
	s.settled = append(s.settled, seq)
	return len(s.settled) == 1
}

// maxKeptSeqs bounds the memory that a source keeps for its next batch.
const maxKeptSeqs = 8192

// Apply acknowledges the gathered deliveries.
func (s *Source) Apply(w *Worker) {
	q := s.Queue
	q.mu.Lock()
	if !q.deleted {
		q.contents.Ack(w, s, s.settled)
	}
	q.mu.Unlock()
	if cap(s.settled) > maxKeptSeqs {
		s.settled = nil
	}
	s.settled = s.settled[:0]
}

// credit gives the consumer back the credit that n settled deliveries held. It reports whether the
// queue has to dispatch. Called with the queue's lock held.
func (s *Source) credit(n int) bool {
	switch {
	case s.Consumer == nil:
		return false
	case s.Consumer.Gate.(Consumer).Credit(n):
		return s.Queue.m.Settled(s.Consumer)
	}
	return s.Queue.m.Unblock(s.Consumer)
}

// credit does the same for n deliveries of one queue that may come from several sources. The caller
// holds the queue's lock, and dispatches afterwards.
func credit(n int, source func(i int) *Source) {
	for i := 0; i < n; {
		s, first := source(i), i
		for i < n && source(i) == s {
			i++
		}
		s.credit(i - first)
	}
}

// Settle applies a decision at once. It takes the lock of each queue once, in the order of the
// queues' first deliveries.
func (w *Worker) Settle(list []Out, what Decision) {
	for _, of := range byQueue(list) {
		q := of[0].From.Queue
		q.mu.Lock()
		if !q.deleted {
			q.contents.Settle(w, of, what)
		}
		q.mu.Unlock()
	}
}

// byQueue groups deliveries by queue, in the order of each queue's first one. When a client without
// a prefetch limit goes away, the list may have millions of entries. So the groups are allocated in
// their full size, and a list with only one queue is not copied.
func byQueue(list []Out) (groups [][]Out) {
	if len(list) == 0 {
		return nil
	}
	count := make(map[*Queue]int)
	for _, d := range list {
		count[d.From.Queue]++
	}
	if len(count) == 1 {
		return [][]Out{list}
	}
	group := make(map[*Queue]int, len(count))
	sorted := make([]Out, len(list))
	for _, d := range list {
		q := d.From.Queue
		if n := count[q]; n > 0 {
			group[q] = len(groups)
			groups = append(groups, sorted[:0:n])
			sorted, count[q] = sorted[n:], 0
		}
		groups[group[q]] = append(groups[group[q]], d)
	}
	return groups
}

func (q *Queue) decide(w *Worker, seq queue.Seq, what Decision) {
	switch what {
	case Ack:
		q.m.Settle(seq, &w.out)
	case Requeue:
		q.m.Return(seq, queue.Requeue, &w.out)
	case Fail:
		q.m.Return(seq, queue.Failed, &w.out)
	case Undelivered:
		q.m.Return(seq, queue.Undelivered, &w.out)
	case Discard:
		if q.m.Reject(seq, &w.out) && !q.config.HasDLX {
			q.Discarded(status.Rejected, 1)
		}
	}
}
