package store

import (
	"encoding/binary"
	"sync"
	"sync/atomic"

	"github.com/warrenmq/warren/internal/storage/scratch"
)

const (
	// ChunkBytes is the size of a chunk. A run of messages larger than bigSpanBytes gets its own chunk
	// of exactly its size.
	ChunkBytes   = 1 << 20
	bigSpanBytes = ChunkBytes / 4
	// maxFreeChunks limits the free chunks that are kept for reuse. The garbage collector gets the
	// others, and returns their memory to the system. A steady flow needs only a few.
	maxFreeChunks = 4
	prefixBytes   = 4 // for the length of the record that follows
)

// Ref names a record by its place: a chunk number and an offset in an Arena, or a place in the log (see
// refAt). Zero is no place.
type Ref uint64

func (r Ref) chunk() uint32  { return uint32(r >> 32) }
func (r Ref) offset() uint32 { return uint32(r) }

// Arena holds records in chunks and counts the references to each chunk. It reuses a chunk's memory
// when nothing refers to the chunk any more.
//
// Used counts whole chunks, because one small record that is still referenced keeps its whole chunk in
// memory. Sparse tells when it is worth moving such records together. With scratch files (SpillTo) a
// chunk may be on the disk instead of in memory; references to it remain valid.
type Arena struct {
	mu      sync.Mutex
	table   atomic.Pointer[[]*chunk] // indexed by chunk number; replaced when it grows
	vacant  []uint32                 // chunk numbers not in use
	current *chunk
	free    [][]byte

	used  atomic.Int64 // bytes of memory in chunks that are referenced or being filled
	spill spill
}

type chunk struct {
	id      uint32
	bytes   int
	mem     atomic.Pointer[[]byte] // nil while the chunk is only in a scratch file
	fill    int                    // bytes in use; guarded by Arena.mu
	records atomic.Int32           // records ever reserved in the chunk
	filled  atomic.Int32           // records that have been copied into it; the chunk may spill once all of them have
	refs    atomic.Int32           // references, plus one while the chunk is current

	list         *chunkList   // the list of Arena.spill that the chunk is in, nil if none; guarded by Arena.mu
	older, newer *chunk       // neighbours in that list
	io           sync.Mutex   // held while the chunk is written or read
	kept         scratch.Copy // stays until the chunk is gone, so that the chunk can spill again without another write
}

// NewArena returns an empty arena.
func NewArena() *Arena {
	a := &Arena{}
	table := make([]*chunk, 1, 64) // number 0 stays empty, so that Ref 0 is no place
	a.table.Store(&table)
	return a
}

// Used returns the memory in bytes of the chunks that hold anything.
func (a *Arena) Used() int64 { return a.used.Load() }

// Span is reserved space for a run of records. The goroutine that reserved it fills it completely with
// Put and then calls Done.
type Span struct {
	c       *chunk
	buf     []byte
	at      int
	end     int
	records int32
}

// SpanBytes returns the space for this many records with recordBytes in all.
func SpanBytes(records int, recordBytes int) int { return recordBytes + records*prefixBytes }

// Reserve reserves space for a run of records. bytes comes from SpanBytes. refs is the number of
// references that the caller will hand out; it returns those that it does not need with Release.
func (a *Arena) Reserve(bytes int, records, refs int) Span {
	a.mu.Lock()
	defer a.mu.Unlock()
	c := a.current
	if bytes > bigSpanBytes {
		c = a.newChunk(make([]byte, bytes))
	} else if c == nil || c.fill+bytes > c.bytes {
		if c != nil {
			a.current = nil
			if c.refs.Add(-1) == 0 {
				a.discard(c)
			}
		}
		c = a.newChunk(a.takeBuffer())
		c.refs.Store(1)
		a.current = c
	}
	c.refs.Add(int32(refs))
	c.records.Add(int32(records))
	s := Span{c: c, buf: *c.mem.Load(), at: c.fill, end: c.fill + bytes, records: int32(records)}
	c.fill += bytes
	return s
}

func (a *Arena) takeBuffer() []byte {
	if n := len(a.free); n > 0 {
		b := a.free[n-1]
		a.free = a.free[:n-1]
		return b
	}
	return make([]byte, ChunkBytes)
}

func (a *Arena) newChunk(buf []byte) *chunk {
	c := &chunk{bytes: len(buf)}
	c.mem.Store(&buf)
	table := *a.table.Load()
	if n := len(a.vacant); n > 0 {
		c.id = a.vacant[n-1]
		a.vacant = a.vacant[:n-1]
		table[c.id] = c // the slot was vacant, so nobody holds a Ref into it
	} else {
		c.id = uint32(len(table))
		grown := append(table, c) // readers of the old slice do not look past its length
		a.table.Store(&grown)
	}
	a.used.Add(int64(len(buf)))
	a.spill.fresh.push(c)
	return c
}

