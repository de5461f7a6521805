package queues

import (
	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/queue"
)

// Classic is the default queue type.
type Classic struct{}

// Traits implements Type.
func (Classic) Traits() Traits { return Traits{} }

// Open implements Type.
func (Classic) Open(q *Queue, now queue.Time) Contents {
	return openConsumed(q, now, func(*queue.Config) {})
}

// TakesConsumerArg implements Type.
func (Classic) TakesConsumerArg(key string) bool {
	return key == "x-priority" || key == consumerTimeoutArg
}

// CheckGet implements Type.
func (Classic) CheckGet(*Queue) *amqp.Error { return nil }

// CheckPurge implements Type.
func (Classic) CheckPurge(*Queue) *amqp.Error { return nil }
