package reliable

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/internal/client/mover"
	"github.com/warrenmq/warren/internal/core/deadletter"
	"github.com/warrenmq/warren/reliable/internal/ending"
	"github.com/warrenmq/warren/reliable/internal/headers"
	"github.com/warrenmq/warren/reliable/internal/letter"
)

// RedriveOptions configure Redrive. The zero value sends each dead letter back to its work queue,
// where its attempts start again at 1.
type RedriveOptions struct {
	// DryRun only counts the messages.
	DryRun bool
	// Limit is the largest number of messages to send. 0 means no limit.
	Limit int
	// PerSecond is the largest number of messages to send a second. 0 means no limit.
	PerSecond float64
	// To is the queue to which all messages are sent, instead of their work queues. It must exist.
	To string
	// ToOrigin publishes each message to the exchange, and with the key, with which it was first
	// published. All queues that are bound there get it again.
	ToOrigin bool
	// KeepAttempts continues to count the earlier attempts, so a single further failure can be the
	// last one.
	KeepAttempts bool
	// NewIDs gives the messages new ids. Idempotent consumers then handle them even if they have
	// handled the old ids.
	NewIDs bool
	// Duplicates also sends the dead letters that are marked as Duplicate. Otherwise only the first
	// of them is sent, and the others are removed after its confirm. Messages that differ in
	// anything but their death are not duplicates: the publisher may have used the id for two different messages, or
	// the message was a dead letter before.
	Duplicates bool
	// Edit can change the body, headers and other properties of each message before it is sent, and
	// with ToOrigin also Exchange and Key. If Edit panics, the message is not sent.
	Edit func(*DeadLetter)
	// Grace is how long Redrive still waits for confirms after its context has ended. Messages that
	// are not confirmed by then can be both in the dead-letter queue and in the queue to which they
	// were sent. 0 means that it does not wait.
	Grace time.Duration
}

// Report says what was done with dead letters.
type Report struct {
	Scanned int // number of messages looked at
	Matched int // number of messages that the filter selected
	Done    int // sent, removed or written; with DryRun, those that would have been
	Failed  int // could not be sent, and are still in the dead-letter queue
	// Duplicates were removed without being sent, because the same message was sent. With DryRun,
	// they would have been.
	Duplicates int
	// Errors are the first ten failures.
	Errors []error
}

// maxReportErrors bounds Report.Errors.
const maxReportErrors = 10

// redriveWindow is how many dead letters can be sent and unconfirmed at a time.
const redriveWindow = 100

func (r *Report) failed(id string, err error) {
	r.Failed++
	id = cmp.Or(id, "without an id")
	if len(r.Errors) < maxReportErrors {
		r.Errors = append(r.Errors, fmt.Errorf("dead letter %s: %w", id, err))
	}
}

// Redrive sends the dead letters that the filter selects back to their work queues, and removes
// each one after a queue has stored the new message. Body, properties and headers are those of the
// original message. On WarrenMQ, all consumers see its original exchange and key, and deduplication
// lets it pass. On other brokers only consumers of this package see them; see OnWarning. If the
// program dies in between, a message can be in both queues, with the same id.
//
// The error says why Redrive stopped early. Messages that could not be sent stay, and are counted in
// the Report.
func (d *DeadLetters) Redrive(ctx context.Context, f Filter, o RedriveOptions) (Report, error) {
	target, err := d.openTarget(ctx)
	if err != nil {
		return Report{}, err
	}
	defer target.close()
	r := &redrive{target: target, filter: f, options: o, begun: time.Now(), back: map[deadletter.Identity]bool{}, forbidden: map[mover.Route]bool{}}
	if err = d.visit(ctx, r); err == nil && len(r.open) > 0 {
		err = context.Cause(ctx) // it has ended before the last ones were sent
	}
	return r.report, cmp.Or(err, target.stopped)
}

// redrive is the visitor of Redrive.
type redrive struct {
	target    *letterTarget
	filter    Filter
	options   RedriveOptions
	begun     time.Time
	open      []*returning
	back      map[deadletter.Identity]bool // messages that were sent
	forbidden map[mover.Route]bool         // routes that the broker does not let this user show to consumers
	report    Report
}

// returning is a dead letter that is about to be sent.
type returning struct {
	*held
	id     string // before any edit
	edited *deadletter.Letter
	copy   mover.Copy
}

func (v *redrive) look(ctx context.Context, h *held) (bool, error) {
	v.report.Scanned++
	if !v.filter.Matches(&h.DeadLetter) {
		return true, nil
	}
	v.report.Matched++
	if h.Duplicate && !v.options.Duplicates {
		if v.send(ctx); v.back[h.same] {
			v.report.Duplicates++
			if v.options.DryRun {
				return true, nil
			}
			return true, h.ack()
		}
	}
	out := &returning{held: h, id: h.ID}
	switch err := v.prepare(out); {
	case err != nil:
		v.report.failed(out.id, err)
		return true, nil
	case v.options.DryRun:
		v.report.Done++
		v.back[h.same] = true
		return v.more(), nil
	}
	rate := v.options.PerSecond
	if rate > 0 {
		sent := v.report.Done + v.report.Failed
		if err := ending.SleepUntil(ctx, v.begun.Add(time.Duration(float64(sent)/rate*float64(time.Second)))); err != nil {
			return false, err
		}
	}
	v.open = append(v.open, out)
	if rate > 0 || len(v.open) == redriveWindow || !v.more() {
		v.send(ctx)
	}
	return v.more(), v.target.ended()
}

