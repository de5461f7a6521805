package queues

import (
	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/message"
	"github.com/warrenmq/warren/internal/core/queue"
	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/engine/durable"
	"github.com/warrenmq/warren/internal/storage/seglog"
	"github.com/warrenmq/warren/internal/storage/store"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

// Consumer receives a queue's deliveries. It is the Gate of a queue.Consumer. All its methods but
// Cancelled are called with the queue's lock held.
type Consumer interface {
	queue.Gate
	// Deliver sends the deliveries at the front of ds that go to this consumer or to others of the
	// same connection, and returns their number. For each one it calls Worker.Record, which needs
	// from, and then either Worker.Sent or Worker.Refuse.
	Deliver(w *Worker, q *Queue, ds []queue.Delivery, from Records) (n int)
	// Credit gives back the credit that n settled deliveries held. It reports whether the consumer
	// now waits for its channel's prefetch limit, and so does not take its turn again yet.
	Credit(n int) (waits bool)
	// Cancelled is called when the queue has been deleted.
	Cancelled()
	// Describe returns the part of the status that the consumer itself knows.
	Describe() status.Consumer
}

// Records has the messages of deliveries that have no reference into the log or the arena.
type Records interface {
	Record(*queue.Delivery) message.Record
}

// Polled receives a message that was polled (basic.get). Got is called with the queue's lock held,
// and does what Consumer.Deliver does. rec is what Worker.Record returns. ready is how many
// messages are left.
type Polled interface {
	Got(w *Worker, q *Queue, d *queue.Delivery, rec message.Record, ready int)
}

// deliver hands the deliveries in w.out to their consumers, with one call for each run of
// deliveries to the same connection. Called with q.mu held.
func (w *Worker) deliver(q *Queue) {
	ds := w.out.Deliveries
	for rest := ds; len(rest) > 0; {
		n := rest[0].Consumer.Gate.(Consumer).Deliver(w, q, rest, nil)
		rest = rest[n:]
	}
	clear(ds)
	w.out.Deliveries = ds[:0]
	if len(w.refuse) > 0 {
		w.takeBack(q)
	}
}

// Deliver sends deliveries of a queue that runs no machine, and returns how many were refused
// because their connections are closed. from has their messages. Called with the queue's lock held.
func (w *Worker) Deliver(q *Queue, ds []queue.Delivery, from Records) (refused int) {
	for len(ds) > 0 {
		ds = ds[ds[0].Consumer.Gate.(Consumer).Deliver(w, q, ds, from):]
	}
	refused = len(w.refuse)
	clear(w.refuse)
	w.refuse = w.refuse[:0]
	return refused
}

// Refuse takes a delivery back without counting it as an attempt, because its connection is closed.
func (w *Worker) Refuse(d *queue.Delivery) { w.refuse = append(w.refuse, *d) }

// Sent counts a delivery that has been sent. It returns the position up to which the log has to be
// written before the client may see the delivery, 0 if there is none.
func (w *Worker) Sent(q *Queue, d *queue.Delivery) (before seglog.LSN) {
	return w.sent(q, d, status.Protocol(d.Consumer.Protocol), status.Deliver, status.DeliverNoAck)
}

// SentPolled is Sent for a message that was polled.
func (w *Worker) SentPolled(q *Queue, d *queue.Delivery) (before seglog.LSN) {
	return w.sent(q, d, w.Protocol, status.Get, status.GetNoAck)
}

func (w *Worker) sent(q *Queue, d *queue.Delivery, p status.Protocol, kind, noAck status.Kind) seglog.LSN {
	if d.Done {
		kind = noAck
	}
	counts := w.counted.of(q, p)
	counts[kind]++
	if d.Entry.Flags&queue.Redelivered != 0 {
		counts[status.Redeliver]++
	}
	if d.Done {
		w.rel.Drop(store.Ref(d.Entry.Ref))
	} else if q.logsDeliveries {
		return w.facts
	}
	return 0
}

// Blob returns the blob with a message's body, nil if the body is in the record. A caller that
// needs it after Sent has to retain it.
func (w *Worker) Blob(d *queue.Delivery) *store.Blob {
	if r := store.Ref(d.Entry.Ref); r.Large() {
		return w.rt.Log.Blob(r)
	}
	return nil
}

// Subscribe adds a consumer, calls started, and hands out what the queue has for it.
func (q *Queue) Subscribe(w *Worker, c *queue.Consumer, started func()) *amqp.Error {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.deleted {
		return q.vh.NoQueue(q.def.Name)
	}
	c.Protocol = uint8(w.Protocol)
	if err := q.contents.Subscribe(w, c); err != nil {
		return err
	}
	started()
	q.contents.Dispatch(w)
	return nil
}

// Unsubscribe takes a consumer off the queue. Its unacked deliveries stay unacked. Call
// DeleteIfUnused afterwards, but return those deliveries first if they go back to the queue.
func (q *Queue) Unsubscribe(w *Worker, c *queue.Consumer) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if !q.deleted {
		q.contents.Unsubscribe(w, c)
	}
}

