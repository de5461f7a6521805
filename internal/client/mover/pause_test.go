package mover

import (
	"errors"
	"strings"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

// Each attempt gives the queue beside the full one another copy, so there are few of them, and the reason says so.
func TestAFullQueueDoesNotFloodItsNeighbour(t *testing.T) {
	n := open(t)
	n.declare("from", nil)
	n.declare("full", amqp.Table{"x-max-length": 0, "x-overflow": "reject-publish"})
	n.declare("beside", nil)
	must(t, n.ch.QueueBind("full", "", "amq.fanout", false, nil))
	must(t, n.ch.QueueBind("beside", "", "amq.fanout", false, nil))
	n.fill("from", 0, 1, 1)
	p := n.pipe("from", "", -1)
	p.Copy = func(d *amqp.Delivery) (Copy, error) {
		return Copy{To: Route{Exchange: "amq.fanout"}, Message: Message(d)}, nil
	}
	p.Stalled = func(why error, since time.Duration) error {
		if errors.Is(why, ErrFull) && since > 250*time.Millisecond {
			return why
		}
		return nil
	}
	why := p.Run(t.Context())
	if !errors.Is(why, ErrFull) || !strings.Contains(why.Error(), "another copy") {
		t.Errorf("the reason is %v", why)
	}
	if copies := len(n.drain("beside")); copies > 3 {
		t.Errorf("%d copies in a quarter of a second", copies)
	}
	wantNumbers(t, n.drain("from"), 0, 1)

	attempts := 0
	for waited, pause := time.Duration(0), time.Duration(0); waited < time.Hour; waited += pause {
		pause = nextPause(pause, why)
		attempts++
	}
	if attempts > 70 {
		t.Errorf("%d attempts in an hour", attempts)
	}
}
