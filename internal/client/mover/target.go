package mover

import (
	"context"
	"errors"
	"fmt"
	"strings"

	amqp "github.com/rabbitmq/amqp091-go"
)

// Result is what has become of a copy.
type Result int

// The results. Only Stored lets the original go.
const (
	Unknown    Result = iota // the answer is missing, so the target may have the copy or not
	Stored                   // a queue has it
	Unroutable               // no queue was there for it
	Refused                  // a queue is full, or the broker has closed the channel because of this copy
	Duplicate                // deduplication has dropped it
)

func (r Result) String() string {
	return [...]string{"unknown", "stored", "unroutable", "refused", "duplicate"}[r]
}

// Outcome is the answer to one copy.
type Outcome struct {
	Result Result
	// Err is nil if and only if the copy is Stored. It wraps an *amqp.Error if the channel was closed.
	Err error
	// Changed is how a stored copy differs from what was asked for.
	Changed Change
}

var (
	// ErrFull is the Err of a copy that the broker has refused with basic.nack.
	ErrFull      = errors.New("the target refuses the message: a queue is full or cannot store it")
	errDuplicate = errors.New("the target drops the message as a duplicate")
	errInDoubt   = errors.New("the target has returned a message, which may be this one")
)

const (
	// maxBatch is how many copies are unconfirmed at most. There is room for as many returns, because the
	// library drops a return that nobody takes.
	maxBatch = 1024
	// smallBytes is a size of message that every broker is expected to accept.
	smallBytes = 64 << 10
	// maxKinds bounds what a Target remembers.
	maxKinds = 4096
)

// Target publishes copies to one broker, on a channel of its own.
type Target struct {
	conn             *amqp.Connection
	extended, tapped bool
	channel          *confirming // nil if it has to be opened

	// A broker closes the channel at a copy that it does not allow, and then does not confirm the earlier
	// ones. So a copy is published alone unless one of its kind and size has been answered.
	tried        map[kind]bool
	triedBytes   int
	refusedUsers map[string]bool
}

// kind is what a broker checks of a publish.
type kind struct{ exchange, seenExchange, userID string }

func kindOf(c *Copy) kind {
	k := kind{exchange: c.To.Exchange, seenExchange: c.To.Exchange, userID: c.Message.UserId}
	if c.Seen != nil {
		k.seenExchange = c.Seen.Exchange
	}
	return k
}

// confirming is a channel in confirm mode.
type confirming struct {
	*amqp.Channel
	returns chan amqp.Return
	closed  chan *amqp.Error
}

// NewTarget returns a Target on conn, which it never closes.
func NewTarget(conn *amqp.Connection) *Target {
	return &Target{conn: conn, extended: Extended(conn), tapped: tapped(conn), tried: map[kind]bool{}, triedBytes: smallBytes, refusedUsers: map[string]bool{}}
}

// Close closes the channel. It does not wait for that, because a broker with an alarm does not answer.
func (t *Target) Close() {
	if ch := t.channel; ch != nil {
		t.channel = nil
		go ch.Close() // ends with the connection at the latest
	}
}

// Publish publishes the copies in order, and returns the outcome of each. It waits for a slow or blocked broker
// until ctx ends.
func (t *Target) Publish(ctx context.Context, copies []Copy) []Outcome {
	outcomes := make([]Outcome, 0, len(copies))
	for len(outcomes) < len(copies) {
		outcomes = append(outcomes, t.publishSome(ctx, copies[len(outcomes):])...)
	}
	return outcomes
}

// publishSome publishes as many of the first copies as can be on their way together, and at least one.
func (t *Target) publishSome(ctx context.Context, copies []Copy) []Outcome {
	batch := make([]Copy, 0, min(len(copies), maxBatch))
	for _, c := range copies[:cap(batch)] {
		c = t.fitted(c)
		known := t.tried[kindOf(&c)] && len(c.Message.Body) <= t.triedBytes
		if known || len(batch) == 0 {
			batch = append(batch, c)
		}
		if !known {
			break
		}
	}
	outcomes := t.send(ctx, batch)
	var said *amqp.Error
	if o := &outcomes[0]; len(batch) == 1 && errors.As(o.Err, &said) && said.Server && said.Recover {
		o.Result = Refused
		if id := copies[0].Message.UserId; said.Code == amqp.PreconditionFailed && strings.Contains(said.Reason, "user_id") && !t.refusedUsers[id] {
			t.refusedUsers[id] = true
			return t.publishSome(ctx, copies[:1])
		}
	}
	for i := range outcomes {
		o, c := &outcomes[i], &batch[i]
		if o.Result == Unknown || errors.As(o.Err, &said) || len(t.tried) > maxKinds {
			clear(t.tried) // an exchange or a right may be gone
			t.triedBytes = smallBytes
		} else if len(batch) == 1 {
			t.tried[kindOf(c)], t.triedBytes = true, max(t.triedBytes, len(c.Message.Body))
		}
		if o.Result == Stored {
			if o.Changed = Changes(t.conn, c) &^ ChangedUserID; c.Message.UserId != copies[i].Message.UserId {
				o.Changed |= ChangedUserID
			}
		}
	}
	return outcomes
}

