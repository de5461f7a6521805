package queues

import (
	"cmp"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/message"
	"github.com/warrenmq/warren/internal/core/queue"
	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/core/topology"
	"github.com/warrenmq/warren/internal/engine/durable"
	"github.com/warrenmq/warren/internal/engine/memory"
	"github.com/warrenmq/warren/internal/platform/clock"
	"github.com/warrenmq/warren/internal/storage/store"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

// Runtime is what all queues of an engine share. Make it with New.
type Runtime struct {
	Config
	Arena *store.Arena // bodies that are not in the log
	Log   store.Log    // see UseLog
	Alarm *memory.Alarm

	logFormat  int // of Log
	timers     *timers
	background sync.WaitGroup // goroutines that Wait waits for
	started    time.Time
	// timeBase is the value of Now at the time started, in Unix nanoseconds.
	timeBase atomic.Int64
	// restoring is true while the data directory is read. No queue's timer is set then, because the
	// queues are not complete yet.
	restoring bool
	// sweepAbove is how much memory bodies may take until the next search for chunks that hold
	// little. Each search sets it anew, depending on what is left, but never below sweepFloor.
	sweepAbove atomic.Int64
	sweepFloor int64
	sweeping   atomic.Bool
	// deadLetters counts the dead letters that have reached another queue.
	deadLetters [queue.DeliveryLimit + 1]deadCounts
	// parked counts the messages that went to parking queues, by reason.
	parked [queue.QueueExpired + 1]atomic.Uint64
	// Deduplicated counts the duplicates that exchanges and queues have dropped.
	Deduplicated atomic.Uint64
}

// Config configures a Runtime. All fields are required.
type Config struct {
	Clock            clock.Clock
	Logger           *slog.Logger
	MemoryLimitBytes int64 // 0 means none
	Owner            Owner
	NodeName         string // for the firehose
	Types            Types
	ConsumerTimeout  time.Duration // of quorum queues that have none of their own; 0 means none
}

// Owner is the engine that has the queues.
type Owner interface {
	// DeleteUnused deletes a queue whose last consumer has left or, with idle, that has expired,
	// unless Queue.Unused refuses. It is called without locks.
	DeleteUnused(w *Worker, q *Queue, idle bool)
	// AllQueues returns all queues that are not deleted.
	AllQueues() []*Queue
	// AlarmChanged is called when the alarm for "memory" or "disk" is raised or cleared. The caller
	// may hold any lock.
	AlarmChanged(resource string, up bool)
}

// VHost is the virtual host of a queue.
type VHost interface {
	Name() string
	// NoQueue returns the error for a queue that does not exist.
	NoQueue(name string) *amqp.Error
	// RouteDead finds the targets of a dead letter: queues, in ascending order, and clients that
	// wait for direct replies. reply hands the message to those clients; it is nil if there are
	// none.
	RouteDead(w *Worker, exchange string, keys []string, props amqp.PropsView) (queues []*Queue, reply func(*Publish))
	// ParkingQueue returns the queue of that name, for messages that would otherwise be dropped, and
	// makes it if it does not exist. It is nil if that is not possible. ParkingOf returns the name of
	// the parking queue for the messages that an exchange delays, "" if there is none. Both are called
	// without locks.
	ParkingQueue(name string) *Queue
	ParkingOf(exchange string) string
	// Remember makes exchanges remember a message. RouteDead has left these exchanges in w.Route.
	// Called without locks.
	Remember(exchanges []*topology.Exchange, it *Publish)
	// Traced reports whether the firehose wants copies of messages. It takes no lock.
	Traced() bool
	// Count adds what a worker has counted in queues of one type.
	Count(p status.Protocol, t topology.QueueType, c *status.Counts)
	// CountDiscarded counts messages that were thrown away on request.
	CountDiscarded(why status.Discard, messages int)
}

// New returns a runtime that keeps everything in memory.
func New(c Config) *Runtime {
	rt := &Runtime{Config: c, Arena: store.NewArena(), Log: &store.MemoryLog{}, started: c.Clock.Now(), sweepFloor: sweepFloorBytes}
	rt.timeBase.Store(rt.started.UnixNano())
	rt.sweepAbove.Store(sweepFloorBytes)
	rt.timers = newTimers(rt)
	rt.Alarm = memory.New(memory.Config{
		LimitBytes: c.MemoryLimitBytes, Arena: rt.Arena, Logger: c.Logger, Raised: rt.sweepIfSparse, Changed: c.Owner.AlarmChanged, Go: rt.background.Go,
	})
	return rt
}

// Restore keeps all timers from firing until Restored, because meanwhile the queues are not
// complete and recovery does not take their locks.
func (rt *Runtime) Restore() {
	rt.restoring = true
	rt.timers.hold()
}

// Restored ends Restore. If recovery has failed, no timer ever fires.
func (rt *Runtime) Restored(ok bool) {
	rt.restoring = false
	if ok {
		rt.finishQueues()
	}
	rt.timers.release(ok)
}

// finishQueues does what needs all queues to be in operation, before any timer fires.
func (rt *Runtime) finishQueues() {
	all, w := rt.Owner.AllQueues(), rt.NewWorker()
	w.Begin()
	w.findParkingQueues(all)
	for _, q := range all {
		q.readBacklog(&w)
	}
	w.Finish()
}

// UseLog makes the queues use a log, once it is open. Queue.Restored follows for each queue.
func (rt *Runtime) UseLog(log store.Log) { rt.Log, rt.logFormat = log, log.Format() }

// Restoring reports whether a data directory is being read.
func (rt *Runtime) Restoring() bool { return rt.restoring }

// StopTimers stops the timers and waits until none is firing.
func (rt *Runtime) StopTimers() { rt.timers.close() }

// Wait waits for background goroutines, such as those that load messages into memory.
func (rt *Runtime) Wait() { rt.background.Wait() }

// Go runs f on a goroutine that Wait waits for.
func (rt *Runtime) Go(f func()) { rt.background.Go(f) }

// Started is when the runtime was made, by the wall clock.
func (rt *Runtime) Started() time.Time { return rt.started }

// Timers is how many queues have a deadline.
func (rt *Runtime) Timers() int {
	rt.timers.mu.Lock()
	defer rt.timers.mu.Unlock()
	return len(rt.timers.heap)
}

// deadCounts counts dead letters by where they come from.
type deadCounts struct{ classic, quorum, atLeastOnce atomic.Uint64 }

// DeadLetters returns how many dead letters have reached another queue.
func (rt *Runtime) DeadLetters() (list []status.DeadLetters) {
	for r := range rt.deadLetters {
		if r == 0 { // no reason
			continue
		}
		n, reason := &rt.deadLetters[r], queue.Reason(r).String()
		list = append(list,
			status.DeadLetters{Reason: reason, Type: topology.Classic, Count: n.classic.Load()},
			status.DeadLetters{Reason: reason, Type: topology.Quorum, Count: n.quorum.Load()},
			status.DeadLetters{Reason: reason, Type: topology.Quorum, AtLeastOnce: true, Count: n.atLeastOnce.Load()})
	}
	return list
}

// countDead counts a dead letter that has reached another queue.
func (rt *Runtime) countDead(d *deadLetter) {
	n := &rt.deadLetters[d.Reason]
	switch {
	case d.q.Type() != topology.Quorum:
		n.classic.Add(1)
	case d.config.AtLeastOnce:
		n.atLeastOnce.Add(1)
	default:
		n.quorum.Add(1)
	}
}

// Parked returns how many messages went to parking queues, by reason.
func (rt *Runtime) Parked() map[string]uint64 { return byReason(rt.parked[:]) }

func byReason(counts []atomic.Uint64) map[string]uint64 {
	m := make(map[string]uint64)
	for r := range counts {
		if r > 0 { // a reason
			m[queue.Reason(r).String()] = counts[r].Load()
		}
	}
	return m
}

// Now is the time in which deadlines are measured. It starts with the wall clock, or where the log
// ended (see ContinueTime), and then advances by the time that has passed. Setting the clock while
// the engine runs changes nothing.
func (rt *Runtime) Now() queue.Time {
	return queue.Time(rt.timeBase.Load() + int64(rt.Clock.Now().Sub(rt.started)))
}

// SpillTo makes bodies that are not in the log spill to scratch files in a directory when they take
// more than budgetBytes of memory.
func (rt *Runtime) SpillTo(fsys vfs.FS, dir string, budgetBytes int64) {
	rt.Arena.SpillTo(fsys, dir, budgetBytes, rt.Logger)
	rt.sweepFloor = min(sweepFloorBytes, max(budgetBytes, 4*store.ChunkBytes))
	rt.sweepAbove.Store(rt.sweepFloor)
}

// Spill writes bodies to scratch files if they take more memory than allowed. It blocks on the disk
// and is called without locks. While disk space is low it does nothing, so that the log gets the
// remaining space; publishers are then held by the memory alarm.
func (rt *Runtime) Spill() {
	if !rt.Alarm.Disk() {
		rt.Arena.Relieve()
	}
}

// Record returns the record at a reference. ok is false if the record is only on the disk.
func (rt *Runtime) Record(r store.Ref) (message.Record, bool) {
	if r.OnDisk() {
		b, ok := rt.Log.Message(r)
		return b, ok
	}
	return rt.Arena.Record(r)
}

// Resident returns a message if it can be handed out without the disk. Queue machines ask this. Memory that is evicted is
// never reused, so the record stays readable as long as the caller has its reference.
func (rt *Runtime) Resident(ref uint64) (record []byte, ok bool) {
	r := store.Ref(ref)
	if !r.OnDisk() {
		return rt.Arena.Record(r)
	}
	if r.Large() && !rt.Log.Resident(r) { // its blob has not been verified
		return nil, false
	}
	return rt.Log.Message(r)
}

// load loads a record into memory. It blocks on the disk. An error means that the record cannot be
// read.
func (rt *Runtime) load(r store.Ref) error {
	if r.OnDisk() {
		return rt.Log.Load(r)
	}
	return rt.Arena.Load(r)
}

// loadRecord is load for callers that do not need a body that is in a blob.
func (rt *Runtime) loadRecord(r store.Ref) error {
	if r.OnDisk() {
		return rt.Log.LoadRecord(r)
	}
	return rt.Arena.Load(r)
}

// fetch loads the message at the head of a queue, or the head's page of the index, into memory. It
// does so on a goroutine of its own, which then lets the queue go on. Called with q.mu held.
func (rt *Runtime) fetch(q *Queue, ref store.Ref, page bool) {
	if q.fetching {
		return
	}
	q.fetching = true
	rt.background.Go(func() {
		var err error
		if page {
			durable.WarmHead(rt.Log, rt.Logger, q)
		} else if err = rt.load(ref); vfs.IsNoDescriptor(err) {
			err = nil // the queue asks again, and load has waited already
		}
		w := rt.NewWorker()
		w.Begin()
		q.mu.Lock()
		q.fetching = false
		// An error of a log that has stopped says nothing about this message.
		if !q.deleted && rt.Log.Err() == nil {
			if err != nil {
				rt.setAside(q, ref, err)
			}
			if page {
				q.m.Requeued(w.now, &w.out) // a limit or a deadline may have waited for the page
			} else {
				q.m.Dispatch(w.now, &w.out)
			}
			w.applyOutput(q)
		}
		q.mu.Unlock()
		w.Finish()
	})
}

// setAside takes a message that cannot be read out of the way of those behind it. The message is
// not dropped: it stays in the queue, as unacked but without a consumer, and the next start tries
// again. Called with q.mu held.
func (rt *Runtime) setAside(q *Queue, ref store.Ref, err error) {
	if q.m.SetAside(uint64(ref)) {
		rt.Logger.Error("a message cannot be read, and is set aside", "queue", q.def.Name, "vhost", q.vh.Name(), "error", err)
	}
}

// Warm loads pages of a queue's index into memory. It blocks on the disk. Called without locks.
func (rt *Runtime) Warm(q *Queue, pages []queue.ColdPage) { durable.Warm(rt.Log, rt.Logger, q, pages) }

// Sort sorts queues into the order in which they are locked. It removes no duplicates, since
// routing yields none.
func Sort(qs []*Queue) {
	slices.SortFunc(qs, func(a, b *Queue) int { return cmp.Compare(a.id, b.id) })
}

// lockAll locks queues that Sort has sorted.
func lockAll(qs []*Queue) {
	for _, q := range qs {
		q.mu.Lock()
	}
}

func unlockAll(qs []*Queue) {
	for _, q := range qs {
		q.mu.Unlock()
	}
}
