package engine

import (
	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/topology"
	"github.com/warrenmq/warren/internal/engine/queues"
	"github.com/warrenmq/warren/internal/storage/store"
)

// dedupValues returns the values by which exchanges on a message's way remove duplicates; see queues.Duplicates. A transaction
// cannot have any, because a value is remembered in the same step in which its message is stored.
func (p *Publisher) dedupValues(it *queues.Publish, r *route) ([]queues.Sighting, *amqp.Error) {
	values := queues.Sightings(r.dedup, it.Rec.Props(), p.c.e.rt.Now())
	switch {
	case p.tx == nil:
		return values, nil
	case len(values) == 0 || it.Again():
		return nil, nil
	}
	return nil, amqp.ChannelError(amqp.PreconditionFailed,
		"a transaction cannot publish to exchange '%s' in vhost '%s', which removes duplicates: use publisher confirms", r.dedup[0].X.Name, p.c.vh.name)
}

// enqueueOnce puts a message into its queues at once, and not with the others of its batch. If exchanges know it
// already, it is routed again without them.
func (p *Publisher) enqueueOnce(it *queues.Publish, r *route, values []queues.Sighting) {
	c, w := p.c, &p.c.Worker
	c.counters.through(r.counts, len(r.queues))
	c.flushPublishes(true) // what was published before comes first
	c.waitRoom()
	if p.confirming.Load() {
		it.Seq = p.confirms.Last() + 1 // it gets this number at the end, so that no flush on the way confirms it
	}
	var stop []*topology.Exchange
	for again := false; r.err == nil; values = queues.Sightings(r.dedup, it.Rec.Props(), w.Now()) { // else the exchange has just been deleted
		try := *it // another route may treat it differently
		now, later := p.delay(&try, r)
		w.Begin()
		known, arrived, pos := c.vh.duplicates.Enqueue(w, now.queues, &try, values)
		c.batch.delayed = max(c.batch.delayed, pos)
		w.Finish()
		if arrived {
			c.counters.routed += uint64(len(now.queues))
			if len(later) > 0 {
				c.enqueueLater(later, &try, r.delayMillis)
			}
		}
		it.Include(&try)
		if arrived || len(known) == 0 && (again || len(r.queues)+len(r.delayed) == 0) {
			break
		}
		again = len(known) == 0 // its queues have just been deleted
		stop = append(stop, known...)
		r = p.routeAnew(w, it, stop...)
	}
	p.number()
	p.answer(it)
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
