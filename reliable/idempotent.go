package reliable

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/warrenmq/warren/reliable/dedup"
	"github.com/warrenmq/warren/reliable/internal/isolate"
)

// Transactor is a dedup.Store that can write its record in the same transaction as the handler's
// effect. The stores of sqlstore and boltstore implement it.
type Transactor interface {
	dedup.Store
	// InTx begins a transaction and claims the message in it. If the claim's Status is Acquired, it
	// calls handle, with a context from which the store's TxFrom gets the transaction. If handle
	// returns nil, InTx records the message as done and commits. In all other cases it rolls back.
	// It returns the error of handle, or its own.
	InTx(ctx context.Context, key dedup.Key, attempt dedup.Attempt, life dedup.Lifetimes, handle func(context.Context) error) (dedup.Claim, error)
}

const (
	defaultLease = 30 * time.Second
	defaultKeep  = 14 * 24 * time.Hour
	// storePause is how long a consumer pauses when its store returns errors.
	storePause = 5 * time.Second
	// storeTries is how often a consumer tries to complete or release a claim, before it lets the
	// lease expire.
	storeTries = 3
)

// idempotence is the configuration of Idempotent or InTx.
type idempotence struct {
	name  string
	store dedup.Store
	tx    Transactor // nil unless InTx
	life  dedup.Lifetimes
	key   func(*Delivery) string // nil means the message's id
	noID  bool                   // messages without a key are handled anyway
}

// IdempotentOption configures Idempotent and InTx.
type IdempotentOption func(*idempotence)

// DedupKey identifies messages by the returned key instead of their id. With a business key, such
// as an order number, two messages about the same thing take effect once. The key has at most
// dedup.MaxKeyBytes bytes.
func DedupKey(key func(*Delivery) string) IdempotentOption {
	return func(i *idempotence) { i.key = key }
}

// Lease sets how long a message stays reserved for a consumer that has died. The lease is renewed
// while the handler runs. The default is 30 s, the minimum 1 s.
func Lease(d time.Duration) IdempotentOption { return func(i *idempotence) { i.life.Lease = d } }

// Keep sets how long the store remembers that a message was handled. Choose more than the time for
// all retries plus the time that messages can stay in the dead-letter queue. The default is
// 14 days.
func Keep(d time.Duration) IdempotentOption { return func(i *idempotence) { i.life.Keep = d } }

// AcceptNoID handles messages without an id every time they arrive. Without this option they become
// dead letters with ReasonNoID.
func AcceptNoID() IdempotentOption { return func(i *idempotence) { i.noID = true } }

// Idempotent handles each message once: the store remembers the messages that were handled, and
// their duplicates are acknowledged without calling the handler. name identifies the consumer. It
// must be the same in all of its processes and after a restart.
//
// If the program dies after the handler's effect and before the store has recorded it, the message
// is handled again. Only InTx closes this gap.
func Idempotent(name string, store dedup.Store, options ...IdempotentOption) ConsumeOption {
	return func(c *consumeConfig) { c.once = newIdempotence(name, store, nil, options) }
}

// InTx is like Idempotent, but makes the effect happen exactly once. The handler gets a transaction
// from its context, with sqlstore.TxFrom or boltstore.TxFrom, and writes its effect there. The
// record that the message was handled is committed in the same transaction. Anything that the
// handler does outside of the transaction can happen twice.
func InTx(name string, store Transactor, options ...IdempotentOption) ConsumeOption {
	return func(c *consumeConfig) { c.once = newIdempotence(name, store, store, options) }
}

func newIdempotence(name string, store dedup.Store, tx Transactor, options []IdempotentOption) *idempotence {
	i := &idempotence{name: name, store: store, tx: tx, life: dedup.Lifetimes{Lease: defaultLease, Keep: defaultKeep}}
	for _, o := range options {
		o(i)
	}
	if store != nil {
		i.store = steadyStore{store}
	}
	return i
}

func (i *idempotence) validate() error {
	if i.store == nil {
		return errors.New("reliable: Idempotent and InTx need a store, not nil")
	}
	if i.life.Lease < time.Second {
		return fmt.Errorf("reliable: a lease of %v: at least 1s", i.life.Lease)
	}
	if err := dedup.CheckBegin(dedup.Key{Consumer: i.name, ID: "x"}, dedup.Attempt{Number: 1}, i.life); err != nil {
		return fmt.Errorf("reliable: %w", err)
	}
	return nil
}

// attemptOf returns the generation and the number of a delivery's attempt, which the store's fence
// compares.
func attemptOf(d *Delivery) dedup.Attempt {
	return dedup.Attempt{Generation: d.Generation, Number: d.Attempt}
}

// errNotOurs means that the handler was not called, and that the message has been settled.
var errNotOurs = errors.New("the handler was not called")

