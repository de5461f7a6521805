package reliable

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"reflect"
	"sync/atomic"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/reliable/internal/ending"
	"github.com/warrenmq/warren/reliable/internal/headers"
	"github.com/warrenmq/warren/reliable/internal/sender"
)

// Publisher publishes values of one type to one Route. Its messages are persistent, mandatory and
// confirmed, and have an id. If T is []byte or string, the value is the body. The client's codec
// encodes all other types.
//
// Messages from one goroutine reach the broker in the order of its calls. After a reconnect, some
// of them can arrive a second time.
type Publisher[T any] struct {
	client *Client
	sender *sender.Sender
	route  Route
	kind   string // the type of messages
	key    func(T) string

	network ending.Gate // guards delays
	delays  bool        // the delay network has been declared

	warned atomic.Bool // warnOfPriority has been called
}

// defaultWindow is how many unconfirmed messages a publisher can have by default.
const defaultWindow = 1000

// maxWindow bounds the memory of a publisher, and what it sends again after a reconnect.
const maxWindow = 65535

type publisherConfig struct {
	window int
	kind   *string
	key    any // func(T) string
}

// describe returns the type of messages of T, and the function for their keys, which may be nil.
func describe[T any](c publisherConfig, user string) (kind string, key func(T) string, err error) {
	t := reflect.TypeFor[T]()
	key, ok := c.key.(func(T) string)
	if !ok && c.key != nil {
		return "", nil, fmt.Errorf("reliable: KeyFunc has a %T, a %s of %v needs a func(%v) string", c.key, user, t, t)
	}
	return *cmp.Or(c.kind, new(t.Name())), key, nil
}

// PublisherOption configures a Publisher. It applies to all of its messages.
type PublisherOption func(*publisherConfig)

// Window sets how many messages can be unconfirmed at a time, from 1 to 65535. The default is 1000.
// When the window is full, further publishes wait.
func Window(n int) PublisherOption { return func(c *publisherConfig) { c.window = n } }

// KeyFunc computes the routing key of each message from its value. T must be the publisher's type.
func KeyFunc[T any](key func(T) string) PublisherOption {
	return func(c *publisherConfig) { c.key = key }
}

// MessageType sets the type of all messages. See Type.
func MessageType(name string) PublisherOption { return func(c *publisherConfig) { c.kind = &name } }

// NewPublisher declares the exchange or queue that the route needs, and returns a publisher. ctx
// only bounds how long that takes. Closing the client also closes the publisher.
func NewPublisher[T any](ctx context.Context, c *Client, to Route, options ...PublisherOption) (*Publisher[T], error) {
	config := publisherConfig{window: defaultWindow}
	for _, o := range options {
		o(&config)
	}
	kind, key, err := describe[T](config, "publisher")
	if err != nil {
		return nil, err
	}
	p := &Publisher[T]{client: c, route: to, network: ending.NewGate(), kind: kind, key: key}
	if config.window < 1 || config.window > maxWindow {
		return nil, fmt.Errorf("reliable: Window is %d, it has to be 1 to %d", config.window, maxWindow)
	}
	if err := to.validate(c.queues, c.server); err != nil {
		return nil, err
	}
	if err := c.declarer.declare(ctx, c.publish, to.topology(c)); err != nil {
		return nil, err
	}
	p.sender, err = c.newSender(config.window)
	return p, err
}

// Publish publishes v and waits until the broker has confirmed it or ctx ends. It returns nil if
// the broker has the message in at least one queue. If v cannot be encoded, or an option is
// invalid, the error says so and nothing is sent. Every other outcome is a *PublishError.
//
// If ctx has no deadline, Publish waits for as long as the broker is away or blocks publishers.
func (p *Publisher[T]) Publish(ctx context.Context, v T, options ...PublishOption) error {
	r, err := p.prepare(ctx, v, options)
	if err != nil {
		return err
	}
	return p.sender.Publish(ctx, &r.m)
}

// PublishAsync publishes v without waiting for the confirm. It only waits for room in the window,
// until ctx ends. The message is sent even if you ignore the Receipt, but only the Receipt tells
// you the outcome.
func (p *Publisher[T]) PublishAsync(ctx context.Context, v T, options ...PublishOption) (*Receipt, error) {
	r, err := p.prepare(ctx, v, options)
	if err != nil {
		return nil, err
	}
	if err := p.sender.Submit(ctx, &r.m); err != nil {
		return nil, err
	}
	return r, nil
}

