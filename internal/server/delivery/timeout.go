package delivery

import (
	"maps"
	"slices"
	"time"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/queue"
	"github.com/warrenmq/warren/internal/engine/queues"
)

// A delivery that the client does not settle in time goes back to its queue, and its consumer is
// cancelled. The client may still settle the delivery later, without any effect. Until then, its entry
// in Group.unacked has no source (From), and it counts against the channel's prefetch limit.

// TimeOut implements engine.Connection.
func (c *Session) TimeOut(w *queues.Worker, now queue.Time) (next queue.Time) {
	if c.ReaderHeld() {
		return now // the client may have settled them, but is not read
	}
	c.Out.Lock()
	channels := slices.Collect(maps.Values(c.groups))
	c.Out.Unlock()
	next = queue.Never
	for _, g := range channels {
		next = min(next, g.timeOut(w, now))
	}
	return next
}

// overdue is what a channel has not settled in time.
type overdue struct {
	deliveries []queues.Out
	consumers  []*Subscription // those that are cancelled because of it
	// close: the client does not learn of it in any other way than by the end of the channel.
	close   bool
	allowed queue.Time // the time that the first delivery had
}

func (g *Group) timeOut(w *queues.Worker, now queue.Time) (next queue.Time) {
	late, next := g.takeOverdue(now)
	if len(late.deliveries) == 0 {
		return next
	}
	g.session.CountTimedOut(len(late.deliveries))
	w.Begin()
	for _, c := range late.consumers { // they go first, so that they do not get the messages again
		c.src.Queue.Unsubscribe(w, &c.qc)
	}
	w.Settle(late.deliveries, queues.Requeue)
	w.Finish()
	if len(late.consumers) > 0 { // they may have got more before they were off their queues
		next = min(next, now+late.allowed)
	}
	g.session.logger.Info("a client has not acknowledged its messages in time, so they are back in their queues", "connection", g.session.name,
		"channel", g.number, "messages", len(late.deliveries), "timeout", time.Duration(late.allowed))
	why := amqp.ChannelError(amqp.PreconditionFailed, "delivery acknowledgement on channel %d timed out. "+
		"Timeout value used: %d ms. This timeout value can be configured, see consumers doc guide to learn more",
		g.number, time.Duration(late.allowed).Milliseconds())
	if late.close {
		g.owner.TimedOut(why)
	} else {
		g.session.Out.Lock()
		for _, c := range late.consumers {
			c.tellCancelled(why)
		}
		g.session.Out.Unlock()
	}
	w.Begin()
	for _, c := range late.consumers {
		c.src.Queue.DeleteIfUnused(w)
	}
	w.Finish()
	return next
}

// takeOverdue takes the deliveries that are overdue, and the consumers that had them. next is when more
// may be.
func (g *Group) takeOverdue(now queue.Time) (late overdue, next queue.Time) {
	o := g.session.Out
	o.Lock()
	defer o.Unlock()
	next = queue.Never
	if g.closed {
		return late, next
	}
	g.unacked.Each(func(d *queues.Out) bool {
		if d.From == nil {
			return true
		}
		allowed := d.From.TimeToSettle()
		if allowed == queues.Untimed {
			return true
		}
		if due := d.At + allowed; due > now {
			next = min(next, due)
			return true
		}
		if len(late.deliveries) == 0 {
			late.allowed = allowed
		}
		late.deliveries = append(late.deliveries, *d)
		g.blame(&late, d.From)
		d.From = nil
		return true
	})
	g.late += len(late.deliveries)
	return late, min(next, g.nextDue(now))
}

// blame finds out how the client will learn that a delivery from this source was late. Called with the
// write queue's lock held.
func (g *Group) blame(late *overdue, from *queues.Source) {
	if from.Consumer == nil {
		late.close = true
		return
	}
	c := from.Consumer.Gate.(*Subscription)
	switch there := g.consumers[c.tag] == c; {
	case there:
		c.timedOut = true
		g.forget(c)
		late.consumers = append(late.consumers, c)
		late.close = late.close || !g.session.info.CancelNotify
	case !c.timedOut:
		late.close = true
	}
}

// nextDue is the earliest time at which a delivery can be overdue that is sent from now on. Called with
// the write queue's lock held.
func (g *Group) nextDue(now queue.Time) queue.Time {
	shortest := queues.Untimed
	for _, c := range g.consumers {
		if !c.qc.NoAck {
			shortest = min(shortest, c.src.TimeToSettle())
		}
	}
	for _, s := range g.gets {
		shortest = min(shortest, s.TimeToSettle())
	}
	if shortest == queues.Untimed {
		return queue.Never
	}
	return now + shortest
}

// withoutLate removes from a list of settled deliveries those that are back in their queues already. Called
// with the write queue's lock held.
func (g *Group) withoutLate(list []queues.Out) []queues.Out {
	if g.late == 0 {
		return list
	}
	all := len(list)
	list = slices.DeleteFunc(list, func(d queues.Out) bool { return d.From == nil })
	n := all - len(list)
	g.late -= n
	g.held.Add(-int32(n))
	return list
}
