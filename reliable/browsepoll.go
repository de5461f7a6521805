package reliable

import (
	"context"
	"maps"
	"slices"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/internal/client/mover"
	"github.com/warrenmq/warren/reliable/internal/ending"
	"github.com/warrenmq/warren/reliable/internal/link"
)

// outlastsConsumers reports whether the queue is certain not to be auto-delete. Such a queue would go,
// with all its messages, when the walk cancels its consumer.
func outlastsConsumers(ctx context.Context, conn *link.Conn, queue string) bool {
	var is, known bool
	err := ending.Await(ctx, func() error {
		is, known = mover.AutoDeletes(conn.Channel, queue)
		return nil
	}, nil)
	return err == nil && known && !is
}

// poll takes the messages with basic.get, which costs a round trip for each.
func (w *walk) poll(ctx context.Context) error {
	for last := time.Now(); w.taken < w.most; {
		var raw amqp.Delivery
		var there bool
		err := ending.Await(ctx, func() (err error) {
			raw, there, err = w.ch.Get(w.queue, false)
			return err
		}, nil)
		if err != nil {
			return err
		}
		if there {
			if more, err := w.look(ctx, &raw); err != nil || !more {
				return err
			}
			last = time.Now()
			continue
		}
		switch messages, err := w.left(ctx); {
		case err != nil || messages == 0:
			return err
		case time.Since(last) > scanStuck:
			return errStuck
		}
		if err := ending.SleepUntil(ctx, time.Now().Add(scanIdle)); err != nil {
			return err
		}
	}
	return nil
}

// giveBackPolled returns all messages. RabbitMQ's quorum queues keep the order of polled messages only
// if each has arrived before the next one is sent.
func (w *walk) giveBackPolled(ctx context.Context) {
	ctx, cancel := ending.Outlasting(ctx, scanGoodbye)
	defer cancel()
	for _, tag := range slices.Sorted(maps.Keys(w.open)) {
		if w.ch.Nack(tag, false, true) != nil {
			return
		}
		if _, err := w.left(ctx); err != nil {
			break
		}
	}
	_ = w.ch.Nack(0, true, true) // the rest, if there was no time, and a message that came too late
}
