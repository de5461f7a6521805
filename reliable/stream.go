package reliable

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/reliable/internal/headers"
	"github.com/warrenmq/warren/reliable/internal/sender"
	"github.com/warrenmq/warren/reliable/internal/streamread"
	"github.com/warrenmq/warren/reliable/internal/topology"
)

// Stream is a durable queue that keeps its messages after they have been read. Publish to it with
// ToStream, and read it with ReadStream as often as you like.
type Stream struct {
	// Name has at most 255 bytes, and cannot begin with "amq.".
	Name string
	// Bind are bindings to exchanges.
	Bind []Bind
	// Arguments are further arguments, such as x-max-length-bytes and x-max-age, which say when old
	// messages are deleted. Without them the stream keeps everything.
	Arguments amqp.Table
	// Existing means that somebody else declares the stream.
	Existing bool
}

// ToStream publishes to a stream. The publisher declares it.
func ToStream(s Stream) Route { return Route{key: s.Name, stream: &s} }

func (s *Stream) validate() error {
	if s.Name == "" || len(s.Name) > topology.MaxShortString {
		return fmt.Errorf("reliable: the stream's name has %d bytes, it has to have 1 to %d", len(s.Name), topology.MaxShortString)
	}
	return nil
}

func (s *Stream) topology() (t topology.Topology) {
	if s.Existing {
		return t
	}
	args := amqp.Table{}
	maps.Copy(args, s.Arguments)
	args["x-queue-type"] = "stream"
	t.Queues = append(t.Queues, topology.QueueSpec{Name: s.Name, Durable: true, Arguments: args})
	for _, b := range s.Bind {
		if b.Exchange.Kind != "" {
			t.AddExchange(b.Exchange.Name, b.Exchange.Kind, b.Exchange.Arguments)
		}
		t.Bindings = append(t.Bindings, topology.BindingSpec{Source: b.Exchange.Name, Destination: s.Name, DestinationType: "queue", RoutingKey: b.Key, Arguments: b.Arguments})
	}
	return t
}

// StreamOption says which part of a stream is read.
type StreamOption func(*streamread.Config)

// FromOffset begins at an offset, or at the oldest message if that offset has been deleted. To continue
// after a restart, pass the offset of the last message that you have handled, plus one.
func FromOffset(n int64) StreamOption { return func(c *streamread.Config) { c.From = n } }

// FromTime begins with the messages that arrived at t. Some that arrived shortly before can come, too.
func FromTime(t time.Time) StreamOption { return func(c *streamread.Config) { c.From = t } }

// FromNow begins with the next message that is published.
func FromNow() StreamOption { return func(c *streamread.Config) { c.From = "next" } }

// UntilOffset ends before the message with offset n. With FilterValues, reading ends at the first message
// behind n that matches.
func UntilOffset(n int64) StreamOption { return func(c *streamread.Config) { c.Until = n } }

// UntilQuiet ends when no message has arrived for d. Use it to read what is there.
func UntilQuiet(d time.Duration) StreamOption { return func(c *streamread.Config) { c.Quiet = d } }

// FilterValues selects the messages whose header x-stream-filter-value has one of the values. The broker
// skips parts of the stream in which there are none.
func FilterValues(values ...string) StreamOption {
	return func(c *streamread.Config) { c.Filter = values }
}

// ReadStream reads the messages of a stream in order, each once. Delivery.Offset is a message's position.
// Without options it begins at the oldest message, and goes on with new ones until you leave the loop.
// Reading removes nothing, and continues by itself after a lost connection.
//
//	for m, err := range reliable.ReadStream[Order](ctx, client, audit, reliable.FromOffset(next)) {
//		if err != nil {
//			return err
//		}
//		next = m.Offset + 1
//	}
//
// The loop ends after an error without a message: ctx has ended, the client was closed, or the broker has
// refused. If only the body of a message cannot be decoded, the error comes with the message, and the loop
// can continue.
func ReadStream[T any](ctx context.Context, c *Client, from Stream, options ...StreamOption) iter.Seq2[*Message[T], error] {
	return func(yield func(*Message[T], error) bool) {
		for d, err := range c.read(ctx, from, options) {
			if err != nil {
				yield(nil, err)
				return
			}
			m := &Message[T]{Delivery: newDelivery(from.Name, &d.Delivery)}
			m.Offset = d.Offset
			if !yield(m, decode(c.config.Codec, d.ContentType, d.Body, &m.Body)) {
				return
			}
		}
	}
}

// read declares the stream and yields its messages.
func (c *Client) read(ctx context.Context, from Stream, options []StreamOption) iter.Seq2[*streamread.Message, error] {
	return func(yield func(*streamread.Message, error) bool) {
		config := streamread.Config{Queue: from.Name, From: "first", Until: -1}
		for _, option := range options {
			option(&config)
		}
		err := c.prepareToRead(ctx, from, &config)
		if err == nil {
			for m, failed := range streamread.All(ctx, config) {
				if err = failed; err == nil && !yield(m, nil) {
					return
				}
			}
		}
		if err != nil {
			yield(nil, fmt.Errorf("reliable: read stream %q: %w", from.Name, err))
		}
	}
}

func (c *Client) prepareToRead(ctx context.Context, from Stream, config *streamread.Config) error {
	if err := from.validate(); err != nil {
		return err
	}
	if err := c.declarer.declare(ctx, c.publish, from.topology()); err != nil {
		return err
	}
	l, _, err := c.consumeLink(ctx)
	config.Connect = c.declarer.renewed(l)
	return err
}

// ReplayStream publishes copies of a stream's messages to a queue or exchange, in order. It returns how many
// were confirmed, and the offset behind the last of them, or 0 if there is none. Without UntilOffset or
// UntilQuiet it goes on until ctx ends.
//
// After an error, continue with FromOffset(next). Up to 1000 further messages may have been copied already.
func ReplayStream(ctx context.Context, c *Client, from Stream, to Route, options ...StreamOption) (copied int, next int64, err error) {
	p, err := NewPublisher[[]byte](ctx, c, to)
	if err != nil {
		return 0, 0, err
	}
	done, err := streamread.Copy(ctx, c.read(ctx, from, options), p.sender, func(m *streamread.Message) *sender.Message {
		return &sender.Message{Exchange: to.exchange.Name, Key: to.key, Publishing: headers.Copy(&m.Delivery, m.Exchange, m.RoutingKey)}
	}, failure)
	return done.Messages, done.Next, errors.Join(err, p.Close(ctx))
}
