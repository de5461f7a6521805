package queues

import (
	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/queue"
)

// Quorum is the type of quorum queues, which keep all messages and count deliveries.
type Quorum struct{}

// Traits implements Type.
func (Quorum) Traits() Traits { return Traits{KeepsAll: true, TellsReturns: true, ShowsActive: true} }

// Open implements Type. As in RabbitMQ 4, only quorum queues let a consumer of higher priority
// become the active one, and count a delivery as failed if it was unacked when the broker ended.
func (Quorum) Open(q *Queue, now queue.Time) Contents {
	return openConsumed(q, now, func(c *queue.Config) { c.PriorityTakesOver, c.CountCrashes = true, true })
}

// TakesConsumerArg implements Type.
func (Quorum) TakesConsumerArg(key string) bool {
	return key == "x-priority" || key == consumerTimeoutArg
}

// CheckPurge implements Type.
func (Quorum) CheckPurge(*Queue) *amqp.Error { return nil }

// CheckGet implements Type.
func (Quorum) CheckGet(q *Queue) *amqp.Error {
	if !q.def.Config.SingleActiveConsumer {
		return nil
	}
	return amqp.ChannelError(amqp.ResourceLocked, "cannot obtain access to locked queue '%s' in vhost '%s'. "+
		"basic.get operations are not supported by <<\"quorum\">> queues with single active consumer", q.def.Name, q.vh.Name())
}
