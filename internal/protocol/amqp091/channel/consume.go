package channel

import (
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/message"
	"github.com/warrenmq/warren/internal/core/queue"
	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/core/wire"
	"github.com/warrenmq/warren/internal/engine"
	"github.com/warrenmq/warren/internal/engine/memory"
	"github.com/warrenmq/warren/internal/engine/queues"
)

// Consumer is one subscription of a channel. Its queue sees it as a queues.Consumer.
type Consumer struct {
	tag  string
	ch   *Channel
	qc   queue.Consumer
	src  queues.Source // the source of its deliveries, which acks refer to
	turn *turn

	args             amqp.Table
	limit            int32        // own prefetch, 0 for none
	held             atomic.Int32 // unacknowledged deliveries; grows under the queue's lock only
	blockedByOutput  bool         // on the write queue's list; under its lock
	blockedByChannel bool         // on the channel's list; under the write queue's lock
	timedOut         bool         // cancelled because of a delivery that was not settled in time; under the same lock
}

var _ queues.Consumer = (*Consumer)(nil)

// Take implements queue.Gate. It takes from the consumer's own prefetch, the connection's output
// budget and the channel's prefetch, all or nothing. The channel's prefetch comes last, because it
// must not be taken and then given back: meanwhile the channel would look full to another queue.
func (c *Consumer) Take(bodyBytes int) bool {
	if !c.qc.NoAck && c.limit > 0 && c.held.Load() >= c.limit {
		return false
	}
	o := c.ch.conn.Out
	if o.held.Load() >= o.budget.OutputBytes() && o.blockByOutput(c) {
		return false
	}
	if bodyBytes > memory.LargeBytes && o.budget.Crowded() && o.awaitOutput(c) {
		return false
	}
	if !c.qc.NoAck && !c.takeChannelCredit() {
		return false
	}
	o.held.Add(int64(bodyBytes + deliverOverheadBytes))
	if !c.qc.NoAck {
		c.held.Add(1)
	}
	return true
}

// Held implements queue.Gate.
func (c *Consumer) Held() int { return int(c.held.Load()) }

// giveUp undoes a Take whose delivery was refused.
func (c *Consumer) giveUp(bodyBytes int) {
	c.ch.conn.Out.held.Add(-int64(bodyBytes + deliverOverheadBytes))
	if !c.qc.NoAck {
		c.held.Add(-1)
		c.ch.held.Add(-1)
	}
}

// Deliver implements queues.Consumer. It copies deliveries into the write queue, and takes that
// queue's lock only once.
func (c *Consumer) Deliver(w *queues.Worker, q *queues.Queue, ds []queue.Delivery, from queues.Records) (n int) {
	o := c.ch.conn.Out
	grown, traces := 0, w.Traces(q)
	o.mu.Lock()
	defer o.mu.Unlock()
	for ; n < len(ds); n++ {
		d := &ds[n]
		c := d.Consumer.Gate.(*Consumer)
		ch := c.ch
		if ch.conn.Out != o {
			break
		}
		if o.closed || ch.closed {
			c.giveUp(int(d.Entry.BodyBytes))
			w.Refuse(d)
			continue
		}
		rec := w.Record(q, d, from)
		if rec == nil {
			rec = w.Reread(q, d, from)
		}
		if rec == nil {
			c.giveUp(int(d.Entry.BodyBytes))
			w.Refuse(d)
			continue
		}
		var tag uint64
		if d.Done {
			tag = ch.unacked.Skip()
			ch.counts[status.DeliverNoAck]++
		} else {
			tag = ch.unacked.Add(queues.Out{From: &c.src, Seq: d.Seq, Tag: ch.unacked.LastTag() + 1, At: w.Now()})
			ch.counts[status.Deliver]++
		}
		again := d.Entry.Flags&queue.Redelivered != 0
		if again {
			ch.counts[status.Redeliver]++
		}
		before := len(o.buf)
		o.buf = rec.AppendDeliver(o.buf, ch.target, c.tag, tag, again)
		grown += len(o.buf) - before - int(d.Entry.BodyBytes) - deliverOverheadBytes
		if b := w.Blob(d); b != nil {
			grown += int(o.stream(b, rec.BodyBytes(), ch.target, ch.conn.logger))
		}
		if p := w.Sent(q, d); p > 0 {
			o.barrier = max(o.barrier, p)
		}
		if traces {
			w.TraceDelivery(q, d, rec, ch.receiver())
		}
	}
	o.held.Add(int64(grown))
	o.wake()
	return n
}

// receiver is the channel as the firehose names it.
func (ch *Channel) receiver() queues.Receiver {
	return queues.Receiver{Connection: ch.conn.name, Channel: ch.target.Channel, User: ch.conn.User()}
}

