package seglog

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/warrenmq/warren/internal/storage/vfs"
)

// openEntries opens a log and returns what is in it.
func openEntries(t *testing.T, c Config) (*Log, []Entry, *Report) {
	t.Helper()
	var got []Entry
	l, report, err := Open(c, func(e Entry) error {
		e.Payload = append([]byte(nil), e.Payload...)
		got = append(got, e)
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return l, got, report
}

// bytesOf is the size of a file, -1 if it is not there.
func bytesOf(fsys vfs.FS, name string) int64 {
	size, err := fsys.Stat(filepath.Join("/data", name))
	if err != nil {
		return -1
	}
	return size
}

func spaceConfig(fsys vfs.FS) Config {
	c := memConfig(fsys)
	c.Dir, c.FileBytes, c.FirstFileBytes, c.Spares = "/data", 4<<20, 1<<20, 2
	return c
}

// TestSparesFollowTheSpace: they are made and kept where there is much, and given up
// where there is little; then files are small, too.
func TestSparesFollowTheSpace(t *testing.T) {
	const limit = 10 << 20
	mem := vfs.NewMem()
	fault := vfs.NewFault(mem)
	c := spaceConfig(fault)
	c.MinFreeBytes = limit
	l, _, _ := openInlineT(t, c)
	spares := func() (n int) {
		names, err := mem.List("/data")
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range names {
			if strings.HasPrefix(name, sparePrefix) {
				n++
			}
		}
		return n
	}
	work := func() {
		for range 12 {
			putAll(l, true, 900_000)
			l.step()
			l.TidySpares()
		}
	}
	work()
	have := spares()
	if n := have; n == 0 || l.NextFileBytes() != c.FileBytes {
		t.Fatalf("with much space: %d spares, files of %d", n, l.NextFileBytes())
	}
	fault.SetFree(limit + spareShare*c.FileBytes)
	l.TidySpares()
	if n := spares(); n != have || l.NextFileBytes() != c.FileBytes {
		t.Errorf("with just enough: %d spares, files of %d", n, l.NextFileBytes())
	}
	fault.SetFree(limit + spareShare*c.FileBytes - 1)
	l.TidySpares()
	if n := spares(); n != 0 || l.NextFileBytes() != 3<<20 {
		t.Errorf("with less: %d spares, files of %d", n, l.NextFileBytes())
	}
	work() // what the spares have left is no reason to make them again
	if n := spares(); n != 0 {
		t.Errorf("a little later there are %d spares", n)
	}
	fault.SetFree(limit / 2)
	l.TidySpares()
	if l.NextFileBytes() != c.FirstFileBytes {
		t.Errorf("below the limit: files of %d", l.NextFileBytes())
	}
	last := l.Files()[0].Number
	for i := 0; len(l.Files()) > 1; i++ {
		if err := l.Drop(l.Files()[0].Number); err != nil || i > 100 {
			t.Fatal(err)
		}
	}
	if n := spares(); n != 0 {
		t.Errorf("files from log-%d on that were given up are kept as %d spares", last, n)
	}
	l.Abandon()
}

// TestRoll: the file that is written can be given up after it, and what it had room
// for is free at once.
func TestRoll(t *testing.T) {
	for _, inline := range []bool{true, false} {
		mem := vfs.NewMem()
		c := spaceConfig(mem)
		var l *Log
		if inline {
			l, _, _ = openInlineT(t, c)
		} else {
			l, _, _ = open(t, c)
		}
		step := func() {
			if inline {
				l.step()
			} else if err := l.WaitDurable(l.End()); err != nil {
				t.Fatal(err)
			}
		}
		if err := l.Roll(0); err != nil || len(l.Files()) != 0 {
			t.Fatalf("before anything was written: %v, %v", l.Files(), err)
		}
		var want []Entry
		for i := range 3 {
			want = append(want, putAll(l, true, 100, 2000)...)
			step()
			if err := l.Roll(2 << 20); err != nil || len(l.Files()) != i+1 {
				t.Fatalf("a file that takes less: %v, %v", l.Files(), err)
			}
			before := l.Files()[i]
			if bytesOf(mem, logName(before.Number)) < 1<<20 {
				t.Fatal("it has no room in advance")
			}
			if err := l.Roll(1 << 20); err != nil || len(l.Files()) != i+2 {
				t.Fatalf("rolled: %v, %v", l.Files(), err)
			}
			if n := bytesOf(mem, logName(before.Number)); n > 2*sectorBytes {
				t.Errorf("what it had room for is not given back: %d bytes", n)
			}
			if bytesOf(mem, logName(l.Files()[i+1].Number)) < 0 {
				t.Error("the next file does not exist")
			}
			if err := l.Load(want[len(want)-1].Place); err != nil {
				t.Error(err)
			}
		}
		first := l.Files()[0].Number
		if err := l.Drop(first); err != nil {
			t.Error(err)
		}
		l.Abandon()
		l, got, _ := openEntries(t, c)
		if err := sameEntries(got, want[2:]); err != nil || len(got) != len(want)-2 {
			t.Errorf("inline %t: after a kill: %d records, %v", inline, len(got), err)
		}
		l.Abandon()
	}
}

// TestTailOnADiskWithoutAnyRoom: not one byte is free, and nothing is kept back. What
// nothing shows to be durable is written again where it stands.
func TestTailOnADiskWithoutAnyRoom(t *testing.T) {
	mem := vfs.NewMem()
	c := spaceConfig(mem)
	c.Spares, c.IdleDelay = -1, -time.Second
	l, _, _ := open(t, c)
	var want []Entry
	for range 3 {
		want = append(want, putAll(l, true, 100, 30_000)...)
		if err := l.WaitDurable(l.End()); err != nil {
			t.Fatal(err)
		}
	}
	l.Abandon()
	for life := range 3 {
		full := vfs.NewFault(mem)
		full.SetFree(0)
		c.FS = full
		l, got, report := openEntries(t, c)
		if err := sameEntries(got, want); err != nil || len(got) != len(want) || report.Reappended == 0 {
			t.Fatalf("life %d: %d records of %d, %+v: %v", life, len(got), len(want), report, err)
		}
		for _, e := range got {
			if err := l.Load(e.Place); err != nil {
				t.Error(err)
			}
		}
		if life == 2 {
			// Room for what is appended comes from what the first file did not use.
			want = append(want, putAll(l, true, 100)...)
			if err := l.WaitDurable(l.End()); err != nil {
				t.Fatal(err)
			}
		}
		l.Abandon()
		mem = mem.CrashClone(vfs.KeepNone, nil)
	}
	c.FS = mem
	l, got, _ := openEntries(t, c)
	if err := sameEntries(got, want); err != nil || len(got) != len(want) {
		t.Errorf("%d records of %d: %v", len(got), len(want), err)
	}
	l.Abandon()
}

// TestReserveOverManyRuns: each run on a full disk leaves something to the next.
func TestReserveOverManyRuns(t *testing.T) {
	mem := vfs.NewMem()
	c := spaceConfig(mem)
	c.Spares = -1
	l, _, _ := open(t, c)
	if err := l.KeepReserve(8<<20, 0); err != nil {
		t.Fatal(err)
	}
	l.Abandon()
	for run := range 3 {
		full := vfs.NewFault(mem)
		full.SetFree(0)
		told := 0
		c.FS, c.OnFull = full, func() { told++ }
		l, _, _ := open(t, c)
		putAll(l, true, 1000)
		if err := l.WaitDurable(l.End()); err != nil {
			t.Fatalf("run %d: %v", run, err)
		}
		if told != 1 || !l.Full() || l.Reserved() != bytesOf(mem, reserveName) || l.Reserved() != 8<<20>>(2*(run+1)) {
			t.Fatalf("run %d: the owner was told %d times; %d bytes are left, %d on the disk", run, told, l.Reserved(), bytesOf(mem, reserveName))
		}
		l.Abandon()
	}
}
