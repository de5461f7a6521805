package reliable

import (
	"context"
	"errors"
	"sync"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/reliable/internal/headers"
	"github.com/warrenmq/warren/reliable/internal/sender"
	"github.com/warrenmq/warren/reliable/internal/topology"
	"github.com/warrenmq/warren/reliable/outbox"
)

// OutboxPublisher publishes the messages that an outbox.Relay reads from the outbox. Like those of
// a Publisher, they are persistent, mandatory and confirmed. Messages that the broker cannot route
// or refuses stay in the outbox.
type OutboxPublisher struct {
	client *Client
	sender *sender.Sender
	routes *[]Route // declared before the first message; a pointer, so that the struct stays comparable

	declaring sync.Mutex
	declared  bool
}

var _ outbox.Publisher = (*OutboxPublisher)(nil)

// NewOutboxPublisher returns a publisher for one relay. Before the first message, it declares what
// the routes need, as NewPublisher does, so pass the routes of all OutboxRoutes in the program.
// Other exchanges and queues that messages name must exist; until they do, those messages stay in
// the outbox. Closing the client also closes the publisher, so stop the relay first.
func NewOutboxPublisher(c *Client, routes ...Route) (*OutboxPublisher, error) {
	for _, r := range routes {
		if err := r.validate(c.queues, c.server); err != nil {
			return nil, err
		}
	}
	l, err := c.newSender(defaultWindow)
	if err != nil {
		return nil, err
	}
	return &OutboxPublisher{client: c, sender: l, routes: &routes}, nil
}

// declare declares what the routes need, once. After an error, the next message tries again.
func (p *OutboxPublisher) declare(ctx context.Context) error {
	p.declaring.Lock()
	defer p.declaring.Unlock()
	if p.declared || len(*p.routes) == 0 {
		return nil
	}
	var t topology.Topology
	for _, r := range *p.routes {
		t.Add(r.topology(p.client))
	}
	if err := p.client.declarer.declare(ctx, p.client.publish, t); err != nil {
		return err
	}
	p.declared = true
	return nil
}

// Publish implements outbox.Publisher. If the context of wait ends before the confirm, this client
// does not send the message again; the relay does. Otherwise the message could arrive after others
// that the relay publishes next.
func (p *OutboxPublisher) Publish(ctx context.Context, m outbox.Message) (wait func(context.Context) error, err error) {
	if err := p.declare(ctx); err != nil {
		return nil, err
	}
	table, _ := tableOf(m.Headers).(amqp.Table)
	r := &sender.Message{Exchange: m.Exchange, Key: m.RoutingKey, Publishing: amqp.Publishing{
		MessageId: m.ID, DeliveryMode: amqp.Persistent, Timestamp: p.client.config.Clock.Now(), Body: m.Body, Headers: table,
		ContentType: m.Properties.ContentType, ContentEncoding: m.Properties.ContentEncoding,
		CorrelationId: m.Properties.CorrelationID, ReplyTo: m.Properties.ReplyTo, Expiration: m.Properties.Expiration,
		Type: m.Properties.Type, AppId: m.Properties.AppID, Priority: m.Properties.Priority,
	}}
	if m.ID == "" {
		return nil, errors.New("reliable: a message of the outbox has no id")
	}
	p.client.observe(ctx, r, Publishing{Exchange: m.Exchange, Key: m.RoutingKey, Destination: looseDestination(m.Exchange, m.RoutingKey)})
	if err := headers.Check(r.Key, &r.Publishing); err != nil {
		return nil, err
	}
	if err := p.sender.Submit(ctx, r); err != nil {
		return nil, err
	}
	return func(ctx context.Context) error { return p.sender.Await(ctx, r) }, nil
}

// tableOf converts maps to amqp.Table, at all levels.
func tableOf(v any) any {
	switch v := v.(type) {
	case map[string]any:
		if v == nil {
			return amqp.Table(nil)
		}
		t := make(amqp.Table, len(v))
		for name, value := range v {
			t[name] = tableOf(value)
		}
		return t
	case []any:
		list := make([]any, len(v))
		for i := range v {
			list[i] = tableOf(v[i])
		}
		return list
	}
	return v
}
