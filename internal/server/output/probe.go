package output

// Probe lets tests look into a queue.
type Probe struct{ *Queue }

// State returns the gathered bytes and bodies, and whether the queue is closed.
func (p Probe) State() (bytes, bodies int, closed bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.buf), len(p.bodies), p.closed
}

// Idle stands in for a writer that has nothing to do.
func (p Probe) Idle() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.waiting = true
}
