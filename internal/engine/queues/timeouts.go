package queues

import (
	"time"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/queue"
	"github.com/warrenmq/warren/internal/core/topology"
)

// A client has to settle a delivery within a time: that of the consumer's x-consumer-timeout, else
// that of the queue, else for quorum queues Config.ConsumerTimeout. This is RabbitMQ 4.3's order.

const consumerTimeoutArg = "x-consumer-timeout"

// Untimed is the time to settle a delivery if there is no limit.
const Untimed = queue.Never

// untimedFrom is the limit from which on there is none, so that adding a limit to the current time never overflows.
const untimedFrom = Untimed / 2

// timeToSettle returns the time that the clients of a queue with this configuration have.
func (rt *Runtime) timeToSettle(c *topology.QueueConfig) queue.Time {
	switch {
	case c.Type == topology.Stream || c.ConsumerTimeoutMs == 0:
		return Untimed
	case c.ConsumerTimeoutMs > 0:
		return milliseconds(c.ConsumerTimeoutMs)
	case c.Type == topology.Quorum && rt.ConsumerTimeout > 0 && queue.Time(rt.ConsumerTimeout) < untimedFrom:
		return queue.Time(rt.ConsumerTimeout)
	}
	return Untimed
}

func milliseconds(n int64) queue.Time { return queue.Time(n) * queue.Time(time.Millisecond) }

// ConsumerTimeout returns the time that a consumer's arguments give it to settle a delivery, or 0 if
// they do not say.
func ConsumerTimeout(args amqp.Table) queue.Time {
	v, ok := args.Get(consumerTimeoutArg)
	n, _ := amqp.Int(v) // checked by CheckConsumeArgs
	switch {
	case !ok:
		return 0
	case n == 0 || n >= int64(untimedFrom)/int64(time.Millisecond):
		return Untimed
	}
	return milliseconds(n)
}

// TimeToSettle is how long the client may take to settle a delivery. It takes no lock.
func (s *Source) TimeToSettle() queue.Time {
	if s.Timeout > 0 {
		return s.Timeout
	}
	return queue.Time(s.Queue.timeToSettle.Load())
}
