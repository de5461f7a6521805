package migrate

import (
	"context"
	"errors"
	"fmt"
	"math"
	"sync/atomic"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/internal/client/mover"
	"github.com/warrenmq/warren/internal/platform/clock"
)

const (
	// window is the maximum number of messages that are on their way between the brokers. For large messages it
	// is less.
	window = 500
	// idle is the time without a message after which the source is asked whether it has any left. It is also the
	// pause between two questions for room at the target.
	idle = 250 * time.Millisecond
	// takenAfter is how long a queue may have messages without delivering any. After that, another consumer
	// probably has them.
	takenAfter = 20 * time.Second
	// closeWithin is how long the target may take to end a connection. During an alarm it does not answer.
	closeWithin = 5 * time.Second
	// moveHeader is WarrenMQ's extension for moves. As an argument, it lets a consumer take delayed messages.
	moveHeader = "x-warren-move"
	// delayLeftHeader is where a WarrenMQ says how many milliseconds a delayed message still has to wait.
	delayLeftHeader = "x-warren-delay-left"
)

// Unlimited stands for no limit in a Room.
const Unlimited = math.MaxInt64

// Room is how much more a queue takes before it drops a message. Bytes are those of the bodies.
type Room struct{ Messages, Bytes int64 }

// Queue moves one queue. It may be the one in which an exchange delays messages, if both brokers are mover.Extended.
type Queue struct {
	Name   string
	Source *amqp.Connection
	// Target connects to the other broker. Move closes what it returns.
	Target func() (*amqp.Connection, error)
	// AutoDelete: the source would delete the queue, with all its messages, when a consumer leaves it.
	AutoDelete bool
	// Routes are those of the target. They are not used if that is mover.Extended.
	Routes *Routes
	// Room measures the target's queue. It is nil if that has no limit, or refuses what is too much.
	Room func(context.Context) (Room, error)
	// Follow: wait for more messages, and for room, until the context ends.
	Follow bool
	// Patience is how long the target may be full or away.
	Patience time.Duration
	// Waits is told when the target has taken nothing for a second, once for each such time.
	Waits func(why error)
}

// Result counts the messages of one queue. It may be read while Move runs.
type Result struct {
	mover.Progress
	// StandIn: copies have gone through the exchange that StandIn names.
	StandIn atomic.Bool
}

var (
	// ErrTaken is returned if the source has messages but does not deliver them.
	ErrTaken = errors.New("the source has messages but delivers none: the queue is paused, or another consumer is the single active one or holds their keys")
	// ErrNoRoom is returned if the target's queue has reached a limit at which it drops messages.
	ErrNoRoom = errors.New("the target's queue is full, and would drop messages to take more")
)

// Move moves the messages in order, until none is ready. When ctx ends, it finishes the messages that are on their
// way. The others stay at the source, so Move can simply be called again.
func (q *Queue) Move(ctx context.Context, r *Result) error {
	m := &move{Queue: q, result: r}
	defer m.hangUp()
	if _, err := m.connect(ctx); err != nil {
		return err
	}
	for flowed := time.Now(); ctx.Err() == nil; {
		before := r.Moved.Load()
		if err := m.fill(ctx); !errors.Is(err, ErrNoRoom) {
			return err
		}
		if r.Moved.Load() > before {
			flowed, m.told = time.Now(), false
		}
		if done, err := m.idle(0); done || err != nil { // there was just enough room
			return err
		}
		if err := m.stalled(ErrNoRoom, time.Since(flowed)); err != nil {
			return err
		}
		_ = clock.Sleep(ctx, idle)
	}
	return nil
}

// move is the part of a Queue that exists while it is moved.
type move struct {
	*Queue
	result  *Result
	target  *amqp.Connection
	room    Room
	needs   int64 // the bytes of the message for which there was no room
	standIn bool  // it has been declared
	told    bool  // Waits knows of the present stall
	// emptyAt is when the source was last seen empty. A message that arrives after a long pause is not stuck.
	emptyAt time.Time
}

