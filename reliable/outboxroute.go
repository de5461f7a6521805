package reliable

import (
	"errors"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/reliable/internal/headers"
	"github.com/warrenmq/warren/reliable/internal/topology"
	"github.com/warrenmq/warren/reliable/internal/uid"
	"github.com/warrenmq/warren/reliable/outbox"
)

// OutboxRoute turns values of one type into messages for an outbox, as a Publisher turns them into
// messages for the broker. It needs no connection, so a program can write to its outbox while the
// broker is unavailable. Its methods may be called from any goroutine.
type OutboxRoute[T any] struct {
	route Route
	codec Codec
	kind  string // the type of messages
	key   func(T) string
	ids   uid.Generator
}

// NewOutboxRoute returns an OutboxRoute. A nil codec means JSON. The options can be KeyFunc and
// MessageType. Window is an error here, because the relay decides how many messages are unconfirmed
// at a time (outbox.RelayOptions.Batch).
//
// An OutboxRoute declares nothing. Give the same Route to NewOutboxPublisher, which declares its
// exchange or queue.
func NewOutboxRoute[T any](to Route, codec Codec, options ...PublisherOption) (*OutboxRoute[T], error) {
	var config publisherConfig
	for _, o := range options {
		o(&config)
	}
	if config.window != 0 {
		return nil, errors.New("reliable: Window is for NewPublisher: for an outbox use Batch of outbox.RelayOptions")
	}
	if codec == nil {
		codec = JSON{}
	}
	kind, key, err := describe[T](config, "route")
	if err != nil {
		return nil, err
	}
	r := &OutboxRoute[T]{route: to, codec: codec, kind: kind, key: key}
	return r, to.validate(topology.Auto, topology.Server{})
}

// Message makes a message of v, which you then pass to the outbox's Add. Its ID is a new UUID,
// unless the option ID sets one. After and At set DeliverAt. A delayed message waits in the outbox,
// so the delay can have any length, on any route. To publish messages in order, set Key of the
// returned message.
func (r *OutboxRoute[T]) Message(v T, options ...PublishOption) (outbox.Message, error) {
	body, contentType, err := encode(r.codec, v)
	if err != nil {
		return outbox.Message{}, err
	}
	now := time.Now()
	o := outgoing{message: amqp.Publishing{ContentType: contentType, Type: r.kind, Body: body}, key: r.route.key}
	if r.key != nil {
		o.key = r.key(v)
	}
	for _, option := range options {
		option(&o)
	}
	if o.hasKey && r.route.queue != nil {
		return outbox.Message{}, errors.New("reliable: Key is for ToExchange: the routing key of a message to a queue is always the queue's name")
	}
	if o.message.MessageId == "" {
		o.message.MessageId = r.ids.New(now)
	}
	if err := headers.Check(o.key, &o.message); err != nil {
		return outbox.Message{}, err
	}
	deliverAt := o.at
	if deliverAt.IsZero() && o.delay > 0 {
		deliverAt = now.Add(o.delay)
	}
	m := o.message
	return outbox.Message{
		ID: m.MessageId, Exchange: r.route.exchange.Name, RoutingKey: o.key, Headers: m.Headers, Body: m.Body, DeliverAt: deliverAt,
		Properties: outbox.Properties{ContentType: m.ContentType, ContentEncoding: m.ContentEncoding, CorrelationID: m.CorrelationId,
			ReplyTo: m.ReplyTo, Expiration: m.Expiration, Type: m.Type, AppID: m.AppId, Priority: m.Priority},
	}, nil
}
