package channel

import (
	"slices"
	"testing"
	"time"

	"github.com/warrenmq/warren/internal/core/catalog"
	"github.com/warrenmq/warren/internal/core/wire"
)

// A message waits for a full queue while another queue has it already. Each of them gets it once, however often the
// broker starts meanwhile, and whether or not the other has been emptied.
func TestAFullTargetCausesNoCopies(t *testing.T) {
	ids := []uint64{1, 2, 3, 4, 5}
	for name, source := range map[string]func(t *testing.T, b *restarted){
		"delayed messages": func(t *testing.T, b *restarted) {
			must(t, b.ch.DeclareExchange(&wire.ExchangeDeclare{Exchange: "later", Type: "x-delayed-message", Durable: true,
				Arguments: arguments("x-delayed-type", "fanout")}))
			must(t, b.ch.BindExchange(&wire.ExchangeBind{Destination: "amq.fanout", Source: "later"}))
			for _, id := range ids { // every other one is transient
				must(t, send(b.ch, publishing{exchange: "later", id: id, persistent: id%2 == 0, headers: arguments("x-delay", 100)}))
			}
			b.ch.conn.Flush()
		},
		"dead letters": func(t *testing.T, b *restarted) {
			declareQuorum(t, b.ch, "source", arriving("amq.fanout")...)
			b.publish("source", nil, ids...)
			rejectAll(t, b.e, "source")
		},
	} {
		t.Run(name, func(t *testing.T) {
			inEachRestart(t, func(t *testing.T, b *restarted) {
				for _, queue := range []string{"full", "roomy"} {
					b.declare(queue)
					bind(t, b.ch, queue, "amq.fanout")
				}
				setPolicy(t, b.e, catalog.Policies, "full", "^full$", arguments("max-length", 0, "overflow", "reject-publish"))
				source(t, b)
				b.wait(time.Minute)
				sameIDs(t, "the queue with room", idsIn(t, b.e, "roomy"), ids...)
				for range 2 {
					b.restart()
					b.wait(time.Minute)
					sameIDs(t, "copies", idsIn(t, b.e, "roomy"))
				}
				clearPolicy(t, b.e, catalog.Policies, "full")
				b.wait(time.Minute)
				sameIDs(t, "the queue that was full", idsIn(t, b.e, "full"), ids...)
				b.restart()
				b.wait(time.Minute)
				sameIDs(t, "in the end", slices.Concat(idsIn(t, b.e, "roomy"), idsIn(t, b.e, "full")))
			})
		})
	}
}

// wait lets time pass, and timers finish what they have begun.
func (b *restarted) wait(d time.Duration) {
	for range 4 {
		b.clock.advance(d / 4)
		probe(b.e).Wait()
	}
}

// If dead letters no longer have to arrive, their last attempt leaves out the queues that have them.
func TestEndOfAtLeastOnceCausesNoCopies(t *testing.T) {
	inEachRestart(t, func(t *testing.T, b *restarted) {
		b.declare("full", "x-max-length", 0, "x-overflow", "reject-publish")
		b.declare("roomy")
		bind(t, b.ch, "full", "amq.fanout")
		bind(t, b.ch, "roomy", "amq.fanout")
		b.declare("source", "x-queue-type", "quorum", "x-dead-letter-exchange", "amq.fanout", "x-overflow", "reject-publish")
		setPolicy(t, b.e, catalog.Policies, "safe", "source", arguments("dead-letter-strategy", "at-least-once"))
		b.publish("source", nil, 1)
		rejectAll(t, b.e, "source")
		clearPolicy(t, b.e, catalog.Policies, "safe")
		b.restart()
		b.wait(time.Minute)
		sameIDs(t, "the queue with room", idsIn(t, b.e, "roomy"), 1)
		if s := b.e.Queue("/", "source").Status(); s.Ready+s.Unacked+s.DeadLettering != 0 {
			t.Errorf("the source has %+v", s)
		}
	})
}
