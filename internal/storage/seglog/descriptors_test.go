package seglog

import (
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/warrenmq/warren/internal/storage/vfs"
	"github.com/warrenmq/warren/internal/testkit/effort"
)

// opsDescriptor are the operations that take a file descriptor.
const opsDescriptor = vfs.OpCreate | vfs.OpOpen | vfs.OpOpenRead | vfs.OpList | vfs.OpSyncDir | vfs.OpLock

// TestNoDescriptor lets every operation that takes a file descriptor find none, each
// in turn. A log that is in use goes on as if nothing had been; one that is being
// opened says so, and opens the next time.
func TestNoDescriptor(t *testing.T) {
	counting := vfs.NewFault(vfs.NewMem())
	(&faultRun{}).workload(counting)
	total := counting.Count(opsDescriptor)
	if total < 30 {
		t.Fatalf("the workload has %d such operations only", total)
	}
	running, runs := 0, 0
	for _, errno := range []syscall.Errno{syscall.EMFILE, syscall.ENFILE} {
		for n := 1; n <= total; n += max(1, total/effort.Of(t, 6, total/4)) {
			runs++
			mem := vfs.NewMem()
			fault := vfs.NewFault(mem)
			struck := fault.Add(vfs.Rule{Kinds: opsDescriptor, Nth: n, Err: errno})
			r := &faultRun{}
			r.workload(fault)
			if r.openErr != nil {
				if !vfs.IsNoDescriptor(r.openErr) {
					t.Fatalf("%d: %v", n, r.openErr)
				}
				r = &faultRun{}
				r.workload(fault)
			} else if struck() > 0 {
				running++
			}
			if r.openErr != nil || r.waitErr != nil || r.dropErr != nil || r.closeErr != nil || r.failures.Load() > 0 {
				t.Fatalf("%s at operation %d: open %v, wait %v, drop %v, close %v, %d failures",
					errno, n, r.openErr, r.waitErr, r.dropErr, r.closeErr, r.failures.Load())
			}
			if r.durable != r.appended {
				t.Fatalf("%s at operation %d: durable up to %d of %d", errno, n, r.durable, r.appended)
			}
			l, report, err := Open(faultConfig(mem, &faultRun{}), func(Entry) error { return nil })
			if err != nil || report.NextLSN != r.appended {
				t.Fatalf("%s at operation %d: opened again up to %v: %v", errno, n, report, err)
			}
			l.Abandon()
		}
	}
	if running < runs/2 {
		t.Errorf("only %d of %d found none while the log was in use", running, runs)
	}
}

// TestFilesOpenForReading: with many files that are full, the log holds as many
// descriptors as its file system allows it, and reads from all of them.
func TestFilesOpenForReading(t *testing.T) {
	mem := vfs.NewMem()
	below := &openFiles{FS: mem}
	c := faultConfig(vfs.NewHandles(below, 2, func(int) bool { return false }), &faultRun{})
	c.ResidentBytes = 1 << 20
	var all []Entry
	l, _, err := Open(c, func(Entry) error { return nil })
	if err != nil {
		t.Fatal(err)
	}
	for range 12 {
		all = append(all, putAll(l, true, 900_000)...)
		if err := l.WaitDurable(l.End()); err != nil {
			t.Fatal(err)
		}
	}
	if n := len(l.Files()); n < 10 {
		t.Fatalf("there are %d files only", n)
	}
	look := func(l *Log) {
		t.Helper()
		for _, e := range all {
			if err := l.Load(e.Place); err != nil {
				t.Fatal(err)
			}
		}
		// The lock, the file that is written, a spare that is being made, two to read.
		if n := below.count.Load(); n > 5 {
			t.Errorf("%d files are open", n)
		}
	}
	look(l)
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	if n := below.count.Load(); n != 0 {
		t.Errorf("%d files are still open", n)
	}
	l, _, err = Open(c, func(Entry) error { return nil })
	if err != nil {
		t.Fatal(err)
	}
	look(l)
	l.Abandon()
}

// openFiles counts the files that are open.
type openFiles struct {
	vfs.FS
	count atomic.Int32
}

func (o *openFiles) counted(f vfs.File, err error) (vfs.File, error) {
	if err != nil {
		return nil, err
	}
	o.count.Add(1)
	return &openFile{File: f, all: o}, nil
}

func (o *openFiles) Create(name string) (vfs.File, error)   { return o.counted(o.FS.Create(name)) }
func (o *openFiles) Open(name string) (vfs.File, error)     { return o.counted(o.FS.Open(name)) }
func (o *openFiles) OpenRead(name string) (vfs.File, error) { return o.counted(o.FS.OpenRead(name)) }

type openFile struct {
	vfs.File
	all *openFiles
}

func (f *openFile) Close() error {
	f.all.count.Add(-1)
	return f.File.Close()
}
