package channel

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/catalog"
)

// layouts are the policies that decide in which subqueue a message waits. All headers have the same value in a message,
// so each of them has to keep the order.
func layouts() []amqp.Table {
	return []amqp.Table{nil, arguments("key", "order"), arguments("key", "alias"), arguments("fair-by", "order"),
		arguments("fair-by", "alias", "fair-max-unacked", 2), arguments("key", "order", "key-on-dead", "hold")}
}

func (b *restarted) useLayout(definition amqp.Table) {
	if definition == nil {
		clearPolicy(b.t, b.e, catalog.Policies, "layout")
	} else {
		setPolicy(b.t, b.e, catalog.Policies, "layout", "^q$", definition)
	}
}

// Policies that make a queue fair or keyed come and go while it has messages, and the broker restarts. The messages with one
// value are delivered in their order.
func TestOrderHoldsWhilePoliciesComeAndGo(t *testing.T) {
	for seed := range uint64(6) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			inEachRestart(t, func(t *testing.T, b *restarted) {
				rng := rand.New(rand.NewPCG(seed, 29))
				b.declare("q", "x-queue-type", []string{"classic", "quorum"}[seed%2])
				waiting, last := map[uint64][]uint64{}, uint64(0) // by value, which is the id's last digit; 0 is no header
				take := func() bool {
					id, tag := b.get("q")
					if id == 0 {
						return false
					}
					if list := waiting[id%10]; len(list) == 0 || list[0] != id {
						t.Fatalf("message %d is delivered, and those with its value are %v", id, list)
					}
					waiting[id%10] = waiting[id%10][1:]
					must(t, b.ch.Ack(tag, false))
					b.ch.conn.Flush()
					return true
				}
				for range 300 {
					switch what := rng.IntN(100); {
					case what < 8:
						b.useLayout(layouts()[rng.IntN(len(layouts()))])
					case what < 11:
						b.restart()
					case what < 65:
						value := uint64(rng.IntN(6))
						last += 10
						waiting[value] = append(waiting[value], last+value)
						if value == 0 {
							b.publish("q", nil, last)
						} else {
							b.publish("q", arguments("order", int64(value), "alias", fmt.Sprint("v", value)), last+value)
						}
					default:
						take()
					}
				}
				for take() {
				}
				for _, list := range waiting {
					if len(list) > 0 {
						t.Errorf("%v never came", list)
					}
				}
			})
		})
	}
}

// A new key policy applies to the backlog, too: consumers have one message of a key at a time, also if that is delayed
// for a retry. Other keys go on.
func TestKeyPolicyOnABacklog(t *testing.T) {
	inEachRestart(t, func(t *testing.T, b *restarted) {
		b.declare("q", "x-delayed-retry-type", "all", "x-delayed-retry-min", 1000)
		b.publish("q", arguments("order", "a"), 1, 2)
		_, tag := b.get("q")
		must(t, b.ch.Nack(tag, false, true))
		b.ch.conn.Flush()
		b.useLayout(arguments("key", "order"))
		b.publish("q", arguments("order", "a"), 3)
		b.publish("q", arguments("order", "b"), 11)
		b.restart()
		sameIDs(t, "during the delay", idsIn(t, b.e, "q"), 11)
		b.wait(time.Minute)
		for want := uint64(1); want <= 3; want++ {
			id, tag := b.get("q")
			if second, _ := b.get("q"); id != want || second != 0 {
				t.Fatalf("got %d and %d, want only %d", id, second, want)
			}
			must(t, b.ch.Ack(tag, false))
			b.ch.conn.Flush()
		}
	})
}

// The backlog of a quorum queue keeps its priorities under a key policy. A policy that has come and gone without a
// message leaves no trace.
func TestPrioritiesOfABacklog(t *testing.T) {
	inEachRestart(t, func(t *testing.T, b *restarted) {
		b.declare("q", "x-queue-type", "quorum")
		publish := func(priorities ...uint8) {
			for _, p := range priorities {
				must(t, send(b.ch, publishing{key: "q", id: uint64(p), priority: p, headers: arguments("order", "a")}))
			}
			b.ch.conn.Flush()
		}
		publish(4, 1, 9)
		b.useLayout(arguments("key", "order"))
		b.useLayout(nil)
		publish(20, 2)
		b.useLayout(arguments("key", "order"))
		publish(31, 30)
		b.restart()
		sameIDs(t, "delivered", idsIn(t, b.e, "q"), 20, 9, 4, 2, 1, 31, 30)
	})
}

// A backlog comes first also if most of its index is on the disk, so that its values are not known.
func TestLongBacklogComesFirst(t *testing.T) {
	inEachRestart(t, func(t *testing.T, b *restarted) {
		b.declare("q")
		var ids []uint64
		for id := range uint64(1000) {
			ids = append(ids, id+1)
		}
		b.publish("q", arguments("order", "a"), ids...)
		must(t, settled(b.e))
		probe(b.e).Janitor().Round()
		b.useLayout(arguments("fair-by", "order"))
		b.publish("q", arguments("order", "a"), 1001)
		b.restart()
		if got := idsIn(t, b.e, "q"); len(got) != 1001 || !slices.IsSorted(got) {
			t.Errorf("%d messages come, message 1001 at place %d", len(got), slices.Index(got, 1001))
		}
	})
}
