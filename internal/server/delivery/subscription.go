package delivery

import (
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/message"
	"github.com/warrenmq/warren/internal/core/queue"
	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/engine/memory"
	"github.com/warrenmq/warren/internal/engine/queues"
	"github.com/warrenmq/warren/internal/server/output"
	"github.com/warrenmq/warren/internal/storage/store"
)

// Message is a message on its way to a client.
type Message struct {
	Record      message.Record // valid only during the call
	Tag         uint64
	Redelivered bool
	Streamed    bool // the body is not in the record; it follows through Encoder.Body
	Ready       int  // for a message that was polled: how many are left in its queue
}

// MessageEncoder writes messages in the frames of a protocol. It is called under the locks of the queue and of
// the output, so it must neither block nor use the output.
type MessageEncoder interface {
	// AppendMessage appends a message, or what comes before its body if that is streamed.
	AppendMessage(dst []byte, m Message) []byte
	// Body frames a streamed body.
	Body() output.Framer
}

// Encoder is the MessageEncoder of a subscription.
type Encoder interface {
	MessageEncoder
	// AppendCancel tells the client that the broker has ended the subscription.
	AppendCancel(dst []byte, why *amqp.Error) []byte
}

// encode appends a message, and returns by how much the output has grown. blob has the body, unless it is
// nil. Called with the output's lock held.
func encode(o *output.Queue, e MessageEncoder, m Message, blob *store.Blob, bodyBytes uint64) (grown int) {
	m.Streamed = blob != nil
	grown = o.Extend(e.AppendMessage(o.Bytes(), m))
	if blob != nil {
		grown += o.Stream(blob, bodyBytes, e.Body())
	}
	return grown
}

// deliverOverheadBytes is the estimated size of a delivery besides its body. It is used when
// budget is reserved for the delivery, and corrected once the true size is known.
const deliverOverheadBytes = 128

// Subscription is one consumer of a group. It is the only queues.Consumer, whatever the protocol.
type Subscription struct {
	tag      string
	g        *Group
	encoder  Encoder
	messages MessageEncoder // encoder, converted once
	qc       queue.Consumer
	src      queues.Source // the source of its deliveries, which acks refer to
	turn     *turn

	args             amqp.Table
	limit            int32        // own prefetch, 0 for none
	held             atomic.Int32 // unacknowledged deliveries; grows under the queue's lock only
	blockedByOutput  bool         // on the session's list; under the write queue's lock
	blockedByChannel bool         // on the channel's list; under the write queue's lock
	timedOut         bool         // cancelled because of a delivery that was not settled in time; under the same lock
}

var _ queues.Consumer = (*Subscription)(nil)

// Take implements queue.Gate. It takes from the consumer's own prefetch, the connection's output
// budget and the channel's prefetch, all or nothing. The channel's prefetch comes last, because it
// must not be taken and then given back: meanwhile the channel would look full to another queue.
func (c *Subscription) Take(bodyBytes int) bool {
	if !c.qc.NoAck && c.limit > 0 && c.held.Load() >= c.limit {
		return false
	}
	o := c.g.session.Out
	if !o.HasRoom() && c.blockByOutput(o.WantRoom) {
		return false
	}
	if bodyBytes > memory.LargeBytes && c.g.session.budget.Crowded() && c.blockByOutput(o.WantCalm) {
		return false
	}
	if !c.qc.NoAck && !c.takeChannelCredit() {
		return false
	}
	o.Reserve(bodyBytes + deliverOverheadBytes)
	if !c.qc.NoAck {
		c.held.Add(1)
	}
	return true
}

// blockByOutput asks under the output's lock whether the consumer has to wait. If so, it remembers it for Refill.
func (c *Subscription) blockByOutput(waits func() bool) bool {
	s := c.g.session
	s.Out.Lock()
	defer s.Out.Unlock()
	if !waits() {
		return false
	}
	if !c.blockedByOutput && !s.Out.Closed() {
		c.blockedByOutput = true
		s.blockedByOutput = append(s.blockedByOutput, c)
	}
	return true
}

// Held implements queue.Gate.
func (c *Subscription) Held() int { return int(c.held.Load()) }

// giveUp undoes a Take whose delivery was refused.
func (c *Subscription) giveUp(bodyBytes int) {
	c.g.session.Out.Reserve(-bodyBytes - deliverOverheadBytes)
	if !c.qc.NoAck {
		c.held.Add(-1)
		c.g.held.Add(-1)
	}
}

