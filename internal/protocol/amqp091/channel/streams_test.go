package channel

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/core/wire"
	"github.com/warrenmq/warren/internal/engine"
	"github.com/warrenmq/warren/internal/engine/queues"
	"github.com/warrenmq/warren/internal/storage/vfs"
	"github.com/warrenmq/warren/internal/testkit/effort"
)

func declareStream(t testing.TB, ch *Channel, name string, more ...amqp.Field) {
	t.Helper()
	args := append(amqp.Table{{Key: "x-queue-type", Value: "stream"}}, more...)
	declare(t, ch, &wire.QueueDeclare{Queue: name, Durable: true, Arguments: args})
}

// inStream reads a stream from an offset to its end, with a prefetch of 7.
func inStream(t testing.TB, e *engine.Engine, name string, offset any) (ids []uint64) {
	t.Helper()
	c, ch := open(t, e)
	defer c.Close()
	ch.Qos(7, false)
	consume(t, ch, Consume{Queue: name, Tag: "t", Args: amqp.Table{{Key: "x-stream-offset", Value: offset}}})
	for {
		probe(e).Wait() // for what reads the files
		got := drain(t, c)
		if len(got) == 0 {
			return ids
		}
		if len(got) > 7 {
			t.Fatalf("%d deliveries with a prefetch of 7", len(got))
		}
		for _, r := range got {
			ids = append(ids, r.id)
		}
		must(t, ch.Ack(uint64(len(ids)), true))
		ch.conn.Flush()
	}
}

func upTo(n uint64) (ids []uint64) {
	for id := range n {
		ids = append(ids, id+1)
	}
	return ids
}

// A stream gives what it has to everybody, from wherever they like, and after a crash, whether
// it stands in its files or in the log. It has small messages, transient ones and large ones.
func TestStreamOutlivesCrashes(t *testing.T) {
	fsys := vfs.NewMem()
	rng := rand.New(rand.NewPCG(1, 2))
	last := uint64(0)
	for round := range 8 {
		e := openDurable(t, fsys)
		_, ch := open(t, e)
		declareStream(t, ch, "s", amqp.Field{Key: "x-stream-max-segment-size-bytes", Value: int64(500_000)})
		sameIDs(t, fmt.Sprint("start ", round), inStream(t, e, "s", "first"), upTo(last)...)
		for range 60 {
			last++
			p := publishing{key: "s", id: last, persistent: rng.IntN(2) == 0, bodyBytes: rng.IntN(20_000)}
			if rng.IntN(20) == 0 {
				p.bodyBytes = 300_000 // to a file of its own
			}
			must(t, send(ch, p))
		}
		ch.conn.Flush()
		if round%3 == 1 {
			if err := probe(e).Janitor().Checkpoint(never); err != nil {
				t.Fatal(err)
			}
		}
		must(t, settled(e))
		sameIDs(t, fmt.Sprint("round ", round), inStream(t, e, "s", "first"), upTo(last)...)
		sameIDs(t, "by number", inStream(t, e, "s", int64(last-30)), upTo(last)[last-30:]...)
		clone := fsys.CrashClone(vfs.CrashModes()[round%len(vfs.CrashModes())], rng)
		e.Abandon()
		fsys = clone
	}
	e := openDurable(t, fsys)
	_, ch := open(t, e)
	probe(e).Wait()
	var seen []uint64
	next, more, err := queues.BrowseStart, true, error(nil)
	for more && err == nil {
		pageEnd := len(seen) + 100
		next, more, err = e.Browse("/", "s", next, 8, func(b *status.Browsed) bool {
			seen = append(seen, binary.BigEndian.Uint64(b.Body))
			return len(seen) < pageEnd
		})
	}
	sameIDs(t, "browsed", seen, upTo(last)...)
	if err != nil {
		t.Error(err)
	}
	must(t, ch.DeleteQueue(&wire.QueueDelete{Queue: "s"}, func(uint32) {}))
	probe(e).Wait()
	if names, _ := fsys.List("/data/streams"); len(names) > 0 {
		t.Errorf("files of the deleted stream remain: %v", names)
	}
	if err := e.Close(); err != nil {
		t.Error(err)
	}
}

func never() bool { return false }

