package queues

import (
	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/queue"
	"github.com/warrenmq/warren/internal/core/topology"
	"github.com/warrenmq/warren/internal/engine/policy"
)

// What is parked stays parked. A queue is a parking queue from the moment at which the broker parks a message in it, until its
// policies change while it is empty. That does not depend on who names it, because the queue or the policy that did may be
// gone long before somebody looks at the messages. Meanwhile only its arguments, and policies for its very name, apply.

// The limits of a parking queue that the broker makes because nobody has declared it. Beyond them it drops
// its oldest messages, which are counted.
const (
	ParkingMessages = 100_000
	ParkingBytes    = 1 << 30
)

// Parks reports whether the queue is a parking queue.
func (q *Queue) Parks() bool { return q.parks.Load() }

// InEffect returns the policies that apply to the queue if p are those that match it.
func (q *Queue) InEffect(p policy.Applied) policy.Applied {
	if q.Parks() {
		return p.ForParking()
	}
	return p
}

// beginParking makes the queue a parking queue. Called with q.mu held.
func (q *Queue) beginParking(w *Worker) {
	if q.deleted || q.Parks() {
		return
	}
	q.noteParks(w, true)
	if before := q.config; *q.configure() != *before {
		q.contents.Reconfigured(w)
	}
}

// noteParks logs whether the queue is a parking queue. Called with q.mu held.
func (q *Queue) noteParks(w *Worker, parks bool) {
	q.parks.Store(parks)
	if q.m != nil {
		q.m.NoteParks(parks, &w.out)
		w.logFacts(q)
	}
}

// restoreParks is the machine's ParksRestored.
func (q *Queue) restoreParks(parks bool) {
	q.parks.Store(parks)
	q.m.RestoreSettings(q.configure().Settings)
}

// isEmpty reports whether a queue with a machine has no messages. Called with q.mu held.
func (q *Queue) isEmpty() bool {
	return q.m != nil && q.m.ReadyCount()+q.m.UnackedCount()+q.m.MovingCount()+q.m.DelayedCount() == 0
}

// keepParked completes the configuration of a parking queue. p are the policies that match it.
func (q *Queue) keepParked(c *topology.QueueConfig, p policy.Applied) {
	user, operator := p.Definitions()
	if c.ParkingQueue == "" { // this key only saves messages
		c.ParkingQueue = q.def.EffectiveConfig(user, operator).ParkingQueue
		c.KeepsDropped = c.ParkingQueue != ""
	}
	namedUser, namedOperator := p.ForParking().Definitions()
	if _, set := topology.EffectiveArgs(c.Type, q.def.ArgsInEffect(), namedUser, namedOperator).Get("x-delivery-limit"); !set && c.Type == topology.Quorum {
		c.DeliveryLimit = topology.None
	}
	if namedOperator != nil || c.Type == topology.Stream {
		return
	}
	// Any client can make its queue a parking queue. So an operator's length limits still bound it, but by refusing.
	bound := func(own *int64, key string, least int64) {
		v, _ := operator.Get(key)
		limit, set := amqp.Int(v)
		if most := max(limit, least); set && (*own < 0 || *own > most) {
			*own, c.Overflow, c.KeepsSurplus = most, queue.RejectPublish, true
		}
	}
	bound(&c.MaxLength, "max-length", ParkingMessages)
	bound(&c.MaxLengthBytes, "max-length-bytes", ParkingBytes)
}

// findParkingQueues is part of a start. The log does not say which streams are parking queues, and a version before may have
// parked messages. So a queue with messages also is one if another names it, or if the broker has made it for that.
func (w *Worker) findParkingQueues(all []*Queue) {
	type place struct {
		vh   VHost
		name string
	}
	named := make(map[place]bool)
	for _, q := range all {
		named[place{q.vh, q.config.ParkingQueue}] = true
	}
	for _, q := range all {
		own := &q.def.Config
		made := q.def.User == "" && own.MaxLength == ParkingMessages && own.MaxLengthBytes == ParkingBytes
		q.mu.Lock()
		if (made || named[place{q.vh, q.def.Name}]) && !q.isEmpty() {
			q.beginParking(w)
		}
		q.mu.Unlock()
	}
}
