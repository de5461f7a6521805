package memory

import (
	"log/slog"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"github.com/warrenmq/warren/internal/storage/store"
)

// Alarm is up while bodies and everything else that clients hold (Budget) take more memory than the
// limit, or while free disk space is low. No message from a client gets in then. A connection that
// publishes is not read any further, and connection.blocked tells its client why. Consumers, on
// connections of their own, can meanwhile make room. Dead letters still move, because they are
// already in the broker. The memory alarm clears at nine tenths of the limit, so that it does not
// flicker.
type Alarm struct {
	Budget  Budget // has the limit
	cfg     Config
	held    atomic.Bool // the memory alarm is up whatever is used; see SetLimit
	up      atomic.Bool
	disk    atomic.Bool // the disk alarm is up; see SetDisk
	memory  atomic.Bool // the memory alarm is up
	freeing atomic.Bool // giveBack is running

	mu     sync.Mutex
	wake   chan struct{} // closed, and replaced, when readers that are held have to check again
	closed bool
}

// Config configures an Alarm. All fields are required.
type Config struct {
	// LimitBytes is the memory above which the alarm rises; 0 means no limit.
	LimitBytes int64
	Arena      *store.Arena // counts bodies
	Logger     *slog.Logger
	// Raised is called when the memory alarm has risen. It may free what is easy to free.
	Raised func()
	// Changed is called when the alarm for "memory" or "disk" is raised or cleared. The caller may
	// hold locks.
	Changed func(resource string, up bool)
	// Go runs a function on a goroutine that the owner waits for before it ends.
	Go func(func())
}

// New returns an alarm that is down.
func New(c Config) *Alarm {
	a := &Alarm{cfg: c, wake: make(chan struct{}), Budget: Budget{arena: c.Arena}}
	a.Budget.limit.Store(limitOf(c.LimitBytes))
	return a
}

// limitOf returns the limit to use if bytes is configured.
func limitOf(bytes int64) int64 {
	if bytes <= 0 {
		return 0
	}
	// The chunk that is being filled always counts. With a smaller limit the alarm would never
	// clear.
	return max(bytes, 2*store.ChunkBytes)
}

// SetLimit changes the memory above which the alarm rises. With 0 the alarm rises at once, and
// stays up until the next call; what clients may hold beside messages then keeps its limit.
func (a *Alarm) SetLimit(bytes int64) {
	if bytes > 0 {
		a.Budget.limit.Store(limitOf(bytes))
	}
	a.held.Store(bytes <= 0)
	a.Check()
}

// Check raises or clears the alarm. It is called at the end of every batch.
func (a *Alarm) Check() {
	limit, held := a.Budget.limit.Load(), a.held.Load()
	if limit <= 0 && !held && !a.memory.Load() {
		return
	}
	if tight := a.Budget.Clients() > a.Budget.share(growEighths); tight != a.Budget.tight.Load() {
		a.Budget.tight.Store(tight)
	}
	used := a.used()
	raised := (held || limit > 0 && used > limit) && a.memory.CompareAndSwap(false, true)
	if raised {
		a.cfg.Logger.Warn("memory alarm: publishers are blocked", "used_bytes", used, "limit_bytes", limit)
		a.cfg.Raised()
		// Another goroutine may have released the memory meanwhile, without seeing the alarm. With
		// all publishers held, that may have been the last batch for a long time, so measure again.
		// SetLimit may have been called, too.
		used, limit, held = a.used(), a.Budget.limit.Load(), a.held.Load()
	}
	cleared := !held && (limit <= 0 || used < limit/10*9) && a.memory.CompareAndSwap(true, false)
	if cleared {
		a.cfg.Logger.Info("memory alarm cleared", "used_bytes", used, "limit_bytes", limit)
		a.giveBack()
	}
	if !raised && !cleared {
		return
	}
	a.cfg.Changed("memory", raised && !cleared)
	a.changed()
}

