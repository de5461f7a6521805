package delivery

import (
	"sync/atomic"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/session"
	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/engine"
	"github.com/warrenmq/warren/internal/engine/memory"
	"github.com/warrenmq/warren/internal/engine/queues"
)

// Owner is the protocol's side of a Group.
type Owner interface {
	engine.PublishSink
	// TimedOut asks for the group to be closed with an error, because a delivery was not settled in time and
	// there is no other way to tell the client. It is called by any goroutine, without locks.
	TimedOut(why *amqp.Error)
}

// Group has one sequence of delivery tags and one publisher. It is a channel of AMQP 0-9-1, and the
// management API shows it as a channel. Only the connection's reader calls its methods, unless they say otherwise.
type Group struct {
	*engine.Publisher
	session *Session
	owner   Owner
	number  uint16

	// Under the lock of the output:
	unacked   session.Unacked[queues.Out]
	late      int // those of unacked that are back in their queues: see TimeOut
	consumers map[string]*Subscription
	closed    bool
	counts    status.Counts  // without what the publisher counts
	meter     *status.Meter  // nil until somebody asks for the status
	replies   MessageEncoder // of direct replies; nil if nobody receives them

	leaving []*Subscription // taken off their queues by detach

	// Prefetch. limit and held are for the whole channel (basic.qos with global=true). nextLimit is
	// the limit that a new consumer gets (global=false).
	nextLimit int32 // written under the lock of the output
	limit     atomic.Int32
	held      atomic.Int32
	// line has the consumers that wait because of limit, in order. It is guarded by the lock of the output.
	// blockedByChannel says whether there are any.
	line             []*Subscription
	blockedByChannel atomic.Bool
	turns            map[*queues.Queue]*turn // of the queues that the channel consumes from

	gets    map[*queues.Queue]*queues.Source // deliveries by Get
	polling MessageEncoder                   // of the last Get
}

// Number is the group's number in its connection.
func (g *Group) Number() uint16 { return g.number }

// NewGroup opens the group with that number, which must not be open. Ask RefusesGroup first.
func (c *Session) NewGroup(id uint16, owner Owner) *Group {
	g := &Group{session: c, owner: owner, number: id, consumers: make(map[string]*Subscription)}
	g.Publisher = c.NewPublisher(owner, id)
	c.Out.Lock()
	c.groups[id] = g
	c.Out.Unlock()
	c.Alarm().Budget.Channels.Add(channelTakesBytes)
	c.CountChannel(id, true)
	return g
}

// detach takes the channel's consumers off their queues. Auto-delete queues that are unused because
// of that are not deleted before Close.
func (g *Group) detach() {
	c := g.session
	o := c.Out
	o.Lock()
	for _, x := range g.consumers {
		g.leaving = append(g.leaving, x)
		c.Alarm().Budget.Channels.Add(-x.memoryBytes())
		c.ConsumerDeleted(g.number, x.src.Queue.Name(), x.tag)
	}
	clear(g.consumers)
	for _, x := range g.line {
		x.blockedByChannel = false
	}
	g.line = nil
	g.blockedByChannel.Store(false)
	o.Unlock()
	w := &c.Worker
	w.Begin()
	for _, x := range g.leaving {
		x.src.Queue.Unsubscribe(w, &x.qc)
	}
	w.Finish()
}

// Close closes the channel. Its consumers end, and its unacked messages return to their queues as
// failed deliveries.
func (g *Group) Close() {
	c := g.session
	c.Flush()
	c.Out.Lock()
	delete(c.groups, g.number)
	c.Out.Unlock()
	c.Alarm().Budget.Channels.Add(-channelTakesBytes)
	c.CountChannel(g.number, false)
	// Consumers go first, so that returned messages do not come straight back to this channel.
	g.detach()
	o := c.Out
	w := &c.Worker
	w.Begin()
	o.Lock()
	g.closed = true
	back := g.withoutLate(g.unacked.TakeAll(nil))
	o.Unlock()
	if g.InTx() {
		settled, _ := g.Rollback() // fails only without a transaction
		back = append(back, settled...)
	}
	g.settle(w, back, queues.Fail)
	g.Publisher.Close()
	for _, x := range g.leaving {
		x.src.Queue.DeleteIfUnused(w)
	}
	w.Finish()
}

// Qos sets the prefetch limit: that of the whole channel if global, else that of consumers that
// start from now on (RabbitMQ documentation, "Consumer Prefetch").
func (g *Group) Qos(prefetch uint16, global bool) {
	if !global {
		g.session.Out.Lock()
		g.nextLimit = int32(prefetch)
		g.session.Out.Unlock()
		return
	}
	g.limit.Store(int32(prefetch))
	w := &g.session.Worker
	w.Begin()
	g.resumeBlocked(w)
	w.Finish()
}

// CommitTx is tx.commit; see engine.Publisher.CommitTx.
func (g *Group) CommitTx(onOk func()) *amqp.Error { return g.Publisher.CommitTx(g.Settled, onOk) }

// Append is Out.Append for a group that is open. Safe for concurrent use.
func (g *Group) Append(f func(dst []byte) []byte) (open bool) {
	g.session.Out.Append(func(dst []byte) []byte {
		if open = !g.closed; open {
			return f(dst)
		}
		return dst
	})
	return open
}

// ReceiveReplies makes the group receive direct replies, or ends that if e is nil.
func (g *Group) ReceiveReplies(e MessageEncoder) {
	g.CloseReplies()
	g.session.Out.Lock()
	g.replies = e
	g.session.Out.Unlock()
	if e != nil {
		g.OpenReplies()
	}
}

// Reply implements engine.PublishSink. It sends a direct reply to the client that waits for it. The
// reply is lost if the group is closed or the client does not read (at most once). The
// publisher's confirm does not depend on that.
func (g *Group) Reply(m queues.Message) {
	o := g.session.Out
	o.Lock()
	defer o.Unlock()
	if !o.Closed() && !g.closed && g.replies != nil && o.Held() <= memory.OutputHardCapBytes {
		o.Commit(encode(o, g.replies, Message{Record: m.Record, Tag: g.unacked.Skip()}, m.Blob, m.BodyBytes))
	}
}

// Return gives a message back to its publisher, without a tag. Safe for concurrent use.
func (g *Group) Return(m queues.Message, e MessageEncoder) {
	o := g.session.Out
	o.Lock()
	defer o.Unlock()
	if !o.Closed() {
		o.Commit(encode(o, e, Message{Record: m.Record}, m.Blob, m.BodyBytes))
	}
}
