package engine

import (
	"cmp"
	"slices"

	"github.com/warrenmq/warren/internal/core/session"
	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/engine/queues"
)

// All confirms are sent from here. The publishes of a batch wait for one position in the log, and are
// confirmed when that position is durable.

// HoldConfirms holds back all confirms until ReleaseConfirms, as a disk that does not answer would.
func (e *Engine) HoldConfirms() { e.holding.Store(true) }

// ReleaseConfirms ends HoldConfirms.
func (e *Engine) ReleaseConfirms() {
	e.holding.Store(false)
	e.releaseConfirms()
}

// durable is the position up to which confirms may leave.
func (e *Engine) durable() session.Position {
	if e.holding.Load() {
		return 0
	}
	return session.Position(e.rt.Log.Durable())
}

// releaseConfirms sends all confirms that may leave by now.
func (e *Engine) releaseConfirms() { e.releaseUpTo(e.durable()) }

// Output is written by whoever has produced it, between Begin and End.
type Output interface {
	Begin()
	End()
}

// WriteConfirms makes the goroutine that syncs the log write the confirms that it releases, instead
// of waking others for that.
func (e *Engine) WriteConfirms(o Output) { e.output.Store(&o) }

func (e *Engine) releaseAfterSync() {
	o := e.output.Load()
	if o != nil {
		(*o).Begin()
		defer (*o).End()
	}
	e.releaseConfirms()
}

// releaseUpTo sends the confirms that wait for positions up to durable.
func (e *Engine) releaseUpTo(durable session.Position) {
	e.waitingMu.Lock()
	ps := make([]*Publisher, 0, len(e.waiting))
	for p := range e.waiting {
		ps = append(ps, p)
	}
	clear(e.waiting)
	e.waitingMu.Unlock()
	for _, p := range ps {
		e.releaseOrAwait(p, durable)
	}
}

// releaseOrAwait sends a channel's confirms that wait for positions up to durable. If others wait
// for later positions, it puts the channel on the list for releaseConfirms. It does that first and
// then looks at the durable position again. So if a sync ends in between, either the sync sees the
// channel on the list, or the new position is seen here. What decides is whether confirms are left,
// not the position of the last batch. That batch may have had nothing to write and still wait for an
// earlier one. Also, HoldConfirms takes back a position that was durable a moment ago.
func (e *Engine) releaseOrAwait(p *Publisher, durable session.Position) {
	for p.release(durable) {
		e.waitingMu.Lock()
		e.waiting[p] = struct{}{}
		e.waitingMu.Unlock()
		now := e.durable()
		if now <= durable {
			return
		}
		durable = now
	}
}

// Missed implements queues.Publisher.
func (p *Publisher) Missed(it *queues.Publish) {
	result := it.Result()
	returned := it.Move != nil && result != status.Refused || it.Mandatory && result == status.Unroutable
	if result == status.Unroutable {
		p.countUnroutable(returned)
	}
	if returned {
		p.sink.Returned(it.Seq, result, it.Returned())
	}
	if it.Seq > 0 || p.tx != nil && result == status.Refused {
		p.miss(it.Seq, result)
	}
}

func (p *Publisher) miss(seq uint64, result status.Result) {
	p.missed = session.AppendOutcome(p.missed, Outcome{First: seq, Last: seq, Result: result})
}

// closeBatch registers the position that the batch's publishes wait for, and confirms at once those
// that are already durable. It returns what the channel was waiting for at that time.
func (p *Publisher) closeBatch(pos session.Position) (f flushed) {
	p.inBatch = false
	slices.SortFunc(p.missed, func(a, b Outcome) int { return cmp.Compare(a.First, b.First) })
	p.confirmMu.Lock()
	f.pipelined = p.confirms.Waiting()
	p.confirms.Wait(pos, p.missed)
	f.unconfirmed = p.confirms.Open()
	p.confirmMu.Unlock()
	p.missed = p.missed[:0]
	p.c.e.releaseOrAwait(p, p.c.e.durable())
	return f
}

// release sends the confirms that may leave now. It reports whether others wait for a later
// position.
func (p *Publisher) release(durable session.Position) (more bool) {
	p.confirmMu.Lock()
	defer p.confirmMu.Unlock()
	settled := p.confirms.Settled()
	p.outcomes = p.confirms.Release(p.outcomes[:0], durable)
	if n := p.confirms.Settled() - settled; n > 0 {
		p.c.shared.published[status.Confirm].Add(n)
	}
	more = p.confirms.Waiting()
	if len(p.outcomes) == 0 && !more {
		return false
	}
	return p.sink.Confirmed(p.outcomes) && more
}
