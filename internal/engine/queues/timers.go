package queues

import (
	"container/heap"
	"sync"
	"time"

	"github.com/warrenmq/warren/internal/core/queue"
)

// timers calls queues back at their next deadline, which is when the queue's head or the queue
// itself expires. A queue has at most one entry in the heap, and a deleted queue has none, however
// far away its deadline was.
type timers struct {
	rt      *Runtime
	mu      sync.Mutex
	heap    timerHeap
	nextAt  queue.Time // when the running clock timer fires; Never if none runs
	stop    func() bool
	closed  bool
	waiting int            // firings that have given up their turn
	firing  sync.WaitGroup // all firings
	fireMu  sync.Mutex     // held by the firing whose turn it is
	spare   *firing        // for the next turn; guarded by fireMu
}

// maxWaitingFirings bounds the firings that wait for the disk without their turn, because each loads a block of the log into
// memory. One more keeps its turn while it waits.
const maxWaitingFirings = 16

// firing is one call of fire.
type firing struct {
	w       Worker
	due     []*Queue
	next    int  // index in due
	yielded bool // it has given up its turn
}

// timerEntry is a queue's place in the heap; guarded by timers.mu.
type timerEntry struct {
	at    queue.Time
	place int // index in the heap plus one; 0: not there
}

type timerHeap []*Queue

func (h timerHeap) Len() int           { return len(h) }
func (h timerHeap) Less(i, j int) bool { return h[i].timer.at < h[j].timer.at }
func (h timerHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].timer.place, h[j].timer.place = i+1, j+1
}

func (h *timerHeap) Push(x any) {
	q := x.(*Queue)
	*h = append(*h, q)
	q.timer.place = len(*h)
}

func (h *timerHeap) Pop() any {
	old := *h
	q := old[len(old)-1]
	old[len(old)-1] = nil
	*h = old[:len(old)-1]
	q.timer.place = 0
	return q
}

func newTimers(rt *Runtime) *timers {
	return &timers{rt: rt, nextAt: queue.Never}
}

// arm asks for a call at the given time, which is earlier than the one that is set. Called with the
// queue's lock held.
func (t *timers) arm(q *Queue, at queue.Time) {
	q.armed = at
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed {
		return
	}
	q.timer.at = at
	if q.timer.place > 0 {
		heap.Fix(&t.heap, q.timer.place-1)
	} else {
		heap.Push(&t.heap, q)
	}
	t.schedule(t.rt.Now())
}

// disarm removes a queue that is deleted. Called with the queue's lock held.
func (t *timers) disarm(q *Queue) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.closed && q.timer.place > 0 {
		heap.Remove(&t.heap, q.timer.place-1)
	}
}

// schedule makes the clock call fire when the first entry is due. Called with t.mu held.
func (t *timers) schedule(now queue.Time) {
	if len(t.heap) == 0 || t.heap[0].timer.at >= t.nextAt {
		return
	}
	if t.stop != nil {
		t.stop()
	}
	t.nextAt = t.heap[0].timer.at
	d := time.Duration(max(t.nextAt-now, 0))
	if d > 0 {
		d += time.Microsecond // a timer that fires a hair early would find nothing to expire
	}
	t.stop = t.rt.Clock.AfterFunc(d, t.fire)
}

// fire calls the queues whose deadlines have passed. It returns when all that follows from its calls is done.
func (t *timers) fire() {
	t.fireMu.Lock()
	now := t.rt.Now()
	t.mu.Lock()
	if t.closed {
		t.mu.Unlock()
		t.fireMu.Unlock()
		return
	}
	t.firing.Add(1)
	defer t.firing.Done()
	if t.spare == nil {
		t.spare = t.newFiring()
	}
	f := t.spare
	t.nextAt, t.stop = queue.Never, nil
	for len(t.heap) > 0 && t.heap[0].timer.at <= now {
		f.due = append(f.due, heap.Pop(&t.heap).(*Queue))
	}
	t.mu.Unlock()
	for f.next = 0; f.next < len(f.due) && !f.yielded; {
		f.next++
		f.due[f.next-1].tick(&f.w)
	}
	clear(f.due)
	f.due = f.due[:0]
	t.mu.Lock()
	defer t.mu.Unlock()
	if f.yielded {
		t.waiting--
		return
	}
	t.schedule(t.rt.Now())
	t.fireMu.Unlock()
}

func (t *timers) newFiring() *firing {
	f := &firing{w: t.rt.NewWorker()}
	f.w.Waits = func() (goOn func()) {
		t.yield(f)
		return func() {}
	}
	return f
}

// yield is called before a firing waits for the disk, such as for a dead letter. It leaves the other queues to the next firing.
func (t *timers) yield(f *firing) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if f.yielded || t.closed || t.waiting >= maxWaitingFirings {
		return
	}
	for _, q := range f.due[f.next:] {
		if q.timer.place == 0 { // else it has been armed again
			heap.Push(&t.heap, q)
		}
	}
	f.yielded, t.spare = true, nil
	t.waiting++
	t.schedule(t.rt.Now())
	t.fireMu.Unlock()
}

// hold keeps all timers from firing until release. During recovery the queues are not complete, and
// recovery does not take their locks.
func (t *timers) hold() { t.fireMu.Lock() }

// release ends hold. If recovery has failed, no timer ever fires.
func (t *timers) release(recovered bool) {
	t.mu.Lock()
	t.closed = !recovered
	t.mu.Unlock()
	t.fireMu.Unlock()
}

// close stops the clock and waits for the firings that are in progress.
func (t *timers) close() {
	t.mu.Lock()
	t.closed = true
	if t.stop != nil {
		t.stop()
	}
	t.heap = nil
	t.mu.Unlock()
	t.firing.Wait()
}
