package brokertest

import (
	"sort"
	"sync"
	"time"
)

// Clock is the clock of a broker in a test. It shows the machine's time plus whatever Advance has
// added. While it is frozen, only Advance moves it. It is safe for concurrent use.
type Clock struct {
	mu        sync.Mutex
	offset    time.Duration
	frozen    bool
	at        time.Time // while frozen
	timers    map[*clockTimer]struct{}
	advancing int // calls of Advance in progress
}

// clockTimer is a function call that is due at a time on the clock.
type clockTimer struct {
	at   time.Time
	f    func()
	real *time.Timer // nil while the clock is frozen
}

// NewClock returns a clock that shows the machine's time.
func NewClock() *Clock { return &Clock{timers: make(map[*clockTimer]struct{})} }

// Now implements broker.Clock.
func (c *Clock) Now() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.now()
}

func (c *Clock) now() time.Time {
	if c.frozen {
		return c.at
	}
	return time.Now().Add(c.offset)
}

// AfterFunc implements broker.Clock.
func (c *Clock) AfterFunc(d time.Duration, f func()) (stop func() bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	t := &clockTimer{at: c.now().Add(d), f: f}
	c.timers[t] = struct{}{}
	c.start(t)
	return func() bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		return c.remove(t)
	}
}

// start runs the timer in real time, unless the clock is frozen. One that is due at once is left to a running
// Advance, which would otherwise return before it has ended.
func (c *Clock) start(t *clockTimer) {
	if c.frozen || c.advancing > 0 && !t.at.After(c.now()) {
		return
	}
	t.real = time.AfterFunc(t.at.Sub(c.now()), func() {
		c.mu.Lock()
		due := c.remove(t)
		c.mu.Unlock()
		if due {
			t.f()
		}
	})
}

func (c *Clock) remove(t *clockTimer) bool {
	_, there := c.timers[t]
	delete(c.timers, t)
	if t.real != nil {
		t.real.Stop()
		t.real = nil
	}
	return there
}

// Freeze stops the clock. From then on only Advance moves it.
func (c *Clock) Freeze() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.frozen {
		return
	}
	c.at, c.frozen = c.now(), true
	for t := range c.timers {
		if t.real != nil {
			t.real.Stop()
			t.real = nil
		}
	}
}

// Next returns when the next timer on this clock is due: nothing happens until Advance reaches that
// time. ok is false if there are no timers.
func (c *Clock) Next() (at time.Time, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for t := range c.timers {
		if !ok || t.at.Before(at) {
			at, ok = t.at, true
		}
	}
	return at, ok
}

// Advance moves the clock forward and runs all timers that have become due, in order. When it
// returns, every message whose time to live has passed has expired.
func (c *Clock) Advance(d time.Duration) {
	c.mu.Lock()
	if c.frozen {
		c.at = c.at.Add(d)
	} else {
		c.offset += d
	}
	c.advancing++
	for {
		due := c.due()
		if len(due) == 0 {
			break
		}
		for _, t := range due {
			if !c.remove(t) {
				continue // an earlier timer has stopped it
			}
			c.mu.Unlock()
			t.f() // may start new timers, which the next iteration sees
			c.mu.Lock()
		}
	}
	c.advancing--
	for t := range c.timers { // the others are due that much sooner in real time
		if t.real != nil {
			t.real.Stop()
		}
		c.start(t)
	}
	c.mu.Unlock()
}

// due returns the timers that are due now, earliest first.
func (c *Clock) due() (list []*clockTimer) {
	now := c.now()
	for t := range c.timers {
		if !t.at.After(now) {
			list = append(list, t)
		}
	}
	sort.Slice(list, func(i, j int) bool { return list[i].at.Before(list[j].at) })
	return list
}
