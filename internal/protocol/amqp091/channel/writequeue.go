package channel

import (
	"log/slog"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/warrenmq/warren/internal/core/message"
	"github.com/warrenmq/warren/internal/core/wire"
	"github.com/warrenmq/warren/internal/engine/memory"
	"github.com/warrenmq/warren/internal/storage/seglog"
	"github.com/warrenmq/warren/internal/storage/store"
)

const (
	// deliverOverheadBytes is the estimated size of a delivery besides its body. It is used when
	// budget is reserved for the delivery, and corrected once the true size is known.
	deliverOverheadBytes = 128
	// gatherBytes is the amount of output from which it is worthwhile for a writer to wait for
	// more. It waits by letting other goroutines run, gatherYields times.
	gatherBytes  = 100
	gatherYields = 2
	// keptBufferBytes bounds the buffers that a write queue keeps.
	keptBufferBytes = 2 * memory.OutputBudgetBytes
	// closedBytes is what a closed write queue counts as held, so that no consumer ever finds room
	// there.
	closedBytes = 1 << 62
)

// WriteQueue gathers the output of a connection. Its lock also guards the delivery tags, the lists
// of unacked deliveries and the consumer maps of the connection's channels.
type WriteQueue struct {
	mu              sync.Mutex
	arrived         sync.Cond // there is something to write, or closed
	drained         sync.Cond // a write has finished, or closed
	buf             []byte
	spare           []byte
	closed          bool
	waiting         bool // the writer waits on arrived
	reading         bool // the reader looks after the output before it blocks, so the writer need not be woken
	pushing         bool // the reader, or an event loop, is writing; see Push
	refill          bool // the writer may have nothing to write, but has to call Conn.Refill
	blockedByOutput []*Consumer
	bodies          []queuedBody // bodies that belong into buf, in order
	writing         int
	held            atomic.Int64 // bytes reserved, gathered or being written
	finished        bool         // the writer ends once everything gathered has been written
	// barrier is the position in the log that has to survive the end of this process before the
	// gathered output may be sent. It is set by deliveries of queues with a delivery limit. If a
	// message crashes its consumer and this process with it, its delivery must have been counted.
	barrier     seglog.LSN
	waitWritten func(seglog.LSN) error

	budget   *memory.Budget
	inFlight int   // capacity of the buffer that is being written
	counted  int64 // the size of the buffers that the budget was last told

	loop *loopSide // nil if only the writer writes
}

