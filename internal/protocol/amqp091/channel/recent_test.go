package channel

import (
	"slices"
	"sync"
	"testing"

	"github.com/warrenmq/warren/internal/core/wire"
	"github.com/warrenmq/warren/internal/engine"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

func declareRecent(t *testing.T, ch *Channel, length int32) {
	t.Helper()
	must(t, ch.DeclareExchange(&wire.ExchangeDeclare{Exchange: "recent", Type: "x-recent-history", Durable: true,
		Arguments: arguments("x-recent-history-length", length)}))
}

func bindRecent(t *testing.T, ch *Channel, queue string) {
	t.Helper()
	declare(t, ch, &wire.QueueDeclare{Queue: queue, Durable: true})
	must(t, ch.BindQueue(&wire.QueueBind{Queue: queue, Exchange: "recent"}))
}

// Dead letters are remembered, too, although no queue was there for them.
func TestRecentDeadLetters(t *testing.T) {
	e := newTestEngine(t, engine.Config{})
	c, ch := open(t, e)
	declareRecent(t, ch, 2)
	declare(t, ch, &wire.QueueDeclare{Queue: "q", Arguments: arguments("x-dead-letter-exchange", "recent", "x-max-length", int32(1))})
	for id := range uint64(4) {
		must(t, send(ch, publishing{key: "q", id: id + 1}))
	}
	c.Flush()
	bindRecent(t, ch, "later")
	if got := idsIn(t, e, "later"); !slices.Equal(got, []uint64{2, 3}) {
		t.Errorf("the exchange remembered %v, want 2 and 3", got)
	}
}

// While others publish, a queue gets all messages from the first that the exchange remembers on: none twice, none
// left out.
func TestRecentHistoryHasNoGap(t *testing.T) {
	const n = 20_000
	e := newTestEngine(t, engine.Config{})
	c, ch := open(t, e)
	declareRecent(t, ch, 50)
	var wg sync.WaitGroup
	wg.Go(func() {
		for id := range uint64(n) {
			if err := send(ch, publishing{exchange: "recent", id: id + 1}); err != nil {
				t.Error(err)
				return
			}
			if id%7 == 0 {
				c.Flush()
			}
		}
		c.Flush()
	})
	_, other := open(t, e)
	names := []string{"a", "b", "c", "d", "e", "f", "g", "h"}
	for _, name := range names {
		bindRecent(t, other, name)
	}
	wg.Wait()
	for _, name := range names {
		got := idsIn(t, e, name)
		if len(got) < 50 && got[0] != 1 {
			t.Errorf("queue %s has only %d messages", name, len(got))
			continue
		}
		wantIDs(t, got, got[0], n)
	}
}

// What is remembered counts as memory, has a bound, and ends with its exchange.
func TestRecentHistoryIsBounded(t *testing.T) {
	e := newTestEngine(t, engine.Config{})
	c, ch := open(t, e)
	declareRecent(t, ch, 1<<30)
	const size = 200 << 10
	for id := range uint64(200) {
		must(t, send(ch, publishing{exchange: "recent", id: id + 1, bodyBytes: size}))
		c.Flush()
	}
	if held := remembered(e); held < 15<<20 || held > 16<<20 {
		t.Errorf("the exchange remembers %d bytes", held)
	}
	must(t, ch.DeleteExchange(&wire.ExchangeDelete{Exchange: "recent"}))
	if held := remembered(e); held != 0 {
		t.Errorf("%d bytes remain of a deleted exchange", held)
	}
}

// A message that comes by the history is as durable as others.
func TestRecentHistoryAndRestart(t *testing.T) {
	fsys := vfs.NewMem()
	e := openDurable(t, fsys)
	c, ch := open(t, e)
	declareRecent(t, ch, 10)
	must(t, send(ch, publishing{exchange: "recent", id: 1, persistent: true}))
	must(t, send(ch, publishing{exchange: "recent", id: 2}))
	c.Flush()
	bindRecent(t, ch, "q")
	fsys = fsys.CrashClone(vfs.KeepNone, nil)
	e.Abandon()
	e = openDurable(t, fsys)
	defer e.Abandon()
	if got := idsIn(t, e, "q"); !slices.Equal(got, []uint64{1}) {
		t.Errorf("after the bind was confirmed and a crash the queue has %v", got)
	}
	_, ch = open(t, e)
	bindRecent(t, ch, "new")
	if got := idsIn(t, e, "new"); len(got) > 0 {
		t.Errorf("the exchange remembers %v after a restart", got)
	}
}

// remembered is the memory of all that exchanges remember, in bytes.
func remembered(e *engine.Engine) int64 {
	for _, part := range e.NodeStatus().Memory {
		if part.Kind == "histories" {
			return part.Bytes
		}
	}
	return -1
}
