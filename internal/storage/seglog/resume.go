package seglog

import (
	"fmt"
	"path/filepath"

	"github.com/warrenmq/warren/internal/storage/vfs"
)

// resume makes the log ready for appends after a scan. The log never appends to an old
// file: the first append makes a new file, and the old one ends where the new one begins.
func (s *scan) resume() error {
	l := s.l
	s.report.NextLSN = s.next
	l.nextLSN, l.synced, l.idle.recorded = s.next, s.next, s.next
	l.durable.Store(uint64(s.next))
	if len(s.tail) == 0 {
		return nil
	}
	if l.files.manifest.clean == 0 {
		return s.rewrite()
	}
	// The log was closed in order, so everything is synced.
	for i := range s.tail {
		if err := s.give(&s.tail[i]); err != nil {
			return err
		}
	}
	return nil
}

// rewrite writes the tail again, because nothing shows that it is durable: after a failed
// sync in an earlier run it may exist only in the page cache. The tail goes to a new file
// with the same LSNs. When that file is synced, one replacement of the manifest names it
// and cuts the old file. A crash before that leaves the log as it was.
//
// The whole tail is in the last file, because naming a file means that everything before
// it is durable.
func (s *scan) rewrite() error {
	l := s.l
	first := s.tail[0]
	l.nextLSN, l.synced, l.idle.recorded = first.header.firstLSN, first.header.firstLSN, first.header.firstLSN
	l.addFile(s.tailFileBytes())
	f := l.file
	before := l.table.Load().without(f.number)
	moved := s.refill()
	l.closeBatch()
	if l.file != f {
		return fmt.Errorf("seglog: %d batches of a tail did not fit %d bytes", len(s.tail), f.bytes)
	}
	batches := l.closed
	l.closed = nil
	h, err := l.makeFile(f)
	if err == nil {
		if err = l.fill(h, batches); err != nil {
			h.Close() // the manifest does not name the file, so the next start removes it
			err = fmt.Errorf("write %s: %w", f.name(), err)
		}
	}
	cut := manifestFile{
		number: first.file.number, nonce: first.file.nonce, bytes: first.file.bytes,
		firstLSN: first.file.firstLSN, cutAt: first.at, cutLSN: first.header.firstLSN,
	}
	if err == nil {
		err = l.nameFile(f, h, cut, s.next)
	}
	if vfs.IsNoSpace(err) && !s.isNamed(f.number) {
		_ = l.cfg.FS.Remove(filepath.Join(l.cfg.Dir, f.name())) // if the file cannot be removed, the next start does it
		l.table.Store(before)
		l.file, l.lastBlock, l.number, l.at, l.backlog = nil, nil, f.number-1, 0, 0
		return s.rewriteInPlace()
	}
	if err != nil {
		return err
	}
	l.files.writing, l.files.writingNumber = h, f.number
	l.synced, l.idle.recorded = s.next, s.next
	l.durable.Store(uint64(s.next))
	for _, b := range batches {
		l.backlog -= b.end - b.start
	}
	l.retain(batches)
	s.report.Reappended = len(moved)
	for _, e := range moved {
		if err := s.show(e); err != nil {
			return err
		}
		s.report.Records++
	}
	return nil
}

// isNamed reports whether the manifest on the disk may name a file.
func (s *scan) isNamed(number uint32) bool {
	m, err := readManifest(s.l.cfg.FS, s.l.cfg.Dir)
	return err != nil || m == nil || m.names(number)
}

// rewriteInPlace is for a disk without room for a second copy of the tail. It writes the
// tail again where it is, byte for byte, and syncs it. This breaks the rule that a sector
// that may be durable is never written again, but the bytes stay the same. Nothing shows
// that the tail is durable until the next file is named, so every start until then does
// this again.
func (s *scan) rewriteInPlace() error {
	l := s.l
	f := s.tail[0].file
	h, err := l.cfg.FS.Open(filepath.Join(l.cfg.Dir, f.name()))
	if err != nil {
		return err
	}
	size, err := h.Size()
	for _, t := range s.tail {
		if err != nil {
			break
		}
		b := make([]byte, min(alignSector(batchHeaderBytes+int64(len(t.data))), size-t.at)) // never beyond the end of the file
		if err = readFull(h, b, t.at); err == nil {
			_, err = h.WriteAt(b, t.at)
		}
	}
	if err == nil {
		err = h.Sync()
	}
	if cerr := h.Close(); err == nil {
		err = cerr
	}
	if err != nil {
		return fmt.Errorf("write %s: %w", f.name(), err)
	}
	l.nextLSN, l.synced, l.idle.recorded = s.next, s.next, s.next
	l.durable.Store(uint64(s.next))
	s.report.Reappended = 0
	for i := range s.tail {
		s.report.Reappended += int(s.tail[i].header.records)
		if err := s.give(&s.tail[i]); err != nil {
			return err
		}
	}
	return nil
}

// tailFileBytes returns a file size that is enough for the tail, wherever its regions are
// placed.
func (s *scan) tailFileBytes() int64 {
	size := int64(blockBytes)
	for _, t := range s.tail {
		n := int64(len(t.data))
		size += 2*sectorBytes + n + slackFor(n)
		if n > blockBytes/2 {
			size += 3 * blockBytes // the region may begin at a block boundary
		} else {
			size += n // this one may too; the gap before it is smaller than the region
		}
	}
	return max(s.l.cfg.FirstFileBytes, alignBlock(size))
}

// refill appends the tail in memory, each batch as one region. The returned entries alias
// the tail.
func (s *scan) refill() (moved []Entry) {
	for _, t := range s.tail {
		bytes := 0
		walk(t.data, t.at+batchHeaderBytes, func(b []byte, _ int64) bool {
			bytes += len(b)
			return true
		})
		r := s.l.Reserve(int(t.header.records), bytes, true)
		walk(t.data, t.at+batchHeaderBytes, func(b []byte, _ int64) bool {
			old, _, _ := parseRecord(b)
			payload, at, lsn := r.add(old, len(old.Payload))
			copy(payload, old.Payload)
			moved = append(moved, Entry{Record: old, Place: at, LSN: lsn, TimeMillis: t.header.timeMillis})
			return true
		})
		r.Done()
	}
	return moved
}

// fill writes batches to a file and syncs it.
func (l *Log) fill(h vfs.File, batches []*batch) error {
	for _, b := range batches {
		l.seal(b)
		if err := l.writeBatch(h, b); err != nil {
			return err
		}
	}
	return h.Sync()
}
