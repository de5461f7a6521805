package engine

import (
	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/exchange"
	"github.com/warrenmq/warren/internal/engine/queues"
)

// FindQueueToMove is FindQueue for a consumer that moves messages to another broker. Such a consumer may also
// take them from the queue in which an exchange delays them, if its user may read that queue.
func (c *Session) FindQueueToMove(name string) (*queues.Queue, *amqp.Error) {
	if err := c.may().Read(exchange.Queue, name); err != nil {
		return nil, err
	}
	c.vh.mu.RLock()
	def := c.vh.top.Queue(name)
	c.vh.mu.RUnlock()
	if def == nil || !def.Delaying {
		return c.FindQueue(name)
	}
	return def.Runtime.(*queues.Queue), nil
}
