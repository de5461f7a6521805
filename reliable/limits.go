package reliable

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/warrenmq/warren/reliable/internal/ending"
)

// RateLimit bounds how many handlers the consumer starts a second. Up to burst of them can start at
// once. perSecond is above 0 and at most 1e9, burst at least 1. In-process retries count, too.
func RateLimit(perSecond float64, burst int) ConsumeOption {
	return func(c *consumeConfig) { c.rate = &tokenBucket{perSecond: perSecond, burst: burst} }
}

// Breaker pauses the consumer for d after the given number of failed attempts in a row, because the
// cause is then probably not the messages. After the pause, a single further failure starts another
// pause, and a success resets the count. Messages that the consumer already has when the pause
// begins are given back, without counting an attempt; the failed attempts do count. Permanent,
// Drop, Snooze and Pause are not failures in this sense. failures is at least 1, and d at most
// MaxDelay.
func Breaker(failures int, d time.Duration) ConsumeOption {
	return func(c *consumeConfig) { c.breaker = &breaker{failures: failures, pause: d} }
}

// tokenBucket bounds a rate. Any goroutine may call wait.
type tokenBucket struct {
	perSecond float64
	burst     int

	mu   sync.Mutex
	next time.Time // when the next token is due, if the bucket is empty
}

func (r *tokenBucket) validate() error {
	if !(r.perSecond > 0) || r.perSecond > 1e9 || r.burst < 1 {
		return fmt.Errorf("reliable: RateLimit(%v, %d): the rate has to be above 0 and at most 1e9, the burst at least 1", r.perSecond, r.burst)
	}
	return nil
}

// wait takes a token, and waits for one until ctx ends.
func (r *tokenBucket) wait(ctx context.Context) error {
	interval := time.Duration(float64(time.Second) / r.perSecond)
	r.mu.Lock()
	now := time.Now()
	if full := now.Add(-time.Duration(r.burst-1) * interval); r.next.Before(full) {
		r.next = full
	}
	due := r.next
	r.next = r.next.Add(interval)
	r.mu.Unlock()
	if !due.After(now) {
		return nil
	}
	return ending.SleepUntil(ctx, due)
}

// breaker counts consecutive failures, of any goroutine.
type breaker struct {
	failures int           // so many make the consumer pause
	pause    time.Duration // for as long

	row atomic.Int64
}

func (b *breaker) validate() error {
	if b.failures < 1 || b.pause <= 0 || b.pause > MaxDelay {
		return fmt.Errorf("reliable: Breaker(%d, %v): it takes at least 1 failure, and a pause above 0 and at most %v", b.failures, b.pause, MaxDelay)
	}
	return nil
}

// failed counts a failure. It returns true if the consumer has to pause.
func (b *breaker) failed() bool { return b.row.Add(1) >= int64(b.failures) }

// succeeded resets the count.
func (b *breaker) succeeded() {
	if b.row.Load() != 0 {
		b.row.Store(0)
	}
}
