package server

import (
	"testing"
	"time"

	"github.com/warrenmq/warren/internal/engine"
)

// TestGathering: a loop rests between the reads of a client that streams quickly, as long as
// that gathers something, and not for a client that waits.
func TestGathering(t *testing.T) {
	var g gathering
	at := time.Unix(0, 0)
	pass := func(after time.Duration, r engine.Read) bool {
		at = at.Add(after)
		g.heard(r)
		return g.pays(func() time.Time { return at })
	}
	stream := engine.Read{Streaming: true, Published: 1}
	rests := func(after time.Duration, r engine.Read) (n int) {
		for range 3 * hastyMessages {
			if pass(after, r) {
				n++
			}
		}
		return n
	}
	if n := rests(200*time.Microsecond, stream); n != 0 {
		t.Errorf("%d rests at 5,000 a second", n)
	}
	if n := rests(10*time.Microsecond, engine.Read{Streaming: true, Published: 1, Unconfirmed: 10}); n != 0 {
		t.Errorf("%d rests for a client that waits for confirms", n)
	}
	if n := rests(10*time.Microsecond, engine.Read{}); n != 0 {
		t.Errorf("%d rests without a publish", n)
	}
	if rests(10*time.Microsecond, stream) == 0 {
		t.Error("no rest at 100,000 a second")
	}
	if rests(10*time.Microsecond, engine.Read{Streaming: true, Published: 1, Unconfirmed: patientWindow}) == 0 {
		t.Error("no rest for a client that allows itself many unconfirmed publishes")
	}
	for !pass(10*time.Microsecond, stream) {
	}
	many := engine.Read{Streaming: true, Published: gatherLeast}
	for range 2 {
		if !pass(gatherTime, many) {
			t.Error("the rests end although they gather")
		}
	}
	if pass(gatherTime, engine.Read{}) || !pass(time.Microsecond, stream) || !pass(gatherTime, many) {
		t.Error("who waits in between is not answered at once, or ends the rests")
	}
	if pass(gatherTime, stream) {
		t.Error("the rests go on although they gather nothing")
	}
}
