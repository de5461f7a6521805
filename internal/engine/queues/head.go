package queues

import (
	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/status"
)

// HeadTimestamp implements status.HeadTimestamp. A message counts until it is acknowledged. The
// property is read from the message when it is asked for, so publishing and delivering pay nothing.
func (q *Queue) HeadTimestamp() (seconds uint64, ok bool) {
	if q.m == nil {
		return 0, false // nothing waits in a stream
	}
	// A queue that has gone or cannot be read has no timestamp.
	_, _, _ = q.Browse(BrowseStart, 0, func(m *status.Browsed) bool {
		seconds, ok = uint64(m.Properties.Timestamp), m.Properties.Flags&amqp.FlagTimestamp != 0
		return false
	})
	return seconds, ok
}
