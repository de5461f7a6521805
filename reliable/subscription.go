package reliable

import (
	"context"
	"errors"
	"time"

	"github.com/warrenmq/warren/reliable/internal/link"
	"github.com/warrenmq/warren/reliable/internal/subscription"
	"github.com/warrenmq/warren/reliable/internal/topology"
)

// errPaused means that a subscription has ended because the consumer pauses.
var errPaused = errors.New("the consumer pauses")

// subscribe declares the queue, opens a channel on conn and starts to consume.
func (c *Consumer) subscribe(ctx context.Context, conn *link.Conn) (*subscription.Subscription, error) {
	if err := c.client.declarer.renew(ctx, c.link, conn); err != nil {
		return nil, err
	}
	own := c.queue.plan().Topology(c.client.networkOf(c.kind), c.client.server)
	if err := c.client.declarer.on(ctx, conn, own); err != nil {
		return nil, err
	}
	// A deleted queue has lost these bindings, too. If more is missing, the first retry restores it.
	_ = c.client.declarer.on(ctx, conn, c.queue.plan().Delays(c.delays, c.client.server))
	return subscription.Open(ctx, conn, subscription.Config{
		Queue: c.queue.Name, Prefetch: c.config.prefetch, Exclusive: c.config.exclusive, Unsettled: &c.open,
	})
}

// keep keeps the consumer subscribed until it stops.
func (c *Consumer) keep(sub *subscription.Subscription) {
	defer close(c.keeper)
	for {
		fault := c.wait(sub)
		if c.life.Err() != nil {
			sub.Cancel()
			c.current.End()
			<-c.step.Done() // the handlers have ended, or Stop has stopped waiting for them
			sub.Flush()
			if c.kind == topology.Quorum && !sub.Gone() {
				time.Sleep(c.client.server.SettleTime())
			}
			sub.Close()
			return
		}
		c.current.Set(nil, fault)
		if fault == errPaused {
			c.rest(sub)
		} else {
			c.client.config.Logger.Warn("subscription lost", "queue", c.queue.Name, "error", fault)
		}
		sub.Close()
		if sub = c.resubscribe(sub.Conn.Epoch - 1); sub == nil {
			c.current.End()
			return
		}
		c.current.Set(sub, nil)
		c.client.config.Logger.Info("subscribed again", "queue", c.queue.Name)
	}
}

// rest pauses the consumer: it cancels the subscription, waits until all delivered messages are
// settled, and then waits for the end of the pause.
func (c *Consumer) rest(sub *subscription.Subscription) {
	sub.Cancel()
	for settled := false; !settled; {
		select {
		case <-time.After(5 * time.Millisecond):
			settled = sub.Ended() && sub.Unsettled() == 0
		case <-sub.Over():
			settled = true
		case <-c.life.Done():
			return
		}
	}
	for left := c.pause(); left > 0; left = c.pause() {
		wake := make(chan struct{})
		stop := c.client.config.Clock.AfterFunc(left, func() { close(wake) })
		select {
		case <-wake:
		case <-c.life.Done():
			stop()
			return
		}
	}
}

// wait returns when the subscription has ended, with the reason, or when the consumer stops.
func (c *Consumer) wait(sub *subscription.Subscription) error {
	for {
		select {
		case <-c.life.Done():
			return nil
		case <-sub.Over():
			if sub.Conn.Over() {
				return sub.Conn.Err()
			}
			return errors.New("the channel was closed")
		case <-sub.Finished():
			if sub.Gone() {
				continue
			}
			return link.ErrCancelled
		case <-c.pauses:
			if c.pause() > 0 {
				return errPaused
			}
		}
	}
}

// resubscribe tries until it succeeds. It returns nil if the consumer stops first.
func (c *Consumer) resubscribe(epoch uint64) *subscription.Subscription {
	for attempt := 0; ; attempt++ {
		conn, err := c.link.Conn(c.life, epoch)
		if err != nil {
			return nil
		}
		if conn.Over() {
			epoch = conn.Epoch
			continue
		}
		sub, err := c.subscribe(c.life, conn)
		if err == nil {
			return sub
		}
		if c.life.Err() != nil {
			return nil
		}
		c.current.Set(nil, err)
		if !conn.Over() {
			c.client.config.Logger.Warn("cannot subscribe", "queue", c.queue.Name, "error", err)
		}
		select {
		case <-conn.Done():
			epoch = conn.Epoch
		case <-c.life.Done():
			return nil
		case <-time.After(min(10*time.Second, 50*time.Millisecond<<min(attempt, 10))):
		}
	}
}
