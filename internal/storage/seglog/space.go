package seglog

import (
	"path/filepath"
	"slices"
)

// spareShare: the log uses spares and files of the full size only if the disk has free
// space for this many files, in addition to MinFreeBytes. On a smaller disk they would take
// a large part of the space, and keep it while publishers wait for space.
const spareShare = 16

// roomFor reports whether the disk has that much free space, and enough for this many files
// besides.
func (l *Log) roomFor(files int64) bool {
	free, err := l.cfg.FS.Free(l.cfg.Dir)
	return err != nil || free >= uint64(l.cfg.MinFreeBytes)+uint64((spareShare+files)*l.cfg.FileBytes)
}

// lookAtSpace chooses the size of the next files. If space is short, it chooses smaller
// ones, because a file cannot be dropped while it is being written.
func (l *Log) lookAtSpace() {
	size := l.cfg.FileBytes
	if free, err := l.cfg.FS.Free(l.cfg.Dir); err == nil && free < 1<<62 {
		size = min(size, max((int64(free)-l.cfg.MinFreeBytes)/spareShare/blockBytes*blockBytes, l.cfg.FirstFileBytes))
	}
	l.nextBytes.Store(size)
}

// NextFileBytes returns the size of the next log file.
func (l *Log) NextFileBytes() int64 { return l.nextBytes.Load() }

// Roll makes the log continue in a new, small file, so that the current one can be dropped.
// The unused part of the current file is returned to the disk. Roll does nothing if the
// current file takes less than leastBytes on the disk.
func (l *Log) Roll(leastBytes int64) error {
	l.mu.Lock()
	f := l.file
	l.mu.Unlock()
	if f == nil {
		return nil
	}
	if size, err := l.cfg.FS.Stat(filepath.Join(l.cfg.Dir, f.name())); err != nil || size < leastBytes {
		return nil // if the file does not exist yet, there is nothing to gain
	}
	l.mu.Lock()
	if l.file != f || l.err != nil || l.ending {
		l.mu.Unlock()
		return nil
	}
	if l.gathering != nil {
		l.closeBatch()
	}
	end := l.at
	l.addFile(l.cfg.FirstFileBytes)
	// A file is created when its first batch is written, so write a batch without records.
	b := l.openBatch(0)
	b.flags = flagIdle
	l.closeBatch()
	l.work.Signal()
	for l.err == nil && !l.inline && (slices.Contains(l.closed, b) || slices.Contains(l.writing, b)) {
		l.room.Wait()
	}
	err := l.err
	l.mu.Unlock()
	if l.inline {
		l.step()
		err = l.Err()
	}
	if err != nil {
		return err
	}
	return l.cutTo(f.number, end)
}

// cutTo truncates a log file to the end of its last batch.
func (l *Log) cutTo(number uint32, end int64) error {
	h, err := l.cfg.FS.Open(filepath.Join(l.cfg.Dir, logName(number)))
	if err != nil {
		return err
	}
	size, err := h.Size()
	if err == nil && size > end {
		err = h.Truncate(end)
	}
	if cerr := h.Close(); err == nil {
		err = cerr
	}
	return err
}

// cutOld truncates the files of earlier runs to the end of their last batch, because each
// run may leave part of its last file unused. It returns true if this freed any space.
// Called with files.mu held.
func (l *Log) cutOld() (some bool) {
	for _, old := range l.files.old {
		size, err := l.cfg.FS.Stat(filepath.Join(l.cfg.Dir, logName(old.number)))
		if err == nil && size > old.end && l.cutTo(old.number, old.end) == nil {
			some = true
		}
	}
	l.files.old = nil
	return some
}

// oldFile is a file of an earlier run, with the offset where its last batch ends.
type oldFile struct {
	number uint32
	end    int64
}
