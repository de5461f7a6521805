package channel

import (
	"fmt"
	"testing"

	"github.com/warrenmq/warren/internal/core/catalog"
	"github.com/warrenmq/warren/internal/core/wire"
	"github.com/warrenmq/warren/internal/engine"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

// An exchange keeps its alternate exchange through a restart, whether it was declared
// before the policy that gives it one or after.
func TestAlternateExchangeByPolicyAfterRestart(t *testing.T) {
	for _, checkpointed := range []bool{false, true} {
		t.Run(fmt.Sprint("checkpoint ", checkpointed), func(t *testing.T) {
			mem := vfs.NewMem()
			e := openDurable(t, mem)
			c, ch := open(t, e)
			declare(t, ch, &wire.QueueDeclare{Queue: "rest", Durable: true})
			must(t, ch.BindQueue(&wire.QueueBind{Queue: "rest", Exchange: "amq.fanout"}))
			fanout := func(name string) {
				t.Helper()
				must(t, ch.DeclareExchange(&wire.ExchangeDeclare{Exchange: name, Type: "fanout", Durable: true}))
			}
			fanout("before")
			setPolicy(t, e, catalog.Policies, "p", "^(before|after)$", arguments("alternate-exchange", "amq.fanout"))
			if checkpointed {
				if err := probe(e).Janitor().Checkpoint(func() bool { return false }); err != nil {
					t.Fatal(err)
				}
			}
			must(t, send(ch, publishing{exchange: "before", id: 1, persistent: true}))
			c.Flush()
			fanout("after")
			must(t, settled(e))
			disk := mem.CrashClone(vfs.KeepNone, nil)
			e.Abandon()

			e = openDurable(t, disk)
			defer e.Abandon()
			c, ch = open(t, e)
			for i, name := range []string{"before", "after"} {
				must(t, send(ch, publishing{exchange: name, id: uint64(i + 2)}))
			}
			c.Flush()
			if n := readyIn(e, "rest"); n != 3 {
				t.Errorf("%d messages came through the alternate exchange, want 3", n)
			}
		})
	}
}

func readyIn(e *engine.Engine, queue string) int { return e.Queue("/", queue).Status().Ready }

// A new limit on length drops also what stands in pages of the index that have left memory,
// whatever a full queue does with what comes.
func TestNewLimitOfLongQueue(t *testing.T) {
	for _, overflow := range []string{"drop-head", "reject-publish"} {
		e := longQueue(t, vfs.NewMem(), 20*256)
		setPolicy(t, e, catalog.Policies, "p", "^q$", arguments("max-length", int64(10), "overflow", overflow))
		probe(e).Wait()
		if n := readyIn(e, "q"); n != 10 {
			t.Errorf("%s: %d messages are left, want 10", overflow, n)
		}
		e.Abandon()
	}
}
