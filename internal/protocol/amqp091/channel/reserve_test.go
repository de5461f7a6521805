package channel

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/warrenmq/warren/internal/core/wire"
	"github.com/warrenmq/warren/internal/engine"
	"github.com/warrenmq/warren/internal/engine/durable"
	"github.com/warrenmq/warren/internal/storage/vfs"
	"github.com/warrenmq/warren/internal/testkit/effort"
)

// fullDisk is an engine with ten files of messages, on a disk that has become full
// to the last byte.
func fullDisk(t *testing.T) (fsys *vfs.Fault, e *engine.Engine, said *strings.Builder) {
	t.Helper()
	fsys = vfs.NewFault(vfs.NewMem())
	config := durableConfig(fsys, newHandClock())
	said = &strings.Builder{}
	config.Logger = slog.New(slog.NewTextHandler(said, nil))
	config.Disk.MinFreeBytes = 2 << 20
	e, err := engine.New(config)
	if err != nil {
		t.Fatal(err)
	}
	conn, ch := open(t, e)
	for _, name := range []string{"consumed", "deleted"} {
		declare(t, ch, &wire.QueueDeclare{Queue: name, Durable: true})
		for id := range uint64(25) {
			must(t, send(ch, publishing{key: name, id: id + 1, bodyBytes: 200_000, persistent: true}))
			conn.Flush()
			must(t, settled(e))
		}
	}
	probe(e).Janitor().Round()
	if probe(e).Janitor().Disk().Reserved() < 1<<20 {
		t.Fatalf("%d bytes are kept back", probe(e).Janitor().Disk().Reserved())
	}
	fsys.SetFree(0)
	probe(e).Janitor().Round()
	fsys.SetFree(0) // and the room of the spares is gone too
	probe(e).Janitor().Round()
	if !probe(e).Alarm().Up() {
		t.Fatal("publishers are not blocked on a full disk")
	}
	return fsys, e, said
}

// TestFullDisk frees a full disk by what clients do: acks, and the deletion of a
// queue. It takes a checkpoint that is not due otherwise, and the reserve; and
// then publishers go on and the reserve comes back.
func TestFullDisk(t *testing.T) {
	for _, how := range []string{"acks", "delete", "purge"} {
		t.Run(how, func(t *testing.T) {
			fsys, e, said := fullDisk(t)
			conn, ch := open(t, e)
			switch how {
			case "acks":
				takeAll(t, conn, ch, "consumed")
			case "delete":
				must(t, ch.DeleteQueue(&wire.QueueDelete{Queue: "deleted"}, func(uint32) {}))
			case "purge":
				_, err := ch.Purge("deleted")
				must(t, err)
			}
			for range 3 {
				probe(e).Janitor().Round()
			}
			if err := e.Err(); err != nil {
				t.Fatal(err)
			}
			if probe(e).Alarm().Up() {
				free, _ := probe(e).Janitor().Disk().Free()
				t.Fatalf("publishers are blocked still, with %d bytes free and %d kept back: %s", free, probe(e).Janitor().Disk().Reserved(), said)
			}
			if strings.Contains(said.String(), "cannot write a checkpoint") || !strings.Contains(said.String(), "releasing the reserved space") {
				t.Errorf("not by the reserve: %s", said)
			}
			fsys.SetFree(64 << 20)
			probe(e).Janitor().Round()
			if probe(e).Janitor().Disk().Reserved() < 1<<20 {
				t.Errorf("with space again, %d bytes are kept back", probe(e).Janitor().Disk().Reserved())
			}
			must(t, send(ch, publishing{key: "consumed", id: 99, persistent: true}))
			conn.Flush()
			must(t, settled(e))
			if err := e.Close(); err != nil {
				t.Error(err)
			}
		})
	}
}

// takeAll consumes a queue with acks.
func takeAll(t *testing.T, conn *Conn, ch *Channel, name string) {
	t.Helper()
	for {
		ok, err := ch.Get(name, false)
		must(t, err)
		if !ok {
			break
		}
		for _, r := range drain(t, conn) {
			if m, is := r.method.(*wire.BasicGetOk); is {
				must(t, ch.Ack(m.DeliveryTag, false))
			}
		}
	}
	conn.Flush()
	must(t, settled(ch.conn.Engine()))
}

// TestNoReserveOnASmallDisk: it does not take what publishers need.
func TestNoReserveOnASmallDisk(t *testing.T) {
	fsys := vfs.NewFault(vfs.NewMem())
	config := durableConfig(fsys, newHandClock())
	config.Disk.MinFreeBytes = 2 << 20
	e, err := engine.New(config)
	if err != nil {
		t.Fatal(err)
	}
	defer e.Abandon()
	fsys.SetFree(4 << 20)
	probe(e).Janitor().Round()
	if probe(e).Janitor().Disk().Reserved() != durable.SmallReserveBytes || probe(e).Alarm().Up() {
		t.Errorf("%d bytes are kept back; alarm %t", probe(e).Janitor().Disk().Reserved(), probe(e).Alarm().Up())
	}
}