// Deliver implements queues.Consumer. It copies deliveries into the write queue, and takes that
// queue's lock only once.
func (c *Subscription) Deliver(w *queues.Worker, q *queues.Queue, ds []queue.Delivery, from queues.Records) (n int) {
	o := c.g.session.Out
	grown, traces := 0, w.Traces(q)
	o.Lock()
	defer o.Unlock()
	for ; n < len(ds); n++ {
		d := &ds[n]
		c := d.Consumer.Gate.(*Subscription)
		g := c.g
		if g.session.Out != o {
			break
		}
		if o.Closed() || g.closed {
			c.giveUp(int(d.Entry.BodyBytes))
			w.Refuse(d)
			continue
		}
		rec := w.Record(q, d, from)
		var tag uint64
		if d.Done {
			tag = g.unacked.Skip()
			g.counts[status.DeliverNoAck]++
		} else {
			tag = g.unacked.Add(queues.Out{From: &c.src, Seq: d.Seq, Tag: g.unacked.LastTag() + 1, At: w.Now()})
			g.counts[status.Deliver]++
		}
		again := d.Entry.Flags&queue.Redelivered != 0
		if again {
			g.counts[status.Redeliver]++
		}
		bodyBytes := int(d.Entry.BodyBytes)
		grown += encode(o, c.messages, Message{Record: rec, Tag: tag, Redelivered: again}, w.Blob(d), uint64(bodyBytes)) - bodyBytes - deliverOverheadBytes
		o.After(w.Sent(q, d))
		if traces {
			w.TraceDelivery(q, d, rec, g.receiver())
		}
	}
	o.Commit(grown)
	return n
}

// receiver is the channel as the firehose names it.
func (g *Group) receiver() queues.Receiver {
	return queues.Receiver{Connection: g.session.name, Channel: g.number, User: g.session.User()}
}

// Cancelled implements queues.Consumer. It tells the client that the queue is gone.
func (c *Subscription) Cancelled() {
	g, o := c.g, c.g.session.Out
	o.Lock()
	defer o.Unlock()
	if g.consumers[c.tag] != c {
		return
	}
	g.forget(c)
	c.tellCancelled(amqp.ChannelError(amqp.NotFound, "queue '%s' has been deleted", c.src.Queue.Name()))
}

// tellCancelled tells the client that the broker has ended the subscription, if the client understands that.
// Called with the output's lock held.
func (c *Subscription) tellCancelled(why *amqp.Error) {
	if o := c.g.session.Out; !o.Closed() && !c.g.closed && c.g.session.info.CancelNotify {
		o.Commit(o.Extend(c.encoder.AppendCancel(o.Bytes(), why)))
	}
}

// Revoke implements engine.Connection.
func (c *Session) Revoke(w *queues.Worker, mayRead func(*queues.Queue) bool) {
	var all []*Subscription
	c.Out.Lock()
	for _, g := range c.groups {
		all = slices.AppendSeq(all, maps.Values(g.consumers))
	}
	c.Out.Unlock()
	w.Begin()
	for _, x := range all {
		if !mayRead(x.src.Queue) {
			x.revoke(w)
		}
	}
	w.Finish()
}

// revoke cancels a consumer, unless its client has already done so.
func (c *Subscription) revoke(w *queues.Worker) {
	g, o := c.g, c.g.session.Out
	o.Lock()
	there := g.consumers[c.tag] == c
	if there {
		g.forget(c)
	}
	o.Unlock()
	if !there {
		return
	}
	c.src.Queue.Unsubscribe(w, &c.qc)
	o.Lock()
	c.tellCancelled(amqp.ChannelError(amqp.AccessRefused, "read access to queue '%s' has been revoked", c.src.Queue.Name()))
	o.Unlock()
	c.src.Queue.DeleteIfUnused(w)
}

// Describe implements queues.Consumer.
func (c *Subscription) Describe() status.Consumer {
	return status.Consumer{
		Client: c.g.session.Client(), Channel: c.g.number, Tag: c.tag, Prefetch: int(c.limit), Args: c.args,
		GlobalPrefetch: int(c.g.limit.Load()), Unacked: c.Held(), Waits: c.waits(), Timeout: c.timeout(),
	}
}

// timeout is how long the client may take to settle a delivery, 0 for ever.
func (c *Subscription) timeout() time.Duration {
	if t := c.src.TimeToSettle(); t != queues.Untimed && !c.qc.NoAck {
		return time.Duration(t)
	}
	return 0
}

// waits says what keeps the consumer from taking one more message.
func (c *Subscription) waits() status.Wait {
	g := c.g
	switch {
	case !c.qc.NoAck && c.limit > 0 && c.held.Load() >= c.limit:
		return status.WaitsForAcks
	case !c.qc.NoAck && g.limit.Load() > 0 && g.held.Load() >= g.limit.Load():
		return status.WaitsForChannel
	case !g.session.Out.HasRoom():
		return status.WaitsForClient
	}
	return status.WaitsForNothing
}

// Options describe a subscription.
type Options struct {
	Tag       string // names it within its group
	NoAck     bool
	Exclusive bool
	Args      amqp.Table
	// OnOk is called before the first delivery can be sent, with the queue's lock held. It may be nil.
	OnOk func()
}

