package streamlog

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/warrenmq/warren/internal/storage/vfs"
)

// Write appends chunks and makes them durable. It begins a new segment when the last one
// has segmentBytes or more. After an error none of the chunks is in the stream, and the
// caller may call Write with them again.
func (l *Log) Write(chunks []*Chunk, segmentBytes int64) error {
	if len(chunks) == 0 {
		return nil
	}
	err := l.Sync() // a new segment must not be durable before the end of the last one
	if err != nil {
		return err
	}
	err = l.removeEmpty()
	for i := 0; i < len(chunks) && err == nil; i++ {
		err = l.append(chunks[i], segmentBytes)
	}
	if s := l.last(); err == nil && s.file != nil {
		err = s.file.Datasync()
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.closeLast() // streams keep no descriptors, because there may be many streams
	if err != nil {
		l.giveUp(chunks[0].First)
	}
	return err
}

// Sync makes the messages durable that Open has found. A process that was killed may have written
// them without a sync. Then only the operating system has them, and a power loss takes them away.
// Sync does nothing if they are known to be durable. After an error, they may be lost in the same way
// even if another sync succeeds, so Sync returns this error until the stream is opened again.
func (l *Log) Sync() error {
	if !l.unsynced || l.syncErr != nil {
		return l.syncErr
	}
	f, err := l.cfg.FS.Open(l.path(l.last()))
	if errors.Is(err, fs.ErrNotExist) {
		return nil // the stream is being deleted
	} else if err != nil {
		return err
	}
	if err := f.Sync(); err != nil {
		l.syncErr = fmt.Errorf("the end of a stream may not be on the disk; check the disk, and start the broker again: %w", err)
	}
	l.unsynced = false
	return errors.Join(l.syncErr, f.Close())
}

func (l *Log) append(c *Chunk, segmentBytes int64) error {
	header := c.appendHeader(nil)
	p := place{at: int64(len(segmentMagic))}
	p.header, _ = parseHeader(header)
	s := l.last()
	created := s == nil || l.fresh || s.bytes >= segmentBytes
	if created {
		s = &segment{first: c.First, firstTime: c.FirstTime, complete: true}
	} else {
		p.at = s.bytes
	}
	if l.cfg.FS == nil {
		p.chunk = c
	} else if err := l.write(s, created, p.at, header, c.data); err != nil {
		if created && s.file != nil {
			s.file.Close()
		}
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if created {
		l.closeLast()
		l.segments = append(l.segments, s)
		l.fresh = false
		l.forget(s)
	}
	s.chunks = append(s.chunks, p)
	s.bytes = p.at + int64(len(header)+len(c.data))
	l.next = c.Next()
	return nil
}

// last returns the segment that takes new chunks, nil if there is none. Only the writing
// goroutine changes it.
func (l *Log) last() *segment {
	if len(l.segments) == 0 {
		return nil
	}
	return l.segments[len(l.segments)-1]
}

// closeLast closes the file of the last segment. Called with l.mu held.
func (l *Log) closeLast() {
	if s := l.last(); s != nil && s.file != nil {
		s.file.Close()
		s.file = nil
	}
}

// write writes a chunk to the segment's file.
func (l *Log) write(s *segment, created bool, at int64, header, data []byte) (err error) {
	if s.file == nil {
		if created {
			s.file, err = l.create(s)
		} else {
			s.file, err = l.cfg.FS.Open(l.path(s))
		}
		if err != nil {
			return err
		}
	}
	if _, err := s.file.WriteAt(header, at); err != nil {
		return err
	}
	_, err = s.file.WriteAt(data, at+int64(len(header)))
	return err
}

func (l *Log) create(s *segment) (vfs.File, error) {
	if last := l.last(); last != nil && last.file != nil {
		if err := last.file.Sync(); err != nil { // Write syncs only the new file
			return nil, err
		}
	}
	if err := makeDir(l.cfg.FS, l.cfg.Dir); err != nil {
		return nil, err
	}
	f, err := l.cfg.FS.Create(l.path(s))
	if err != nil {
		return nil, err
	}
	if _, err = f.WriteAt([]byte(segmentMagic), 0); err == nil {
		err = l.cfg.FS.SyncDir(l.cfg.Dir)
	}
	if err != nil {
		f.Close()
		return nil, err
	}
	return f, nil
}

// giveUp removes the chunks from an offset on after a failed write, and makes the next
// chunk begin a new segment, because nobody knows what the current file contains behind its
// last valid byte. Readers know that a segment's chunks end where the next segment begins.
// Called with l.mu held.
func (l *Log) giveUp(from uint64) {
	l.fresh = true
	l.next = from
	for len(l.segments) > 0 {
		s := l.last()
		if s.first < from && !s.complete {
			return // it has older chunks, and their list was dropped by forget
		}
		n := len(s.chunks)
		for n > 0 && s.chunks[n-1].first >= from {
			n--
			s.bytes = s.chunks[n].at
		}
		s.chunks = s.chunks[:n:n]
		if n > 0 {
			return
		}
		if l.cfg.FS != nil {
			_ = l.cfg.FS.Remove(l.path(s)) // if the file stays, the next one with this name overwrites it
		}
		l.segments = l.segments[:len(l.segments)-1]
	}
}

// Skip says that the messages before an offset are lost. The next chunk begins a new segment, because readers
// find the gap between two segments.
func (l *Log) Skip(next uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.next, l.fresh = next, true
}

// Retention says how much of a stream is kept. Trim drops only whole segments, oldest
// first, and never the last one.
type Retention struct {
	Bytes int64 // largest size of all segments, negative for no limit
	// Before: messages that arrived before this time may be dropped. In Unix nanoseconds.
	Before int64
}

// beyond returns how many of the oldest segments exceed the retention, and their size. Called with
// l.mu held.
func (l *Log) beyond(r Retention) (segments int, bytes int64) {
	all := int64(0)
	for _, s := range l.segments {
		all += s.bytes
	}
	// Every message of a segment is at least as old as the first one of the next segment.
	for ; segments+1 < len(l.segments); segments++ {
		if (r.Bytes < 0 || all-bytes <= r.Bytes) && l.segments[segments+1].firstTime >= r.Before {
			break
		}
		bytes += l.segments[segments].bytes
	}
	return segments, bytes
}

// Surplus returns how many messages Trim would drop, and the size of their segments.
func (l *Log) Surplus(r Retention) (messages int, bytes int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	n, bytes := l.beyond(r)
	if n == 0 {
		return 0, 0
	}
	return int(l.segments[n].first - l.segments[0].first), bytes
}

// OldestEnd returns the time behind which Retention.Before drops the oldest segment. ok is false if
// there is no segment that Trim could drop.
func (l *Log) OldestEnd() (time int64, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.segments) < 2 {
		return 0, false
	}
	return l.segments[1].firstTime, true
}

// Trim drops the segments that exceed the retention.
func (l *Log) Trim(r Retention) error {
	l.mu.Lock()
	n, _ := l.beyond(r)
	l.mu.Unlock()
	if n == 0 {
		return nil
	}
	if err := l.Sync(); err != nil { // the segment that stays must be durable before the others go
		return err
	}
	for range n {
		if err := l.dropOldest(); err != nil {
			return err
		}
	}
	return nil
}

// dropOldest removes the oldest segment. It leaves the list first, so that readers know why its file
// is missing.
func (l *Log) dropOldest() error {
	l.mu.Lock()
	s := l.segments[0]
	l.segments = slices.Delete(l.segments, 0, 1)
	l.mu.Unlock()
	if l.cfg.FS == nil {
		return nil
	}
	err := l.cfg.FS.Remove(l.path(s))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		// If the next segment went before this one, a start would take the gap for damage.
		l.mu.Lock()
		defer l.mu.Unlock()
		l.segments = slices.Insert(l.segments, 0, s)
		return err
	}
	// After a crash, a segment must not be there again while the ones behind it are missing.
	return l.cfg.FS.SyncDir(l.cfg.Dir)
}

// Remove deletes the stream in a directory.
func Remove(fsys vfs.FS, dir string) error {
	names, err := fsys.List(dir)
	if err != nil {
		return nil //nolint:nilerr // there is none
	}
	var errs []error
	for _, n := range names {
		errs = append(errs, fsys.Remove(filepath.Join(dir, n)))
	}
	return errors.Join(append(errs, fsys.Remove(dir))...)
}
