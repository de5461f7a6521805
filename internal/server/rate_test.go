package server

import (
	"testing"
	"time"
)

// TestRate: whenever connections come, no second has many more than the rate, and nobody
// waits where they come slowly.
func TestRate(t *testing.T) {
	r := rate{perSecond: 50}
	start := time.Unix(1000, 0)
	now := start
	served := 0
	for now.Before(start.Add(10 * time.Second)) { // one after the other, as from a listener
		now = now.Add(r.wait(now))
		served++
	}
	if most := 10*50 + 50/10 + 2; served > most || served < 10*50 {
		t.Errorf("%d connections in ten seconds, want %d at most", served, most)
	}
	for range 100 {
		now = now.Add(21 * time.Millisecond)
		if w := r.wait(now); w > 0 {
			t.Fatalf("waits %s although there are fewer than the rate", w)
		}
	}
	if w := new(rate).wait(now); w != 0 {
		t.Errorf("without a limit one waits %s", w)
	}
}
