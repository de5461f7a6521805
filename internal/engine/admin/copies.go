package admin

import (
	"context"
	"sync"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/message"
	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/engine"
	"github.com/warrenmq/warren/internal/engine/queues"
)

// frameBytes is the size of the parts in which a body is stored.
const frameBytes = 131072

// copies publishes messages and collects their results.
type copies struct {
	s         *session
	publisher *engine.Publisher
	published uint64 // the number of the latest publish

	mu       sync.Mutex
	answered uint64                   // all publishes up to this one have their result
	results  map[uint64]status.Result // those that nobody has asked for yet
	more     chan struct{}            // has an element when answered has grown
}

func newCopies(s *session) *copies {
	c := &copies{s: s, results: make(map[uint64]status.Result), more: make(chan struct{}, 1)}
	c.publisher = s.NewPublisher(c, channel)
	_ = c.publisher.SelectConfirm() // fails only in a transaction
	return c
}

func (c *copies) close() {
	c.s.Flush()
	c.publisher.Close()
}

// publish returns the number of the publish. After an error nothing is published.
func (c *copies) publish(p status.Publication) (number uint64, err *amqp.Error) {
	if len(p.Exchange) > 255 || len(p.Key) > 255 {
		return 0, amqp.ChannelError(amqp.PreconditionFailed, "an exchange's name and a routing key have at most 255 bytes")
	}
	rec := message.Build(nil, p.Exchange, p.Key, p.Properties.AppendTo(nil), p.Body, frameBytes)
	view, serr := amqp.ScanProps(rec.Props())
	if serr != nil {
		return 0, amqp.ConnectionError(amqp.SyntaxError, "the properties cannot be encoded: %s", serr)
	}
	if err := c.publisher.Publish(rec, &view, true); err != nil {
		return 0, err
	}
	c.published++
	return c.published, nil
}

// wait returns when all publishes have their results, or with the error of ctx.
func (c *copies) wait(ctx context.Context) error {
	c.s.Flush()
	for {
		c.mu.Lock()
		done := c.answered == c.published
		c.mu.Unlock()
		if done {
			return nil
		}
		select {
		case <-c.more:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// outcome returns the result of a publish, once. Without one, nobody may rely on the copy: that is Refused.
func (c *copies) outcome(number uint64) status.Result {
	c.mu.Lock()
	defer c.mu.Unlock()
	result, ok := c.results[number]
	if !ok {
		return status.Refused
	}
	delete(c.results, number)
	return result
}

// Confirmed implements engine.PublishSink.
func (c *copies) Confirmed(outcomes []engine.Outcome) (open bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, o := range outcomes {
		for n := o.First; n <= o.Last; n++ {
			c.results[n] = o.Result
		}
		c.answered = o.Last
	}
	select {
	case c.more <- struct{}{}:
	default:
	}
	return true
}

// Returned implements engine.PublishSink. The outcome says the same.
func (*copies) Returned(uint64, status.Result, queues.Message) {}

// Reply implements engine.PublishSink. Nobody has its address.
func (*copies) Reply(queues.Message) {}
