package queues

import (
	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/queue"
	"github.com/warrenmq/warren/internal/core/topology"
	"github.com/warrenmq/warren/internal/engine/policy"
	"github.com/warrenmq/warren/internal/storage/store"
)

// Reconfigure applies a change of policies to the queue. New settings take effect at once: messages
// over a new limit are dropped, and timers are set. Changes are applied one after the other.
func (q *Queue) Reconfigure(w *Worker, since *policy.Since) {
	p := since.ToQueue(q.def, q.policies) // without the lock: nobody else writes q.policies, and matching may take a while
	if p == q.policies {
		return
	}
	if q.usePolicies(w, p) {
		q.readBacklog(w)
	}
}

// usePolicies is the part of Reconfigure that needs the lock. It reports whether new messages go to other subqueues now.
func (q *Queue) usePolicies(w *Worker, p policy.Applied) (newLayout bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.deleted {
		return false
	}
	if q.Parks() && q.isEmpty() {
		q.noteParks(w, false)
	}
	before := q.config
	c := q.apply(p)
	if c.ExpiresMs != before.ExpiresMs {
		q.contents.Touch(w.now) // nobody could have known that the time before counts
	}
	if *c != *before {
		q.contents.Reconfigured(w)
	}
	return c.Layout != before.Layout
}

// RestorePolicies is Reconfigure during recovery. It changes nothing about messages.
func (q *Queue) RestorePolicies(since *policy.Since) {
	c := q.apply(since.ToQueue(q.def, q.policies))
	if q.m != nil {
		q.m.RestoreSettings(c.Settings)
	}
}

// DropSurplus completes what a crash may have interrupted: a policy was in the log already, but not
// all the messages over its limit had been dropped. A limit from the queue's own arguments drops
// nothing here. Messages that consumers had are ready again after a restart, and with them the
// queue may be over that limit.
func (q *Queue) DropSurplus(w *Worker) {
	q.mu.Lock()
	defer q.mu.Unlock()
	own := q.def.Config
	byPolicy := q.config.MaxLength != own.MaxLength || q.config.MaxLengthBytes != own.MaxLengthBytes
	if !q.deleted && byPolicy && q.config.Overflow == queue.DropHead {
		q.contents.Reconfigured(w)
	}
}

// apply makes the queue use these policies, and returns the configuration that is now in effect. It
// does not tell the machine. Called with q.mu held, or before other goroutines can see q.
func (q *Queue) apply(p policy.Applied) *topology.QueueConfig {
	q.policies = p
	q.warnWithheld(p)
	return q.configure()
}

// configure is apply for the policies that the queue has.
func (q *Queue) configure() *topology.QueueConfig {
	c := q.effective(q.policies)
	q.config = &c
	q.deduplicates.Store(c.Deduplicates)
	q.logsDeliveries = q.def.Durable && q.config.DeliveryLimit >= 0
	q.timeToSettle.Store(int64(q.rt.timeToSettle(&c)))
	return q.config
}

// effective returns the configuration that applies with these policies.
func (q *Queue) effective(p policy.Applied) topology.QueueConfig {
	c := q.def.EffectiveConfig(q.InEffect(p).Definitions())
	if q.Parks() {
		q.keepParked(&c, p)
	}
	if q.def.Durable && q.rt.Log.Keeps() && q.rt.logFormat < store.FormatWithSubqueues {
		c.UseSubqueuesOf(&q.def.Config) // the version before must be able to read the log
		c.HoldKeysBy = ""
	}
	c.Ranked = c.Type == topology.Quorum && q.def.Config.SubqueueHeader() == "" && (!q.def.Durable || !q.rt.Log.Keeps() || q.rt.logFormat >= store.FormatWithSubqueues)
	if q.def.Config.SubqueueHeader() == "" && c.SubqueueHeader() != "" {
		c.Layout = c.FairBy + "\x00" + c.Key
	}
	if c.ParkingQueue == q.def.Name { // a parking queue drops what it has no room for
		c.ParkingQueue, c.KeepsDropped = "", false
	}
	return c
}

// CheckFormat returns a 406 for a new queue that could not do what its arguments say, because the version before must be able
// to read the data directory.
func (rt *Runtime) CheckFormat(r *topology.DeclareQueue) *amqp.Error {
	_, keyed := r.Args.Get("x-key")
	onDead, _ := r.Args.Get("x-key-on-dead")
	if !keyed || onDead != "hold" || !r.Durable || r.Exclusive || !rt.Log.Keeps() || rt.logFormat >= store.FormatWithSubqueues {
		return nil
	}
	return amqp.ChannelError(amqp.PreconditionFailed,
		"durable queues cannot have x-key-on-dead 'hold' in a data directory of this format: stop the broker and run 'warren upgrade-format'")
}

// Preview computes which messages the queue would lose if these policies matched it.
func (q *Queue) Preview(effect *policy.QueueEffect, p policy.Applied) {
	c := q.effective(p)
	q.mu.Lock()
	defer q.mu.Unlock()
	if s, ok := q.contents.(interface {
		Surplus(*topology.QueueConfig) (int, int64)
	}); ok && !q.deleted { // a stream
		effect.Dropped, effect.DroppedBytes = s.Surplus(&c)
		return
	}
	if q.deleted || c == *q.config || q.m == nil {
		return
	}
	effect.Dropped, effect.DroppedBytes = q.m.Surplus(c.Settings)
	if effect.Expires = q.m.IdleWith(c.Settings, q.rt.Now()); effect.Expires {
		effect.Lost = q.m.ReadyCount() + q.m.UnackedCount() - effect.Dropped
	}
	effect.DeadLettered = effect.Dropped > 0 && (c.HasDLX || c.KeepsDropped)
}
