package channel

import (
	"sync/atomic"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/message"
	"github.com/warrenmq/warren/internal/core/session"
	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/core/wire"
	"github.com/warrenmq/warren/internal/engine"
	"github.com/warrenmq/warren/internal/engine/queues"
)

// Channel is one open channel. Only the connection's reader goroutine calls its methods, apart from
// those of engine.PublishSink.
type Channel struct {
	*engine.Publisher
	conn   *Conn
	target message.Target

	// Under conn.Out.mu:
	unacked   session.Unacked[queues.Out]
	late      int // those of unacked that are back in their queues: see TimeOut
	consumers map[string]*Consumer
	closed    bool
	counts    status.Counts // without what the publisher counts
	meter     *status.Meter // nil until somebody asks for the status
	replyTag  string        // tag of the consumer of direct replies
	hasReply  bool          // there is such a consumer

	leaving []*Consumer // taken off their queues by detach

	// Prefetch. limit and held are for the whole channel (basic.qos with global=true). nextLimit is
	// the limit that a new consumer gets (global=false).
	nextLimit int32 // written under conn.Out.mu
	limit     atomic.Int32
	held      atomic.Int32
	// line has the consumers that wait because of limit, in order. It is guarded by conn.Out.mu.
	// blockedByChannel says whether there are any.
	line             []*Consumer
	blockedByChannel atomic.Bool
	turns            map[*queues.Queue]*turn // of the queues that the channel consumes from

	gets map[*queues.Queue]*queues.Source // deliveries by basic.get

	lastQueue string // the last queue declared on this channel
}

// Number is the channel's number in its connection.
func (ch *Channel) Number() uint16 { return ch.target.Channel }

// OpenChannel opens the channel with that number, which must not be open.
func (c *Conn) OpenChannel(id uint16) *Channel {
	ch := &Channel{
		conn:      c,
		target:    message.Target{Channel: id, FrameMax: c.info.FrameMax},
		consumers: make(map[string]*Consumer),
	}
	ch.Publisher = c.NewPublisher(ch, id)
	c.Out.mu.Lock()
	c.channels[id] = ch
	c.Out.mu.Unlock()
	c.Alarm().Budget.Channels.Add(channelTakesBytes)
	c.CountChannel(id, true)
	return ch
}

// detach takes the channel's consumers off their queues. Auto-delete queues that are unused because
// of that are not deleted before Close.
func (ch *Channel) detach() {
	c := ch.conn
	o := c.Out
	o.mu.Lock()
	for _, x := range ch.consumers {
		ch.leaving = append(ch.leaving, x)
		c.Alarm().Budget.Channels.Add(-x.memoryBytes())
		c.ConsumerDeleted(ch.target.Channel, x.src.Queue.Name(), x.tag)
	}
	clear(ch.consumers)
	for _, x := range ch.line {
		x.blockedByChannel = false
	}
	ch.line = nil
	ch.blockedByChannel.Store(false)
	o.mu.Unlock()
	w := &c.Worker
	w.Begin()
	for _, x := range ch.leaving {
		x.src.Queue.Unsubscribe(w, &x.qc)
	}
	w.Finish()
}

// Close closes the channel. Its consumers end, and its unacked messages return to their queues as
// failed deliveries.
func (ch *Channel) Close() {
	c := ch.conn
	c.Flush()
	c.Out.mu.Lock()
	delete(c.channels, ch.target.Channel)
	c.Out.mu.Unlock()
	c.Alarm().Budget.Channels.Add(-channelTakesBytes)
	c.CountChannel(ch.target.Channel, false)
	// Consumers go first, so that returned messages do not come straight back to this channel.
	ch.detach()
	o := c.Out
	w := &c.Worker
	w.Begin()
	o.mu.Lock()
	ch.closed = true
	back := ch.withoutLate(ch.unacked.TakeAll(nil))
	o.mu.Unlock()
	if ch.InTx() {
		settled, _ := ch.Rollback() // fails only without a transaction
		back = append(back, settled...)
	}
	ch.settle(w, back, queues.Fail)
	ch.Publisher.Close()
	for _, x := range ch.leaving {
		x.src.Queue.DeleteIfUnused(w)
	}
	w.Finish()
}

// Qos sets the prefetch limit: that of the whole channel if global, else that of consumers that
// start from now on (RabbitMQ documentation, "Consumer Prefetch").
func (ch *Channel) Qos(prefetch uint16, global bool) {
	if !global {
		ch.conn.Out.mu.Lock()
		ch.nextLimit = int32(prefetch)
		ch.conn.Out.mu.Unlock()
		return
	}
	ch.limit.Store(int32(prefetch))
	w := &ch.conn.Worker
	w.Begin()
	ch.resumeBlocked(w)
	w.Finish()
}

// CommitTx is tx.commit; see engine.Publisher.CommitTx.
func (ch *Channel) CommitTx(onOk func()) *amqp.Error { return ch.Publisher.CommitTx(ch.Settled, onOk) }

// Confirmed implements engine.PublishSink.
func (ch *Channel) Confirmed(outcomes []engine.Outcome) (open bool) {
	o := ch.conn.Out
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.closed || ch.closed {
		return false
	}
	if len(outcomes) == 0 {
		return true
	}
	before := len(o.buf)
	for len(outcomes) > 0 {
		var x session.Confirm
		x, outcomes = session.NextConfirm(outcomes)
		o.buf = wire.AppendConfirm(o.buf, ch.target.Channel, x.Seq, x.Multiple, x.Nack)
	}
	o.held.Add(int64(len(o.buf) - before))
	o.wake()
	return true
}
