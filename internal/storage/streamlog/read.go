package streamlog

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"slices"
	"sort"

	"github.com/warrenmq/warren/internal/storage/vfs"
)

// Read returns the chunk with the message at an offset. If this message has been dropped or
// is damaged, it returns the next chunk. If skip is set, Read passes over the chunks for
// which skip returns true. The chunk is nil if there is none up to the end of the stream.
// next is the offset from which to continue. Read blocks on the disk.
func (l *Log) Read(offset uint64, skip func(mayMatch func(values []string, unfiltered bool) bool) bool) (c *Chunk, next uint64, err error) {
	for {
		s, p, err := l.find(offset)
		if err != nil {
			return nil, offset, err
		}
		if p == nil {
			return nil, max(offset, l.Next()), nil
		}
		if skip != nil && skip(p.filter.mayHave) {
			offset = p.next
			continue
		}
		c := p.chunk
		if c == nil {
			c, err = l.readChunk(s, p)
		}
		if err != nil && !l.has(s) {
			continue // the segment has been dropped meanwhile
		}
		if err != nil {
			return nil, p.next, fmt.Errorf("%s: %w", l.path(s), err)
		}
		return c, c.Next(), nil
	}
}

// find returns the place of the chunk with this offset, or of the next chunk.
func (l *Log) find(offset uint64) (*segment, *place, error) {
	for {
		l.mu.Lock()
		i := sort.Search(len(l.segments), func(i int) bool { return l.segments[i].first > offset })
		i = max(i-1, 0)
		if i >= len(l.segments) {
			l.mu.Unlock()
			return nil, nil, nil
		}
		s, end := l.segments[i], l.next
		if i+1 < len(l.segments) {
			end = l.segments[i+1].first
		}
		l.reads++
		s.read = l.reads
		if s.complete {
			n := sort.Search(len(s.chunks), func(n int) bool { return s.chunks[n].next > offset })
			if n < len(s.chunks) && s.chunks[n].first < end {
				p := s.chunks[n]
				l.mu.Unlock()
				return s, &p, nil
			}
			l.mu.Unlock()
			if end >= l.Next() {
				return nil, nil, nil
			}
			offset = end
			continue
		}
		l.mu.Unlock()
		if err := l.index(s, end); err != nil {
			if l.has(s) {
				return nil, nil, err
			}
			continue // the segment has been dropped meanwhile
		}
	}
}

func (l *Log) has(s *segment) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Contains(l.segments, s)
}

