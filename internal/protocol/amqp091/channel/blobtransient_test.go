package channel

import (
	"slices"
	"testing"

	"github.com/warrenmq/warren/internal/core/queue"
	"github.com/warrenmq/warren/internal/core/wire"
	"github.com/warrenmq/warren/internal/engine"
	"github.com/warrenmq/warren/internal/storage/store"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

// TestLargeTransientBodies: they go to files as persistent ones do, and not to memory, and
// stay transient: gone after a start, but for queues that keep everything.
func TestLargeTransientBodies(t *testing.T) {
	fsys := vfs.NewMem()
	e := openDurable(t, fsys)
	_, ch := open(t, e)
	declare(t, ch, &wire.QueueDeclare{Queue: "durable", Durable: true, Arguments: arguments("x-dead-letter-exchange", "", "x-dead-letter-routing-key", "dead")})
	declare(t, ch, &wire.QueueDeclare{Queue: "passing", Arguments: arguments("x-dead-letter-exchange", "", "x-dead-letter-routing-key", "keeps")})
	declare(t, ch, &wire.QueueDeclare{Queue: "dead", Durable: true})
	declare(t, ch, &wire.QueueDeclare{Queue: "keeps", Durable: true, Arguments: arguments("x-queue-type", "quorum")})
	for _, q := range []string{"durable", "passing"} {
		must(t, ch.BindQueue(&wire.QueueBind{Queue: q, Exchange: "amq.fanout"}))
	}
	p := publishing{exchange: "amq.fanout", id: 7, bodyBytes: engine.TransientTimes * engine.LargeBytes}
	must(t, send(ch, p))
	must(t, ch.SelectTx())
	p.id = 8
	must(t, send(ch, p))
	must(t, ch.CommitTx(func() {}))
	if n := blobsOf(t, fsys); n != 2 {
		t.Fatalf("%d files for two bodies", n)
	}
	if n := probe(e).Arena().Used(); n != 0 {
		t.Errorf("%d bytes are in memory", n)
	}
	small := p
	small.bodyBytes--
	small.id = 9
	must(t, send(ch, small))
	must(t, ch.CommitTx(func() {}))
	if n := blobsOf(t, fsys); n != 2 {
		t.Errorf("%d files, although the third body is smaller", n)
	}
	take := func(name string, ids ...uint64) {
		t.Helper()
		conn, ch := open(t, e)
		defer conn.Close()
		for i, id := range ids {
			ok, err := ch.Get(name, false)
			if must(t, err); !ok {
				t.Fatalf("queue %s has only %d messages", name, i)
			}
			p.id, p.bodyBytes = id, engine.TransientTimes*engine.LargeBytes
			if id == 9 {
				p = small
			}
			whole(t, p, contentsOf(t, conn)[id])
			must(t, ch.Nack(uint64(i+1), false, false)) // it dies
		}
		if ok, err := ch.Get(name, false); ok || err != nil {
			t.Errorf("queue %s has more than %d messages, or %v", name, len(ids), err)
		}
	}
	take("durable", 7, 8, 9)
	take("passing", 7, 8, 9)
	for _, q := range probe(e).Queues() { // as when their log file is emptied
		inMemory := func(h queue.Held) bool { return !store.Ref(h.Entry.Ref).OnDisk() }
		probe(e).Janitor().Move(q, slices.DeleteFunc(walkAll(q), inMemory))
	}
	must(t, settled(e))
	fsys = fsys.CrashClone(vfs.KeepNone, nil)
	e.Abandon()
	e = openDurable(t, fsys)
	take("dead")
	take("keeps", 7, 8, 9)
	must(t, settled(e))
	probe(e).Janitor().Round()
	if n := blobsOf(t, fsys); n > 0 || probe(e).Janitor().Disk().References() != 0 {
		t.Errorf("%d files and %d references are left", n, probe(e).Janitor().Disk().References())
	}
	e.Abandon()
}
