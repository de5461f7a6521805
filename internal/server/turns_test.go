package server

import (
	"testing"
	"testing/synctest"
	"time"
)

// TestTurns: however long nobody came before, handshakes compute only their share of the time.
func TestTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		turns := newTurns(2)
		const computes, count = 300 * time.Microsecond, 1000
		for range 2 {
			began := time.Now()
			for range count {
				rested := turns.take()
				time.Sleep(computes)
				turns.giveBack(rested, computes)
			}
			const want = computes * count * (1 + restShare)
			if took := time.Since(began); took < want-3*leastRest || took > want+3*leastRest {
				t.Errorf("%d handshakes took %s, want %s", count, took, want)
			}
			time.Sleep(time.Hour)
		}
	})
}
