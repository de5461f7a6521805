package store

import (
	"github.com/warrenmq/warren/internal/core/queue"
	"github.com/warrenmq/warren/internal/storage/seglog"
)

// Log is where the engine appends everything that must survive. Disk is the implementation for a broker
// with a data directory, MemoryLog the one for a broker without.
//
// Positions grow as records are appended. Durable says which positions are durable. For a Disk, these
// are the synced ones. A replicated log could wrap a Disk and count a position as durable once enough
// nodes have it. The owner of the log calls the engine whenever the durable position has moved.
//
// All methods are safe for concurrent use. Methods that may block say so. The others may be called with
// a queue locked.
type Log interface {
	Positions
	Messages

	// Reserve reserves space for one group of records, which become durable together. force says that
	// somebody waits for them: the caller must then call Commit or WaitDurable soon. Reserve may be
	// called only if Keeps returns true.
	Reserve(records, payloadBytes int, force bool) Group
	// Facts appends what happened to messages of a queue. It does not force a sync.
	Facts(q queue.ID, facts []queue.Fact) seglog.LSN
	// Define appends definitions as one group, as with Reserve and force.
	Define(defs ...Definition) seglog.LSN
	// Commit makes the log write what was reserved with force. With here set, the caller's goroutine
	// does this if that is quicker, and then Commit may block.
	Commit(here bool)
	// Format returns the format of the data directory, which limits what may be written; see seglog.Log.
	Format() int
	// Err returns the reason why the log accepts nothing more, nil while it does.
	Err() error
}

// Positions says how far a log has got.
type Positions interface {
	// End returns a position behind everything appended so far.
	End() seglog.LSN
	// Durable returns the position up to which everything survives a crash.
	Durable() seglog.LSN
	// WaitDurable blocks until a position is durable. WaitWritten blocks until it survives the end of
	// this process. An error means that the log has failed.
	WaitDurable(p seglog.LSN) error
	WaitWritten(p seglog.LSN) error
	// HasRoom reports whether WaitRoom would return at once. WaitRoom blocks while too many records are
	// waiting to become durable.
	HasRoom() bool
	WaitRoom() error
}

// Messages gives access to the messages in a log. A Ref that is OnDisk names one.
type Messages interface {
	// Keeps reports whether the log can hold messages. In a log that cannot, everything is durable at
	// once.
	Keeps() bool
	// Message returns a message if it is in memory. Resident reports whether it can be handed out, and
	// Load makes this possible. LoadRecord does the same, but does not read a large body. Both loads
	// block.
	Message(r Ref) ([]byte, bool)
	Resident(r Ref) bool
	Load(r Ref) error
	LoadRecord(r Ref) error
	// Release drops n references to a message.
	Release(r Ref, n int)
	// BeginBlob creates a file for a large body, and blocks. Blob returns the blob of a message.
	BeginBlob(bodyBytes int64) (*Upload, error)
	Blob(r Ref) *Blob
	// LoadPage reads a page of a queue's index that was moved out of memory, and blocks. FreePage drops
	// the page's copy on the disk once the page is in memory again. ReleasePage also drops all
	// references to the messages in the page.
	LoadPage(q queue.ID, at queue.ColdPage, img *queue.Image) error
	FreePage(c *queue.Cold)
	ReleasePage(c *queue.Cold)
}

var (
	_ Log = (*Disk)(nil)
	_ Log = (*MemoryLog)(nil)
)
