package reliable

import (
	"context"
	"sync"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/reliable/internal/ending"
	"github.com/warrenmq/warren/reliable/internal/link"
)

// directReplyTo is the reply_to of requests whose answers come directly over the connection.
const directReplyTo = "amq.rabbitmq.reply-to"

// inbox receives the answers to requests, on a channel that is opened again with each new connection. An
// answer goes only to the caller that waits for its correlation id, and a caller whose channel is lost is
// told so. Any goroutine may call the methods.
type inbox struct {
	connect func(ctx context.Context, epoch uint64) (*link.Conn, error) // waits for a connection newer than epoch, and prepares it
	opening ending.Gate                                                 // guards current
	current *replyChannel
}

// open returns the channel on the current connection. It waits until ctx ends.
func (b *inbox) open(ctx context.Context) (*replyChannel, error) {
	if err := b.opening.Enter(ctx); err != nil {
		return nil, err
	}
	defer b.opening.Leave()
	if b.current == nil || b.current.over() {
		err := link.Persist(ctx, 0, b.connect, func(conn *link.Conn) (err error) {
			b.current, err = openReplies(ctx, conn)
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	return b.current, nil
}

// replyChannel sends requests and receives their answers on one connection.
type replyChannel struct {
	conn *link.Conn
	ch   *amqp.Channel

	mu      sync.Mutex
	waiting map[string]chan *reply // by correlation id; nil when the channel has ended
}

// reply is an answer, or a request that came back because no queue has taken it.
type reply struct {
	amqp.Delivery
	returned bool
}

func openReplies(ctx context.Context, conn *link.Conn) (*replyChannel, error) {
	c := &replyChannel{conn: conn, waiting: map[string]chan *reply{}}
	err := ending.Await(ctx, func() (err error) {
		if c.ch, err = conn.Channel(); err != nil {
			return err
		}
		returns := c.ch.NotifyReturn(make(chan amqp.Return, 1))
		answers, err := c.ch.ConsumeWithContext(context.Background(), directReplyTo, "", true, false, false, false, nil)
		if err != nil {
			go c.ch.Close() // returns an error if the server has already closed it
			return err
		}
		go c.receive(answers, returns)
		return nil
	}, func() { c.ch.Close() })
	if err != nil {
		return nil, err
	}
	return c, nil
}

// send sends a request, and returns a channel for its answer, which is closed if the connection is
// lost. Call forget when the answer is no longer needed.
func (c *replyChannel) send(ctx context.Context, exchange, key string, m amqp.Publishing) (<-chan *reply, error) {
	came := make(chan *reply, 1)
	c.mu.Lock()
	if c.waiting == nil {
		close(came)
	} else {
		c.waiting[m.CorrelationId] = came
	}
	c.mu.Unlock()
	return came, ending.Await(ctx, func() error {
		return c.ch.PublishWithContext(context.Background(), exchange, key, true, false, m)
	}, nil)
}

// forget drops the answer to a request.
func (c *replyChannel) forget(id string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.waiting, id)
}

// receive ends with the channel, which closes both Go channels.
func (c *replyChannel) receive(answers <-chan amqp.Delivery, returns <-chan amqp.Return) {
	for answers != nil {
		select {
		case d, ok := <-answers:
			if !ok {
				answers = nil
				continue
			}
			c.pass(d.CorrelationId, &reply{Delivery: d})
		case m, ok := <-returns:
			if !ok {
				returns = nil
				continue
			}
			c.pass(m.CorrelationId, &reply{returned: true})
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, came := range c.waiting {
		close(came)
	}
	c.waiting = nil
}

func (c *replyChannel) over() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.waiting == nil
}

// pass gives an answer to the caller that waits for it. Others come too late, or twice.
func (c *replyChannel) pass(id string, r *reply) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if came := c.waiting[id]; came != nil {
		came <- r
		delete(c.waiting, id)
	}
}
