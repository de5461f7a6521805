package demo

import (
	"context"
	"sync"
	"time"

	"github.com/warrenmq/warren/reliable"
)

// arrival is a message and the time of its arrival. Its handler waits until the step has
// decided what the handler returns.
type arrival[T any] struct {
	*reliable.Message[T]
	at        time.Time
	duplicate bool // its id was handled before, so it is already settled and no handler waits
	decision  chan error
}

// consumer passes the messages of its handlers to the step, one by one. All messages
// whose handlers are waiting count as held, even if the step has not looked at them yet.
type consumer[T any] struct {
	ledger *ledger
	inbox  chan *arrival[T]

	mu      sync.Mutex
	held    map[*arrival[T]]bool
	maxHeld int
	handled int
}

// inboxSize is larger than the number of messages in any step, so that no handler has to
// wait for room in the inbox.
const inboxSize = 2048

// drainWithin is how long handlers may hold undecided messages after the step is over.
// Messages that the step has decided about are settled, however long that takes.
const drainWithin = 200 * time.Millisecond

// consume starts a consumer. If a program has several, only the last one is told about
// duplicates.
func consume[T any](ctx context.Context, s *stage, p *program, q reliable.Queue, options ...reliable.ConsumeOption) (*consumer[T], error) {
	s.doing = "starting a consumer on " + q.Name
	c := &consumer[T]{ledger: s.ledger, inbox: make(chan *arrival[T], inboxSize), held: map[*arrival[T]]bool{}}
	p.mu.Lock()
	p.duplicate = func(d *reliable.Delivery) {
		c.inbox <- &arrival[T]{Message: &reliable.Message[T]{Delivery: d}, at: time.Now(), duplicate: true}
	}
	p.mu.Unlock()
	_, err := reliable.Consume(ctx, p.client, q, c.handle,
		append([]reliable.ConsumeOption{reliable.Use(c.count), reliable.DrainTimeout(drainWithin)}, options...)...)
	return c, err
}

// count counts each delivery, including those that cannot be read.
func (c *consumer[T]) count(next reliable.HandlerFunc) reliable.HandlerFunc {
	return func(ctx context.Context, d *reliable.Delivery) error {
		c.ledger.arrived(d)
		return next(ctx, d)
	}
}

// handle passes the message to the step and returns the step's decision.
func (c *consumer[T]) handle(ctx context.Context, m *reliable.Message[T]) error {
	a := &arrival[T]{Message: m, at: time.Now(), decision: make(chan error, 1)}
	c.mu.Lock()
	c.held[a] = true
	c.maxHeld = max(c.maxHeld, len(c.held))
	c.mu.Unlock()
	c.inbox <- a
	select {
	case err := <-a.decision:
		return err
	case <-ctx.Done(): // the step is over
	}
	select {
	case err := <-a.decision: // the step decided before the context ended
		return err
	default:
		return context.Cause(ctx)
	}
}

// decide makes the handler return err.
func (c *consumer[T]) decide(a *arrival[T], err error) {
	c.mu.Lock()
	delete(c.held, a) // delete it first, because the next message may arrive right after the decision
	c.mu.Unlock()
	a.decision <- err
}

// next waits for a message. ok is false if none arrived in time.
func (c *consumer[T]) next(ctx context.Context, within time.Duration) (a *arrival[T], ok bool, err error) {
	timer := time.NewTimer(within)
	defer timer.Stop()
	select {
	case a := <-c.inbox:
		return a, true, nil
	case <-timer.C:
		return nil, false, nil
	case <-ctx.Done():
		return nil, false, context.Cause(ctx)
	}
}

// await is next, but it is a mismatch that ends the step if no message arrives in time.
func (c *consumer[T]) await(ctx context.Context, s *stage, what string) (*arrival[T], error) {
	return c.awaitDelayed(ctx, s, what, 0)
}

// awaitDelayed is await for a message that arrives after a delay.
func (c *consumer[T]) awaitDelayed(ctx context.Context, s *stage, what string, delay time.Duration) (*arrival[T], error) {
	s.doing = "waiting for " + what
	a, ok, err := c.next(ctx, delay+s.limits.patience)
	if err != nil {
		return nil, err
	}
	if !ok {
		s.fail("%s did not arrive within %v", what, delay+s.limits.patience)
		return nil, errMissing
	}
	return a, nil
}

// done counts one message that was handled successfully.
func (c *consumer[T]) done() {
	c.mu.Lock()
	c.handled++
	c.mu.Unlock()
	c.ledger.count(func(t *Counts) { t.Handled++ })
}

// finish is the successful end of most deliveries: the work is done, and then the message
// is acked.
func (c *consumer[T]) finish(a *arrival[T]) {
	c.done()
	c.decide(a, nil)
}

// abandon makes all waiting handlers return an error.
func (c *consumer[T]) abandon(err error) {
	c.mu.Lock()
	held := c.held
	c.held = map[*arrival[T]]bool{}
	c.mu.Unlock()
	for a := range held {
		a.decision <- err
	}
}

// holding returns how many messages are undecided now, the highest number so far, and how
// many were handled.
func (c *consumer[T]) holding() (now, most, handled int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.held), c.maxHeld, c.handled
}

// heldIDs returns the ids of the undecided messages, in no particular order.
func (c *consumer[T]) heldIDs() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	ids := make([]string, 0, len(c.held))
	for a := range c.held {
		ids = append(ids, a.ID)
	}
	return ids
}
