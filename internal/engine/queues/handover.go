package queues

import (
	"time"

	"github.com/warrenmq/warren/internal/core/message"
	"github.com/warrenmq/warren/internal/core/queue"
)

// handOver returns a delayed message as a consumer gets it that moves it to another broker; only such consumers can
// subscribe to the queue of an exchange. The message keeps its BCC header, because it has not been routed yet. Called with
// q.mu held.
func (w *Worker) handOver(q *Queue, d *queue.Delivery, rec message.Record) message.Record {
	left := time.Duration(q.m.Deadline(d.Seq) - w.now)
	r, err := rec.WithDelayLeft(w.tried[:0], max(left.Milliseconds(), 0)+1) // rounded up: never early
	if err != nil {
		return rec // cannot happen: its properties were read when it was published
	}
	w.tried = r
	return r
}
