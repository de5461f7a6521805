package stomp

import (
	"sync"
	"sync/atomic"

	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/engine"
	"github.com/warrenmq/warren/internal/server/delivery"
)

// maxReplyBytes bounds the answers that wait on one connection.
const maxReplyBytes = 64 << 20

// reply is an answer to a frame.
type reply struct {
	after   uint64 // it leaves when the publishes up to this one have their outcomes
	frame   []byte // the answer; if nil, a RECEIPT with this id
	receipt string
	// send: it answers publish number after, and depends on its outcome. toQueue: that publish names a queue.
	send, toQueue bool
	last          bool // it ends the connection
}

func (r *reply) bytes() int64 { return int64(64 + len(r.frame) + len(r.receipt)) }

// replies sends a connection's answers in order, each when the publishes before it are safe. It is safe for concurrent
// use. Its lock comes after those of queues and confirms, and before that of the output.
type replies struct {
	group *delivery.Group
	end   func(last []byte) // must not block

	mu        sync.Mutex
	waiting   []reply // in ascending order of after, all above settled
	settled   uint64  // the publishes up to this one have their outcomes
	heldBytes atomic.Int64
}

// add takes an answer. That of a SEND has to come before its message is published.
func (q *replies) add(r reply) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.waiting = append(q.waiting, r)
	q.heldBytes.Add(r.bytes())
	q.release(status.Accepted)
}

// withdraw takes back the answer to a SEND that could not be published.
func (q *replies) withdraw(number uint64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if n := len(q.waiting) - 1; n >= 0 && q.waiting[n].after == number {
		q.heldBytes.Add(-q.waiting[n].bytes())
		q.waiting = q.waiting[:n]
	}
}

func (q *replies) confirmed(outcomes []engine.Outcome) (open bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, o := range outcomes {
		q.settled = o.Last
		q.release(o.Result)
	}
	return true // also after the end of the connection: the group then drops the answers
}

// release sends the answers that are due. Their publishes have the result.
func (q *replies) release(result status.Result) {
	n, bytes := 0, int64(0)
	for ; n < len(q.waiting) && q.waiting[n].after <= q.settled; n++ {
		bytes += q.waiting[n].bytes()
	}
	if n == 0 {
		return
	}
	due := q.waiting[:n]
	q.group.Append(func(dst []byte) []byte {
		for i := range due {
			dst = due[i].appendTo(dst, result)
		}
		return dst
	})
	if due[n-1].last {
		q.end(due[n-1].frame)
	}
	clear(due)
	if q.waiting = q.waiting[n:]; len(q.waiting) == 0 && n <= 64 {
		q.waiting = due[:0:n]
	}
	q.heldBytes.Add(-bytes)
}

func (r *reply) appendTo(dst []byte, result status.Result) []byte {
	switch {
	case r.last:
		return dst
	case r.frame != nil:
		return append(dst, r.frame...)
	case r.send && result == status.Refused:
		return notStored("A queue has refused the message: it is full, or the message cannot be written").appendFrame(dst, "receipt-id", r.receipt)
	case r.send && result == status.Unroutable && r.toQueue:
		return notStored("The queue does not exist").appendFrame(dst, "receipt-id", r.receipt)
	}
	return appendReceipt(dst, r.receipt)
}

func notStored(why string) *failure { return refuse("Message not stored", "%s\n", why) }
