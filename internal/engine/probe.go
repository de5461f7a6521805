package engine

import (
	"maps"
	"slices"

	"github.com/warrenmq/warren/internal/core/catalog"
	"github.com/warrenmq/warren/internal/core/message"
	"github.com/warrenmq/warren/internal/core/queue"
	"github.com/warrenmq/warren/internal/core/session"
	"github.com/warrenmq/warren/internal/core/topology"
	"github.com/warrenmq/warren/internal/engine/durable"
	"github.com/warrenmq/warren/internal/engine/memory"
	"github.com/warrenmq/warren/internal/engine/queues"
	"github.com/warrenmq/warren/internal/platform/clock"
	"github.com/warrenmq/warren/internal/storage/store"
)

// Probe lets tests look into an engine, and trigger by hand what the engine does by itself. Only
// tests make one.
type Probe struct{ *Engine }

// Stored returns what is left of messages in memory: references to bodies, and channels that await
// confirms or direct replies.
func (e *Engine) Stored() (references, channels int) {
	e.replies.mu.RLock()
	channels = len(e.replies.byToken)
	e.replies.mu.RUnlock()
	return int(e.rt.Arena.References()), channels + Probe{e}.Waiting()
}

// Waiting returns how many channels have confirms that wait for a position in the log.
func (p Probe) Waiting() int {
	p.waitingMu.Lock()
	defer p.waitingMu.Unlock()
	return len(p.waiting)
}

// Janitor returns the janitor of the data directory, nil without one. See DiskConfig.HandJanitor.
func (p Probe) Janitor() *durable.Janitor {
	j, _ := p.directory.(*durable.Janitor)
	return j
}

// Arena returns the arena, which has the bodies that are not in the log.
func (p Probe) Arena() *store.Arena { return p.rt.Arena }

// Log returns the engine's log.
func (p Probe) Log() store.Log { return p.rt.Log }

// Alarm returns the engine's alarm.
func (p Probe) Alarm() *memory.Alarm { return p.rt.Alarm }

// Clock returns the engine's clock.
func (p Probe) Clock() clock.Clock { return p.rt.Clock }

// Sweep moves together what is left in sparse chunks.
func (p Probe) Sweep() { p.rt.Sweep() }

// Wait waits for goroutines that bring messages into memory.
func (p Probe) Wait() { p.rt.Wait() }

// Record returns the message at a reference, if it is in memory.
func (p Probe) Record(r store.Ref) (message.Record, bool) { return p.rt.Record(r) }

// ReleaseUpTo sends the confirms that wait for positions up to this one.
func (p Probe) ReleaseUpTo(durable session.Position) { p.releaseUpTo(durable) }

// Uploads returns how many large bodies are being written to files.
func (p Probe) Uploads() int64 { return p.uploads.now.Load() }

// Timers is how many queues have a deadline.
func (p Probe) Timers() int { return p.rt.Timers() }

// Queues returns the queues of all virtual hosts.
func (p Probe) Queues() []*queues.Queue { return p.allQueues() }

// Look calls f with the topology of each virtual host, which is locked meanwhile.
func (p Probe) Look(f func(vhost string, top *topology.VHost)) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	for _, name := range slices.Sorted(maps.Keys(p.vhosts)) {
		vh := p.vhosts[name]
		vh.mu.RLock()
		f(name, vh.top)
		vh.mu.RUnlock()
	}
}

// Routes returns how many routes a session has cached, and how many queues they may lead to.
func (p Probe) Routes(c *Session) (routes, mostQueues int) { return len(c.routes), maxRoutedQueues }

// Resident reports whether a message can be handed out at once.
func (p Probe) Resident(ref uint64) bool {
	_, ok := p.rt.Resident(ref)
	return ok
}

// Definitions returns all durable definitions of a virtual host.
func (p Probe) Definitions(vhost string) []store.Definition {
	vh := p.vhost(vhost)
	vh.mu.RLock()
	defer vh.mu.RUnlock()
	return p.definitionsOf(vh)
}

// OnRights replaces Config.OnRights.
func (p Probe) OnRights(f func(changed, gone []catalog.Key)) { p.onRights = f }

// Warm loads pages of a queue's index into memory.
func (p Probe) Warm(q *queues.Queue, pages []queue.ColdPage) { p.rt.Warm(q, pages) }
