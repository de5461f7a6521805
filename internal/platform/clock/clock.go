// Package clock is where the broker and the toolkit get the time from: the machine, or a test that
// passes a Clock of its own.
//
// Packages broker and reliable/dedup declare the same two methods again, as broker.Clock and
// dedup.Clock. Their users have to see the methods in the documentation, which would only show the
// name of an internal type. Go compares interfaces by their methods, so one value serves them all.
package clock

import (
	"context"
	"time"
)

// Clock is a source of time.
type Clock interface {
	Now() time.Time
	// AfterFunc waits for d and then calls f in its own goroutine. The function stop cancels the
	// call; it returns false if that was too late.
	AfterFunc(d time.Duration, f func()) (stop func() bool)
}

// Machine is the machine's clock.
type Machine struct{}

// Now implements Clock.
func (Machine) Now() time.Time { return time.Now() }

// AfterFunc implements Clock.
func (Machine) AfterFunc(d time.Duration, f func()) (stop func() bool) {
	return time.AfterFunc(d, f).Stop
}

// Sleep waits for d on the machine's clock. If ctx ends first, it returns the error of ctx.
func Sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
