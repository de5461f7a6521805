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

// A policy makes a classic queue retry what its consumers reject: later each time, also after a restart, and not for
// ever.
func TestRetriesOfClassicQueue(t *testing.T) {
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
	change(t, e, put(catalog.Entry{Key: catalog.Key{Kind: catalog.Policies, VHost: "/", Name: "retry"}, Value: amqp.Table{
		{Key: "pattern", Value: "^q$"}, {Key: "apply-to", Value: "queues"}, {Key: "definition", Value: amqp.Table{
			{Key: "delayed-retry-type", Value: "failed"}, {Key: "delayed-retry-min", Value: int64(1000)}, {Key: "delayed-retry-max", Value: int64(60_000)},
			{Key: "delayed-retry-growth", Value: "exponential"}, {Key: "delayed-retry-limit", Value: int64(3)}}}}}))
	declare(t, ch, &wire.QueueDeclare{Queue: "dead", Durable: true})
	declare(t, ch, &wire.QueueDeclare{Queue: "q", Durable: true, Arguments: arguments("x-dead-letter-exchange", "", "x-dead-letter-routing-key", "dead")})
	must(t, send(ch, publishing{key: "q", id: 1, persistent: true}))
	ch.conn.Flush()
	for _, delay := range []time.Duration{time.Second, 2 * time.Second, 4 * time.Second} {
		must(t, ch.Reject(get(t, ch, "q"), true))
		if delay == 4*time.Second { // the delay begins again
			must(t, settled(e))
			e.Abandon()
			e = start()
			_, ch = open(t, e)
		}
		clock.advance(delay - time.Millisecond)
		if ok, err := ch.Get("q", false); ok || err != nil {
			t.Fatalf("it comes back in less than %v: %v", delay, err)
		}
		clock.advance(2 * time.Millisecond)
	}
	must(t, ch.Reject(get(t, ch, "q"), true))
	sameIDs(t, "the dead letter", idsIn(t, e, "dead"), 1)
	e.Abandon()
}
