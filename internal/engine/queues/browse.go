package queues

import (
	"time"

	"github.com/warrenmq/warren/internal/core/message"
	"github.com/warrenmq/warren/internal/core/queue"
	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/storage/store"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

// Browsing reads messages and leaves them in their place. It locks the queue while it copies one
// page of the index, and again while it copies each record, so clients hardly notice.

// BrowseStart makes Browse begin with the message that is to be delivered next.
const BrowseStart = status.MessageID(1<<64 - 1)

// Browser is implemented by the contents of queues that show their messages themselves. Browse does
// what Queue.Browse says, and is called without locks.
type Browser interface {
	Browse(from status.MessageID, bodyBytes int, each func(*status.Browsed) bool) (next status.MessageID, more bool, err error)
}

// Browse calls each with messages, in the order in which they are delivered, until each returns
// false. from is BrowseStart or a message's id, whether that message is still there or not. next is
// the id to go on from, and more is false at the end. Browse reads at most bodyBytes of each body.
func (q *Queue) Browse(from status.MessageID, bodyBytes int, each func(*status.Browsed) bool) (next status.MessageID, more bool, err error) {
	if b, ok := q.contents.(Browser); ok && q.m == nil { // contents with a machine embed a Queue, and so have this very method
		return b.Browse(from, bodyBytes, each)
	}
	var held []queue.Held
	for more = true; more; from = next {
		if held, next, more, err = q.browsePage(from, held[:0]); err != nil {
			return from, false, err
		}
		for i := range held {
			m, ok := q.browseOne(&held[i], bodyBytes)
			if ok && !each(m) {
				return held[i].Seq + 1, more || i+1 < len(held), nil
			}
		}
	}
	return 0, false, nil
}

// browsePage copies one page of the index, and loads it into memory before if necessary.
func (q *Queue) browsePage(from status.MessageID, held []queue.Held) ([]queue.Held, status.MessageID, bool, error) {
	for range 3 {
		q.mu.Lock()
		if q.deleted {
			q.mu.Unlock()
			return nil, 0, false, q.vh.NoQueue(q.def.Name)
		}
		if from == BrowseStart {
			from = q.m.Front()
		}
		held, cold, next, more := q.m.Browse(from, held)
		q.mu.Unlock()
		if cold.Cold == nil || cold.Cold.Lost {
			return held, next, more, nil
		}
		q.rt.Warm(q, []queue.ColdPage{cold})
	}
	return nil, 0, false, errStored()
}

// browseOne copies one message. ok is false if the message has gone meanwhile.
func (q *Queue) browseOne(h *queue.Held, bodyBytes int) (m *status.Browsed, ok bool) {
	m = &status.Browsed{ID: h.Seq, State: h.State(), BodyBytes: int64(h.Entry.BodyBytes), Priority: int(h.Priority),
		Redelivered: h.Entry.Flags&queue.Redelivered != 0, Returned: int(h.ReturnCounts.Returned)}
	if h.Deadline != queue.Never {
		m.Expires = time.Unix(0, int64(h.Deadline))
	}
	rec, blob, err := q.copyHeld(h)
	if err != nil {
		m.Unreadable = err.Error()
		return m, true
	}
	if rec == nil {
		return nil, false
	}
	if blob != nil {
		defer blob.Release()
	}
	m.Exchange, m.Key = string(rec.Exchange()), string(rec.Key())
	if m.Properties, err = rec.Properties(); err != nil {
		m.Unreadable = err.Error()
		return m, true
	}
	if h.Entry.Flags&store.FlagBCC != 0 {
		m.Properties.Headers = m.Properties.Headers.Delete("BCC") // as receivers see it
	}
	if blob != nil {
		m.Body, err = startOf(blob, bodyBytes)
	} else if bodyBytes > 0 {
		m.Body = rec.AppendBody(nil)
	}
	if err != nil {
		m.Unreadable = err.Error()
	}
	m.Body = m.Body[:min(len(m.Body), bodyBytes)]
	return m, true
}

// copyHeld copies a message's record, which may have moved since the index was copied. If the body
// is in a blob, the blob is retained. The record is nil if the message has gone.
func (q *Queue) copyHeld(h *queue.Held) (message.Record, *store.Blob, error) {
	for {
		q.mu.Lock()
		entry, ok := q.m.At(h.Seq)
		if q.deleted || !ok {
			q.mu.Unlock()
			return nil, nil, nil
		}
		ref := store.Ref(entry.Ref)
		rec, ok := q.rt.Record(ref)
		if ok {
			rec = append(message.Record(nil), rec...)
			var blob *store.Blob
			if ref.Large() {
				if blob = q.rt.Log.Blob(ref); blob != nil {
					blob.Retain()
				}
			}
			q.mu.Unlock()
			if ref.Large() && blob == nil {
				return nil, nil, errStored()
			}
			return rec, blob, nil
		}
		q.mu.Unlock()
		if err := q.rt.loadRecord(ref); err != nil && !vfs.IsNoDescriptor(err) {
			return nil, nil, err
		}
	}
}

// startOf reads the beginning of a body that is in a blob.
func startOf(blob *store.Blob, bytes int) (body []byte, err error) {
	if bytes == 0 {
		return nil, nil
	}
	r, err := blob.Open()
	if err != nil {
		return nil, err
	}
	defer r.Close()
	for int64(len(body)) < min(int64(bytes), r.Bytes()) {
		part, err := r.Next()
		if err != nil {
			return body, err
		}
		body = append(body, part...)
	}
	return body, nil
}
