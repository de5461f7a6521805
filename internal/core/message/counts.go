package message

import "github.com/warrenmq/warren/internal/core/amqp"

// Headers that tell a consumer how often a message has come back to its quorum
// queue (RabbitMQ documentation, "Quorum Queues", "Poison Message Handling").
const (
	deliveryCount = "x-delivery-count"
	acquiredCount = "x-acquired-count"
)

// WithCounts appends a copy of r with two headers: how often the message has come back, and
// how many of its deliveries have failed. The second one is left out if none has.
func (r Record) WithCounts(dst []byte, failed, returned uint32) (Record, error) {
	p, err := r.Properties()
	if err != nil {
		return nil, err
	}
	p.Headers = p.Headers.Set(acquiredCount, int64(returned))
	if failed > 0 {
		p.Headers = p.Headers.Set(deliveryCount, int64(failed))
	}
	p.Flags |= amqp.FlagHeaders
	return r.Rewrite(dst, string(r.Exchange()), string(r.Key()), &p), nil
}
