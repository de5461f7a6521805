package channel

import (
	"testing"
	"time"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/catalog"
	"github.com/warrenmq/warren/internal/core/wire"
	"github.com/warrenmq/warren/internal/engine"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

// Messages are dead-lettered on time behind others that live longer, if an argument or a policy says
// so. This includes those that were there before the policy, and those of before a restart.
func TestMessagesExpireAnywhere(t *testing.T) {
	for _, byPolicy := range []bool{false, true} {
		fsys, clock := vfs.NewMem(), newHandClock()
		start := func() *engine.Engine {
			e, err := engine.New(durableConfig(fsys, clock))
			if err != nil {
				t.Fatal(err)
			}
			return e
		}
		e := start()
		_, ch := open(t, e)
		declare(t, ch, &wire.QueueDeclare{Queue: "dead", Durable: true})
		args := arguments("x-dead-letter-exchange", "", "x-dead-letter-routing-key", "dead")
		if !byPolicy {
			args = append(args, amqp.Field{Key: "x-message-ttl-anywhere", Value: true})
		}
		declare(t, ch, &wire.QueueDeclare{Queue: "q", Durable: true, Arguments: args})
		for id, ttl := range []string{"", "90000", "1000", "50000", "2000"} {
			must(t, send(ch, publishing{key: "q", id: uint64(id + 1), persistent: true, expiration: ttl}))
		}
		ch.conn.Flush()
		clock.advance(time.Second + time.Microsecond)
		if byPolicy {
			sameIDs(t, "without the policy", idsIn(t, e, "dead"))
			change(t, e, put(catalog.Entry{Key: catalog.Key{Kind: catalog.Policies, VHost: "/", Name: "p"}, Value: amqp.Table{
				{Key: "pattern", Value: "^q$"}, {Key: "apply-to", Value: "queues"}, {Key: "priority", Value: int64(0)},
				{Key: "definition", Value: amqp.Table{{Key: "message-ttl-anywhere", Value: true}}}}}))
			clock.advance(time.Microsecond)
		}
		sameIDs(t, "after a second", idsIn(t, e, "dead"), 3)
		must(t, settled(e))
		if err := e.Close(); err != nil {
			t.Fatal(err)
		}
		e = start()
		clock.advance(time.Second)
		sameIDs(t, "after two seconds and a restart", idsIn(t, e, "dead"), 5)
		clock.advance(time.Minute)
		sameIDs(t, "after a minute", idsIn(t, e, "dead"), 4)
		sameIDs(t, "the others", idsIn(t, e, "q"), 1, 2)
		e.Abandon()
	}
}
