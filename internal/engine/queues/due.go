package queues

import (
	"slices"

	"github.com/warrenmq/warren/internal/core/message"
	"github.com/warrenmq/warren/internal/core/queue"
	"github.com/warrenmq/warren/internal/storage/store"
)

// Many messages of an exchange that delays them can be due at the same time. They are moved in batches, like a
// transaction: the source and all targets are locked once, and there is one group in the log.

// These limit a batch, because other users of the queues wait meanwhile.
const (
	maxDueTogether = 256
	maxDueBytes    = 256 << 10
	maxDuePlaces   = 4096 // in all targets together
)

// moveDue moves the first messages of a list together. If moved is false, they have to be moved one by one
// instead, because one of them needs more than a place in other queues, or a target could refuse them. n is at least 1.
// Called without locks.
func (w *Worker) moveDue(list []deadLetter) (n int, moved bool) {
	q := list[0].q
	if !q.def.Delaying || len(list) == 1 {
		return len(list), false
	}
	source := &ended{q: q}
	b := &Transaction{w: w, ends: []*ended{source}}
	records := w.copyDue(list)
	for places := 0; n < len(records) && places < maxDuePlaces; n++ {
		targets := b.addDue(&list[n], records[n])
		if targets == 0 {
			break
		}
		places += targets
	}
	if n == 0 {
		return max(len(records), 1), false
	}
	b.lockAll()
	defer unlockAll(b.locked)
	if b.anyDeleted() || q.deleted || slices.ContainsFunc(b.locked, (*Queue).mayRefuse) {
		return n, false
	}
	for i := range list[:n] {
		if q.logged {
			source.facts = q.m.PreviewMove(source.facts, list[i].Seq)
		}
	}
	if !b.log() {
		return n, false
	}
	b.Enqueue()
	for i := range list[:n] {
		q.m.FinishMove(list[i].Seq, &w.out)
	}
	w.out.Facts = w.out.Facts[:0] // they are in the group
	w.applyOutput(q)
	if b.logged {
		w.pos = max(w.pos, b.group.Done())
	}
	return n, true
}

// copyDue copies the records of the first messages of a list, as far as they are in memory.
func (w *Worker) copyDue(list []deadLetter) (records []message.Record) {
	q, bytes := list[0].q, 0
	q.mu.Lock()
	defer q.mu.Unlock()
	for i := range list[:min(len(list), maxDueTogether)] {
		d := &list[i]
		ref := store.Ref(d.Entry.Ref)
		if q.deleted || d.Reason != queue.Expired || ref.Large() || len(d.arrived) > 0 {
			break
		}
		rec, ok := w.rt.Record(ref)
		if bytes += len(rec); !ok || bytes > maxDueBytes {
			break
		}
		records = append(records, rec)
	}
	all := make([]byte, 0, min(bytes, maxDueBytes))
	for i, rec := range records {
		from := len(all)
		all = append(all, rec...)
		records[i] = all[from:len(all):len(all)]
	}
	return records
}

// addDue routes a message, adds it to the batch, and returns the number of its targets. It returns 0 if the message cannot
// be a part of the batch.
func (b *Transaction) addDue(d *deadLetter, rec message.Record) (places int) {
	targets, reply, it := b.w.routeDelayed(d, rec)
	if len(targets) == 0 || reply != nil || it.Delayed || len(b.w.Route.Remember) > 0 {
		return 0
	}
	if AnyKeepsAll(targets) {
		it.Keep()
	}
	b.Publish(targets, *it)
	return len(targets)
}

// mayRefuse reports whether the queue could refuse a message of a batch. Called with q.mu held.
func (q *Queue) mayRefuse() bool {
	c := q.config
	return q.m == nil || c.Overflow != queue.DropHead && (c.MaxLength >= 0 || c.MaxLengthBytes >= 0)
}
