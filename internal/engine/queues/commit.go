package queues

import (
	"slices"

	"github.com/warrenmq/warren/internal/core/queue"
	"github.com/warrenmq/warren/internal/storage/store"
)

// Transaction applies a client's transaction: all its publishes and everything that it settles. All
// this happens while the queues concerned are locked, and is one group in the log. So a crash
// leaves all of the transaction or nothing, and nobody sees a part of it. Its consequences do not
// belong to it: the messages that a full queue drops, and the move of a rejected message to its
// dead-letter exchange.
type Transaction struct {
	from    Publisher
	w       *Worker
	byQueue map[*Queue]*ended
	batches []routeBatch // consecutive publishes to the same queues are in one
	ends    []*ended     // in order of the queues' first delivery
	locked  []*Queue
	group   store.Group
	logged  bool // group has records
}

// ended is what a transaction settles in one queue.
type ended struct {
	q     *Queue
	list  []txOut
	facts []queue.Fact // what settling will record; they are in the log group
}

type txOut struct {
	Out
	what Decision
}

// routeBatch is consecutive publishes to the same queues.
type routeBatch struct {
	queues    []*Queue
	publishes []Publish
	bytes     int // size of the records
}

// NewTransaction begins to apply a transaction of a publisher.
func (w *Worker) NewTransaction(from Publisher) *Transaction {
	return &Transaction{from: from, w: w, byQueue: make(map[*Queue]*ended)}
}

// Settle adds deliveries that the transaction settles.
func (b *Transaction) Settle(list []Out, what Decision) {
	for _, d := range list {
		q := d.From.Queue
		if b.byQueue[q] == nil {
			b.byQueue[q] = &ended{q: q}
			b.ends = append(b.ends, b.byQueue[q])
		}
		b.byQueue[q].list = append(b.byQueue[q].list, txOut{d, what})
	}
}

// Publish adds a publish after those before it.
func (b *Transaction) Publish(queues []*Queue, it Publish) {
	for len(queues) > maxGroupQueues {
		b.Publish(queues[:maxGroupQueues], it)
		queues = queues[maxGroupQueues:]
	}
	if it.Delayed && (it.Move == nil || it.Move.DelayMillis == 0) { // if its header names a time, it waits less than when it was published
		it.TTLMillis, _ = b.w.rt.DelayOf(headersOf(it.Rec)) // checked when it was published
	}
	n := len(b.batches)
	if n == 0 || !slices.Equal(b.batches[n-1].queues, queues) {
		b.batches = append(b.batches, routeBatch{queues: queues})
		n++
	}
	g := &b.batches[n-1]
	g.publishes = append(g.publishes, it)
	g.bytes += len(it.Rec)
}

// Lock locks all queues of the transaction. If one has been deleted since its publishes were
// routed, they are routed again, once. Queues that are deleted after that take nothing.
func (b *Transaction) Lock() {
	b.lockAll()
	if !b.anyDeleted() {
		return
	}
	again := make([]bool, len(b.batches)) // deleted may be read only under the locks
	for i := range b.batches {
		again[i] = slices.ContainsFunc(b.batches[i].queues, isDeleted)
	}
	unlockAll(b.locked)
	batches := b.batches
	b.batches = nil
	for i := range batches {
		for _, it := range batches[i].publishes {
			queues := batches[i].queues
			if again[i] {
				queues = b.from.RouteAgain(b.w, &it)
			}
			b.addOrReturn(queues, it)
		}
	}
	b.lockAll()
	if !b.anyDeleted() {
		return
	}
	batches = b.batches
	b.batches = nil
	for i := range batches {
		live := slices.DeleteFunc(slices.Clone(batches[i].queues), isDeleted)
		for _, it := range batches[i].publishes {
			b.addOrReturn(live, it)
		}
	}
}

// isDeleted reports whether a queue is deleted. Called with its lock held.
func isDeleted(q *Queue) bool { return q.deleted }

func (b *Transaction) addOrReturn(queues []*Queue, it Publish) {
	if len(queues) > 0 {
		b.Publish(queues, it)
	} else {
		it.answer()
	}
}

func (b *Transaction) lockAll() {
	b.locked = b.locked[:0]
	for i := range b.batches {
		b.locked = append(b.locked, b.batches[i].queues...)
	}
	for _, e := range b.ends {
		b.locked = append(b.locked, e.q)
	}
	Sort(b.locked)
	b.locked = slices.Compact(b.locked)
	lockAll(b.locked)
}

