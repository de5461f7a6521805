package channel

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/core/wire"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

// While a message is a dead letter, others with its key wait, also after a crash. It comes back before them, or somebody
// releases the key.
func TestDeadLettersHoldKeys(t *testing.T) {
	for round := range 4 {
		kind, checkpoints := []string{"classic", "quorum"}[round%2], round < 2
		fsys := vfs.NewMem()
		e := openDurable(t, fsys)
		c, ch := open(t, e)
		crash := func() {
			must(t, settled(e))
			if checkpoints {
				if err := probe(e).Janitor().Checkpoint(never); err != nil {
					t.Fatal(err)
				}
			}
			fsys = fsys.CrashClone(vfs.KeepNone, rand.New(rand.NewPCG(1, 1)))
			e.Abandon()
			e = openDurable(t, fsys)
			c, ch = open(t, e)
		}
		declare(t, ch, &wire.QueueDeclare{Queue: "failed", Durable: true})
		declare(t, ch, &wire.QueueDeclare{Queue: "q", Durable: true, Arguments: arguments("x-queue-type", kind, "x-key", "order",
			"x-key-on-dead", "hold", "x-dead-letter-exchange", "", "x-dead-letter-routing-key", "failed")})
		publish := func(id uint64, order string, more ...amqp.Field) {
			must(t, send(ch, publishing{key: "q", id: id, persistent: true, bodyBytes: int(10 * id), headers: append(amqp.Table{{Key: "order", Value: order}}, more...)}))
			ch.conn.Flush()
		}
		// take gets messages until there are none, and settles each.
		take := func(what string, ack bool, want ...uint64) {
			t.Helper()
			var ids []uint64
			for ok := true; ok && len(ids) < 10; {
				var err *amqp.Error
				if ok, err = ch.Get("q", false); err != nil {
					t.Fatal(err)
				}
				for _, r := range drain(t, c) {
					m, isMessage := r.method.(*wire.BasicGetOk)
					if !isMessage {
						continue
					}
					ids = append(ids, r.id)
					if ack {
						must(t, ch.Ack(m.DeliveryTag, false))
					} else {
						must(t, ch.Reject(m.DeliveryTag, false))
					}
					ch.conn.Flush()
				}
			}
			sameIDs(t, fmt.Sprint(kind, ", ", what), ids, want...)
		}
		death := amqp.Field{Key: "x-death", Value: amqp.Array{amqp.Table{{Key: "queue", Value: "q"}}}}
		publish(1, "a")
		publish(2, "a")
		take("the first one fails", false, 1)
		publish(3, "b")
		take("another key", true, 3)
		crash()
		take("after a crash", true)
		publish(11, "a", death)
		take("it fails again", false, 11)
		publish(12, "a", death)
		crash()
		publish(4, "a")
		take("it is back", true, 12, 2, 4)
		publish(5, "a")
		publish(6, "a")
		take("another one fails", false, 5)
		crash()
		take("its key is held", true)
		if got := fmt.Sprint(e.Queue("/", "q").(status.KeyHolder).HeldKeys()); got != "[{a 1}]" {
			t.Errorf("%s: held are %s", kind, got)
		}
		if n, err := e.Queue("/", "q").(status.KeyHolder).ReleaseKeys("a", false); n != 1 || err != nil {
			t.Error(n, err)
		}
		crash()
		take("the key is released", true, 6)
		sameIDs(t, "dead letters", idsIn(t, e, "failed"), 1, 11, 5)
		if s := e.Queue("/", "q").Status(); s.Ready+s.Unacked+s.Delayed+s.HeldKeys != 0 {
			t.Errorf("%s: the queue has %+v", kind, s)
		}
		e.Abandon()
	}
}
