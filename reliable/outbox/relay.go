package outbox

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/warrenmq/warren/reliable/internal/isolate"
)

// Publisher sends messages to a broker. A Relay makes one call at a time. If a method panics or
// calls runtime.Goexit, publishing the message has failed.
type Publisher interface {
	// Publish sends the message, and may wait until there is room for it. The returned function
	// waits for the broker's confirm. It returns nil if the broker has the message in a queue. The
	// Relay calls it once, unless err is set.
	Publish(ctx context.Context, m Message) (wait func(context.Context) error, err error)
}

// PublisherFunc is a function that implements Publisher.
type PublisherFunc func(ctx context.Context, m Message) (wait func(context.Context) error, err error)

// Publish implements Publisher by calling f.
func (f PublisherFunc) Publish(ctx context.Context, m Message) (func(context.Context) error, error) {
	return f(ctx, m)
}

// Source is a table of waiting messages: an [Outbox], or the one in package boltoutbox.
type Source interface {
	// Deliver takes up to limit messages that are due, in order, and calls publish with them. It
	// removes the messages that were confirmed, and puts back those that failed, for the time in
	// Outcome.Retry. It takes no message with a Key while an earlier one with the same Key is put
	// back. The context of publish ends early enough that no other relay can have taken the
	// messages by then. Deliver returns 0, nil if nothing is due, or if another relay has the
	// messages that are.
	Deliver(ctx context.Context, limit int, publish func(context.Context, []Row) []Outcome) (taken int, err error)
}

// Notifier is a Source that learns of commits. If a Relay's Source is a Notifier, the Relay rests
// until a commit or its next poll, whichever comes first.
type Notifier interface {
	// OnCommit makes the Source call wake after each commit of a transaction that has added
	// messages, if it learns of the commit. That ends when forget is called. wake does not wait.
	OnCommit(wake func()) (forget func())
}

// Outcome is what has happened to a row. The zero value means that it was not tried, and stays as
// it is.
type Outcome struct {
	Confirmed bool
	Err       error         // why publishing it has failed
	Retry     time.Duration // time until the next attempt, after a failure
}

// Batch describes one round of a relay, for metrics.
type Batch struct {
	Taken     int           // number of messages that were due
	Confirmed int           // number of messages published and removed
	Failed    int           // number of messages tried and put back
	Oldest    time.Duration // longest time that a confirmed message has waited since it was added or due
	Took      time.Duration
	Failure   error // error of the first message that failed
	Err       error // the table could not be read or written; confirmed messages are then published again
}

// RelayOptions configures [NewRelay]. The zero value works.
type RelayOptions struct {
	// Batch is how many messages the relay takes at a time, at most MaxBatch. 0 means 100.
	Batch int
	// Poll is how long the relay rests when nothing is due, unless it is woken, at least 1 ms. 0
	// means 1 s.
	Poll time.Duration
	// MinBackoff and MaxBackoff bound how long a failed message waits for its next attempt. The
	// time doubles with each failure, with jitter. 0 means 1 s and 5 min. MaxBackoff is at most
	// 24 h.
	MinBackoff, MaxBackoff time.Duration
	// Observe is called after each round that found messages or failed. If it panics or calls
	// runtime.Goexit, the relay logs that.
	Observe func(Batch)
	// Logger gets a line for each round with failures. Nil means slog.Default().
	Logger *slog.Logger
	// Now and After replace the machine's clock in tests. Nil means time.Now and time.After.
	Now   func() time.Time
	After func(time.Duration) <-chan time.Time
}

// MaxBatch is the largest number of messages that a relay takes at a time.
const MaxBatch = 1000

// Relay publishes the messages that wait in a Source.
type Relay struct {
	source    Source
	publisher Publisher
	o         RelayOptions
	wake      chan struct{}
	confirmed atomic.Uint64
	failed    atomic.Uint64
}

