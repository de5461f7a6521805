package reliable

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/internal/core/deadletter"
	"github.com/warrenmq/warren/reliable/internal/ending"
	"github.com/warrenmq/warren/reliable/internal/letter"
	"github.com/warrenmq/warren/reliable/internal/link"
)

// ack removes the message from its queue. Do not call it after the visitor's finish.
func (h *held) ack() error {
	if err := h.walk.ch.Ack(h.tag, false); err != nil {
		return err
	}
	if delete(h.walk.open, h.tag); h.tag > h.walk.before {
		h.walk.held--
	}
	return nil
}

// lost reports whether the message is back in its queue, because the channel has ended.
func (h *held) lost() bool { return h.walk.ch.IsClosed() }

// openTags are the delivery tags of messages that are taken and not settled.
type openTags map[uint64]bool

// last returns the highest tag up to most, or 0 if there is none.
func (o openTags) last(most uint64) (last uint64) {
	for tag := range o {
		if tag <= most {
			last = max(last, tag)
		}
	}
	return last
}

// browse takes the messages that are in the queue now, shows them to v one after the other, and
// finally gives back those that v has not acknowledged. All messages stay taken until then, so none
// is delivered twice. If it returns nil, the server has got all acknowledgements.
//
// AMQP has no other way to look at a queue. What must hold: a consumer has at most scanBatch messages
// at a time. A walk ends even if others keep publishing. Messages are given back in their order, if
// the server allows that. A queue that deletes itself after its last consumer gets none. Everything,
// also held.ack, runs in the caller's goroutine.
func (d *DeadLetters) browse(ctx context.Context, conn *link.Conn, v visitor) (err error) {
	server := d.client.server
	ch, q, err := openBrowsing(ctx, conn, d.queue)
	if err != nil {
		return err
	}
	w := &walk{queue: d.queue, ch: ch, expected: q.Messages, most: q.Messages + scanSlack, visitor: v, open: openTags{},
		seen: map[deadletter.Identity]bool{}, toTheEnd: d.toTheEnd, pastReturned: server.ReturnsBehindReturned()}
	defer func() {
		time.Sleep(server.SettleTime())
		if ch.IsClosed() {
			err = cmp.Or(err, error(amqp.ErrClosed))
		}
		err = cmp.Or(err, bounded(ctx, ch.Close))
	}()
	if server.CountsExactly() {
		w.most = q.Messages
	}
	giveBack, take := w.giveBack, w.consume
	if w.most == 0 || !d.ours && !outlastsConsumers(ctx, conn, d.queue) {
		giveBack, take = w.giveBackPolled, w.poll
	}
	defer func() {
		back := w.expected - w.taken + len(w.open)
		if giveBack(ctx); server.SettleTime() > 0 {
			w.awaitReady(ctx, back)
		}
	}()
	defer v.finish(ctx)
	return take(ctx)
}

// awaitReady waits until the queue has n ready messages, or gets no nearer to that. A channel of RabbitMQ
// holds back what it cannot pass to a quorum queue at once, and drops that when it is closed. These
// messages would count as failed deliveries.
func (w *walk) awaitReady(ctx context.Context, n int) {
	ctx, cancel := ending.Outlasting(ctx, 2*scanPatience)
	defer cancel()
	for most, last := -1, time.Now(); time.Since(last) < scanPatience; {
		ready, err := w.left(ctx)
		if err != nil || ready >= n || ending.SleepUntil(ctx, time.Now().Add(scanIdle)) != nil {
			return
		}
		if ready > most {
			most, last = ready, time.Now()
		}
	}
}

// consume takes the messages with one consumer after the other.
func (w *walk) consume(ctx context.Context) error {
	for n := 1; ; n++ {
		tag := fmt.Sprintf("scan-%d", n)
		more, err := w.batch(ctx, tag)
		cerr := bounded(ctx, func() error { return w.ch.Cancel(tag, false) }) // cancel first, or the consumer would get the messages again that are given back
		w.ends = append(w.ends, w.newest)
		if err = cmp.Or(err, cerr); err != nil || !more {
			return err
		}
	}
}

// openBrowsing opens a channel for looking at the queue.
func openBrowsing(ctx context.Context, conn *link.Conn, queue string) (ch *amqp.Channel, q amqp.Queue, err error) {
	err = ending.Await(ctx, func() (err error) {
		if ch, err = conn.Channel(); err != nil {
			return err
		}
		if q, err = ch.QueueDeclarePassive(queue, true, false, false, false, nil); err == nil {
			err = ch.Qos(scanBatch, 0, false)
		}
		if err != nil {
			go ch.Close() // returns an error if the server has already closed it
		}
		return err
	}, func() { ch.Close() })
	if err != nil {
		return nil, amqp.Queue{}, err
	}
	return ch, q, nil
}

// bounded calls f and waits for it until ctx ends, and a little longer. It is for cleaning up,
// which also has to happen after ctx has ended.
func bounded(ctx context.Context, f func() error) error {
	ctx, cancel := ending.Outlasting(ctx, scanGoodbye)
	defer cancel()
	return ending.Await(ctx, f, nil)
}

