package queues

import (
	"github.com/warrenmq/warren/internal/core/queue"
	"github.com/warrenmq/warren/internal/storage/store"
)

// sweepFloorBytes is how much memory bodies have to take before any of them are evacuated. With
// scratch files it is their budget if that is less, because sparse chunks do not spill.
const sweepFloorBytes = 64 << 20

// checkMemory is called at the end of every batch.
func (rt *Runtime) checkMemory() {
	if rt.Arena.Used() > rt.sweepAbove.Load() {
		rt.sweepIfSparse()
	}
	rt.Alarm.Check()
}

// sweepIfSparse starts an evacuation if at least a quarter of the memory for bodies is in chunks
// that hold little. Only one runs at a time.
func (rt *Runtime) sweepIfSparse() {
	if rt.sweeping.Swap(true) {
		return
	}
	rt.background.Go(func() {
		defer rt.sweeping.Store(false)
		if rt.Arena.SparseBytes()*4 >= rt.Arena.Used() {
			rt.Sweep()
		}
		rt.sweepAbove.Store(max(rt.sweepFloor, rt.Arena.Used()/2*3))
		rt.Alarm.Check()
	})
}

// Sweep moves together what is left in sparse chunks, one page of a queue at a time. Otherwise a
// single message that nobody consumes would keep its whole chunk in memory.
func (rt *Runtime) Sweep() {
	move := func(x queue.Entry) uint64 {
		if r := store.Ref(x.Ref); !r.OnDisk() && rt.Arena.Sparse(r) {
			return uint64(rt.Arena.Evacuate(r, 1))
		}
		return x.Ref
	}
	for _, q := range rt.Owner.AllQueues() {
		var at queue.Cursor
		for more := true; more; {
			q.mu.Lock()
			more = !q.deleted && q.m != nil && q.m.Relocate(&at, move)
			q.mu.Unlock()
		}
	}
}
