package store

import (
	"log/slog"
	"sync/atomic"

	"github.com/warrenmq/warren/internal/storage/scratch"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

// Which chunks stay in memory: queues are mostly read in order, so the newer a chunk is, the later it
// is needed. When memory exceeds the budget, the newest chunks therefore spill first. The very newest
// few are an exception, because consumers that keep up empty them soon. When a chunk is loaded again
// because somebody reads it, it replaces the oldest chunk that never spilled or one that was loaded
// earlier. If those had been read in order, they would already be gone.

// spill is the part of an Arena that moves chunks to the disk. Arena.mu guards the lists.
type spill struct {
	files  *scratch.Files // nil if everything stays in memory
	budget int64
	above  atomic.Int64 // Relieve has something to do when more memory than this is used
	logger *slog.Logger
	failed atomic.Bool // the last write failed, and this has been logged

	fresh  chunkList // chunks in memory that never spilled, oldest first
	loaded chunkList // chunks that were loaded again, in the order of loading
}

// youngBytes limits the newest chunks that do not spill. They may take a quarter of the budget, but at
// most this much.
const youngBytes = 4 << 20

// failedStepBytes: after a failed write, Relieve tries again when this much more memory is used. The
// janitor may try earlier.
const failedStepBytes = 16 << 20

// chunkList is a doubly linked list.
type chunkList struct {
	oldest, newest *chunk
	bytes          int64
}

func (l *chunkList) push(c *chunk) {
	c.list, c.older, c.newer = l, l.newest, nil
	if l.newest != nil {
		l.newest.newer = c
	} else {
		l.oldest = c
	}
	l.newest = c
	l.bytes += int64(c.bytes)
}

func (l *chunkList) remove(c *chunk) {
	if c.older != nil {
		c.older.newer = c.newer
	} else {
		l.oldest = c.newer
	}
	if c.newer != nil {
		c.newer.older = c.older
	} else {
		l.newest = c.older
	}
	c.list, c.older, c.newer = nil, nil, nil
	l.bytes -= int64(c.bytes)
}

// SpillTo allows chunks beyond a memory budget to move to scratch files in a directory. It first
// removes the scratch files of an earlier process. It must be called before anything is stored.
// CloseScratch ends the use of the files.
func (a *Arena) SpillTo(fsys vfs.FS, dir string, budgetBytes int64, logger *slog.Logger) {
	scratch.Remove(fsys, dir)
	a.spill.files = scratch.New(fsys, dir)
	a.spill.budget = max(budgetBytes, 2*ChunkBytes) // one chunk being filled and one being read
	a.spill.above.Store(a.spill.budget)
	a.spill.logger = logger
}

// CloseScratch ends the use of scratch files. Chunks that have spilled can no longer be read. remove
// says whether to remove the files, which only the owner of the directory may do.
func (a *Arena) CloseScratch(remove bool) {
	if a.spill.files != nil {
		a.spill.files.Close(remove)
	}
}

// forget drops the scratch copy of a chunk that nothing refers to. Called with a.mu held.
func (s *spill) forget(a *Arena, c *chunk) {
	if c.list != nil {
		c.list.remove(c)
	}
	if c.kept.Exists() {
		s.files.Free(c.kept)
		c.kept = scratch.Copy{}
	}
	s.lower(a)
}

// lower keeps the threshold of Relieve close to the memory in use.
func (s *spill) lower(a *Arena) {
	if above := s.above.Load(); above > s.budget {
		s.above.Store(max(s.budget, min(above, a.used.Load()+ChunkBytes)))
	}
}

// OverBudget reports whether Relieve has anything to do.
func (a *Arena) OverBudget() bool {
	return a.spill.files != nil && a.used.Load() > a.spill.above.Load()
}

// Relieve writes chunks to scratch files until memory is within the budget or no suitable chunk is
// left. It blocks on the disk, so the caller must not hold locks. A publisher's reader calls it, which
// slows this publisher down to the speed of the disk. If the disk accepts nothing, the chunks stay in
// memory.
func (a *Arena) Relieve() {
	s := &a.spill
	if s.files == nil {
		return
	}
	for a.used.Load() > s.budget {
		c := a.pickFresh()
		if c == nil {
			s.above.Store(max(s.budget, a.used.Load()+ChunkBytes))
			return
		}
		if !a.spillChunk(c) {
			s.above.Store(a.used.Load() + failedStepBytes)
			return
		}
	}
	s.above.Store(s.budget)
}

// TidyScratch removes empty scratch files.
func (a *Arena) TidyScratch() {
	if a.spill.files != nil {
		a.spill.files.Tidy()
	}
}

// pickFresh chooses the chunk to spill when new messages exceed the budget, and holds it.
func (a *Arena) pickFresh() *chunk {
	a.mu.Lock()
	defer a.mu.Unlock()
	young := min(a.spill.budget/4, youngBytes)
	for c := a.spill.fresh.newest; c != nil; c = c.older {
		if young > 0 {
			young -= int64(c.bytes)
			continue
		}
		if a.maySpill(c) && c.hold() {
			return c
		}
	}
	return nil
}

// pickAfterLoad chooses the chunk to spill after another one has been loaded, and holds it.
func (a *Arena) pickAfterLoad(just *chunk) *chunk {
	a.mu.Lock()
	defer a.mu.Unlock()
	s := &a.spill
	lists := [2]*chunk{s.fresh.oldest, s.loaded.oldest}
	if s.loaded.bytes > s.budget/2 {
		lists[0], lists[1] = lists[1], lists[0]
	}
	for _, c := range lists {
		for ; c != nil; c = c.newer {
			if c != just && a.maySpill(c) && c.hold() {
				return c
			}
		}
	}
	return nil
}

// maySpill reports whether a chunk is suited for spilling. A chunk that is still being filled is not.
// Neither is a sparse one: it is cheaper to move its remaining records together (Engine.sweep).
func (a *Arena) maySpill(c *chunk) bool {
	return c != a.current && c.filled.Load() == c.records.Load() && !c.sparse()
}

// hold adds a reference to a chunk, unless it has none left. Called with Arena.mu held.
func (c *chunk) hold() bool {
	for {
		n := c.refs.Load()
		if n <= 0 {
			return false
		}
		if c.refs.CompareAndSwap(n, n+1) {
			return true
		}
	}
}

// spillChunk moves a chunk that the caller holds out of memory, and releases it. It returns false if
// the disk did not accept the chunk.
func (a *Arena) spillChunk(c *chunk) bool {
	defer a.releaseChunk(c, 1)
	s := &a.spill
	c.io.Lock()
	defer c.io.Unlock()
	mem := c.mem.Load()
	if mem == nil {
		return true
	}
	if !c.kept.Exists() {
		kept, err := s.files.Write((*mem)[:c.fill])
		if err != nil {
			if !s.failed.Swap(true) {
				s.logger.Warn("cannot write messages to scratch files, so they stay in memory", "error", err)
			}
			return false
		}
		c.kept = kept
		if s.failed.Swap(false) {
			s.logger.Info("scratch files can be written again")
		}
	}
	a.mu.Lock()
	c.mem.Store(nil) // the memory is not reused, because somebody may still be reading it
	c.list.remove(c)
	a.used.Add(-int64(c.bytes))
	a.mu.Unlock()
	return true
}

// Load reads the record at r into memory, together with its chunk. It blocks on the disk. An error
// means that the record cannot be read. The caller need not hold a reference: if the record is gone,
// Load returns nil.
func (a *Arena) Load(r Ref) error {
	a.mu.Lock()
	var c *chunk
	if table := *a.table.Load(); int(r.chunk()) < len(table) {
		c = table[r.chunk()]
	}
	if c == nil || !c.hold() {
		a.mu.Unlock()
		return nil
	}
	a.mu.Unlock()
	defer a.releaseChunk(c, 1)
	if err := a.loadChunk(c); err != nil {
		return err
	}
	for a.spill.files != nil && a.used.Load() > a.spill.budget {
		other := a.pickAfterLoad(c)
		if other == nil || !a.spillChunk(other) {
			break
		}
	}
	return nil
}

func (a *Arena) loadChunk(c *chunk) error {
	c.io.Lock()
	defer c.io.Unlock()
	if c.mem.Load() != nil {
		return nil
	}
	buf := make([]byte, c.bytes)
	if err := a.spill.files.Read(c.kept, buf); err != nil {
		return err
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	c.mem.Store(&buf)
	a.spill.loaded.push(c)
	a.used.Add(int64(c.bytes))
	return nil
}