// Wherever the machine stops while a stream is written, saved and shortened: each message that was
// confirmed is there, or older than all that are there.
func TestStreamCrashesAnywhere(t *testing.T) {
	type crash struct {
		disk      *vfs.MemFS
		confirmed uint64
	}
	for seed := range uint64(5) {
		rng := rand.New(rand.NewPCG(seed, 3))
		mem := vfs.NewMem()
		var mu sync.Mutex
		var crashes []crash
		var confirmed atomic.Uint64
		watching, until := false, 0
		fault := vfs.NewFault(mem)
		fault.Add(vfs.Rule{Kinds: vfs.OpsChange, Before: func(vfs.Op) {
			mu.Lock()
			defer mu.Unlock()
			if until--; watching && until < 0 && len(crashes) < 10 {
				until = rng.IntN(40)
				n := confirmed.Load()
				crashes = append(crashes, crash{mem.CrashClone(vfs.CrashModes()[rng.IntN(5)], rng), n})
			}
		}})
		e := openDurable(t, fault)
		_, ch := open(t, e)
		declareStream(t, ch, "s", amqp.Field{Key: "x-stream-max-segment-size-bytes", Value: int64(300_000)},
			amqp.Field{Key: "x-max-length-bytes", Value: int64(1_500_000)})
		mu.Lock()
		watching = true
		mu.Unlock()
		for id := range uint64(120) {
			must(t, send(ch, publishing{key: "s", id: id + 1, bodyBytes: 50_000, persistent: true}))
			ch.conn.Flush()
			if id%7 == 0 {
				must(t, settled(e))
				confirmed.Store(id + 1)
			}
			if id%50 == 49 {
				if err := probe(e).Janitor().Checkpoint(never); err != nil {
					t.Fatal(err)
				}
			}
		}
		e.Abandon()
		if len(crashes) < 5 {
			t.Errorf("%d crashes only", len(crashes))
		}
		for i, c := range crashes {
			e := openDurable(t, c.disk)
			got := inStream(t, e, "s", "first")
			if n := uint64(len(got)); n == 0 && c.confirmed > 0 || n > 0 && (got[n-1] < c.confirmed || !slices.Equal(got, upTo(got[n-1])[got[0]-1:])) {
				t.Errorf("seed %d, crash %d: %d were confirmed, there is %v", seed, i, c.confirmed, got)
			}
			e.Abandon()
		}
	}
}

// Without a data directory a stream is in memory, and what it drops is free again.
func TestStreamInMemory(t *testing.T) {
	e := newTestEngine(t, engine.Config{Clock: newHandClock()})
	_, ch := open(t, e)
	declareStream(t, ch, "s", amqp.Field{Key: "x-stream-max-segment-size-bytes", Value: int64(1)},
		amqp.Field{Key: "x-max-length-bytes", Value: int64(1_000_000)})
	for id := range uint64(400) {
		must(t, send(ch, publishing{key: "s", id: id + 1, bodyBytes: 10_000}))
		ch.conn.Flush()
		probe(e).Wait()
	}
	got := inStream(t, e, "s", "first")
	if n := uint64(len(got)); n < 70 || n > 150 || !slices.Equal(got, upTo(400)[400-n:]) {
		t.Errorf("there is %v", got)
	}
	streams := &probe(e).Alarm().Budget.Streams
	if bytes := streams.Load(); bytes < 700_000 || bytes > 1_500_000 {
		t.Errorf("%d bytes are counted", bytes)
	}
	must(t, ch.DeleteQueue(&wire.QueueDelete{Queue: "s"}, func(uint32) {}))
	if refs, _ := e.Stored(); refs != 0 || streams.Load() != 0 {
		t.Errorf("%d references and %d bytes are left", refs, streams.Load())
	}
}

// What is in a stream's files was durable in the log before.
func TestStreamFollowsLog(t *testing.T) {
	fault := vfs.NewFault(vfs.NewMem())
	e := openDurable(t, fault)
	defer e.Abandon()
	_, ch := open(t, e)
	declareStream(t, ch, "s")
	var watching atomic.Bool
	var early atomic.Int32
	log := probe(e).Log()
	fault.Add(vfs.Rule{Kinds: vfs.OpWrite, Name: "segment-*", Before: func(vfs.Op) {
		if watching.Load() && log.Durable() < log.End() {
			early.Add(1)
		}
	}})
	for range 20 {
		must(t, send(ch, publishing{key: "s", bodyBytes: 100_000, persistent: true}))
		ch.conn.Flush()
		must(t, settled(e))
		watching.Store(true)
		for range 2 { // the first one completes a chunk that is durable so far
			must(t, send(ch, publishing{key: "s", bodyBytes: 100_000, persistent: true}))
		}
		ch.conn.Flush()
		must(t, settled(e))
		probe(e).Wait()
		watching.Store(false)
		if err := probe(e).Janitor().Checkpoint(never); err != nil {
			t.Fatal(err)
		}
	}
	if n := early.Load(); n > 0 {
		t.Errorf("%d writes came before the log was durable", n)
	}
}

