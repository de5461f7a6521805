package queues

import (
	"github.com/warrenmq/warren/internal/core/message"
	"github.com/warrenmq/warren/internal/core/queue"
	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/core/topology"
	"github.com/warrenmq/warren/internal/storage/seglog"
	"github.com/warrenmq/warren/internal/storage/store"
)

// Worker carries out what queue machines put into an Output, and has the scratch memory for that.
// It belongs to one goroutine.
type Worker struct {
	rt       *Runtime
	now      queue.Time
	out      queue.Output
	rel      store.Releaser
	pos      seglog.LSN    // highest log position appended in this batch
	facts    seglog.LSN    // the position after the facts that were logged last
	withDead []*Queue      // queues whose dead letters this worker moves once it holds no lock
	dead     []deadLetter  // the dead letters of one queue, while they are moved
	unused   []unusedQueue // queues to delete once it holds no lock
	bcc      []byte        // records rewritten without their BCC header
	tried    []byte        // records rewritten with their delivery counts
	refuse   []queue.Delivery
	Route    topology.RouteScratch
	own      ownMessages
	untraced bool     // its deliveries are not copied to the firehose
	locked   []*Queue // scratch for moving dead letters
	later    []func()
	remains  []queue.Remains // of deleted queues
	counted  workerCounts
	// Protocol is that of the client that subscribes and polls with this worker.
	Protocol status.Protocol
	// Waits is called, without locks, before the worker waits for the disk. It returns the function to call
	// afterwards. It may be nil.
	Waits func() (goOn func())
}

type unusedQueue struct {
	q    *Queue
	idle bool // expired by x-expires, not left by its last consumer
}

// NewWorker returns a Worker for one goroutine.
func (rt *Runtime) NewWorker() Worker {
	w := Worker{rt: rt, rel: store.NewReleaser(rt.Arena, rt.Log)}
	w.out.NoEnqueued = true // Enqueue logs publishes itself
	return w
}

// Begin starts a batch, and Finish ends it.
func (w *Worker) Begin() {
	w.now = w.rt.Now()
	w.pos = 0
}

// Now is the time at which the batch began.
func (w *Worker) Now() queue.Time { return w.now }

// applyOutput does what q's machine has put into w.out. Facts go to the log, deliveries to
// consumers, and references back to the arena. Dead letters wait for Finish. Called with q.mu held,
// so that the log has the queue's order.
func (w *Worker) applyOutput(q *Queue) {
	o := &w.out
	w.logFacts(q)
	for len(o.Deliveries) > 0 {
		w.deliver(q) // refused deliveries may go to other consumers
		w.logFacts(q)
	}
	if o.Fetch != 0 || o.Warm {
		w.rt.fetch(q, store.Ref(o.Fetch), o.Warm)
	}
	w.dropReleased()
	for _, d := range o.Dead {
		w.addDeadLetter(q, deadLetter{q: q, Dead: d})
	}
	if o.Unused {
		w.unused = append(w.unused, unusedQueue{q: q})
	}
	o.Reset()
	q.countValues()
	q.rearm()
}

// dropReleased drops the references that the machine has given up.
func (w *Worker) dropReleased() {
	for _, c := range w.out.Cold {
		w.rt.Log.ReleasePage(c)
	}
	for i := range w.out.Released {
		w.rel.Drop(store.Ref(w.out.Released[i].Ref))
	}
}

// dropRemains drops the references of deleted queues. If a queue was long, a goroutine does most of that, because others may
// wait for this one.
func (w *Worker) dropRemains() {
	for i := range w.remains {
		r := w.remains[i]
		if w.dropPart(&r) {
			w.rt.background.Go(func() {
				next := w.rt.NewWorker()
				for next.dropPart(&r) {
				}
				next.End()
			})
		}
	}
	clear(w.remains)
	w.remains = w.remains[:0]
}

func (w *Worker) dropPart(r *queue.Remains) (more bool) {
	more = r.Next(&w.out)
	w.dropReleased()
	w.out.Reset()
	return more
}

// logFacts appends to the log what has happened in q. It has to come before the release of the
// references that these facts free. Once they are released, the log file with the message may be
// deleted, and then no replay may bring the message back.
func (w *Worker) logFacts(q *Queue) {
	if len(w.out.Facts) > 0 {
		w.facts = w.rt.Log.Facts(q.id, w.out.Facts)
	}
	w.out.Facts = w.out.Facts[:0]
}

