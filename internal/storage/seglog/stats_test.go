package seglog

import (
	"testing"
	"time"
)

func TestStatsCount(t *testing.T) {
	var s Stats
	s.count(50*time.Microsecond, 1<<10)    // each at its bound
	s.count(51*time.Microsecond, 1<<10+1)  // and above it
	s.count(time.Minute, 1<<30)            // above all
	s.count(2500*time.Millisecond, 16<<20) // at the last bound
	want := Stats{SyncTime: 62*time.Second + 500*time.Millisecond + 101*time.Microsecond, BatchBytes: 1<<30 + 16<<20 + 2<<10 + 1}
	want.Syncs[0], want.Syncs[1], want.Syncs[11], want.Syncs[12] = 1, 1, 1, 1
	want.Batches = want.Syncs
	if s != want {
		t.Errorf("%+v, want %+v", s, want)
	}
}
