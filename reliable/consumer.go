package reliable

import (
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/warrenmq/warren/reliable/internal/ending"
	"github.com/warrenmq/warren/reliable/internal/headers"
	"github.com/warrenmq/warren/reliable/internal/isolate"
	"github.com/warrenmq/warren/reliable/internal/link"
	"github.com/warrenmq/warren/reliable/internal/sender"
	"github.com/warrenmq/warren/reliable/internal/subscription"
	"github.com/warrenmq/warren/reliable/internal/topology"
)

// ErrDraining is the cause with which a handler's context ends if the handler is still running
// after its consumer's DrainTimeout.
var ErrDraining = errors.New("the consumer is stopping")

const (
	// copyWindow is how many copies for retries and dead letters can be unconfirmed at a time.
	copyWindow = 1000
	// giveBackTime is how long a stopping consumer can take, after its drain timeout, to give back
	// unfinished messages.
	giveBackTime = 10 * time.Second
)

// Consumer handles messages from a queue until it is stopped. Consume, ConsumeBatch and Mux.Consume
// start one.
type Consumer struct {
	client *Client
	queue  Queue
	kind   topology.Kind
	delays topology.Network // in which its retries wait
	config consumeConfig
	handle HandlerFunc
	link   *link.Link
	copies *sender.Sender
	seed   maphash.Seed

	life     context.Context // ends when the consumer is told to stop: no more subscriptions
	endLife  context.CancelFunc
	work     context.Context // for handlers; ends at the drain timeout
	endWork  context.CancelCauseFunc
	step     context.Context // for settling messages; ends when Stop stops waiting
	endStep  context.CancelFunc
	copying  context.Context // for publishing copies; ends in time to give their originals back
	endCopy  context.CancelFunc
	handlers sync.WaitGroup // goroutines that run handlers
	steps    sync.WaitGroup // goroutines that settle failed messages
	keeper   chan struct{}  // closed when the goroutine that subscribes has ended
	paused   atomic.Int64   // when the pause ends, in nanoseconds of the client's clock
	pauses   chan struct{}  // capacity 1: signals that paused has been set
	ending   ending.Ending
	open     atomic.Int64 // deliveries taken and not settled yet

	declaring  sync.Mutex // held by declareAgain
	current    *subscription.Current
	partitions []chan task // with PartitionBy, one per handler
}

// Handler handles a message. Its error decides what happens to the message; see Consume.
type Handler[T any] func(ctx context.Context, m *Message[T]) error

// Consume declares the queue with its dead-letter queue, and calls handle for each of its messages.
// ctx only bounds how long subscribing takes, including waiting for a broker that is unavailable.
// The consumer runs until you stop it or close the client.
//
// The error that handle returns decides what happens to the message:
//
//   - nil: it is done, and acknowledged.
//   - any error: it comes back later, as the retry policy says, and becomes a dead letter after the
//     last attempt. A panic, a call of runtime.Goexit and a timeout have the same effect.
//   - Permanent, RetryAfter, Snooze, Drop, Pause: see there.
//   - an error because the context ended with ErrDraining: it comes back, and no attempt is
//     counted.
//
// If a body cannot be decoded as a T, the message becomes a dead letter immediately. With T as
// []byte or string, handle gets the body as it is. The same message can arrive more than once; see
// Idempotent.
func Consume[T any](ctx context.Context, c *Client, from Queue, handle Handler[T], options ...ConsumeOption) (*Consumer, error) {
	if handle == nil {
		return nil, errors.New("reliable: Consume needs a handler, not nil")
	}
	return consume(ctx, c, from, typed(c.config.Codec, handle), options)
}

// typed returns a handler that decodes the body first.
func typed[T any](codec Codec, handle Handler[T]) HandlerFunc {
	return func(ctx context.Context, d *Delivery) error {
		m := &Message[T]{Delivery: d}
		if err := decode(codec, d.ContentType, d.Raw, &m.Body); err != nil {
			return err
		}
		return handle(ctx, m)
	}
}

