package delivery

import (
	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/engine/queues"
)

// Ack handles basic.ack. It takes effect at the next Flush.
func (g *Group) Ack(tag uint64, multiple bool) *amqp.Error {
	list, err := g.take(tag, multiple, queues.Ack)
	if err != nil {
		return err
	}
	if g.InTx() {
		return g.SettleInTx(list, queues.Ack)
	}
	g.session.Session.Ack(list)
	g.Settled(list)
	return nil
}

// Nack handles basic.nack. A message that it requeues does not count as a failed delivery, as in
// RabbitMQ 4.3.
func (g *Group) Nack(tag uint64, multiple, requeue bool) *amqp.Error {
	if requeue {
		return g.refuse(tag, multiple, queues.Requeue)
	}
	return g.refuse(tag, multiple, queues.Discard)
}

// Reject handles basic.reject. A message that it requeues counts as a failed delivery.
func (g *Group) Reject(tag uint64, requeue bool) *amqp.Error {
	if requeue {
		return g.refuse(tag, false, queues.Fail)
	}
	return g.refuse(tag, false, queues.Discard)
}

func (g *Group) refuse(tag uint64, multiple bool, what queues.Decision) *amqp.Error {
	g.session.Flush()
	list, err := g.take(tag, multiple, what)
	if err != nil {
		return err
	}
	if g.InTx() {
		return g.SettleInTx(list, what)
	}
	w := &g.session.Worker
	w.Begin()
	g.settle(w, list, what)
	w.Finish()
	return nil
}

// Recover requeues all unacked messages (basic.recover, requeue=true).
func (g *Group) Recover() {
	g.session.Flush()
	o := g.session.Out
	o.Lock()
	list := g.withoutLate(g.unacked.TakeAll(nil))
	o.Unlock()
	w := &g.session.Worker
	w.Begin()
	g.settle(w, list, queues.Requeue)
	w.Finish()
}

// RollbackTx drops the transaction's publishes. The deliveries that it has settled are unacked
// again, under the tags that the client knows.
func (g *Group) RollbackTx() *amqp.Error {
	back, err := g.Rollback()
	if err != nil {
		return err
	}
	o := g.session.Out
	o.Lock()
	defer o.Unlock()
	for _, d := range back {
		g.unacked.Restore(d.Tag, d)
	}
	return nil
}

// maxTaken bounds the memory that a connection keeps for settled deliveries.
const maxTaken = 8192

// take removes deliveries from the list of unacked ones. The result is valid until the next call on
// the connection.
func (g *Group) take(tag uint64, multiple bool, what queues.Decision) ([]queues.Out, *amqp.Error) {
	c := g.session
	if cap(c.taken) > maxTaken {
		c.taken = nil
	}
	o := c.Out
	o.Lock()
	list, ok := g.unacked.Settle(c.taken[:0], tag, multiple)
	hadLate := g.late > 0
	if hadLate {
		list = g.withoutLate(list)
	}
	if what == queues.Ack {
		g.counts[status.Ack] += uint64(len(list))
	}
	o.Unlock()
	if what == queues.Ack {
		c.CountAcked(list)
	}
	c.taken = list
	if !ok {
		return nil, amqp.ChannelError(amqp.PreconditionFailed, "unknown delivery tag %d", tag)
	}
	if hadLate && g.blockedByChannel.Load() {
		c.withRoom = append(c.withRoom, g)
		c.Flush()
		c.Worker.Begin()
		c.Credited(&c.Worker)
		c.Worker.Finish()
	}
	return list, nil
}

// Settled gives back the channel's own credit for settled deliveries.
// A consumer's credit comes back when they are settled, under the queue's lock.
func (g *Group) Settled(list []queues.Out) {
	n := int32(0)
	for _, d := range list {
		if d.From.Consumer != nil {
			n++
		}
	}
	g.held.Add(-n)
	if n > 0 && g.blockedByChannel.Load() {
		g.session.withRoom = append(g.session.withRoom, g)
	}
}

// settle applies a decision at once.
func (g *Group) settle(w *queues.Worker, list []queues.Out, what queues.Decision) {
	if len(list) == 0 {
		return
	}
	g.Settled(list)
	w.Settle(list, what)
	g.session.Credited(w)
}
