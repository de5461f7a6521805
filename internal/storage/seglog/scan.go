package seglog

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"

	"github.com/warrenmq/warren/internal/storage/vfs"
)

// tailBatch is a batch that was read, but that nothing shows to be durable.
type tailBatch struct {
	file   *logFile
	at     int64 // offset of its header
	header batchHeader
	data   []byte // the payload, copied
}

// scan reads the log from its first file on.
type scan struct {
	l      *Log
	visit  func(Entry) error
	report *Report
	next   LSN // the LSN expected next
	tail   []tailBatch
	files  []*logFile
	free   [][]byte

	window []byte // part of the current file
	base   int64
	ahead  int64 // how much to read next
}

// Recovery reads ahead in each file. The steps grow from firstWindowBytes to windowBytes,
// because the last files are often almost empty, while the others are read from end to end.
const (
	firstWindowBytes = 64 << 10
	windowBytes      = 8 << 20
)

func (s *scan) run() error {
	m := s.l.files.manifest
	for i, mf := range m.files {
		f := newLogFile(mf)
		h, err := s.l.cfg.FS.OpenRead(filepath.Join(s.l.cfg.Dir, f.name()))
		if errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("%w: %s, which begins at LSN %d, is missing", ErrDamaged, f.name(), f.firstLSN)
		}
		if err != nil {
			return err
		}
		s.l.files.open[f.number] = h
		s.files = append(s.files, f)
		s.l.table.Store(s.l.table.Load().with(f))
		if m.below(i) {
			// The checkpoint covers all records of this file, so it is only opened.
			s.next = m.files[i+1].firstLSN
			continue
		}
		// The manifest named this file only after everything before it was durable.
		if err := s.visitDurable(s.next); err != nil {
			return err
		}
		at, err := s.readFile(f, h)
		if err != nil {
			return err
		}
		s.report.ReadFiles++
		s.l.files.old = append(s.l.files.old, oldFile{f.number, alignSector(at)})
		if err := s.visitDurable(m.durable); err != nil {
			return err
		}
		if i+1 == len(m.files) {
			return s.end(f, h, at)
		}
		// If the next file continues here, this one ended here, and the rest of it does not
		// count.
		if next := m.files[i+1]; next.firstLSN != s.next {
			return s.damage(f, at, next.firstLSN, logName(next.number)+" begins there")
		}
	}
	return nil
}

func (s *scan) damage(f *logFile, at int64, durable LSN, why string) error {
	return fmt.Errorf("%w: LSN %d in %s at offset %d cannot be read, but everything below LSN %d was durable: %s",
		ErrDamaged, s.next, f.name(), at, durable, why)
}

// end examines the last file from the offset at which no batch continues the log. If
// anything shows that the next LSN was durable, the log is damaged. Otherwise the rest is
// a torn tail that was never confirmed, and the log ignores it.
func (s *scan) end(f *logFile, h vfs.File, at int64) error {
	if f.cutAt > 0 {
		return s.damage(f, at, f.cutLSN, "the file was cut there, and the next one is missing")
	}
	if clean := s.l.files.manifest.clean; clean > 0 && s.next != clean {
		return s.damage(f, at, clean, "the log was closed in order there")
	}
	if durable := s.l.files.manifest.durable; s.next < durable {
		return s.damage(f, at, durable, manifestName+" says so")
	}
	if ckpt := s.l.files.manifest.checkpoint; s.next < ckpt.From {
		return s.damage(f, at, ckpt.From, ckpt.Name+" was made there")
	}
	size, err := h.Size()
	if err != nil {
		return err
	}
	for o := at; o+batchHeaderBytes <= min(f.bytes, size); o += sectorBytes {
		b, err := s.bytes(h, o, batchHeaderBytes, f.bytes)
		if err != nil {
			return err
		}
		hd, ok := parseBatchHeader(b, f.nonce)
		if !ok {
			continue
		}
		if hd.durableLSN > s.next {
			return s.damage(f, at, hd.durableLSN, fmt.Sprintf("the batch at offset %d says so", o))
		}
		s.report.CutBytes += batchHeaderBytes + int64(hd.payloadBytes)
	}
	return nil
}

