package queues

import (
	"slices"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/message"
	"github.com/warrenmq/warren/internal/core/queue"
	"github.com/warrenmq/warren/internal/core/topology"
	"github.com/warrenmq/warren/internal/storage/store"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

// deadLetter is a message on its way to a dead-letter exchange. It holds a
// reference to its record until it has been moved.
type deadLetter struct {
	queue.Dead
	q       *Queue
	config  *topology.QueueConfig // the configuration of q when the message died, which says where the message goes
	arrived []queue.Target        // the targets that have got it in earlier attempts
	refused bool                  // never entered q: a full queue with x-overflow reject-publish-dlx
	settled bool                  // the log group of its publish also settles it in q
	sent    bool                  // its exchange has routed it somewhere
	// unreadable: its body cannot be read. The message stays in q, set aside or postponed, and the
	// next start tries again. If q has expired, it tries again before that.
	unreadable bool
	blob       *store.Blob // has its body, else nil; retained until it has been moved
	holds      bool        // it holds its key from now on; see holdKey
	key        uint64
	keyName    string
}

// addDeadLetter adds a dead letter to those of the same queue that are still to be moved. One worker moves
// all of them, so that they arrive in their order. Called with q.mu held.
func (w *Worker) addDeadLetter(q *Queue, d deadLetter) {
	if d.config = q.config; !d.refused {
		d.arrived = q.m.Arrived(d.Seq)
	}
	q.deadLetters = append(q.deadLetters, d)
	if !q.movingDead {
		q.movingDead = true
		w.withDead = append(w.withDead, q)
	}
}

// moveRounds is how often a worker looks for dead letters that others have added. After that a
// goroutine takes over, because the worker has its own work to do.
const moveRounds = 16

// moveAllDead moves a queue's dead letters. Called without locks.
func (w *Worker) moveAllDead(q *Queue) {
	for range moveRounds {
		q.mu.Lock()
		w.dead, q.deadLetters = q.deadLetters, w.dead[:0]
		if len(w.dead) == 0 {
			q.movingDead = false
			q.mu.Unlock()
			return
		}
		q.mu.Unlock()
		for rest := w.dead; len(rest) > 0; {
			n, moved := w.moveDue(rest)
			for i := 0; i < n && !moved; i++ {
				w.moveDead(&rest[i])
			}
			rest = rest[n:]
		}
		clear(w.dead)
	}
	w.rt.background.Go(func() {
		next := w.rt.NewWorker()
		next.Begin()
		next.withDead = append(next.withDead, q)
		next.Finish()
	})
}

// moveDead publishes a dead letter to its exchange and settles it in its source queue. If the
// exchange is missing or routes the message nowhere, the message goes to the parking queue. Without
// one it is dropped (at-most-once, as in RabbitMQ's default strategy) or stays where it is
// (at-least-once). Called without locks.
//
// Source and targets are locked together. So the message is always in at least one of them, and a
// consumer of the target finds it settled in the source.
func (w *Worker) moveDead(d *deadLetter) {
	q := d.q
	defer d.releaseBlob()
	mustArrive := d.config.AtLeastOnce && d.MustArrive() && d.Reason != queue.QueueExpired
	targets, reply, it := w.deadLetter(d)
	if q.def.Delaying && len(targets) == 0 && !d.unreadable {
		mustArrive = false // dropped if it is unroutable, like any other publish
	}
	routed, parking := it, ""
	if !mustArrive && reply == nil && !d.unreadable {
		parking = d.parkingOf()
	}
	parked := parking != "" && len(targets) == 0
	if parked {
		targets, it = w.park(d, parking, d.parkingReason())
	}
	if d.unreadable && !d.refused {
		q.mu.Lock()
		if !q.deleted {
			w.keepUnreadable(d, mustArrive)
		}
		q.mu.Unlock()
		return
	}
	if parked {
		w.lockParking(q, targets)
	} else {
		w.lockWith(q, targets)
	}
	taken := reply != nil || len(d.arrived) > 0 || anyTakes(targets, it)
	if parking != "" && !parked && !taken {
		unlockAll(w.locked)
		targets, it = w.park(d, parking, parkedRefused)
		w.lockParking(q, targets)
		taken = anyTakes(targets, it)
	}
	missing := false
	// A reply address takes every message, so it is enough as the only target.
	if mustArrive && !q.deleted && (len(targets) > 0 || reply == nil) {
		targets, missing = split(d, targets, it)
	} else if !parked {
		targets = slices.DeleteFunc(targets, d.hasReached) // a policy may have changed the strategy since the last attempt
	}
	if taken && !missing && it != nil && !slices.Contains(targets, q) { // in q itself, it would wait for its own key
		d.holdKey(it)
	}
	if len(targets) > 0 {
		var moved *deadLetter // set if the log group of the publish also settles it in its source
		if !d.refused && !q.deleted && !missing && d.Entry.Flags&queue.Persistent != 0 {
			moved = d
		}
		w.enqueueLocked(targets, it, moved, nil)
	}
	if !missing && reply != nil { // only with the last attempt, so that the reply is sent once
		reply(it)
	}
	if !missing && !taken && !q.deleted {
		d.countDropped()
	}
	w.settleDead(d, targets, missing)
	unlockAll(w.locked)
	if routed != nil && !missing {
		w.remember(q.vh, routed)
	}
}

// keepUnreadable leaves a dead letter that cannot be read in its queue. It no longer counts as moving, because others
// wait when too many are. Called with the queue's lock held.
func (w *Worker) keepUnreadable(d *deadLetter, mustArrive bool) {
	q := d.q
	if mustArrive {
		w.postpone(d, nil)
		return
	}
	q.m.KeepDead(d.Seq)
	if d.Reason == queue.QueueExpired && q.m.ReadyCount() == 0 { // else the others come first
		w.keepExpired(q)
	} else {
		w.applyOutput(q)
	}
}

// lockWith locks a dead letter's source and its targets.
func (w *Worker) lockWith(source *Queue, targets []*Queue) {
	w.locked = append(append(w.locked[:0], targets...), source)
	Sort(w.locked)
	w.locked = slices.Compact(w.locked)
	lockAll(w.locked)
}

// settleDead ends a dead letter in its source, or postpones it if some targets are missing. targets have
// got it now. Called with the source's lock held.
func (w *Worker) settleDead(d *deadLetter, targets []*Queue, missing bool) {
	q := d.q
	if d.sent && !missing {
		w.rt.countDead(d)
	}
	switch {
	case d.refused:
		w.rel.Drop(store.Ref(d.Entry.Ref))
	case q.deleted:
	case missing:
		w.postpone(d, targets)
	default:
		d.end(w)
		w.applyOutput(q)
	}
}

// split is for a dead letter that has to reach all its targets. It returns those that can take it
// now, without those that already have it. missing reports whether other targets still lack it
// after that, or there are no targets at all. Called with all of the queues locked.
func split(d *deadLetter, targets []*Queue, it *Publish) (now []*Queue, missing bool) {
	missing = len(targets) == 0
	for _, t := range targets {
		switch {
		case d.hasReached(t):
		case t.deleted || t.refuses(it):
			missing = true
		default:
			now = append(now, t)
		}
	}
	return now, missing
}

// hasReached reports whether a queue has got the dead letter in an earlier attempt.
func (d *deadLetter) hasReached(q *Queue) bool {
	return slices.ContainsFunc(d.arrived, func(t queue.Target) bool { return t.ID == q.id })
}

// postpone leaves a dead letter in its queue for another attempt. arrived are the targets that have got
// it in this one. Called with q.mu held.
func (w *Worker) postpone(d *deadLetter, arrived []*Queue) {
	q := d.q
	if q.m.PostponedCount() == 0 {
		w.rt.Logger.Warn("dead letters stay in their queue, because there is no target queue, or it is full",
			"queue", q.def.Name, "vhost", q.vh.Name(), "exchange", d.config.DLX, "reason", d.Reason.String())
	}
	for _, t := range arrived { // behind their publish in the log, so a crash can cause a copy but no loss
		q.m.NoteArrival(&d.Dead, queue.Target{ID: t.id, Durable: t.def.Durable}, &w.out)
	}
	q.m.Postpone(w.now, d.Seq)
	w.applyOutput(q)
}

// deadLetter rewrites the record, with x-death, and routes it, except to queues where that would
// close a cycle.
func (w *Worker) deadLetter(d *deadLetter) ([]*Queue, func(*Publish), *Publish) {
	q, cfg := d.q, d.config
	if q.def.Delaying {
		return w.releaseDelayed(d)
	}
	if !cfg.HasDLX || d.Reason == queue.QueueExpired {
		return nil, nil, nil
	}
	rec, ok := w.copyRecord(q, d)
	if !ok {
		return nil, nil, nil
	}
	dead, err := rec.DeadLetter(nil, message.Death{
		Queue: q.def.Name, Reason: d.Reason.String(),
		TimeSeconds: uint64(w.rt.Clock.Now().Unix()),
		DLX:         cfg.DLX, Key: cfg.DLRoutingKey, HasKey: cfg.HasDLRoutingKey,
		Known: d.Entry.Flags&store.FlagDead != 0, OneKey: d.Entry.Flags&store.FlagOneKey != 0,
	})
	if err != nil {
		w.rt.Logger.Error("dead letter dropped: its properties cannot be read", "queue", q.def.Name, "error", err)
		return nil, nil, nil
	}
	targets, reply := w.routeDead(q, &dead, cfg.DLX)
	if len(targets) > 0 || reply != nil {
		d.sent = true
	} else if len(w.Route.Remember) == 0 {
		return nil, nil, nil
	}
	it := &Publish{
		Rec: dead.Record, BodyBytes: d.Entry.BodyBytes, TTLMillis: -1, Blob: d.blob,
		Flags: store.FlagDead | d.Entry.Flags&(store.FlagOneKey|queue.Pinned),
	}
	if cfg.HasDLRoutingKey {
		it.Flags |= store.FlagOneKey
	}
	if props, err := amqp.ScanProps(dead.Record.Props()); err == nil {
		it.delayFor(targets, &props)
		it.Priority, it.HasPriority = props.Priority()
		if props.DeliveryMode() == 2 { // the entry loses this flag in a queue that is not durable
			it.Flags |= queue.Persistent
		}
	}
	return targets, reply, it
}

func (d *deadLetter) releaseBlob() {
	if d.blob != nil {
		d.blob.Release()
	}
}

// copyRecord copies a dead letter's record out of the store. While the dead letter is on its way,
// its source may be deleted, together with the reference that keeps the record.
func (w *Worker) copyRecord(q *Queue, d *deadLetter) (message.Record, bool) {
	for {
		q.mu.Lock()
		if q.deleted && !d.refused {
			q.mu.Unlock()
			return nil, false
		}
		rec, ok := w.rt.Record(store.Ref(d.Entry.Ref))
		if ok {
			rec = append(message.Record(nil), rec...)
			if r := store.Ref(d.Entry.Ref); r.Large() && d.blob == nil {
				if d.blob = w.rt.Log.Blob(r); d.blob == nil {
					d.unreadable = true // Disk.Load would say so, too
					q.mu.Unlock()
					return nil, false
				}
				d.blob.Retain()
			}
			q.mu.Unlock()
			return rec, true
		}
		q.mu.Unlock()
		goOn := w.waits()
		w.rt.Log.Commit(false) // the confirms of this batch do not need the dead letter
		err := w.rt.loadRecord(store.Ref(d.Entry.Ref))
		goOn()
		if err != nil && !vfs.IsNoDescriptor(err) {
			w.rt.Logger.Error("a dead letter cannot be read, and stays in its queue", "queue", q.def.Name, "error", err)
			d.unreadable = true
			return nil, false
		}
	}
}

// routeDead finds the targets of a dead letter.
func (w *Worker) routeDead(q *Queue, dead *message.Dead, dlx string) (targets []*Queue, reply func(*Publish)) {
	props, err := amqp.ScanProps(dead.Record.Props())
	targets, reply = q.vh.RouteDead(w, dlx, dead.Keys, props)
	if err != nil {
		return nil, reply
	}
	return slices.DeleteFunc(targets, func(t *Queue) bool { return dead.Cycle(t.def.Name) }), reply
}
