package transfer

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/internal/client/amqpconv"
	"github.com/warrenmq/warren/internal/client/mover"
	"github.com/warrenmq/warren/internal/mgmt/shovel"
	"github.com/warrenmq/warren/internal/platform/clock"
)

// errInMemory keeps a broker that was started for a trial, with the definitions of a real one, from taking live
// messages.
var errInMemory = errors.New(`this broker has no data directory, so the messages that the shovel takes from another broker would be lost ` +
	`when it stops: start it with --data, or add "dest-allow-memory": true to the shovel`)

// move connects to the source and moves messages. Failures of the target do not end it: the source would count
// the messages on their way as failed deliveries.
func (w *worker) move(ctx context.Context) error {
	guarded := w.host.InMemory && !w.spec.AllowMemory
	intoMemory := guarded && !slices.ContainsFunc(w.spec.Target.URIs, func(uri string) bool { return !shovel.IsLocal(uri) })
	source, err := w.source(ctx)
	if err != nil {
		if intoMemory && !slices.ContainsFunc(w.spec.Source.URIs, shovel.IsLocal) {
			return fmt.Errorf("failed to connect to source: %w; besides, %w", err, errInMemory)
		}
		return fmt.Errorf("failed to connect to source: %w", err)
	}
	defer w.guard(ctx, source, 2*mover.FinishWithin)() // it is needed after the target, to give messages back
	if !w.spec.Source.HasExchange {
		defer source.hangUp()
	}
	t := &destination{worker: w, notOwn: guarded && !source.own}
	defer t.hangUp()
	if t.notOwn && intoMemory {
		return w.refuse()
	}
	queue, ready, autoDelete := w.spec.Source.Queue, 0, false
	if w.spec.Source.HasExchange {
		err = w.private.bind(&w.spec.Source)
		queue = w.private.name
	} else if ready, err = declare(source.Connection, queue, &w.spec.Source); err == nil {
		autoDelete, _ = mover.AutoDeletes(source.Channel, queue) // if that is not known, it may be a stream, which cannot be polled
	}
	if err != nil {
		return fmt.Errorf("failed to set up topology: %w", err)
	}
	p := &mover.Pipe{
		Source: source.Connection, Queue: queue, Poll: autoDelete, ConsumerTag: w.spec.ConsumerName, Arguments: amqpconv.ClientTable(w.spec.ConsumerArgs), Window: w.spec.Prefetch,
		Most: w.begin(source, ready), AckFirst: w.spec.Ack == shovel.NoAck, Hold: w.host.Hold, Progress: &w.progress, Target: t.open, Drop: w.drop,
		Stalled: func(why error, since time.Duration) error { return w.stalled(ctx, why, since) },
		Copy:    func(d *amqp.Delivery) (mover.Copy, error) { return w.copyOf(d, source.uri, w.target.uri), nil },
	}
	if err = p.Run(ctx); errors.Is(err, errInMemory) {
		return w.refuse()
	}
	return err
}

// refuse ends an attempt that would move messages into memory. Nothing is to pile up at the source for it.
func (w *worker) refuse() error {
	if w.private != nil {
		w.private.hangUp()
		w.private = nil
	}
	return errInMemory
}

// source returns a connection to the source. For an exchange, that is the earlier one if it still works.
func (w *worker) source(ctx context.Context) (*link, error) {
	if w.private != nil && !w.private.IsClosed() {
		return w.private.link, nil
	}
	l, err := w.connect(ctx, &w.spec.Source)
	if err == nil && w.spec.Source.HasExchange {
		w.private = &privateQueue{link: l}
	}
	return l, err
}

// begin notes the source, whose queue has so many messages, and returns how many more to take.
func (w *worker) begin(source *link, ready int) int64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.status.SourceURI = shovel.Redact(source.uri)
	if !w.limited {
		w.limited, w.limit = true, w.spec.DeleteAfter
		if w.limit == shovel.QueueLength {
			w.limit = int64(ready)
		}
	}
	if w.limit < 0 {
		return -1
	}
	return max(w.limit-w.progress.Taken(), 0)
}

// destination is the target of one call of move.
type destination struct {
	*worker
	notOwn  bool   // it must not be the broker that runs the shovel
	unguard func() // nil without a connection
	opened  bool   // open has succeeded before
}

// open connects unless it is connected, and declares what is missing.
func (t *destination) open(ctx context.Context) (*amqp.Connection, error) {
	if t.unguard == nil || t.target.IsClosed() {
		t.hangUp()
		l, err := t.connect(ctx, &t.spec.Target)
		if err != nil {
			return nil, fmt.Errorf("failed to connect to destination: %w", err)
		}
		t.mu.Lock()
		t.target, t.status.TargetURI = l, shovel.Redact(l.uri)
		t.mu.Unlock()
		t.unguard = t.guard(ctx, l, mover.FinishWithin)
	}
	if t.notOwn && t.target.own {
		return nil, errInMemory
	}
	if err := t.prepare(); err != nil {
		return nil, fmt.Errorf("failed to set up topology: %w", err)
	}
	if t.spec.KeepRoute && !mover.Extended(t.target.Connection) {
		t.warn("the target of a shovel cannot keep the exchange and the routing key of messages, so its consumers see the default exchange and the name of the queue")
	}
	if !t.opened { // later, only a stored message shows that a failure is over
		t.opened = true
		t.set(shovel.Running, "")
	}
	return t.target.Connection, nil
}

// prepare declares the target queue, or makes sure that the target exchange is there.
func (t *destination) prepare() error {
	e := &t.spec.Target
	if e.Queue != "" {
		_, err := declare(t.target.Connection, e.Queue, e)
		return err
	}
	if e.Exchange == "" {
		return nil
	}
	ch, err := t.target.Channel()
	if err != nil {
		return err
	}
	defer ch.Close()
	if err := ch.ExchangeDeclarePassive(e.Exchange, "", false, false, false, false, nil); notFound(err) {
		return err
	}
	return nil // a user may be allowed to publish and not to ask
}

func (t *destination) hangUp() {
	if t.unguard != nil {
		t.target.hangUp()
		t.unguard()
		t.unguard = nil
	}
}

// stalled implements mover.Pipe.Stalled. A full or slow target leaves the shovel running. Everything else is a
// failure, after which it waits for its reconnect delay.
func (w *worker) stalled(ctx context.Context, why error, since time.Duration) error {
	var notStored *mover.NotStoredError
	switch {
	case why == nil:
		w.set(shovel.Running, "")
	case errors.Is(why, errInMemory):
		return why
	case errors.Is(why, mover.ErrFull) || errors.Is(why, mover.ErrSlow) || errors.As(why, &notStored) && notStored.Result == mover.Unroutable:
		if w.set(shovel.Running, why.Error()); since >= time.Second {
			w.warn("a shovel waits for its target, and keeps its messages", "reason", why)
		}
	case w.spec.ReconnectDelay == 0:
		return why
	default:
		w.fail(why)
		_ = clock.Sleep(ctx, w.spec.ReconnectDelay)
	}
	return nil
}

// drop implements mover.Pipe.Drop. An exchange may route nowhere, and deduplication is what its user has asked
// for. But a queue that the shovel names has to be there.
func (w *worker) drop(o mover.Outcome) bool {
	e := &w.spec.Target
	switch {
	case o.Result == mover.Duplicate:
	case e.Queue != "" || e.HasExchange && e.Exchange == "" && e.HasKey:
		return false
	default:
		w.warn("a shovel drops messages, because its target routes them to no queue", "dropped", w.progress.Unroutable.Load()+1)
	}
	return true
}
