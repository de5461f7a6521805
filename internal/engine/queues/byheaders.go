package queues

import (
	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/exchange"
	"github.com/warrenmq/warren/internal/core/message"
	"github.com/warrenmq/warren/internal/core/queue"
	"github.com/warrenmq/warren/internal/storage/store"
)

// Some queues look at the headers of messages: those that take turns between the values of one, and those
// that remove duplicates.

// readsHeaders reports whether the queue does. Called with q.mu held.
func (q *Queue) readsHeaders() bool { return q.config.SubqueueHeader() != "" || q.Deduplicates() }

// offerByHeaders offers messages to such a queue. Called with q.mu held.
func (w *Worker) offerByHeaders(q *Queue, publishes []Publish, place int) {
	for i := range publishes {
		it := &publishes[i]
		headers := headersOf(it.Rec)
		priority := it.Priority // other queues may need it
		var back *uint64
		if by := q.config.SubqueueHeader(); by != "" {
			value, has := hashOf(headers, by)
			it.Priority, back = q.m.Subqueue(value, has), q.backFor(value, headers)
		}
		if value := q.valueOf(headers); value != nil {
			w.offerOnce(q, it, place, value, back)
		} else {
			w.offer(q, it, place, nil, back)
		}
		it.Priority = priority
	}
}

// offerOnce offers a message with a value to a queue that removes duplicates. It is a duplicate only if its twin will do in its
// place. Called with q.mu held.
func (w *Worker) offerOnce(q *Queue, it *Publish, place int, value *queue.Value, back *uint64) {
	switch has := q.m.HasValue(*value); {
	case has && !it.Again() && q.m.Twin(*value, w.now, it.survivesIn(q)):
	case has && q.m.Refuses(it.BodyBytes):
		value = nil // the twin keeps it
	case has:
		q.m.ForgetValue(*value)
	case !w.rt.Alarm.Budget.RefusesValues():
	case it.From == nil: // no publisher would try again
		value = nil
	default:
		w.RefusePublish(q, it, place)
		return
	}
	published := q.m.Totals().Published
	w.offer(q, it, place, value, back)
	if value != nil && q.m.Totals().Published > published {
		q.m.LearnDeadline(w.out.LastSeq, q.m.Deadline(w.out.LastSeq))
	}
}

// headersOf returns the raw headers of a message, nil if it has none.
func headersOf(rec message.Record) []byte {
	props, err := amqp.ScanProps(rec.Props())
	if err != nil {
		return nil
	}
	headers, _ := props.Headers()
	return headers
}

// hashOf returns a hash of a header's value. has is false if the message does not have the header.
func hashOf(headers []byte, header string) (hash uint64, has bool) {
	v, has := amqp.TableLookup(headers, header)
	if !has {
		return 0, false
	}
	return exchange.ShortHash(v), true
}

// Deduplicates reports whether the queue removes duplicates. A policy can change that.
func (q *Queue) Deduplicates() bool { return q.deduplicates.Load() }

// AnyDeduplicates reports whether any of the queues removes duplicates.
func AnyDeduplicates(queues []*Queue) bool {
	for _, q := range queues {
		if q.Deduplicates() {
			return true
		}
	}
	return false
}

// valueOf returns the value by which the queue recognizes duplicates of a message, nil if there is none.
func (q *Queue) valueOf(headers []byte) *queue.Value {
	if !q.Deduplicates() {
		return nil
	}
	v, has := amqp.TableLookup(headers, exchange.DedupHeader)
	if !has {
		return nil
	}
	value := queue.Value(exchange.HashValue(v))
	return &value
}

// duplicate drops a message that the queue has already. The publisher gets its confirm when the first
// one is durable. Called with q.mu held.
func (w *Worker) duplicate(q *Queue, it *Publish) {
	q.duplicates++
	w.rt.Deduplicated.Add(1)
	if q.logged {
		w.pos = max(w.pos, w.rt.Log.End())
	}
	w.rel.Drop(it.ref)
}

// learnValues reads the headers of all messages, after a restart. If a message has expired or cannot be read, it does not
// count. Called with q.mu held, before the queue is in operation.
func (q *Queue) learnValues() {
	now := q.rt.Now()
	learn := func(s queue.Seq, e *queue.Entry, deadline queue.Time) {
		ref := store.Ref(e.Ref)
		if deadline <= now || q.rt.loadRecord(ref) != nil {
			return
		}
		if rec, ok := q.rt.Record(ref); ok {
			if value := q.valueOf(headersOf(rec)); value != nil && (deadline == queue.Never || !q.m.HasValue(*value)) { // of two, one that stays counts
				q.m.LearnValue(s, *value)
				q.m.LearnDeadline(s, deadline)
			}
		}
	}
	var img queue.Image
	for at, more := (queue.Cursor{}), true; more; {
		var pages []queue.ColdPage
		pages, more = q.m.ColdWhere(&at, func(*queue.Cold) bool { return true }, nil)
		for _, page := range pages {
			if q.rt.Log.LoadPage(q.id, page, &img) == nil {
				img.Each(func(i int) {
					deadline := queue.Never
					if i < len(img.Deadlines) {
						deadline = img.Deadlines[i]
					}
					learn(queue.SeqOf(page.Level, page.Number, i), &img.Entries[i], deadline)
				})
			}
		}
	}
	for at := (queue.Cursor{}); q.m.Walk(&at, func(h queue.Held) {
		if h.Died == 0 {
			learn(h.Seq, &h.Entry, h.Deadline)
		}
	}); {
	}
	q.countValues()
}

// countValues keeps count of the memory for values. Called with q.mu held.
func (q *Queue) countValues() {
	if n := q.m.ValueCount(); n != q.values {
		q.rt.Alarm.Budget.Values.Add(int64(n-q.values) * queue.ValueBytes)
		q.values = n
	}
}