// DeleteIfUnused makes the worker delete an auto-delete queue that has lost its last consumer.
func (q *Queue) DeleteIfUnused(w *Worker) {
	if !q.def.AutoDelete {
		return
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	if !q.deleted && len(q.contents.Consumers()) == 0 {
		w.unused = append(w.unused, unusedQueue{q: q})
	}
}

// Unblock lets a blocked consumer take its turn again, because it may have credit again. Call
// Dispatch afterwards.
func (q *Queue) Unblock(c *queue.Consumer) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if !q.deleted {
		q.contents.Unblock(c)
	}
}

// Dispatch hands out the queue's messages to consumers with credit.
func (q *Queue) Dispatch(w *Worker) { q.DispatchTo(w, nil, nil, 0) }

// Turn is called before and after a queue dispatches, with its lock held.
type Turn interface {
	// Begins gets the number of deliveries that the channel's consumers may have together.
	Begins(share int32)
	Ends()
}

// DispatchTo lets blocked consumers take their turn again, all of them before the queue hands out
// its messages. turn may be nil.
func (q *Queue) DispatchTo(w *Worker, consumers []*queue.Consumer, turn Turn, share int32) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.deleted {
		return
	}
	for _, c := range consumers {
		q.contents.Unblock(c)
	}
	if turn != nil {
		turn.Begins(share)
		defer turn.Ends()
	}
	q.contents.Dispatch(w)
}

// Get polls the queue. ok is false if it is empty.
func (q *Queue) Get(w *Worker, noAck bool, to Polled) (ok bool, err *amqp.Error) {
	for {
		q.mu.Lock()
		if q.deleted {
			q.mu.Unlock()
			return false, q.vh.NoQueue(q.def.Name)
		}
		d, ok := q.m.Get(w.now, noAck, &w.out)
		fetch := store.Ref(w.out.Fetch)
		page := w.out.Warm
		w.out.Fetch, w.out.Warm = 0, false // loaded below, not by applyOutput
		if ok {
			w.logFacts(q) // before it can be sent
			to.Got(w, q, &d, w.Record(q, &d, nil), q.m.ReadyCount())
		} else if fetch == 0 {
			w.counted.of(q, w.Protocol)[status.GetEmpty]++
		}
		w.applyOutput(q)
		q.mu.Unlock()
		if ok || fetch == 0 && !page {
			return ok, nil
		}
		goOn, lost := w.waits(), error(nil)
		if page {
			durable.WarmHead(w.rt.Log, w.rt.Logger, q)
		} else if lost = w.rt.load(fetch); vfs.IsNoDescriptor(lost) {
			lost = nil // load has waited already
		}
		goOn()
		if (page || lost != nil) && w.rt.Log.Err() != nil {
			return false, ErrDiskFailed()
		}
		if lost != nil {
			q.mu.Lock()
			w.rt.setAside(q, fetch, lost)
			q.mu.Unlock()
		}
	}
}

// Borrow takes the message with the given id for a move; see queue.Machine.Borrow. ok is false if that message is not in the
// queue or not ready. Its record has no delivery counts.
func (q *Queue) Borrow(w *Worker, id status.MessageID, to Polled) (ok bool, err *amqp.Error) {
	for {
		q.mu.Lock()
		if q.deleted {
			q.mu.Unlock()
			return false, q.vh.NoQueue(q.def.Name)
		}
		if q.m == nil {
			q.mu.Unlock()
			return false, nil // no message can be taken out of such a queue
		}
		if pages := q.m.ColdIn(id, id, nil); len(pages) > 0 && !pages[0].Cold.Lost {
			q.mu.Unlock()
			w.rt.Warm(q, pages)
			if w.rt.Log.Err() != nil {
				return false, ErrDiskFailed()
			}
			continue
		}
		if entry, there := q.m.At(id); there {
			rec, resident := w.rt.Resident(entry.Ref)
			if !resident {
				q.mu.Unlock()
				if err := w.rt.load(store.Ref(entry.Ref)); err != nil && !vfs.IsNoDescriptor(err) {
					return false, errStored()
				}
				continue
			}
			var d queue.Delivery
			if d, ok = q.m.Borrow(w.now, id, &w.out); ok {
				d.Record = rec
				to.Got(w, q, &d, w.Record(q, &queue.Delivery{Entry: entry, Record: rec}, nil), q.m.ReadyCount())
			}
		}
		w.applyOutput(q)
		q.mu.Unlock()
		return ok, nil
	}
}

func errStored() *amqp.Error {
	return amqp.ConnectionError(amqp.InternalError, "a stored message cannot be read")
}

// Purge drops the ready messages and returns how many there were.
func (q *Queue) Purge(w *Worker) (messages int) {
	var at queue.Cursor
	part := func() (more bool) {
		q.mu.Lock()
		defer q.mu.Unlock()
		n, more := q.contents.Purge(w, &at)
		messages += n
		return more
	}
	if part() {
		defer w.waits()() // a long queue takes a while
		for part() {
		}
	}
	return messages
}

// ErrDiskFailed returns the error for messages that cannot be made durable, or read, because the
// disk has failed.
func ErrDiskFailed() *amqp.Error {
	return amqp.ConnectionError(amqp.InternalError, "the broker's disk has failed")
}
