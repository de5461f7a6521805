package durable

import (
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/warrenmq/warren/internal/core/queue"
	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/storage/seglog"
	"github.com/warrenmq/warren/internal/storage/store"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

// Janitor keeps the data directory small and watches the free space. It deletes log files in which
// nothing is needed any more. When much of the log is dead, it moves the remaining messages of the
// emptiest file to the end of the log.
type Janitor struct {
	e          Engine
	disk       *store.Disk
	logger     *slog.Logger
	watch      *diskWatch
	dir        string
	minFree    atomic.Uint64 // as configured
	slackBytes int64
	indexBytes int64 // the memory budget for indexes
	// checkpointed is how much the log had written when the last checkpoint began.
	checkpointed atomic.Int64
	// stuck are files with a message that cannot be read. They are kept.
	stuck         map[uint32]bool
	reserveFailed bool // the last attempt to make a reserve failed, and that has been logged
	reserveWaits  int  // rounds until the next attempt
	rounds        int  // of spillIndex

	mu      sync.Mutex
	stop    func() bool
	closed  bool
	running sync.WaitGroup
}

const (
	janitorInterval = time.Second
	// janitorFirst is the time from the start to the first round, which makes the reserve for a
	// full disk.
	janitorFirst = 100 * time.Millisecond
	// janitorHurry is the interval while the disk is full, because publishers wait for the space
	// that a round frees.
	janitorHurry = 100 * time.Millisecond
	// compactSlackBytes: while less of the log is dead, no messages are moved.
	compactSlackBytes = 1 << 30
	// moveBatch is how many messages one step of a move looks at.
	moveBatch = 256
)

func newJanitor(c *Config, e Engine, disk *store.Disk) *Janitor {
	j := &Janitor{e: e, disk: disk, logger: c.Logger, watch: newDiskWatch(e, disk, c.MinFreeBytes),
		dir: c.Store.Dir, slackBytes: c.CompactSlackBytes, indexBytes: c.IndexBytes, stuck: map[uint32]bool{}}
	j.minFree.Store(c.MinFreeBytes)
	if j.slackBytes == 0 {
		j.slackBytes = compactSlackBytes
	}
	if j.indexBytes == 0 {
		j.indexBytes = DefaultIndexBytes
	}
	j.stop = func() bool { return false }
	return j
}

// start makes the janitor work by itself.
func (j *Janitor) start() {
	j.watch.look() // before anybody can publish
	j.watch.start()
	j.schedule(janitorFirst)
}

// schedule makes the janitor work after an interval, and again and again from then on.
func (j *Janitor) schedule(interval time.Duration) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.closed {
		return
	}
	j.running.Add(1)
	t := time.AfterFunc(interval, func() {
		defer j.running.Done()
		j.Round()
		next := janitorInterval
		if j.e.DiskAlarm() {
			next = janitorHurry
		}
		j.schedule(next)
	})
	j.stop = t.Stop
}

// Stop stops the janitor and waits until its current round is over.
func (j *Janitor) Stop() {
	j.mu.Lock()
	j.closed = true
	if j.stop() {
		j.running.Done()
	}
	j.mu.Unlock()
	j.running.Wait()
	j.watch.close()
}

// Close closes the log, after Stop. If the next start would have to read much of the log, Close
// makes a checkpoint first.
func (j *Janitor) Close() error {
	if j.disk.Err() == nil && j.disk.Written()-j.checkpointed.Load() >= closeCheckpointBytes {
		if release, ok := j.disk.HoldFiles(); ok {
			if err := j.Checkpoint(never); err != nil {
				j.logger.Warn("cannot write a checkpoint; the next start will take longer", "error", err)
			}
			release()
		}
	}
	return j.disk.Close()
}

// closeCheckpointBytes is how much log the next start may have to read before Close makes a
// checkpoint.
const closeCheckpointBytes = 16 << 20

// Abandon ends the log as a crash would.
func (j *Janitor) Abandon() { j.disk.Abandon() }

// Disk is the log that the janitor looks after.
func (j *Janitor) Disk() *store.Disk { return j.disk }

// Look checks at once how much space is left.
func (j *Janitor) Look() { j.watch.look() }

