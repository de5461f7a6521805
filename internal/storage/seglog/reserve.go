package seglog

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"github.com/warrenmq/warren/internal/storage/vfs"
)

// The reserve is a file of written zeros that the log gives up when the disk is full. It is
// needed because freeing space needs some disk space itself: for a checkpoint, for a
// manifest that names one file less, and for the records that say why a file is no longer
// needed. Other programs may take the freed space before the log does. Then the log is no
// better off than without a reserve.
//
// What is written to the log may use three quarters of the reserve (cutReserve). The rest
// is for operations that are certain to free space, and for the next run, which begins on
// the same full disk.
const (
	reserveName    = "RESERVE"
	reserveNewName = "RESERVE.new"
)

// KeepReserve makes sure that the reserve has at least this many bytes, and not many more.
// It makes no reserve if that would leave less than leaveBytes free on the disk. It writes
// the whole size in zeros, so a goroutine that must not wait should not call it. After an
// error the old reserve is still there, if there was one.
func (l *Log) KeepReserve(bytes, leaveBytes int64) error {
	l.files.mu.Lock()
	have, full := l.files.reserveBytes, l.files.full.Load()
	closed := l.files.closed
	l.files.mu.Unlock()
	// The owner may need the space of one log file now and not a second later. Making a new
	// reserve each time would cost the disk more than the log does.
	enough := have >= bytes && have <= 2*(bytes+l.NextFileBytes())
	if bytes <= 0 || closed || enough {
		return nil
	}
	size := bytes
	if have > 0 && have < bytes && !full {
		size += bytes / 4 // leave room to grow, so that the next reserve is not needed soon
	}
	free, err := l.cfg.FS.Free(l.cfg.Dir)
	if err != nil {
		return fmt.Errorf("seglog: make %s: %w", reserveName, err)
	}
	if free < uint64(size+leaveBytes) {
		return nil
	}
	if err := l.makeReserve(size); err != nil {
		return fmt.Errorf("seglog: make %s: %w", reserveName, err)
	}
	return nil
}

// makeReserve makes a new reserve next to the old one, which remains usable meanwhile.
func (l *Log) makeReserve(size int64) error {
	path := filepath.Join(l.cfg.Dir, reserveNewName)
	h, err := l.cfg.FS.Create(path)
	if err == nil {
		if err = h.ZeroFill(size); err == nil {
			err = h.Sync() // otherwise the file system may not have allocated the blocks yet
		}
		if cerr := h.Close(); err == nil {
			err = cerr
		}
	}
	l.files.mu.Lock()
	defer l.files.mu.Unlock()
	if err == nil && l.files.closed {
		err = ErrClosed
	}
	if err == nil {
		err = l.cfg.FS.Rename(path, filepath.Join(l.cfg.Dir, reserveName))
	}
	if err != nil {
		l.cfg.FS.Remove(path) // if it stays, the next start removes it
		return err
	}
	l.files.reserveBytes, l.files.reserveBase = size, size
	l.files.full.Store(false)
	return nil
}

// Full reports whether the disk was found full and there has been no room for a new reserve
// since. It becomes true before any of the reserve is given up. So a caller that asks
// before each write does not take the space that the log needs.
func (l *Log) Full() bool { return l.files.full.Load() }

// Reserved returns the size of the reserve, 0 if there is none.
func (l *Log) Reserved() int64 {
	l.files.mu.Lock()
	defer l.files.mu.Unlock()
	return l.files.reserveBytes
}

// CutReserve gives up the part of the reserve that the log may use. It returns true if
// there was such a part: then an operation that failed for lack of space may be tried
// again.
func (l *Log) CutReserve() bool {
	l.files.mu.Lock()
	defer l.files.mu.Unlock()
	return l.cutReserve()
}

func (l *Log) cutReserve() bool {
	left := l.files.reserveBase / reserveLeft
	if left < leastReserve {
		left = 0
	}
	return l.shrinkReserve(left)
}

// ReleaseReserve gives up the whole reserve, for an operation that is certain to free
// space. It returns true if there was a reserve.
func (l *Log) ReleaseReserve() bool {
	l.files.mu.Lock()
	defer l.files.mu.Unlock()
	return l.shrinkReserve(0)
}

const (
	// reserveLeft: writes to the log leave one part in this many.
	reserveLeft = 4
	// leastReserve: a smaller reserve would be useless.
	leastReserve = 64 << 10
)

// shrinkReserve cuts the reserve to left bytes. Called with files.mu held.
func (l *Log) shrinkReserve(left int64) bool {
	if l.files.reserveBytes <= left {
		return false
	}
	l.files.full.Store(true)
	var err error
	if left > 0 {
		err = l.truncateReserve(left)
	}
	if left == 0 || err != nil {
		left = 0
		if err = l.cfg.FS.Remove(filepath.Join(l.cfg.Dir, reserveName)); errors.Is(err, fs.ErrNotExist) {
			err = nil
		}
	}
	if err != nil {
		l.logger.Error("the disk is full, and the reserved space cannot be released", "error", err)
		return false
	}
	l.logger.Warn("the disk is full: releasing the reserved space", "bytes", l.files.reserveBytes-left, "left", left)
	l.files.reserveBytes = left
	if l.cfg.OnFull != nil {
		l.cfg.OnFull()
	}
	return true
}

func (l *Log) truncateReserve(left int64) error {
	h, err := l.cfg.FS.Open(filepath.Join(l.cfg.Dir, reserveName))
	if err != nil {
		return err
	}
	err = h.Truncate(left)
	if cerr := h.Close(); err == nil {
		err = cerr
	}
	return err
}

// freeing runs an operation that frees space. If the disk is full, it gives up the whole
// reserve and runs the operation again. Called with files.mu held.
func (l *Log) freeing(write func() error) error {
	err := write()
	if vfs.IsNoSpace(err) && l.shrinkReserve(0) {
		err = write()
	}
	return err
}

// writeManifest replaces the manifest. If the disk is full, it cuts the reserve and tries
// again. Called with files.mu held.
func (l *Log) writeManifest(m *manifest) error {
	err := writeManifest(l.cfg.FS, l.cfg.Dir, m)
	if vfs.IsNoSpace(err) && l.cutReserve() {
		err = writeManifest(l.cfg.FS, l.cfg.Dir, m)
	}
	return err
}
