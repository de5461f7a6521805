package delivery

import (
	"math"
	"slices"

	"github.com/warrenmq/warren/internal/core/queue"
	"github.com/warrenmq/warren/internal/engine/queues"
)

// A channel's own prefetch limit (basic.qos with global=true) is one number for all its consumers,
// on however many queues. A consumer that gets nothing because of this limit waits in a line. When
// an ack makes room, the queue of the consumer that has waited longest comes first. If there is
// room for several messages, each queue gets no more than the share of its consumers. A consumer
// that gets nothing again goes to the end of the line. So every queue and every consumer has its
// turn, as in RabbitMQ 3.10, which asks the queues in random order.

// turn bounds the deliveries that the consumers of one channel on one queue may have while the
// queue dispatches because of resumeBlocked. It is guarded by the queue's lock.
type turn struct {
	consumers int // number of the channel's consumers on the queue; under the write queue's lock
	running   bool
	share     int32 // deliveries that are left
}

// Begins implements queues.Turn.
func (t *turn) Begins(share int32) { t.running, t.share = true, share }

// Ends implements queues.Turn.
func (t *turn) Ends() { t.running, t.share = false, 0 }

// joinTurn gives a consumer the turn of its queue. Called with the write queue's lock held.
func (g *Group) joinTurn(c *Subscription) {
	q := c.src.Queue
	t := g.turns[q]
	if t == nil {
		if g.turns == nil {
			g.turns = make(map[*queues.Queue]*turn)
		}
		t = &turn{}
		g.turns[q] = t
	}
	t.consumers++
	c.turn = t
}

// takeChannelCredit counts one delivery against the channel's own limit, and reports whether there
// was room. Called with the lock of the consumer's queue held.
func (c *Subscription) takeChannelCredit() bool {
	g, t := c.g, c.turn
	if g.limit.Load() == 0 {
		g.held.Add(1)
		return true
	}
	if !t.running {
		return g.takeLimited() || c.blockByChannel(true)
	}
	if t.share > 0 && g.takeLimited() {
		t.share--
		return true
	}
	return c.blockByChannel(t.share > 0)
}

// takeLimited counts one delivery if there is room. It never counts one and then takes it back,
// because meanwhile the channel would look full to another queue.
func (g *Group) takeLimited() bool {
	for {
		n, limit := g.held.Load(), g.limit.Load()
		if limit > 0 && n >= limit {
			return false
		}
		if g.held.CompareAndSwap(n, n+1) {
			return true
		}
	}
}

// blockByChannel puts the consumer at the end of its channel's line. With try, it then looks once more for
// room, and takes it. The order matters: an ack in between either sees that a consumer waits, or
// has made the room that is found here.
func (c *Subscription) blockByChannel(try bool) (taken bool) {
	g, o := c.g, c.g.session.Out
	o.Lock()
	defer o.Unlock()
	joined := !c.blockedByChannel
	if joined {
		c.blockedByChannel = true
		g.line = append(g.line, c)
		g.blockedByChannel.Store(true)
	}
	if !try || !g.takeLimited() {
		return false
	}
	if joined {
		c.blockedByChannel = false
		g.line = g.line[:len(g.line)-1]
		g.blockedByChannel.Store(len(g.line) > 0)
	}
	return true
}

// Credit implements queues.Consumer. If other consumers of the channel wait, this one now waits
// behind them. Otherwise it may take its turn again. The connection's reader calls Credit, and
// later Credited.
func (c *Subscription) Credit(n int) (waits bool) {
	c.held.Add(-int32(n))
	return c.qc.Blocked() && c.g.blockedByChannel.Load() && c.queueUp()
}

// queueUp puts the consumer at the end of its channel's line, unless the line is empty.
func (c *Subscription) queueUp() bool {
	g, o := c.g, c.g.session.Out
	o.Lock()
	defer o.Unlock()
	if len(g.line) == 0 {
		return false
	}
	if !c.blockedByChannel {
		c.blockedByChannel = true
		g.line = append(g.line, c)
	}
	return true
}

// forget removes a consumer that has been cancelled from the channel. Called with the write queue's
// lock held.
func (g *Group) forget(c *Subscription) {
	g.session.ConsumerDeleted(g.number, c.src.Queue.Name(), c.tag)
	delete(g.consumers, c.tag)
	if c.turn.consumers--; c.turn.consumers == 0 {
		delete(g.turns, c.src.Queue)
	}
	g.session.Alarm().Budget.Channels.Add(-c.memoryBytes())
	if c.blockedByChannel {
		c.blockedByChannel = false
		g.line = slices.DeleteFunc(g.line, func(x *Subscription) bool { return x == c })
		g.blockedByChannel.Store(len(g.line) > 0)
	}
}

// waiting returns how many consumers wait, and how much room the channel has.
func (g *Group) waiting() (consumers int, room int64) {
	o := g.session.Out
	o.Lock()
	defer o.Unlock()
	room = math.MaxInt32
	if limit := g.limit.Load(); limit > 0 {
		room = int64(limit) - int64(g.held.Load())
	}
	return len(g.line), room
}

// next takes the consumer that has waited longest out of the line, with all others of its queue.
func (g *Group) next(dst []*queue.Consumer) []*queue.Consumer {
	o := g.session.Out
	o.Lock()
	defer o.Unlock()
	if len(g.line) == 0 {
		return dst
	}
	q := g.line[0].src.Queue
	g.line = slices.DeleteFunc(g.line, func(c *Subscription) bool {
		if c.src.Queue != q {
			return false
		}
		c.blockedByChannel = false
		dst = append(dst, &c.qc)
		return true
	})
	g.blockedByChannel.Store(len(g.line) > 0)
	return dst
}

// resumeBlocked gives the channel's room to the consumers that wait for it. It is called after the
// channel's limit has changed, or the number of deliveries that count against it. It goes along the
// line until there is no room or nobody waits. For each pass along the line, it divides the room
// that there is at that time.
func (g *Group) resumeBlocked(w *queues.Worker) {
	c := g.session
	for g.blockedByChannel.Load() {
		waiting, room := g.waiting()
		if room <= 0 {
			return
		}
		for left := waiting; left > 0; {
			group := g.next(c.fed[:0])
			if len(group) == 0 {
				return
			}
			left -= len(group)
			g.feed(w, group, int32(max(room*int64(len(group))/int64(waiting), 1)))
			clear(group)
			c.fed = group
			if _, more := g.waiting(); more <= 0 {
				return
			}
		}
	}
}

// feed lets consumers of one queue have share deliveries together. It unblocks all of them before
// the queue dispatches.
func (g *Group) feed(w *queues.Worker, group []*queue.Consumer, share int32) {
	c := group[0].Gate.(*Subscription)
	c.src.Queue.DispatchTo(w, group, c.turn, share)
}

// Credited implements engine.Connection. It lets consumers go on that were held back by their
// channel's own limit.
func (c *Session) Credited(w *queues.Worker) {
	for i, g := range c.withRoom {
		g.resumeBlocked(w)
		c.withRoom[i] = nil
	}
	c.withRoom = c.withRoom[:0]
}
