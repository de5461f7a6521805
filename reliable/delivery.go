package reliable

import (
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/internal/client/mover"
	"github.com/warrenmq/warren/reliable/internal/headers"
)

// These are the reasons why this package makes a message a dead letter. The server has its own:
// "rejected", "expired", "maxlen" and "delivery_limit".
const (
	ReasonPermanent  = "permanent"  // its handler returned Permanent, or Classify decided so
	ReasonAttempts   = "attempts"   // MaxAttempts attempts have failed
	ReasonUnreadable = "unreadable" // the consumer cannot decode its body
	ReasonNoHandler  = "no-handler" // the Mux has no handler for its type
	ReasonNoID       = "no-id"      // it has no id, which Idempotent and InTx need
)

// Delivery is a message that a consumer has received.
type Delivery struct {
	// ID is the message id. It is empty if the publisher set none.
	ID string
	// Type is the message type that the publisher set.
	Type string
	// Exchange and Key are those with which the message was first published, even if it comes from
	// a retry.
	Exchange, Key string
	// Queue is the queue from which the message was consumed.
	Queue string
	// Attempt is 1 the first time, and grows by one with each failure. Snooze, Pause, a stopping
	// consumer and deliveries that were lost with their connection do not count.
	Attempt int
	// Generation is how often the message was redriven from the dead letters.
	Generation int
	// Redelivered means that the broker has delivered this copy before.
	Redelivered bool
	// Offset is the message's position if Queue is a stream, see ReadStream.
	Offset int64
	// Published is the publisher's timestamp, in whole seconds. It is zero if there is none.
	Published time.Time
	// FirstFailed is when the first attempt failed. It is zero if none has failed.
	FirstFailed time.Time
	// LastError is the text of the previous attempt's error.
	LastError string

	ContentType   string
	CorrelationID string
	ReplyTo       string
	Priority      uint8
	// Headers are all headers of the message. Do not change them.
	Headers amqp.Table
	// Raw is the undecoded body.
	Raw []byte

	message *amqp.Delivery
	exact   any // the value of mover.ExactHeader, which handlers do not see
}

// Message is a Delivery with its decoded body.
type Message[T any] struct {
	Body T
	*Delivery
}

// newDelivery makes a Delivery of d, which the caller no longer uses.
func newDelivery(queue string, d *amqp.Delivery) *Delivery {
	m := &Delivery{
		ID: d.MessageId, Type: d.Type, Exchange: d.Exchange, Key: d.RoutingKey, Queue: queue, Attempt: 1, Redelivered: d.Redelivered,
		Published: d.Timestamp, ContentType: d.ContentType, CorrelationID: d.CorrelationId, ReplyTo: d.ReplyTo, Priority: d.Priority,
		Headers: d.Headers, Raw: d.Body, message: d,
	}
	if len(d.Headers) > 0 {
		if m.exact = d.Headers[mover.ExactHeader]; m.exact != nil {
			delete(d.Headers, mover.ExactHeader)
		}
		m.readHeaders()
	}
	return m
}

func (m *Delivery) readHeaders() {
	p := headers.Read(m.Headers, headers.Progress{Attempt: m.Attempt, Generation: m.Generation, Exchange: m.Exchange, Key: m.Key}, m.Queue)
	m.Attempt, m.Generation, m.Exchange, m.Key = p.Attempt, p.Generation, p.Exchange, p.Key
	m.LastError, m.FirstFailed = p.LastError, p.FirstFailed
}

// copyOf returns a message with the same id, body and properties as d, to be published in its
// place. Its expiration and CC depend on its way, so they are left to the caller.
func copyOf(d *Delivery) amqp.Publishing {
	m := headers.Copy(d.message, d.Exchange, d.Key)
	m.DeliveryMode, m.UserId = d.message.DeliveryMode, d.message.UserId
	if d.exact != nil {
		m.Headers[mover.ExactHeader] = d.exact
	}
	return m
}

// recordFailure writes the error of an attempt into the headers of a copy.
func recordFailure(h amqp.Table, d *Delivery, err error, now time.Time) {
	headers.RecordFailure(h, d.Attempt, d.FirstFailed, err, now)
}