// fitted returns c without what this connection cannot publish.
func (t *Target) fitted(c Copy) Copy {
	if t.refusedUsers[c.Message.UserId] {
		e := ExactOf(c.Message.Headers)
		e.Flags &^= flag(propUserID)
		e.Put(&c.Message)
		c.Message.UserId = ""
	}
	if !t.tapped {
		Exact{}.Put(&c.Message)
	}
	return c
}

// written is a publish that has left, or the reason why it has not.
type written struct {
	confirm *amqp.DeferredConfirmation
	invalid bool // the library does not accept the copy
	err     error
}

// send publishes a batch and waits for the answers.
func (t *Target) send(ctx context.Context, batch []Copy) []Outcome {
	outcomes := make([]Outcome, len(batch))
	ch, err := t.open(ctx)
	if err != nil {
		for i := range outcomes {
			outcomes[i].Err = fmt.Errorf("no channel to the target: %w", err)
		}
		return outcomes
	}
	sent := make(chan written, len(batch))
	go t.write(ctx, ch, batch, sent) // a write blocks during an alarm
	unanswered := false
	for i := range outcomes {
		w, ok := await(ctx, sent)
		if ok && w.confirm != nil {
			_, ok = await(ctx, w.confirm.Done())
		}
		switch {
		case w.invalid:
			outcomes[i] = Outcome{Result: Refused, Err: w.err}
		case ok && w.err == nil && w.confirm.Acked():
			outcomes[i].Result = Stored
		case ok && w.err == nil && !ch.IsClosed(): // the end of a channel looks like a nack
			outcomes[i] = Outcome{Result: Refused, Err: ErrFull}
		default:
			unanswered = true
		}
	}
	var returns []amqp.Return
	for len(ch.returns) > 0 { // each has come before its confirm
		returns = append(returns, <-ch.returns)
	}
	if unanswered {
		why := ch.whyEnded(ctx)
		for i := range outcomes {
			if outcomes[i].Result == Unknown {
				outcomes[i].Err = why
			}
		}
		t.Close() // late answers must not be taken for those of the next batch
	}
	if len(returns) > 0 {
		applyReturns(returns, batch, outcomes)
	}
	return outcomes
}

func (t *Target) write(ctx context.Context, ch *confirming, batch []Copy, sent chan<- written) {
	for i := 0; i < len(batch) && ctx.Err() == nil; i++ {
		c := &batch[i]
		if err := c.Message.Headers.Validate(); err != nil {
			sent <- written{invalid: true, err: err}
			continue
		}
		confirm, err := ch.PublishWithDeferredConfirm(c.To.Exchange, c.To.Key, true, false, Prepare(t.extended, c))
		sent <- written{confirm: confirm, err: err}
		if err != nil && !errors.Is(err, amqp.ErrClosed) {
			ch.Close() // half a message may have been written; and whyEnded waits for this
		}
	}
}

// await receives from c. What is there already counts even if ctx has ended.
func await[T any](ctx context.Context, c <-chan T) (v T, ok bool) {
	select {
	case v = <-c:
		return v, true
	case <-ctx.Done():
	}
	select {
	case v = <-c:
		return v, true
	default:
		return v, false
	}
}

// whyEnded says why answers are missing.
func (ch *confirming) whyEnded(ctx context.Context) error {
	said, ok := await(ctx, ch.closed)
	switch {
	case !ok:
		return fmt.Errorf("the target has not confirmed the message: %w", context.Cause(ctx))
	case said == nil:
		said = amqp.ErrClosed
	}
	return fmt.Errorf("the channel to the target has ended: %w", said)
}

// open returns the channel, which it opens if necessary.
func (t *Target) open(ctx context.Context) (*confirming, error) {
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	if t.channel != nil && !t.channel.IsClosed() {
		return t.channel, nil
	}
	var err error
	opened := make(chan *confirming)
	go func() {
		var c confirming
		if c.Channel, err = t.conn.Channel(); err == nil {
			c.returns, c.closed = c.NotifyReturn(make(chan amqp.Return, maxBatch)), c.NotifyClose(make(chan *amqp.Error, 1))
			err = c.Confirm(false)
		}
		select {
		case opened <- &c:
		case <-ctx.Done():
			if c.Channel != nil {
				c.Close()
			}
		}
	}()
	c, ok := await(ctx, opened)
	if !ok {
		return nil, context.Cause(ctx)
	}
	if err != nil {
		return nil, err
	}
	t.channel = c
	return c, nil
}