// While the disk takes nothing for a stream's files, messages stay in the log. Whoever publishes more
// than fits is refused, and everything goes on when the disk works again.
func TestStreamWithoutDisk(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds")
	}
	for _, kinds := range []vfs.OpKind{vfs.OpWrite, vfs.OpDatasync}[:min(2, effort.Of(t, 1, 1))] {
		mem := vfs.NewMem()
		fault := vfs.NewFault(mem)
		e := openDurable(t, fault)
		c, ch := open(t, e)
		declareStream(t, ch, "s")
		fault.Add(vfs.Rule{Kinds: kinds, Name: "segment-*", Err: syscall.ENOSPC})
		must(t, ch.SelectConfirm())
		taken := uint64(0)
		for id := uint64(1); taken == 0; id++ {
			if id > 1000 {
				t.Fatal("a stream without a disk takes everything")
			}
			must(t, send(ch, publishing{key: "s", id: id, bodyBytes: 250_000, persistent: true}))
			ch.conn.Flush()
			must(t, settled(e))
			for _, r := range drain(t, c) {
				if nack, ok := r.method.(*wire.BasicNack); ok && taken == 0 {
					taken = nack.DeliveryTag - 1
				}
			}
		}
		if err := probe(e).Janitor().Checkpoint(never); err == nil {
			t.Error("a checkpoint without the stream")
		}
		crashed := mem.CrashClone(vfs.CrashModes()[0], rand.New(rand.NewPCG(1, 1)))
		fault.Clear()
		if err := probe(e).Janitor().Checkpoint(never); err != nil {
			t.Error(err)
		}
		sameIDs(t, "with a disk again", inStream(t, e, "s", "first"), upTo(taken)...)
		if bytes := probe(e).Alarm().Budget.Streams.Load(); bytes != 0 {
			t.Errorf("%d bytes are counted", bytes)
		}
		e.Abandon()
		full := vfs.NewFault(crashed)
		full.Add(vfs.Rule{Kinds: kinds, Name: "segment-*", Err: syscall.ENOSPC})
		e = openDurable(t, full)
		full.Clear()
		sameIDs(t, "after a crash", inStream(t, e, "s", "first"), upTo(taken)...)
		e.Abandon()
	}
}

// A chunk header that is damaged costs the messages of that chunk, also in the newest segment. What
// was in the files behind it is there, and what only the log had, too.
func TestStreamDamaged(t *testing.T) {
	fsys := vfs.NewMem()
	e := openDurable(t, fsys)
	_, ch := open(t, e)
	declareStream(t, ch, "s")
	publish := func(from, to uint64) {
		for id := from; id <= to; id++ {
			must(t, send(ch, publishing{key: "s", id: id, bodyBytes: 100_000, persistent: true}))
		}
		ch.conn.Flush()
		must(t, settled(e))
	}
	publish(1, 20)
	if err := probe(e).Janitor().Checkpoint(never); err != nil {
		t.Fatal(err)
	}
	publish(21, 21)
	sameIDs(t, "before", inStream(t, e, "s", "first"), upTo(21)...)
	probe(e).Wait()
	if bytes := probe(e).Alarm().Budget.StreamReads.Load(); bytes != 0 {
		t.Errorf("%d bytes are counted for consumers that have gone", bytes)
	}
	e.Abandon()
	dirs, err := fsys.List("/data/streams")
	if err != nil || len(dirs) != 1 {
		t.Fatal(dirs, err)
	}
	dir := "/data/streams/" + dirs[0]
	segments, err := fsys.List(dir)
	if err != nil || len(segments) != 1 {
		t.Fatal(segments, err)
	}
	f, err := fsys.Open(dir + "/" + segments[0])
	if err != nil {
		t.Fatal(err)
	}
	if _, err := f.WriteAt([]byte("damage"), 16); err != nil { // the header of the first chunk
		t.Fatal(err)
	}
	for range 2 {
		e = openDurable(t, fsys)
		got := inStream(t, e, "s", "first")
		if n := len(got); n < 17 || n > 20 || !slices.Equal(got, upTo(21)[21-n:]) {
			t.Errorf("there is %v", got)
		}
		if err := e.Close(); err != nil {
			t.Error(err)
		}
	}
}
