package durable

import (
	"testing"

	"github.com/warrenmq/warren/internal/storage/store"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

// alarmed is an engine of which only the disk alarm is needed.
type alarmed struct {
	Engine
	up bool
}

func (a *alarmed) DiskAlarm() bool       { return a.up }
func (a *alarmed) SetDiskAlarm(low bool) { a.up = low }

// nothing takes what a directory holds in which there is nothing.
type nothing struct{ store.Restorer }

func (nothing) Begin(store.Recovery) {}

// TestDiskWatch: the alarm comes below the limit, stays until there is half as
// much more, and is looked for often while it is near.
func TestDiskWatch(t *testing.T) {
	const limit = 100
	fsys := vfs.NewFault(vfs.NewMem())
	disk, _, err := store.OpenDisk(store.DiskConfig{FS: fsys, Dir: "/data", MinFreeBytes: limit}, nothing{})
	if err != nil {
		t.Fatal(err)
	}
	defer disk.Close()
	e := &alarmed{}
	var w *diskWatch
	for _, x := range []struct {
		free int64
		up   bool
	}{
		{400, false}, {limit, false}, {limit - 1, true}, {limit, true}, {limit*3/2 - 1, true}, {limit * 3 / 2, false}, {limit, false},
		// On a disk with less than half as much more there is never so much.
		{140, false}, {limit - 1, true}, {limit + 9, true}, {limit + 10, false},
		// One that was full from the beginning.
		{0, true}, {limit - 1, true}, {limit, false},
	} {
		if x.free == 400 || x.free == 140 || x.free == 0 {
			w = newDiskWatch(e, disk, limit)
		}
		fsys.SetFree(x.free)
		if again := w.look(); again != diskWatchFast {
			t.Errorf("%d bytes free: looks again after %s", x.free, again)
		}
		if e.up != x.up {
			t.Errorf("%d bytes free: alarm %v, want %v", x.free, e.up, x.up)
		}
	}
}