// Finish ends a batch and makes the log write soon what the batch has logged. Called without locks.
func (w *Worker) Finish() {
	w.End()
	w.rt.Log.Commit(false)
}

// Conclude is Finish with commit, and End without.
func (w *Worker) Conclude(commit bool) {
	if commit {
		w.Finish()
	} else {
		w.End()
	}
}

// End is Finish for callers that call Disk.Commit, or wait for the disk, themselves. It moves dead
// letters and deletes unused queues. Each can cause more of both, so End works through lists and
// never recurses. Called without locks.
func (w *Worker) End() {
	w.drainDeadLetters()
	w.dropRemains()
	if w.HasOwn() {
		w.publishOwn()
	}
	w.counted.settle()
	w.rel.Flush()
	if len(w.later) > 0 {
		w.doLater()
	}
	w.rt.checkMemory()
}

// Later calls f at the end of the batch, without locks. f may block on the disk. This slows down
// clients that publish faster than the disk can write.
func (w *Worker) Later(f func()) { w.later = append(w.later, f) }

func (w *Worker) doLater() {
	defer w.waits()()
	for _, f := range w.later {
		f()
	}
	clear(w.later)
	w.later = w.later[:0]
}

func (w *Worker) waits() (goOn func()) {
	if w.Waits == nil {
		return func() {}
	}
	return w.Waits()
}

// Release drops a queue's reference to a message.
func (w *Worker) Release(r store.Ref) { w.rel.Drop(r) }

// drainDeadLetters moves dead letters and deletes unused queues until there are none.
func (w *Worker) drainDeadLetters() {
	for len(w.withDead) > 0 || len(w.unused) > 0 {
		for i := 0; i < len(w.withDead); i++ {
			w.moveAllDead(w.withDead[i])
		}
		clear(w.withDead)
		w.withDead = w.withDead[:0]
		for i := 0; i < len(w.unused); i++ {
			u := w.unused[i]
			w.rt.Owner.DeleteUnused(w, u.q, u.idle)
		}
		clear(w.unused)
		w.unused = w.unused[:0]
	}
}

// takeBack returns to q the deliveries that a closed connection refused, without counting them as
// attempts, and offers them to the other consumers. Otherwise they would wait until the queue's
// next event. The closed connection's own consumers get none of them, because its write queue never
// has room.
func (w *Worker) takeBack(q *Queue) {
	for i := range w.refuse {
		d := &w.refuse[i]
		if d.Done {
			w.rel.Drop(store.Ref(d.Entry.Ref)) // settled when it was handed out
		} else {
			q.m.Return(d.Seq, queue.Undelivered, &w.out)
		}
	}
	clear(w.refuse)
	w.refuse = w.refuse[:0]
	q.m.Dispatch(w.now, &w.out)
}

// Record returns a delivery's message as its receiver sees it. Its memory is valid until the next call. from is what
// Consumer.Deliver got, nil for a polled message. It never reads the disk, and never fails.
func (w *Worker) Record(q *Queue, d *queue.Delivery, from Records) message.Record {
	if from != nil {
		return from.Record(d)
	}
	rec := message.Record(d.Record)
	if rec == nil {
		rec = w.stored(d)
	}
	if q.def.Delaying && d.Consumer != nil {
		return w.handOver(q, d, rec)
	}
	if d.Entry.Flags&store.FlagBCC != 0 {
		if r, err := rec.WithoutBCC(w.bcc[:0]); err == nil { // cannot fail: checked when it was published
			w.bcc, rec = r, r
		}
	}
	if q.traits.TellsReturns && d.ReturnCounts.Returned > 0 {
		if r, err := rec.WithCounts(w.tried[:0], d.ReturnCounts.Failed, d.ReturnCounts.Returned); err == nil {
			w.tried, rec = r, r
		}
	}
	return rec
}

// stored returns a delivery's message as it is stored.
func (w *Worker) stored(d *queue.Delivery) message.Record {
	if d.Record != nil {
		return d.Record
	}
	rec, _ := w.rt.Arena.Record(store.Ref(d.Entry.Ref)) // there is no data directory, so nothing leaves the memory
	return rec
}

// Position returns the highest position in the log that the batch has appended to, 0 if none.
func (w *Worker) Position() seglog.LSN { return w.pos }
