package reliable

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/internal/core/deadletter"
	"github.com/warrenmq/warren/reliable/internal/letter"
)

// DeadLetter is a message that could not be handled.
type DeadLetter struct {
	ID   string
	Type string
	// Queue is the work queue from which the message comes. It is empty if that is unknown.
	Queue string
	// Exchange and Key are those with which the message was first published.
	Exchange, Key string
	// Reason is why the message is a dead letter: one of the Reason constants, or the server's
	// reason ("rejected", "expired", "maxlen" or "delivery_limit").
	Reason string
	// Error is the error of the last attempt. It is empty if the server made the message a dead
	// letter.
	Error      string
	Attempts   int // number of attempts; 0 if only the server knows
	Generation int // how often the message was redriven before
	History    []FailedAttempt
	// Duplicate means that the same message, with the same id, route, properties, headers, body and
	// attempt, is also further ahead in the queue. That happens if a connection was lost before the dead letter was
	// confirmed, so that it was sent again. Redrive sends only one of them.
	Duplicate bool

	Published, FirstFailed, Died time.Time // zero if unknown

	ContentType, ContentEncoding string
	CorrelationID, ReplyTo       string
	AppID                        string
	Priority                     uint8
	Transient                    bool // its delivery mode is not persistent
	// Expiration and UserID are the properties that the message has in its dead-letter queue. It loses
	// its expiration when it dies.
	Expiration, UserID string
	// Headers are the headers that the publisher set.
	Headers amqp.Table
	Body    []byte

	rest unlisted
}

// ReasonNoQueue is the reason of a message whose work queue did not exist.
const ReasonNoQueue = "no-queue"

// FailedAttempt is one of the last attempts of a dead letter.
type FailedAttempt struct {
	Number int
	At     time.Time
	Error  string // the first 256 bytes of the error
}

// Filter selects dead letters. All fields that are set must match, so the zero Filter selects all
// dead letters.
type Filter struct {
	IDs           []string // the message has one of these ids
	Reason        string
	Queue         string // the work queue
	Type          string
	ErrorContains string
	MinAttempts   int
	// DiedAfter and DiedBefore bound the time of death or, if that is unknown, of publishing. A dead
	// letter without either matches neither.
	DiedAfter  time.Time
	DiedBefore time.Time
	Match      func(*DeadLetter) bool
}

// Matches reports whether the filter selects a dead letter, such as one of ReadDeadLetters.
func (f *Filter) Matches(d *DeadLetter) bool {
	rule := deadletter.Filter{IDs: f.IDs, Reason: f.Reason, Queue: f.Queue, Type: f.Type, ErrorContains: f.ErrorContains,
		MinAttempts: f.MinAttempts, Until: f.DiedBefore}
	if !f.DiedAfter.IsZero() {
		rule.Since = f.DiedAfter.Add(time.Nanosecond)
	}
	return rule.Matches(d.withoutHeaders()) && (f.Match == nil || f.Match(d))
}

// DeadLetters is a queue of dead letters. Client.DeadLetters returns one.
type DeadLetters struct {
	client   *Client
	queue    string
	without  bool          // a queue that does not exist counts as empty
	ours     bool          // this package declares the queue
	warn     *func(string) // a pointer, so that the struct stays comparable
	toTheEnd bool
}

// DeadLetters returns the dead letters of a work queue.
func (c *Client) DeadLetters(of Queue) *DeadLetters {
	return &DeadLetters{client: c, queue: of.DeadLetterQueue(), ours: !c.config.Passive}
}

// DeadLettersIn returns the dead letters in any queue, even one that this package has not declared.
func (c *Client) DeadLettersIn(queue string) *DeadLetters {
	return &DeadLetters{client: c, queue: queue}
}

// Lost returns the messages whose work queue did not exist when they should have been moved to it,
// for example after a delay. It is empty as long as no queue has been declared.
func (c *Client) Lost() *DeadLetters {
	return &DeadLetters{client: c, queue: c.networkOf(c.queues).Lost(), without: true, ours: !c.config.Passive}
}

// Name returns the name of the dead-letter queue.
func (d *DeadLetters) Name() string { return d.queue }

// OnWarning returns the same dead letters with a function for the warnings of Redrive and Import,
// which otherwise go to the client's logger. A warning says what a message will not keep at this
// broker. It comes before the first such message is sent, also in a dry run, and only once.
func (d *DeadLetters) OnWarning(warn func(text string)) *DeadLetters {
	with := *d
	with.warn = &warn
	return &with
}

// ToTheEnd returns the same dead letters, whose methods take the rest of the queue when they have
// what they need, and only then give all back. That keeps the order of a queue which puts what it gets
// back at its end; see Scan.
func (d *DeadLetters) ToTheEnd() *DeadLetters {
	with := *d
	with.toTheEnd = true
	return &with
}

// held is a dead letter that was taken from its queue and has not been given back yet.
type held struct {
	DeadLetter
	odd  letter.Odd
	same deadletter.Identity // zero if it has no id
	walk *walk
	tag  uint64
}

// visitor looks at dead letters. finish is called once, after the last call of look, even
// after an error. The walk ends if look returns an error, or more is false.
type visitor interface {
	look(ctx context.Context, h *held) (more bool, err error)
	finish(ctx context.Context)
}

// visit passes each message that is in the queue now to v, one after the other. At the end it gives
// back those that v has not removed.
func (d *DeadLetters) visit(ctx context.Context, v visitor) error {
	l, _, err := d.client.consumeLink(ctx)
	if err != nil {
		return err
	}
	conn, err := l.Conn(ctx, 0)
	if err != nil {
		return fmt.Errorf("reliable: dead letters in %q: %w", d.queue, err)
	}
	err = d.browse(ctx, conn, v)
	if refused, ok := errors.AsType[*amqp.Error](err); ok && refused.Code == amqp.NotFound && d.without {
		return nil
	}
	if err != nil {
		return fmt.Errorf("reliable: dead letters in %q: %w", d.queue, err)
	}
	return nil
}

// Scan returns the dead letters that the filter selects, oldest first, and leaves them in their
// queue. While it runs, nobody else can get them. Afterwards they are marked as redelivered. If
// there is an error, it comes last, with a zero DeadLetter.
//
// RabbitMQ before 4.3 counts a scan towards a queue's delivery limit; WarrenMQ and later versions
// of RabbitMQ do not. The dead-letter queues of this package have no limit.
//
// Before 4.3, quorum queues of RabbitMQ without a delivery limit put messages that are given back at
// their end. A scan of all messages keeps the order. After a scan that stops early, the first
// messages can be behind the others, unless you use ToTheEnd.
func (d *DeadLetters) Scan(ctx context.Context, f Filter) iter.Seq2[DeadLetter, error] {
	return func(yield func(DeadLetter, error) bool) {
		s := &scan{filter: f, yield: yield}
		if err := d.visit(ctx, s); err != nil && !s.stopped {
			yield(DeadLetter{}, err)
		}
	}
}

// scan is the visitor of Scan.
type scan struct {
	filter  Filter
	yield   func(DeadLetter, error) bool
	stopped bool
}

func (s *scan) look(_ context.Context, h *held) (bool, error) {
	if s.filter.Matches(&h.DeadLetter) && !s.yield(h.DeadLetter, nil) {
		s.stopped = true
	}
	return !s.stopped, nil
}

func (s *scan) finish(context.Context) {}

// errNoOrigin means that the work queue of a dead letter is unknown.
var errNoOrigin = errors.New("it does not say which queue it comes from: set RedriveOptions.To")
