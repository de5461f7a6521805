package reliable

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"strconv"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/reliable/internal/ending"
	"github.com/warrenmq/warren/reliable/internal/headers"
	"github.com/warrenmq/warren/reliable/internal/sender"
)

// ErrNoAnswer means that a request was sent and no answer came before the context ended or the
// connection was lost. The request may have been handled.
var ErrNoAnswer = errors.New("no answer")

// AnswerError is the error that the handler of Answer has returned for a request.
type AnswerError struct{ Text string }

func (e *AnswerError) Error() string { return "the request was answered with an error: " + e.Text }

const answerErrorHeader = "wrn-answer-error"

// Requester sends requests and receives the answers of Answer, or of any other program that publishes
// its answer to the request's reply_to with the same correlation id. Answers come directly over the
// connection (direct reply-to), so there is no queue to clean up.
type Requester[Req, Resp any] struct {
	client *Client
	route  Route
	kind   string
	inbox  *inbox
}

// NewRequester declares the exchange or queue that the route needs, and returns a requester. ctx only
// bounds how long that takes.
func NewRequester[Req, Resp any](ctx context.Context, c *Client, to Route) (*Requester[Req, Resp], error) {
	if err := to.validate(c.queues, c.server); err != nil {
		return nil, err
	}
	if err := c.declarer.declare(ctx, c.publish, to.topology(c)); err != nil {
		return nil, err
	}
	return &Requester[Req, Resp]{c, to, reflect.TypeFor[Req]().Name(), &inbox{connect: c.declarer.renewed(c.publish), opening: ending.NewGate()}}, nil
}

// Request sends v and waits for the answer until ctx ends. If ctx has a deadline, the request expires
// then, so that nobody handles it later. It is sent once, and is not persistent.
//
// The error is a *PublishError if no queue has taken the request, an *AnswerError if its handler has
// failed, and ErrNoAnswer if no answer has come.
func (r *Requester[Req, Resp]) Request(ctx context.Context, v Req, options ...PublishOption) (answer Resp, err error) {
	m, err := r.message(ctx, v, options)
	if err != nil {
		return answer, err
	}
	in, err := r.inbox.open(ctx)
	if err != nil {
		return answer, fmt.Errorf("reliable: request: %w", err)
	}
	if in.conn.Blocked() {
		return answer, failure(m, ErrBlocked, false, nil)
	}
	id := m.Publishing.CorrelationId
	defer in.forget(id)
	came, err := in.send(ctx, m.Exchange, m.Key, m.Publishing)
	if err == nil {
		select {
		case d := <-came:
			if d != nil {
				return r.read(m, d)
			}
			err = errors.New("the connection was lost")
		case <-ctx.Done():
			err = context.Cause(ctx)
		}
	}
	return answer, fmt.Errorf("reliable: request %s: %w: %w", id, ErrNoAnswer, err)
}

func (r *Requester[Req, Resp]) read(m *sender.Message, d *reply) (answer Resp, err error) {
	if d.returned {
		return answer, failure(m, ErrUnroutable, true, nil)
	}
	if text, failed := d.Headers[answerErrorHeader].(string); failed {
		return answer, &AnswerError{text}
	}
	err = decode(r.client.config.Codec, d.ContentType, d.Body, &answer)
	return answer, err
}

// message makes the message of a request.
func (r *Requester[Req, Resp]) message(ctx context.Context, v Req, options []PublishOption) (*sender.Message, error) {
	body, contentType, err := encode(r.client.config.Codec, v)
	if err != nil {
		return nil, err
	}
	now := r.client.config.Clock.Now()
	o := outgoing{key: r.route.key, message: amqp.Publishing{ContentType: contentType, Timestamp: now, Type: r.kind, Body: body}}
	for _, option := range options {
		option(&o)
	}
	if o.delay != 0 || !o.at.IsZero() || o.hasKey && r.route.queue != nil {
		return nil, errors.New("reliable: a request has no delay, and no key if it goes to a queue")
	}
	if o.message.MessageId == "" {
		o.message.MessageId = r.client.ids.New(now)
	}
	o.message.CorrelationId, o.message.ReplyTo = r.client.ids.New(now), directReplyTo
	if deadline, ok := ctx.Deadline(); ok {
		o.message.Expiration = strconv.FormatInt(max(time.Until(deadline).Milliseconds(), 1), 10)
	}
	return &sender.Message{Exchange: r.route.exchange.Name, Key: o.key, Publishing: o.message}, headers.Check(o.key, &o.message)
}

// Answer consumes requests, and answers each with what handle returns. An error is also an answer, which
// the requester gets as an *AnswerError, and the request is done. If handle wraps the error in RetryAfter,
// Drop or another decision, or returns Snooze, that is carried out instead, as in Consume.
func Answer[Req, Resp any](ctx context.Context, c *Client, from Queue, handle func(ctx context.Context, m *Message[Req]) (Resp, error), options ...ConsumeOption) (*Consumer, error) {
	if handle == nil {
		return nil, errors.New("reliable: Answer wants a handler, not nil")
	}
	return Consume(ctx, c, from, func(ctx context.Context, m *Message[Req]) error {
		v, err := handle(ctx, m)
		if decided := (*decision)(nil); m.ReplyTo == "" || errors.As(err, &decided) {
			return err
		}
		return c.answer(ctx, m.Delivery, v, err)
	}, options...)
}

// answer publishes the answer to a request. It is no error if the requester has gone.
func (c *Client) answer(ctx context.Context, to *Delivery, v any, failed error) error {
	m := sender.Message{Key: to.ReplyTo, Publishing: amqp.Publishing{CorrelationId: to.CorrelationID, Timestamp: c.config.Clock.Now()}}
	if failed != nil {
		m.Publishing.Headers = amqp.Table{answerErrorHeader: failed.Error()}
	} else if body, contentType, err := encode(c.config.Codec, v); err != nil {
		m.Publishing.Headers = amqp.Table{answerErrorHeader: err.Error()}
	} else {
		m.Publishing.Body, m.Publishing.ContentType = body, contentType
	}
	c.mu.Lock()
	copies := c.copies
	c.mu.Unlock()
	err := copies.Publish(ctx, &m)
	if errors.Is(err, ErrUnroutable) {
		c.config.Logger.Info("an answer comes too late: the requester has gone", "queue", to.Queue, "id", to.ID)
		return nil
	}
	return err
}
