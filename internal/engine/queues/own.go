package queues

import (
	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/message"
	"github.com/warrenmq/warren/internal/core/queue"
	"github.com/warrenmq/warren/internal/storage/store"
)

// The broker publishes messages of its own: copies for the firehose, and events. They are made
// while locks are held that do not allow routing, so they wait in the worker until its batch ends.

// maxOwnBytes bounds the messages that wait in one worker, unless a single one is larger. Messages
// beyond it are lost.
const maxOwnBytes = 16 << 20

// ownMessages are the broker's own messages that wait in a worker.
type ownMessages struct {
	waiting []ownMessage
	bytes   int
	lost    int
	// publisher publishes them, nil until there are any. Its deliveries are not traced, because each
	// trace could otherwise cause another, without end.
	publisher *Worker
}

type ownMessage struct {
	vh VHost
	it Publish
}

// PublishLater publishes a message on behalf of the broker when the batch ends. The worker keeps rec.
// If blob is not nil, it has the message's body.
func (w *Worker) PublishLater(vh VHost, rec message.Record, bodyBytes uint32, blob *store.Blob) {
	o := &w.own
	if len(o.waiting) > 0 && o.bytes+len(rec) > maxOwnBytes {
		o.lost++
		return
	}
	o.bytes += len(rec)
	it := Publish{Rec: rec, BodyBytes: bodyBytes, TTLMillis: -1, Blob: blob}
	if blob != nil {
		blob.Retain()
		it.Flags |= queue.Pinned
	}
	o.waiting = append(o.waiting, ownMessage{vh, it})
}

// HasOwn reports whether messages of the broker's own wait for the end of the batch.
func (w *Worker) HasOwn() bool { return len(w.own.waiting) > 0 }

// publishOwn publishes the messages that PublishLater has taken. Called without locks.
func (w *Worker) publishOwn() {
	o := &w.own
	if o.publisher == nil {
		p := w.rt.NewWorker()
		p.untraced = true
		o.publisher = &p
	}
	p := o.publisher
	p.Waits = w.Waits // it may differ from one batch to the next
	p.Begin()
	for i := range o.waiting {
		m := &o.waiting[i]
		props, err := amqp.ScanProps(m.it.Rec.Props())
		if err == nil && props.DeliveryMode() == 2 {
			m.it.Flags |= queue.Persistent
		}
		targets, _ := m.vh.RouteDead(p, string(m.it.Rec.Exchange()), []string{string(m.it.Rec.Key())}, props)
		p.enqueueLive(targets, &m.it)
		p.remember(m.vh, &m.it)
		if m.it.Blob != nil {
			m.it.Blob.Release()
		}
	}
	p.End()
	if o.lost > 0 {
		w.rt.Logger.Warn("dropped events or copies for the firehose: there were too many at once", "messages", o.lost)
	}
	clear(o.waiting)
	o.waiting, o.bytes, o.lost = o.waiting[:0], 0, 0
}

// Receiver is the client that a delivery goes to.
type Receiver struct {
	Connection string
	Channel    uint16
	User       string
}

// Traces reports whether the firehose wants copies of deliveries from q.
func (w *Worker) Traces(q *Queue) bool { return q.vh.Traced() && !w.untraced }

// TraceDelivery sends a copy of a delivery to the firehose. rec is Record's result for the
// delivery. Called with the lock of q held.
func (w *Worker) TraceDelivery(q *Queue, d *queue.Delivery, rec message.Record, to Receiver) {
	if string(rec.Exchange()) == message.TraceExchange {
		return // a copy itself
	}
	original := rec
	if d.Entry.Flags&store.FlagBCC != 0 {
		original = w.stored(d)
	}
	t := message.Trace{
		Node: w.rt.NodeName, VHost: q.vh.Name(), Connection: to.Connection, Channel: to.Channel, User: to.User, Keys: original.Keys(),
	}
	if traced, err := t.Delivered(rec, q.def.Name, d.Entry.Flags&queue.Redelivered != 0); err == nil {
		w.PublishLater(q.vh, traced, d.Entry.BodyBytes, w.Blob(d))
	}
}
