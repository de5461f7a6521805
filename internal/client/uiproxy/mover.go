package uiproxy

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	client "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/internal/client/mover"
	"github.com/warrenmq/warren/internal/core/status"
)

// jobMover is a desk.Mover over AMQP. It works for one job, on one goroutine.
type jobMover struct {
	account *account
	vhost   string
	hold    *hold
	taken   map[uint64]*held

	// Copies go over a connection of their own. A broker with an alarm stops reading from a publisher, and
	// the held messages could then be neither acknowledged nor given back. Both are nil until the first copy.
	conn     *client.Connection
	target   *mover.Target
	room     *room           // nil at a broker that refuses a copy for which it has no room
	copies   []mover.Copy    // of the current batch; Wait publishes them
	outcomes []mover.Outcome // of the latest Wait
}

// notPublished is the number of a copy for which its target has no room.
const notPublished = math.MaxUint64

var errConnectionLost = errors.New("the connection to RabbitMQ was lost: what is not done is in the queue again")

// Take implements desk.Mover.
func (m *jobMover) Take(queue string, id status.MessageID) (msg status.Message, tag uint64, ok bool, err error) {
	if m.hold == nil {
		m.hold = m.account.holdOf(m.vhost, queue) // the job has filled it when it chose its messages
	}
	if m.hold == nil || m.hold.channel.IsClosed() {
		return msg, 0, false, errConnectionLost
	}
	it, ok := m.hold.take(id)
	if !ok {
		return msg, 0, false, nil
	}
	m.taken[it.tag] = it
	return status.Message{Exchange: it.exchange, Key: it.key, Redelivered: it.returned, Properties: it.properties, Body: it.body}, it.tag, true, nil
}

// TakeUnread implements desk.Mover.
func (m *jobMover) TakeUnread(queue string, id status.MessageID) (tag uint64, ok bool, err error) {
	_, tag, ok, err = m.Take(queue, id)
	return tag, ok, err
}

// Publish implements desk.Mover.
func (m *jobMover) Publish(ctx context.Context, c status.Move) (number uint64, err error) {
	if m.target == nil {
		if m.conn, err = mover.Dial(m.account.login(m.vhost)); err != nil {
			return 0, err
		}
		if m.target = mover.NewTarget(m.conn); !mover.Extended(m.conn) {
			m.room = &room{account: m.account, vhost: m.vhost, reaches: map[mover.Route][]*limited{}, queues: map[string]*limited{}}
		}
	}
	to := mover.Route{Exchange: c.Exchange, Key: c.Key}
	if m.room != nil {
		switch full, err := m.room.take(ctx, to, len(c.Body)); {
		case err != nil:
			return 0, err
		case full != "" && to.Exchange != "":
			return 0, fmt.Errorf("the exchange may lead to the queue %q, which is full and would drop messages: choose a queue as the target", full)
		case full != "":
			return notPublished, nil
		}
	}
	m.copies = append(m.copies, mover.Copy{To: to, Seen: (*mover.Route)(c.Shown), Again: c.Again,
		Message: publishing(c.Properties, c.Body)})
	return uint64(len(m.copies) - 1), nil
}

// Wait implements desk.Mover. It fails if an answer is missing, or if the broker does not allow a publish at all.
func (m *jobMover) Wait(ctx context.Context) error {
	if m.room != nil {
		m.room.endBatch()
	}
	if len(m.copies) == 0 {
		return nil
	}
	m.outcomes, m.copies = m.target.Publish(ctx, m.copies), nil
	for _, o := range m.outcomes {
		if _, closed := errors.AsType[*client.Error](o.Err); closed || o.Result == mover.Unknown {
			return o.Err
		}
	}
	return nil
}

// Outcome implements desk.Mover.
func (m *jobMover) Outcome(number uint64) status.Result {
	if number == notPublished {
		return status.Refused
	}
	switch m.outcomes[number].Result {
	case mover.Stored:
		return status.Accepted
	case mover.Unroutable:
		return status.Unroutable
	case mover.Duplicate:
		return status.Duplicate
	}
	return status.Refused
}

func (m *jobMover) chosen(tags []uint64) (list []*held) {
	for _, tag := range tags {
		if it := m.taken[tag]; it != nil {
			list = append(list, it)
			delete(m.taken, tag)
		}
	}
	return list
}

// Settle implements desk.Mover.
func (m *jobMover) Settle(tags ...uint64) error {
	if len(tags) > 0 && m.hold.settle(m.chosen(tags)) != nil {
		return errConnectionLost
	}
	return nil
}

// GiveBack implements desk.Mover.
func (m *jobMover) GiveBack(tags ...uint64) error {
	if len(tags) > 0 {
		m.hold.giveBack(m.chosen(tags))
	}
	return nil
}

// closeWithin is how long a connection that only publishes may take to close.
const closeWithin = time.Second

// Close implements desk.Mover.
func (m *jobMover) Close() {
	for _, it := range m.taken {
		m.hold.giveBack([]*held{it})
	}
	if m.conn != nil {
		_ = m.conn.CloseDeadline(time.Now().Add(closeWithin)) // all that matters has been confirmed
	}
}
