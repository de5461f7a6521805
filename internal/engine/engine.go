package engine

import (
	"crypto/rand"
	"encoding/base64"
	"errors"
	"log/slog"
	mrand "math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/warrenmq/warren/internal/auth/rights"
	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/catalog"
	"github.com/warrenmq/warren/internal/core/message"
	"github.com/warrenmq/warren/internal/core/queue"
	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/core/topology"
	"github.com/warrenmq/warren/internal/engine/events"
	"github.com/warrenmq/warren/internal/engine/policy"
	"github.com/warrenmq/warren/internal/engine/queues"
	"github.com/warrenmq/warren/internal/engine/streams"
	"github.com/warrenmq/warren/internal/platform/clock"
	"github.com/warrenmq/warren/internal/storage/store"
)

// Config configures an Engine.
type Config struct {
	// Configured returns the virtual hosts and users that the configuration defines. It is called
	// once, when the contents of the data directory are known. last returns what the configuration
	// said when it was last used. See catalog.Catalog.Configure. If Configured is nil, the
	// catalogue stays as it is in the data directory.
	Configured func(last LastConfigured) []catalog.Entry
	// OnRights is called after users, permissions or virtual hosts have changed, so that the owner
	// can close connections. It gets the keys of the changes and of all entries that have been
	// deleted. It may be nil.
	OnRights func(changed, gone []catalog.Key)
	// MemoryLimitBytes is the memory above which the memory alarm rises; 0 means no limit.
	MemoryLimitBytes int64
	// Disk says where persistent messages and durable definitions are kept; nil keeps everything in
	// memory.
	Disk *DiskConfig
	// NodeName is the name of the node in the firehose's messages and in events.
	NodeName string
	// ConsumerTimeout is how long consumers of quorum queues may take to settle a delivery, unless
	// something else says so; 0 means for ever.
	ConsumerTimeout time.Duration
	Clock           clock.Clock  // nil: the machine's
	Logger          *slog.Logger // nil: discarded
}

// LastConfigured returns the value that the configuration last gave an entry.
type LastConfigured func(catalog.Key) (value amqp.Table, ok bool)

// Engine is a broker without its sockets. Two engines share nothing.
type Engine struct {
	rt      *queues.Runtime
	holding atomic.Bool            // a test holds back the confirms
	output  atomic.Pointer[Output] // nil if others write the confirms
	// directory looks after the data directory.
	directory directory
	uploads   uploads // takes none without a data directory
	failed    atomic.Pointer[error]
	streams   *streams.Type
	replies   replies
	events    *events.Feed

	policiesMu sync.Mutex // held while policies are applied, and taken before all other locks

	mu     sync.RWMutex
	vhosts map[string]*VHost
	// catalog is replaced, never modified, except during recovery.
	catalog  *catalog.Catalog
	rights   atomic.Pointer[rights.Book] // of catalog
	onRights func(changed, gone []catalog.Key)
	usage    rights.Usage
	sessions map[*Session]struct{}
	// deleted has the sums of what was counted in virtual hosts that have been deleted.
	deleted status.VHost

	churn    churn
	timeouts timeouts

	lastQueueID atomic.Uint64
	lastConnID  atomic.Uint64
	waitingMu   sync.Mutex
	waiting     map[*Publisher]struct{} // publishers whose confirms wait for a position in the log
}

// VHost is one virtual host: its topology behind a lock. Queue machines have
// locks of their own and are reached through topology.Queue.Runtime.
type VHost struct {
	name  string
	mu    sync.RWMutex
	top   *topology.VHost
	epoch atomic.Uint64 // top.Epoch, readable without the lock
	// deleted: the virtual host is no longer in the catalogue. It takes no definitions and logs
	// none.
	deleted bool // under mu
	// tracing is the firehose's setting, guarded by mu. traced says that the firehose copies
	// messages.
	tracing bool
	traced  atomic.Bool
	// policies are replaced under mu and Engine.policiesMu.
	policies *policy.Set

	// histories are the messages that exchanges of this virtual host remember.
	histories queues.Histories
	// duplicates is what they remember in order to remove duplicates.
	duplicates queues.Duplicates

	e          *Engine
	byProtocol [status.Protocols]protocolCounts
	discarded  [status.DiscardKinds]atomic.Uint64
	// readBytes and writtenBytes are what the clients have sent and received.
	readBytes, writtenBytes atomic.Uint64
	meter                   sharedMeter
	byExchange              sync.Map // *topology.Exchange to *exchangeCounts, for those that somebody has published to
}