// NewRelay returns a relay. It does nothing until you call [Relay.Run].
func NewRelay(source Source, p Publisher, o RelayOptions) (*Relay, error) {
	o.Batch = cmp.Or(o.Batch, 100)
	for _, d := range []struct {
		value    *time.Duration
		standard time.Duration
	}{{&o.Poll, time.Second}, {&o.MinBackoff, time.Second}, {&o.MaxBackoff, 5 * time.Minute}} {
		if *d.value == 0 {
			*d.value = d.standard
		}
	}
	switch {
	case o.Batch < 1 || o.Batch > MaxBatch:
		return nil, fmt.Errorf("a batch of %d messages: from 1 to %d", o.Batch, MaxBatch)
	case o.Poll < time.Millisecond:
		return nil, fmt.Errorf("a poll every %v: at least 1 ms", o.Poll)
	case o.MinBackoff < time.Millisecond || o.MaxBackoff < o.MinBackoff || o.MaxBackoff > maxBackoff:
		return nil, fmt.Errorf("a backoff from %v to %v: at least 1 ms, at most %v, and not falling", o.MinBackoff, o.MaxBackoff, maxBackoff)
	}
	o.Logger = cmp.Or(o.Logger, slog.Default())
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.After == nil {
		o.After = time.After
	}
	return &Relay{source: source, publisher: p, o: o, wake: make(chan struct{}, 1)}, nil
}

const maxBackoff = 24 * time.Hour

// Wake makes a resting relay look for messages immediately. If the Source is a [Notifier], it wakes
// the relay by itself; call Wake for changes that the Source does not see, such as those of other
// processes.
func (r *Relay) Wake() {
	select {
	case r.wake <- struct{}{}:
	default: // it will look anyway
	}
}

// Confirmed returns how many messages this relay has published and removed.
func (r *Relay) Confirmed() uint64 { return r.confirmed.Load() }

// Failed returns how many attempts to publish have failed.
func (r *Relay) Failed() uint64 { return r.failed.Load() }

// Run publishes until ctx ends. It then finishes the current batch and returns nil. If the broker
// or the database does not respond, Run logs that and tries again, with growing pauses.
func (r *Relay) Run(ctx context.Context) error {
	if n, is := r.source.(Notifier); is {
		defer n.OnCommit(r.Wake)()
	}
	troubles := 0
	for ctx.Err() == nil {
		batch := r.round(ctx)
		if batch.Err != nil || batch.Failed > 0 {
			isolate.Call(func() {
				r.o.Logger.Warn("outbox relay", "taken", batch.Taken, "confirmed", batch.Confirmed, "failed", batch.Failed,
					"error", errors.Join(batch.Err, batch.Failure))
			})
		}
		var pause time.Duration
		switch {
		case batch.Err != nil, batch.Taken > 0 && batch.Confirmed == 0:
			// Nothing works. Continuing would only add a failure to every waiting message.
			troubles++
			pause = r.backoff(troubles)
		case batch.Taken == 0:
			troubles = 0
			pause = r.o.Poll
		default:
			troubles = 0
			continue
		}
		wake := r.wake
		if troubles > 0 {
			wake = nil // new messages are no reason to try earlier
		}
		select {
		case <-ctx.Done():
		case <-wake:
		case <-r.o.After(pause):
		}
	}
	return nil
}

// round delivers one batch.
func (r *Relay) round(ctx context.Context) (batch Batch) {
	start := r.o.Now()
	exit := isolate.Call(func() { batch.Taken, batch.Err = r.deliver(ctx, &batch) })
	if exit != nil {
		batch.Err = exit
	}
	if batch.Err != nil {
		batch.Confirmed = 0 // they are still in the table
	}
	r.confirmed.Add(uint64(batch.Confirmed))
	r.failed.Add(uint64(batch.Failed))
	batch.Took = r.o.Now().Sub(start)
	if r.o.Observe != nil && (batch.Taken > 0 || batch.Err != nil) {
		if exit := isolate.Call(func() { r.o.Observe(batch) }); exit != nil {
			isolate.Call(func() {
				r.o.Logger.Error("outbox relay: RelayOptions.Observe failed", "error", exit, "stack", string(exit.Stack))
			})
		}
	}
	return batch
}

