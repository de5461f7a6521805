package mover

import (
	"crypto/rand"
	"errors"
	"os"
	"slices"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

// A RabbitMQ drops what it has not passed on to a quorum queue when the channel closes, and counts those messages as
// failed deliveries. With WARREN_TEST_AMQP_URL, the source is that broker.
func TestManyAreGivenBackForFree(t *testing.T) {
	const messages = 300
	for _, poll := range []bool{false, true} {
		from, queue := open(t), "mover-"+rand.Text()
		p := from.pipe(queue, "missing", -1)
		if url := os.Getenv("WARREN_TEST_AMQP_URL"); url != "" {
			var err error
			p.Source, err = Dial(url, amqp.Config{})
			must(t, err)
			t.Cleanup(func() { p.Source.Close() })
			from.ch, err = p.Source.Channel()
			must(t, err)
			must(t, from.ch.Confirm(false))
		}
		from.declare(queue, strict())
		t.Cleanup(func() { _, _ = from.ch.QueueDelete(queue, false, false, false) })
		from.fill(queue, 0, messages, 1)
		p.Poll, p.Stalled = poll, func(error, time.Duration) error {
			eventually(t, "the pipe has them all", func() bool { return p.Progress.Pending.Load() == messages })
			return errEnough
		}
		if err := p.Run(t.Context()); !errors.Is(err, errEnough) {
			t.Fatal(err)
		}
		wantNumbers(t, slices.Sorted(slices.Values(from.drain(queue))), 0, messages)
	}
}