// SetMinFree changes the free space below which publishers are blocked. See Config.MinFreeBytes.
func (j *Janitor) SetMinFree(bytes uint64) {
	j.minFree.Store(bytes)
	j.watch.setLimit(bytes)
	j.watch.look()
}

// Space fills in where the directory is, how much space is left there, and the limit below which
// publishers are blocked.
func (j *Janitor) Space(n *status.Node) {
	n.Dir, n.DiskFreeLimit = j.dir, j.minFree.Load()
	if free, err := j.disk.Free(); err == nil {
		n.DiskFree = free
	}
	n.Log = j.logStatus()
}

// logStatus sums up the log's files and its writes.
func (j *Janitor) logStatus() *status.Log {
	s := j.disk.LogStats()
	l := &status.Log{
		Syncs:   status.Histogram{Counts: s.Syncs[:], Sum: s.SyncTime.Seconds()},
		Batches: status.Histogram{Counts: s.Batches[:], Sum: float64(s.BatchBytes)},
	}
	for _, bound := range seglog.SyncBounds() {
		l.Syncs.Bounds = append(l.Syncs.Bounds, bound.Seconds())
	}
	for _, bound := range seglog.BatchBounds() {
		l.Batches.Bounds = append(l.Batches.Bounds, float64(bound))
	}
	files := j.disk.Use()
	if current, ok := j.disk.Current(); ok {
		files = append(files, current)
	}
	for _, f := range files {
		l.Bytes += f.Bytes
		l.LiveBytes += min(f.LiveBytes, f.Bytes)
	}
	return l
}

func (j *Janitor) ended() bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.closed
}

// Round does all the janitor's work that is due. The janitor calls it about once a second, unless
// Config.ByHand leaves that to a test.
func (j *Janitor) Round() {
	j.watch.look()
	if j.disk.Err() != nil {
		return
	}
	j.e.SpillBodies()
	j.e.CountLog(j.disk.MemoryBytes())
	if !j.e.DiskAlarm() { // the little space that is left is for others
		j.spillIndex(j.indexBytes)
		j.tidyPages()
	}
	release, ok := j.disk.HoldFiles()
	if !ok {
		return // a backup is reading: all files stay until it is done
	}
	defer release()
	// An error means that the log has stopped, which is reported elsewhere.
	_ = j.disk.SweepBlobs()
	low := j.e.DiskAlarm()
	if low {
		j.roll()
	}
	if j.CheckpointDue() && (!low || j.fits()) {
		if err := j.checkpointAnyway(j.checkpointBytes(), j.ended); err != nil {
			j.logger.Warn("cannot write a checkpoint; the next start will take longer", "error", err)
		}
	}
	j.dropUnused()
	j.disk.Tidy()
	j.keepReserve()
	if number, ok := j.worthMoving(); ok {
		j.empty(number)
	}
}

// CheckpointDue reports whether enough has been logged since the last checkpoint to make another
// one worth its cost. This bounds how much log a start has to read, and it keeps the writes for
// checkpoints below half of those for the log. On a full disk, a checkpoint is due if it frees more
// space than it takes.
func (j *Janitor) CheckpointDue() bool {
	if j.e.DiskAlarm() && j.freeable() > j.checkpointBytes() {
		return true
	}
	return j.disk.Written()-j.checkpointed.Load() >= j.checkpointDueBytes()
}

func (j *Janitor) checkpointDueBytes() int64 {
	return max(checkpointEveryBytes, 2*j.disk.CheckpointBytes())
}

// checkpointEveryBytes is the least amount of log between two checkpoints.
const checkpointEveryBytes = 64 << 20

// dropUnused deletes the log files that nothing refers to and that a start does not read.
func (j *Janitor) dropUnused() {
	d := j.disk
	for _, f := range d.Use() {
		if j.ended() || f.Refs > 0 || !d.Below(f.Number) {
			continue
		}
		// The facts that released the last references may not be on the disk yet. If a crash lost
		// them after the file was deleted, references into the missing file would come back.
		if d.WaitDurable(d.End()) != nil {
			return
		}
		if err := d.Drop(f.Number); err != nil {
			j.logger.Warn("cannot delete a log file that is no longer needed", "error", err)
			return
		}
	}
}

