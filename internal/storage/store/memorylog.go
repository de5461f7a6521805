package store

import (
	"math"
	"sync/atomic"

	"github.com/warrenmq/warren/internal/core/queue"
	"github.com/warrenmq/warren/internal/storage/seglog"
)

// MemoryLog is the log of a broker without a data directory. It keeps nothing, and every position is
// durable from the beginning.
type MemoryLog struct {
	// Messages is nil. No Ref names a message in this log, so none of its methods is called except Keeps.
	Messages
	end atomic.Uint64
}

// Keeps returns false: messages are only in the Arena.
func (l *MemoryLog) Keeps() bool { return false }

// End returns a new position each time, so that runs that wait for a position can be told apart (see
// Engine.HoldConfirms).
func (l *MemoryLog) End() seglog.LSN { return seglog.LSN(l.end.Add(1)) }

// Durable returns a position behind all others.
func (l *MemoryLog) Durable() seglog.LSN { return math.MaxUint64 }

// Reserve panics. It is never called, because Keeps returns false.
func (l *MemoryLog) Reserve(int, int, bool) Group { panic("store: a memory log keeps no records") }

// Facts discards the facts.
func (l *MemoryLog) Facts(queue.ID, []queue.Fact) seglog.LSN { return 0 }

// Define discards the definitions.
func (l *MemoryLog) Define(...Definition) seglog.LSN { return 0 }

// Commit does nothing: there is nothing to write, and nobody waits.
func (l *MemoryLog) Commit(bool) {}

// WaitDurable returns at once.
func (l *MemoryLog) WaitDurable(seglog.LSN) error { return nil }

// WaitWritten returns at once.
func (l *MemoryLog) WaitWritten(seglog.LSN) error { return nil }

// HasRoom returns true.
func (l *MemoryLog) HasRoom() bool { return true }

// WaitRoom returns at once.
func (l *MemoryLog) WaitRoom() error { return nil }

// Format returns 0: nothing is written.
func (l *MemoryLog) Format() int { return 0 }

// Err returns nil: a log that does nothing cannot fail.
func (l *MemoryLog) Err() error { return nil }
