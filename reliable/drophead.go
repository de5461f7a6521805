package reliable

import (
	"context"
	"errors"
	"fmt"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/internal/client/mover"
	"github.com/warrenmq/warren/reliable/internal/ending"
)

// A full queue with x-overflow drop-head confirms a copy, and drops its oldest message for it. A broker
// with the extension for moves refuses the copy instead. At others, only the queue's length shows it, and
// only if nobody consumes. So copies go to such a queue one by one, and the first that does not make it
// longer is the last.

// errDropsHead stops a Redrive or an Import.
var errDropsHead = errors.New("seems to be full, and to drop its oldest message for each new one; make room, and run this again")

// growthPatience is longer than the 5 seconds after which RabbitMQ counts the messages of a stream again.
const growthPatience = 7 * time.Second

// idleLength returns the length of the queue to which a copy goes, if that shows whether it has room.
func (t *letterTarget) idleLength(ctx context.Context, to mover.Route) (length int, telling bool) {
	if t.extended || to.Exchange != "" || t.untelling[to.Key] {
		return 0, false
	}
	var q amqp.Queue
	ch := t.asking
	t.asking = nil // after an error it is closed, or still in use
	err := ending.Await(ctx, func() (err error) {
		if ch == nil {
			if ch, err = t.conn.Channel(); err != nil {
				return err
			}
		}
		q, err = ch.QueueDeclarePassive(to.Key, true, false, false, false, nil)
		return err
	}, func() { ch.Close() })
	if err != nil {
		t.untelling[to.Key] = true
		return 0, false
	}
	t.asking = ch
	return q.Messages, q.Consumers == 0
}

// checkGrowth sets t.stopped if a queue that has stored a copy still has the length from before.
func (t *letterTarget) checkGrowth(ctx context.Context, to mover.Route, before int) {
	for begun := time.Now(); before > 0; {
		if length, telling := t.idleLength(ctx, to); !telling || length != before {
			if time.Since(begun) > time.Second { // it counts late
				t.untelling[to.Key] = true
			}
			return
		}
		if time.Since(begun) > growthPatience {
			t.stopped = fmt.Errorf("queue %q %w", to.Key, errDropsHead)
			return
		}
		if ending.SleepUntil(ctx, time.Now().Add(20*time.Millisecond)) != nil {
			return
		}
	}
}
