package queues

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/queue"
	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/core/topology"
	"github.com/warrenmq/warren/internal/engine/durable"
	"github.com/warrenmq/warren/internal/engine/policy"
)

// Queue is a queue with its lock. It has what all queue types share, and the Contents in which they
// differ.
type Queue struct {
	id   queue.ID
	def  *topology.Queue
	kind Type
	vh   VHost
	rt   *Runtime

	mu       sync.Mutex
	contents Contents
	// m is the queue machine that contents runs, nil for a type that runs none. Features that only
	// queues with a machine have (dead letters, transactions, checkpoints) call it directly.
	m *queue.Machine
	// config is the effective configuration: the queue's arguments merged with policies. It is
	// replaced, never modified.
	config         *topology.QueueConfig
	policies       policy.Applied // those that match; see InEffect
	parks          atomic.Bool    // see parked.go; written with mu held
	timeToSettle   atomic.Int64   // see Source.TimeToSettle
	deduplicates   atomic.Bool    // as config says; see Deduplicates
	logsDeliveries bool           // deliveries are logged before they are sent; see Worker.Sent
	logged         bool           // its persistent messages are in the log
	traits         Traits         // the traits of kind
	deleted        bool           // publishers route again, all others give up
	fetching       bool           // a goroutine is loading the head into memory
	deadLetters    []deadLetter   // dead letters that wait to be moved, in order
	movingDead     bool           // a worker is moving them, and no other may
	armed          queue.Time     // when the timers will call Tick; Never if they will not
	timer          timerEntry     // belongs to the timers
	duplicates     uint64         // messages that were removed as duplicates since the start
	values         int            // the machine's ValueCount, as it is counted in the memory budget
	meter          *status.Meter  // nil until somebody asks for the status
}

// ID returns the queue's id. Like Name, VHostName and Durable, it never changes.
func (q *Queue) ID() queue.ID { return q.id }

// Name is the queue's name.
func (q *Queue) Name() string { return q.def.Name }

// VHostName is the name of the queue's virtual host.
func (q *Queue) VHostName() string { return q.vh.Name() }

// Durable reports whether the queue survives a restart.
func (q *Queue) Durable() bool { return q.def.Durable }

// Locked calls f with the queue's machine while the queue is locked. If the queue has
// been deleted, or runs no machine, it does not call f and returns false.
func (q *Queue) Locked(f func(*queue.Machine)) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.deleted || q.m == nil {
		return false
	}
	f(q.m)
	return true
}

// NewQueue makes a queue from its definition and the policies that apply to it.
func (rt *Runtime) NewQueue(vh VHost, def *topology.Queue, policies policy.Applied, now queue.Time) *Queue {
	q := &Queue{id: queue.ID(def.ID), def: def, vh: vh, rt: rt, armed: queue.Never, kind: rt.Types[def.Config.Type]}
	if def.Delaying {
		q.kind = delaying{} // no client can ask for this type
	}
	q.traits = q.kind.Traits()
	q.apply(policies)
	q.contents = q.kind.Open(q, now)
	q.useLog(rt)
	if !rt.restoring {
		q.mu.Lock()
		q.contents.Opened()
		q.mu.Unlock()
	}
	return q
}

// useLog makes a durable queue put its persistent messages into the log, if the log keeps messages.
// Called before other goroutines can see q.
func (q *Queue) useLog(rt *Runtime) {
	if rt.Log.Keeps() {
		q.logged = q.def.Durable
		if q.m != nil {
			q.m.Resident = rt.Resident
		}
	}
}

// Arm makes the timers call Contents.Tick at the given time, or earlier if an earlier call is
// already set. Called with q.mu held.
func (q *Queue) Arm(at queue.Time) {
	if at < q.armed && !q.deleted {
		q.rt.timers.arm(q, at)
	}
}

// tick is called by the timers.
func (q *Queue) tick(w *Worker) {
	w.Begin()
	q.mu.Lock()
	if q.deleted {
		q.mu.Unlock()
		return
	}
	q.armed = queue.Never
	q.contents.Tick(w)
	q.mu.Unlock()
	w.Finish()
}

