package reliable

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/warrenmq/warren/reliable/internal/sender"
)

// These are the ways in which a publish can fail. Test for them with errors.Is. The error is a
// *PublishError, which has the details.
var (
	// ErrUnroutable means that the message was not stored: its exchange does not exist, or no queue
	// is bound for it.
	ErrUnroutable = sender.ErrUnroutable
	// ErrNacked means that the broker refused the message, for example because the queue is full
	// (basic.nack), or because the message is larger than the broker allows.
	ErrNacked = sender.ErrNacked
	// ErrUnconfirmed means that the context ended before the confirm came. The message may or may
	// not be in its queue, unless PublishError.Sent is false. Publish it again with the same id.
	ErrUnconfirmed = sender.ErrUnconfirmed
	// ErrBlocked means that nothing was sent, because the broker accepts no publishes at the moment
	// (connection.blocked): it is low on memory or disk space.
	ErrBlocked = sender.ErrBlocked
	// ErrClosed means that the publisher or client is closed. Nothing was sent, unless
	// PublishError.Sent is true.
	ErrClosed = sender.ErrClosed
)

// PublishError describes a publish that was not confirmed. errors.Is and errors.As find its Kind,
// and also its Cause: context.DeadlineExceeded, or the *amqp.Error with which the broker closed the
// channel.
type PublishError struct {
	Kind          error  // ErrUnroutable, ErrNacked, ErrUnconfirmed, ErrBlocked or ErrClosed
	ID            string // the message id; use it to publish the message again
	Exchange, Key string
	Sent          bool  // the broker may have received the message or a part of it
	Cause         error // nil if Kind says everything
}

func (e *PublishError) Error() string {
	to := fmt.Sprintf("exchange %q with key %q", e.Exchange, e.Key)
	if e.Exchange == "" {
		to = fmt.Sprintf("queue %q", e.Key)
	}
	text := fmt.Sprintf("publish %s to %s: %v", e.ID, to, e.Kind)
	if e.Kind == ErrUnconfirmed && !e.Sent {
		text += " (not sent)"
	}
	if e.Cause != nil {
		text += ": " + e.Cause.Error()
	}
	return text
}

// Unwrap returns the kind and the cause.
func (e *PublishError) Unwrap() []error {
	if e.Cause == nil {
		return []error{e.Kind}
	}
	return []error{e.Kind, e.Cause}
}

// BatchError says which messages of a batch failed. PublishAll returns one. The handler of
// ConsumeBatch can return one to decide about each message separately.
type BatchError struct {
	// Errs has the error of each failed message, by its position in the batch, starting at 0.
	Errs map[int]error
}

func (e *BatchError) Error() string {
	var first []string
	for i := 0; len(first) < min(3, len(e.Errs)); i++ {
		if err := e.Errs[i]; err != nil {
			first = append(first, fmt.Sprintf("message %d: %v", i, err))
		}
	}
	return fmt.Sprintf("%d messages of the batch failed: %s", len(e.Errs), strings.Join(first, "; "))
}

// Unwrap returns the errors of all messages.
func (e *BatchError) Unwrap() []error {
	return slices.Collect(maps.Values(e.Errs))
}
