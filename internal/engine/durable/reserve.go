package durable

import (
	"github.com/warrenmq/warren/internal/core/queue"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

// On a full disk, space is freed by a checkpoint, after which older log files can be deleted. But
// the checkpoint needs some disk space itself. The log keeps a reserve for this, and for its own
// manifest and last records (seglog's KeepReserve). The janitor makes the reserve, and makes a new
// one when there is space again.

// checkpointAnyway is Checkpoint, but if the disk is full it releases the reserve and tries again.
// It does so only if the reserve is large enough for a checkpoint of about that many bytes.
func (j *Janitor) checkpointAnyway(bytes int64, stop func() bool) error {
	err := j.Checkpoint(stop)
	if vfs.IsNoSpace(err) && j.disk.Err() == nil && j.disk.Reserved() >= bytes && j.disk.ReleaseReserve() {
		err = j.Checkpoint(stop)
	}
	return err
}

// keepReserve makes the reserve if there is room for it in addition to the free space that
// publishers need. The reserve has room for a checkpoint and a log file, which is a small one as
// long as there is only one log file.
func (j *Janitor) keepReserve() {
	if j.reserveWaits > 0 {
		j.reserveWaits--
		return
	}
	d := j.disk
	want := j.checkpointBytes() + d.FirstFileBytes()
	if len(d.Use()) > 0 {
		want = j.checkpointBytes() + d.NextFileBytes()
	}
	leave := max(2*int64(j.watch.minFree.Load()), want)
	if d.Full() {
		leave = int64(j.watch.minFree.Load() + j.watch.margin()) // publishers wait for the reserve
	}
	err := d.KeepReserve(want, leave)
	if err == nil && d.Reserved() == 0 {
		// This is enough for a start on a full disk, if for nothing else.
		err = d.KeepReserve(SmallReserveBytes, SmallReserveBytes)
	}
	if err != nil && !j.reserveFailed {
		j.logger.Warn("cannot reserve disk space; if the disk runs full, the broker may not be able to free any", "error", err)
	}
	if j.reserveFailed = err != nil; j.reserveFailed {
		j.reserveWaits = reserveRounds // the attempt has kept the disk busy for nothing
	}
}

// checkpointBytes estimates how much the next checkpoint writes, including what it makes streams
// write to their own files.
func (j *Janitor) checkpointBytes() int64 {
	return max(j.disk.CheckpointBytes(), checkpointBytesPerMessage*j.indexed()) + checkpointFixedBytes + j.unsaved()
}

func (j *Janitor) unsaved() (bytes int64) {
	for _, q := range j.e.Queues() {
		if k := q.Keeper(); k != nil {
			bytes += k.UnsavedBytes()
		}
	}
	return bytes
}

// indexed is how many messages a checkpoint has to write entries for. A page on the disk counts as
// three.
func (j *Janitor) indexed() (n int64) {
	for _, q := range j.e.Queues() {
		q.Locked(func(m *queue.Machine) {
			cold := m.ColdPages()
			n += int64(max(m.ReadyCount()+m.UnackedCount()-cold*queue.PageLen, 0) + 3*cold)
		})
	}
	return n
}

const (
	// checkpointBytesPerMessage is what a message takes in a checkpoint, including the overhead of
	// pages with few messages.
	checkpointBytesPerMessage = 24
	// checkpointFixedBytes is for definitions and the manifest.
	checkpointFixedBytes = 256 << 10
	// reserveRounds is how many rounds the janitor waits after it has failed to make a reserve
	// although space seemed to be free, as happens with a quota.
	reserveRounds = 30
	// SmallReserveBytes is the reserve on a disk that is too small for a larger one.
	SmallReserveBytes = 1 << 20
)

// fits reports whether there is room for a checkpoint, counting the reserve.
func (j *Janitor) fits() bool {
	free, err := j.disk.Free()
	return err != nil || free >= uint64(max(j.checkpointBytes()-j.disk.Reserved(), 0))
}

// roll makes the log begin a new file if most of the current one is dead, because the newest file
// cannot be deleted.
func (j *Janitor) roll() {
	d := j.disk
	if now, ok := d.Current(); ok {
		// An error means that the log has stopped, or that a file keeps its unused space.
		_ = d.Roll(max(2*d.FirstFileBytes(), 2*now.LiveBytes))
	}
}

// freeable is how many bytes of log files and page files could be deleted after a checkpoint.
func (j *Janitor) freeable() (bytes int64) {
	for _, f := range j.disk.Use() {
		if f.Refs == 0 && !j.disk.Below(f.Number) {
			bytes += f.Bytes
		}
	}
	return bytes + j.disk.UnneededPages()
}

// slack is how much of the log may be dead before messages are moved. On a full disk it is less, if
// there is room for the messages that would be moved.
func (j *Janitor) slack(leastBytes int64) int64 {
	d := j.disk
	if !j.e.DiskAlarm() {
		return j.slackBytes
	}
	if free, err := d.Free(); err != nil || free < uint64(2*leastBytes) {
		return j.slackBytes
	}
	return min(j.slackBytes, 2*d.NextFileBytes())
}
