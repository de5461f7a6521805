package queues

import (
	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/queue"
	"github.com/warrenmq/warren/internal/core/status"
)

// consumed is the contents of queues that give up their messages once these are consumed: classic
// and quorum queues. A queue machine decides, and the worker carries out its decisions.
type consumed struct{ *Queue }

// openConsumed makes the machine of a queue. more completes its configuration.
func openConsumed(q *Queue, now queue.Time, more func(*queue.Config)) Contents {
	c := queue.Config{
		Settings:     q.config.Settings,
		Durable:      q.def.Durable,
		AutoDelete:   q.def.AutoDelete,
		MaxPriority:  q.def.Config.MaxPriority,
		SingleActive: q.def.Config.SingleActiveConsumer,
	}
	more(&c)
	q.m = queue.New(c, now)
	q.m.KeyOf = q.keyOf
	if q.rt.restoring {
		q.m.ParksRestored = q.restoreParks
	}
	return consumed{q}
}

// Put implements Contents.
func (q consumed) Put(w *Worker, publishes []Publish, place int) {
	if q.readsHeaders() {
		w.offerByHeaders(q.Queue, publishes, place)
	} else {
		for i := range publishes {
			w.offer(q.Queue, &publishes[i], place, nil, nil)
		}
	}
	w.applyOutput(q.Queue)
}

// Refuses implements Contents.
func (q consumed) Refuses(bodyBytes uint32) bool { return q.m.Refuses(bodyBytes) }

// Subscribe implements Contents.
func (q consumed) Subscribe(w *Worker, c *queue.Consumer) *amqp.Error {
	if !q.m.Subscribe(w.now, c) {
		return amqp.ChannelError(amqp.AccessRefused, "queue '%s' in vhost '%s' in exclusive use", q.def.Name, q.vh.Name())
	}
	return nil
}

// Unsubscribe implements Contents.
func (q consumed) Unsubscribe(w *Worker, c *queue.Consumer) {
	q.m.Unsubscribe(w.now, c, &w.out)
	w.out.Unused = false // Queue.DeleteIfUnused looks after that
	w.applyOutput(q.Queue)
}

// Consumers implements Contents.
func (q consumed) Consumers() []*queue.Consumer { return q.m.Consumers() }

// Unblock implements Contents.
func (q consumed) Unblock(c *queue.Consumer) { q.m.Unblock(c) }

// Dispatch implements Contents.
func (q consumed) Dispatch(w *Worker) {
	q.m.Dispatch(w.now, &w.out)
	w.applyOutput(q.Queue)
}

// Ack implements Contents.
func (q consumed) Ack(w *Worker, s *Source, seqs []queue.Seq) {
	for _, seq := range seqs {
		q.m.Settle(seq, &w.out)
	}
	if s.credit(len(seqs)) || q.config.Keyed || q.config.FairUnacked > 0 { // an ack lets the next message of a value go, perhaps to another consumer
		q.m.Dispatch(w.now, &w.out)
	}
	w.applyOutput(q.Queue)
}

// Settle implements Contents.
func (q consumed) Settle(w *Worker, list []Out, what Decision) {
	for _, d := range list {
		q.decide(w, d.Seq, what)
	}
	credit(len(list), func(i int) *Source { return list[i].From })
	q.m.Requeued(w.now, &w.out)
	w.applyOutput(q.Queue)
}

// Purge implements Contents.
func (q consumed) Purge(w *Worker, at *queue.Cursor) (messages int, more bool) {
	messages, more = q.m.Purge(at, &w.out)
	q.Discarded(status.Purged, messages)
	w.applyOutput(q.Queue)
	return messages, more
}

// Close implements Contents. The references are dropped when the batch ends.
func (q consumed) Close(w *Worker) {
	w.remains = append(w.remains, q.m.Close())
	w.applyOutput(q.Queue)
}

// Reconfigured implements Contents.
func (q consumed) Reconfigured(w *Worker) {
	q.m.Reconfigure(q.config.Settings, &w.out)
	q.m.Dispatch(w.now, &w.out) // messages may have waited because of the old settings
	w.applyOutput(q.Queue)
}

// Opened implements Contents.
func (q consumed) Opened() {
	if q.config.Fair {
		q.ownSubqueues()
	}
	q.learnHeldKeys()
	q.rearm()
}

// rearm sets the queue's timer to the machine's next deadline. Called with q.mu held.
func (q *Queue) rearm() {
	if !q.m.Timed() || q.fetching {
		return // the end of the fetch calls rearm again
	}
	q.Arm(q.m.NextDeadline())
}

// Tick implements Contents.
func (q consumed) Tick(w *Worker) {
	q.m.Expire(w.now, &w.out)
	w.applyOutput(q.Queue)
	if q.m.Idle(w.now) && q.emptied(w) {
		w.unused = append(w.unused, unusedQueue{q.Queue, true})
	}
}

// Touch implements Contents.
func (q consumed) Touch(now queue.Time) { q.m.Touch(now) }

// Ready implements Contents.
func (q consumed) Ready() int { return q.m.ReadyCount() }

// Describe implements Contents.
func (q consumed) Describe(s *status.Queue) {
	s.Paused = q.m.Paused
	s.Ready, s.Unacked = q.m.ReadyCount(), q.m.UnackedCount()
	s.ReadyBytes, s.UnackedBytes = q.m.ReadyBytes(), q.m.UnackedBytes()
	s.Counts, s.Transient, s.Dropped = countsOf(q.m.Totals()), q.m.Totals().Transient, q.m.Totals().Dropped
	s.Deduplicates, s.Values, s.Duplicates = q.config.Deduplicates, q.m.ValueCount(), q.duplicates
	s.HeldKeys = q.m.HeldCount()
	s.Delayed, s.DelayedBytes = q.m.DelayedCount(), q.m.DelayedBytes()
	if q.config.AtLeastOnce {
		s.DeadLettering, s.DeadLetteringBytes = q.m.MovingCount(), q.m.MovingBytes()
	} else {
		s.Unacked += q.m.MovingCount()
	}
	if a := q.m.Active(); a != nil {
		s.ActiveTag = a.Gate.(Consumer).Describe().Tag
	}
}

// AddTo implements Contents.
func (q consumed) AddTo(s *status.VHost) {
	s.Ready += q.m.ReadyCount()
	s.Unacked += q.m.UnackedCount() + q.m.MovingCount()
	s.Delayed += q.m.DelayedCount()
	s.ReadyBytes += q.m.ReadyBytes()
	s.UnackedBytes += q.m.UnackedBytes() + q.m.MovingBytes()
}
