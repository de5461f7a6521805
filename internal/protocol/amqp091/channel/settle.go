package channel

import (
	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/engine/queues"
)

// Ack handles basic.ack. It takes effect at the next Flush.
func (ch *Channel) Ack(tag uint64, multiple bool) *amqp.Error {
	list, err := ch.take(tag, multiple, queues.Ack)
	if err != nil {
		return err
	}
	if ch.InTx() {
		return ch.SettleInTx(list, queues.Ack)
	}
	ch.conn.Session.Ack(list)
	ch.Settled(list)
	return nil
}

// Nack handles basic.nack. A message that it requeues does not count as a failed delivery, as in
// RabbitMQ 4.3.
func (ch *Channel) Nack(tag uint64, multiple, requeue bool) *amqp.Error {
	if requeue {
		return ch.refuse(tag, multiple, queues.Requeue)
	}
	return ch.refuse(tag, multiple, queues.Discard)
}

// Reject handles basic.reject. A message that it requeues counts as a failed delivery.
func (ch *Channel) Reject(tag uint64, requeue bool) *amqp.Error {
	if requeue {
		return ch.refuse(tag, false, queues.Fail)
	}
	return ch.refuse(tag, false, queues.Discard)
}

func (ch *Channel) refuse(tag uint64, multiple bool, what queues.Decision) *amqp.Error {
	ch.conn.Flush()
	list, err := ch.take(tag, multiple, what)
	if err != nil {
		return err
	}
	if ch.InTx() {
		return ch.SettleInTx(list, what)
	}
	w := &ch.conn.Worker
	w.Begin()
	ch.settle(w, list, what)
	w.Finish()
	return nil
}

// Recover requeues all unacked messages (basic.recover, requeue=true).
func (ch *Channel) Recover() {
	ch.conn.Flush()
	o := ch.conn.Out
	o.mu.Lock()
	list := ch.withoutLate(ch.unacked.TakeAll(nil))
	o.mu.Unlock()
	w := &ch.conn.Worker
	w.Begin()
	ch.settle(w, list, queues.Requeue)
	w.Finish()
}

// RollbackTx drops the transaction's publishes. The deliveries that it has settled are unacked
// again, under the tags that the client knows.
func (ch *Channel) RollbackTx() *amqp.Error {
	back, err := ch.Rollback()
	if err != nil {
		return err
	}
	o := ch.conn.Out
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, d := range back {
		ch.unacked.Restore(d.Tag, d)
	}
	return nil
}

// maxTaken bounds the memory that a connection keeps for settled deliveries.
const maxTaken = 8192

// take removes deliveries from the list of unacked ones. The result is valid until the next call on
// the connection.
func (ch *Channel) take(tag uint64, multiple bool, what queues.Decision) ([]queues.Out, *amqp.Error) {
	c := ch.conn
	if cap(c.taken) > maxTaken {
		c.taken = nil
	}
	o := c.Out
	o.mu.Lock()
	list, ok := ch.unacked.Settle(c.taken[:0], tag, multiple)
	hadLate := ch.late > 0
	if hadLate {
		list = ch.withoutLate(list)
	}
	if what == queues.Ack {
		ch.counts[status.Ack] += uint64(len(list))
	}
	o.mu.Unlock()
	if what == queues.Ack {
		c.CountAcked(list)
	}
	c.taken = list
	if !ok {
		return nil, amqp.ChannelError(amqp.PreconditionFailed, "unknown delivery tag %d", tag)
	}
	if hadLate && ch.blockedByChannel.Load() {
		c.withRoom = append(c.withRoom, ch)
		c.Flush()
		c.Worker.Begin()
		c.Credited(&c.Worker)
		c.Worker.Finish()
	}
	return list, nil
}

// Settled gives back the channel's own credit for settled deliveries.
// A consumer's credit comes back when they are settled, under the queue's lock.
func (ch *Channel) Settled(list []queues.Out) {
	n := int32(0)
	for _, d := range list {
		if d.From.Consumer != nil {
			n++
		}
	}
	ch.held.Add(-n)
	if n > 0 && ch.blockedByChannel.Load() {
		ch.conn.withRoom = append(ch.conn.withRoom, ch)
	}
}

// settle applies a decision at once.
func (ch *Channel) settle(w *queues.Worker, list []queues.Out, what queues.Decision) {
	if len(list) == 0 {
		return
	}
	ch.Settled(list)
	w.Settle(list, what)
	ch.conn.Credited(w)
}
