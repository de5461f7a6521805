package doctor

import (
	"context"
	"errors"
	"fmt"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/internal/client/mgmtclient"
	"github.com/warrenmq/warren/internal/mgmt/checks"
)

const (
	// MaxSample is how many messages Sample takes from one queue at most.
	MaxSample = 100
	// maxSampledQueues limits the number of queues that are sampled.
	maxSampledQueues = 200
)

// Sample takes at most n messages from the head of each queue that is meant to last, and
// requeues them. They are then marked as redelivered. On quorum queues of RabbitMQ before
// 4.3 this also counts as a failed delivery, so a message that is close to its delivery
// limit can become a dead letter. Sample skips the levels of delay networks.
func Sample(ctx context.Context, c *mgmtclient.Client, l *Look, o *Options, n int) error {
	o.Sampled, o.Samples = true, map[checks.Place][]mgmtclient.Message{}
	left := maxSampledQueues
	for _, q := range checks.Lasting(l, withNetworks(l, *o)) {
		if q.Ready == 0 {
			continue
		}
		if left == 0 {
			break
		}
		left--
		messages, err := c.Peek(ctx, q.VHost, q.Name, min(n, MaxSample))
		if err != nil {
			return err
		}
		o.Samples[checks.Place{VHost: q.VHost, Name: q.Name}] = messages
	}
	return nil
}

// sampleOver does the same for one queue over AMQP.
func sampleOver(ch *amqp.Channel, queue string, n int) (list []mgmtclient.Message, err error) {
	var last uint64
	for range min(n, MaxSample) {
		d, ok, err := ch.Get(queue, false)
		if err != nil {
			return nil, fmt.Errorf("queue %s: %w", queue, err)
		}
		if !ok {
			break
		}
		last = d.DeliveryTag
		list = append(list, mgmtclient.Message{Redelivered: d.Redelivered, Properties: mgmtclient.Table{
			"message_id": d.MessageId, "delivery_mode": float64(d.DeliveryMode)}})
	}
	if last > 0 {
		if err := ch.Nack(last, true, true); err != nil {
			return nil, fmt.Errorf("queue %s: %w", queue, err)
		}
	}
	return list, nil
}

// isMissing reports whether the server says that something does not exist.
func isMissing(err error) bool {
	var answer *amqp.Error
	return errors.As(err, &answer) && answer.Code == amqp.NotFound
}
