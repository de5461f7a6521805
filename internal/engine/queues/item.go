package queues

import (
	"slices"

	"github.com/warrenmq/warren/internal/core/message"
	"github.com/warrenmq/warren/internal/core/queue"
	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/storage/store"
)

// Publish is one publish on its way into its queues. The record may point into the read buffer, so it
// is copied at the flush.
type Publish struct {
	Rec       message.Record
	ref       store.Ref
	logged    []byte      // its publish record's payload, until the group is done
	Blob      *store.Blob // has its body, else nil; the publish holds it
	From      Publisher   // nil for a dead letter
	Move      *Move       // nil unless it is the copy of a message that is being moved
	Seq       uint64      // publish number to confirm, 0 for none
	TTLMillis int64
	BodyBytes uint32
	Flags     queue.Flags
	Priority  uint8
	// HasPriority: the message names its priority.
	HasPriority bool
	Mandatory   bool
	Delayed     bool // it waits in the queue of an exchange that delays messages, for TTLMillis
	kept        bool // see Keep
	fate        fate
}

// fate has a bit for each thing that one of its queues has done with a publish.
type fate uint8

const (
	stored fate = 1 << iota
	refused
	duplicate
	declined // the copy of a moved message, which the queue had no use for; see offerMoved
	moving   // only while offerMoved calls offer
)

// Result says what has become of a publish, once it has been offered to all of its queues.
func (it *Publish) Result() status.Result {
	switch {
	case it.fate&refused != 0:
		return status.Refused
	case it.fate&stored != 0:
		return status.Accepted
	case it.fate&declined != 0:
		return status.Refused
	case it.fate&duplicate != 0:
		return status.Duplicate
	}
	return status.Unroutable
}

// Include adds what has become of a copy of the publish.
func (it *Publish) Include(copied *Publish) { it.fate |= copied.fate }

// Arrived notes that the message has arrived by another way than its queues.
func (it *Publish) Arrived() { it.fate |= stored }

// Keep makes a transient message persistent, because a quorum queue keeps everything or because the
// body is in a blob. Queues of other types still treat the message as transient.
func (it *Publish) Keep() {
	if it.Flags&queue.Persistent == 0 {
		it.Flags |= queue.Persistent
		it.kept = true
	}
}

// survivesIn reports whether the message would survive a restart in a queue.
func (it *Publish) survivesIn(q *Queue) bool {
	return q.logged && (q.traits.KeepsAll || it.Flags&queue.Persistent != 0 && !it.kept)
}

// survives reports whether the message would survive a restart in all of the queues that do, and there is one.
func (it *Publish) survives(queues []*Queue) bool {
	return anyLogged(queues) && !slices.ContainsFunc(queues, func(q *Queue) bool { return q.logged && !it.survivesIn(q) })
}

// Returned is the publish as its publisher gets it back.
func (it *Publish) Returned() Message {
	if it.Move != nil {
		return Message{Record: it.Move.Sent, BodyBytes: uint64(it.BodyBytes), Blob: it.Blob}
	}
	return it.Message()
}

// Message is the publish as a client sees it.
func (it *Publish) Message() Message {
	rec := it.Rec
	if it.Flags&store.FlagBCC != 0 {
		if r, err := rec.WithoutBCC(nil); err == nil {
			rec = r
		}
	}
	return Message{Record: rec, BodyBytes: uint64(it.BodyBytes), Blob: it.Blob}
}

// Message is a message that goes to a client without passing a queue: a return or a direct reply.
// The record is as the client sees it, and its memory is valid only during the call. If Blob is not
// nil, it has the body.
type Message struct {
	Record    message.Record
	BodyBytes uint64
	Blob      *store.Blob
}

// Publisher is where a message comes from. Its methods are called by the goroutine that
// publishes.
type Publisher interface {
	// Missed is called once for a publish whose Result is not Accepted.
	Missed(*Publish)
	// RouteAgain routes a message again, by the current bindings.
	RouteAgain(w *Worker, it *Publish) []*Queue
}

// AnyKeepsAll reports whether any of the queues keeps transient messages, too.
func AnyKeepsAll(queues []*Queue) bool {
	return slices.ContainsFunc(queues, func(q *Queue) bool { return q.traits.KeepsAll })
}

// goesToLog reports whether the persistent publishes go to the log. They do if one of the queues is
// durable, or if a publish has a blob, because only a log record can name a blob.
func goesToLog(queues []*Queue, publishes []Publish) bool {
	if anyLogged(queues) {
		return true
	}
	for i := range publishes {
		if publishes[i].Blob != nil {
			return true
		}
	}
	return false
}

// Answer ends publishes that have been offered to their queues. It tells their publishers about those that were not
// accepted, and releases the blobs that they hold, which the log names by now.
func Answer(publishes []Publish) {
	for i := range publishes {
		it := &publishes[i]
		if it.fate != stored {
			it.answer()
		}
		if it.Blob != nil {
			it.Blob.Release()
			it.Blob = nil
		}
	}
}

func (it *Publish) answer() {
	if it.Result() != status.Accepted {
		it.From.Missed(it)
	}
}