// readFile reads the batches of one file. It returns the offset at which no batch continues
// the log.
func (s *scan) readFile(f *logFile, h vfs.File) (int64, error) {
	s.window, s.ahead = s.window[:0], firstWindowBytes
	limit := f.bytes
	if f.cutAt > 0 {
		limit = f.cutAt
	}
	at := int64(0)
	for at+batchHeaderBytes <= limit {
		head, err := s.bytes(h, at, batchHeaderBytes, f.bytes)
		if err != nil {
			return at, err
		}
		hd, ok := parseBatchHeader(head, f.nonce)
		if !ok || hd.firstLSN != s.next || at+batchHeaderBytes+int64(hd.payloadBytes) > limit {
			return at, nil
		}
		if hd.flags&^flagIdle != 0 {
			return at, fmt.Errorf("%s at offset %d: a batch with flags %#x, which this program does not know: "+
				"use the version of the program that wrote it", f.name(), at, hd.flags)
		}
		payload, err := s.bytes(h, at+batchHeaderBytes, int(hd.payloadBytes), f.bytes)
		if err != nil {
			return at, err
		}
		if crc32Of(f.nonce, payload) != hd.payloadCRC || countRecords(payload, at+batchHeaderBytes) != int(hd.records) {
			return at, nil
		}
		if err := s.visitDurable(max(hd.durableLSN, s.l.files.manifest.durable)); err != nil {
			return at, err
		}
		s.report.LastTimeMillis, s.l.timeMillis = hd.timeMillis, hd.timeMillis
		if hd.records > 0 {
			s.tail = append(s.tail, tailBatch{f, at, hd, append(s.buffer(), payload...)})
		}
		s.next += LSN(hd.records)
		end := alignSector(at + batchHeaderBytes + int64(hd.payloadBytes))
		if s.next > s.l.files.manifest.checkpoint.From {
			s.report.ReadBytes += end - at
		}
		at = end
	}
	return at, nil
}

// visitDurable visits the records of the batches that a later header shows to be durable.
func (s *scan) visitDurable(durable LSN) error {
	n := 0
	for n < len(s.tail) && s.tail[n].header.firstLSN+LSN(s.tail[n].header.records) <= durable {
		if err := s.give(&s.tail[n]); err != nil {
			return err
		}
		n++
	}
	if n > 0 {
		for _, t := range s.tail[:n] {
			s.free = append(s.free, t.data[:0])
		}
		s.tail = append(s.tail[:0], s.tail[n:]...)
	}
	return nil
}

// buffer returns a buffer of a batch that has been visited, to be used again.
func (s *scan) buffer() []byte {
	if n := len(s.free); n > 0 {
		b := s.free[n-1]
		s.free = s.free[:n-1]
		return b
	}
	return nil
}

func (s *scan) give(t *tailBatch) error {
	lsn := t.header.firstLSN
	var err error
	walk(t.data, t.at+batchHeaderBytes, func(b []byte, at int64) bool {
		r, n, _ := parseRecord(b)
		if !recordChecksumOK(b[:n], t.file.nonce) {
			err = fmt.Errorf("%w: LSN %d in %s at offset %d: wrong checksum", ErrDamaged, lsn, t.file.name(), at)
			return false
		}
		err = s.show(Entry{Record: r, Place: makePlace(t.file.number, at), LSN: lsn, TimeMillis: t.header.timeMillis})
		lsn++
		s.report.Records++
		return err == nil
	})
	return err
}

// show calls visit for a record, unless the record is below the checkpoint.
func (s *scan) show(e Entry) error {
	if e.LSN < s.l.files.manifest.checkpoint.From {
		return nil
	}
	return s.visit(e)
}

// bytes returns n bytes of the file. It reads ahead in growing steps. Bytes beyond the end
// of the file read as zeros: the file may have been growing when the process ended.
func (s *scan) bytes(h vfs.File, at int64, n int, fileBytes int64) ([]byte, error) {
	if at >= s.base && at+int64(n) <= s.base+int64(len(s.window)) {
		return s.window[at-s.base:][:n], nil
	}
	size := min(max(int64(n), s.ahead), fileBytes-at)
	s.ahead = min(4*s.ahead, windowBytes)
	if int64(cap(s.window)) < size {
		s.window = make([]byte, size)
	}
	s.window = s.window[:size]
	s.base = at
	if err := readFull(h, s.window, at); err != nil {
		return nil, err
	}
	return s.window[:n], nil
}

// readFull reads len(b) bytes. Bytes past the end of the file read as zeros.
func readFull(h io.ReaderAt, b []byte, at int64) error {
	n, err := h.ReadAt(b, at)
	if err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	clear(b[n:])
	return nil
}

func crc32Of(nonce uint64, payload []byte) uint32 {
	c := batchCRC(nonce)
	c.add(payload)
	return c.sum
}

// countRecords returns the number of records in a payload, or -1 if they do not fill it
// exactly.
func countRecords(payload []byte, at int64) int {
	n := 0
	if !walk(payload, at, func([]byte, int64) bool { n++; return true }) {
		return -1
	}
	return n
}
