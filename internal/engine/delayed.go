package engine

import (
	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/message"
	"github.com/warrenmq/warren/internal/core/topology"
	"github.com/warrenmq/warren/internal/engine/policy"
	"github.com/warrenmq/warren/internal/engine/queues"
	"github.com/warrenmq/warren/internal/storage/store"
)

// An exchange that delays messages has a queue of its own, in which they wait; see
// topology/delayed.go. A publish goes there instead of to the queues that are bound, and
// queues/delayed.go routes it when it is due.

// addDelayQueues makes the queues of exchanges that delay their first message. That message has to be
// routed again then. Called without locks.
func (vh *VHost) addDelayQueues(exchanges []*topology.Exchange) *amqp.Error {
	e := vh.e
	vh.mu.Lock()
	defer vh.mu.Unlock()
	if vh.deleted {
		return ErrNoVHost(vh.name)
	}
	for _, x := range exchanges {
		if vh.top.Exchange(x.Name) != x || vh.top.Queue(x.DelaysIn()) != nil {
			continue // the exchange has just been deleted, or somebody else was faster
		}
		if x.Name == "" && e.rt.Log.Keeps() && e.rt.Log.Format() < store.FormatWithSubqueues {
			return amqp.ChannelError(amqp.PreconditionFailed,
				"the default exchange cannot delay messages in a data directory of this format: stop the broker and run 'warren upgrade-format'")
		}
		if err := e.addDelayQueue(vh, x); err != nil {
			return err
		}
	}
	vh.changed()
	return nil
}

// addDelayQueue makes the queue of an exchange. Called with vh.mu held.
func (e *Engine) addDelayQueue(vh *VHost, x *topology.Exchange) *amqp.Error {
	def, err := vh.top.AddDelayQueue(x, e.lastQueueID.Add(1))
	if err != nil {
		return err
	}
	def.Runtime = e.rt.NewQueue(vh, def, policy.Applied{}, e.rt.Now())
	if def.Durable {
		e.define(e.queueDefinition(vh, def))
	}
	return nil
}

// delaysAtOnce reports whether a new exchange needs its queue at once. The version before would never add it, and would so
// delay nothing. That matters in a data directory that it can read. Called with vh.mu held.
func (vh *VHost) delaysAtOnce(x *topology.Exchange) bool {
	log := vh.e.rt.Log
	return x.Durable && x.Delays() && log.Keeps() && log.Format() < store.FormatWithSubqueues && vh.top.Queue(x.DelaysIn()) == nil
}

// dropDelayQueues deletes the queues of deleted exchanges that delayed messages. The log has their
// deletion already, see defineGone. Called with vh.mu held, and without the lock of any queue.
func (e *Engine) dropDelayQueues(w *queues.Worker, vh *VHost, gone []*topology.Exchange) {
	for _, x := range gone {
		def := vh.top.Queue(x.DelaysIn())
		if def == nil {
			continue
		}
		_, dropped, _, _ := def.Runtime.(*queues.Queue).Delete(w, anyState, func() {
			vh.top.DeleteQueue(def.Name)
			vh.changed()
		})
		if dropped > 0 {
			e.rt.Logger.Warn("an exchange was deleted with the messages that it delayed", "exchange", x.Name, "vhost", vh.name, "messages", dropped)
		}
	}
}

// delay returns the route to the queue in which a message waits. Sometimes the message also goes to
// other queues at once, because one exchange leads to another that delays it. Then the route leads
// to those, and later are the queues for enqueueLater. A mandatory message has to be routable now.
func (p *Publisher) delay(it *queues.Publish, r *route) (now *route, later []*queues.Queue) {
	if len(r.delayed) == 0 {
		return r, nil
	}
	to := *r
	to.delayed = nil
	if it.Mandatory && len(r.queues)+len(r.replies) == 0 && !p.routable(it) {
		return &to, nil
	}
	if len(r.queues)+len(r.replies) > 0 {
		return &to, r.delayed
	}
	to.queues, later = r.delayed[:1], r.delayed[1:]
	to.keepAll = true
	it.Delay(r.delayMillis)
	return &to, later
}

// routable reports whether a message would reach a queue if it did not have to wait.
func (p *Publisher) routable(it *queues.Publish) bool {
	rec := it.Rec
	if it.Move != nil {
		if it.Move.DelayMillis > 0 {
			return true // it only goes on waiting
		}
		rec = it.Move.Sent
	}
	props, err := amqp.ScanProps(rec.Props())
	if err != nil {
		return false
	}
	headers, _ := props.Headers()
	keys, _, _ := message.ExtraKeys([]string{string(rec.Key())}, headers)
	r := p.c.route(&p.c.Worker, string(rec.Exchange()), topology.Message{Keys: keys, Headers: headers, Props: props}, false)
	return len(r.queues) > 0
}

// delayedCopy returns the copy of a message that waits while the message itself goes to other queues.
func delayedCopy(it *queues.Publish, millis int64) queues.Publish {
	it.Arrived() // an exchange takes every message that it delays
	copied := *it
	copied.Delay(millis)
	copied.Keep()
	return copied
}

// enqueueLater puts copies of a message into the queues in which it waits. The message is confirmed
// only when the copies are durable, too: see batch.delayed.
func (c *Session) enqueueLater(later []*queues.Queue, it *queues.Publish, millis int64) {
	c.flushPublishes(true)
	w := &c.Worker
	w.Begin()
	for i := range later {
		copied := delayedCopy(it, millis)
		w.Enqueue(later[i:i+1], []queues.Publish{copied}, len(copied.Rec))
	}
	c.batch.delayed = max(c.batch.delayed, w.Position())
	w.Finish()
}
