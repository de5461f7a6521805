package output

import (
	"log/slog"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/warrenmq/warren/internal/engine/memory"
	"github.com/warrenmq/warren/internal/storage/seglog"
	"github.com/warrenmq/warren/internal/storage/store"
)

const (
	// gatherBytes is the amount of output from which it is worthwhile for a writer to wait for
	// more. It waits by letting other goroutines run, gatherYields times.
	gatherBytes  = 100
	gatherYields = 2
	// KeptBufferBytes bounds the buffers that a write queue keeps.
	KeptBufferBytes = 2 * memory.OutputBudgetBytes
	// closedBytes is what a closed write queue counts as held, so that no consumer ever finds room
	// there.
	closedBytes = 1 << 62
)

// Queue gathers the output of a connection. Its lock also guards the delivery tags, the lists
// of unacked deliveries and the subscriptions of the connection, in package delivery.
type Queue struct {
	mu       sync.Mutex
	arrived  sync.Cond // there is something to write, or closed
	drained  sync.Cond // a write has finished, or closed
	buf      []byte
	spare    []byte
	closed   bool
	waiting  bool         // the writer waits on arrived
	reading  bool         // the reader looks after the output before it blocks, so the writer need not be woken
	pushing  bool         // the reader, or an event loop, is writing; see Push
	refill   bool         // the writer may have nothing to write, but has to let consumers go on
	wanted   bool         // consumers wait for room
	bodies   []queuedBody // bodies that belong into buf, in order
	writing  int
	held     atomic.Int64 // bytes reserved, gathered or being written
	finished bool         // the writer ends once everything gathered has been written
	// barrier is the position in the log that has to survive the end of this process before the
	// gathered output may be sent. It is set by deliveries of queues with a delivery limit. If a
	// message crashes its consumer and this process with it, its delivery must have been counted.
	barrier     seglog.LSN
	waitWritten func(seglog.LSN) error

	logger *slog.Logger

	budget   *memory.Budget
	inFlight int   // capacity of the buffer that is being written
	counted  int64 // the size of the buffers that the budget was last told

	loop *loopSide // nil if only the writer writes
}

// New returns an empty queue whose buffers count against budget. waitWritten blocks until a position
// that was given to After survives the end of this process.
func New(budget *memory.Budget, waitWritten func(seglog.LSN) error, logger *slog.Logger) *Queue {
	o := &Queue{budget: budget, waitWritten: waitWritten, logger: logger}
	o.arrived.L = &o.mu
	o.drained.L = &o.mu
	return o
}

// queuedBody is a body that comes at an offset of the write queue's buffer.
type queuedBody struct {
	at   int
	body *Body
}

// Next waits for output and returns all that has gathered, up to the first body that is streamed
// from its blob. The caller writes the bytes, then the body, and then calls Done. ok is false once
// the write queue is closed, or finished and empty.
func (o *Queue) Next() (b []byte, body *Body, ok bool) {
	b, body, barrier, ok := o.next()
	if barrier > 0 {
		// If the log has failed, the connection is going to be closed. Until then this is no reason
		// to hold anything back.
		_ = o.waitWritten(barrier)
	}
	return b, body, ok
}

func (o *Queue) next() (b []byte, body *Body, barrier seglog.LSN, ok bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for (len(o.buf) == 0 && !o.refill && !o.finished || o.pushing) && !o.closed {
		o.waiting = true
		o.arrived.Wait()
		o.gather()
	}
	o.waiting = false
	if o.closed || len(o.buf) == 0 && !o.refill {
		return nil, nil, 0, false
	}
	o.refill = false
	barrier, o.barrier = o.barrier, 0
	if len(o.bodies) > 0 {
		b, body = o.cut()
	} else {
		b = o.buf
		o.buf, o.spare = o.spare[:0], nil
	}
	o.writing, o.inFlight = len(b), cap(b)
	if o.loop != nil {
		o.loop.full = false // the writer itself waits until the socket has room
		o.loop.releaseSent(o)
	}
	o.account()
	return b, body, barrier, true
}

// account tells the budget how large the buffers are. Called with the lock held when they may have
// changed.
func (o *Queue) account() {
	if now := int64(cap(o.buf) + cap(o.spare) + o.inFlight); now != o.counted {
		o.budget.Output.Add(now - o.counted)
		o.counted = now
	}
}

// gather yields to other goroutines once the writer is awake, if there is more to send than a few
// confirms. The goroutine that has woken the writer has usually handed out one message, and other
// readers are about to hand out the next ones. Those then go out with the same write. The lock is
// released meanwhile.
func (o *Queue) gather() {
	for range gatherYields {
		if len(o.buf) < gatherBytes || o.pushing || o.closed {
			return
		}
		o.waiting = false
		o.mu.Unlock()
		runtime.Gosched()
		o.mu.Lock()
	}
}

// cut takes the output up to the first body, and that body, out of the write queue.
func (o *Queue) cut() ([]byte, *Body) {
	first := o.bodies[0]
	o.bodies = slices.Delete(o.bodies, 0, 1)
	for i := range o.bodies {
		o.bodies[i].at -= first.at
	}
	all := o.buf
	o.buf, o.spare = append(o.spare[:0], all[first.at:]...), nil
	return all[:first.at], first.body
}

