package engine

import (
	"slices"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/engine/memory"
	"github.com/warrenmq/warren/internal/engine/queues"
	"github.com/warrenmq/warren/internal/storage/store"
)

// A transaction that is larger than memory.MaxTxBytes closes its channel with 406. RabbitMQ has no
// limit for transactions, so the error uses the words of its limit for messages.

// txSettledBytes is what a settled delivery counts in a transaction. It is the size in memory,
// which is larger than in the log.
const txSettledBytes = 32

// tx is an open transaction: what a channel has published and settled since
// tx.select or the last commit or rollback.
type tx struct {
	publishes []txPublish
	bytes     int // size of publishes and settled together
	settled   []txSettle
	alarm     *memory.Alarm
}

// take moves the contents into another transaction and returns that. The channel keeps its tx,
// because having one marks the channel as transactional.
func (t *tx) take() *tx {
	all := *t
	*t = tx{alarm: t.alarm}
	return &all
}

// end gives back the memory that the transaction has counted, and the blobs of its publishes. It is called once the log
// names the blobs, or when it never will.
func (t *tx) end() {
	for i := range t.publishes {
		if b := t.publishes[i].it.Blob; b != nil {
			b.Release()
		}
	}
	t.alarm.Budget.EndTx(t.bytes)
}

// txPublish is a publish that awaits the commit, with the route that it had when it arrived. The commit does not look at
// bindings again.
type txPublish struct {
	it    queues.Publish // its record is a copy
	route *route
}

type txSettle struct {
	list []queues.Out // a copy
	what queues.Decision
}

// SelectTx makes the channel transactional (tx.select). A session may have any number of such publishers, each with a
// transaction of its own. Call Rollback before Close.
func (p *Publisher) SelectTx() *amqp.Error {
	if p.confirming.Load() {
		return amqp.ChannelError(amqp.PreconditionFailed, "cannot switch from confirm to tx mode")
	}
	if p.tx == nil {
		p.tx = &tx{alarm: p.c.e.rt.Alarm}
		p.transactional.Store(true)
	}
	return nil
}

// CommitPublishes reports whether a commit would publish anything.
func (p *Publisher) CommitPublishes() bool { return p.tx != nil && len(p.tx.publishes) > 0 }

// add keeps a publish for the commit. later are the queues in which copies of it wait; see delay.
func (t *tx) add(it *queues.Publish, r *route, later []*queues.Queue) *amqp.Error {
	bytes := (1 + len(later)) * store.PublishBytes(len(r.queues), len(it.Rec))
	if it.Blob != nil {
		bytes += txBlobBytes
	}
	if err := t.grow(bytes); err != nil {
		return err
	}
	it.Rec = slices.Clone(it.Rec)
	if it.Move != nil {
		it.Move.Sent = slices.Clone(it.Move.Sent)
	}
	if len(later) > 0 {
		it.Arrived() // as in delayedCopy, which comes too late for this
	}
	t.keep(*it, r)
	for i := range later {
		t.keep(delayedCopy(it, r.delayMillis), &route{queues: later[i : i+1]})
	}
	return nil
}

func (t *tx) keep(it queues.Publish, r *route) {
	if it.Blob != nil {
		it.Blob.Retain() // released by end
	}
	t.publishes = append(t.publishes, txPublish{it, r})
}

// settle keeps a decision about deliveries for the commit. The deliveries become part of the
// transaction even if there is an error, so that they return with the rest of it.
func (t *tx) settle(list []queues.Out, what queues.Decision) *amqp.Error {
	t.settled = append(t.settled, txSettle{slices.Clone(list), what})
	return t.grow(txSettledBytes * len(list))
}

func (t *tx) grow(bytes int) *amqp.Error {
	if t.bytes+bytes > memory.MaxTxBytes {
		return errTxTooLarge()
	}
	if !t.alarm.Budget.GrowTx(bytes) {
		return amqp.ChannelError(amqp.PreconditionFailed,
			"all open transactions together are larger than %d", t.alarm.Budget.MaxInTx())
	}
	t.bytes += bytes
	return nil
}

func errTxTooLarge() *amqp.Error {
	return amqp.ChannelError(amqp.PreconditionFailed, "transaction is larger than configured max size %d", memory.MaxTxBytes)
}

// InTx reports whether the channel is transactional.
func (p *Publisher) InTx() bool { return p.tx != nil }

// SettleInTx keeps a decision about deliveries for the commit of a transactional channel.
func (p *Publisher) SettleInTx(list []queues.Out, what queues.Decision) *amqp.Error {
	return p.tx.settle(list, what)
}

// Rollback drops the transaction's publishes and returns the deliveries that it has
// settled, which are unacknowledged again (tx.rollback, or the end of the channel).
func (p *Publisher) Rollback() ([]queues.Out, *amqp.Error) {
	if p.tx == nil {
		return nil, notTransactional()
	}
	t := p.tx.take()
	t.end()
	var back []queues.Out
	for _, s := range t.settled {
		back = append(back, s.list...)
	}
	return back, nil
}

func notTransactional() *amqp.Error {
	return amqp.ChannelError(amqp.PreconditionFailed, "channel is not transactional")
}

// CommitTx applies the transaction (tx.commit). It calls onOk when that is done. With a data
// directory, this is when everything in the transaction is durable. Without one, it is before the
// acks make room for new deliveries. Messages that a full queue refuses are lost, which is reported
// as RabbitMQ does. settled gets the deliveries that the transaction ends, while their queues are locked.
func (p *Publisher) CommitTx(settled func([]queues.Out), onOk func()) *amqp.Error {
	if p.tx == nil {
		return notTransactional()
	}
	t := p.tx.take()
	c := p.c
	c.Flush()    // what other channels, and this one earlier, have gathered
	c.waitRoom() // as in Flush
	w := &c.Worker
	w.Begin()
	b := w.NewTransaction(p)
	for i := range t.publishes {
		x := &t.publishes[i]
		if c.follow(&x.it, x.route); len(x.route.queues) > 0 {
			b.Publish(x.route.queues, x.it)
		} else {
			p.answer(&x.it)
		}
	}
	for _, s := range t.settled {
		b.Settle(s.list, s.what)
	}
	b.Lock()
	if !b.Log() {
		b.Unlock()
		*p.tx = *t // what the transaction has settled returns when the channel closes
		return errTxTooLarge()
	}
	b.Enqueue()
	refused := len(p.missed) > 0
	p.missed = p.missed[:0]
	early := !refused && !c.e.rt.Log.Keeps() // there is no disk to wait for
	if early {
		onOk()
	}
	for _, s := range t.settled {
		settled(s.list)
	}
	moving := b.End()
	b.Unlock()
	t.end()
	pos := w.Position()
	c.conn.Credited(w)
	w.Conclude(pos == 0) // else the wait for the disk comes below
	if moving {
		pos = c.e.rt.Log.End() // dead letters that move have no position of their own
	}
	if err := c.waitDurable(pos); err != nil {
		return err
	}
	if refused {
		return amqp.ChannelError(amqp.PreconditionFailed, "partial tx completion")
	}
	if !early {
		onOk()
	}
	return nil
}
