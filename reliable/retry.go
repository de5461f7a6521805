package reliable

import (
	"time"

	"github.com/warrenmq/warren/reliable/internal/headers"
)

// retry publishes a copy that comes back after the delay, waits for its confirm, and then
// acknowledges the original. At least one of them always exists; after a crash in between, both
// can.
func (c *Consumer) retry(t *task, next decision) {
	if c.queue.KeyedBy != "" {
		wait := next.delay
		if !next.exact {
			wait = 0
		}
		c.returnKeyed(t, wait, true, OutcomeRetry)
		return
	}
	m := copyOf(t.d)
	m.Headers[headers.Attempt] = int64(t.d.Attempt + 1)
	recordFailure(m.Headers, t.d, next.err, c.client.config.Clock.Now())
	c.move(t, replacement{m, next.delay, attemptOf(t.d).Next(), OutcomeRetry})
}

// republish is like retry, but does not count an attempt.
func (c *Consumer) republish(t *task, delay time.Duration, as Outcome) {
	if c.queue.KeyedBy != "" {
		c.returnKeyed(t, delay, false, as)
		return
	}
	m := copyOf(t.d)
	m.Headers[headers.Attempt] = int64(t.d.Attempt)
	c.move(t, replacement{m, delay, attemptOf(t.d), as})
}

// giveBack returns a message to its queue without counting an attempt. It uses basic.nack if that
// does not count towards the delivery limit, and otherwise publishes a copy.
func (c *Consumer) giveBack(t *task, delay time.Duration) {
	if c.requeueIsFree() && (delay > 0 || c.life.Err() != nil) {
		c.requeueWhenCancelled(t)
		return
	}
	c.republish(t, delay, OutcomeGivenBack)
}

// requeueWhenCancelled gives a message back by basic.nack. It waits until the subscription is
// cancelled: otherwise the broker would deliver the message here again immediately.
func (c *Consumer) requeueWhenCancelled(t *task) {
	select {
	case <-t.sub.Cancelled():
	case <-t.sub.Over():
	case <-c.step.Done():
	}
	c.requeue(t)
}

func (c *Consumer) requeue(t *task) {
	c.fenceTo(t, t.at)
	t.reject(true)
	c.settled(t, OutcomeGivenBack)
}

// deadLetter publishes a copy with the reason to the dead-letter exchange, and then acknowledges
// the original. If the queue holds the keys of dead letters, it has to make them itself, so deadLetter
// rejects the original instead.
func (c *Consumer) deadLetter(t *task, next decision) {
	if c.queue.Arguments["x-key-on-dead"] == "hold" {
		c.fenceTo(t, t.at)
		t.reject(false)
		c.settled(t, OutcomeDeadLetter)
		return
	}
	now := c.client.config.Clock.Now()
	m := copyOf(t.d)
	m.Headers[headers.Attempt] = int64(t.d.Attempt)
	m.Headers[headers.Reason] = next.reason
	m.Headers[headers.Queue] = c.queue.Name
	m.Headers[headers.Died] = headers.Stamp(now)
	recordFailure(m.Headers, t.d, next.err, now)
	c.move(t, replacement{m, 0, attemptOf(t.d).Next(), OutcomeDeadLetter})
}
