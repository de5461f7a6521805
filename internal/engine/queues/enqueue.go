package queues

import (
	"slices"

	"github.com/warrenmq/warren/internal/core/queue"
	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/storage/store"
)

// Enqueue puts a batch of messages into all of queues, which are in ascending order and without
// duplicates.
func (w *Worker) Enqueue(queues []*Queue, publishes []Publish, bytes int) {
	for len(queues) > maxGroupQueues {
		w.Enqueue(queues[:maxGroupQueues], publishes, bytes)
		queues = queues[maxGroupQueues:]
	}
	logged := goesToLog(queues, publishes)
	w.stage(publishes, len(queues), bytes, logged)
	lockAll(queues)
	for _, q := range queues {
		if q.deleted {
			unlockAll(queues)
			for i := range publishes {
				if publishes[i].ref != 0 {
					w.release(publishes[i].ref, len(queues))
				}
			}
			w.enqueueAgain(publishes)
			return
		}
	}
	w.putAll(queues, publishes, logged, nil, nil)
	unlockAll(queues)
}

// maxGroupQueues is how many queues one publish record can name.
const maxGroupQueues = 1<<16 - 1

// release drops references that were never used.
func (w *Worker) release(r store.Ref, n int) {
	for range n {
		w.rel.Drop(r)
	}
}

func anyLogged(queues []*Queue) bool {
	return slices.ContainsFunc(queues, func(q *Queue) bool { return q.logged })
}

// stage copies the messages that do not go to the log into the arena, with one reference per queue.
// Called before the queues are locked.
func (w *Worker) stage(publishes []Publish, queues, bytes int, logged bool) {
	n := len(publishes)
	if logged {
		n, bytes = 0, 0
		for i := range publishes {
			publishes[i].ref = 0
			if publishes[i].Flags&queue.Persistent == 0 {
				n++
				bytes += len(publishes[i].Rec)
			}
		}
	}
	if n == 0 {
		return
	}
	span := w.rt.Arena.Reserve(store.SpanBytes(n, bytes), n, n*queues)
	for i := range publishes {
		if !logged || publishes[i].Flags&queue.Persistent == 0 {
			publishes[i].ref = span.Put(publishes[i].Rec)
		}
	}
	span.Done()
}

// putAll puts staged messages into queues that are locked and not deleted. Messages for the log are
// written there first, as one group, because the queues need references to them. The numbers that
// the queues give the messages are filled into the log records afterwards. moved is as in logGroup.
// seen are values that exchanges have seen in the only message. They go into the same group.
func (w *Worker) putAll(queues []*Queue, publishes []Publish, logged bool, moved *deadLetter, seen []store.Definition) {
	for len(queues) > store.MaxQueues { // more than one record can name
		w.putAll(queues[:store.MaxQueues], publishes, logged, moved, seen)
		queues, seen = queues[store.MaxQueues:], nil
	}
	var g store.Group
	n := 0
	if logged {
		g, n = w.logGroup(queues, publishes, moved, seen)
	}
	for qi, q := range queues {
		q.contents.Put(w, publishes, qi)
	}
	if n > 0 {
		if len(seen) > 0 && publishes[0].Result() != status.Accepted {
			unsee(seen) // the publisher will try again, also after a restart
		}
		g.Define(seen)
		w.pos = max(w.pos, g.Done())
	}
}

// logGroup writes publish records for the persistent publishes. n is the number of records. If the publish
// is a dead letter that is being moved, moved is that dead letter, and the record that settles it
// in its source queue goes into the same group. Otherwise moved is nil.
// The group has room for seen, too.
func (w *Worker) logGroup(queues []*Queue, publishes []Publish, moved *deadLetter, seen []store.Definition) (g store.Group, n int) {
	bytes, force := 0, false
	for i := range publishes {
		if it := &publishes[i]; it.Flags&queue.Persistent != 0 {
			n++
			bytes += store.PublishedBytes(len(queues), len(it.Rec), it.Blob)
			force = force || it.Seq > 0
		}
	}
	if n == 0 {
		return g, 0
	}
	if moved != nil {
		n, bytes = n+1, bytes+store.EndMoveBytes
	}
	if len(seen) > 0 {
		n, bytes = n+len(seen), bytes+store.DefinitionBytes(seen)
	}
	g = w.rt.Log.Reserve(n, bytes, force)
	if moved != nil {
		g.EndMove(moved.q.id, moved.Seq, moved.holds)
		moved.settled = true
	}
	w.write(&g, queues, publishes)
	return g, n
}

// write fills in the publish records of the persistent publishes.
func (w *Worker) write(g *store.Group, queues []*Queue, publishes []Publish) {
	for i := range publishes {
		it := &publishes[i]
		if it.Flags&queue.Persistent == 0 {
			continue
		}
		it.logged, it.ref = g.Publish(&store.Published{
			Flags: store.RecordFlags(it.Flags), Priority: it.Priority, Time: w.now, TTLMillis: it.TTLMillis, Message: it.Rec,
		}, len(queues), len(queues), it.Blob)
	}
}

