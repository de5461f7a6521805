package output

// Each connection may always gather one message. Otherwise its consumers would never get a message
// that is larger than the connection's budget. But with many connections and large messages, that
// can be too much in total. So while output takes more than its share of the memory, no large
// message is handed out to any client. Clients that read make room, and so do those that are
// disconnected because they do not read.

// WantCalm is called when the output of all connections looks crowded. It checks that again. If it
// is so, it remembers that consumers wait until output is no longer crowded, and returns true.
func (o *Queue) WantCalm() bool {
	if !o.budget.Crowded() {
		return false
	}
	o.wanted = !o.closed
	o.budget.AwaitOutput(o)
	return true
}

// Resume implements memory.Resumer. If there is room, it makes the writer try the consumers again.
func (o *Queue) Resume() {
	o.mu.Lock()
	defer o.mu.Unlock()
	switch {
	case o.closed || !o.wanted:
	case o.budget.Crowded():
		o.budget.AwaitOutput(o)
	default:
		o.refill = true
		o.wake()
	}
}