// giveBack returns all messages. To keep their order, it returns everything that one consumer has
// at once, and starts with the oldest consumer. If that fails, all messages return when the channel
// is closed.
func (w *walk) giveBack(ctx context.Context) {
	ctx, cancel := ending.Outlasting(ctx, scanGoodbye)
	defer cancel()
	for _, end := range w.ends[:max(0, len(w.ends)-1)] {
		if tag := w.open.last(end); tag > 0 {
			if w.ch.Nack(tag, true, true) != nil {
				return
			}
			maps.DeleteFunc(w.open, func(open uint64, _ bool) bool { return open <= tag })
			_, _ = w.left(ctx) // RabbitMQ mixes up what is given back faster than its queue takes it
		}
	}
	_ = w.ch.Nack(0, true, true) // includes messages that were delivered and not looked at
}

// walk is one pass through a queue. It takes messages with one consumer after the other. RabbitMQ
// returns the messages of a consumer in their order, but not messages that were fetched one by one.
type walk struct {
	queue    string
	ch       *amqp.Channel
	expected int // number of messages that the queue reported
	most     int // how many to look at
	taken    int
	visitor  visitor
	open     openTags
	newest   uint64   // the latest delivery tag
	before   uint64   // the latest delivery tag before the current consumer
	held     int      // how many open messages the current consumer has
	ends     []uint64 // the last delivery tag of each consumer
	seen     map[deadletter.Identity]bool
	// When the visitor has enough, the walk may have to go on to keep the queue's order: to the end, or
	// past the messages that have been given back before.
	enough, toTheEnd, pastReturned bool
}

const (
	// scanBatch is how many messages a consumer has at a time, which bounds the memory for them.
	scanBatch = 500
	// scanSlack is how many more messages than reported a walk looks at. The reported number may be
	// too low, but without a bound the walk might never end while others publish.
	scanSlack = 10_000
	// scanIdle is how long no message has to arrive before the walk asks the queue whether it is
	// empty.
	scanIdle = 20 * time.Millisecond
	// scanPatience is how long a walk waits for messages that the queue reported at the beginning
	// and no longer has.
	scanPatience = 2 * time.Second
	// scanStuck is how long a walk waits for messages that the queue still has.
	scanStuck = 20 * time.Second
	// scanGoodbye is how long a walk can take, after its context has ended, to give messages back
	// in order.
	scanGoodbye = time.Second
)

// errStuck means that the queue has messages but does not deliver them.
var errStuck = errors.New("the queue has messages but does not deliver them: another consumer is the single active one, or the server is stuck")

// batch takes as many messages as one consumer can have. It returns false if the queue is empty, or
// if the visitor wants no more.
func (w *walk) batch(ctx context.Context, tag string) (more bool, err error) {
	var deliveries <-chan amqp.Delivery
	err = ending.Await(ctx, func() (err error) {
		deliveries, err = w.ch.ConsumeWithContext(context.Background(), w.queue, tag, false, false, false, false, nil)
		return err
	}, nil) // the channel is closed in any case
	if err != nil {
		return false, err
	}
	last := time.Now()
	w.before, w.held = w.newest, 0
	idle := time.NewTimer(scanIdle)
	defer idle.Stop()
	for w.held < scanBatch {
		var raw amqp.Delivery
		var there bool
		select {
		case raw, there = <-deliveries:
			if !there {
				return false, link.ErrCancelled
			}
		case <-idle.C:
			messages, err := w.left(ctx)
			waited := time.Since(last)
			switch {
			case err != nil:
				return false, err
			case messages > 0 && waited > scanStuck:
				return false, errStuck
			case messages == 0 && (w.taken >= w.expected || waited > scanPatience):
				return false, nil
			}
			idle.Reset(scanIdle) // the remaining messages are on their way, or other consumers have them
			continue
		case <-ctx.Done():
			return false, context.Cause(ctx)
		}
		last = time.Now()
		idle.Reset(scanIdle)
		if more, err := w.look(ctx, &raw); err != nil || !more {
			return false, err
		}
	}
	return true, nil
}

// left asks how many messages are ready in the queue.
func (w *walk) left(ctx context.Context) (messages int, err error) {
	var q amqp.Queue
	err = ending.Await(ctx, func() (err error) {
		q, err = w.ch.QueueDeclarePassive(w.queue, true, false, false, false, nil)
		return err
	}, nil)
	if err != nil {
		return 0, err
	}
	return q.Messages, nil
}

// look shows a message to the visitor, as a dead letter.
func (w *walk) look(ctx context.Context, raw *amqp.Delivery) (more bool, err error) {
	w.open[raw.DeliveryTag] = true
	w.newest = raw.DeliveryTag
	w.taken++
	w.held++
	if !w.enough {
		l, odd := letter.Read(w.queue, raw)
		h := &held{DeadLetter: deadLetterOf(&l), odd: odd, walk: w, tag: raw.DeliveryTag}
		if same, ok := l.Identity(); ok {
			h.same, h.Duplicate = same, w.seen[same]
			w.seen[same] = true
		}
		more, err = w.visitor.look(ctx, h)
		w.enough = !more
	}
	_, returned := raw.Headers["x-acquired-count"]
	return (more || w.toTheEnd || w.pastReturned && returned) && w.taken < w.most, err
}
