package server

import (
	"sync"
	"time"
)

// rate spreads new connections over time. A connection that comes too early waits in the
// listener's queue in the system, where it costs nothing.
type rate struct {
	perSecond int // 0: no limit

	mu   sync.Mutex
	next time.Time // when the next connection is due
}

// rateSlack is how much earlier than evenly spread connections may come.
const rateSlack = 100 * time.Millisecond

// wait counts a connection, and returns how long it has to wait.
func (r *rate) wait(now time.Time) time.Duration {
	if r.perSecond <= 0 {
		return 0
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if early := now.Add(-rateSlack); r.next.Before(early) {
		r.next = early
	}
	due := r.next
	r.next = due.Add(time.Second / time.Duration(r.perSecond))
	return max(0, due.Sub(now))
}
