package channel

import (
	"maps"
	"slices"
	"time"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/queue"
	"github.com/warrenmq/warren/internal/core/wire"
	"github.com/warrenmq/warren/internal/engine/queues"
)

// A delivery that the client does not settle in time goes back to its queue, and its consumer is
// cancelled. The client may still settle the delivery later, without any effect. Until then, its entry
// in Channel.unacked has no source (From), and it counts against the channel's prefetch limit.

// TimeOut implements engine.Connection.
func (c *Conn) TimeOut(w *queues.Worker, now queue.Time) (next queue.Time) {
	if c.ReaderHeld() {
		return now // the client may have settled them, but is not read
	}
	c.Out.mu.Lock()
	channels := slices.Collect(maps.Values(c.channels))
	c.Out.mu.Unlock()
	next = queue.Never
	for _, ch := range channels {
		next = min(next, ch.timeOut(w, now))
	}
	return next
}

// overdue is what a channel has not settled in time.
type overdue struct {
	deliveries []queues.Out
	consumers  []*Consumer // those that are cancelled because of it
	// close: the client does not learn of it in any other way than by the end of the channel.
	close   bool
	allowed queue.Time // the time that the first delivery had
}

func (ch *Channel) timeOut(w *queues.Worker, now queue.Time) (next queue.Time) {
	late, next := ch.takeOverdue(now)
	if len(late.deliveries) == 0 {
		return next
	}
	ch.conn.CountTimedOut(len(late.deliveries))
	w.Begin()
	for _, c := range late.consumers { // they go first, so that they do not get the messages again
		c.src.Queue.Unsubscribe(w, &c.qc)
	}
	w.Settle(late.deliveries, queues.Requeue)
	w.Finish()
	if len(late.consumers) > 0 { // they may have got more before they were off their queues
		next = min(next, now+late.allowed)
	}
	ch.conn.logger.Info("a client has not acknowledged its messages in time, so they are back in their queues", "connection", ch.conn.name,
		"channel", ch.target.Channel, "messages", len(late.deliveries), "timeout", time.Duration(late.allowed))
	if late.close && ch.conn.info.CloseChannel != nil {
		ch.conn.info.CloseChannel(ch, amqp.ChannelError(amqp.PreconditionFailed, "delivery acknowledgement on channel %d timed out. "+
			"Timeout value used: %d ms. This timeout value can be configured, see consumers doc guide to learn more",
			ch.target.Channel, time.Duration(late.allowed).Milliseconds()))
	}
	o := ch.conn.Out
	o.mu.Lock()
	for _, c := range late.consumers {
		if !ch.closed && !late.close {
			o.sendLocked(ch.target.Channel, &wire.BasicCancel{ConsumerTag: c.tag, NoWait: true})
		}
	}
	o.mu.Unlock()
	w.Begin()
	for _, c := range late.consumers {
		c.src.Queue.DeleteIfUnused(w)
	}
	w.Finish()
	return next
}

// takeOverdue takes the deliveries that are overdue, and the consumers that had them. next is when more
// may be.
func (ch *Channel) takeOverdue(now queue.Time) (late overdue, next queue.Time) {
	o := ch.conn.Out
	o.mu.Lock()
	defer o.mu.Unlock()
	next = queue.Never
	if ch.closed {
		return late, next
	}
	ch.unacked.Each(func(d *queues.Out) bool {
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
		ch.blame(&late, d.From)
		d.From = nil
		return true
	})
	ch.late += len(late.deliveries)
	return late, min(next, ch.nextDue(now))
}

// blame finds out how the client will learn that a delivery from this source was late. Called with the
// write queue's lock held.
func (ch *Channel) blame(late *overdue, from *queues.Source) {
	if from.Consumer == nil {
		late.close = true
		return
	}
	c := from.Consumer.Gate.(*Consumer)
	switch there := ch.consumers[c.tag] == c; {
	case there:
		c.timedOut = true
		ch.forget(c)
		late.consumers = append(late.consumers, c)
		late.close = late.close || !ch.conn.info.CancelNotify
	case !c.timedOut:
		late.close = true
	}
}

// nextDue is the earliest time at which a delivery can be overdue that is sent from now on. Called with
// the write queue's lock held.
func (ch *Channel) nextDue(now queue.Time) queue.Time {
	shortest := queues.Untimed
	for _, c := range ch.consumers {
		if !c.qc.NoAck {
			shortest = min(shortest, c.src.TimeToSettle())
		}
	}
	for _, s := range ch.gets {
		shortest = min(shortest, s.TimeToSettle())
	}
	if shortest == queues.Untimed {
		return queue.Never
	}
	return now + shortest
}

// withoutLate removes from a list of settled deliveries those that are back in their queues already. Called
// with the write queue's lock held.
func (ch *Channel) withoutLate(list []queues.Out) []queues.Out {
	if ch.late == 0 {
		return list
	}
	all := len(list)
	list = slices.DeleteFunc(list, func(d queues.Out) bool { return d.From == nil })
	n := all - len(list)
	ch.late -= n
	ch.held.Add(-int32(n))
	return list
}