// fill moves messages until the source has none, or the room that the target has now is used up.
func (m *move) fill(ctx context.Context) (err error) {
	m.room = Room{Unlimited, Unlimited}
	if m.Room != nil {
		if m.room, err = m.Room(ctx); err != nil && ctx.Err() == nil {
			return fmt.Errorf("at the target: %w", err)
		}
	}
	if ctx.Err() != nil {
		return nil
	}
	if m.room.Messages == 0 || m.room.Bytes < m.needs {
		return ErrNoRoom
	}
	p := mover.Pipe{
		Source: m.Source, Queue: m.Name, ConsumerTag: "warren-migrate", Poll: m.AutoDelete, Window: window, Most: m.room.Messages,
		Target: m.connect, Copy: func(d *amqp.Delivery) (mover.Copy, error) { return m.copy(ctx, d) },
		Stalled: m.stalled, Idle: m.idle, IdleEvery: idle, Progress: &m.result.Progress,
	}
	if _, delays := DelayingExchange(m.Name); delays {
		p.Arguments = amqp.Table{moveHeader: true}
	}
	if err := p.Run(ctx); err != nil || m.room.Messages > 0 {
		return err
	}
	return ErrNoRoom
}

func (m *move) connect(context.Context) (*amqp.Connection, error) {
	if m.target == nil || m.target.IsClosed() {
		conn, err := m.Target()
		if err != nil {
			return nil, err
		}
		m.target = conn
	}
	return m.target, nil
}

func (m *move) hangUp() {
	if m.target != nil {
		_ = m.target.CloseDeadline(time.Now().Add(closeWithin)) // it may be lost already
	}
}

// copy decides which way a message takes.
func (m *move) copy(ctx context.Context, d *amqp.Delivery) (mover.Copy, error) {
	if m.needs = int64(len(d.Body)); m.needs > m.room.Bytes {
		return mover.Copy{}, ErrNoRoom
	}
	m.room, m.needs = Room{m.room.Messages - 1, m.room.Bytes - m.needs}, 0
	seen := mover.Route{Exchange: d.Exchange, Key: d.RoutingKey}
	c := mover.Copy{To: seen, Seen: &seen, Again: true, Message: mover.Message(d)}
	exchange, delayed := DelayingExchange(m.Name)
	switch {
	case delayed:
		left, ok := d.Headers[delayLeftHeader].(int64)
		if !ok || !mover.Extended(m.target) {
			return c, errors.New("one of the brokers cannot hand over the rest of a delay")
		}
		delete(c.Message.Headers, delayLeftHeader)
		if earlier, _ := d.Headers[moveHeader].(amqp.Table); earlier["exchange"] != nil { // it waits as an earlier move has sent it
			seen.Exchange, _ = earlier["exchange"].(string)
			seen.Key, _ = earlier["routing-key"].(string)
		}
		c.To.Exchange, c.Delay = exchange, time.Duration(left)*time.Millisecond
	case mover.Extended(m.target):
		c.To = mover.Route{Key: m.Name}
	case !m.Routes.onlyTo(m.Name, d):
		c.To.Exchange = StandIn(m.Name)
		return c, m.needStandIn(ctx)
	}
	return c, nil
}

func (m *move) needStandIn(ctx context.Context) error {
	if m.standIn {
		return nil
	}
	target := m.target
	defer context.AfterFunc(ctx, func() { _ = target.CloseDeadline(time.Now().Add(closeWithin)) })() // a blocked broker does not answer
	if err := declareStandIn(target, m.Name); err != nil {
		return fmt.Errorf("at the target: %w", err)
	}
	m.standIn = true
	m.result.StandIn.Store(true)
	return nil
}

// stalled decides whether to go on waiting for the target.
func (m *move) stalled(why error, since time.Duration) error {
	if why == nil {
		m.told = false
		return nil
	}
	if e, ok := errors.AsType[*mover.NotStoredError](why); ok && e.Result != mover.Unknown && !errors.Is(why, mover.ErrFull) {
		return why // waiting does not bring back a queue or a permission
	}
	// To give up on a slow target would leave the copies that it has not confirmed yet on both brokers.
	if since >= m.Patience && !m.Follow && !errors.Is(why, mover.ErrSlow) {
		return why
	}
	if since >= time.Second && !m.told {
		m.told = true
		m.Waits(why)
	}
	return nil
}

// idle decides whether the queue is empty.
func (m *move) idle(since time.Duration) (done bool, err error) {
	left, err := Ready(m.Source, m.Name)
	if err != nil {
		return false, fmt.Errorf("at the source: %w", err)
	}
	if left == 0 {
		m.emptyAt = time.Now()
	} else if since > takenAfter && time.Since(m.emptyAt) > takenAfter {
		return false, ErrTaken
	}
	return left == 0 && !m.Follow, nil
}

// Ready returns how many ready messages a queue has. The queue counts as used, so it expires later.
func Ready(conn *amqp.Connection, queue string) (int, error) {
	ch, err := conn.Channel()
	if err != nil {
		return 0, err
	}
	defer ch.Close()
	q, err := ch.QueueDeclarePassive(queue, true, false, false, false, nil)
	return q.Messages, err
}