func newWriteQueue() *WriteQueue {
	o := &WriteQueue{budget: &memory.Budget{}} // a budget without a limit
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
func (o *WriteQueue) Next() (b []byte, body *Body, ok bool) {
	b, body, barrier, ok := o.next()
	if barrier > 0 {
		// If the log has failed, the connection is going to be closed. Until then this is no reason
		// to hold anything back.
		_ = o.waitWritten(barrier)
	}
	return b, body, ok
}

func (o *WriteQueue) next() (b []byte, body *Body, barrier seglog.LSN, ok bool) {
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
func (o *WriteQueue) account() {
	if now := int64(cap(o.buf) + cap(o.spare) + o.inFlight); now != o.counted {
		o.budget.Output.Add(now - o.counted)
		o.counted = now
	}
}

// gather yields to other goroutines once the writer is awake, if there is more to send than a few
// confirms. The goroutine that has woken the writer has usually handed out one message, and other
// readers are about to hand out the next ones. Those then go out with the same write. The lock is
// released meanwhile.
func (o *WriteQueue) gather() {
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
func (o *WriteQueue) cut() ([]byte, *Body) {
	first := o.bodies[0]
	o.bodies = slices.Delete(o.bodies, 0, 1)
	for i := range o.bodies {
		o.bodies[i].at -= first.at
	}
	all := o.buf
	o.buf, o.spare = append(o.spare[:0], all[first.at:]...), nil
	return all[:first.at], first.body
}

// stream adds a body after the output that has gathered so far, which ends with the body's content
// header. It retains the blob. Called with the lock held.
func (o *WriteQueue) stream(blob *store.Blob, bodyBytes uint64, to message.Target, logger *slog.Logger) (heldBytes int64) {
	b := &Body{blob.Retain(), bodyBytes, to, logger}
	o.bodies = append(o.bodies, queuedBody{len(o.buf), b})
	return b.heldBytes()
}

// Done is called when the result of the last Next has been written. It reports whether consumers
// wait for the room; if so, the caller calls Conn.Refill.
func (o *WriteQueue) Done(b []byte, body *Body) (refill bool) {
	o.held.Add(-int64(len(b)))
	if body != nil {
		o.held.Add(-body.heldBytes())
		body.Release()
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.writing, o.inFlight = 0, 0
	if cap(b) <= keptBufferBytes && !o.budget.Tight() && !o.closed {
		o.spare = b[:0]
	}
	o.account()
	o.drained.Broadcast()
	return len(o.blockedByOutput) > 0
}

// Send appends a method frame.
func (o *WriteQueue) Send(channel uint16, m wire.Method) {
	o.mu.Lock()
	o.sendLocked(channel, m)
	o.mu.Unlock()
}

func (o *WriteQueue) sendLocked(channel uint16, m wire.Method) {
	if o.closed {
		return
	}
	n := len(o.buf)
	o.buf = wire.AppendMethodFrame(o.buf, channel, m)
	o.held.Add(int64(len(o.buf) - n))
	o.wake()
}

// SendRaw appends bytes that are whole frames.
func (o *WriteQueue) SendRaw(b []byte) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.closed {
		return
	}
	o.buf = append(o.buf, b...)
	o.held.Add(int64(len(b)))
	o.wake()
}

// wake tells the writer that something has been added; called with the lock held.
func (o *WriteQueue) wake() {
	o.account()
	switch {
	case !o.waiting || o.reading:
	case o.loop != nil && !o.finished:
		o.listLocked()
	default:
		o.wakeWriter()
	}
}

func (o *WriteQueue) wakeWriter() {
	o.waiting = false
	o.arrived.Signal()
}

// WaitRoom blocks the connection's reader while too much waits to be written.
func (o *WriteQueue) WaitRoom() {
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
func (o *WriteQueue) Finish() {
	o.mu.Lock()
	o.finished, o.reading = true, false
	o.arrived.Broadcast()
	o.mu.Unlock()
}

// Close drops all gathered output and ends the writer at once.
func (o *WriteQueue) Close() {
	o.mu.Lock()
	if !o.closed {
		o.held.Add(closedBytes)
	}
	o.closed = true
	for _, q := range o.bodies {
		q.body.Release()
	}
	o.buf, o.spare, o.blockedByOutput, o.bodies, o.inFlight = nil, nil, nil, nil, 0
	o.account()
	o.arrived.Broadcast()
	o.drained.Broadcast()
	o.mu.Unlock()
}

// blockByOutput is called when the connection's output budget looks used up. It checks that again under the
// lock. If it is so, it remembers the consumer for the next Done, and returns true.
func (o *WriteQueue) blockByOutput(c *Consumer) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.held.Load() < o.budget.OutputBytes() {
		return false
	}
	if !c.blockedByOutput && !o.closed {
		c.blockedByOutput = true
		o.blockedByOutput = append(o.blockedByOutput, c)
	}
	return true
}

// takeBlockedByOutput returns the consumers that wait for room.
func (o *WriteQueue) takeBlockedByOutput(dst []*Consumer) []*Consumer {
	o.mu.Lock()
	defer o.mu.Unlock()
	dst = append(dst, o.blockedByOutput...)
	for _, c := range o.blockedByOutput {
		c.blockedByOutput = false
	}
	clear(o.blockedByOutput)
	o.blockedByOutput = o.blockedByOutput[:0]
	return dst
}
