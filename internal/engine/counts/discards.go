package counts

import (
	"sync/atomic"

	"github.com/warrenmq/warren/internal/core/status"
)

// Discards counts the discarded messages of a virtual host, by reason.
type Discards [status.DiscardKinds]atomic.Uint64

// Status returns the counters.
func (d *Discards) Status() (s status.Discards) {
	for i := range d {
		s[i] = d[i].Load()
	}
	return s
}
