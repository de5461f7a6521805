package reliable

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/warrenmq/warren/reliable/internal/headers"
	"github.com/warrenmq/warren/reliable/internal/isolate"
	"github.com/warrenmq/warren/reliable/internal/subscription"
	"github.com/warrenmq/warren/reliable/internal/topology"
)

// attempt calls the handler. If the consumer is idempotent, it first checks whether the message was
// handled before.
func (c *Consumer) attempt(t *task) error {
	switch {
	case c.config.once == nil:
		return c.try(c.work, t.d)
	case t.held: // an in-process retry: the consumer still holds the claim
		c.fenceTo(t, t.at)
	}
	return c.once(t)
}

// try calls the handler, within the rate limit and the timeout.
func (c *Consumer) try(ctx context.Context, d *Delivery) error {
	if c.config.rate != nil {
		if err := c.config.rate.wait(c.work); err != nil {
			return ErrDraining
		}
	}
	if c.config.timeout == 0 {
		return c.handle(ctx, d)
	}
	ctx, cancel := context.WithTimeout(ctx, c.config.timeout)
	defer cancel()
	return c.handle(ctx, d)
}

// unwanted gives back messages that should not be started, because the consumer pauses or its drain
// timeout is over. A consumer that is draining still handles the messages that it has, unless it
// can give them back without counting towards the delivery limit.
func (c *Consumer) unwanted(t task) bool {
	pause := c.pause()
	late := c.work.Err() != nil || c.life.Err() != nil && c.requeueIsFree()
	if pause == 0 && !late {
		return false
	}
	c.steps.Go(func() { c.giveBack(&t, pause) })
	return true
}

// pause returns how much longer the consumer pauses.
func (c *Consumer) pause() time.Duration {
	until := c.paused.Load()
	if until == 0 {
		return 0
	}
	return max(0, time.Unix(0, until).Sub(c.client.config.Clock.Now()))
}

// requeueIsFree reports whether a message can be given back by basic.nack without counting towards
// its delivery limit.
func (c *Consumer) requeueIsFree() bool {
	return c.kind == topology.Classic || c.queue.KeyedBy != "" || !c.client.server.RequeueCounts()
}

// decide returns what happens to a message whose handler has returned err. The retry policy and the
// methods of err are the user's code: if they panic or end the goroutine, the message is retried
// with the standard backoff.
func (c *Consumer) decide(d *Delivery, err error) (next decision) {
	policy := &c.config.retry
	exit := isolate.Call(func() {
		text := err.Error()
		next = policy.judge(d.Attempt, err)
		next.err = &described{err, text}
		next.cancelled = errors.Is(err, context.Canceled) || errors.Is(err, ErrDraining)
	})
	if exit != nil {
		standard := RetryPolicy{MaxAttempts: policy.MaxAttempts, Backoff: standardBackoff()}
		next = standard.judge(d.Attempt, fmt.Errorf("the handler failed with a %T, and the retry policy or a method of the error failed, too: %w", err, exit))
	}
	next.delay = min(max(next.delay, 0), MaxDelay)
	return next
}

// described is an error with its text, so that the methods of the user's error need not be called
// again.
type described struct {
	err  error
	text string
}

func (d *described) Error() string { return d.text }
func (d *described) Unwrap() error { return d.err }

// inProcess waits in the consumer for the next attempt, if the policy says so. It returns true when
// it is time for that attempt.
func (c *Consumer) inProcess(sub *subscription.Subscription, next decision) bool {
	if c.config.retry.InProcess == 0 || next.verdict != toRetry || next.delay > c.config.retry.InProcess || c.work.Err() != nil {
		return false
	}
	wake := make(chan struct{})
	stop := c.client.config.Clock.AfterFunc(next.delay, func() { close(wake) })
	defer stop()
	select {
	case <-wake:
		return c.work.Err() == nil
	case <-sub.Over():
	case <-c.work.Done():
	}
	return false
}

// again returns the delivery for the next in-process attempt.
func again(d *Delivery, err error, now time.Time) *Delivery {
	next := *d
	next.Headers = headers.Copy(d.message, d.Exchange, d.Key).Headers
	if cc, has := d.Headers["CC"]; has {
		next.Headers["CC"] = cc
	}
	recordFailure(next.Headers, d, err, now)
	next.Headers[headers.Attempt] = int64(d.Attempt + 1)
	message := *d.message
	message.Headers = next.Headers
	next.message = &message
	next.readHeaders()
	return &next
}

// settle carries out the decision about a message that has failed.
func (c *Consumer) settle(t *task, next decision) {
	d, err := t.d, next.err
	log := c.client.config.Logger.With("queue", c.queue.Name, "id", d.ID, "attempt", d.Attempt)
	if next.cancelled && c.work.Err() != nil { // the only reason is that the consumer is stopping
		log.Info("message requeued, because the consumer is stopping")
		c.giveBack(t, 0)
		return
	}
	switch next.verdict {
	case toRetry:
		after := slog.Duration("again_after", next.delay)
		if c.queue.KeyedBy != "" && !next.exact {
			after = slog.Attr{} // the queue decides
		}
		log.Warn("message failed", "error", err, after)
		c.countFailure(log, err)
		c.retry(t, next)
	case toDead:
		log.Error("message failed for good", "error", err, "reason", next.reason)
		if next.reason == ReasonAttempts {
			c.countFailure(log, err)
		}
		c.deadLetter(t, next)
	case toDrop:
		log.Warn("message dropped", "error", err)
		if t.held { // its duplicates are dropped, too
			_ = c.complete(t)
		}
		t.ack()
		c.settled(t, OutcomeDropped)
	case toSnooze:
		log.Debug("message snoozed", "again_after", next.delay)
		c.republish(t, next.delay, OutcomeSnoozed)
	case toPause:
		c.beginPause(log, err, next.delay)
		c.giveBack(t, next.delay)
	}
}

// countFailure pauses the consumer if too many consecutive attempts have failed.
func (c *Consumer) countFailure(log *slog.Logger, err error) {
	if b := c.config.breaker; b != nil && b.failed() {
		c.beginPause(log, err, b.pause)
	}
}

// beginPause pauses the consumer for d, unless the current pause already lasts longer.
func (c *Consumer) beginPause(log *slog.Logger, err error, d time.Duration) {
	until := c.client.config.Clock.Now().Add(d).UnixNano()
	for {
		have := c.paused.Load()
		if have >= until {
			return
		}
		if c.paused.CompareAndSwap(have, until) {
			break
		}
	}
	log.Warn("consumer pauses", "error", err, "for", d)
	select {
	case c.pauses <- struct{}{}:
	default:
	}
}
