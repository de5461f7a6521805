package queues

import "github.com/warrenmq/warren/internal/core/status"

// Discarded counts messages that the queue has thrown away. The virtual host has the counters, because they have to
// outlast the queue.
func (q *Queue) Discarded(why status.Discard, messages int) { q.vh.CountDiscarded(why, messages) }

// discardAll counts the messages of a queue that is being deleted, in whatever state they are. Called with q.mu held.
func (q *Queue) discardAll() {
	var in status.VHost
	q.contents.AddTo(&in)
	q.Discarded(status.QueueDeleted, in.Ready+in.Unacked+in.Delayed)
}