// once calls the handler, unless the message was handled before. If it returns errNotOurs, it has
// settled the message.
func (c *Consumer) once(t *task) error {
	once := c.config.once
	key := dedup.Key{Consumer: once.name, ID: t.d.ID}
	if once.key != nil {
		key.ID = keyOf(once.key, t.d)
	}
	switch {
	case key.ID == "" && once.noID:
		return c.try(c.work, t.d)
	case key.ID == "":
		return &decision{verdict: toDead, reason: ReasonNoID, err: errors.New("the message has no id, so duplicates cannot be recognized: set message_id when publishing, or use DedupKey")}
	case len(key.ID) > dedup.MaxKeyBytes:
		return Permanent(fmt.Errorf("the key to recognize the message by has %d bytes, at most %d are possible", len(key.ID), dedup.MaxKeyBytes))
	}
	t.key = key
	if once.tx != nil {
		return c.inTx(t)
	}
	claim, err := once.store.Begin(c.work, key, t.at, once.life)
	if err != nil {
		return c.storeFailed(err)
	}
	if claim.Status != dedup.Acquired {
		return c.foreign(t, claim)
	}
	held, release := dedup.Hold(c.work, once.store, claim, c.client.config.Clock)
	err = c.try(held, t.d)
	lost := errors.Is(context.Cause(held), dedup.ErrLost)
	release()
	if lost {
		return c.foreign(t, dedup.Claim{Status: dedup.InProgress, Left: once.life.Lease})
	}
	t.claim, t.held = claim, true
	if err == nil {
		return c.complete(t)
	}
	return err
}

// inTx calls the handler in a transaction of the store.
func (c *Consumer) inTx(t *task) error {
	once := c.config.once
	called := false
	var failed error
	var claim dedup.Claim
	err := callSteadily(func() (err error) {
		claim, err = once.tx.InTx(c.work, t.key, t.at, once.life, func(ctx context.Context) error {
			called = true
			failed = c.try(ctx, t.d)
			return failed
		})
		return err
	})
	switch {
	case failed != nil:
		t.fence = true
		return failed
	case err != nil && !called:
		return c.storeFailed(err)
	case err != nil: // the commit failed, or its outcome is unknown: the next delivery finds out
		return Snooze(storePause)
	case claim.Status != dedup.Acquired:
		return c.foreign(t, claim)
	}
	return nil
}

// storeFailed pauses the consumer, because it can handle nothing without the store.
func (c *Consumer) storeFailed(err error) error {
	if c.work.Err() != nil {
		return ErrDraining
	}
	return Pause(fmt.Errorf("the store of handled messages: %w", err), storePause)
}

// foreign settles a message that was handled before, or that another consumer is handling now.
func (c *Consumer) foreign(t *task, claim dedup.Claim) error {
	if claim.Status == dedup.InProgress {
		// Most leases are released long before they expire. So look again earlier than that, but
		// not so often that looking costs more than handling the message.
		return Snooze(max(claim.Left/8, delayUnit))
	}
	c.client.config.Logger.Info("duplicate acknowledged", "queue", c.queue.Name, "id", t.d.ID, "because", claim.Status)
	t.ack()
	c.settled(t, OutcomeDuplicate)
	return errNotOurs
}

// complete records that the message was handled.
func (c *Consumer) complete(t *task) error {
	err := c.patiently(func() error { return c.config.once.store.Complete(c.step, t.claim) })
	t.held = false
	if err == nil {
		return nil
	}
	// The message was handled, but the store does not know. Another consumer may be handling it
	// already, or will when the lease has expired.
	c.client.config.Logger.Error("a message was handled but could not be recorded; it will be redelivered", "queue", c.queue.Name, "id", t.d.ID, "error", err)
	return Snooze(c.config.once.life.Lease)
}

// fenceTo raises the fence of a message to next. That happens after the copy has been confirmed and
// before the original is acknowledged, so that a consumer which gets the original again sees that
// it was replaced.
func (c *Consumer) fenceTo(t *task, next dedup.Attempt) {
	once := c.config.once
	var err error
	switch {
	case t.held:
		err = c.patiently(func() error { return once.store.Release(c.step, t.claim, next) })
		t.held = false
	case t.fence && next != t.at:
		err = c.patiently(func() error { return dedup.Raise(c.step, once.store, t.key, t.at, next, once.life) })
	}
	if err != nil && !errors.Is(err, dedup.ErrLost) {
		// The lease expires by itself. As a result there can be a second copy of the same attempt.
		c.client.config.Logger.Warn("cannot raise the fence of a message", "queue", c.queue.Name, "id", t.d.ID, "error", err)
	}
}

// patiently calls a method of the store until it succeeds, returns ErrLost, or has failed
// storeTries times.
func (c *Consumer) patiently(f func() error) error {
	pause := 50 * time.Millisecond
	for try := 1; ; try++ {
		err := f()
		if err == nil || errors.Is(err, dedup.ErrLost) || try == storeTries {
			return err
		}
		select {
		case <-time.After(pause):
			pause *= 4
		case <-c.step.Done():
			return err
		}
	}
}

// steadyStore is a store of the user whose methods return, with errors in place of panics.
type steadyStore struct{ dedup.Store }

func (s steadyStore) Begin(ctx context.Context, key dedup.Key, attempt dedup.Attempt, life dedup.Lifetimes) (claim dedup.Claim, err error) {
	err = callSteadily(func() (err error) { claim, err = s.Store.Begin(ctx, key, attempt, life); return err })
	return claim, err
}

func (s steadyStore) Complete(ctx context.Context, c dedup.Claim) error {
	return callSteadily(func() error { return s.Store.Complete(ctx, c) })
}

func (s steadyStore) Release(ctx context.Context, c dedup.Claim, next dedup.Attempt) error {
	return callSteadily(func() error { return s.Store.Release(ctx, c, next) })
}

// callSteadily calls the user's function f, and turns a panic or runtime.Goexit into an error.
func callSteadily(f func() error) (err error) {
	if exit := isolate.Call(func() { err = f() }); exit != nil {
		return exit
	}
	return err
}
