package streamlog

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"sort"
	"strconv"
	"strings"
	"sync"

	"github.com/warrenmq/warren/internal/storage/vfs"
)

// Config configures a Log.
type Config struct {
	FS  vfs.FS // nil: everything stays in memory
	Dir string // belongs to this stream alone; created with the first chunk
}

// Log holds the chunks of one stream.
type Log struct {
	cfg Config

	mu       sync.Mutex
	segments []*segment // oldest first; none of them is empty
	// empty are files behind the last segment in which Open has found no chunk. The next Write
	// removes them, unless Recover finds out that they are damaged.
	empty []*segment
	next  uint64 // offset behind the last chunk
	reads uint64 // counts reads, to find the segment that was used last
	// fresh says that the last segment takes no more chunks, because a failed write may
	// have left anything in it.
	fresh bool
	// durable is set by Recover: all messages before this offset were durable when the
	// stream was opened.
	durable uint64
	// unsynced says that the last segment may end with messages that are not durable yet. Only the
	// writing goroutine uses it and syncErr, the error of the sync that should have changed that.
	unsynced bool
	syncErr  error
}

// segment is one file. Its chunks follow each other, beginning at offset first.
type segment struct {
	first     uint64
	firstTime int64
	bytes     int64 // the valid part of the file
	file      vfs.File
	chunks    []place // nil if they are not known
	complete  bool    // chunks contains all of them
	read      uint64  // value of Log.reads when chunks was last used
}

// place is the location of a chunk.
type place struct {
	header
	at    int64  // offset of its header in the file
	chunk *Chunk // only without files
	// lost: no chunk with these messages can be found. They were there, and the file is damaged.
	lost bool
}

const (
	segmentPrefix = "segment-"
	// segmentMagic is the beginning of a file. It names the format and its version.
	segmentMagic = "warren stream 1\n"
	// checkedChunks is how many chunks at the end of a stream Open verifies.
	checkedChunks = 2 * MaxWrite
	// indexedSegments is the number of segments whose chunks a Log remembers.
	indexedSegments = 4
)

// MaxWrite is the largest number of chunks in one call of Write.
const MaxWrite = 32

func segmentName(first uint64) string { return fmt.Sprintf("%s%020d", segmentPrefix, first) }

// Open opens the stream and leaves out what a crash has left half written at the end. An
// error means that the files cannot be read, or that one of them is not a segment of this
// version. If the caller knows which messages were durable, it calls Recover next.
func Open(c Config) (*Log, error) {
	l := &Log{cfg: c}
	if c.FS == nil {
		return l, nil
	}
	names, err := c.FS.List(c.Dir)
	if err != nil {
		if errors.Is(err, fs.ErrNotExist) {
			err = nil
		}
		return l, err
	}
	for _, name := range names {
		digits, ok := strings.CutPrefix(name, segmentPrefix)
		first, err := strconv.ParseUint(digits, 10, 64)
		if !ok || err != nil || segmentName(first) != name {
			continue
		}
		l.segments = append(l.segments, &segment{first: first})
	}
	sort.Slice(l.segments, func(i, j int) bool { return l.segments[i].first < l.segments[j].first })
	if err := l.openSegments(); err != nil {
		return nil, err
	}
	l.unsynced = len(l.segments) > 0
	return l, nil
}

// Recover tells a stream that has just been opened that all messages before an offset were
// durable. Open takes the first chunk that it cannot read for the torn end of the stream. If
// that chunk was durable, the file is damaged, and Recover finds the chunks behind it. Read
// reports the messages that are missing. damaged says that there are some, or that the end
// of the stream cannot be read.
func (l *Log) Recover(durable uint64) (damaged bool, err error) {
	if l.cfg.FS == nil || durable <= l.next {
		l.unsynced = l.unsynced && durable < l.next
		return false, nil
	}
	l.segments, l.empty = append(l.segments, l.empty...), nil
	l.durable = durable
	if err := l.openSegments(); err != nil {
		return true, err
	}
	l.unsynced = len(l.segments) > 0
	// The offsets of lost messages are not given out again.
	l.next, l.fresh = max(l.next, durable), true
	return true, nil
}

// openSegments reads the first header of each segment, and all headers of the last one. A
// last segment without chunks is the result of a crash before the first chunk was written.
func (l *Log) openSegments() error {
	time := int64(0)
	for _, s := range l.segments {
		s.firstTime = time // used if the segment is damaged
		if err := l.openSegment(s); err != nil {
			return err
		}
		time = s.firstTime
	}
	for len(l.segments) > 0 {
		last := l.last()
		size := last.bytes
		if err := l.index(last, ^uint64(0)); err != nil {
			return err
		}
		if err := l.cutTorn(last); err != nil {
			return err
		}
		// There may be complete chunks behind the torn one. They must not follow the chunks
		// that are written next.
		l.fresh = size > last.bytes
		if n := len(last.chunks); n > 0 {
			l.next = last.chunks[n-1].next
			return nil
		}
		l.empty = append([]*segment{last}, l.empty...)
		l.segments = l.segments[:len(l.segments)-1]
	}
	return nil
}

// removeEmpty removes the files without chunks. If they stayed, their names would say that
// the segment before them ends there.
func (l *Log) removeEmpty() error {
	for len(l.empty) > 0 {
		if err := l.cfg.FS.Remove(l.path(l.empty[0])); err != nil {
			return err
		}
		l.empty = l.empty[1:]
	}
	return nil
}

// openSegment reads the beginning of a segment.
func (l *Log) openSegment(s *segment) error {
	f, err := l.cfg.FS.OpenRead(l.path(s))
	if err != nil {
		return err
	}
	defer f.Close()
	if s.bytes, err = f.Size(); err != nil {
		return err
	}
	b := make([]byte, len(segmentMagic)+chunkHeaderBytes)
	if s.bytes < int64(len(b)) {
		return nil
	}
	if _, err := f.ReadAt(b, 0); err != nil {
		return err
	}
	// The file's size may have become durable before its contents. Then the contents are
	// zeros.
	if magic := string(b[:len(segmentMagic)]); magic != segmentMagic && strings.Trim(magic, "\x00") != "" {
		return fmt.Errorf("%s is no segment that this version can read", l.path(s))
	}
	if h, err := parseHeader(b[len(segmentMagic):]); err == nil {
		s.firstTime = h.firstTime
	}
	return nil
}

// cutTorn removes incomplete chunks at the end.
func (l *Log) cutTorn(s *segment) error {
	for from := max(0, len(s.chunks)-checkedChunks); from < len(s.chunks); from++ {
		if s.chunks[from].next <= l.durable {
			continue // if it cannot be read, it is damaged and not torn
		}
		if _, err := l.readChunk(s, &s.chunks[from]); errors.Is(err, ErrDamaged) {
			s.bytes, s.chunks = s.chunks[from].at, s.chunks[:from]
		} else if err != nil {
			return err
		}
	}
	return nil
}

func (l *Log) path(s *segment) string { return filepath.Join(l.cfg.Dir, segmentName(s.first)) }

// First returns the offset of the oldest message.
func (l *Log) First() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.segments) == 0 {
		return l.next
	}
	return l.segments[0].first
}

// Next returns the offset behind the last message.
func (l *Log) Next() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.next
}

// Bytes returns the size of the segments.
func (l *Log) Bytes() (bytes int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, s := range l.segments {
		bytes += s.bytes
	}
	return bytes
}

// Segments returns the number of segments.
func (l *Log) Segments() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.segments)
}
