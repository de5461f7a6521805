package reliable

import (
	"context"
	"errors"
	"maps"
	"strings"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/internal/client/mover"
	"github.com/warrenmq/warren/reliable/dedup"
	"github.com/warrenmq/warren/reliable/internal/headers"
	"github.com/warrenmq/warren/reliable/internal/sender"
	"github.com/warrenmq/warren/reliable/internal/topology"
)

const (
	// copyTries is how often a consumer publishes a copy that the broker does not accept, before it
	// looks for another way.
	copyTries = 3
	// firstCopyPause and maxCopyPause bound the pause between two tries.
	firstCopyPause, maxCopyPause = 100 * time.Millisecond, 2 * time.Second
)

// replacement is the copy that takes the place of a message: in its work queue after a delay, or, with
// OutcomeDeadLetter, in its dead-letter queue.
type replacement struct {
	message amqp.Publishing
	delay   time.Duration
	next    dedup.Attempt
	as      Outcome
}

// retryNetwork returns the network in which the retries of a queue wait. A network of classic queues
// drops a message whose queue is full. So a classic queue with a length limit uses quorum queues for that.
func (c *Client) retryNetwork(ctx context.Context, q Queue) topology.Network {
	own, safe := c.networkOf(c.typeOf(q.Type)), c.networkOf(topology.Quorum)
	if own.WaitsForRoom() || !q.plan().Limited() {
		return own
	}
	err := errors.New("the client is passive, or the server has no quorum queues for delays")
	if !c.config.Passive && c.server.Kind() == topology.Quorum {
		if err = c.declarer.declare(ctx, c.publish, safe.For(q.plan(), c.server)); err == nil {
			return safe
		}
	}
	c.config.Logger.Warn("a delayed retry is lost if it finds this classic queue full; use a quorum queue", "queue", q.Name, "error", err)
	return own
}

// move publishes a copy. When a queue has stored it, move raises the fence and acknowledges t. Until
// then it keeps t, which uses up no delivery limit, and lets the prefetch slow the consumer down.
func (c *Consumer) move(t *task, r replacement) {
	log := c.client.config.Logger.With("queue", c.queue.Name, "id", t.d.ID)
	pause := firstCopyPause
	for try := 1; !t.sub.Gone(); try++ {
		err := c.publishCopy(t, &r)
		switch {
		case err == nil:
			c.fenceTo(t, r.next)
			t.ack()
			c.settled(t, r.as)
			return
		case c.step.Err() != nil || errors.Is(err, ErrClosed):
			log.Warn("a message was not acknowledged, and will be redelivered", "error", err)
			t.leave()
			c.settled(t, OutcomeUnsettled)
			return
		case c.stopping():
			log.Warn("the broker has not stored the copy of a message, which goes back to its queue", "error", err)
			c.requeueWhenCancelled(t)
			return
		case try >= copyTries && c.detour(t, &r, err):
			return
		}
		if try == copyTries { // the next try goes another way
			pause = firstCopyPause
		}
		log.Warn("the broker does not accept the copy of a message", "error", err, "again_after", pause)
		select {
		case <-time.After(pause):
			pause = min(4*pause, maxCopyPause)
		case <-t.sub.Over():
		case <-c.life.Done():
		}
	}
	c.fenceTo(t, t.at) // the original is back in its queue, so a copy would be a duplicate
	t.leave()
	c.settled(t, OutcomeUnsettled)
}

// detour deals with the refusals that waiting alone would not end. It reports whether it has settled t.
func (c *Consumer) detour(t *task, r *replacement, err error) (settled bool) {
	_, forbidden := errors.AsType[*amqp.Error](err) // the broker has closed the channel
	switch {
	case errors.Is(err, ErrUnroutable):
		c.declareAgain(t)
	case forbidden && !c.queue.Existing: // of an Existing queue, nobody knows whether it would keep a rejected message
		c.client.config.Logger.Error("the broker does not allow the copy of a message, which is rejected and dead-lettered",
			"queue", c.queue.Name, "id", t.d.ID, "error", err)
		c.fenceTo(t, t.at)
		t.reject(false)
		c.settled(t, OutcomeRejected)
		return true
	case r.as == OutcomeDeadLetter || r.delay > 0:
	// The work queue itself is full, and stays so while its consumers wait.
	case c.delays.WaitsForRoom():
		r.delay = topology.Unit
	default:
		c.requeue(t)
		return true
	}
	return false
}

// declareAgain restores exchanges and queues that were deleted, as a reconnect would.
func (c *Consumer) declareAgain(t *task) {
	if !c.declaring.TryLock() { // another message has found the same
		return
	}
	defer c.declaring.Unlock()
	needed, err := topology.For(c.client.server, c.client.config.Namespace, c.kind, []topology.Queue{c.queue.plan()})
	if err == nil {
		needed.Add(c.delays.For(c.queue.plan(), c.client.server))
		err = c.client.declarer.on(c.life, t.sub.Conn, needed)
	}
	if err != nil && !c.stopping() {
		c.client.config.Logger.Error("cannot declare the topology again", "queue", c.queue.Name, "error", err)
	}
}

// publishCopy makes one try to publish a copy, with all of the original that is safe on its way.
func (c *Consumer) publishCopy(t *task, r *replacement) error {
	extended := mover.Extended(t.sub.Conn.Connection)
	m := r.message
	m.Headers = maps.Clone(m.Headers)
	exchange, key := c.client.networkOf(c.kind).DLX(), c.queue.Name
	if r.as != OutcomeDeadLetter {
		exchange, key = c.delays.Send(&m, r.delay, c.queue.Name)
		if !c.delays.ExpiresInto(r.delay) { // there it would cut the delay short
			m.Expiration = t.d.message.Expiration
		}
	}
	if cc, has := t.d.Headers["CC"]; has && extended && !c.delays.ExpiresInto(r.delay) { // otherwise it would route the copy
		m.Headers["CC"] = cc
	}
	if c.client.dropsDuplicatesSilently(t.sub.Conn) && r.delay == 0 && r.as != OutcomeDeadLetter {
		delete(m.Headers, headers.Deduplication) // the original is still in the queue
	}
	dropHead := r.as == OutcomeDeadLetter || r.delay > 0 // a bounded queue there must not jam the work queue
	publish := func(on *sender.Sender) error {
		return on.Publish(c.copying, &sender.Message{Exchange: exchange, Key: key, Copy: true,
			Publishing: mover.Prepare(extended, &mover.Copy{Again: true, DropHead: dropHead, Message: m})})
	}
	if mover.Changes(t.sub.Conn.Connection, &mover.Copy{Message: m})&mover.ChangedUserID == 0 {
		return publish(c.copies)
	}
	if !c.client.foreign.refused.Load() {
		on, err := c.client.foreignSender()
		if err == nil {
			err = publish(on)
		}
		if said, closed := errors.AsType[*amqp.Error](err); !closed || said.Code != amqp.PreconditionFailed || !strings.Contains(said.Reason, "user_id") {
			return err
		}
		c.client.foreign.refused.Store(true)
	}
	m.Headers[headers.UserID], m.UserId = m.UserId, ""
	return publish(c.copies)
}

// foreignSender returns the sender for copies with another user's id. If the broker does not allow
// those, it closes their channel, and other copies on it would be sent twice.
func (c *Client) foreignSender() (*sender.Sender, error) {
	f := &c.foreign
	f.once.Do(func() { f.sender, f.err = c.newSender(copyWindow) })
	return f.sender, f.err
}