func consume(ctx context.Context, c *Client, from Queue, handle HandlerFunc, options []ConsumeOption) (*Consumer, error) {
	config, err := consumeConfigOf(options)
	if err != nil {
		return nil, err
	}
	if err := checkKeyed(from, &config); err != nil {
		return nil, err
	}
	t, err := c.Topology(from)
	if err != nil {
		return nil, err
	}
	if from.FairBy != "" && !c.server.FairQueues() {
		c.config.Logger.Warn("the server has no fair queues, so messages come in the order in which they were published",
			"queue", from.Name, "product", c.server.Product, "version", c.server.Version)
	}
	if config.timeout >= serverTimeout {
		c.config.Logger.Warn("the handler may take longer than the server waits for an acknowledgement: raise consumer_timeout on the server",
			"queue", from.Name, "timeout", config.timeout, "usual", serverTimeout)
	}
	l, copies, err := c.consumeLink(ctx)
	if err != nil {
		return nil, err
	}
	if err := c.Declare(ctx, t); err != nil {
		return nil, err
	}
	consumer := &Consumer{client: c, queue: from, kind: c.typeOf(from.Type), config: config, link: l, copies: copies,
		seed: maphash.MakeSeed(), keeper: make(chan struct{}), current: subscription.NewCurrent(), pauses: make(chan struct{}, 1)}
	consumer.delays = c.retryNetwork(ctx, from)
	consumer.life, consumer.endLife = context.WithCancel(context.Background())
	consumer.work, consumer.endWork = context.WithCancelCause(context.Background())
	consumer.step, consumer.endStep = context.WithCancel(context.Background())
	consumer.copying, consumer.endCopy = context.WithCancel(consumer.step)
	if config.begun != nil {
		config.begun(consumer.life)
	}
	if len(config.middleware) > 0 { // middleware needs to see how the handler ended
		handle = apart(handle)
	}
	for _, m := range slices.Backward(config.middleware) {
		handle = m(handle)
	}
	if config.once != nil { // the store needs to know how the handler ended
		consumer.handle = apart(handle)
	} else {
		consumer.handle = contain(handle)
	}
	if err := consumer.begin(ctx); err != nil {
		return nil, err
	}
	return consumer, nil
}

// begin subscribes for the first time, so that Consume can return an error, and then starts the
// goroutines.
func (c *Consumer) begin(ctx context.Context) error {
	var sub *subscription.Subscription
	err := link.Persist(ctx, 0, func(ctx context.Context, epoch uint64) (*link.Conn, error) { return connection(ctx, c.link, epoch) }, func(conn *link.Conn) (err error) {
		sub, err = c.subscribe(ctx, conn)
		return err
	})
	if err != nil {
		return fmt.Errorf("reliable: consume from %q: %w", c.queue.Name, err)
	}
	c.client.mu.Lock()
	defer c.client.mu.Unlock()
	if c.client.closed {
		sub.Close()
		return ErrClosed
	}
	c.client.consumers[c] = struct{}{}
	c.current.Set(sub, nil)
	go c.keep(sub)
	if c.config.partition != nil {
		c.startPartitions()
		return nil
	}
	for range c.config.concurrency {
		c.handlers.Go((&slot{consumer: c, from: c.each}).run)
	}
	return nil
}

// startPartitions starts the handlers, and a goroutine that passes each delivery to the handler for
// its key.
func (c *Consumer) startPartitions() {
	for range c.config.concurrency {
		// The channel has room for everything that a subscription can deliver. So one busy
		// partition never keeps the others from getting their messages.
		partition := make(chan task, c.config.prefetch)
		c.partitions = append(c.partitions, partition)
		c.handlers.Go((&slot{consumer: c, from: func(handle func(task)) {
			for t := range partition {
				handle(t)
			}
		}}).run)
	}
	c.handlers.Go(func() {
		c.each(func(t task) {
			key := maphash.String(c.seed, keyOf(c.config.partition, t.d))
			c.partitions[key%uint64(len(c.partitions))] <- t
		})
		for _, partition := range c.partitions {
			close(partition)
		}
	})
}

