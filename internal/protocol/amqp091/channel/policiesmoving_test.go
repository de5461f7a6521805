package channel

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/warrenmq/warren/internal/core/catalog"
	"github.com/warrenmq/warren/internal/core/wire"
	"github.com/warrenmq/warren/internal/engine"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

// While messages are published and die, policies change the limit, the time to live and
// where dead letters go, and go themselves. In the end every message stands in exactly one queue, and after a
// crash it still does.
func TestPoliciesChangeWhileMessagesMove(t *testing.T) {
	for _, kind := range []string{"classic", "quorum"} {
		t.Run(kind, func(t *testing.T) {
			mem := vfs.NewMem()
			e := openDurable(t, mem)
			_, ch := open(t, e)
			declare(t, ch, &wire.QueueDeclare{Queue: "q", Durable: true, Arguments: arguments("x-queue-type", kind)})
			places := []string{"q", "d0", "d1"}
			for _, name := range places[1:] {
				declare(t, ch, &wire.QueueDeclare{Queue: name, Durable: true})
			}
			policy := func(i int) {
				d := arguments("dead-letter-exchange", "", "dead-letter-routing-key", fmt.Sprint("d", i%2))
				switch i % 3 {
				case 0:
					d = d.Set("max-length", int64(i%7))
				case 1:
					d = d.Set("message-ttl", int64(0))
					if i%4 < 2 { // which only quorum queues can
						d = d.Set("dead-letter-strategy", "at-least-once").Set("overflow", "reject-publish")
					}
				}
				setPolicy(t, e, catalog.Policies, "p", "^q$", d)
			}
			policy(0)
			const clients, each = 3, 1500
			var publishers sync.WaitGroup
			for i := range clients {
				c, ch := open(t, e)
				publishers.Go(func() {
					for id := range uint64(each) {
						if err := send(ch, publishing{key: "q", id: uint64(i)*each + id + 1, persistent: true}); err != nil {
							t.Error(err)
						}
						if id%7 == 0 {
							c.Flush()
						}
					}
					c.Flush()
				})
			}
			over := make(chan struct{})
			go func() {
				publishers.Wait()
				close(over)
			}()
			for i, ended := 0, false; !ended; i++ {
				policy(i)
				if i%4 == 3 { // what has died is still on its way to the exchange that it named
					clearPolicy(t, e, catalog.Policies, "p")
				}
				select {
				case <-over:
					ended = true
				default:
				}
			}
			setPolicy(t, e, catalog.Policies, "p", "^q$", arguments("dead-letter-exchange", "", "dead-letter-routing-key", "d1"))
			probe(e).Wait()
			must(t, settled(e))
			disk := mem.CrashClone(vfs.KeepNone, nil)
			for _, when := range []string{"before the crash", "after it"} {
				var ids []uint64
				for _, name := range places {
					ids = append(ids, idsIn(t, e, name)...)
				}
				slices.Sort(ids)
				if different := len(slices.Compact(slices.Clone(ids))); len(ids) != clients*each || different != len(ids) {
					t.Errorf("%s there are %d messages, %d of them different; want %d", when, len(ids), different, clients*each)
				}
				e.Abandon()
				e = openDurable(t, disk)
			}
			e.Abandon()
		})
	}
}

// A long queue gives up its messages in parts, because they expire or are over a new limit. Those
// arrive in their order.
func TestLongQueueDiesInParts(t *testing.T) {
	for _, how := range []string{"expired", "over a limit"} {
		t.Run(how, func(t *testing.T) {
			const n = 10_000
			clock := newHandClock()
			e := newTestEngine(t, engine.Config{Clock: clock})
			c, ch := open(t, e)
			declare(t, ch, &wire.QueueDeclare{Queue: "q", Arguments: arguments("x-dead-letter-exchange", "", "x-dead-letter-routing-key", "dead")})
			declare(t, ch, &wire.QueueDeclare{Queue: "dead"})
			p := publishing{key: "q"}
			if how == "expired" {
				p.expiration = "1000"
			}
			for p.id = 1; p.id <= n; p.id++ {
				must(t, send(ch, p))
			}
			must(t, send(ch, publishing{key: "q", id: n + 1}))
			c.Flush()
			if how == "expired" {
				clock.advance(2 * time.Second)
			} else {
				setPolicy(t, e, catalog.Policies, "p", "^q$", arguments("max-length", 1))
			}
			for end := time.Now().Add(5 * time.Minute); queueNamed(e, "dead").Status().Ready < n && time.Now().Before(end); {
				clock.advance(0)
				probe(e).Wait()
			}
			want := make([]uint64, n)
			for i := range want {
				want[i] = uint64(i + 1)
			}
			if got := idsIn(t, e, "dead"); !slices.Equal(got, want) {
				t.Errorf("%d of %d messages have died, or not in their order", len(got), n)
			}
			sameIDs(t, "the queue", idsIn(t, e, "q"), n+1)
		})
	}
}