// deliver lets the source deliver one batch, and counts the outcomes.
func (r *Relay) deliver(ctx context.Context, batch *Batch) (taken int, err error) {
	return r.source.Deliver(context.WithoutCancel(ctx), r.o.Batch, func(ctx context.Context, rows []Row) []Outcome {
		outcomes := r.publish(ctx, rows)
		for i, o := range outcomes {
			switch {
			case o.Confirmed:
				batch.Confirmed++
				since := rows[i].Added
				if rows[i].DeliverAt.After(since) {
					since = rows[i].DeliverAt
				}
				batch.Oldest = max(batch.Oldest, r.o.Now().Sub(since))
			case o.Err != nil:
				batch.Failed++
				if batch.Failure == nil {
					batch.Failure = fmt.Errorf("message %s: %w", rows[i].ID, o.Err)
				}
			}
		}
		return outcomes
	})
}

// publish tries the rows: those with the same key one after the other, all others at the same time.
// After a failure, it does not try the rows behind it with the same key.
func (r *Relay) publish(ctx context.Context, rows []Row) []Outcome {
	outcomes := make([]Outcome, len(rows))
	lines := inLines(rows)
	type flight struct {
		line int
		wait func(context.Context) error
	}
	var flights []flight
	for len(lines) > 0 && ctx.Err() == nil {
		flights = flights[:0]
		failed := func(line int, err error) {
			row := lines[line][0]
			outcomes[row] = Outcome{Err: told(err), Retry: r.backoff(rows[row].Attempts + 1)}
			lines[line] = nil
		}
		for line := range lines {
			if ctx.Err() != nil {
				break // not tried, so it is not a failure
			}
			var wait func(context.Context) error
			err := call(func() (err error) { wait, err = r.publisher.Publish(ctx, rows[lines[line][0]].Message); return err })
			if err != nil {
				failed(line, err)
				continue
			}
			flights = append(flights, flight{line, wait})
		}
		for _, f := range flights {
			if err := call(func() error { return f.wait(ctx) }); err != nil {
				failed(f.line, err)
				continue
			}
			outcomes[lines[f.line][0]] = Outcome{Confirmed: true}
			lines[f.line] = lines[f.line][1:]
		}
		rest := lines[:0]
		for _, line := range lines {
			if len(line) > 0 {
				rest = append(rest, line)
			}
		}
		lines = rest
	}
	return outcomes
}

// call calls a function of the publisher. If the function panics or calls runtime.Goexit, call
// returns an error, so that only the message fails and the relay continues.
func call(f func() error) (err error) {
	if exit := isolate.Call(func() { err = f() }); exit != nil {
		return exit
	}
	return err
}

// told returns err, or another error if err.Error panics or calls runtime.Goexit. The source stores
// the text of the error, and a failure there would keep it from recording the confirmed messages.
func told(err error) error {
	if exit := isolate.Call(func() { _ = err.Error() }); exit != nil {
		return fmt.Errorf("an error of type %T whose text cannot be had: %w", err, exit)
	}
	return err
}

// inLines groups the rows, given by their index, into lines in which each row has to wait for the
// one before: one line for each key, and one for each row without a key.
func inLines(rows []Row) (all [][]int) {
	byKey := map[string]int{}
	for i := range rows {
		key := rows[i].Key
		line, known := byKey[key]
		if key == "" || !known {
			line = len(all)
			byKey[key] = line
			all = append(all, nil)
		}
		all[line] = append(all[line], i)
	}
	return all
}

// backoff returns the pause after the given number of consecutive failures. It doubles each time,
// and is randomly shortened by up to a quarter, so that not all messages come at the same time.
func (r *Relay) backoff(failures int) time.Duration {
	d := r.o.MaxBackoff
	if shift := failures - 1; shift < 30 && r.o.MinBackoff<<shift < r.o.MaxBackoff && r.o.MinBackoff<<shift > 0 {
		d = r.o.MinBackoff << shift
	}
	return d - rand.N(d/4+1)
}
