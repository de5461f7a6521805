package reliable

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"

	"github.com/warrenmq/warren/internal/client/amqpconv"
	"github.com/warrenmq/warren/internal/client/mover"
	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/deadletter"
	"github.com/warrenmq/warren/reliable/internal/letter"
)

// MarshalJSON returns a dead letter as one line of an export. Headers keep their types: each value
// is an object whose only field is named after the type. A body that is not UTF-8 is encoded in
// base64.
func (d DeadLetter) MarshalJSON() ([]byte, error) {
	l, err := d.letter()
	if err != nil {
		return nil, err
	}
	return l.MarshalJSON()
}

// UnmarshalJSON reads the output of MarshalJSON. Unknown fields are an error, because they would be
// lost.
func (d *DeadLetter) UnmarshalJSON(in []byte) error {
	var l deadletter.Letter
	if err := l.UnmarshalJSON(in); err != nil {
		return err
	}
	*d = deadLetterOf(&l)
	return nil
}

// unlisted is what a dead letter keeps of its message without having a field for it.
type unlisted struct {
	empty         uint16 // flags of the properties that are present with a zero value
	transientMode uint8  // the delivery mode, if it is not persistent
	clusterID     string
	firstUser     string // deadletter.Letter.User
}

const persistent = 2

// letter converts the dead letter for the rules. It fails if a header has a type that AMQP has not.
func (d *DeadLetter) letter() (*deadletter.Letter, error) {
	if err := d.Headers.Validate(); err != nil {
		return nil, fmt.Errorf("reliable: headers: %w", err)
	}
	l := d.withoutHeaders()
	l.Properties.Headers = amqpconv.Table(d.Headers)
	return l, nil
}

func (d *DeadLetter) withoutHeaders() *deadletter.Letter {
	p := amqp.Properties{
		ContentType: d.ContentType, ContentEncoding: d.ContentEncoding, DeliveryMode: persistent,
		Priority: d.Priority, CorrelationID: d.CorrelationID, ReplyTo: d.ReplyTo, Expiration: d.Expiration, MessageID: d.ID,
		Type: d.Type, UserID: d.UserID, AppID: d.AppID, ClusterID: d.rest.clusterID,
	}
	if d.Transient {
		p.DeliveryMode = d.rest.transientMode
	}
	if p.Flags = deadletter.Given(&p) | d.rest.empty; !d.Published.IsZero() {
		p.Flags, p.Timestamp = p.Flags|amqp.FlagTimestamp, amqp.Timestamp(d.Published.Unix())
	}
	l := &deadletter.Letter{
		Queue: d.Queue, Exchange: d.Exchange, Key: d.Key, Reason: d.Reason, Error: d.Error, Attempts: d.Attempts, Generation: d.Generation,
		User: d.rest.firstUser, FirstFailed: d.FirstFailed, Died: d.Died, Properties: p, Body: d.Body,
	}
	for _, a := range d.History {
		l.History = append(l.History, deadletter.Attempt(a))
	}
	return l
}

// deadLetterOf is the inverse of letter.
func deadLetterOf(l *deadletter.Letter) DeadLetter {
	p := &l.Properties
	d := DeadLetter{
		ID: p.MessageID, Type: p.Type, Queue: l.Queue, Exchange: l.Exchange, Key: l.Key, Reason: l.Reason, Error: l.Error,
		Attempts: l.Attempts, Generation: l.Generation, Published: l.Published(), FirstFailed: l.FirstFailed, Died: l.Died,
		ContentType: p.ContentType, ContentEncoding: p.ContentEncoding, CorrelationID: p.CorrelationID, ReplyTo: p.ReplyTo,
		AppID: p.AppID, Priority: p.Priority, Expiration: p.Expiration, UserID: p.UserID, Body: l.Body,
		rest: unlisted{empty: p.Flags &^ (deadletter.Given(p) | amqp.FlagHeaders | amqp.FlagTimestamp), clusterID: p.ClusterID, firstUser: l.User},
	}
	if p.DeliveryMode != persistent {
		d.Transient, d.rest.transientMode = true, p.DeliveryMode
	}
	if len(p.Headers) > 0 {
		d.Headers = amqpconv.ClientTable(p.Headers)
	}
	for _, a := range l.History {
		d.History = append(d.History, FailedAttempt(a))
	}
	return d
}

// Export writes the dead letters that the filter selects as JSON, one per line, and leaves them in
// their queue.
func (d *DeadLetters) Export(ctx context.Context, f Filter, w io.Writer) (Report, error) {
	var report Report
	out := bufio.NewWriter(w)
	encoder := json.NewEncoder(out)
	for dead, err := range d.Scan(ctx, f) {
		if err == nil {
			report.Matched++
			err = encoder.Encode(dead)
		}
		if err != nil {
			return report, errors.Join(err, out.Flush())
		}
		report.Done++
	}
	report.Scanned = report.Matched
	return report, out.Flush()
}

// ReadDeadLetters returns the dead letters of an Export, and checks them as Import does. If there is
// an error, it comes last, with a zero DeadLetter.
func ReadDeadLetters(r io.Reader) iter.Seq2[DeadLetter, error] {
	return func(yield func(DeadLetter, error) bool) {
		n := 0
		for l, err := range letter.File(r) {
			if n++; err == nil {
				_, err = letter.Publishing(&l, l.Stored(), letter.Odd{})
			}
			if err != nil {
				yield(DeadLetter{}, importError(n, err))
				return
			}
			if !yield(deadLetterOf(&l), nil) {
				return
			}
		}
	}
}

func importError(n int, err error) error {
	return fmt.Errorf("reliable: dead letter %d of the import: %w", n, err)
}

// Import publishes dead letters from an Export to this queue. If one of them is invalid, or the queue
// does not store it, the error says which; those before it have been imported.
func (d *DeadLetters) Import(ctx context.Context, r io.Reader) (Report, error) {
	var report Report
	to, err := d.openTarget(ctx)
	if err != nil {
		return report, err
	}
	defer to.close()
	for dead, err := range ReadDeadLetters(r) {
		if report.Scanned++; err != nil {
			return report, err
		}
		report.Matched++
		if err := to.store(ctx, &dead, d.queue); err != nil {
			return report, importError(report.Scanned, err)
		}
		if report.Done++; to.stopped != nil {
			return report, importError(report.Scanned, to.stopped)
		}
	}
	return report, nil
}

// store puts a dead letter into a queue of dead letters.
func (t *letterTarget) store(ctx context.Context, d *DeadLetter, queue string) error {
	l, err := d.letter()
	if err != nil {
		return err
	}
	c := mover.Copy{To: mover.Route{Key: queue}, Again: true}
	if c.Message, err = letter.Publishing(l, l.Stored(), letter.Odd{}); err != nil {
		return err
	}
	t.adapt(&c)
	return t.publish(ctx, 0, []mover.Copy{c})[0]
}
