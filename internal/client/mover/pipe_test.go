package mover

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

var errEnough = errors.New("enough")

// giveUp ends a pipe at the first copy that is not stored. A confirm that is only late, as on a busy machine, is no reason.
func giveUp(why error, _ time.Duration) error {
	if why == nil || errors.Is(why, ErrSlow) {
		return nil
	}
	return errEnough
}

// strict is a queue that drops a message at its first failed delivery.
func strict() amqp.Table { return amqp.Table{"x-queue-type": "quorum", "x-delivery-limit": 0} }

func TestFullTargetIsBackPressure(t *testing.T) {
	n := open(t)
	n.declare("from", strict())
	n.declare("to", amqp.Table{"x-max-length": 3, "x-overflow": "reject-publish"})
	n.fill("from", 0, 20, 1)
	p := n.pipe("from", "to", 20)
	var got []int
	p.Stalled = func(why error, _ time.Duration) error {
		if errors.Is(why, ErrFull) {
			got = append(got, n.drain("to")...)
		}
		return nil
	}
	must(t, p.Run(t.Context()))
	wantNumbers(t, append(got, n.drain("to")...), 0, 20)
	if again := p.Progress.Redelivered.Load(); again > 0 {
		t.Errorf("%d messages were delivered again", again)
	}
}

func TestGivingUpUsesNoDeliveryLimit(t *testing.T) {
	for _, poll := range []bool{false, true} {
		n := open(t)
		n.declare("from", strict())
		n.declare("to", amqp.Table{"x-max-length": 3, "x-overflow": "reject-publish"})
		n.fill("from", 0, 10, 1)
		for _, to := range []string{"to", "to", "missing"} {
			p := n.pipe("from", to, -1)
			p.Poll, p.Stalled = poll, giveUp
			if err := p.Run(t.Context()); !errors.Is(err, errEnough) {
				t.Fatal(err)
			}
		}
		wantNumbers(t, n.drain("to"), 0, 3)
		wantNumbers(t, n.drain("from"), 3, 10)
	}
}

// Only the originals of copies that are stored go, also if those are not the first ones.
func TestHolesInABatch(t *testing.T) {
	n := open(t)
	n.declare("from", strict())
	n.declare("to", nil)
	n.fill("from", 0, 9, 1)
	p := n.pipe("from", "to", -1)
	p.Poll, p.Stalled = true, giveUp // polling makes them one batch
	p.Copy = func(d *amqp.Delivery) (Copy, error) {
		if d.MessageId == "2" || d.MessageId == "5" {
			return Copy{To: Route{Key: "missing"}, Message: Message(d)}, nil
		}
		return Copy{To: Route{Key: "to"}, Message: Message(d)}, nil
	}
	if err := p.Run(t.Context()); !errors.Is(err, errEnough) {
		t.Fatal(err)
	}
	if left, moved := n.drain("from"), n.drain("to"); !slices.Equal(left, []int{2, 5}) || !slices.Equal(moved, []int{0, 1, 3, 4, 6, 7, 8}) {
		t.Errorf("%v are left, and %v have moved", left, moved)
	}
}

func TestNothingIsTakenWithoutATarget(t *testing.T) {
	n := open(t)
	n.declare("from", strict())
	n.declare("to", nil)
	n.fill("from", 0, 5, 1)
	p := n.pipe("from", "to", 5)
	target, attempts := p.Target, 0
	p.Target = func(ctx context.Context) (*amqp.Connection, error) {
		if q, err := n.ch.QueueDeclarePassive("from", true, false, false, false, nil); err != nil || q.Messages != 5 || q.Consumers > 0 {
			t.Errorf("the source is %+v (%v)", q, err)
		}
		if attempts++; attempts < 4 {
			return nil, errors.New("unreachable")
		}
		return target(ctx)
	}
	must(t, p.Run(t.Context()))
	wantNumbers(t, n.drain("to"), 0, 5)
}

func TestLostTargetKeepsTheSource(t *testing.T) {
	from, to := open(t), open(t)
	from.declare("from", strict())
	to.declare("to", nil)
	from.fill("from", 0, 10, 1)
	p := from.pipe("from", "to", 10)
	p.Target = func(context.Context) (*amqp.Connection, error) { return to.connect("guest"), nil }
	copyOf := p.Copy
	p.Copy = func(d *amqp.Delivery) (Copy, error) {
		if d.MessageId == "0" {
			to.Faults().CutConnections()
		}
		return copyOf(d)
	}
	must(t, p.Run(t.Context()))
	var err error
	to.ch, err = to.connect("guest").Channel()
	must(t, err)
	wantNumbers(t, to.drain("to"), 0, 10)
}

