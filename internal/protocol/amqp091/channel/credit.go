package channel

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
func (ch *Channel) joinTurn(c *Consumer) {
	q := c.src.Queue
	t := ch.turns[q]
	if t == nil {
		if ch.turns == nil {
			ch.turns = make(map[*queues.Queue]*turn)
		}
		t = &turn{}
		ch.turns[q] = t
	}
	t.consumers++
	c.turn = t
}

// takeChannelCredit counts one delivery against the channel's own limit, and reports whether there
// was room. Called with the lock of the consumer's queue held.
func (c *Consumer) takeChannelCredit() bool {
	ch, t := c.ch, c.turn
	if ch.limit.Load() == 0 {
		ch.held.Add(1)
		return true
	}
	if !t.running {
		return ch.takeLimited() || c.blockByChannel(true)
	}
	if t.share > 0 && ch.takeLimited() {
		t.share--
		return true
	}
	return c.blockByChannel(t.share > 0)
}

// takeLimited counts one delivery if there is room. It never counts one and then takes it back,
// because meanwhile the channel would look full to another queue.
func (ch *Channel) takeLimited() bool {
	for {
		n, limit := ch.held.Load(), ch.limit.Load()
		if limit > 0 && n >= limit {
			return false
		}
		if ch.held.CompareAndSwap(n, n+1) {
			return true
		}
	}
}

// blockByChannel puts the consumer at the end of its channel's line. With try, it then looks once more for
// room, and takes it. The order matters: an ack in between either sees that a consumer waits, or
// has made the room that is found here.
func (c *Consumer) blockByChannel(try bool) (taken bool) {
	ch, o := c.ch, c.ch.conn.Out
	o.mu.Lock()
	defer o.mu.Unlock()
	joined := !c.blockedByChannel
	if joined {
		c.blockedByChannel = true
		ch.line = append(ch.line, c)
		ch.blockedByChannel.Store(true)
	}
	if !try || !ch.takeLimited() {
		return false
	}
	if joined {
		c.blockedByChannel = false
		ch.line = ch.line[:len(ch.line)-1]
		ch.blockedByChannel.Store(len(ch.line) > 0)
	}
	return true
}

// Credit implements queues.Consumer. If other consumers of the channel wait, this one now waits
// behind them. Otherwise it may take its turn again. The connection's reader calls Credit, and
// later Credited.
func (c *Consumer) Credit(n int) (waits bool) {
	c.held.Add(-int32(n))
	return c.qc.Blocked() && c.ch.blockedByChannel.Load() && c.queueUp()
}

// queueUp puts the consumer at the end of its channel's line, unless the line is empty.
func (c *Consumer) queueUp() bool {
	ch, o := c.ch, c.ch.conn.Out
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(ch.line) == 0 {
		return false
	}
	if !c.blockedByChannel {
		c.blockedByChannel = true
		ch.line = append(ch.line, c)
	}
	return true
}

// forget removes a consumer that has been cancelled from the channel. Called with the write queue's
// lock held.
func (ch *Channel) forget(c *Consumer) {
	ch.conn.ConsumerDeleted(ch.target.Channel, c.src.Queue.Name(), c.tag)
	delete(ch.consumers, c.tag)
	if c.turn.consumers--; c.turn.consumers == 0 {
		delete(ch.turns, c.src.Queue)
	}
	ch.conn.Alarm().Budget.Channels.Add(-c.memoryBytes())
	if c.blockedByChannel {
		c.blockedByChannel = false
		ch.line = slices.DeleteFunc(ch.line, func(x *Consumer) bool { return x == c })
		ch.blockedByChannel.Store(len(ch.line) > 0)
	}
}

// waiting returns how many consumers wait, and how much room the channel has.
func (ch *Channel) waiting() (consumers int, room int64) {
	o := ch.conn.Out
	o.mu.Lock()
	defer o.mu.Unlock()
	room = math.MaxInt32
	if limit := ch.limit.Load(); limit > 0 {
		room = int64(limit) - int64(ch.held.Load())
	}
	return len(ch.line), room
}

// next takes the consumer that has waited longest out of the line, with all others of its queue.
func (ch *Channel) next(dst []*queue.Consumer) []*queue.Consumer {
	o := ch.conn.Out
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(ch.line) == 0 {
		return dst
	}
	q := ch.line[0].src.Queue
	ch.line = slices.DeleteFunc(ch.line, func(c *Consumer) bool {
		if c.src.Queue != q {
			return false
		}
		c.blockedByChannel = false
		dst = append(dst, &c.qc)
		return true
	})
	ch.blockedByChannel.Store(len(ch.line) > 0)
	return dst
}

// resumeBlocked gives the channel's room to the consumers that wait for it. It is called after the
// channel's limit has changed, or the number of deliveries that count against it. It goes along the
// line until there is no room or nobody waits. For each pass along the line, it divides the room
// that there is at that time.
func (ch *Channel) resumeBlocked(w *queues.Worker) {
	c := ch.conn
	for ch.blockedByChannel.Load() {
		waiting, room := ch.waiting()
		if room <= 0 {
			return
		}
		for left := waiting; left > 0; {
			group := ch.next(c.fed[:0])
			if len(group) == 0 {
				return
			}
			left -= len(group)
			ch.feed(w, group, int32(max(room*int64(len(group))/int64(waiting), 1)))
			clear(group)
			c.fed = group
			if _, more := ch.waiting(); more <= 0 {
				return
			}
		}
	}
}

// feed lets consumers of one queue have share deliveries together. It unblocks all of them before
// the queue dispatches.
func (ch *Channel) feed(w *queues.Worker, group []*queue.Consumer, share int32) {
	c := group[0].Gate.(*Consumer)
	c.src.Queue.DispatchTo(w, group, c.turn, share)
}

// Credited implements engine.Connection. It lets consumers go on that were held back by their
// channel's own limit.
func (c *Conn) Credited(w *queues.Worker) {
	for i, ch := range c.withRoom {
		ch.resumeBlocked(w)
		c.withRoom[i] = nil
	}
	c.withRoom = c.withRoom[:0]
}
