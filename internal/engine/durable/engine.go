package durable

import (
	"time"

	"github.com/warrenmq/warren/internal/core/catalog"
	"github.com/warrenmq/warren/internal/core/queue"
	"github.com/warrenmq/warren/internal/core/topology"
	"github.com/warrenmq/warren/internal/storage/seglog"
	"github.com/warrenmq/warren/internal/storage/store"
)

// Queue is a queue whose messages are kept.
type Queue interface {
	ID() queue.ID
	Name() string
	VHostName() string
	// Locked calls f with the queue's machine while the queue is locked. If the queue has
	// been deleted it does not call f and returns false.
	Locked(f func(*queue.Machine)) bool
	// Keeper returns the part of the queue that keeps its messages in files of its own, nil if
	// there is none.
	Keeper() Keeper
}

// Keeper is a queue that keeps its messages in files of its own. The log has to keep only the
// messages that are not in these files yet, so a start reads the log only from the last Save on.
type Keeper interface {
	// Recover is called before the log is read. It returns an error if the files cannot be read.
	Recover() error
	// Saved says that a checkpoint knows what Save has returned. The files must have all messages
	// before this sequence number.
	Saved(next queue.Seq) error
	// Restore gives the queue a message that is in the log, at the reference at. taken is false if
	// the queue's files have the message already; otherwise the queue now holds that reference.
	Restore(seq queue.Seq, p *store.Published, at store.Ref) (taken bool, err error)
	// Forget releases all references from Restore, because the log says that the queue is deleted.
	Forget(release func(store.Ref))
	// Save writes everything that the queue has taken so far to its files and makes it durable. next
	// is the sequence number behind it. Save blocks on the disk.
	Save() (next queue.Seq, err error)
	// UnsavedBytes is about how much Save would write.
	UnsavedBytes() int64
}

// Engine is what this package needs of the engine while the engine works.
type Engine interface {
	Restoration

	// Queues returns all queues.
	Queues() []Queue
	// Topology returns all durable definitions and all durable queues at one instant, and the log's
	// position at that instant.
	Topology() (defs []store.Definition, queues []Queue, from seglog.LSN)
	Now() queue.Time
	// DiskAlarm reports whether publishers are blocked because free space is low.
	DiskAlarm() bool
	SetDiskAlarm(low bool)
	// SpillBodies moves bodies that are not in the log out of memory, if there are too many.
	SpillBodies()
	// CountLog and CountIndex report how much memory the log and the queues' indexes take.
	CountLog(bytes int64)
	CountIndex(bytes int64)
}

// Restoration is how Open fills an engine that is not in use yet.
type Restoration interface {
	// Catalog returns the engine's catalogue, which may be changed.
	Catalog() *catalog.Catalog
	// VHost returns a virtual host, nil if there is none. AddVHost makes one, and DropVHost removes
	// an empty one.
	VHost(name string) *topology.VHost
	AddVHost(name string) *topology.VHost
	DropVHost(name string)
	// AddQueue makes a queue from a definition that is already in its virtual host. The machine is
	// nil for a Keeper. DropQueue removes a queue and its definition.
	AddQueue(vhost string, def *topology.Queue, now queue.Time) (Queue, *queue.Machine)
	DropQueue(q Queue)
	// ApplyPolicies applies the policies that the catalogue has now to the queues and exchanges of
	// a virtual host.
	ApplyPolicies(vhost string)
	// Seen restores values by which an exchange recognises duplicates.
	Seen(def *store.Definition)
	// UseLog is called when the log is open. lastWrite is when it was last written to.
	UseLog(d *store.Disk, lastWrite time.Time)
	// Restored is called when all queues have been restored. No queue has ever had a higher id than
	// lastQueueID.
	Restored(lastQueueID uint64)
}
