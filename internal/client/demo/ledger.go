package demo

import (
	"sync"

	"github.com/warrenmq/warren/reliable"
)

// ledger counts the events of one step, from all of its goroutines.
type ledger struct {
	mu     sync.Mutex
	counts Counts
}

func (l *ledger) count(change func(*Counts)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	change(&l.counts)
}

func (l *ledger) snapshot() Counts {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.counts
}

// arrived classifies a delivery by what the message itself carries, never by what the
// step expects. This is the broker's redelivered flag, or the attempt that a retry has
// written.
func (l *ledger) arrived(d *reliable.Delivery) {
	l.count(func(t *Counts) {
		t.Delivered++
		switch {
		case d.Redelivered:
			t.Redelivered++
		case d.Attempt > 1:
			t.Retried++
		default:
			t.First++
		}
	})
}

// settled counts how a delivery was settled.
func (l *ledger) settled(d *reliable.Delivery, outcome reliable.Outcome) {
	switch outcome {
	case reliable.OutcomeDone:
		l.count(func(t *Counts) { t.Acked++ })
	case reliable.OutcomeDuplicate: // no handler has seen it
		l.arrived(d)
		l.count(func(t *Counts) { t.Acked++; t.Deduplicated++ })
	case reliable.OutcomeRetry, reliable.OutcomeDeadLetter:
		l.count(func(t *Counts) { t.Moved++ })
	case reliable.OutcomeUnsettled:
		l.count(func(t *Counts) { t.CutOff++ })
	}
}
