package reliable

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/internal/platform/clock"
	"github.com/warrenmq/warren/reliable/internal/ending"
	"github.com/warrenmq/warren/reliable/internal/link"
	"github.com/warrenmq/warren/reliable/internal/sender"
	"github.com/warrenmq/warren/reliable/internal/topology"
	"github.com/warrenmq/warren/reliable/internal/uid"
)

// Client is a program's access to one broker or cluster. Open makes one; Close or Run ends it.
type Client struct {
	config    Config
	transport Transport
	server    topology.Server
	queues    topology.Kind // the type that Auto stands for
	ids       uid.Generator
	publish   *link.Link

	declarer declarer

	consuming ending.Gate // held while the connection for consuming is opened

	foreign struct { // see foreignSender
		once    sync.Once
		sender  *sender.Sender
		err     error
		refused atomic.Bool // the broker does not let this user keep another's id
	}

	mu        sync.Mutex
	consume   *link.Link     // nil until there is a consumer
	copies    *sender.Sender // for retries and dead letters, nil until there is a consumer
	senders   map[*sender.Sender]struct{}
	consumers map[*Consumer]struct{}
	closed    bool
}

// Open connects to the broker. It tries every address once, each for at most Config.ConnectTimeout,
// until ctx ends. It returns an error if it reaches none of them. Afterwards the client reconnects
// by itself whenever a connection is lost.
func Open(ctx context.Context, t Transport, config Config) (*Client, error) {
	if t.err != nil {
		return nil, t.err
	}
	if err := link.CheckURLs(t.URLs); err != nil {
		return nil, err
	}
	config, err := config.withDefaults()
	if err != nil {
		return nil, err
	}
	c := &Client{config: config, transport: t, consuming: ending.NewGate(),
		declarer: declarer{passive: config.Passive, log: config.Logger, gate: ending.NewGate(), renewals: map[*link.Link]uint64{}},
		senders:  map[*sender.Sender]struct{}{}, consumers: map[*Consumer]struct{}{}}
	if c.publish, err = c.open(ctx, "publish"); err != nil {
		return nil, err
	}
	conn, err := c.publish.Conn(ctx, 0)
	if err != nil {
		c.publish.Close(ctx)
		return nil, fmt.Errorf("reliable: %w", err)
	}
	c.server = topology.ServerOf(conn.Properties)
	if c.queues = topology.Kind(config.Queues); c.queues == topology.Auto {
		if c.queues = c.server.Kind(); c.queues == topology.Classic {
			config.Logger.Warn("the server does not support the quorum queues that are needed; using classic ones, which can lose dead letters and delayed messages when a node fails",
				"product", c.server.Product, "version", c.server.Version)
		}
	}
	return c, nil
}

// open opens a supervised connection for one role: "publish" or "consume".
func (c *Client) open(ctx context.Context, role string) (*link.Link, error) {
	l, err := link.Open(ctx, c.linkConfig(role))
	if err != nil {
		return nil, fmt.Errorf("reliable: %w", err)
	}
	return l, nil
}

func (c *Client) linkConfig(role string) link.Config {
	properties := amqp.NewConnectionProperties()
	properties.SetClientConnectionName(c.config.Name + " (" + role + ")")
	return link.Config{
		Addresses: c.transport.URLs, Dial: c.transport.dial(), Role: role, Logger: c.config.Logger,
		Client:         amqp.Config{Heartbeat: c.config.Heartbeat, Properties: properties, TLSClientConfig: c.transport.TLS},
		ConnectTimeout: c.config.ConnectTimeout, MinPause: c.config.MinPause, MaxPause: c.config.MaxPause,
	}
}

// consumeLink returns the connection for consuming, and the sender on which consumers publish copies.
// The first call opens them.
func (c *Client) consumeLink(ctx context.Context) (*link.Link, *sender.Sender, error) {
	if err := c.consuming.Enter(ctx); err != nil {
		return nil, nil, fmt.Errorf("reliable: connect to consume: %w", err)
	}
	defer c.consuming.Leave()
	c.mu.Lock()
	l, copies, closed := c.consume, c.copies, c.closed
	c.mu.Unlock()
	switch {
	case closed:
		return nil, nil, ErrClosed
	case l != nil:
		return l, copies, nil
	}
	l, err := c.openAgain(ctx, "consume")
	if err != nil {
		return nil, nil, err
	}
	copies = c.senderOf(copyWindow)
	c.mu.Lock()
	if c.closed {
		c.mu.Unlock()
		l.Close(ctx)
		return nil, nil, ErrClosed
	}
	defer c.mu.Unlock()
	c.consume, c.copies = l, copies
	c.startSender(copies)
	return l, copies, nil
}

