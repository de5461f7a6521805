package mover

import (
	"errors"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"
)

// A stream gets nothing back, but a queue has to, or the end of the channel counts as a failed delivery.
func TestAPublishersOffsetMakesNoStream(t *testing.T) {
	for _, poll := range []bool{false, true} {
		n := open(t)
		n.declare("from", strict())
		c, err := n.ch.PublishWithDeferredConfirm("", "from", false, false, amqp.Publishing{MessageId: "0", Headers: amqp.Table{offsetHeader: int64(7)}})
		if must(t, err); !c.Wait() {
			t.Fatal("refused")
		}
		n.fill("from", 1, 5, 1)
		p := n.pipe("from", "missing", -1)
		p.Poll, p.Stalled = poll, giveUp
		if err := p.Run(t.Context()); !errors.Is(err, errEnough) {
			t.Fatal(err)
		}
		wantNumbers(t, n.drain("from"), 0, 5)
	}
}

func TestAStreamIsKnownWithoutAnOffsetArgument(t *testing.T) {
	n := open(t)
	n.declare("from", amqp.Table{"x-queue-type": "stream"})
	s := &source{Pipe: n.pipe("from", "to", -1), offsets: true}
	if _, stream := s.seen(); !stream {
		t.Error("it is taken for a queue")
	}
}
