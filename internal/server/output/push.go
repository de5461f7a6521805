package output

// A connection's reader writes the output of its own batch itself, if there is little of it and the
// writer sleeps. An answer or a confirm then reaches the client sooner than the writer would be
// awake. So from BeginRead on, the writer is not woken. Push ends that, and so does LetGo, which
// has to come before anything that may block the reader for long.

// pushBytes is the most that a reader writes itself. It leaves more to the writer, so that it can
// go on meanwhile.
const pushBytes = 16 << 10

// BeginRead is called when the connection's reader is about to handle what it has read.
func (o *Queue) BeginRead() {
	o.mu.Lock()
	o.reading = o.waiting // a writer that is awake finds new output by itself
	o.mu.Unlock()
}

// LetGo makes the writer send the gathered output, because the reader is about to wait.
func (o *Queue) LetGo() {
	o.mu.Lock()
	o.letGoLocked()
	o.mu.Unlock()
}

// Waits is for a reader that has to wait for the disk in the middle of its batch. It does what LetGo
// does, and returns the function to call when the wait is over.
func (o *Queue) Waits() (goOn func()) {
	if o.loop != nil {
		o.loop.leave()
		return func() {}
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if !o.reading {
		return func() {}
	}
	o.letGoLocked()
	return o.BeginRead
}

func (o *Queue) letGoLocked() {
	o.reading = false
	if len(o.buf) > 0 || o.refill {
		o.wake()
	}
}

// Push gives the output that has gathered since BeginRead to write. That function writes as much as
// it can without blocking, and returns how much it was. The writer does the rest, or everything if
// write is nil. Push reports whether write has written everything. The reader calls it at the end
// of its batch.
func (o *Queue) Push(write func([]byte) int) bool {
	o.mu.Lock()
	if write == nil || !o.reading || len(o.buf) == 0 || len(o.buf) > pushBytes || len(o.bodies) > 0 || o.barrier > 0 || o.closed {
		o.letGoLocked()
		o.mu.Unlock()
		return false
	}
	b := o.buf
	o.buf, o.spare = o.spare[:0], nil
	o.writing, o.inFlight, o.pushing = len(b), cap(b), true
	o.mu.Unlock()

	n := write(b)

	o.held.Add(-int64(n))
	o.mu.Lock()
	defer o.mu.Unlock()
	o.writing, o.inFlight, o.reading, o.pushing = 0, 0, false, false
	o.keepRest(b, n)
	if o.closed {
		return false
	}
	if len(o.buf) > 0 || o.wanted || o.finished {
		o.refill = o.wanted
		o.wake()
	}
	return n == len(b)
}
