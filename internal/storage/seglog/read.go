package seglog

import (
	"encoding/binary"
	"fmt"

	"github.com/warrenmq/warren/internal/storage/vfs"
)

// Resident returns the record at a place if it is in memory. It takes no lock, so it may be
// called anywhere. ok is false if the record must be loaded first or fails its checksum.
// Load tells these cases apart.
func (l *Log) Resident(at Place) (r Record, ok bool) {
	f := l.table.Load().get(at.File())
	if f == nil {
		return r, false
	}
	i := at.Offset() / blockBytes
	if i >= int64(len(f.blocks)) {
		return r, false
	}
	b := f.blocks[i].Load()
	if b == nil || at.Offset() >= b.base+int64(len(b.buf)) {
		return r, false
	}
	rest := b.buf[at.Offset()-b.base:]
	r, n, ok := parseRecord(rest)
	if !ok || b.fromDisk && !recordChecksumOK(rest[:n], f.nonce) {
		return r, false
	}
	return r, true
}

// Load reads the record at a place into memory, together with the block around it, and
// verifies it. The error says which record cannot be read.
func (l *Log) Load(at Place) error {
	f := l.table.Load().get(at.File())
	if f == nil {
		return fmt.Errorf("seglog: there is no file %s", logName(at.File()))
	}
	if _, ok := l.Resident(at); ok {
		return nil
	}
	h := l.files.beginRead(f.number)
	if h == nil {
		return fmt.Errorf("seglog: %s is not open", f.name())
	}
	defer l.files.endRead(f.number, h)
	var head [4]byte
	if err := readFull(h, head[:], at.Offset()); err != nil {
		return fmt.Errorf("seglog: read %s at %d: %w", f.name(), at.Offset(), err)
	}
	size := int64(binary.LittleEndian.Uint32(head[:]))
	if size < RecordOverhead || at.Offset()+size > f.bytes {
		return fmt.Errorf("%w: %s at %d: no record", ErrDamaged, f.name(), at.Offset())
	}
	base := at.Offset() / blockBytes * blockBytes
	length := min(alignBlock(at.Offset()-base+size), f.bytes-base)
	b := &block{base: base, buf: make([]byte, length), fromDisk: true}
	if err := readFull(h, b.buf, base); err != nil {
		return fmt.Errorf("seglog: read %s at %d: %w", f.name(), base, err)
	}
	if !recordChecksumOK(b.buf[at.Offset()-base:][:size], f.nonce) {
		return fmt.Errorf("%w: %s at %d: wrong checksum", ErrDamaged, f.name(), at.Offset())
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.table.Load().get(f.number) != f {
		return fmt.Errorf("seglog: %s has been dropped", f.name())
	}
	if old := f.blocks[base/blockBytes].Load(); old != nil && !old.fromDisk {
		return nil // the block is being appended to, or was in memory all along
	}
	f.put(b)
	l.keep(f, b)
	l.loads++
	return nil
}

// beginRead returns the handle of a file, nil if it has none. The handle stays open until endRead.
func (s *files) beginRead(number uint32) vfs.File {
	s.openMu.Lock()
	defer s.openMu.Unlock()
	h := s.open[number]
	if h != nil {
		s.readers[h]++
	}
	return h
}

func (s *files) endRead(number uint32, h vfs.File) {
	s.openMu.Lock()
	defer s.openMu.Unlock()
	if s.readers[h]--; s.readers[h] == 0 {
		delete(s.readers, h)
	}
	if s.open[number] != h {
		s.closeUnlessRead(h)
	}
}

// closeUnlessRead closes a handle that is taken out of open, or leaves that to its last reader. Called with openMu held.
func (s *files) closeUnlessRead(h vfs.File) {
	if s.readers[h] == 0 {
		h.Close() // read only, or synced: an error here loses nothing
	}
}