// offer offers one message to a queue. qi is the queue's index in the message's log record. value is
// for a queue that removes duplicates, and back for one that holds keys, else they are nil. Called with q.mu held.
func (w *Worker) offer(q *Queue, it *Publish, qi int, value *queue.Value, back *uint64) {
	if it.Move != nil && it.From != nil && it.fate&moving == 0 {
		w.offerMoved(q, it, qi, value, back)
		return
	}
	flags := it.Flags
	if it.kept && !q.traits.KeepsAll {
		flags &^= queue.Persistent
	}
	v := q.m.Enqueue(w.now, queue.Message{
		Entry:     queue.Entry{Ref: uint64(it.ref), BodyBytes: it.BodyBytes, Flags: flags},
		Priority:  it.priorityIn(q),
		TTLMillis: it.TTLMillis,
		Value:     value,
		Back:      back,
	}, &w.out)
	if it.logged != nil {
		if back != nil {
			store.PutBack(it.logged)
		}
		store.PutQueue(it.logged, qi, q.id, w.out.LastSeq, v == queue.Accepted && q.def.Durable && flags&queue.Persistent != 0, 0)
	}
	switch v {
	case queue.Accepted:
		it.fate |= stored
	case queue.Duplicate:
		it.fate |= duplicate
		w.duplicate(q, it)
	default:
		w.refused(q, it, flags, v)
	}
}

// priorityIn returns the message's priority in a queue.
func (it *Publish) priorityIn(q *Queue) uint8 {
	if q.config.Ranked && !it.HasPriority && !q.config.Fair && !q.config.Keyed { // else it says whose turn it takes
		return queue.UsualRank
	}
	return it.Priority
}

// Took notes that a queue has taken a message and which number it has given it. place is that of
// Contents.Put. The result is the queue's reference to the message.
func (it *Publish) Took(q *Queue, place int, seq queue.Seq) store.Ref {
	it.fate |= stored
	if it.logged != nil {
		store.PutQueue(it.logged, place, q.id, seq, true, 0)
	}
	return it.ref
}

// RefusePublish notes that a queue does not take a message. place is that of Contents.Put.
func (w *Worker) RefusePublish(q *Queue, it *Publish, place int) {
	if it.logged != nil {
		store.PutQueue(it.logged, place, q.id, 0, false, 0)
	}
	w.refused(q, it, it.Flags, queue.Refused)
}

// decline is RefusePublish for a queue that is not full, but would not keep the message.
func (w *Worker) decline(q *Queue, it *Publish, place int) {
	before := it.fate
	w.RefusePublish(q, it, place)
	it.fate = before | declined
}

// refused handles a message that a full queue does not take. The publisher gets a nack, and the
// queue's dead-letter exchange gets the message if the verdict says so. flags are those that the
// message has in this queue.
func (w *Worker) refused(q *Queue, it *Publish, flags queue.Flags, v queue.Verdict) {
	it.fate |= refused
	if v == queue.RefusedToDLX && it.fate&moving == 0 { // a mover keeps its original and tries again
		w.addDeadLetter(q, deadLetter{q: q, refused: true, Dead: queue.Dead{
			Entry: queue.Entry{Ref: uint64(it.ref), BodyBytes: it.BodyBytes, Flags: flags}, Reason: queue.MaxLen}})
		return // the reference goes with the dead letter
	}
	w.rel.Drop(it.ref)
}

// enqueueAgain routes messages again, once, because one of their queues has been deleted since they
// were routed. A message counts as unroutable if the queues that are found this time have been
// deleted, too.
func (w *Worker) enqueueAgain(publishes []Publish) {
	for i := range publishes {
		it := &publishes[i]
		w.enqueueLive(it.From.RouteAgain(w, it), it)
	}
}

// enqueueLive puts one message into those queues that are not deleted. It reports whether there
// were any.
func (w *Worker) enqueueLive(queues []*Queue, it *Publish) (any bool) {
	if len(queues) == 0 {
		return false
	}
	lockAll(queues)
	any, _ = w.enqueueLocked(queues, it, nil, nil)
	unlockAll(queues)
	return any
}

// enqueueLocked is enqueueLive for queues that are locked already. moved and seen are as in
// putAll. full says that a queue does not take the message.
func (w *Worker) enqueueLocked(queues []*Queue, it *Publish, moved *deadLetter, seen []store.Definition) (any, full bool) {
	live := make([]*Queue, 0, len(queues))
	for _, q := range queues {
		if !q.deleted {
			live = append(live, q)
		}
	}
	if len(live) == 0 {
		return false, false
	}
	publishes := []Publish{*it}
	if AnyKeepsAll(live) || it.Blob != nil {
		publishes[0].Keep()
	}
	logged := goesToLog(live, publishes)
	w.stage(publishes, len(live), len(it.Rec), logged)
	w.putAll(live, publishes, logged, moved, seen)
	it.fate = publishes[0].fate
	return true, it.fate&refused != 0
}
