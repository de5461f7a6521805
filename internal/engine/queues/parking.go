package queues

import (
	"time"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/message"
	"github.com/warrenmq/warren/internal/core/queue"
	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/core/topology"
	"github.com/warrenmq/warren/internal/storage/store"
)

// A queue can have a parking queue (x-parking-queue, by argument or policy). It gets the messages that
// would otherwise be dropped in silence. They move like dead letters, so a message is always in at least
// one of the two queues.

// The reasons in the header x-parked-reason.
const (
	parkedNoDLX      = "no-dead-letter-exchange"
	parkedUnroutable = "unroutable" // no queue gets it from the dead-letter exchange
	parkedRefused    = "queue-full" // all queues behind the dead-letter exchange refuse it
	parkedExpired    = "queue-expired"
)

// parkingOf returns the parking queue for a dead letter that nobody else takes, "" if there is none.
func (d *deadLetter) parkingOf() string {
	switch {
	case d.refused:
		return "" // it is not lost in silence: its publisher got a nack
	case len(d.arrived) > 0 && d.Reason != queue.QueueExpired:
		return "" // a queue has it
	case d.q.def.Delaying:
		return d.q.vh.ParkingOf(d.q.def.Delays)
	}
	return d.config.ParkingQueue
}

// parkingReason says why nobody else takes a dead letter.
func (d *deadLetter) parkingReason() string {
	switch {
	case d.Reason == queue.QueueExpired:
		return parkedExpired
	case !d.config.HasDLX:
		return parkedNoDLX
	}
	return parkedUnroutable
}

// park returns the parking queue and the message for it. Both are nil if the message cannot be parked: a
// message that circles between parking queues is dropped. Called without locks.
func (w *Worker) park(d *deadLetter, name, why string) ([]*Queue, *Publish) {
	to := d.q.vh.ParkingQueue(name)
	if to == nil {
		return nil, nil
	}
	rec, ok := w.copyRecord(d.q, d)
	if !ok {
		return nil, nil
	}
	if d.q.def.Delaying {
		var err error
		if rec, err = rec.Released(); err != nil {
			return nil, nil
		}
	}
	dead, err := rec.DeadLetter(nil, message.Death{
		Queue: d.q.def.Name, Reason: d.Reason.String(), TimeSeconds: uint64(w.rt.Clock.Now().Unix()), Key: name, HasKey: true, Parked: why,
		Known: d.Entry.Flags&store.FlagDead != 0, OneKey: d.Entry.Flags&store.FlagOneKey != 0,
	})
	if err != nil || dead.Cycle(name) {
		return nil, nil
	}
	it := &Publish{Rec: dead.Record, BodyBytes: d.Entry.BodyBytes, TTLMillis: -1, Blob: d.blob,
		Flags: store.FlagDead | store.FlagOneKey | d.Entry.Flags&(queue.Pinned|queue.Persistent)}
	if props, err := amqp.ScanProps(dead.Record.Props()); err == nil {
		it.Priority, it.HasPriority = props.Priority()
		if props.DeliveryMode() == 2 { // the entry loses this flag in a queue that is not durable
			it.Flags |= queue.Persistent
		}
	}
	w.rt.parked[d.Reason].Add(1)
	return []*Queue{to}, it
}

// lockParking is lockWith for what park has returned.
func (w *Worker) lockParking(source *Queue, parking []*Queue) {
	w.lockWith(source, parking)
	for _, q := range parking {
		q.beginParking(w)
	}
}

// anyTakes reports whether one of the queues takes a message. Called with the queues locked.
func anyTakes(queues []*Queue, it *Publish) bool {
	for _, q := range queues {
		if !q.deleted && !q.refuses(it) {
			return true
		}
	}
	return false
}

// emptied parks the messages of an expired queue, some at a time. It returns true when the queue can be
// deleted. Called by the queue's timer, which calls it again.
func (q consumed) emptied(w *Worker) bool {
	if q.config.ParkingQueue == "" {
		return true
	}
	if q.m.Evict(&w.out) {
		w.applyOutput(q.Queue)
		return false
	}
	if q.m.MovingCount() == 0 && q.m.UnackedCount() == 0 {
		w.applyOutput(q.Queue) // Evict may have released keys
		return true
	}
	if q.m.MovingCount() > 0 {
		q.m.ExpireAt(w.now + movedSoon)
		w.applyOutput(q.Queue)
	} else { // they are in pages that could not be read
		q.m.SeekLost()
		w.keepExpired(q.Queue)
	}
	return false
}

// movedSoon is how long an expired queue waits for its last messages, which another goroutine is parking. It is short,
// because this is common: the next timer fires while the one before waits for the disk.
const movedSoon = queue.Time(10 * time.Millisecond)

// readAgain is how long an expired queue waits before it tries again to read its last messages.
const readAgain = queue.Time(10 * time.Minute)

// keepExpired keeps an expired queue for a while, because its last messages can be neither read nor parked. Called with q.mu
// held.
func (w *Worker) keepExpired(q *Queue) {
	if q.m.Idle(w.now) { // not yet kept because of another message
		w.rt.Logger.Error("an expired queue stays, because some of its messages cannot be read and parked; to give them up, delete the queue",
			"queue", q.def.Name, "vhost", q.vh.Name())
	}
	q.m.ExpireAt(w.now + readAgain)
	w.applyOutput(q)
}

// countDropped counts a dead letter that no queue has taken. Called with the source's lock held.
func (d *deadLetter) countDropped() {
	if d.q.def.Delaying {
		d.q.vh.Count(status.AMQP091, topology.Classic, &status.Counts{status.DropUnroutable: 1})
	} else if !d.refused {
		d.q.m.CountDropped()
	}
}