// PublishAll publishes values one after the other without waiting for each confirm. It returns when
// the outcome of all of them is known, or ctx ends. If any failed, the error is a *BatchError with
// their positions. The options apply to every message, so do not use ID.
func (p *Publisher[T]) PublishAll(ctx context.Context, values iter.Seq[T], options ...PublishOption) error {
	failed := map[int]error{}
	type position struct {
		at int
		r  *Receipt
	}
	var open []position
	settle := func(n int) {
		for _, o := range open[:n] {
			if err := o.r.Wait(ctx); err != nil {
				failed[o.at] = err
			}
		}
		open = open[:copy(open, open[n:])]
	}
	i := 0
	for v := range values {
		if len(open) == 2*p.sender.Window() { // at most half of them are unconfirmed
			settle(p.sender.Window())
		}
		if r, err := p.PublishAsync(ctx, v, options...); err != nil {
			failed[i] = err
		} else {
			open = append(open, position{i, r})
		}
		i++
	}
	settle(len(open))
	if len(failed) > 0 {
		return &BatchError{Errs: failed}
	}
	return nil
}

// Close waits until all messages are confirmed or have failed, or ctx ends, and then ends the
// publisher. The error says how many messages were left unconfirmed.
func (p *Publisher[T]) Close(ctx context.Context) error { return p.client.endSender(ctx, p.sender) }

// prepare makes the message for v.
func (p *Publisher[T]) prepare(ctx context.Context, v T, options []PublishOption) (*Receipt, error) {
	body, contentType, err := encode(p.client.config.Codec, v)
	if err != nil {
		return nil, err
	}
	now := p.client.config.Clock.Now()
	r := &Receipt{sender.Message{Exchange: p.route.exchange.Name, Key: p.route.key, Publishing: amqp.Publishing{
		ContentType: contentType, DeliveryMode: amqp.Persistent, Timestamp: now, Type: p.kind, Body: body,
	}}}
	m := &r.m
	if p.key != nil {
		m.Key = p.key(v)
	}
	meant := Publishing{Exchange: m.Exchange}
	var delay time.Duration
	if len(options) > 0 {
		if delay, err = p.apply(ctx, m, options, now); err != nil {
			return nil, err
		}
	}
	if m.Publishing.MessageId == "" {
		m.Publishing.MessageId = p.client.ids.New(now)
	}
	if err := headers.Check(m.Key, &m.Publishing); err != nil {
		return nil, err
	}
	if meant.Key, meant.Delay = m.Key, delay; delay > 0 {
		meant.Key = p.route.key // m.Key is the route through the delay network
	}
	meant.Destination = p.route.destination(meant.Key)
	p.client.observe(ctx, m, meant)
	return r, nil
}

// apply applies the options to the message.
func (p *Publisher[T]) apply(ctx context.Context, m *sender.Message, options []PublishOption, now time.Time) (delay time.Duration, err error) {
	o := outgoing{message: m.Publishing, key: m.Key}
	for _, option := range options {
		option(&o)
	}
	m.Publishing, m.Key = o.message, o.key
	if !o.at.IsZero() {
		o.delay = o.at.Sub(now)
	}
	if o.message.Priority > 0 {
		p.warnOfPriority()
	}
	switch q := p.route.queue; {
	case o.hasKey && p.route.exchange.Name == "":
		return 0, errors.New("reliable: Key is for ToExchange: the routing key of a message to a queue is always the queue's name")
	case o.delay <= 0:
		return 0, nil
	case q == nil:
		return 0, errors.New("reliable: After and At only work with ToQueue, because a delayed message needs a target queue")
	case o.delay > MaxDelay:
		return 0, fmt.Errorf("reliable: the delay of %v is too long, at most %v are possible", o.delay, MaxDelay)
	default:
		if err := p.needNetwork(ctx); err != nil {
			return 0, err
		}
		m.Exchange, m.Key = p.client.networkOf(p.client.typeOf(q.Type)).Send(&m.Publishing, o.delay, q.Name)
		return o.delay, nil
	}
}

// warnOfPriority logs once that the queue ignores priorities. This is not an error: the consumer
// still sees the priority, and another server, or a later version, may honour it.
func (p *Publisher[T]) warnOfPriority() {
	q := p.route.queue
	if q == nil || p.warned.Swap(true) {
		return
	}
	if reason := q.plan().IgnoresPriority(p.client.typeOf(q.Type), p.client.server); reason != "" {
		p.client.config.Logger.Warn("messages are published with a Priority, which has no effect on their order", "queue", q.Name, "because", reason)
	}
}

// needNetwork declares the delay network before the first delayed message.
func (p *Publisher[T]) needNetwork(ctx context.Context) error {
	if err := p.network.Enter(ctx); err != nil {
		return fmt.Errorf("reliable: declare: %w", err)
	}
	defer p.network.Leave()
	if p.delays {
		return nil
	}
	t, err := p.client.Topology(*p.route.queue)
	if err != nil {
		return err
	}
	if err := p.client.Declare(ctx, t); err != nil {
		return err
	}
	p.delays = true
	return nil
}
