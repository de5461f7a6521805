package store

import (
	"path/filepath"

	"github.com/warrenmq/warren/internal/storage/seglog"
)

// FileUse says how much of a log file is still needed.
type FileUse struct {
	Number    uint32
	Bytes     int64 // size of the file
	LiveBytes int64 // estimate: the size of its records times the share of references that are left
	Refs      int64
}

// Use lists the log files that are no longer being written, oldest first.
func (d *Disk) Use() []FileUse {
	files := d.log.Files()
	if len(files) == 0 {
		return nil
	}
	out := make([]FileUse, 0, len(files)-1)
	for _, f := range files[:len(files)-1] {
		out = append(out, d.use(f))
	}
	return out
}

// LogStats says how the log has written since it was opened.
func (d *Disk) LogStats() seglog.Stats { return d.log.Stats() }

func (d *Disk) use(f seglog.FileInfo) FileUse {
	c := d.file(f.Number)
	u := FileUse{Number: f.Number, Bytes: f.Bytes, Refs: c.refs.Load()}
	if total := c.total.Load(); total > 0 {
		u.LiveBytes = c.bytes.Load() / total * u.Refs
	}
	return u
}

// Below reports whether all records of a log file are below the checkpoint, so that a start no longer reads
// it.
func (d *Disk) Below(number uint32) bool {
	files := d.log.Files()
	for i, f := range files {
		if f.Number == number {
			return i+1 < len(files) && files[i+1].FirstLSN <= d.ReplayStart()
		}
	}
	return false
}

// Drop deletes a log file that is below the checkpoint. Nothing may refer to the file, and the facts that
// removed the last references must be durable.
func (d *Disk) Drop(number uint32) error { return d.log.Drop(number) }

// Tidy releases what a busy time has left over: spare files, and log blocks in memory.
func (d *Disk) Tidy() {
	d.log.TidySpares()
	d.log.TidyBlocks()
}

// References returns the number of references into log files. Tests use it to find references that were
// never dropped.
func (d *Disk) References() (n int64) {
	for _, f := range *d.files.Load() {
		n += f.refs.Load()
	}
	return n
}

// KeepReserve maintains the reserve, see seglog.Log.KeepReserve.
func (d *Disk) KeepReserve(bytes, leaveBytes int64) error {
	return d.log.KeepReserve(bytes, leaveBytes)
}

// ReleaseReserve gives up the whole reserve. It returns true if there was one.
func (d *Disk) ReleaseReserve() bool { return d.log.ReleaseReserve() }

// BoundBacklog bounds how much of the log may wait for the disk; 0 removes the bound. See
// seglog.Log.BoundBacklog.
func (d *Disk) BoundBacklog(bytes int64) { d.log.BoundBacklog(bytes) }

// Full reports whether the disk was found full and there has been no room for a new reserve since.
func (d *Disk) Full() bool { return d.log.Full() }

// Roll makes the log continue in a new file, so that the current one can be dropped. It does nothing if
// the current file takes less than leastBytes on the disk.
func (d *Disk) Roll(leastBytes int64) error { return d.log.Roll(leastBytes) }

// Current says how much of the newest log file is still needed. ok is false if there is no file.
func (d *Disk) Current() (u FileUse, ok bool) {
	files := d.log.Files()
	if len(files) == 0 {
		return u, false
	}
	return d.use(files[len(files)-1]), true
}

// NextFileBytes returns the size of the next log file. It is smaller than FileBytes if space is short.
func (d *Disk) NextFileBytes() int64 { return d.log.NextFileBytes() }

// Reserved returns the size of the reserve, 0 if there is none.
func (d *Disk) Reserved() int64 { return d.log.Reserved() }

// CheckpointBytes returns the size of the current checkpoint, 0 if there is none.
func (d *Disk) CheckpointBytes() int64 {
	name := d.log.Checkpoint().Name
	if name == "" {
		return 0
	}
	size, err := d.cfg.FS.Stat(filepath.Join(d.cfg.Dir, name))
	if err != nil {
		return 0 // the result only serves to estimate the size of the next checkpoint
	}
	return size
}

// FileBytes is the size of a log file. FirstFileBytes is the size of the first file of a run.
func (d *Disk) FileBytes() int64      { return d.log.FileBytes() }
func (d *Disk) FirstFileBytes() int64 { return d.log.FirstFileBytes() }
