// Package loglimit keeps the log short while the same thing happens again and again, so that whoever causes it
// cannot fill the disk. Any goroutine may call it, and its memory is bounded.
package loglimit

import (
	"sync"
	"time"
)

// maxKeys bounds how many events a Limiter remembers. Beyond it, it forgets all.
const maxKeys = 1000

// Limiter counts events by a key. The zero value is ready to use.
type Limiter struct {
	mu     sync.Mutex
	events map[string]event
}

type event struct {
	logged time.Time
	times  int // since then
}

// Allow counts one event, and reports whether to log it: that is so the first time, and then at most once
// in every interval. times is how often it has happened since it was last logged.
func (l *Limiter) Allow(key string, every time.Duration) (times int, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	e, known := l.events[key]
	if l.events == nil || !known && len(l.events) >= maxKeys {
		l.events = map[string]event{}
	}
	e.times++
	if now := time.Now(); !known || now.Sub(e.logged) >= every {
		l.events[key] = event{logged: now}
		return e.times, true
	}
	l.events[key] = e
	return 0, false
}
