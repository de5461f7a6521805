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

// Wherever the machine stops while a policy changes that drops messages, a start comes
// to one of two states: nothing has changed, or the policy is there and all that
// follows from it. No dead letter is lost on the way.
func TestPolicyChangeAndCrash(t *testing.T) {
	const n = 50
	crashesDuring(t, func(e *engine.Engine) {
		_, ch := open(t, e)
		for _, name := range []string{"q", "dead"} {
			declare(t, ch, &wire.QueueDeclare{Queue: name, Durable: true})
		}
		for id := range uint64(n) {
			must(t, send(ch, publishing{key: "q", id: id + 1, persistent: true}))
		}
		ch.conn.Flush()
		must(t, settled(e))
	}, func(e *engine.Engine) {
		setPolicy(t, e, catalog.Policies, "p", "^q$", arguments("max-length", int64(10), "dead-letter-exchange", "", "dead-letter-routing-key", "dead"))
	}, func(e *engine.Engine, crash string, returned bool) {
		_, set := e.Catalog().Get(catalog.Key{Kind: catalog.Policies, VHost: "/", Name: "p"})
		q, dead := e.Queue("/", "q").Status(), e.Queue("/", "dead").Status()
		if want := map[bool]int{false: n, true: 10}[set]; q.Ready != want {
			t.Errorf("%s: policy there: %t, and %d messages in the queue", crash, set, q.Ready)
		}
		if q.Ready+dead.Ready < n {
			t.Errorf("%s: %d messages and %d dead letters of %d", crash, q.Ready, dead.Ready, n)
		}
		if !set && returned {
			t.Error("the policy is lost although its change had returned")
		}
	})
}

// A message's time to live is that of its queue when it was published, whatever the
// policies said before and after: also after a restart, with and without a checkpoint.
func TestTimeToLiveByPolicyAfterRestart(t *testing.T) {
	for _, checkpointed := range []bool{false, true} {
		t.Run(fmt.Sprint("checkpoint ", checkpointed), func(t *testing.T) {
			fsys, clock := vfs.NewMem(), newHandClock()
			start := func() (*engine.Engine, *Channel) {
				e, err := engine.New(durableConfig(fsys, clock))
				if err != nil {
					t.Fatal(err)
				}
				_, ch := open(t, e)
				return e, ch
			}
			e, ch := start()
			for i, ttl := range []int64{0, 1000, 0, 60_000} { // 0: no policy
				if ttl > 0 {
					setPolicy(t, e, catalog.Policies, "p", "^q", arguments("message-ttl", ttl))
				} else if i > 0 {
					clearPolicy(t, e, catalog.Policies, "p")
				}
				name := fmt.Sprint("q", i)
				declare(t, ch, &wire.QueueDeclare{Queue: name, Durable: true})
				must(t, send(ch, publishing{key: name, id: uint64(i + 1), persistent: true, bodyBytes: 1000}))
				ch.conn.Flush()
			}
			must(t, settled(e))
			if checkpointed {
				if err := probe(e).Janitor().Checkpoint(func() bool { return false }); err != nil {
					t.Fatal(err)
				}
			}
			fsys = fsys.CrashClone(vfs.KeepNone, nil)
			e.Abandon()
			e, _ = start()
			defer e.Abandon()
			for _, step := range []struct {
				after time.Duration
				want  string
			}{{0, "1 1 1 1"}, {2 * time.Second, "1 0 1 1"}, {time.Minute, "1 0 1 0"}} {
				clock.advance(step.after)
				var got [4]any
				for i := range got {
					got[i] = e.Queue("/", fmt.Sprint("q", i)).Status().Ready
				}
				if s := fmt.Sprint(got[:]...); s != step.want {
					t.Errorf("%v later the queues have %s messages, want %s", step.after, s, step.want)
				}
			}
		})
	}
}