// New starts an engine. If there is a data directory, it recovers what that holds. Close ends the
// engine.
func New(c Config) (*Engine, error) {
	e := &Engine{
		directory: noDirectory{},
		vhosts:    make(map[string]*VHost),
		sessions:  make(map[*Session]struct{}),
		waiting:   make(map[*Publisher]struct{}),
		catalog:   catalog.New(), onRights: c.OnRights,
		timeouts: timeouts{next: queue.Never},
	}
	if c.Clock == nil {
		c.Clock = clock.Machine{}
	}
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	if c.Disk != nil {
		e.streams = streams.New(c.Disk.FS, c.Disk.Dir)
	} else {
		e.streams = streams.New(nil, "")
	}
	e.rt = queues.New(queues.Config{Clock: c.Clock, Logger: c.Logger, MemoryLimitBytes: c.MemoryLimitBytes, Owner: owner{e}, NodeName: c.NodeName, ConsumerTimeout: c.ConsumerTimeout,
		Types: queues.Types{topology.Classic: queues.Classic{}, topology.Quorum: queues.Quorum{}, topology.Stream: e.streams}})
	e.events = e.newFeed()
	e.replies.byToken = make(map[string]PublishSink)
	if c.Disk != nil {
		e.rt.Restore()
		err := e.openDisk(c)
		e.rt.Restored(err == nil)
		if err != nil {
			e.rt.StopTimers()
			return nil, err
		}
		e.dropSurplus()
	}
	e.rights.Store(rights.NewBook(e.catalog))
	if err := e.restorePauses(); err != nil {
		return nil, errors.Join(err, e.Close())
	}
	if c.Configured != nil {
		if err := e.configure(c.Configured); err != nil {
			return nil, errors.Join(err, e.Close())
		}
	}
	return e, nil
}

// Close stops the timers. With a data directory, it also writes what is left and marks the log as
// shut down in order. The owner has to close the connections first.
func (e *Engine) Close() error {
	e.stop()
	e.rt.Arena.CloseScratch(true) // before the directory may have another owner
	return e.directory.Close()
}

// Freeze stops all writing at once, as a crash would. Everything that happens after it is lost.
// Call Abandon then to end the engine.
func (e *Engine) Freeze() { e.directory.Abandon() }

// LookAtDisk checks at once how much space is left.
func (e *Engine) LookAtDisk() { e.directory.Look() }

// SetMemoryLimit changes Config.MemoryLimitBytes. With 0 the memory alarm rises at once, and stays up
// until the next call.
func (e *Engine) SetMemoryLimit(bytes int64) { e.rt.Alarm.SetLimit(bytes) }

// SetMinFreeDisk changes DiskConfig.MinFreeBytes. Without a data directory it has no effect.
func (e *Engine) SetMinFreeDisk(bytes uint64) { e.directory.SetMinFree(bytes) }

// Abandon ends the engine without writing anything more.
func (e *Engine) Abandon() {
	e.Freeze()
	e.stop()
	e.rt.Arena.CloseScratch(false)
}

func (e *Engine) stop() {
	e.endSweeps()
	e.rt.StopTimers()
	e.rt.Alarm.Close()
	e.directory.Stop()
	e.rt.Wait()
}

// vhost returns the virtual host of that name, nil if there is none.
func (e *Engine) vhost(name string) *VHost {
	e.mu.RLock()
	defer e.mu.RUnlock()
	return e.vhosts[name]
}

// HasVHost reports whether there is a virtual host of that name.
func (e *Engine) HasVHost(name string) bool { return e.vhost(name) != nil }

// Name is the virtual host's name.
func (vh *VHost) Name() string { return vh.name }

// NoQueue implements queues.VHost.
func (vh *VHost) NoQueue(name string) *amqp.Error { return vh.top.NoQueue(name) }

// RouteDead implements queues.VHost.
func (vh *VHost) RouteDead(w *queues.Worker, exchange string, keys []string, props amqp.PropsView) (targets []*queues.Queue, reply func(*queues.Publish)) {
	replies, keys := vh.e.replies.targets(exchange, keys)
	if len(replies) > 0 {
		reply = func(it *queues.Publish) { sendReplies(replies, it) }
	}
	vh.mu.RLock()
	targets = vh.routeLocked(w, exchange, keys, props)
	vh.mu.RUnlock()
	if len(w.Route.NoDelayQueue) > 0 && vh.addDelayQueues(w.Route.NoDelayQueue) == nil {
		vh.mu.RLock()
		targets = vh.routeLocked(w, exchange, keys, props)
		vh.mu.RUnlock()
	}
	return targets, reply
}

