package server

import (
	"time"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/platform/layers"
)

// Post makes the reader run f soon, unless the connection ends before. It waits while an alarm holds the
// reader. Any goroutine may call Post, with any locks held.
func (c *Conn) Post(f func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.posted = append(c.posted, f)
	c.setDeadlineLocked()
}

// ask makes the connection's own reader close the connection with an error. Call it with
// Server.mu held, because an event loop replaces the socket when it takes over the
// connection.
func (c *Conn) ask(e *amqp.Error) {
	if !c.ready.Load() {
		c.socket.Close()
		return
	}
	c.mu.Lock()
	c.asked.Store(e)
	c.setDeadlineLocked()
	c.mu.Unlock()
	c.session.WakeBlocked()
}

// setDeadlineLocked sets the deadline of reads. One that has passed wakes the reader, which then calls obey.
func (c *Conn) setDeadlineLocked() {
	deadline := c.closeBy
	if len(c.posted) > 0 || c.asked.Load() != nil {
		deadline = time.Unix(1, 0)
	}
	_ = c.nc.SetReadDeadline(deadline) // fails only if the socket is closed, which wakes the reader, too
}

// obey does what ask or Post has asked for. It reports false if the reader was woken by something else,
// or if the connection was asked to close although it is closing already.
func (c *Conn) obey() bool {
	c.mu.Lock()
	e, posted := c.asked.Swap(nil), c.posted
	c.posted = nil
	c.setDeadlineLocked()
	c.mu.Unlock()
	for _, f := range posted {
		f()
	}
	if e != nil && !c.closing {
		c.handler.Shutdown(e)
		return true
	}
	return e == nil && len(posted) > 0
}

// BeginClose applies what the client has sent so far, closes the session's groups and deletes its exclusive
// queues. So the client's unacked messages are back in their queues before it is told anything. The connection
// ends when the client goes or wait has passed, and its output is written before that.
func (c *Conn) BeginClose(wait time.Duration) {
	c.closing = true
	c.WillBlock() // this may delete exclusive queues with many messages
	c.session.CloseGroups()
	_ = c.session.Reading(0, 0) // giving memory back cannot fail
	c.mu.Lock()
	defer c.mu.Unlock()
	c.closeBy = time.Now().Add(wait)
	c.setDeadlineLocked()
}

// Closing reports whether BeginClose has been called.
func (c *Conn) Closing() bool { return c.closing }

// AnswerWait returns how long the client has to answer when the broker closes the connection with this error.
func (c *Conn) AnswerWait(e *amqp.Error) time.Duration {
	// A client inside the process that answers late would get an error for that, instead of the reason.
	if _, inProcess := c.socket.(interface{ HungUp() bool }); e.Code == amqp.ConnectionForced && !inProcess {
		return ForcedWait
	}
	return CloseWait
}

// IgnoreInput drops all that the client has sent and sends from now on. Handle is not called again.
func (c *Conn) IgnoreInput() { c.deaf = true }

// IgnoresInput reports whether IgnoreInput or EndOutput has been called.
func (c *Conn) IgnoresInput() bool { return c.deaf }

// EndOutput writes the pending output and then closes the write side. The read side stays
// open for a moment and drops its input: closing a socket with unread input would reset
// the connection, and the client might never read the reason.
func (c *Conn) EndOutput() {
	if c.mute {
		return
	}
	c.deaf, c.mute = true, true
	c.session.Out.Finish()
	go func() {
		c.writer.Wait()
		_ = layers.CloseWrite(c.nc)
	}()
}
