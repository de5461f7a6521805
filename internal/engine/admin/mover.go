package admin

import (
	"context"
	"fmt"
	"slices"

	"github.com/warrenmq/warren/internal/auth/rights"
	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/message"
	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/engine/queues"
)

// Mover takes chosen messages out of queues and publishes their copies. A caller loses nothing, whatever happens in
// between, if it settles an original only after Outcome has said Accepted about its copy. After an error the Mover still
// works.
type Mover struct {
	s      *session
	copies *copies
}

// NewMover returns a Mover with the rights of a user. Close ends it.
func (a Admin) NewMover(vhost string, user rights.User) (*Mover, error) {
	s, err := open(a.Engine, vhost, user)
	if err != nil {
		return nil, err
	}
	return &Mover{s, newCopies(s)}, nil
}

// Close gives back all messages that are not settled.
func (m *Mover) Close() {
	m.copies.close()
	m.s.close()
}

// Take takes one ready message out of a queue, and returns it as it is stored: without the headers that count its deliveries.
// ok is false if the message is no longer there, or not ready. tag is for Settle and GiveBack.
func (m *Mover) Take(queue string, id status.MessageID) (msg status.Message, tag uint64, ok bool, err error) {
	t := taken{s: m.s, reads: true}
	if ok, err := m.borrow(queue, id, &t); !ok {
		return msg, 0, false, err
	}
	msg, aerr := t.read()
	if aerr != nil {
		return msg, 0, false, aerr
	}
	return msg, t.tag, true, nil
}

// TakeUnread is Take without reading the body, however large it is.
func (m *Mover) TakeUnread(queue string, id status.MessageID) (tag uint64, ok bool, err error) {
	t := taken{s: m.s}
	ok, err = m.borrow(queue, id, &t)
	return t.tag, ok, err
}

func (m *Mover) borrow(queue string, id status.MessageID, to *taken) (bool, error) {
	q, err := m.s.FindQueue(queue)
	if err != nil {
		return false, err
	}
	w := &m.s.Worker
	w.Begin()
	defer w.Finish()
	ok, err := q.Borrow(w, id, to)
	return ok, errorOrNil(err)
}

// errorOrNil keeps a nil *amqp.Error from becoming an error that is not nil.
func errorOrNil(err *amqp.Error) error {
	if err == nil {
		return nil
	}
	return err
}

// Settle removes messages that were taken.
func (m *Mover) Settle(tags ...uint64) error { return errorOrNil(m.s.decide(queues.Ack, tags)) }

// GiveBack returns messages to their places, as if they had not been taken.
func (m *Mover) GiveBack(tags ...uint64) error {
	return errorOrNil(m.s.decide(queues.Undelivered, tags))
}

// Publish publishes a copy; see docs/internals/moving.md. While an alarm is up it waits, until ctx ends. After the next Wait, Outcome
// says what has become of the copy. After an error nothing is published.
func (m *Mover) Publish(ctx context.Context, c status.Move) (number uint64, err error) {
	if alarm := m.s.Alarm(); alarm.Up() {
		m.s.Flush()
		defer context.AfterFunc(ctx, alarm.Wake)()
		if !alarm.Await(blocked{ctx}) {
			return 0, fmt.Errorf("publishers are blocked: %w", ctx.Err())
		}
	}
	p := c.Publication
	move := message.Move{Again: c.Again, NoHeaders: p.Properties.Flags&amqp.FlagHeaders == 0}
	if c.Shown != nil {
		move.Shows, move.Exchange, move.Key = true, c.Shown.Exchange, c.Shown.Key
	}
	if move.NoHeaders {
		p.Properties.Headers = nil
	}
	p.Properties.Flags |= amqp.FlagHeaders
	p.Properties.Headers = slices.Clone(p.Properties.Headers).Set(message.MoveHeader, move.Table())
	number, aerr := m.copies.publish(p)
	return number, errorOrNil(aerr)
}

// blocked is a Mover as the alarm sees it.
type blocked struct{ ctx context.Context }

func (b blocked) Ending() bool { return b.ctx.Err() != nil }
func (blocked) Gone() bool     { return false }
func (blocked) Blocked(string) {}
func (blocked) Unblocked()     {}

// Wait waits until all publishes have their results.
func (m *Mover) Wait(ctx context.Context) error {
	if m.copies.wait(ctx) != nil {
		return amqp.ConnectionError(amqp.InternalError, "the messages were not confirmed in time")
	}
	return nil
}

// Outcome returns the result of a publish. It is called after Wait, once for each.
func (m *Mover) Outcome(number uint64) status.Result { return m.copies.outcome(number) }
