package streamlog

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/warrenmq/warren/internal/storage/vfs"
)

// Mark is the place of a segment's last chunk when the segment was copied. Everything before
// it is final. The chunk itself may still have been incomplete.
type Mark struct {
	At int64 `json:"at"` // offset of the chunk's header in the file
	// Header is the checksum of the chunk's header. It reports whether the file is still the one
	// that was copied.
	Header uint32 `json:"header"`
	Next   uint64 `json:"next"` // offset behind the chunk's last message
}

// LastChunk finds the last chunk of a segment. It begins at the mark of an earlier copy. grown
// says that the file still has that chunk, so that everything before it is as it was copied. The
// result is the zero Mark if the file has no chunk.
func LastChunk(f vfs.File, earlier Mark) (last Mark, grown bool, err error) {
	size, err := f.Size()
	if err != nil {
		return last, false, err
	}
	at := int64(len(segmentMagic))
	if earlier.At > 0 {
		m, _, ok, err := headerAt(f, earlier.At, size)
		if err != nil {
			return last, false, err
		}
		if grown = ok && m == earlier; grown {
			at = earlier.At
		}
	}
	for {
		m, end, ok, err := headerAt(f, at, size)
		if !ok || err != nil {
			return last, grown, err
		}
		last, at = m, end
	}
}

// headerAt reads the header of a chunk. end is where the next chunk begins.
func headerAt(f vfs.File, at, fileBytes int64) (m Mark, end int64, ok bool, err error) {
	if at+chunkHeaderBytes > fileBytes {
		return m, 0, false, nil
	}
	var b [chunkHeaderBytes]byte
	if _, err := f.ReadAt(b[:], at); err != nil {
		return m, 0, false, err
	}
	h, err := parseHeader(b[:])
	m = Mark{At: at, Header: binary.LittleEndian.Uint32(b[4:]), Next: h.next}
	return m, at + chunkHeaderBytes + h.dataBytes, err == nil, nil
}

// Verify checks the messages of all chunks from one mark up to another, and returns those that cannot be read. It
// leaves out the chunk at the last mark, which may be incomplete.
func Verify(f vfs.File, from, to Mark) (missing []Missing, err error) {
	for at := max(from.At, int64(len(segmentMagic))); at < to.At; {
		var b [chunkHeaderBytes]byte
		if _, err := f.ReadAt(b[:], at); err != nil {
			return missing, err
		}
		h, err := parseHeader(b[:])
		if err != nil {
			return missing, err // LastChunk has read the same header
		}
		at += chunkHeaderBytes
		sum := crc32.New(castagnoli)
		if _, err := io.Copy(sum, io.NewSectionReader(f, at, h.dataBytes)); err != nil {
			return missing, err
		}
		if sum.Sum32() != h.dataCRC {
			missing = append(missing, Missing{h.first, h.next})
		}
		at += h.dataBytes
	}
	return missing, nil
}

// Cut removes the messages of a stream from an offset on. Nobody may be using the stream.
func Cut(fsys vfs.FS, dir string, next uint64) error {
	l, err := Open(Config{FS: fsys, Dir: dir})
	if err != nil || l.next <= next {
		return err
	}
	for _, s := range l.empty {
		if err := fsys.Remove(l.path(s)); err != nil {
			return err
		}
	}
	for s := l.last(); s != nil && s.first >= next; s = l.last() {
		if err := fsys.Remove(l.path(s)); err != nil {
			return err
		}
		l.segments = l.segments[:len(l.segments)-1]
	}
	s := l.last()
	if s == nil {
		return fsys.SyncDir(dir)
	}
	if err := l.index(s, ^uint64(0)); err != nil {
		return err
	}
	for i := range s.chunks {
		if p := &s.chunks[i]; p.next > next {
			return errors.Join(l.shorten(s, p, next), fsys.SyncDir(dir))
		}
	}
	return fsys.SyncDir(dir)
}

// shorten ends a segment with the messages of one chunk that are before an offset.
func (l *Log) shorten(s *segment, p *place, next uint64) error {
	short := &Chunk{First: p.first}
	if p.first < next {
		c, err := l.readChunk(s, p)
		if err != nil && !errors.Is(err, ErrDamaged) { // a damaged chunk is left out as a whole
			return err
		}
		for o := p.first; c != nil && o < next; o++ {
			m := c.Message(o)
			short.End(append(short.Begin(m.Time, m.Filter, m.Filtered), m.Record...))
		}
	}
	f, err := l.cfg.FS.Open(l.path(s))
	if err != nil {
		return err
	}
	err = f.Truncate(p.at)
	if err == nil && short.Len() > 0 {
		_, err = f.WriteAt(append(short.appendHeader(nil), short.data...), p.at)
	}
	if err == nil {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}

// FirstOffset returns the offset of the first message in the segment with this file name.
func FirstOffset(name string) (uint64, error) {
	return strconv.ParseUint(strings.TrimPrefix(name, segmentPrefix), 10, 64)
}

// Missing is a range of messages that cannot be read: those from From on, up to and without To.
type Missing struct{ From, To uint64 }

// Check reads a whole stream, and calls each with every chunk that can be read. All messages
// before the offset durable must be there, so the result lists them if they are not.
func Check(fsys vfs.FS, dir string, durable uint64, each func(*Chunk) error) (missing []Missing, next uint64, err error) {
	l, err := Open(Config{FS: fsys, Dir: dir})
	if err != nil {
		return nil, 0, fmt.Errorf("%s: %w", filepath.Base(dir), err)
	}
	if _, err := l.Recover(durable); err != nil {
		return nil, 0, err
	}
	for at := l.First(); ; {
		c, after, err := l.Read(at, nil)
		switch {
		case errors.Is(err, ErrDamaged):
			missing = append(missing, Missing{at, after})
		case err != nil:
			return missing, at, err
		case c == nil:
			return missing, l.Next(), nil
		default:
			if err := each(c); err != nil {
				return missing, at, err
			}
		}
		at = after
	}
}
