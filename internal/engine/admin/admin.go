package admin

import (
	"context"

	"github.com/warrenmq/warren/internal/auth/rights"
	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/core/topology"
	"github.com/warrenmq/warren/internal/engine"
	"github.com/warrenmq/warren/internal/engine/queues"
)

// Admin carries out single requests.
type Admin struct{ *engine.Engine }

// as runs f in a session of the user.
func (a Admin) as(vhost string, user rights.User, f func(*session) *amqp.Error) error {
	s, err := open(a.Engine, vhost, user)
	if err != nil {
		return err
	}
	defer s.close()
	if err := f(s); err != nil {
		return err
	}
	return nil
}

// GetMessages polls at most count messages of a queue, and calls each with every one of them until that returns false.
// Meanwhile the messages are unacked. At the end, what decides what happens to all of them. After an error they are
// as they were.
func (a Admin) GetMessages(vhost, queue string, user rights.User, count int, what status.Disposal, each func(status.Message) bool) error {
	return a.as(vhost, user, func(s *session) *amqp.Error {
		for range count {
			m, ok, err := s.get(queue)
			if err != nil {
				return err
			}
			if !ok || !each(m) {
				break
			}
		}
		decision := queues.Discard
		switch what {
		case status.Take:
			decision = queues.Ack
		case status.PutBack:
			decision = queues.Requeue
		case status.PutBackFailed:
			decision = queues.Fail
		}
		return s.decide(decision, s.tags())
	})
}

// PublishMessage publishes a message and waits until it is confirmed, but no longer than ctx lasts. It reports whether
// the message was routed to a queue and none has refused it. During an alarm it fails.
func (a Admin) PublishMessage(ctx context.Context, vhost string, user rights.User, p status.Publication) (routed bool, err error) {
	err = a.as(vhost, user, func(s *session) *amqp.Error {
		if alarm := s.Alarm(); alarm.Up() {
			return amqp.ConnectionError(amqp.ResourceError, "publishers are blocked: %s", alarm.Reason())
		}
		out := newCopies(s)
		defer out.close()
		number, err := out.publish(p)
		if err != nil {
			return err
		}
		if out.wait(ctx) != nil {
			return amqp.ConnectionError(amqp.InternalError, "the message was not confirmed in time")
		}
		result := out.outcome(number)
		routed = result == status.Accepted || result == status.Duplicate
		return nil
	})
	return routed, err
}

// PurgeQueue drops the ready messages of a queue.
func (a Admin) PurgeQueue(vhost, queue string, user rights.User) error {
	return a.as(vhost, user, func(s *session) *amqp.Error {
		_, err := s.PurgeQueue(queue)
		return err
	})
}

// DeclareQueue declares a queue, which must not be exclusive.
func (a Admin) DeclareQueue(vhost string, user rights.User, q topology.DeclareQueue) error {
	return a.as(vhost, user, func(s *session) *amqp.Error {
		_, err := s.DeclareQueue(q)
		return err
	})
}

// DeleteQueue deletes a queue.
func (a Admin) DeleteQueue(vhost string, user rights.User, name string, ifUnused, ifEmpty bool) error {
	return a.as(vhost, user, func(s *session) *amqp.Error { return s.DeleteQueue(name, ifUnused, ifEmpty, func(uint32) {}) })
}

// DeclareExchange declares an exchange.
func (a Admin) DeclareExchange(vhost string, user rights.User, x topology.DeclareExchange) error {
	return a.as(vhost, user, func(s *session) *amqp.Error { return s.DeclareExchange(x) })
}

// DeleteExchange deletes an exchange.
func (a Admin) DeleteExchange(vhost string, user rights.User, name string, ifUnused bool) error {
	return a.as(vhost, user, func(s *session) *amqp.Error { return s.DeleteExchange(name, ifUnused) })
}

// Bind adds a binding.
func (a Admin) Bind(vhost string, user rights.User, b topology.Binding) error {
	return a.as(vhost, user, func(s *session) *amqp.Error { return s.Bind(b) })
}

// Unbind removes a binding.
func (a Admin) Unbind(vhost string, user rights.User, b topology.Binding) error {
	return a.as(vhost, user, func(s *session) *amqp.Error { return s.Unbind(b) })
}
