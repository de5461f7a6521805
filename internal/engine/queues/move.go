package queues

import (
	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/message"
	"github.com/warrenmq/warren/internal/core/queue"
	"github.com/warrenmq/warren/internal/storage/store"
)

// Move belongs to a publish that is the copy of a message that is being moved. Its publisher removes the
// original if the result is Accepted, so that result has to be true.
type Move struct {
	message.Move
	// Sent is the record as it was published. It says how the copy is routed, it is what goes back to the
	// publisher, and it is what waits in an exchange that delays messages.
	Sent message.Record
}

// Routed returns the record by which the publish is routed, and its routing keys.
func (it *Publish) Routed() (rec message.Record, props amqp.PropsView, keys []string) {
	if rec = it.Rec; it.Move != nil {
		rec = it.Move.Sent
	}
	keys = []string{string(rec.Key())}
	props, err := amqp.ScanProps(rec.Props())
	// A copy has been routed by CC and BCC once, unless it was still waiting for that, or asks for it.
	if err == nil && (it.Move == nil || it.Move.DelayMillis > 0 || it.Move.ByCC) {
		headers, _ := props.Headers()
		keys, _, _ = message.ExtraKeys(keys, headers)
	}
	return rec, props, keys
}

// Delay makes the publish one for the queue of an exchange that delays messages.
func (it *Publish) Delay(millis int64) {
	it.TTLMillis, it.Delayed = millis, true
	if it.Move != nil {
		it.Rec = it.Move.Sent
	}
}

// EndDelay is for a publish whose record has waited in an exchange. If it is the copy of a moved message, it becomes that
// again. headers are those of the record.
func (it *Publish) EndDelay(headers []byte) {
	if !message.IsMove(headers) {
		return
	}
	if m, err := message.ParseMove(headers); err == nil {
		it.Move, it.Rec = &Move{m, it.Rec}, it.Rec.Moved(m, headers)
	}
}

// Again reports whether the broker has accepted the message before, as itself or as the original of a move. Such a message
// is never a duplicate, because its twin may be its own original, which is about to go.
func (it *Publish) Again() bool {
	return it.Flags&store.FlagDead != 0 || it.Move != nil && it.Move.Again
}

// offerMoved is offer for the copy of a moved message. If the queue would drop it at once, it does not count as stored.
// Called with q.mu held.
func (w *Worker) offerMoved(q *Queue, it *Publish, place int, value *queue.Value, back *uint64) {
	c := q.config
	neverFits := c.MaxLength == 0 || c.MaxLengthBytes >= 0 && int64(it.BodyBytes) > c.MaxLengthBytes
	if back == nil && q.m.WouldDrop(it.BodyBytes) && (neverFits || !it.Move.DropHead) {
		// It would push out other messages, perhaps the copies before it. A queue that is only full refuses it, so
		// that the original stays even if other queues take it. One that will never have room must not hold those up.
		if neverFits {
			w.decline(q, it, place)
			q.m.CountDropped()
		} else {
			w.RefusePublish(q, it, place)
		}
		return
	}
	before, dropped, delivered := it.fate, q.m.Totals().Dropped, len(w.out.Deliveries)
	it.fate |= moving
	w.offer(q, it, place, value, back)
	it.fate &^= moving
	if q.m.Totals().Dropped == dropped || it.fate&stored == 0 {
		return
	}
	if _, there := q.m.At(w.out.LastSeq); there {
		return
	}
	for _, d := range w.out.Deliveries[delivered:] {
		if d.Seq == w.out.LastSeq {
			return
		}
	}
	it.fate = before | declined
}