// Put copies a record into the span.
func (s *Span) Put(record []byte) Ref {
	at := s.at
	binary.LittleEndian.PutUint32(s.buf[at:s.end], uint32(len(record)))
	copy(s.buf[at+prefixBytes:s.end], record)
	s.at = at + prefixBytes + len(record)
	return Ref(uint64(s.c.id)<<32 | uint64(uint32(at)))
}

// Done says that all records of the span have been put.
func (s *Span) Done() { s.c.filled.Add(s.records) }

// Record returns the record at r. ok is false if the record has spilled and must be loaded first. The
// caller must hold a reference. The slice stays valid when the chunk spills.
func (a *Arena) Record(r Ref) (rec []byte, ok bool) {
	mem := (*a.table.Load())[r.chunk()].mem.Load()
	if mem == nil {
		return nil, false
	}
	buf, at := *mem, r.offset()
	n := binary.LittleEndian.Uint32(buf[at:])
	return buf[at+prefixBytes : at+prefixBytes+n : at+prefixBytes+n], true
}

// Resident reports whether the record at r is in memory. The caller must hold a reference.
func (a *Arena) Resident(r Ref) bool { return (*a.table.Load())[r.chunk()].mem.Load() != nil }

// Retain adds n references to the record at r. The caller must already hold one.
func (a *Arena) Retain(r Ref, n int) {
	(*a.table.Load())[r.chunk()].refs.Add(int32(n))
}

// Release drops n references to the record at r.
func (a *Arena) Release(r Ref, n int) {
	a.releaseChunk((*a.table.Load())[r.chunk()], n)
}

func (a *Arena) releaseChunk(c *chunk, n int) {
	if c.refs.Add(int32(-n)) == 0 {
		a.mu.Lock()
		a.discard(c)
		a.mu.Unlock()
	}
}

// Releaser drops many references. It needs only one atomic operation for consecutive references into
// the same chunk or log file.
type Releaser struct {
	a    *Arena
	log  Log
	last Ref
	n    int
}

// NewReleaser returns an empty Releaser for references into an arena and a log.
func NewReleaser(a *Arena, log Log) Releaser { return Releaser{a: a, log: log} }

// sameHome reports whether the references to two records are counted together: in one chunk, or in one
// log file.
func sameHome(x, y Ref) bool {
	if x.Large() || y.Large() {
		return x == y
	}
	if x.OnDisk() {
		return y.OnDisk() && x.File() == y.File()
	}
	return x.chunk() == y.chunk()
}

// Drop drops one reference, at the latest with the next Flush.
func (d *Releaser) Drop(r Ref) {
	if d.n > 0 && !sameHome(d.last, r) {
		d.Flush()
	}
	d.last = r
	d.n++
}

// Flush drops the references that Drop has gathered.
func (d *Releaser) Flush() {
	if d.n == 0 {
		return
	}
	if d.last.OnDisk() {
		d.log.Release(d.last, d.n)
	} else {
		d.a.Release(d.last, d.n)
	}
	d.n = 0
}

// discard frees a chunk that nothing refers to. Called with a.mu held.
func (a *Arena) discard(c *chunk) {
	(*a.table.Load())[c.id] = nil
	a.vacant = append(a.vacant, c.id)
	if mem := c.mem.Load(); mem != nil {
		a.used.Add(-int64(c.bytes))
		if c.bytes == ChunkBytes && len(a.free) < maxFreeChunks {
			a.free = append(a.free, *mem) // nobody can be reading it: every reader held a reference
		}
	}
	c.mem.Store(nil)
	a.spill.forget(a, c)
}

// sparseShare: a chunk is sparse when fewer than one in this many of its records are still referenced.
const sparseShare = 4

// SparseBytes returns the memory in sparse chunks that are no longer being filled.
func (a *Arena) SparseBytes() (bytes int64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, c := range *a.table.Load() {
		if c != nil && c != a.current && c.sparse() && c.mem.Load() != nil {
			bytes += int64(c.bytes)
		}
	}
	return bytes
}

func (c *chunk) sparse() bool { return c.refs.Load()*sparseShare < c.records.Load() }

// Sparse reports whether r is in a sparse chunk in memory. Then moving the record elsewhere helps to
// free the chunk. The caller must hold a reference.
func (a *Arena) Sparse(r Ref) bool {
	c := (*a.table.Load())[r.chunk()]
	return c.sparse() && c.mem.Load() != nil
}

// Evacuate copies the record at r to a new place and moves the caller's n references there. It returns
// the new place. A record that has spilled stays where it is.
func (a *Arena) Evacuate(r Ref, n int) Ref {
	rec, ok := a.Record(r)
	if !ok {
		return r
	}
	s := a.Reserve(SpanBytes(1, len(rec)), 1, n)
	moved := s.Put(rec)
	s.Done()
	a.Release(r, n)
	return moved
}

// References returns the number of references held. Tests use it to find references that were never
// dropped.
func (a *Arena) References() (n int64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, c := range *a.table.Load() {
		if c != nil {
			n += int64(c.refs.Load())
			if c == a.current {
				n--
			}
		}
	}
	return n
}