// Up reports whether publishers are blocked. Memory and Disk say for which reason.
func (a *Alarm) Up() bool { return a.up.Load() }

// Memory reports whether the memory alarm is up.
func (a *Alarm) Memory() bool { return a.memory.Load() }

// Disk reports whether the disk alarm is up.
func (a *Alarm) Disk() bool { return a.disk.Load() }

// LimitBytes is the memory above which the alarm rises; 0 means no limit.
func (a *Alarm) LimitBytes() int64 { return a.Budget.limit.Load() }

// used is the memory that counts against the limit.
func (a *Alarm) used() int64 {
	return a.cfg.Arena.Used() + a.Budget.Streams.Load() + a.Budget.forAlarm()
}

// SetDisk raises or clears the disk alarm.
func (a *Alarm) SetDisk(low bool) {
	if a.disk.Swap(low) == low {
		return
	}
	if low {
		a.cfg.Logger.Warn("disk alarm: free space is low, publishers are blocked")
	} else {
		a.cfg.Logger.Info("disk alarm cleared")
	}
	a.cfg.Changed("disk", low)
	a.changed()
}

// changed updates up from its reasons, and wakes the readers once there is none left.
func (a *Alarm) changed() {
	a.mu.Lock()
	defer a.mu.Unlock()
	up := (a.memory.Load() || a.disk.Load()) && !a.closed
	a.up.Store(up)
	if !up {
		a.wakeLocked()
	}
}

// Reason returns the reason for connection.blocked, in RabbitMQ's words.
func (a *Alarm) Reason() string {
	switch {
	case a.memory.Load() && a.disk.Load():
		return "low on memory & disk"
	case a.disk.Load():
		return "low on disk"
	}
	return "low on memory"
}

// giveBack returns memory to the system. That takes a whole garbage collection, so only one runs at
// a time, even if the alarm flickers.
func (a *Alarm) giveBack() {
	if a.freeing.Swap(true) {
		return
	}
	a.cfg.Go(func() {
		defer a.freeing.Store(false)
		debug.FreeOSMemory()
	})
}

// goneInterval is how often a reader that is held checks whether its client is still there.
const goneInterval = time.Second

// Held is a connection whose reader wants to publish.
type Held interface {
	// Ending reports whether the connection is about to end, so that its reader must go on.
	Ending() bool
	// Gone reports whether the client has hung up. It is called about once a second.
	Gone() bool
	// Blocked is called when the reader begins to wait, and Unblocked when its wait is over.
	Blocked(reason string)
	Unblocked()
}

// Await blocks a connection's reader until the alarm is down. It returns false if the connection
// ends first. When Ending becomes true, Wake has to be called.
func (a *Alarm) Await(c Held) bool {
	wake, held := a.holds(c)
	if !held {
		return !c.Ending()
	}
	c.Blocked(a.Reason())
	defer c.Unblocked()
	tick := time.NewTicker(goneInterval)
	defer tick.Stop()
	for held {
		select {
		case <-wake:
			wake, held = a.holds(c)
		case <-tick.C:
			if c.Gone() {
				return false
			}
			a.Check() // memory other than bodies may have been freed without a batch
		}
	}
	return !c.Ending()
}

// holds reports whether a connection's reader has to wait, and returns the channel that wakes it.
func (a *Alarm) holds(c Held) (wake chan struct{}, held bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.wake, a.up.Load() && !c.Ending()
}

// Wake makes the readers in Await check their connections again.
func (a *Alarm) Wake() {
	a.mu.Lock()
	a.wakeLocked()
	a.mu.Unlock()
}

func (a *Alarm) wakeLocked() {
	close(a.wake)
	a.wake = make(chan struct{})
}

// Close ends the alarm for good.
func (a *Alarm) Close() {
	a.mu.Lock()
	a.closed = true
	a.up.Store(false)
	a.wakeLocked()
	a.mu.Unlock()
}
