package channel

import (
	"time"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/engine/memory"
)

// Each connection may always gather one message. Otherwise its consumers would never get a message
// that is larger than the connection's budget. But with many connections and large messages, that
// can be too much in total. So while output takes more than its share of the memory, no large
// message is handed out to any client. Clients that read make room, and so do those that are
// disconnected because they do not read.

// outputPatience is how long basic.get waits for room.
const outputPatience = 10 * time.Second

// awaitOutput is called when the output of all connections looks crowded. It checks that again
// under the lock. If it is so, it remembers the consumer until output is no longer crowded, and
// returns true.
func (o *WriteQueue) awaitOutput(c *Consumer) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	if !o.budget.Crowded() {
		return false
	}
	if !c.blockedByOutput && !o.closed {
		c.blockedByOutput = true
		o.blockedByOutput = append(o.blockedByOutput, c)
	}
	o.budget.AwaitOutput(o)
	return true
}

// Resume implements memory.Resumer. If there is room, it makes the writer try the consumers again.
func (o *WriteQueue) Resume() {
	o.mu.Lock()
	defer o.mu.Unlock()
	switch {
	case o.closed || len(o.blockedByOutput) == 0:
	case o.budget.Crowded():
		o.budget.AwaitOutput(o)
	default:
		o.refill = true
		o.wake()
	}
}

// awaitCalm holds the reader of a connection that is about to get a message until output takes no
// more than its share. If that takes too long, it returns an error, which closes the connection.
func (c *Conn) awaitCalm() *amqp.Error {
	b := c.Out.budget
	if !b.Crowded() {
		return nil
	}
	goOn := c.Out.waits()
	defer goOn()
	for range outputPatience / memory.OutputPoll {
		if time.Sleep(memory.OutputPoll); !b.Crowded() || c.woken.Load() {
			return nil
		}
	}
	return amqp.ConnectionError(amqp.ResourceError, "clients that do not read hold too much of the broker's memory")
}
