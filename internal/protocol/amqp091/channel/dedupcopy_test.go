package channel

import (
	"fmt"
	"testing"
	"time"

	"github.com/warrenmq/warren/internal/core/catalog"
	"github.com/warrenmq/warren/internal/core/wire"
	"github.com/warrenmq/warren/internal/engine"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

// twins is a broker with a data directory, to which a test publishes messages with the same value.
type twins struct {
	*testing.T
	fsys  vfs.FS
	clock *handClock
	e     *engine.Engine
	ch    *Channel
}

func newTwins(t *testing.T) *twins {
	b := &twins{T: t, fsys: vfs.NewMem(), clock: newHandClock()}
	b.start()
	t.Cleanup(func() { b.e.Abandon() })
	return b
}

func (b *twins) start() {
	var err error
	if b.e, err = engine.New(durableConfig(b.fsys, b.clock)); err != nil {
		b.Fatal(err)
	}
	_, b.ch = open(b, b.e)
}

func (b *twins) restart(checkpoint bool) {
	if checkpoint {
		if err := probe(b.e).Janitor().Checkpoint(never); err != nil {
			b.Fatal(err)
		}
	}
	must(b, settled(b.e))
	b.e.Abandon()
	b.start()
}

// publish publishes to the queue q, with the value "a" unless p has headers.
func (b *twins) publish(p publishing) {
	b.Helper()
	if p.key == "" {
		p.key = "q"
	}
	if p.headers == nil {
		p.headers = onlyOnce("a")
	}
	must(b, send(b.ch, p))
	b.ch.conn.Flush()
}

func (b *twins) want(ids ...uint64) {
	b.Helper()
	sameIDs(b.T, "in the queue", idsIn(b, b.e, "q"), ids...)
}

func withAndWithoutCheckpoint(t *testing.T, f func(b *twins, checkpoint bool)) {
	for _, checkpoint := range []bool{false, true} {
		t.Run(fmt.Sprint("checkpoint ", checkpoint), func(t *testing.T) { f(newTwins(t), checkpoint) })
	}
}

// A message that has expired behind others is still in the queue, but nobody will get it. That holds in a page of the
// index that is on the disk, and after a restart.
func TestExpiredTwinIsNoTwin(t *testing.T) {
	for _, others := range []uint64{1, 1500} {
		for _, restarts := range []bool{false, true} {
			b := newTwins(t)
			declareUnique(t, b.ch, "q")
			for id := range 2 * others {
				if id == others {
					b.publish(publishing{id: 9001, persistent: true, expiration: "1000"})
				}
				b.publish(publishing{id: id + 1, persistent: true, headers: onlyOnce(int64(id))})
			}
			must(t, settled(b.e))
			probe(b.e).Janitor().Round()
			if restarts {
				b.restart(true)
			}
			b.publish(publishing{id: 9002, persistent: true})
			b.clock.advance(2 * time.Second)
			b.publish(publishing{id: 9003, persistent: true})
			b.publish(publishing{id: 9004, persistent: true})
			if n := b.e.NodeStatus().Churn.Deduplicated; n != 2 {
				t.Errorf("%d duplicates are counted, want 2", n)
			}
			b.want(append(upTo(2*others), 9003)...)
		}
	}
}

// A transient twin would be gone after a restart, so it stops only transient messages.
func TestTransientTwinStopsNoPersistentMessage(t *testing.T) {
	for _, exchange := range []string{"", "once"} {
		for _, bytes := range []int{8, largeBytes} {
			withAndWithoutCheckpoint(t, func(b *twins, checkpoint bool) {
				if exchange == "" {
					declareUnique(b.T, b.ch, "q")
				} else {
					declareOnce(b.T, b.ch)
				}
				for i, persistent := range []bool{false, false, true, true, false} {
					b.publish(publishing{exchange: exchange, id: uint64(i + 1), bodyBytes: bytes, persistent: persistent})
				}
				b.publish(publishing{exchange: exchange, id: 6, bodyBytes: bytes, headers: onlyOnce("b")})
				if n := b.e.NodeStatus().Churn.Deduplicated; n != 3 {
					b.Errorf("%d duplicates are counted, want 3", n)
				}
				b.restart(checkpoint)
				b.publish(publishing{exchange: exchange, id: 7, persistent: true})
				b.publish(publishing{exchange: exchange, id: 8, persistent: true, headers: onlyOnce("b")})
				b.want(3, 8)
			})
		}
	}
}

// What an exchange has forgotten with its policy stays forgotten.
func TestValuesOfAnEndedPolicyStayForgotten(t *testing.T) {
	withAndWithoutCheckpoint(t, func(b *twins, checkpoint bool) {
		declare(b, b.ch, &wire.QueueDeclare{Queue: "q", Durable: true})
		must(b, b.ch.DeclareExchange(&wire.ExchangeDeclare{Exchange: "x", Type: "fanout", Durable: true}))
		must(b, b.ch.BindQueue(&wire.QueueBind{Queue: "q", Exchange: "x"}))
		setPolicy(b.T, b.e, catalog.Policies, "once", "^x$", arguments("x-message-deduplication", true))
		b.publish(publishing{exchange: "x", id: 1, persistent: true})
		b.publish(publishing{exchange: "x", id: 2, persistent: true})
		b.want(1)
		clearPolicy(b.T, b.e, catalog.Policies, "once")
		setPolicy(b.T, b.e, catalog.Policies, "once", "^x$", arguments("x-message-deduplication", true))
		b.restart(checkpoint)
		b.publish(publishing{exchange: "x", id: 3, persistent: true})
		b.want(3)
	})
}

// A mover whose copy was refused tries again, perhaps after a restart.
func TestValueOfACopyThatWasNotStoredIsNotKept(t *testing.T) {
	b := newTwins(t)
	declareOnce(t, b.ch)
	setPolicy(t, b.e, catalog.Policies, "none", "^q$", arguments("max-length", 0))
	b.publish(publishing{exchange: "once", id: 1, persistent: true, headers: moved(onlyOnce("a"))})
	clearPolicy(t, b.e, catalog.Policies, "none")
	b.restart(false)
	b.publish(publishing{exchange: "once", id: 2, persistent: true, headers: moved(onlyOnce("a"))})
	b.want(2)
}

// A consumer publishes its message to where it waits, and it is back before the consumer has acknowledged the original.
func TestRetryIsNoDuplicateOfItsOriginal(t *testing.T) {
	for name, retry := range map[string]publishing{
		"as a dead letter":             {key: "wait", expiration: "10"},
		"from an exchange":             {exchange: "later", headers: moved(append(onlyOnce("a"), arguments("x-delay", 10)...), "again", true, "exchange", "x", "routing-key", "k")},
		"with what is left of a delay": {exchange: "later", headers: moved(onlyOnce("a"), "again", true, "exchange", "x", "routing-key", "k", "delay", 10)},
	} {
		t.Run(name, func(t *testing.T) {
			b := newTwins(t)
			declareUnique(t, b.ch, "q")
			declare(t, b.ch, &wire.QueueDeclare{Queue: "wait", Durable: true, Arguments: arguments("x-dead-letter-exchange", "", "x-dead-letter-routing-key", "q")})
			must(t, b.ch.DeclareExchange(&wire.ExchangeDeclare{Exchange: "later", Type: "x-delayed-message", Durable: true, Arguments: arguments("x-delayed-type", "direct")}))
			must(t, b.ch.BindQueue(&wire.QueueBind{Queue: "q", Exchange: "later", RoutingKey: "q"}))
			b.publish(publishing{id: 1, persistent: true})
			retry.id, retry.persistent = 2, true
			b.publish(retry)
			b.restart(false)
			tag := get(t, b.ch, "q")
			if n := len(messagesIn(t, b.e, "q")); n != 1 {
				t.Fatalf("the retry has not waited: %d messages", n)
			}
			b.clock.advance(time.Second)
			must(t, b.ch.Ack(tag, false))
			b.publish(publishing{id: 3, persistent: true}) // the retry has the value now
			for _, m := range messagesIn(t, b.e, "q") {
				if _, has := m.Properties.Headers.Get("x-warren-move"); has || retry.exchange != "" && m.Exchange+m.Key != "xk" {
					t.Errorf("it has come by %q %q with %v", m.Exchange, m.Key, m.Properties.Headers)
				}
			}
			b.want(2)
		})
	}
}