// worthMoving reports whether so much of the log is dead that the remaining messages of a file
// should move. It returns the file with the fewest live bytes.
func (j *Janitor) worthMoving() (number uint32, ok bool) {
	var total, live, least int64
	for _, f := range j.disk.Use() {
		if j.stuck[f.Number] {
			continue
		}
		total += f.Bytes
		live += f.LiveBytes
		// A file without references only waits for a checkpoint.
		if f.Refs > 0 && (!ok || f.LiveBytes < least) {
			number, least, ok = f.Number, f.LiveBytes, true
		}
	}
	return number, ok && total > 2*live+j.slack(least)
}

// empty appends a copy of every message that is still needed in a file to the log, and makes the
// queues refer to the copies. The next round deletes the file.
func (j *Janitor) empty(number uint32) {
	j.warmWhere(func(c *queue.Cold) bool {
		needs := store.RefersTo(c, number)
		if needs && c.Lost {
			j.stuck[number] = true // without the page, nobody can find its messages to move them
		}
		return needs && !c.Lost
	})
	for _, q := range j.e.Queues() {
		if k := q.Keeper(); k != nil {
			if _, err := k.Save(); err != nil {
				return // the next round tries again
			}
			continue
		}
		var at queue.Cursor
		for more := true; more && !j.ended(); {
			var list []queue.Held
			more = q.Locked(func(m *queue.Machine) {
				more = m.Walk(&at, func(h queue.Held) {
					if r := store.Ref(h.Entry.Ref); r.OnDisk() && r.File() == number {
						list = append(list, h)
					}
				})
			}) && more
			for len(list) > 0 {
				n := min(len(list), moveBatch)
				j.Move(q, list[:n])
				list = list[n:]
			}
		}
	}
}

// Move appends copies of some messages of one queue to the log, and makes the queue refer to the
// copies.
func (j *Janitor) Move(q Queue, list []queue.Held) {
	d := j.disk
	if d.WaitRoom() != nil {
		return
	}
	for _, h := range list {
		ref := store.Ref(h.Entry.Ref)
		if err := d.LoadRecord(ref); err != nil {
			if d.Err() != nil || vfs.IsNoDescriptor(err) {
				return // the next round tries again
			}
			j.stuck[ref.File()] = true
			j.logger.Error("a message cannot be moved, so its old log file has to stay", "queue", q.Name(), "error", err)
			continue
		}
		q.Locked(func(m *queue.Machine) {
			if m.Holds(h.Seq, h.Entry.Ref) {
				j.moveOne(q, m, h)
			}
		})
	}
}

// moveOne moves a message whose record is in memory. Called with the queue's lock held.
func (j *Janitor) moveOne(q Queue, m *queue.Machine, h queue.Held) {
	d, ref := j.disk, store.Ref(h.Entry.Ref)
	old, ok := d.Message(ref)
	if !ok {
		return
	}
	var blob *store.Blob
	if ref.Large() {
		if blob = d.Blob(ref); blob == nil {
			j.stuck[ref.File()] = true // its body is lost; see Disk.Load
			return
		}
	}
	p := store.Published{Flags: store.RecordFlags(h.Entry.Flags), Priority: h.Priority, Message: old}
	p.Time, p.TTLMillis = movedDeadline(h, j.e.Now())
	g := d.Reserve(1, store.PublishedBytes(1, len(old), blob), false)
	b, at := g.Publish(&p, 1, 1, blob)
	// A transient message with its body in a blob needs that body too, but not after a restart.
	store.PutQueue(b, 0, q.ID(), h.Seq, h.Entry.Flags&queue.Persistent != 0, h.ReturnCounts.Returned)
	g.Done()
	m.Moved(h.Seq, uint64(at))
	d.Release(ref, 1)
}

// movedDeadline expresses a deadline as an enqueue time and a time to live.
func movedDeadline(h queue.Held, now queue.Time) (queue.Time, int64) {
	if h.Deadline == queue.Never {
		return now, -1
	}
	// The enqueue time is the deadline itself, so that nothing is rounded.
	return h.Deadline, 0
}