// Done is called when the result of the last Next has been written. It reports whether consumers
// wait for the room; if so, the caller lets them go on.
func (o *Queue) Done(b []byte, body *Body) (refill bool) {
	o.held.Add(-int64(len(b)))
	if body != nil {
		o.held.Add(-body.heldBytes())
		body.Release()
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.writing, o.inFlight = 0, 0
	if cap(b) <= KeptBufferBytes && !o.budget.Tight() && !o.closed {
		o.spare = b[:0]
	}
	o.account()
	o.drained.Broadcast()
	return o.wanted
}

// Send appends bytes that are whole frames.
func (o *Queue) Send(b []byte) { o.Append(func(dst []byte) []byte { return append(dst, b...) }) }

// Append lets f append whole frames, under the lock. If the queue is closed, it returns false instead.
func (o *Queue) Append(f func(dst []byte) []byte) (open bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.closed {
		return false
	}
	if n := o.Extend(f(o.buf)); n > 0 {
		o.Commit(n)
	}
	return true
}

// Held is the number of bytes that are reserved, gathered or being written. It is huge once the queue is closed.
func (o *Queue) Held() int64 { return o.held.Load() }

// PendingBytes is Held, but 0 once the queue is closed.
func (o *Queue) PendingBytes() int64 {
	if held := o.held.Load(); held < closedBytes {
		return max(held, 0)
	}
	return 0
}

// Reserve counts bytes that are about to be appended. A negative number takes that back.
func (o *Queue) Reserve(bytes int) { o.held.Add(int64(bytes)) }

// HasRoom reports whether the connection may get more messages.
func (o *Queue) HasRoom() bool { return o.held.Load() < o.budget.OutputBytes() }

// Lock is for a caller that appends many messages at once, or keeps state under this lock. The methods
// from here to Commit, and WantRoom, WantCalm and Refilling, need it held.
func (o *Queue) Lock() { o.mu.Lock() }

// Unlock ends Lock.
func (o *Queue) Unlock() { o.mu.Unlock() }

// Closed reports whether the queue has been closed. Then nothing may be appended.
func (o *Queue) Closed() bool { return o.closed }

// Bytes returns the gathered output. The caller appends to it, and gives the result to Extend.
func (o *Queue) Bytes() []byte { return o.buf }

// Extend takes what was made of Bytes, and returns by how much it has grown.
func (o *Queue) Extend(b []byte) (grown int) {
	grown, o.buf = len(b)-len(o.buf), b
	return grown
}

// Stream adds a body after the output that has gathered so far. It retains the blob, and returns how many
// bytes the body counts.
func (o *Queue) Stream(blob *store.Blob, bodyBytes uint64, f Framer) (grown int) {
	b := &Body{blob.Retain(), bodyBytes, f, o.logger}
	o.bodies = append(o.bodies, queuedBody{len(o.buf), b})
	return int(b.heldBytes())
}

// After holds the gathered output back until a position of the log is written.
func (o *Queue) After(p seglog.LSN) { o.barrier = max(o.barrier, p) }

// Commit counts what Extend and Stream have added beyond the reserved bytes, and has it written.
func (o *Queue) Commit(grown int) {
	o.held.Add(int64(grown))
	o.wake()
}

// wake tells the writer that something has been added; called with the lock held.
func (o *Queue) wake() {
	o.account()
	switch {
	case !o.waiting || o.reading:
	case o.loop != nil && !o.finished:
		o.listLocked()
	default:
		o.wakeWriter()
	}
}

func (o *Queue) wakeWriter() {
	o.waiting = false
	o.arrived.Signal()
}

// WaitRoom blocks the connection's reader while too much waits to be written.
func (o *Queue) WaitRoom() {
	most := o.budget.OutputHardCap()
	if o.held.Load() < most {
		return
	}
	if o.loop != nil {
		o.loop.leave()
	}
	o.mu.Lock()
	o.letGoLocked()
	for !o.closed && int64(len(o.buf)+o.writing+o.loop.sentBytes()) >= most {
		o.drained.Wait()
	}
	o.mu.Unlock()
}

// Finish lets the writer end once all gathered output has been written.
func (o *Queue) Finish() {
	o.mu.Lock()
	o.finished, o.reading = true, false
	o.arrived.Broadcast()
	o.mu.Unlock()
}

// Close drops all gathered output and ends the writer at once.
func (o *Queue) Close() {
	o.mu.Lock()
	if !o.closed {
		o.held.Add(closedBytes)
	}
	o.closed = true
	for _, q := range o.bodies {
		q.body.Release()
	}
	o.buf, o.spare, o.wanted, o.bodies, o.inFlight = nil, nil, false, nil, 0
	o.account()
	o.arrived.Broadcast()
	o.drained.Broadcast()
	o.mu.Unlock()
}

// WantRoom is called when the connection's output budget looks used up. It checks that again. If it is so,
// it remembers for the next Done that consumers wait, and returns true.
func (o *Queue) WantRoom() bool {
	if o.HasRoom() {
		return false
	}
	o.wanted = !o.closed
	return true
}

// Refilling is called before the consumers that wait for room are tried again.
func (o *Queue) Refilling() { o.wanted = false }
