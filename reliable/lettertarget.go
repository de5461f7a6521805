package reliable

import (
	"context"
	"errors"
	"slices"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/internal/client/mover"
	"github.com/warrenmq/warren/reliable/internal/ending"
	"github.com/warrenmq/warren/reliable/internal/headers"
	"github.com/warrenmq/warren/reliable/internal/link"
)

// These are the warnings of DeadLetters.OnWarning.
const (
	warnRoute = `consumers will see the exchange "" and the queue's name as routing key, because this broker cannot show them the ` +
		`original ones; those are in the headers wrn-exchange and wrn-key`
	warnForbidden = `where this user may not publish to the original exchange, consumers will see the exchange "" and the queue's name as ` +
		`routing key; the original ones are in the headers wrn-exchange and wrn-key`
	warnCC        = "the header CC is removed, because this broker would route the message by it again"
	warnDedup     = "the header " + headers.Deduplication + " is removed, because this broker would confirm the message and drop it as its own duplicate"
	warnUserID    = "another user's user_id is removed, unless the broker lets this user keep it"
	warnIsBlocked = "the broker blocks publishers, because it is low on memory or disk space; waiting until that ends"
)

// letterTarget publishes dead letters for one Redrive or Import. One goroutine uses it.
type letterTarget struct {
	client   *Client
	conn     *link.Conn
	mover    *mover.Target
	extended bool
	tell     func(string)
	told     map[string]bool

	// See drophead.go.
	asking    *amqp.Channel
	untelling map[string]bool // queues whose length shows nothing
	stopped   error
}

func (d *DeadLetters) openTarget(ctx context.Context) (*letterTarget, error) {
	conn, err := d.client.declarer.renewed(d.client.publish)(ctx, 0)
	if err != nil {
		return nil, err
	}
	t := &letterTarget{client: d.client, conn: conn, mover: mover.NewTarget(conn.Connection), extended: mover.Extended(conn.Connection),
		told: map[string]bool{}, untelling: map[string]bool{}}
	if d.warn != nil {
		t.tell = *d.warn
	}
	if t.tell == nil {
		t.tell = func(text string) { d.client.config.Logger.Warn(text, "queue", d.queue) }
	}
	return t, nil
}

func (t *letterTarget) close() {
	if t.mover.Close(); t.asking != nil {
		go t.asking.Close() // a blocked broker does not answer; it ends with the connection at the latest
	}
}

// warn passes on a warning, once.
func (t *letterTarget) warn(text string) {
	if !t.told[text] {
		t.told[text] = true
		t.tell(text)
	}
}

// adapt removes from a copy what would misdirect or lose it at this broker, and warns of all that changes.
func (t *letterTarget) adapt(c *mover.Copy) {
	h := c.Message.Headers
	changes := mover.Changes(t.conn.Connection, c)
	if changes&mover.ChangedRoute != 0 {
		t.warn(warnRoute)
	}
	if changes&mover.ChangedUserID != 0 {
		if t.warn(warnUserID); !t.extended {
			h[headers.UserID] = c.Message.UserId
		}
	}
	if _, has := h["CC"]; has && !t.extended {
		t.warn(warnCC)
		delete(h, "CC")
	}
	if _, has := h[headers.Deduplication]; has && t.client.dropsDuplicatesSilently(t.conn) {
		t.warn(warnDedup)
		delete(h, headers.Deduplication)
	}
}

// publish publishes the first copies, at least one. It returns nil for each that is stored in a queue,
// and a *PublishError for the others.
// After ctx has ended, it waits for confirms for the duration grace.
func (t *letterTarget) publish(ctx context.Context, grace time.Duration, copies []mover.Copy) []error {
	errs := make([]error, len(copies))
	if err := t.unblocked(ctx); err != nil {
		for i := range copies {
			errs[i] = copyError(&copies[i], ErrBlocked, false, err)
		}
		return errs
	}
	if before, telling := t.idleLength(ctx, copies[0].To); telling {
		copies, errs = copies[:1], errs[:1]
		defer func() {
			if errs[0] == nil {
				t.checkGrowth(ctx, copies[0].To, before)
			}
		}()
	} else if other := slices.IndexFunc(copies, func(c mover.Copy) bool { return c.To != copies[0].To && c.To.Exchange == "" }); other > 0 && !t.extended {
		copies, errs = copies[:other], errs[:other] // that queue may be idle
	}
	patient, cancel := ending.Outlasting(ctx, grace)
	defer cancel()
	for i, o := range t.mover.Publish(patient, copies) {
		kind, cause := ErrUnconfirmed, o.Err
		said, closed := errors.AsType[*amqp.Error](o.Err)
		switch {
		case o.Result == mover.Stored:
			continue
		case o.Result == mover.Unroutable:
			kind, cause = ErrUnroutable, &amqp.Error{Code: amqp.NoRoute, Reason: "NO_ROUTE", Server: true}
		case o.Result == mover.Duplicate, o.Result == mover.Refused && closed && said.Code == amqp.NotFound:
			kind = ErrUnroutable
		case o.Result == mover.Refused:
			kind = ErrNacked
		}
		errs[i] = copyError(&copies[i], kind, true, cause)
	}
	return errs
}

// unblocked waits while the broker blocks publishers. What is written meanwhile could arrive long
// after its caller has given up.
func (t *letterTarget) unblocked(ctx context.Context) error {
	for {
		_, changed := t.client.publish.Snapshot()
		if !t.conn.Blocked() || t.conn.Over() {
			return nil
		}
		t.warn(warnIsBlocked)
		select {
		case <-changed:
		case <-t.conn.Done():
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// ended returns an error if nothing can be published any more.
func (t *letterTarget) ended() error {
	if t.conn.IsClosed() {
		return amqp.ErrClosed
	}
	return t.stopped
}

func copyError(c *mover.Copy, kind error, sent bool, cause error) error {
	return &PublishError{Kind: kind, ID: c.Message.MessageId, Exchange: c.To.Exchange, Key: c.To.Key, Sent: sent, Cause: cause}
}

// dropsDuplicatesSilently reports whether the broker confirms a copy that it drops as a duplicate, and
// cannot be told that the copy is none. That is a WarrenMQ without the extension for moves.
func (c *Client) dropsDuplicatesSilently(conn *link.Conn) bool {
	return c.server.Deduplicates() && !mover.Extended(conn.Connection)
}
