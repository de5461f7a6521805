package output

import "sync"

// When event loops serve the connections, no goroutine is woken to write. A write queue that has
// something to send is put on a list, the FlushList. The next loop that has handled what it has read
// writes the output of all queues on the list, whichever connections they belong to. Mostly that is
// the loop that has just produced the output.
//
// The connection's writer only does what may block. It streams bodies from files, sends deliveries
// that have to wait for the log, and sends the last output of a connection that closes.

// FlushList lists the write queues that have something to send. Its methods are safe for
// concurrent use.
type FlushList struct {
	mu    sync.Mutex
	list  []*Queue // for the next pass
	due   []*Queue // for this pass, which any number of loops can share
	awake int      // number of loops that look at the list before they sleep
	woken bool     // a loop has been woken and has not called Awake yet
	wake  func()
}

// NewFlushList makes a flush list. wake has to wake one of the loops, and is called with locks of queues
// held.
func NewFlushList(wake func()) *FlushList { return &FlushList{wake: wake} }

// Awake is called by a loop that is awake, and will call Sleep before it sleeps.
func (l *FlushList) Awake() {
	l.mu.Lock()
	l.awake++
	l.woken = false
	l.mu.Unlock()
}

// Sleep ends Awake. If there is something to write, it changes nothing and returns false.
func (l *FlushList) Sleep() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.emptyLocked() {
		return false
	}
	l.awake--
	return true
}

// Begin and End implement engine.Output. One goroutine at a time may be between them. It writes what
// it has put on the list, and mostly wakes no loop.
func (l *FlushList) Begin() { l.Awake() }

// End writes the output of every queue on the list once. The rest is for the loops, because the log
// waits for this goroutine. For the same reason End hands out no messages: that may need the log.
func (l *FlushList) End() {
	l.writeAll(false, nil)
	l.mu.Lock()
	l.awake--
	wake := l.needsLoop()
	l.mu.Unlock()
	if wake {
		l.wake()
	}
}

// needsLoop reports whether a loop has to be woken to look at the list. Called with l.mu held.
func (l *FlushList) needsLoop() bool {
	if l.emptyLocked() || l.awake > 0 || l.woken {
		return false
	}
	l.woken = true
	return true
}

// Empty reports whether there is nothing to write.
func (l *FlushList) Empty() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.emptyLocked()
}

func (l *FlushList) emptyLocked() bool { return len(l.list)+len(l.due) == 0 }

func (l *FlushList) add(o *Queue) {
	l.mu.Lock()
	l.list = append(l.list, o)
	wake := l.needsLoop()
	l.mu.Unlock()
	if wake {
		l.wake()
	}
}

// Write writes the output of every queue on the list, as far as that is possible without waiting.
// Output that comes meanwhile is left for the next call. Then there may be room for more messages, and
// handing them out may cause dead letters that have to wait for the disk. Write calls waits before such a
// wait, and what waits returns after it. Called without locks.
func (l *FlushList) Write(waits func() (goOn func())) { l.writeAll(true, waits) }

func (l *FlushList) writeAll(refill bool, waits func() (goOn func())) {
	l.mu.Lock()
	if len(l.due) == 0 {
		l.list, l.due = l.due, l.list
	}
	n := len(l.due) // other loops may add more meanwhile
	l.mu.Unlock()
	for range n {
		o := l.next()
		if o == nil {
			return
		}
		o.writeNow(refill, waits)
	}
}

// next takes a queue off the list of this pass. It returns nil if there is none.
func (l *FlushList) next() *Queue {
	l.mu.Lock()
	defer l.mu.Unlock()
	last := len(l.due) - 1
	if last < 0 {
		return nil
	}
	o := l.due[last]
	l.due[last], l.due = nil, l.due[:last]
	return o
}

