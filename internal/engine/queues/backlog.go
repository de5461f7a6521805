package queues

import "github.com/warrenmq/warren/internal/core/queue"

// The messages that a queue has when a policy makes it fair or keyed come before newer ones with the same value; see
// queue/backlog.go. Messages with other values need not wait for them, but only the headers say which these are.

// maxBacklogReads is how many ready messages of a backlog are read. Behind a longer one, all new messages wait.
const maxBacklogReads = 250_000

// readBacklog tells the machine the values in its backlog. It blocks on the disk. Called without the queue's lock, while no
// policy can change.
func (q *Queue) readBacklog(w *Worker) {
	var header string
	q.Locked(func(m *queue.Machine) {
		if m.HasBacklog() {
			header = q.config.SubqueueHeader()
		}
	})
	if header == "" {
		return
	}
	// The queue can become a parking queue meanwhile, and then has no subqueues any more.
	locked := func(f func(*queue.Machine)) (same bool) {
		q.Locked(func(m *queue.Machine) {
			if same = q.config.SubqueueHeader() == header; same {
				f(m)
			}
		})
		return same
	}
	var at queue.Cursor
	var page []queue.Held
	complete, reads := true, 0
	for more := true; more; {
		cold := false
		if !locked(func(m *queue.Machine) { page, cold, more = m.Backlog(&at, page[:0]) }) {
			return
		}
		complete = complete && !cold
		for i := range page {
			h := &page[i]
			if reads++; h.State() == queue.Ready && (!complete || reads > maxBacklogReads) {
				complete = false
				continue
			}
			rec, blob, err := q.copyHeld(h)
			if blob != nil {
				blob.Release()
			}
			if complete = complete && err == nil; rec != nil {
				value, has := hashOf(headersOf(rec), header)
				locked(func(m *queue.Machine) { m.LearnBacklog(h.Seq, value, has) })
			}
		}
	}
	locked(func(m *queue.Machine) {
		m.BacklogLearned(complete)
		q.contents.Dispatch(w)
	})
}

// resumeLayout is part of a start. Called with q.mu held, once the machine has its final settings.
func (q *Queue) resumeLayout() {
	var out queue.Output
	if q.m.ResumeLayout(&out); len(out.Facts) > 0 {
		q.rt.Log.Facts(q.id, out.Facts)
	}
}