func TestSlowTargetOutlastsTheConsumerTimeout(t *testing.T) {
	from, to := open(t), open(t)
	from.declare("from", amqp.Table{"x-queue-type": "quorum", "x-consumer-timeout": 1})
	to.declare("to", nil)
	from.fill("from", 0, 3, 1)
	p, target := from.pipe("from", "to", 3), to.connect("guest")
	p.Target = func(context.Context) (*amqp.Connection, error) { return target, nil }
	to.Faults().HoldConfirms()
	p.Stalled = func(why error, since time.Duration) error {
		if errors.Is(why, ErrSlow) && since > 1500*time.Millisecond { // the source looks every second
			to.Faults().ReleaseConfirms()
		}
		return nil
	}
	must(t, p.Run(t.Context()))
	wantNumbers(t, to.drain("to"), 0, 3)
}

// While a target takes nothing, a pipe keeps a bounded part of its window in memory. It then goes on with a
// smaller window, and loses, repeats and reorders nothing.
func TestLargeMessages(t *testing.T) {
	const messages, bodyBytes, most = 45, 1 << 20, 34 << 20
	for _, kind := range []string{"quorum", "auto-delete", "stream"} {
		t.Run(kind, func(t *testing.T) {
			n := open(t)
			p := n.pipe("from", "to", messages)
			arguments := map[string]amqp.Table{"quorum": strict(), "stream": {"x-queue-type": "stream"}}[kind]
			_, err := n.ch.QueueDeclare("from", true, kind == "auto-delete", false, false, arguments)
			must(t, err)
			if kind == "stream" {
				p.Arguments = amqp.Table{offsetHeader: "first"}
			}
			n.declare("to", nil)
			n.fill("from", 0, messages, bodyBytes)
			var held, highest atomic.Int64
			p.Hold = func(bytes int64) { highest.Store(max(highest.Load(), held.Add(bytes))) }
			copyOf := p.Copy
			p.Copy = func(d *amqp.Delivery) (Copy, error) {
				eventually(t, "the memory is full", func() bool { return highest.Load() > maxHeldBytes })
				return copyOf(d)
			}
			must(t, p.Run(t.Context()))
			if highest.Load() > most || held.Load() != 0 {
				t.Errorf("%d bytes were in memory, and %d are still counted", highest.Load(), held.Load())
			}
			wantNumbers(t, n.drain("to"), 0, messages)
		})
	}
}

func TestStreamGoesOnWhereItEnded(t *testing.T) {
	n := open(t)
	n.declare("from", amqp.Table{"x-queue-type": "stream"})
	n.declare("to", nil)
	n.fill("from", 0, 10, 1)
	p := n.pipe("from", "to", 4)
	p.Arguments = amqp.Table{offsetHeader: "first"}
	must(t, p.Run(t.Context()))
	p.Source, p.Most = n.connect("guest"), 6
	must(t, p.Run(t.Context()))
	wantNumbers(t, n.drain("to"), 0, 10)
}

func TestPollingLeavesAnAutoDeleteQueue(t *testing.T) {
	n := open(t)
	_, err := n.ch.QueueDeclare("from", true, true, false, false, nil)
	must(t, err)
	n.declare("to", nil)
	n.fill("from", 0, 10, 1)
	p := n.pipe("from", "to", 4)
	p.Poll = true
	must(t, p.Run(t.Context()))
	wantNumbers(t, n.drain("to"), 0, 4)
	wantNumbers(t, n.drain("from"), 4, 10)
}

func TestEndOfAStreamHasNoGap(t *testing.T) {
	for _, kind := range []string{"stream", "classic"} {
		n := open(t)
		n.declare("from", amqp.Table{"x-queue-type": kind})
		n.declare("to", nil)
		p := n.pipe("from", "to", 3)
		p.IdleEvery, p.Idle = time.Millisecond, func(time.Duration) (bool, error) { return true, nil }
		must(t, p.Run(t.Context()))
		n.fill("from", 0, 3, 1)
		p.Idle = func(since time.Duration) (bool, error) { return since > time.Minute, nil }
		must(t, p.Run(t.Context()))
		wantNumbers(t, n.drain("to"), 0, 3)
	}
}
