package durable

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/warrenmq/warren/internal/storage/store"
)

// diskWatch raises and clears the disk alarm. It checks more often when less space is left: a fast
// disk can take gigabytes in a second, and publishers have to be blocked while there is still room
// for what is already on its way.
type diskWatch struct {
	e       Engine
	disk    *store.Disk
	minFree atomic.Uint64
	best    uint64 // the most free space seen so far
	end     chan struct{}
	ended   sync.WaitGroup
	looking sync.Mutex // so that an older measurement does not overwrite a newer one
}

const (
	diskWatchSlow = time.Second
	diskWatchFast = 10 * time.Millisecond
	// diskWatchNear: when free space is within this distance of the limit, checks become fast. It
	// is more than a disk can take in diskWatchSlow.
	diskWatchNear = 4 << 30
)

// newDiskWatch makes a watch with a limit. If minFree is 0, the limit is the space that the log
// needs to go on with acks.
func newDiskWatch(e Engine, disk *store.Disk, minFree uint64) *diskWatch {
	w := &diskWatch{e: e, disk: disk, end: make(chan struct{})}
	w.setLimit(minFree)
	return w
}

// setLimit changes the limit. 0 means the same as for newDiskWatch.
func (w *diskWatch) setLimit(minFree uint64) {
	if minFree == 0 {
		minFree = 2 * uint64(w.disk.FirstFileBytes())
	}
	w.minFree.Store(minFree)
}

// start checks the space on a goroutine of its own, until close.
func (w *diskWatch) start() {
	w.ended.Go(func() {
		for {
			timer := time.NewTimer(w.look())
			select {
			case <-w.end:
				timer.Stop()
				return
			case <-timer.C:
			}
		}
	})
}

func (w *diskWatch) close() {
	close(w.end)
	w.ended.Wait()
}

// look sets the alarm and returns when to check again. Once the alarm is up, it stays until free
// space exceeds the limit by half, so that it does not flicker. On a disk that is too small for
// that, whose queues may be empty by then, a smaller margin is enough. If the reserve was needed,
// the alarm also stays up until there is a new one.
func (w *diskWatch) look() (again time.Duration) {
	w.looking.Lock()
	defer w.looking.Unlock()
	free, err := w.disk.Free()
	if err != nil {
		return diskWatchSlow
	}
	w.best = max(w.best, free)
	limit := w.minFree.Load()
	if w.e.DiskAlarm() {
		limit += w.margin()
	}
	w.e.SetDiskAlarm(free < limit || w.disk.Full())
	w.disk.BoundBacklog(w.backlog(free))
	if free < w.minFree.Load()+diskWatchNear {
		return diskWatchFast
	}
	return diskWatchSlow
}

// backlog returns how much of the log may wait for the disk, or 0 if there is space enough. A fast
// publisher can fill the disk between two checks. Then the log has only what the reserve gives back,
// which is three quarters of it, and some of that goes to writes that were already on their way.
func (w *diskWatch) backlog(free uint64) int64 {
	if free >= w.minFree.Load()+backlogNear {
		return 0
	}
	return max(w.disk.Reserved()/3, leastBacklog)
}

const (
	// backlogNear is how far above the limit the backlog is bounded: more than two of the largest
	// backlogs.
	backlogNear  = 128 << 20
	leastBacklog = 256 << 10
)

// margin is how much space beyond the limit has to be free before the alarm clears.
func (w *diskWatch) margin() uint64 {
	if w.best <= w.minFree.Load() {
		return 0
	}
	return min(w.minFree.Load()/2, (w.best-w.minFree.Load())/4)
}
