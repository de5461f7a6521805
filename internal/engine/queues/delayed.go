package queues

import (
	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/message"
	"github.com/warrenmq/warren/internal/core/queue"
	"github.com/warrenmq/warren/internal/storage/store"
)

// delaying is the type of the queue that belongs to an exchange that delays messages. Messages
// expire when they are due, and leave the queue as dead letters do. So a message in the log is
// always in this queue or in those that it is routed to.
type delaying struct{ Classic }

// Traits: a message that waits for days must survive a restart, however it was published.
func (delaying) Traits() Traits { return Traits{KeepsAll: true} }

// Open implements Type.
func (delaying) Open(q *Queue, now queue.Time) Contents {
	return openConsumed(q, now, func(*queue.Config) {})
}

// releaseDelayed routes a message whose delay is over, by the current bindings.
func (w *Worker) releaseDelayed(d *deadLetter) ([]*Queue, func(*Publish), *Publish) {
	rec, ok := w.copyRecord(d.q, d)
	if !ok {
		return nil, nil, nil
	}
	return w.routeDelayed(d, rec)
}

// routeDelayed is releaseDelayed for a copy of the message's record, which it may change.
func (w *Worker) routeDelayed(d *deadLetter, rec message.Record) ([]*Queue, func(*Publish), *Publish) {
	q := d.q
	rec, err := rec.Released()
	if err != nil {
		w.rt.Logger.Error("delayed message dropped: its properties cannot be read", "exchange", q.def.Delays, "error", err)
		return nil, nil, nil
	}
	props, _ := amqp.ScanProps(rec.Props()) // cannot fail: just written
	headers, _ := props.Headers()
	it := &Publish{
		Rec: rec, BodyBytes: d.Entry.BodyBytes, TTLMillis: -1, Blob: d.blob,
		Flags: d.Entry.Flags & (store.FlagDead | store.FlagOneKey | store.FlagBCC | queue.Pinned),
	}
	it.EndDelay(headers)
	_, _, keys := it.Routed()
	targets, reply := q.vh.RouteDead(w, q.def.Delays, keys, props)
	if len(targets) == 0 && reply == nil && len(w.Route.Remember) == 0 {
		return nil, nil, nil
	}
	it.Priority, it.HasPriority = props.Priority()
	if props.DeliveryMode() == 2 {
		it.Flags |= queue.Persistent
	}
	if text, ok := props.Expiration(); ok {
		it.TTLMillis, _ = message.ParseExpiration(text) // checked when it was published
	}
	it.delayFor(targets, &props) // it is a moment too early for x-deliver-at
	return targets, reply, it
}

// DelayOf returns how many milliseconds a message with these headers has to wait at exchanges that delay
// messages; see message.Delay.
func (rt *Runtime) DelayOf(headers []byte) (millis int64, err *amqp.Error) {
	return message.Delay(headers, func() int64 { return int64(rt.Now()) })
}

// delayFor sets how long a dead letter waits if it goes to an exchange that delays it.
func (it *Publish) delayFor(targets []*Queue, props *amqp.PropsView) {
	if len(targets) == 1 && targets[0].def.Delaying {
		headers, _ := props.Headers()
		millis, _ := targets[0].rt.DelayOf(headers)
		it.Delay(millis)
	}
}