func (b *Transaction) anyDeleted() bool {
	for i := range b.batches {
		if slices.ContainsFunc(b.batches[i].queues, isDeleted) {
			return true
		}
	}
	return false
}

// Log writes the transaction's group to the log: its publishes, still without the numbers that the
// queues will give them, and what it settles. Messages that do not go to the log are copied into
// the arena. If the group is too large, Log does nothing and returns false. Called with all locks
// held.
func (b *Transaction) Log() bool {
	for _, e := range b.ends {
		e.preview()
	}
	return b.log()
}

// log is Log once it is known what settling will record.
func (b *Transaction) log() bool {
	w := b.w
	records, bytes := 0, 0
	for i := range b.batches {
		g := &b.batches[i]
		for j := range g.publishes {
			if it := &g.publishes[j]; it.Flags&queue.Persistent != 0 && goesToLog(g.queues, g.publishes) {
				records++
				bytes += store.PublishedBytes(len(g.queues), len(it.Rec), it.Blob)
			}
		}
	}
	for _, e := range b.ends {
		n, size := store.FactsBytes(e.facts)
		records, bytes = records+n, bytes+size
	}
	if bytes > maxCommitBytes {
		return false
	}
	b.stage()
	if records == 0 {
		return true
	}
	b.logged = true
	b.group = w.rt.Log.Reserve(records, bytes, b.from != nil) // a client waits for its transaction
	for i := range b.batches {
		if g := &b.batches[i]; goesToLog(g.queues, g.publishes) {
			w.write(&b.group, g.queues, g.publishes)
		}
	}
	for _, e := range b.ends {
		b.group.Facts(e.q.id, e.facts)
	}
	return true
}

// stage copies what does not go to the log into the arena.
func (b *Transaction) stage() {
	for i := range b.batches {
		g := &b.batches[i]
		b.w.stage(g.publishes, len(g.queues), g.bytes, goesToLog(g.queues, g.publishes))
	}
}

// preview collects the facts that settling will record. Rejected messages that go to a dead-letter
// exchange are settled when they get there.
func (e *ended) preview() {
	if e.q.deleted || !e.q.logged || e.q.m == nil {
		return
	}
	for _, d := range e.list {
		switch {
		case d.what == Requeue:
			e.facts = e.q.m.PreviewReturn(e.facts, d.Seq, queue.Requeue)
		case d.what == Fail:
			e.facts = e.q.m.PreviewReturn(e.facts, d.Seq, queue.Failed)
		case d.what == Discard:
			e.facts = e.q.m.PreviewReject(e.facts, d.Seq)
		default:
			e.facts = e.q.m.Preview(e.facts, d.Seq)
		}
	}
}

// Enqueue puts the messages into their queues.
func (b *Transaction) Enqueue() {
	for _, e := range b.ends {
		e.releaseValues()
	}
	for i := range b.batches {
		g := &b.batches[i]
		for qi, q := range g.queues {
			q.contents.Put(b.w, g.publishes, qi)
		}
		for j := 0; b.from != nil && j < len(g.publishes); j++ {
			g.publishes[j].answer()
		}
	}
}

// releaseValues makes a queue take publishes of the transaction that repeat what the transaction takes out
// of the queue.
func (e *ended) releaseValues() {
	if e.q.deleted || !e.q.Deduplicates() {
		return
	}
	for _, d := range e.list {
		if d.what == Ack || d.what == Discard {
			e.q.m.ReleaseValue(d.Seq)
		}
	}
}

// End applies the transaction's acks, rejects and requeues. It reports whether a message is now on
// its way to a dead-letter exchange.
func (b *Transaction) End() (moving bool) {
	w := b.w
	for _, e := range b.ends {
		if e.q.deleted {
			continue
		}
		if e.q.m == nil {
			for _, d := range e.list {
				e.q.contents.Settle(w, []Out{d.Out}, d.what)
			}
			continue
		}
		for _, d := range e.list {
			e.q.decide(w, d.Seq, d.what)
		}
		credit(len(e.list), func(i int) *Source { return e.list[i].From })
		moving = moving || len(w.out.Dead) > 0
		if b.logged {
			w.out.Facts = w.out.Facts[:0] // they are in the group
		}
		e.q.m.Requeued(w.now, &w.out)
		w.applyOutput(e.q)
	}
	if b.logged {
		w.pos = b.group.Done()
	}
	return moving
}

// Unlock ends Lock.
func (b *Transaction) Unlock() { unlockAll(b.locked) }

// maxCommitBytes bounds a group in the log. A group can outgrow its transaction's limit if its
// publishes are routed again and new bindings lead them to more queues.
const maxCommitBytes = 512 << 20
