package sender

import (
	"context"
	"sync"
	"sync/atomic"

	amqp "github.com/rabbitmq/amqp091-go"
)

// Message is a message to publish. Its creator sets the exported fields, and does not change them
// after passing the message to a sender. A message can only be published once.
type Message struct {
	Exchange, Key string
	Publishing    amqp.Publishing
	Observed      func(error) // called once with the outcome; can be nil
	// Copy means that the message is somebody else's, whose id may be missing or not unique.
	Copy bool

	mu      sync.Mutex
	done    chan struct{} // made by the first call of Done
	settled bool
	err     error // the outcome, once settled

	confirm   *amqp.DeferredConfirmation // of the latest attempt
	tries     int                        // number of attempts to write it; guarded by the sender's mutex
	abandoned atomic.Bool                // its publisher no longer waits, so it is not sent again
}

// Done returns a channel that is closed when the outcome is known.
func (m *Message) Done() <-chan struct{} {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.done == nil {
		m.done = make(chan struct{})
		if m.settled {
			close(m.done)
		}
	}
	return m.done
}

// Outcome returns the outcome if it is known: nil if the message is in a queue, and otherwise an
// error from Config.Failure.
func (m *Message) Outcome() (settled bool, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.settled, m.err
}

// resolve sets the outcome. It is called once.
func (m *Message) resolve(err error) {
	if m.Observed != nil {
		m.Observed(err)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.settled, m.err = true, err
	if m.done != nil {
		close(m.done)
	}
}

// Wait waits for the outcome and returns it. If ctx ends first, it returns ErrUnconfirmed, wrapped
// by failure. The message is still being published then.
func (m *Message) Wait(ctx context.Context, failure Failure) error {
	if settled, err := m.Outcome(); settled {
		return err
	}
	select {
	case <-m.Done():
	case <-ctx.Done():
		if settled, _ := m.Outcome(); !settled { // otherwise the outcome came at the same time
			return failure(m, ErrUnconfirmed, true, context.Cause(ctx))
		}
	}
	_, err := m.Outcome()
	return err
}
