package reliable

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"
)

// HandlerFunc handles a message whose body has not been decoded. Its error decides what happens to
// the message; see Consume.
type HandlerFunc func(ctx context.Context, d *Delivery) error

// Middleware wraps a handler. It can look at the message before the handler runs, and at the
// handler's error afterwards.
type Middleware func(next HandlerFunc) HandlerFunc

type consumeConfig struct {
	concurrency  int
	prefetch     int
	partition    func(*Delivery) string
	timeout      time.Duration
	drainTimeout time.Duration
	retry        RetryPolicy
	delays       bool // retry has delays of its own
	middleware   []Middleware
	exclusive    bool
	once         *idempotence
	rate         *tokenBucket
	breaker      *breaker
	begun        func(life context.Context) // called before the first delivery; set only by ConsumeBatch
}

const (
	defaultDrainTimeout = 30 * time.Second
	maxConcurrency      = 10_000
	maxPrefetch         = 65535
	// prefetchFactor is the default number of messages for each handler: enough that the next one
	// is already there when a handler returns, and few enough that other consumers get some, too.
	prefetchFactor = 3
	minPrefetch    = 8
	// serverTimeout is how long RabbitMQ waits for an acknowledgement by default before it closes
	// the channel.
	serverTimeout = 30 * time.Minute
)

// ConsumeOption configures a Consumer.
type ConsumeOption func(*consumeConfig)

// Concurrency sets how many messages are handled at the same time, from 1 to 10000. The default is
// 1.
func Concurrency(n int) ConsumeOption { return func(c *consumeConfig) { c.concurrency = n } }

// Prefetch sets how many unsettled messages the consumer can have, from its Concurrency to 65535.
// The default is three times the Concurrency, but at least 8.
func Prefetch(n int) ConsumeOption { return func(c *consumeConfig) { c.prefetch = n } }

// PartitionBy handles messages with the same key one after the other, in the order in which they
// arrive, and messages with different keys at the same time. Later messages overtake one that waits
// in the broker for a retry. They do not overtake one that waits in the consumer; see
// RetryPolicy.InProcess.
func PartitionBy(key func(*Delivery) string) ConsumeOption {
	return func(c *consumeConfig) { c.partition = key }
}

// Timeout bounds how long a handler can work on a message. After that its context ends. If the
// handler then returns the context's error, the attempt has failed as with any other error. 0, the
// default, means that only the server's own limit applies, usually 30 minutes.
func Timeout(d time.Duration) ConsumeOption { return func(c *consumeConfig) { c.timeout = d } }

// DrainTimeout sets how long handlers can continue after the consumer has been told to stop. The
// default is 30 s. After that their context ends, with ErrDraining as its cause. Messages whose
// handlers return because of that come again, and no attempt is counted.
func DrainTimeout(d time.Duration) ConsumeOption {
	return func(c *consumeConfig) { c.drainTimeout = d }
}

// Retry sets what happens to messages whose handler has failed.
func Retry(p RetryPolicy) ConsumeOption { return func(c *consumeConfig) { c.retry = p } }

// Use adds middleware. The first one is the outermost: it is the first to see the message and the
// last to see the error. Middleware sees a panic of the handler, or its call of runtime.Goexit, as
// an error, and so does the consumer if middleware does the same. With middleware, each call of the
// handler runs in its own goroutine.
func Use(m ...Middleware) ConsumeOption {
	return func(c *consumeConfig) { c.middleware = append(c.middleware, m...) }
}

// Exclusive makes this the queue's only consumer. While the queue has another consumer, this one
// waits for its turn.
func Exclusive() ConsumeOption { return func(c *consumeConfig) { c.exclusive = true } }

func consumeConfigOf(options []ConsumeOption) (c consumeConfig, err error) {
	c = consumeConfig{concurrency: 1, drainTimeout: defaultDrainTimeout}
	for _, o := range options {
		o(&c)
	}
	c.prefetch = cmp.Or(c.prefetch, max(prefetchFactor*c.concurrency, minPrefetch))
	c.delays = c.retry.Backoff != nil || c.retry.InProcess != 0
	if c.retry, err = c.retry.withDefaults(); err != nil {
		return c, err
	}
	switch {
	case c.concurrency < 1 || c.concurrency > maxConcurrency:
		return c, fmt.Errorf("reliable: Concurrency is %d, it has to be 1 to %d", c.concurrency, maxConcurrency)
	case c.prefetch < c.concurrency || c.prefetch > maxPrefetch:
		return c, fmt.Errorf("reliable: Prefetch is %d, it has to be %d (the concurrency) to %d", c.prefetch, c.concurrency, maxPrefetch)
	case c.timeout < 0 || c.drainTimeout < 0:
		return c, errors.New("reliable: Timeout and DrainTimeout cannot be negative")
	}
	if c.once != nil {
		err = c.once.validate()
	}
	if c.rate != nil && err == nil {
		err = c.rate.validate()
	}
	if c.breaker != nil && err == nil {
		err = c.breaker.validate()
	}
	return c, err
}