// Cancelled implements queues.Consumer. It tells the client that the queue is gone (basic.cancel),
// if the client understands that.
func (c *Consumer) Cancelled() {
	ch, o := c.ch, c.ch.conn.Out
	o.mu.Lock()
	defer o.mu.Unlock()
	if ch.consumers[c.tag] != c {
		return
	}
	ch.forget(c)
	if ch.conn.info.CancelNotify {
		o.sendLocked(ch.target.Channel, &wire.BasicCancel{ConsumerTag: c.tag, NoWait: true})
	}
}

// Revoke implements engine.Connection.
func (c *Conn) Revoke(w *queues.Worker, mayRead func(*queues.Queue) bool) {
	var all []*Consumer
	c.Out.mu.Lock()
	for _, ch := range c.channels {
		all = slices.AppendSeq(all, maps.Values(ch.consumers))
	}
	c.Out.mu.Unlock()
	w.Begin()
	for _, x := range all {
		if !mayRead(x.src.Queue) {
			x.revoke(w)
		}
	}
	w.Finish()
}

// revoke cancels a consumer, unless its client has already done so.
func (c *Consumer) revoke(w *queues.Worker) {
	ch, o := c.ch, c.ch.conn.Out
	o.mu.Lock()
	there := ch.consumers[c.tag] == c
	if there {
		ch.forget(c)
	}
	o.mu.Unlock()
	if !there {
		return
	}
	c.src.Queue.Unsubscribe(w, &c.qc)
	o.mu.Lock()
	if !ch.closed && ch.conn.info.CancelNotify {
		o.sendLocked(ch.target.Channel, &wire.BasicCancel{ConsumerTag: c.tag, NoWait: true})
	}
	o.mu.Unlock()
	c.src.Queue.DeleteIfUnused(w)
}

// Describe implements queues.Consumer.
func (c *Consumer) Describe() status.Consumer {
	return status.Consumer{
		Client: c.ch.conn.Client(), Channel: c.ch.target.Channel, Tag: c.tag, Prefetch: int(c.limit), Args: c.args,
		GlobalPrefetch: int(c.ch.limit.Load()), Unacked: c.Held(), Waits: c.waits(), Timeout: c.timeout(),
	}
}

// timeout is how long the client may take to settle a delivery, 0 for ever.
func (c *Consumer) timeout() time.Duration {
	if t := c.src.TimeToSettle(); t != queues.Untimed && !c.qc.NoAck {
		return time.Duration(t)
	}
	return 0
}

// waits says what keeps the consumer from taking one more message.
func (c *Consumer) waits() status.Wait {
	ch := c.ch
	switch {
	case !c.qc.NoAck && c.limit > 0 && c.held.Load() >= c.limit:
		return status.WaitsForAcks
	case !c.qc.NoAck && ch.limit.Load() > 0 && ch.held.Load() >= ch.limit.Load():
		return status.WaitsForChannel
	case ch.conn.Out.held.Load() >= ch.conn.Out.budget.OutputBytes():
		return status.WaitsForClient
	}
	return status.WaitsForNothing
}

// Consume has the arguments of basic.consume.
type Consume struct {
	Queue     string // empty: the channel's last declared queue
	Tag       string // empty: the broker chooses
	NoAck     bool
	Exclusive bool
	Args      amqp.Table
	// OnOk is called with the consumer's tag before the first delivery can be sent. It sends
	// consume-ok.
	OnOk func(tag string)
}