// routeLocked routes a message that does not come from a client. Called with vh.mu held, at least
// for reading.
func (vh *VHost) routeLocked(w *queues.Worker, exchange string, keys []string, props amqp.PropsView) (targets []*queues.Queue) {
	headers, _ := props.Headers()
	delay, derr := vh.e.rt.DelayOf(headers)
	m := topology.Message{Keys: keys, Headers: headers, Props: props, Random: mrand.Uint64(), Delay: delay > 0 && derr == nil}
	defs, err := vh.top.Route(exchange, m, &w.Route)
	if len(w.Route.Delayed) == 1 && len(defs) == 0 {
		defs = w.Route.Delayed
	} else if len(w.Route.Delayed) > 0 {
		m.Delay = false // a single move cannot put the message into queues both now and later
		defs, err = vh.top.Route(exchange, m, &w.Route)
	}
	if err != nil {
		return nil
	}
	for _, t := range defs {
		targets = append(targets, t.Runtime.(*queues.Queue))
	}
	queues.Sort(targets)
	return targets
}

// changed makes the epoch visible, and whether the firehose is on, after a change of the topology.
// Called with vh.mu held for writing.
func (vh *VHost) changed() {
	vh.traced.Store(vh.tracing && vh.top.Exchange(message.TraceExchange).BindingCount() > 0)
	if vh.name == topology.EventVHost {
		x := vh.top.Exchange(topology.EventExchange)
		vh.e.events.SetBound(x != nil && x.BindingCount() > 0)
	}
	vh.epoch.Store(vh.top.Epoch())
}

// deleteUnused deletes a queue whose last consumer has left, or that has expired, unless it is in
// use again.
func (e *Engine) deleteUnused(w *queues.Worker, q *queues.Queue, idle bool) {
	vh := vhostOf(q)
	vh.mu.Lock()
	defer vh.mu.Unlock()
	e.dropQueue(w, vh, q, events.InternalUser, q.Unused(w, idle)) // an error means that it is in use again
}

// owner is the engine as its queues see it.
type owner struct{ *Engine }

// DeleteUnused implements queues.Owner.
func (o owner) DeleteUnused(w *queues.Worker, q *queues.Queue, idle bool) { o.deleteUnused(w, q, idle) }

// AllQueues implements queues.Owner.
func (o owner) AllQueues() []*queues.Queue { return o.allQueues() }

// AlarmChanged implements queues.Owner.
func (o owner) AlarmChanged(resource string, up bool) {
	key := "alarm.cleared"
	if up {
		key = "alarm.set"
	}
	o.Announce(status.Event{Key: key, At: o.rt.Clock.Now(), Fields: amqp.Table{events.Field("resource", resource)}})
}

func vhostOf(q *queues.Queue) *VHost { return q.VHost().(*VHost) }

// anyState is a check that lets a queue be deleted whatever its state is.
func anyState(int, int) *amqp.Error { return nil }

// dropQueue deletes a queue from the topology and releases what it holds, unless check returns an
// error; see queues.Queue.Delete. It returns the number of ready messages and the consumers that
// were on the queue. Called with vh.mu held.
func (e *Engine) dropQueue(w *queues.Worker, vh *VHost, q *queues.Queue, by string, check func(consumers, ready int) *amqp.Error) (ready int, was []*queue.Consumer, err *amqp.Error) {
	var exchanges []*topology.Exchange
	was, ready, _, err = q.Delete(w, check, func() {
		var bindings []topology.Binding
		if e.events.Wanted() {
			bindings = vh.top.BindingsToQueue(q.Def())
		}
		_, exchanges = vh.top.DeleteQueue(q.Name())
		vh.changed()
		e.churn.QueuesDeleted.Add(1)
		var deleted []store.Definition
		if q.Durable() {
			deleted = append(deleted, store.Definition{Kind: store.QueueDeleted, ID: q.Def().ID})
		}
		e.defineGone(vh, deleted, exchanges)
		e.events.Queue(vh.name, q.Def(), false, by)
		for _, b := range bindings {
			e.events.Binding(vh.name, b, "binding.deleted", by)
		}
		e.exchangesGone(vh, exchanges, by)
	})
	e.dropDelayQueues(w, vh, exchanges)
	return ready, was, err
}

// allQueues returns the queues of all virtual hosts.
func (e *Engine) allQueues() (qs []*queues.Queue) {
	e.mu.RLock()
	defer e.mu.RUnlock()
	for _, vh := range e.vhosts {
		vh.mu.RLock()
		for _, def := range vh.top.Queues() {
			qs = append(qs, def.Runtime.(*queues.Queue))
		}
		vh.mu.RUnlock()
	}
	return qs
}

// ServerName generates a name for a queue or consumer that the client has not named. It is the
// prefix with 22 random characters, like RabbitMQ's amq.gen- and amq.ctag- names.
func ServerName(prefix string) string {
	var b [16]byte
	rand.Read(b[:]) // never fails (crypto/rand)
	return prefix + base64.RawURLEncoding.EncodeToString(b[:])
}

// ErrNoVHost returns the error for a virtual host that does not exist.
func ErrNoVHost(name string) *amqp.Error {
	return amqp.ConnectionError(amqp.NotAllowed, "vhost %s not found", name)
}
