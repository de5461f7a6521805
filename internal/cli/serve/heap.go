package serve

import (
	"context"
	"os"
	"runtime/debug"
	"runtime/metrics"
	"sync/atomic"
	"time"

	"github.com/warrenmq/warren/internal/cli/config"
)

// Most of a broker's heap is data that it has to keep: the indexes of queues. Its garbage
// consists of blocks of the log, and under load there are hundreds of megabytes of it per
// second. So it is not enough to set the garbage collector a percentage of the heap. A
// percentage that suits an index of a gigabyte would make it run a hundred times a second
// when there is next to nothing to keep. Therefore the percentage is computed from a
// number of bytes. When the load is over, unused memory is returned to the system.
const (
	// garbageBytes is how much garbage may accumulate between two collections, whatever
	// the size of the heap.
	garbageBytes = 32 << 20
	// leastPercent of the heap may accumulate in any case.
	leastPercent = 25
	mostPercent  = 400
	// heapInterval is how often the heap is checked.
	heapInterval = 500 * time.Millisecond
	// calmBytes is how much may be allocated in an interval that counts as calm, and
	// calmLooks is how many calm intervals are needed in a row. By then the broker has
	// released bodies that nobody needs.
	calmBytes = 1 << 20
	calmLooks = 6
	// returnBytes is how much must have been allocated since memory was last returned to
	// the system.
	returnBytes = 16 << 20
	// baseBytes is the maximum memory of a broker without clients, including the index of
	// its queues.
	baseBytes = 64 << 20
)

// heapKeeper is the state of tendHeap. Nothing else uses it.
type heapKeeper struct {
	// usableBytes is the memory that the process may use. limitBytes is the limit for the
	// memory that clients can make it hold, or 0 for no limit.
	usableBytes, limitBytes int64
	heapLimit               int64 // the last value that was set
	setHeapLimit            func(int64)

	percent            int
	setPercent         func(int)
	giveBack           func()
	allocs, returnedAt uint64
	calm               int // calm intervals in a row
}

// tendHeap adjusts the garbage collector until ctx ends. limitBytes is the memory limit,
// 0 for none, and may change. If GOGC or GOMEMLIMIT is set, the runtime already follows it, and tendHeap
// leaves that setting alone.
func tendHeap(ctx context.Context, limitBytes *atomic.Int64) {
	k := &heapKeeper{
		usableBytes: config.UsableMemoryBytes(), setHeapLimit: func(n int64) { debug.SetMemoryLimit(n) },
		setPercent: func(p int) { debug.SetGCPercent(p) }, giveBack: debug.FreeOSMemory,
	}
	if os.Getenv("GOMEMLIMIT") != "" {
		k.setHeapLimit = func(int64) {}
	}
	if os.Getenv("GOGC") != "" {
		k.setPercent = func(int) {}
	}
	k.limitBytes = limitBytes.Load()
	k.look(heapNow())
	tick := time.NewTicker(heapInterval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			k.limitBytes = limitBytes.Load()
			k.look(heapNow())
		}
	}
}

// returnStartMemory returns what only the start has needed: the garbage from building all commands and
// from opening, and pages of the program. A large heap would delay the start, so tendHeap returns that.
func returnStartMemory() {
	if _, allocBytes := heapNow(); allocBytes <= returnBytes {
		debug.FreeOSMemory()
	}
	unmapProgram()
}

// heapNow returns how much memory was in use at the last collection, and how much has
// been allocated since the start.
func heapNow() (liveBytes, allocBytes uint64) {
	s := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/heap/allocs:bytes"}}
	metrics.Read(s)
	return s[0].Value.Uint64(), s[1].Value.Uint64()
}

// boundHeap sets the heap size from which on the collector runs more often. It is a third
// more than clients can make the broker hold, plus the broker's own memory. If the heap
// is larger for reasons that no limit covers, such as many queues, the value rises with
// it, because a collector that runs all the time would not help anybody. In any case, a
// part of the usable memory is left for everything outside the heap, above all the page
// cache and sockets.
func (k *heapKeeper) boundHeap(liveBytes int64) {
	limit := k.usableBytes / 10 * 8
	if k.limitBytes > 0 {
		limit = min(limit, max(k.limitBytes/3*4, liveBytes/3*4)+baseBytes)
	}
	if d := limit - k.heapLimit; d > k.heapLimit/50 || -d > k.heapLimit/50 {
		k.heapLimit = limit
		k.setHeapLimit(limit)
	}
}

// look adjusts the collector, and returns memory to the system when the broker is calm.
func (k *heapKeeper) look(liveBytes, allocBytes uint64) {
	k.boundHeap(int64(liveBytes))
	const smallestHeap = 4 << 20 // the runtime's minimum at 100 percent
	percent := int(garbageBytes * 100 / max(liveBytes, smallestHeap))
	percent = max(leastPercent, min(mostPercent, percent))
	if d := percent - k.percent; d > k.percent/10 || -d > k.percent/10 {
		k.percent = percent
		k.setPercent(percent)
	}
	k.calm++
	if allocBytes-k.allocs >= calmBytes {
		k.calm = 0
	}
	k.allocs = allocBytes
	if k.calm >= calmLooks && allocBytes-k.returnedAt > returnBytes {
		k.returnedAt = allocBytes
		k.giveBack()
	}
}