// Subscribe starts a consumer of a queue that the user may read.
func (g *Group) Subscribe(q *queues.Queue, r Options, e Encoder) *amqp.Error {
	priority, err := q.CheckConsumeArgs(r.Args)
	if err != nil {
		return err
	}
	o := g.session.Out
	o.Lock()
	_, taken := g.consumers[r.Tag]
	o.Unlock()
	if taken {
		return amqp.ConnectionError(amqp.NotAllowed, "attempt to reuse consumer tag '%s'", r.Tag)
	}
	c := &Subscription{tag: r.Tag, g: g, encoder: e, messages: e, args: r.Args, limit: g.nextLimit}
	c.qc = queue.Consumer{Gate: c, NoAck: r.NoAck, Exclusive: r.Exclusive, Priority: priority}
	c.src = queues.Source{Queue: q, Consumer: &c.qc, Timeout: queues.ConsumerTimeout(r.Args)}
	if err := g.session.refuses(c.memoryBytes()); err != nil {
		return err
	}
	w := &g.session.Worker
	w.Begin()
	revoked := false
	err = q.Subscribe(w, &c.qc, func() {
		o.Lock()
		g.consumers[r.Tag] = c
		g.joinTurn(c)
		o.Unlock()
		g.session.Alarm().Budget.Channels.Add(c.memoryBytes())
		revoked = g.session.RightsChanged()
		g.session.ConsumerCreated(g.number, q.Name(), r.Tag, r.NoAck, r.Exclusive, int(c.limit), r.Args)
		if r.OnOk != nil {
			r.OnOk()
		}
	})
	if err != nil {
		return err
	}
	w.Finish()
	if !r.NoAck {
		g.session.Timed(c.src.TimeToSettle())
	}
	if revoked {
		g.session.CancelUnreadable(w) // the change may have come too early to see the consumer
	}
	return nil
}

// Cancel ends a consumer. Its unacked deliveries stay unacked. An unknown tag is no error.
func (g *Group) Cancel(tag string) {
	o := g.session.Out
	o.Lock()
	c := g.consumers[tag]
	if c != nil {
		g.forget(c)
	}
	o.Unlock()
	if c == nil {
		return
	}
	w := &g.session.Worker
	w.Begin()
	c.src.Queue.Unsubscribe(w, &c.qc)
	c.src.Queue.DeleteIfUnused(w)
	w.Finish()
}

// Get polls a queue that the user may read, and sends the message; ok is false if the queue is empty.
func (g *Group) Get(q *queues.Queue, noAck bool, e MessageEncoder) (ok bool, err *amqp.Error) {
	if err := q.CheckGet(); err != nil {
		return false, err
	}
	if err := g.session.awaitCalm(); err != nil {
		return false, err
	}
	w := &g.session.Worker
	w.Begin()
	defer w.Finish()
	g.polling = e
	ok, err = q.Get(w, noAck, g)
	if ok && !noAck {
		g.session.Timed((&queues.Source{Queue: q}).TimeToSettle())
	}
	if !ok && err == nil {
		g.session.Out.Lock()
		g.counts[status.GetEmpty]++
		g.session.Out.Unlock()
	}
	return ok, err
}

// MaxGetSources bounds the polled queues that a channel remembers.
const MaxGetSources = 256

// Got implements queues.Polled.
func (g *Group) Got(w *queues.Worker, q *queues.Queue, d *queue.Delivery, rec message.Record, ready int) {
	o := g.session.Out
	o.Lock()
	defer o.Unlock()
	var tag uint64
	if d.Done {
		tag = g.unacked.Skip()
		g.counts[status.GetNoAck]++
	} else {
		if g.gets == nil || len(g.gets) >= MaxGetSources {
			// Unacked deliveries keep their source. A queue that is polled again gets a new one.
			g.gets = make(map[*queues.Queue]*queues.Source)
		}
		src := g.gets[q]
		if src == nil {
			src = &queues.Source{Queue: q}
			g.gets[q] = src
		}
		tag = g.unacked.Add(queues.Out{From: src, Seq: d.Seq, Tag: g.unacked.LastTag() + 1, At: w.Now()})
		g.counts[status.Get]++
	}
	again := d.Entry.Flags&queue.Redelivered != 0
	if again {
		g.counts[status.Redeliver]++
	}
	grown := 0
	if !o.Closed() {
		grown = encode(o, g.polling, Message{Record: rec, Tag: tag, Redelivered: again, Ready: ready}, w.Blob(d), uint64(d.Entry.BodyBytes))
		if w.Traces(q) {
			w.TraceDelivery(q, d, rec, g.receiver())
		}
	}
	o.After(w.SentPolled(q, d))
	o.Commit(grown)
}