// more reports whether the limit allows another message.
func (v *redrive) more() bool {
	return v.options.Limit == 0 || v.report.Done+len(v.open) < v.options.Limit
}

// finish sends the rest.
func (v *redrive) finish(ctx context.Context) { v.send(ctx) }

// send publishes the open dead letters, and removes those from their queue that another has stored.
func (v *redrive) send(ctx context.Context) {
	for len(v.open) > 0 && ctx.Err() == nil && v.target.stopped == nil && !v.open[0].lost() {
		batch := v.open
		copies := make([]mover.Copy, len(batch))
		for i, out := range batch {
			copies[i] = out.copy
		}
		errs := v.target.publish(ctx, v.options.Grace, copies)
		v.open = batch[len(errs):]
		for i, err := range errs {
			v.conclude(batch[i], err)
		}
	}
}

// conclude acts on the outcome of a copy.
func (v *redrive) conclude(out *returning, err error) {
	said, closed := errors.AsType[*amqp.Error](err)
	if seen := *out.copy.Seen; closed && said.Code == amqp.AccessRefused && v.target.extended && seen != out.copy.To {
		// Showing a route takes the right to publish there. Sending to a queue does not.
		v.forbidden[seen] = true
		if err = v.address(out); err == nil {
			v.open = append(v.open, out)
			return
		}
	}
	if err == nil {
		err = out.ack()
	}
	if err != nil {
		v.report.failed(out.id, err)
		return
	}
	v.report.Done++
	v.back[out.same] = true
}

// prepare edits a dead letter, and makes the copy that sends it back.
func (v *redrive) prepare(out *returning) (err error) {
	o, d := &v.options, &out.DeadLetter
	if o.Edit != nil {
		defer func() {
			if v := recover(); v != nil {
				err = &PanicError{Value: v}
			}
		}()
		o.Edit(d)
	}
	if c := v.target.client; o.NewIDs {
		d.ID = c.ids.New(c.config.Clock.Now())
	}
	if out.edited, err = d.letter(); err != nil {
		return err
	}
	return v.address(out)
}

// address makes the copy of an edited dead letter.
func (v *redrive) address(out *returning) (err error) {
	l, o := out.edited, &v.options
	origin := mover.Route{Exchange: l.Exchange, Key: l.Key}
	c := mover.Copy{To: mover.Route{Key: l.Queue}, Seen: &origin, Again: true}
	switch {
	case o.To != "":
		c.To.Key = o.To
	case o.ToOrigin:
		c.To = origin
	case l.Queue == "":
		return errNoOrigin
	}
	keepsRoute := v.target.extended && !v.forbidden[origin]
	if c.Message, err = letter.Publishing(l, l.Redriven(deadletter.RedriveOptions{KeepAttempts: o.KeepAttempts, KeepsRoute: keepsRoute}), out.odd); err != nil {
		return err
	}
	if v.forbidden[origin] {
		v.target.warn(warnForbidden)
		c.Seen = &mover.Route{Key: c.To.Key}
	}
	if _, had := l.Properties.Headers.Get("CC"); had && !keepsRoute {
		v.target.warn(warnCC)
	}
	v.target.adapt(&c)
	out.copy = c
	return headers.CheckOurs(c.To.Key, &c.Message) // the key may be the caller's
}

// PurgeOptions configure Purge. The zero value removes all dead letters that the filter selects.
type PurgeOptions struct {
	DryRun bool // only count the messages
	Limit  int  // the largest number of messages to remove; 0 means no limit
}

// Purge deletes the dead letters that the filter selects. On RabbitMQ, that can include messages
// that arrive while it runs.
func (d *DeadLetters) Purge(ctx context.Context, f Filter, o PurgeOptions) (Report, error) {
	p := &purge{filter: f, options: o}
	err := d.visit(ctx, p)
	return p.report, err
}

// purge is the visitor of Purge.
type purge struct {
	filter  Filter
	options PurgeOptions
	report  Report
}

func (p *purge) look(_ context.Context, h *held) (bool, error) {
	p.report.Scanned++
	if !p.filter.Matches(&h.DeadLetter) {
		return true, nil
	}
	p.report.Matched++
	if !p.options.DryRun {
		if err := h.ack(); err != nil {
			return false, err
		}
	}
	p.report.Done++
	return p.options.Limit == 0 || p.report.Done < p.options.Limit, nil
}

func (p *purge) finish(context.Context) {}
