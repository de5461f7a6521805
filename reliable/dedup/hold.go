package dedup

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/warrenmq/warren/internal/platform/clock"
	"github.com/warrenmq/warren/reliable/internal/isolate"
)

// Clock is a source of time: of [Hold], and of a client of package reliable. *brokertest.Clock
// implements it.
type Clock interface {
	Now() time.Time
	// AfterFunc waits for d and then calls f in its own goroutine. The returned function cancels
	// the call and reports whether it was in time, as time.Timer.Stop does.
	AfterFunc(d time.Duration, f func()) (stop func() bool)
}

var machineClock Clock = clock.Machine{}

// Hold renews an Acquired claim while its handler runs, whenever a third of the lease has passed.
// The returned context ends with the cause ErrLost if another consumer has taken the lease, or if
// the lease could not be renewed and nine tenths of it have passed. The last tenth is left for the
// handler to stop. In the second case the cause also wraps the store's error.
//
// Call release after the handler has returned, and before Complete or Release. It ends the context
// and waits for a renewal that is in progress. If the handler takes less than a third of the lease,
// Hold costs two timers and no round trip. A nil clock means the machine's.
func Hold(ctx context.Context, s Store, c Claim, clock Clock) (held context.Context, release func()) {
	if clock == nil {
		clock = machineClock
	}
	held, cancel := context.WithCancelCause(ctx)
	h := &holder{store: s, claim: c, clock: clock, ctx: held, cancel: cancel}
	// Begin may have used up a part of the lease while it waited for its answer.
	h.mu.Lock()
	h.lease(clock.Now().Add(c.Left - c.Life.Lease))
	h.mu.Unlock()
	return held, h.release
}

// holder is the state of one Hold. The goroutines of its timers and the caller of release share it.
type holder struct {
	store  Store
	claim  Claim
	clock  Clock
	ctx    context.Context
	cancel context.CancelCauseFunc

	mu         sync.Mutex
	over       bool
	round      int           // counts renewals, to recognize a timer that could not be stopped in time
	trouble    error         // why the last renewal failed
	stopRenew  func() bool   // guarded by mu, as are the fields below
	stopExpiry func() bool   //
	busy       chan struct{} // closed when the current renewal has ended; nil if there is none
}

// lease starts both timers for a lease that began at from, or later. The caller holds mu.
func (h *holder) lease(from time.Time) {
	h.round++
	round := h.round
	lease := h.claim.Life.Lease
	passed := h.clock.Now().Sub(from)
	h.stopExpiry = h.clock.AfterFunc(lease-lease/10-passed, func() { h.expire(round) })
	h.stopRenew = h.clock.AfterFunc(lease/3-passed, h.renew)
}

// expire ends the context, unless the lease was renewed after this timer had been set.
func (h *holder) expire(round int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.over || h.round != round {
		return
	}
	h.over = true
	h.stopRenew()
	h.cancel(errors.Join(ErrLost, h.trouble))
}

func (h *holder) renew() {
	h.mu.Lock()
	if h.over {
		h.mu.Unlock()
		return
	}
	busy := make(chan struct{})
	h.busy = busy
	h.mu.Unlock()

	from := h.clock.Now()
	var err error
	if exit := isolate.Call(func() { err = h.store.Renew(h.ctx, h.claim) }); exit != nil {
		err = exit // release waits for this renewal, so it must end
	}

	h.mu.Lock()
	defer h.mu.Unlock()
	defer close(busy)
	h.busy = nil
	switch {
	case h.over:
	case err == nil:
		h.stopExpiry()
		h.trouble = nil
		h.lease(from)
	case errors.Is(err, ErrLost):
		h.over = true
		h.stopExpiry()
		h.cancel(err)
	default:
		// Try again soon. The expiry timer ends the attempts.
		h.trouble = err
		h.stopRenew = h.clock.AfterFunc(h.claim.Life.Lease/10, h.renew)
	}
}

func (h *holder) release() {
	h.mu.Lock()
	if !h.over {
		h.over = true
		h.stopRenew()
		h.stopExpiry()
	}
	busy := h.busy
	h.mu.Unlock()
	h.cancel(context.Canceled)
	if busy != nil {
		<-busy
	}
}
