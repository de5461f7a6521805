package engine

import (
	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/topology"
	"github.com/warrenmq/warren/internal/engine/queues"
	"github.com/warrenmq/warren/internal/storage/store"
)

// publishOnce publishes a message that exchanges on its way may know already; see queues.Duplicates. It
// returns false, and does nothing, if the message has no value for them. The message goes into its
// queues at once, and not with the others of its batch.
func (p *Publisher) publishOnce(it *queues.Publish, r *route) (done bool, err *amqp.Error) {
	c := p.c
	now := c.e.rt.Now()
	list := queues.Sightings(r.dedup, it.Rec.Props(), now)
	if len(list) == 0 {
		return false, nil
	}
	if p.upload != nil {
		if err := p.finishUpload(it, true); err != nil {
			return true, p.refuseUpload(err)
		}
	}
	if r.traced {
		p.trace(it, r)
	}
	c.flushPublishes(true) // what was published before comes first
	c.waitRoom()
	if p.confirming.Load() {
		it.Seq = p.confirms.Last() + 1 // it gets this number at the end, so that no flush on the way confirms it
	}
	var stop []*topology.Exchange
	for again := false; r.err == nil; list = queues.Sightings(r.dedup, it.Rec.Props(), now) { // else the exchange has just been deleted
		known, arrived := p.enqueueOnce(it, r, list)
		if arrived || len(known) == 0 && (again || len(r.queues)+len(r.delayed) == 0) {
			break
		}
		again = len(known) == 0 // its queues have just been deleted
		stop = append(stop, known...)
		r = p.routeAnew(&c.Worker, it, stop...)
	}
	if it.Seq > 0 {
		p.confirms.Next()
		p.joinBatch()
	}
	p.answer(it)
	return true, nil
}

// enqueueOnce puts a message into its queues, unless exchanges know it already, which it returns then.
func (p *Publisher) enqueueOnce(of *queues.Publish, r *route, list []queues.Sighting) (known []*topology.Exchange, arrived bool) {
	c, w := p.c, &p.c.Worker
	it := *of // another route may treat it differently
	r, later := p.routeToWait(&it, r)
	if r.keepAll {
		it.Keep()
	}
	w.Begin()
	known, arrived, pos := c.vh.duplicates.Enqueue(w, r.queues, &it, list)
	c.batch.delayed = max(c.batch.delayed, pos)
	w.Finish()
	if arrived {
		c.counters.routed += uint64(len(r.queues))
		if len(later) > 0 {
			c.delayCopies(later, &it, r.delayMillis)
		}
	}
	of.Include(&it)
	return known, arrived
}

// Seen implements durable.Restoration.
func (k *kept) Seen(def *store.Definition) {
	vh := k.vhosts[def.VHost]
	if vh == nil {
		return
	}
	x := vh.top.Exchange(def.Name)
	if x != nil && x.Dedup() == nil {
		vh.applyTo(x) // its declaration came after the last change of policies
	}
	vh.duplicates.Restore(&k.rt.Alarm.Budget, x, def, k.rt.Now())
}

// Duplicates returns how many values an exchange remembers, and how many duplicates it has removed
// since the start. ok is false if it removes none.
func (e *Engine) Duplicates(vhost string, x *topology.Exchange) (values int, removed uint64, ok bool) {
	vh := e.vhost(vhost)
	if vh == nil {
		return 0, 0, false
	}
	vh.mu.RLock()
	defer vh.mu.RUnlock()
	values, removed = vh.duplicates.Count(x)
	return values, removed, x.Dedup() != nil
}