// openAgain opens another connection to servers to which the client has been connected before. They
// may be unavailable at the moment, so it tries until ctx ends or a server refuses the connection.
func (c *Client) openAgain(ctx context.Context, role string) (*link.Link, error) {
	begun := time.Now()
	for attempt := 0; ; attempt++ {
		if _, err := connection(ctx, c.publish, 0); err != nil { // waits until the server is back, and notices Close
			return nil, fmt.Errorf("reliable: connect to %s: %w", role, err)
		}
		l, err := c.open(ctx, role)
		if err == nil || ctx.Err() != nil || link.RefusedForGood(err, begun) {
			return l, err
		}
		c.config.Logger.Warn("cannot connect", "role", role, "error", err)
		if clock.Sleep(ctx, c.linkConfig(role).Pause(attempt)) != nil {
			return nil, errors.Join(context.Cause(ctx), err)
		}
	}
}

// connection waits for a connection of l newer than epoch; see link.Link.Conn.
func connection(ctx context.Context, l *link.Link, epoch uint64) (*link.Conn, error) {
	conn, err := l.Conn(ctx, epoch)
	if errors.Is(err, link.ErrClosed) {
		err = ErrClosed
	}
	return conn, err
}

// newSender starts a sender, which Close ends.
func (c *Client) newSender(window int) (*sender.Sender, error) {
	l := c.senderOf(window)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return nil, ErrClosed
	}
	c.startSender(l)
	return l, nil
}

// senderOf makes a sender on the connection for publishing.
func (c *Client) senderOf(window int) *sender.Sender {
	return sender.New(sender.Config{Link: c.publish, Window: window, Logger: c.config.Logger, Failure: failure,
		Prepare: func(ctx context.Context, conn *link.Conn) error { return c.declarer.renew(ctx, c.publish, conn) }})
}

// startSender starts a sender. The caller holds c.mu and has checked that the client is not closed.
func (c *Client) startSender(l *sender.Sender) {
	c.senders[l] = struct{}{}
	go l.Run()
}

// endSender waits until all messages are confirmed or have failed, or ctx ends, and then ends the sender.
func (c *Client) endSender(ctx context.Context, l *sender.Sender) error {
	err := l.Close(ctx)
	c.mu.Lock() // not earlier, so that the client's Close waits for it, too
	delete(c.senders, l)
	c.mu.Unlock()
	return err
}

// typeOf returns the type that a queue with type t has in this client.
func (c *Client) typeOf(t QueueType) topology.Kind { return cmp.Or(topology.Kind(t), c.queues) }

// Run waits until ctx ends and then closes the client: consumers finish the messages that they have
// begun, each within its DrainTimeout, and publishers wait for their confirms. Run returns the
// error of Close.
func (c *Client) Run(ctx context.Context) error {
	<-ctx.Done()
	return c.Close(context.WithoutCancel(ctx))
}

// Close ends the client. Consumers take no further messages and finish those that they have, each
// within its DrainTimeout. Publishers wait for their confirms. Then Close closes the connections.
//
// When ctx ends, Close stops waiting and returns within 250 ms, whatever handlers and the broker
// are doing. Unsettled messages then go back to their queues, and unconfirmed publishes fail with
// ErrUnconfirmed. The error says what was cut short. A second call returns nil.
func (c *Client) Close(ctx context.Context) error {
	c.mu.Lock()
	if c.closed {
		c.mu.Unlock()
		return nil
	}
	c.closed = true
	consumers, senders, consume := c.consumers, c.senders, c.consume
	c.consumers, c.senders = nil, nil
	c.mu.Unlock()

	var errs []error
	var wg sync.WaitGroup
	var mu sync.Mutex
	each := func(end func(context.Context) error) {
		wg.Go(func() {
			err := end(ctx)
			mu.Lock()
			errs = append(errs, err)
			mu.Unlock()
		})
	}
	for consumer := range consumers {
		each(consumer.stop)
	}
	wg.Wait() // before the senders, because consumers publish copies on them
	for l := range senders {
		each(l.Close)
	}
	wg.Wait()
	grace, cancel := ending.Outlasting(ctx, ending.Grace)
	defer cancel()
	if consume != nil {
		wg.Go(func() { consume.Close(grace) })
	}
	c.publish.Close(grace)
	wg.Wait()
	return errors.Join(errs...)
}