// keyOf calls the user's function for the key of a message. If it panics or ends its goroutine, the
// key is empty, and the handler still gets the message.
func keyOf(f func(*Delivery) string, d *Delivery) (key string) {
	isolate.Call(func() { key = f(d) })
	return key
}

// each calls f for every delivery of every subscription, until there are no more subscriptions.
// Several goroutines can call it at the same time.
func (c *Consumer) each(f func(task)) {
	var last *subscription.Subscription
	for {
		sub := c.current.Next(last)
		if sub == nil {
			return
		}
		last = sub
		for raw := range sub.Deliveries {
			if sub.Gone() {
				continue // the broker delivers it again
			}
			raw.Acknowledger = nil // the handler must not settle the message
			sub.Take()
			t := task{sub: sub, d: newDelivery(c.queue.Name, &raw)}
			t.at = attemptOf(t.d)
			if c.queue.KeyedBy != "" {
				t.d.Attempt += headers.Failures(raw.Headers)
			}
			f(t)
		}
		sub.End() // the channel is closed, or the server has cancelled the consumer
	}
}

// Queue returns the queue from which the consumer takes messages.
func (c *Consumer) Queue() Queue { return c.queue }

// ready returns nil while the consumer is subscribed, and otherwise the reason why it is not.
func (c *Consumer) ready() error {
	sub, fault := c.current.Get()
	switch {
	case c.pause() > 0:
		return fmt.Errorf("the consumer of %q pauses for %v", c.queue.Name, c.pause().Round(time.Millisecond))
	case fault != nil:
		return fmt.Errorf("the consumer of %q is not subscribed: %w", c.queue.Name, fault)
	case sub == nil || sub.Gone() || sub.Ended():
		return fmt.Errorf("the consumer of %q is not subscribed", c.queue.Name)
	}
	return nil
}

// Stop ends the consumer. It takes no more messages, and finishes those that it has within its
// DrainTimeout, or until ctx ends. If handlers were still running then, the error says so, and
// their messages come again.
func (c *Consumer) Stop(ctx context.Context) error {
	err := c.stop(ctx)
	c.client.mu.Lock() // not earlier, so that the client's Close waits for it, too
	delete(c.client.consumers, c)
	c.client.mu.Unlock()
	return err
}

func (c *Consumer) stop(ctx context.Context) error { return c.ending.Run(ctx, c.drain) }

// stopping reports whether the consumer has been told to stop.
func (c *Consumer) stopping() bool { return c.life.Err() != nil }

// drain waits for the handlers, then ends their context, and finally stops waiting.
func (c *Consumer) drain(patience, grace context.Context) (err error) {
	c.endLife() // the keeper cancels the subscription; messages that were already delivered are still handled
	done := make(chan struct{})
	go func() {
		c.handlers.Wait()
		c.steps.Wait()
		close(done)
	}()
	timer := time.NewTimer(c.config.drainTimeout)
	defer timer.Stop()
	select {
	case <-done:
	case <-timer.C:
	case <-patience.Done():
	}
	c.endWork(ErrDraining)
	timer.Reset(giveBackTime)
	// A message that is only left unsettled counts towards its delivery limit.
	defer time.AfterFunc(giveBackTime/2, c.endCopy).Stop()
	select {
	case <-done:
	case <-timer.C:
	case <-grace.Done():
	}
	// If no messages are left, the consumer only waits for the broker's answer to its cancel.
	if left := c.open.Load(); left > 0 {
		err = fmt.Errorf("reliable: the consumer of %q was stopped while it was handling %d messages; they will be redelivered", c.queue.Name, left)
	}
	c.endStep()
	select {
	case <-c.keeper:
	case <-grace.Done(): // the broker does not answer; the keeper ends when the connection does
	}
	return err
}
