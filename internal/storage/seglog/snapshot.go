package seglog

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/warrenmq/warren/internal/storage/vfs"
)

// Snapshot is the state of a directory's log at one moment. With it, the log can be copied
// while a broker goes on writing. Nobody may drop files meanwhile. Only one goroutine may
// use it.
type Snapshot struct {
	fs       vfs.FS
	dir      string
	manifest *manifest
	window   []byte
}

// SnapshotFile is a log file. Name and Nonce identify it together: a file that is used
// again under another name gets a new nonce.
type SnapshotFile struct {
	Name  string
	Nonce uint64
	First LSN
}

// FileEnd says how far the batches of a file reach: they end at offset Bytes and hold the
// records below LSN. TimeMillis is the time of the last batch.
type FileEnd struct {
	Bytes      int64 `json:"bytes"`
	LSN        LSN   `json:"lsn"`
	TimeMillis int64 `json:"time"`
}

// ReadSnapshot reads which files the log has.
func ReadSnapshot(fsys vfs.FS, dir string) (*Snapshot, error) {
	m, err := readManifest(fsys, dir)
	if err == nil && m == nil {
		err = fmt.Errorf("%s: %w", filepath.Join(dir, manifestName), fs.ErrNotExist)
	}
	if err != nil {
		return nil, err
	}
	return &Snapshot{fs: fsys, dir: dir, manifest: m}, nil
}

// ParseSnapshot returns the snapshot of a copy that is kept elsewhere. data is what
// Manifest returned.
func ParseSnapshot(data []byte) (*Snapshot, error) {
	m, err := decodeManifest(data)
	if err != nil {
		return nil, err
	}
	return &Snapshot{manifest: m}, nil
}

// Manifest returns the contents of the MANIFEST file for a directory that holds a copy.
func (s *Snapshot) Manifest() []byte { return s.manifest.encode() }

// Node returns the random id of the directory.
func (s *Snapshot) Node() uint64 { return s.manifest.node }

// Checkpoint returns the current checkpoint.
func (s *Snapshot) Checkpoint() Checkpoint { return s.manifest.checkpoint }

// Files returns the log files, oldest first.
func (s *Snapshot) Files() []SnapshotFile {
	list := make([]SnapshotFile, len(s.manifest.files))
	for i, f := range s.manifest.files {
		list[i] = SnapshotFile{Name: logName(f.number), Nonce: f.nonce, First: f.firstLSN}
	}
	return list
}

// Copy passes the batches of the i-th file to write, beginning where an earlier copy ended.
// It stops where no complete batch follows. In the newest file, this is the current end of
// the log. The copy includes everything that was durable when the snapshot was read.
func (s *Snapshot) Copy(i int, have FileEnd, write func(b []byte, at int64) error) (FileEnd, error) {
	f := &s.manifest.files[i]
	limit := f.bytes
	if f.cutAt > 0 {
		limit = f.cutAt
	}
	// After a power loss a file may be shorter than its copy. The missing part was neither
	// durable nor confirmed.
	if have.Bytes == 0 || have.Bytes > alignSector(limit) {
		have = FileEnd{LSN: f.firstLSN}
	}
	h, err := s.fs.OpenRead(filepath.Join(s.dir, logName(f.number)))
	if err != nil {
		return have, err
	}
	defer h.Close() // read only
	for have.Bytes+batchHeaderBytes <= limit {
		b := s.room(batchHeaderBytes)
		if err := readFull(h, b, have.Bytes); err != nil {
			return have, err
		}
		hd, ok := parseBatchHeader(b, f.nonce)
		end := alignSector(have.Bytes + batchHeaderBytes + int64(hd.payloadBytes))
		if !ok || hd.firstLSN != have.LSN || end > alignSector(limit) {
			break
		}
		b = s.room(int(end - have.Bytes))
		if err := readFull(h, b, have.Bytes); err != nil {
			return have, err
		}
		if crc32Of(f.nonce, b[batchHeaderBytes:][:hd.payloadBytes]) != hd.payloadCRC {
			break
		}
		if err := write(b, have.Bytes); err != nil {
			return have, err
		}
		have = FileEnd{Bytes: end, LSN: have.LSN + LSN(hd.records), TimeMillis: hd.timeMillis}
	}
	next := i + 1
	follows := next < len(s.manifest.files) && (!s.manifest.below(i) || s.manifest.files[next].number == f.number+1)
	if follows && have.LSN != s.manifest.files[next].firstLSN {
		return have, fmt.Errorf("%w: LSN %d in %s at offset %d cannot be read", ErrDamaged, have.LSN, logName(f.number), have.Bytes)
	}
	return have, nil
}

func (s *Snapshot) room(n int) []byte {
	if cap(s.window) < n {
		s.window = make([]byte, n)
	}
	return s.window[:n]
}

// Extend adds the files of a later snapshot of the same log, beginning with the newest file
// of this snapshot. It returns false if the later snapshot lacks that file: then part of
// the log between the two is missing.
func (s *Snapshot) Extend(later *Snapshot) bool {
	m, n := s.manifest, later.manifest
	last := m.files[len(m.files)-1]
	at := slices.IndexFunc(n.files, func(f manifestFile) bool { return f.number == last.number && f.nonce == last.nonce })
	if m.node != n.node || at < 0 {
		return false
	}
	next := *m
	next.files = append(slices.Clone(m.files[:len(m.files)-1]), n.files[at:]...)
	next.durable, next.clean = max(m.durable, n.durable), 0
	s.manifest = &next
	return true
}

// CutAfter ends the log of a copy before the first batch that was written after a time in
// Unix milliseconds. It never cuts below keep, because the copy's checkpoint may already
// contain what happened before that position. No broker may be using the directory.
func CutAfter(fsys vfs.FS, dir string, timeMillis int64, keep LSN) (FileEnd, error) {
	s, err := ReadSnapshot(fsys, dir)
	if err != nil {
		return FileEnd{}, err
	}
	late := errors.New("written later")
	next := *s.manifest
	for i, f := range s.manifest.files {
		if s.manifest.below(i) {
			continue
		}
		end, err := s.Copy(i, FileEnd{}, func(b []byte, _ int64) error {
			if hd, _ := parseBatchHeader(b, f.nonce); hd.timeMillis > timeMillis && hd.firstLSN >= keep {
				return late
			}
			return nil
		})
		if err == nil {
			if i+1 == len(s.manifest.files) {
				return end, nil // no batch is later
			}
			continue
		}
		if !errors.Is(err, late) {
			return end, err
		}
		next.files, next.clean, next.durable = slices.Clone(s.manifest.files[:i+1]), 0, min(next.durable, end.LSN)
		next.files[i].cutAt, next.files[i].cutLSN = 0, 0
		return end, s.cut(&next, end.Bytes)
	}
	return FileEnd{}, nil
}

// cut makes the last file of next end at this offset.
func (s *Snapshot) cut(next *manifest, bytes int64) error {
	h, err := s.fs.Open(filepath.Join(s.dir, logName(next.files[len(next.files)-1].number)))
	if err != nil {
		return err
	}
	err = h.Truncate(bytes)
	if err == nil {
		err = h.Sync()
	}
	if err := errors.Join(err, h.Close()); err != nil {
		return err
	}
	return writeManifest(s.fs, s.dir, next)
}