// index reads the headers of a segment's chunks. They end where the next segment begins. It
// also calls forget.
func (l *Log) index(s *segment, end uint64) error {
	f, err := l.cfg.FS.OpenRead(l.path(s))
	if err != nil {
		return err
	}
	defer f.Close()
	// All messages before known were in this segment once. So if one is missing, the segment is
	// damaged. Behind known, a chunk that cannot be read is what a crash or a failed write has
	// left.
	known := end
	if end == ^uint64(0) {
		known = l.durable
	}
	var chunks []place
	at, next := int64(len(segmentMagic)), s.first
	for {
		h, found, err := chunkAt(f, at, s.bytes, next, end)
		if !found && err == nil && next < known {
			var to int64
			if to, h, found, err = search(f, at+1, s.bytes, next, known); found {
				chunks = append(chunks, lostPlace(next, h.first, at))
				at = to
			}
		}
		if err != nil {
			return err
		}
		if !found {
			break
		}
		chunks = append(chunks, place{header: h, at: at})
		at, next = at+chunkHeaderBytes+h.dataBytes, h.next
	}
	if next < known {
		chunks = append(chunks, lostPlace(next, known, at))
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if end == ^uint64(0) {
		s.bytes = at
	}
	s.chunks, s.complete = chunks, true
	l.forget(s)
	return nil
}

func lostPlace(from, to uint64, at int64) place {
	return place{header: header{first: from, next: to}, at: at, lost: true}
}

// chunkAt reads the header at an offset of a file. found is false if no chunk begins there whose
// first message is between two offsets, or if the file ends before the chunk does.
func chunkAt(f vfs.File, at, fileBytes int64, from, to uint64) (h header, found bool, err error) {
	if at+chunkHeaderBytes > fileBytes {
		return h, false, nil
	}
	var b [chunkHeaderBytes]byte
	if _, err := f.ReadAt(b[:], at); err != nil {
		return h, false, err
	}
	if h, err = parseHeader(b[:]); err != nil {
		return h, false, nil //nolint:nilerr // that is the answer
	}
	return h, h.first >= from && h.first < to && at+chunkHeaderBytes+h.dataBytes <= fileBytes, nil
}

// search looks for the next chunk behind a damaged place. Its first message is between two
// offsets.
func search(f vfs.File, at, fileBytes int64, from, to uint64) (int64, header, bool, error) {
	magic := binary.LittleEndian.AppendUint32(nil, chunkMagic)
	buf := make([]byte, searchBytes)
	for at < fileBytes {
		b := buf[:min(int64(len(buf)), fileBytes-at)]
		if _, err := f.ReadAt(b, at); err != nil {
			return 0, header{}, false, err
		}
		for i := 0; ; i++ {
			n := bytes.Index(b[i:], magic)
			if n < 0 {
				break
			}
			i += n
			if h, found, err := chunkAt(f, at+int64(i), fileBytes, from, to); found || err != nil {
				return at + int64(i), h, found, err
			}
		}
		at += max(int64(len(b)-len(magic)+1), 1) // the magic may lie across the end of b
	}
	return 0, header{}, false, nil
}

// searchBytes is how much of a damaged file is searched at a time.
const searchBytes = 256 << 10

// forget limits the number of segments whose chunks are in memory. If there are too many,
// it drops the list of the one that was used least recently, but never that of except or of
// the last segment. Called with l.mu held.
func (l *Log) forget(except *segment) {
	if l.cfg.FS == nil {
		return // in memory, this list is the only place of the chunks
	}
	var oldest *segment
	n := 0
	for i, x := range l.segments {
		if !x.complete || x == except || i == len(l.segments)-1 {
			continue
		}
		n++
		if oldest == nil || x.read < oldest.read {
			oldest = x
		}
	}
	if n >= indexedSegments {
		oldest.chunks, oldest.complete = nil, false
	}
}

func (l *Log) readChunk(s *segment, p *place) (*Chunk, error) {
	if p.lost {
		return nil, fmt.Errorf("%w: the messages from %d to %d are missing", ErrDamaged, p.first, p.next-1)
	}
	f, err := l.cfg.FS.OpenRead(l.path(s))
	if err != nil {
		return nil, err
	}
	defer f.Close()
	data := make([]byte, p.dataBytes)
	if n, err := f.ReadAt(data, p.at+chunkHeaderBytes); n < len(data) {
		if err == io.EOF {
			err = fmt.Errorf("%w: the file ends within the messages from %d on", ErrDamaged, p.first)
		}
		return nil, err
	}
	return parseChunk(&p.header, data)
}

// Since returns the offset of the first message in the chunk that contains the given time
// or follows it. So some of the messages from this offset on may be earlier.
func (l *Log) Since(time int64) (offset uint64, err error) {
	l.mu.Lock()
	i := sort.Search(len(l.segments), func(i int) bool { return l.segments[i].firstTime > time })
	if len(l.segments) == 0 {
		defer l.mu.Unlock()
		return l.next, nil
	}
	offset = l.segments[max(i-1, 0)].first
	l.mu.Unlock()
	for {
		_, p, err := l.find(offset)
		if err != nil || p == nil {
			return l.Next(), err
		}
		if p.lastTime >= time {
			return p.first, nil
		}
		offset = p.next
	}
}
