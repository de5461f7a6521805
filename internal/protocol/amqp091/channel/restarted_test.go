package channel

import (
	"math/rand/v2"
	"testing"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/wire"
	"github.com/warrenmq/warren/internal/engine"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

// restarted is an engine with a data directory and one client, which a test can stop and start again.
type restarted struct {
	t     *testing.T
	how   string
	fsys  *vfs.MemFS
	clock *handClock
	e     *engine.Engine
	ch    *Channel
}

// inEachRestart runs a test once for each way in which a start can find its state.
func inEachRestart(t *testing.T, f func(t *testing.T, b *restarted)) {
	for _, how := range []string{"no restart", "shutdown", "crash", "checkpoint and crash"} {
		t.Run(how, func(t *testing.T) {
			b := &restarted{t: t, how: how, fsys: vfs.NewMem(), clock: newHandClock()}
			b.start()
			defer func() { b.e.Abandon() }()
			f(t, b)
		})
	}
}

func (b *restarted) start() {
	e, err := engine.New(durableConfig(b.fsys, b.clock))
	noError(b.t, err)
	b.e = e
	_, b.ch = open(b.t, e)
}

func (b *restarted) restart() {
	probe(b.e).Wait()
	must(b.t, settled(b.e))
	switch b.how {
	case "no restart":
		return
	case "shutdown":
		b.ch.conn.Close()
		noError(b.t, b.e.Close())
	case "checkpoint and crash":
		noError(b.t, probe(b.e).Janitor().Checkpoint(never))
		fallthrough
	default:
		b.fsys = b.fsys.CrashClone(vfs.KeepNone, rand.New(rand.NewPCG(1, 1)))
		b.e.Abandon()
	}
	b.start()
}

func (b *restarted) declare(name string, args ...any) {
	b.t.Helper()
	declare(b.t, b.ch, &wire.QueueDeclare{Queue: name, Durable: true, Arguments: arguments(args...)})
}

// publish sends persistent messages with these headers to a queue.
func (b *restarted) publish(queue string, headers amqp.Table, ids ...uint64) {
	b.t.Helper()
	for _, id := range ids {
		must(b.t, send(b.ch, publishing{key: queue, id: id, persistent: true, headers: headers}))
	}
	b.ch.conn.Flush()
}

// get polls a message and does not acknowledge it. id is 0 if there is none.
func (b *restarted) get(queue string) (id, tag uint64) {
	b.t.Helper()
	_, err := b.ch.Get(queue, false)
	must(b.t, err)
	for _, r := range drain(b.t, b.ch.conn) {
		if m, ok := r.method.(*wire.BasicGetOk); ok {
			id, tag = r.id, m.DeliveryTag
		}
	}
	return id, tag
}