// Consume starts a consumer.
func (ch *Channel) Consume(r Consume) *amqp.Error {
	if r.Queue == engine.DirectReplyTo {
		return ch.consumeReply(r)
	}
	find := ch.findQueue
	if v, _ := r.Args.Get(message.MoveHeader); v == true && !r.NoAck {
		find = ch.conn.FindQueueToMove // also the queue in which an exchange delays messages
	}
	q, err := find(r.Queue)
	if err != nil {
		return err
	}
	priority, err := q.CheckConsumeArgs(r.Args)
	if err != nil {
		return err
	}
	o := ch.conn.Out
	o.mu.Lock()
	_, taken := ch.consumers[r.Tag]
	o.mu.Unlock()
	if taken && r.Tag != "" {
		return amqp.ConnectionError(amqp.NotAllowed, "attempt to reuse consumer tag '%s'", r.Tag)
	}
	if r.Tag == "" {
		r.Tag = engine.ServerName("amq.ctag-")
	}
	c := &Consumer{tag: r.Tag, ch: ch, args: r.Args, limit: ch.nextLimit}
	c.qc = queue.Consumer{Gate: c, NoAck: r.NoAck, Exclusive: r.Exclusive, Priority: priority}
	c.src = queues.Source{Queue: q, Consumer: &c.qc, Timeout: queues.ConsumerTimeout(r.Args)}
	if err := ch.conn.refuses(c.memoryBytes()); err != nil {
		return err
	}
	w := &ch.conn.Worker
	w.Begin()
	revoked := false
	err = q.Subscribe(w, &c.qc, func() {
		o.mu.Lock()
		ch.consumers[r.Tag] = c
		ch.joinTurn(c)
		o.mu.Unlock()
		ch.conn.Alarm().Budget.Channels.Add(c.memoryBytes())
		revoked = ch.conn.RightsChanged()
		ch.conn.ConsumerCreated(ch.target.Channel, q.Name(), r.Tag, r.NoAck, r.Exclusive, int(c.limit), r.Args)
		if r.OnOk != nil {
			r.OnOk(r.Tag)
		}
	})
	if err != nil {
		return err
	}
	w.Finish()
	if !r.NoAck {
		ch.conn.Timed(c.src.TimeToSettle())
	}
	if revoked {
		ch.conn.CancelUnreadable(w) // the change may have come too early to see the consumer
	}
	return nil
}

// Cancel ends a consumer. Its unacked deliveries stay unacked. An unknown tag is no error.
func (ch *Channel) Cancel(tag string) {
	if ch.cancelReply(tag) {
		return
	}
	o := ch.conn.Out
	o.mu.Lock()
	c := ch.consumers[tag]
	if c != nil {
		ch.forget(c)
	}
	o.mu.Unlock()
	if c == nil {
		return
	}
	w := &ch.conn.Worker
	w.Begin()
	c.src.Queue.Unsubscribe(w, &c.qc)
	c.src.Queue.DeleteIfUnused(w)
	w.Finish()
}

// Get polls a queue (basic.get). It sends get-ok with the message; ok is false
// if the queue is empty.
func (ch *Channel) Get(name string, noAck bool) (ok bool, err *amqp.Error) {
	q, err := ch.findQueue(name)
	if err != nil {
		return false, err
	}
	if err := q.CheckGet(); err != nil {
		return false, err
	}
	if err := ch.conn.awaitCalm(); err != nil {
		return false, err
	}
	w := &ch.conn.Worker
	w.Begin()
	defer w.Finish()
	ok, err = q.Get(w, noAck, ch)
	if ok && !noAck {
		ch.conn.Timed((&queues.Source{Queue: q}).TimeToSettle())
	}
	if !ok && err == nil {
		ch.conn.Out.mu.Lock()
		ch.counts[status.GetEmpty]++
		ch.conn.Out.mu.Unlock()
	}
	return ok, err
}

// maxGetSources bounds the polled queues that a channel remembers.
const maxGetSources = 256

// Got implements queues.Polled. It sends get-ok.
func (ch *Channel) Got(w *queues.Worker, q *queues.Queue, d *queue.Delivery, rec message.Record, ready int) {
	o := ch.conn.Out
	o.mu.Lock()
	defer o.mu.Unlock()
	var tag uint64
	if d.Done {
		tag = ch.unacked.Skip()
		ch.counts[status.GetNoAck]++
	} else {
		if ch.gets == nil || len(ch.gets) >= maxGetSources {
			// Unacked deliveries keep their source. A queue that is polled again gets a new one.
			ch.gets = make(map[*queues.Queue]*queues.Source)
		}
		src := ch.gets[q]
		if src == nil {
			src = &queues.Source{Queue: q}
			ch.gets[q] = src
		}
		tag = ch.unacked.Add(queues.Out{From: src, Seq: d.Seq, Tag: ch.unacked.LastTag() + 1, At: w.Now()})
		ch.counts[status.Get]++
	}
	again := d.Entry.Flags&queue.Redelivered != 0
	if again {
		ch.counts[status.Redeliver]++
	}
	before := len(o.buf)
	if !o.closed {
		o.buf = rec.AppendGetOk(o.buf, ch.target, tag, again, uint32(ready))
	}
	o.held.Add(int64(len(o.buf) - before))
	if len(o.buf) > before && w.Traces(q) {
		w.TraceDelivery(q, d, rec, ch.receiver())
	}
	if b := w.Blob(d); b != nil && len(o.buf) > before {
		o.held.Add(o.stream(b, uint64(d.Entry.BodyBytes), ch.target, ch.conn.logger))
	}
	if p := w.SentPolled(q, d); p > 0 {
		o.barrier = max(o.barrier, p)
	}
	o.wake()
}