// TestStartOnAFullDisk lets the disk become full after every so many bytes of a
// workload, and then a kill or a power loss comes. The next start finds not one byte
// free, and is killed after some acks, three times: each starts with what was
// confirmed, and once everything is consumed publishers are not blocked.
func TestStartOnAFullDisk(t *testing.T) {
	step := int64(3_500_021 / effort.Of(t, 4, 8))
	for _, blobBytes := range []uint64{0, 50_000} {
		for n := 0; ; n++ {
			mem := vfs.NewMem()
			fault := vfs.NewFault(mem)
			if !fullAfter(t, mem, fault, blobBytes, 2<<20+int64(n)*step) {
				t.Logf("full at %d places", n)
				break
			}
			if t.Failed() {
				return
			}
		}
	}
}

// fullAfter reports whether the disk was full before the workload was over.
func fullAfter(t *testing.T, mem *vfs.MemFS, fault *vfs.Fault, blobBytes uint64, bytes int64) (full bool) {
	t.Helper()
	fault.SetFree(bytes)
	r := runFault(t, fault, blobBytes, &faultRun{})
	full = r.e.Err() != nil || probe(r.e).Janitor().Disk().Full() || len(r.refused) > 0
	reserved := probe(r.e).Janitor().Disk().Reserved() > 0
	images := map[string]*vfs.MemFS{"kill": mem.Clone(), "power loss": mem.CrashClone(vfs.KeepNone, nil)}
	r.e.Abandon()
	for how, image := range images {
		when := fmt.Sprintf("full after %d bytes, then %s", bytes, how)
		var e *engine.Engine
		there, free := map[uint64]int{}, int64(0)
		for life := 0; ; life++ {
			disk := vfs.NewFault(image)
			disk.SetFree(free)
			config := durableConfig(disk, newHandClock())
			said := &strings.Builder{}
			config.Logger = slog.New(slog.NewTextHandler(said, nil))
			var err error
			if e, err = engine.New(config); err != nil {
				t.Errorf("%s: life %d does not start: %v", when, life, err)
				return full
			}
			probe(e).Janitor().Look()
			conn, ch := open(t, e)
			if life < 3 {
				if life == 0 {
					r.mustHold(e, when)
				}
				// One message of each queue, in doubt whether the ack survives.
				for _, name := range r.declared {
					takeSome(t, conn, ch, name, 1, there)
				}
				left, err := disk.Free("/data")
				if err != nil {
					t.Fatal(err)
				}
				image, free = image.Clone(), int64(left)
				e.Abandon()
				continue
			}
			for _, name := range []string{"q0", "q1"} {
				if queueNamed(e, name) != nil {
					takeSome(t, conn, ch, name, 1<<20, there)
				}
			}
			if err := e.Err(); err != nil && reserved {
				t.Errorf("%s: it stops while it is emptied: %v", when, err)
			}
			for range 4 {
				probe(e).Janitor().Round()
			}
			if probe(e).Alarm().Up() && e.Err() == nil && reserved {
				free, _ := disk.Free("/data")
				t.Errorf("%s: publishers are blocked with every queue empty, %d bytes free: %s", when, free, said)
			}
			break
		}
		e.Abandon()
	}
	return full
}

// mustHold looks whether everything that was confirmed is in its queue, without
// taking it.
func (r *faultRun) mustHold(e *engine.Engine, when string) {
	there := 0
	for _, q := range probe(e).Queues() {
		q.Lock()
		there += q.Machine().ReadyCount()
		q.Unlock()
	}
	want := 0
	for id, ok := range r.confirmed {
		if ok && !r.taken[id] {
			want++
		}
	}
	if there < want {
		r.t.Errorf("%s: %d messages, of which %d were confirmed", when, there, want)
	}
}

// takeSome acknowledges so many messages of a queue, or all. It ends without an error
// if the engine does.
func takeSome(t *testing.T, conn *Conn, ch *Channel, name string, most int, there map[uint64]int) {
	t.Helper()
	for range most {
		ok, err := ch.Get(name, false)
		if err != nil || !ok {
			break
		}
		for _, r := range drain(t, conn) {
			if m, is := r.method.(*wire.BasicGetOk); is {
				there[r.id]++
				must(t, ch.Ack(m.DeliveryTag, false))
			}
		}
	}
	conn.Flush()
	_ = settled(ch.conn.Engine())
}