// loopSide is what a write queue needs when an event loop serves its connection.
type loopSide struct {
	flush  *FlushList
	write  func([]byte) int                 // writes as much as there is room for, and returns how much that is
	refill func(waits func() (goOn func())) // lets consumers go on that wait for room
	leave  func()                           // called when the reader is about to wait

	listed bool // on the flush list
	full   bool // the socket is full; MadeRoom lists the queue again
	rooms  uint // how often MadeRoom was called
	sent   int  // bytes that have been written, but count as held until everything has, as with a writer
}

// releaseSent is called when everything has been written, or when the writer takes over. o.mu is held.
func (l *loopSide) releaseSent(o *Queue) {
	o.held.Add(-int64(l.sent))
	l.sent = 0
}

// sentBytes returns sent, or 0 without event loops.
func (l *loopSide) sentBytes() int {
	if l == nil {
		return 0
	}
	return l.sent
}

// ServeByLoops makes event loops write the connection's output. write writes as much as is possible
// without waiting; it is called by one goroutine at a time. refill lets consumers go on that wait for
// room. leave is called before the reader waits for anything. The reader calls ServeByLoops while the
// writer has nothing to do or does not run yet.
func (o *Queue) ServeByLoops(flush *FlushList, write func([]byte) int, refill func(waits func() (goOn func())), leave func()) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.loop = &loopSide{flush: flush, write: write, refill: refill, leave: leave}
	if len(o.buf) > 0 {
		o.listLocked()
	}
}

// listLocked puts the queue on the flush list, unless a goroutine that is writing looks again
// anyway, or the socket is full.
func (o *Queue) listLocked() {
	if l := o.loop; !l.listed && !l.full && !o.pushing {
		l.listed = true
		l.flush.add(o)
	}
}

// MadeRoom is called when the socket was full and has room again. Unnecessary calls do no harm.
func (o *Queue) MadeRoom() {
	o.mu.Lock()
	defer o.mu.Unlock()
	l := o.loop
	l.rooms++
	if l.full {
		l.full = false
		o.listLocked()
	}
}

// Full reports whether the socket has no room for what a loop wants to write.
func (o *Queue) Full() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.loop != nil && o.loop.full
}

// writeNow writes the gathered output once. Then it is the next queue's turn. Without refill, it leaves
// the consumers that wait for room to the next call.
func (o *Queue) writeNow(refill bool, waits func() (goOn func())) {
	o.mu.Lock()
	defer o.mu.Unlock()
	l := o.loop
	l.listed = false
	switch {
	case o.pushing || l.full || o.closed || !o.waiting:
		return // whoever is writing looks again, or MadeRoom lists the queue
	case len(o.bodies) > 0 || o.barrier > 0 || o.finished:
		o.wakeWriter()
		return
	}
	b, rooms := o.buf, l.rooms
	o.buf, o.spare, o.refill = o.spare[:0], nil, false
	o.writing, o.inFlight, o.pushing = len(b), cap(b), true
	o.mu.Unlock()
	n := 0
	if len(b) > 0 {
		n = l.write(b)
	}
	o.mu.Lock()
	o.writing, o.inFlight = 0, 0
	o.keepRest(b, n)
	l.sent += n
	if n < len(b) {
		l.full = l.rooms == rooms // unless room has been made meanwhile
	} else {
		l.releaseSent(o)
		o.drained.Broadcast()
		switch {
		case !o.wanted || o.closed:
		case !refill:
			o.refill = true
		default:
			o.mu.Unlock()
			l.refill(waits)
			o.mu.Lock()
		}
	}
	o.pushing = false
	if len(o.buf) > 0 || o.refill || o.finished {
		o.wake()
	}
}

// keepRest puts the rest of b, after n bytes, in front of the output that has come meanwhile.
// Called with the lock held.
func (o *Queue) keepRest(b []byte, n int) {
	switch {
	case o.closed:
	case n < len(b):
		rest := b[n:]
		for i := range o.bodies {
			o.bodies[i].at += len(rest)
		}
		o.buf = append(rest, o.buf...)
	case cap(b) <= KeptBufferBytes && !o.budget.Tight():
		o.spare = b[:0]
	}
	o.account()
}
