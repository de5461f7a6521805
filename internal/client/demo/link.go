package demo

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"strconv"
	"sync"
	"syscall"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/internal/platform/wrongport"
)

// dialer opens connections to one broker.
type dialer struct {
	url           string
	dial          func(network, addr string) (net.Conn, error) // nil = TCP
	connectWithin time.Duration
}

// link is a connection of the official client with one channel. The lesson uses it to
// declare objects and to inspect the broker from outside. The lesson's publishers and
// consumers are programs.
type link struct {
	conn    *amqp.Connection
	ch      *amqp.Channel
	raw     net.Conn
	closing sync.Once

	mu      sync.Mutex
	unwatch func() bool // stops watching the context with which the link was opened
}

// politeFor limits how long a connection that is no longer needed may take to close
// properly. After that the transport is simply closed.
const politeFor = 500 * time.Millisecond

// heartbeat is long enough not to mistake a busy machine for one that is gone. A broker
// that stays silent is found by the time limits of the steps anyway.
const heartbeat = 30 * time.Second

// open connects and opens a channel, within the time limit for connecting. When ctx ends
// the link is closed, so that no call on it hangs.
func (d *dialer) open(ctx context.Context) (*link, error) {
	l, err := d.handshake(ctx)
	if err != nil {
		return nil, d.hinted(ctx, err, fmt.Errorf("cannot connect to %s: %w", d.shown(), d.explain(ctx, err)))
	}
	l.mu.Lock()
	defer l.mu.Unlock() // if ctx has already ended, close waits until unwatch is set
	l.unwatch = context.AfterFunc(ctx, l.close)
	return l, nil
}

func (d *dialer) handshake(parent context.Context) (*link, error) {
	ctx, cancel := context.WithTimeout(parent, d.connectWithin)
	defer cancel()
	var raw net.Conn
	unwatch := func() bool { return true }
	defer func() { unwatch() }() // before cancel
	properties := amqp.NewConnectionProperties()
	properties.SetClientConnectionName("warren demo")
	conn, err := amqp.DialConfig(d.url, amqp.Config{
		Heartbeat:  heartbeat,
		Properties: properties,
		Dial: func(network, addr string) (net.Conn, error) {
			var err error
			if raw, err = d.transport(ctx, network, addr); err != nil {
				return nil, err
			}
			// Cut the connection instead of setting a deadline. The client removes
			// deadlines after the login, and opening a channel comes later.
			unwatch = context.AfterFunc(ctx, func() { _ = raw.Close() })
			return raw, nil
		},
	})
	if err != nil {
		if raw != nil {
			_ = raw.Close() // after some errors the client leaves it open
		}
		return nil, silence(parent, ctx, err)
	}
	l := &link{conn: conn, raw: raw}
	if l.ch, err = conn.Channel(); err != nil {
		l.close()
		return nil, silence(parent, ctx, err)
	}
	return l, nil
}

// errNoAnswer is returned when a time limit was reached.
var errNoAnswer = errors.New("no answer")

// silence distinguishes errors that are only caused by the time limit of ctx from all
// others.
func silence(parent, ctx context.Context, err error) error {
	if ctx.Err() != nil && parent.Err() == nil {
		return errNoAnswer
	}
	return err
}

func (d *dialer) transport(ctx context.Context, network, addr string) (net.Conn, error) {
	if d.dial != nil {
		return d.dial(network, addr)
	}
	return new(net.Dialer).DialContext(ctx, network, addr)
}

// hinted adds a hint to told, the message about err. If the server has not sent any AMQP,
// the hint says what listens on the port.
func (d *dialer) hinted(ctx context.Context, err, told error) error {
	var broker *amqp.Error
	var op *net.OpError
	uri, bad := amqp.ParseURI(d.url)
	switch {
	case bad != nil, ctx.Err() != nil, d.dial != nil:
		return told
	case errors.As(err, &broker) && broker.Server, errors.As(err, &op) && op.Op == "dial", errors.Is(err, amqp.ErrCredentials):
		return told
	}
	hint := wrongport.Hint(ctx, uri.Scheme == "amqps", err, func(ctx context.Context) (net.Conn, error) {
		return d.transport(ctx, "tcp", net.JoinHostPort(uri.Host, strconv.Itoa(uri.Port)))
	})
	if hint == "" {
		return told
	}
	return &wrongport.Error{Err: told, Hint: hint}
}

// explain describes a failure to connect without the password. It is needed because URL
// errors quote the URL.
func (d *dialer) explain(ctx context.Context, err error) error {
	var bad *url.Error
	switch {
	case errors.As(err, &bad):
		return bad.Err
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case errors.Is(err, errNoAnswer):
		return fmt.Errorf("%w within %v", err, d.connectWithin)
	}
	return plain(err)
}

// plain shortens the errors of the network and of brokers to the part that helps a
// reader. The complete error stays wrapped inside.
func plain(err error) error {
	var broker *amqp.Error
	var name *net.DNSError
	var number syscall.Errno
	switch {
	case errors.As(err, &broker):
		return &shortError{fmt.Sprintf("%s (%d)", broker.Reason, broker.Code), err}
	case errors.As(err, &name):
		return &shortError{name.Err, err}
	case errors.As(err, &number):
		return &shortError{number.Error(), err}
	}
	return err
}

type shortError struct {
	text  string
	whole error
}

func (e *shortError) Error() string { return e.text }
func (e *shortError) Unwrap() error { return e.whole }

// shown returns the URL without its password. If it is not a URL at all, it returns at
// least an address, or a hint.
func (d *dialer) shown() string {
	uri, err := amqp.ParseURI(d.url)
	if err != nil {
		return "the given URL"
	}
	shown := url.URL{Scheme: uri.Scheme, Host: net.JoinHostPort(uri.Host, strconv.Itoa(uri.Port)), Path: "/"}
	if uri.Vhost != "/" {
		shown.Path += uri.Vhost
	}
	return shown.String()
}

// close closes the connection properly, but takes no longer than politeFor. Any goroutine
// may call it, also more than once.
func (l *link) close() {
	l.closing.Do(func() {
		l.mu.Lock()
		if l.unwatch != nil {
			l.unwatch()
		}
		l.mu.Unlock()
		hurry := time.AfterFunc(politeFor, func() { _ = l.raw.Close() })
		defer hurry.Stop()
		_ = l.conn.Close() // the connection ends, whatever the result is
		_ = l.raw.Close()
	})
}
