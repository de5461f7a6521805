package channel

import (
	"errors"
	"fmt"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/warrenmq/warren/internal/core/wire"
	"github.com/warrenmq/warren/internal/engine"
	"github.com/warrenmq/warren/internal/storage/vfs"
	"github.com/warrenmq/warren/internal/testkit/effort"
)

// opsDescriptor are the operations that take a file descriptor.
const opsDescriptor = vfs.OpCreate | vfs.OpOpen | vfs.OpOpenRead | vfs.OpList | vfs.OpSyncDir | vfs.OpLock

// TestNoDescriptorAnywhere lets the operations that take a file descriptor find none,
// each in turn and three times over: the engine goes on, confirms everything, and has
// everything after a kill.
func TestNoDescriptorAnywhere(t *testing.T) {
	for name, blobBytes := range bodyPlaces() {
		t.Run(name, func(t *testing.T) {
			count := vfs.NewFault(vfs.NewMem())
			runFault(t, count, blobBytes, nil)
			n, met, runs := count.Count(opsDescriptor), 0, 0
			for k := 1; k <= n; k += max(1, n/effort.Of(t, 3, 8)) {
				runs++
				mem := vfs.NewMem()
				fault := vfs.NewFault(mem)
				struck := fault.Add(vfs.Rule{Kinds: opsDescriptor, Nth: k, Err: syscall.EMFILE})
				fault.Add(vfs.Rule{Kinds: opsDescriptor, Nth: k + 1, Err: syscall.ENFILE})
				fault.Add(vfs.Rule{Kinds: opsDescriptor, Nth: k + 2, Err: syscall.EMFILE})
				r := runFault(t, fault, blobBytes, nil)
				met += struck()
				if err := r.e.Err(); err != nil {
					t.Fatalf("operation %d of %d: the engine has stopped: %v", k, n, err)
				}
				if got := r.answered(); got != 30+faultFlood || len(r.refused) > 0 {
					t.Fatalf("operation %d of %d: %d are answered, %d of them refused", k, n, got, len(r.refused))
				}
				disk := mem.Clone()
				r.e.Abandon()
				e, err := engine.New(durableConfig(disk, newHandClock()))
				if err != nil {
					t.Fatal(err)
				}
				r.compare(e, fmt.Sprintf("operation %d found no descriptor, then kill", k))
				e.Abandon()
			}
			if met < runs*3/4 {
				t.Errorf("only %d of %d operations found no descriptor", met, runs)
			}
		})
	}
}

// noFiles is a file system on which for a while nothing can be opened for reading.
type noFiles struct {
	vfs.FS
	none atomic.Bool
	met  atomic.Int64
}

func (f *noFiles) OpenRead(name string) (vfs.File, error) {
	if f.none.Load() {
		f.met.Add(1)
		return nil, fmt.Errorf("open %s: %w", name, syscall.EMFILE)
	}
	return f.FS.OpenRead(name)
}

// TestMessagesWaitForDescriptors: messages whose bodies are in files that cannot be
// opened just now are not set aside; they come once there are descriptors again.
func TestMessagesWaitForDescriptors(t *testing.T) {
	for name, blobBytes := range map[string]uint64{"in the log": 0, "in blobs": 50_000} {
		t.Run(name, func(t *testing.T) {
			fsys := &noFiles{FS: vfs.NewMem()}
			c := durableConfig(fsys, newHandClock())
			c.Disk.BlobBytes, c.Disk.ReadFiles = blobBytes, 1
			e, err := engine.New(c)
			if err != nil {
				t.Fatal(err)
			}
			conn, ch := open(t, e)
			declare(t, ch, &wire.QueueDeclare{Queue: "q", Durable: true})
			for id := range uint64(30) {
				must(t, send(ch, publishing{key: "q", id: id + 1, bodyBytes: 200_000, persistent: true}))
				conn.Flush()
				must(t, settled(e))
			}
			if err := e.Close(); err != nil {
				t.Fatal(err)
			}
			// Nothing is in memory after a start from a checkpoint.
			if e, err = engine.New(c); err != nil {
				t.Fatal(err)
			}
			defer e.Abandon()
			fsys.none.Store(true)
			conn, ch = open(t, e)
			consume(t, ch, Consume{Queue: "q", Tag: "t"})
			got := map[uint64]bool{}
			for fsys.met.Load() < 5 {
				for _, r := range drain(t, conn) {
					got[r.id] = true
				}
				yield()
			}
			if len(got) == 30 {
				t.Fatal("all came without opening a file")
			}
			fsys.none.Store(false)
			waitIDs(t, conn, got, 30)
			if len(got) != 30 {
				t.Errorf("%d of 30 came", len(got))
			}
			if err := e.Err(); err != nil && !errors.Is(err, syscall.EMFILE) {
				t.Error(err)
			}
		})
	}
}