// Counts returns the numbers of ready messages and of consumers for queue.declare-ok. In a quorum
// queue, consumers that wait to become the single active one do not count, as in RabbitMQ.
func (q *Queue) Counts() (messages, consumers uint32) {
	q.mu.Lock()
	defer q.mu.Unlock()
	ready, n := q.contents.Ready(), len(q.contents.Consumers())
	if q.traits.ShowsActive && q.m.Active() != nil {
		n = 1
	}
	if q.traits.HidesCounts {
		n = 0
	}
	return uint32(ready), uint32(n)
}

// CancelConsumers tells the consumers of a deleted queue that it is gone. Called without locks.
func CancelConsumers(gone []*queue.Consumer) {
	for _, c := range gone {
		c.Gate.(Consumer).Cancelled()
	}
}

// Touch notes that the queue has been declared again, so that it does not count as idle.
func (q *Queue) Touch() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.contents.Touch(q.rt.Now())
}

// Restored puts a recovered queue into operation: from now on it logs its messages, and its timers
// run.
func (q *Queue) Restored() {
	q.useLog(q.rt) // NewQueue was called before the log was open
	q.mu.Lock()
	defer q.mu.Unlock()
	if c := q.configure(); q.m != nil {
		q.m.RestoreSettings(c.Settings) // they can depend on the format of the log
		q.resumeLayout()
	}
	if q.Deduplicates() {
		q.learnValues()
	}
	q.contents.Opened()
}

// Drop marks a queue as deleted during recovery. Its machine has already been closed.
func (q *Queue) Drop() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.deleted = true
}

// VHost is the queue's virtual host.
func (q *Queue) VHost() VHost { return q.vh }

// Delete deletes the queue and releases everything that it holds, unless check returns an error.
// check gets the numbers of consumers and of ready messages. Delete calls gone while the queue is
// still locked, so that what gone logs comes after everything that the queue has logged so far. It
// returns the consumers that were on the queue and the number of ready messages. deleted is false
// if the queue had already been deleted.
func (q *Queue) Delete(w *Worker, check func(consumers, ready int) *amqp.Error, gone func()) (was []*queue.Consumer, ready int, deleted bool, err *amqp.Error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.deleted {
		return nil, 0, false, nil
	}
	was, ready = slices.Clone(q.contents.Consumers()), q.contents.Ready()
	if err := check(len(was), ready); err != nil {
		return nil, 0, false, err
	}
	q.deleted = true
	q.timeToSettle.Store(int64(Untimed)) // what consumers still have is gone
	gone()
	q.rt.timers.disarm(q)
	q.discardAll()
	q.contents.Close(w)
	if q.traits.HidesCounts {
		ready = 0
	}
	return was, ready, true, nil
}

// Unused returns a check for Delete, for a queue that is to be deleted as unused. The check refuses
// if the queue has a consumer again or, with idle, has been used since. The queue's timer is then
// set again.
func (q *Queue) Unused(w *Worker, idle bool) func(consumers, ready int) *amqp.Error {
	return func(consumers, _ int) *amqp.Error {
		parks := idle && q.config.ParkingQueue != "" && q.m.ReadyCount() > 0 // a publish has just come
		if consumers == 0 && !parks && (!idle || q.m.Idle(w.now)) {
			return nil
		}
		if q.m != nil {
			q.rearm()
		}
		return amqp.ChannelError(amqp.PreconditionFailed, "queue '%s' in vhost '%s' in use", q.def.Name, q.vh.Name())
	}
}

// Config is the effective configuration: the queue's arguments merged with policies. Call Lock
// first.
func (q *Queue) Config() *topology.QueueConfig { return q.config }

// Runtime is what the queue shares with the engine's other queues.
func (q *Queue) Runtime() *Runtime { return q.rt }

// Keeper returns the queue's contents if they keep their messages themselves, else nil.
func (q *Queue) Keeper() durable.Keeper {
	k, _ := q.contents.(durable.Keeper)
	return k
}

// Lock locks the queue. It is for goroutines of its Contents, and for tests that look at its
// Machine.
func (q *Queue) Lock() { q.mu.Lock() }

// Unlock ends Lock.
func (q *Queue) Unlock() { q.mu.Unlock() }

// Machine is the queue's machine, nil for a type that runs none. Call Lock first.
func (q *Queue) Machine() *queue.Machine { return q.m }

// Fetching reports whether a message or a page of the index is being loaded into memory for the
// queue. Call Lock first.
func (q *Queue) Fetching() bool { return q.fetching }

// Def is the queue's definition.
func (q *Queue) Def() *topology.Queue { return q.def }
