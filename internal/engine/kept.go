package engine

import (
	"time"

	"github.com/warrenmq/warren/internal/core/catalog"
	"github.com/warrenmq/warren/internal/core/queue"
	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/core/topology"
	"github.com/warrenmq/warren/internal/engine/durable"
	"github.com/warrenmq/warren/internal/engine/queues"
	"github.com/warrenmq/warren/internal/storage/seglog"
	"github.com/warrenmq/warren/internal/storage/store"
)

// directory looks after the engine's data directory.
type directory interface {
	// Stop ends the work in the background. Close comes after it and closes the log, with a
	// checkpoint before if the next start would take long without one. Abandon stops all writing at
	// once.
	Close() error
	Stop()
	Abandon()
	// Look checks at once how much space is left.
	Look()
	// Space fills in where the directory is and how much space is left there.
	Space(*status.Node)
	// SetMinFree changes the free space below which publishers are blocked.
	SetMinFree(bytes uint64)
}

// noDirectory is the directory of an engine that keeps everything in memory.
type noDirectory struct{}

func (noDirectory) Close() error       { return nil }
func (noDirectory) Stop()              {}
func (noDirectory) Abandon()           {}
func (noDirectory) Look()              {}
func (noDirectory) Space(*status.Node) {}
func (noDirectory) SetMinFree(uint64)  {}

// kept is the engine as package durable sees it: it implements durable.Engine.
type kept struct {
	*Engine
	config Config
}

// Queues implements durable.Engine.
func (k *kept) Queues() []durable.Queue { return keptQueues(k.allQueues()) }

func keptQueues(qs []*queues.Queue) []durable.Queue {
	list := make([]durable.Queue, len(qs))
	for i, q := range qs {
		list[i] = q
	}
	return list
}

// Topology implements durable.Engine.
func (k *kept) Topology() (defs []store.Definition, queues []durable.Queue, from seglog.LSN) {
	defs, qs, from := k.topologyNow()
	return defs, keptQueues(qs), from
}

// Now implements durable.Engine.
func (k *kept) Now() queue.Time { return k.rt.Now() }

// DiskAlarm implements durable.Engine.
func (k *kept) DiskAlarm() bool { return k.rt.Alarm.Disk() }

// SetDiskAlarm implements durable.Engine.
func (k *kept) SetDiskAlarm(low bool) { k.rt.Alarm.SetDisk(low) }

// SpillBodies implements durable.Engine.
func (k *kept) SpillBodies() {
	k.rt.Spill()
	k.rt.Arena.TidyScratch()
}

// CountLog implements durable.Engine.
func (k *kept) CountLog(bytes int64) { k.rt.Alarm.Budget.Log.Store(bytes) }

// CountIndex implements durable.Engine.
func (k *kept) CountIndex(bytes int64) { k.rt.Alarm.Budget.Index.Store(bytes) }

// Catalog implements durable.Restoration.
func (k *kept) Catalog() *catalog.Catalog { return k.catalog }

// VHost implements durable.Restoration.
func (k *kept) VHost(name string) *topology.VHost {
	if vh := k.vhosts[name]; vh != nil {
		return vh.top
	}
	return nil
}

// AddVHost implements durable.Restoration.
func (k *kept) AddVHost(name string) *topology.VHost {
	vh := k.newVHost(name)
	k.vhosts[name] = vh
	return vh.top
}

// DropVHost implements durable.Restoration.
func (k *kept) DropVHost(name string) {
	definitions{k.Engine}.Release(k.vhosts[name].top.MemoryBytes())
	delete(k.vhosts, name)
}

// AddQueue implements durable.Restoration.
func (k *kept) AddQueue(vhost string, def *topology.Queue, now queue.Time) (durable.Queue, *queue.Machine) {
	vh := k.vhosts[vhost]
	q := k.rt.NewQueue(vh, def, vh.policies.ToQueue(def), now)
	def.Runtime = q
	return q, q.Machine()
}

// DropQueue implements durable.Restoration.
func (k *kept) DropQueue(dq durable.Queue) {
	q := dq.(*queues.Queue)
	vhostOf(q).top.DeleteQueue(q.Name())
	q.Drop()
}

// UseLog implements durable.Restoration.
func (k *kept) UseLog(d *store.Disk, lastWrite time.Time) {
	k.rt.UseLog(d)
	k.openScratch(k.config)
	k.rt.ContinueTime(lastWrite)
}

// Restored implements durable.Restoration.
func (k *kept) Restored(lastQueueID uint64) {
	k.lastQueueID.Store(max(k.lastQueueID.Load(), lastQueueID))
	var keepers []queue.ID
	for _, q := range k.allQueues() {
		q.Restored()
		if q.Keeper() != nil {
			keepers = append(keepers, q.ID())
		}
	}
	if err := k.streams.Tidy(keepers); err != nil {
		k.rt.Logger.Warn("cannot delete the files of deleted streams; the next start tries again", "error", err)
	}
	for _, vh := range k.vhosts {
		k.defineGone(vh, nil, vh.top.DropUnbound())
		for _, x := range vh.top.Exchanges() {
			vh.applyTo(x) // some exchanges were declared after the last change of policies
		}
		vh.top.Rebuild(false)
		vh.readSettings()
		vh.changed()
	}
	k.warnStored()
}

// topologyNow returns all durable definitions at one instant, the durable queues, and the log's
// position at that instant.
func (e *Engine) topologyNow() (defs []store.Definition, qs []*queues.Queue, from seglog.LSN) {
	e.mu.RLock()
	defer e.mu.RUnlock()
	defs = e.entriesNow()
	for _, vh := range e.vhosts {
		// Definitions are logged under this lock, so none can come in between.
		vh.mu.RLock()
		defer vh.mu.RUnlock()
		defs = append(defs, e.definitionsOf(vh)...)
		// Neither can values that were seen, which are logged under this lock.
		seen, release := vh.duplicates.Hold()
		defer release()
		defs = append(defs, seen...)
		for _, def := range vh.top.Queues() {
			if def.Durable {
				qs = append(qs, def.Runtime.(*queues.Queue))
			}
		}
	}
	defs = append(defs, store.Definition{Kind: store.Counters, ID: e.lastQueueID.Load()})
	return defs, qs, e.rt.Log.End()
}

func (e *Engine) definitionsOf(vh *VHost) (defs []store.Definition) {
	for _, x := range vh.top.Exchanges() {
		if x.Durable && !topology.Predeclared(x.Name) {
			defs = append(defs, exchangeDefinition(vh, x))
		}
	}
	for _, q := range vh.top.Queues() {
		if q.Durable {
			defs = append(defs, e.queueDefinition(vh, q))
		}
	}
	for _, b := range vh.top.Bindings() {
		if b.Source != "" {
			defs = append(defs, boundDefinitions(vh, b)...)
		}
	}
	return defs
}
