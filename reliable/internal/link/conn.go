package link

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/internal/client/mover"
	"github.com/warrenmq/warren/internal/platform/certificate"
	"github.com/warrenmq/warren/internal/platform/nowait"
	"github.com/warrenmq/warren/internal/platform/wrongport"
	"github.com/warrenmq/warren/reliable/internal/isolate"
)

// goodbye bounds the closing handshake of a connection. Acks that a busy broker has not read
// by then are lost, and their messages are delivered again.
const goodbye = 10 * time.Second

// cutTime is how long to wait for the end of a connection that was cut.
const cutTime = 50 * time.Millisecond

// missedHeartbeats is for how many heartbeat intervals a write may hang.
const missedHeartbeats = 3

// DialFunc opens a transport connection. ctx only bounds how long connecting takes.
type DialFunc func(ctx context.Context, network, addr string) (net.Conn, error)

// Conn is one connection. It has ended by the time the Link has a newer one.
type Conn struct {
	*amqp.Connection
	Epoch   uint64
	Address string // without the password

	raw     *corked
	blocked atomic.Bool
	blocks  chan amqp.Blocking
	done    chan struct{}
	reason  *amqp.Error // set before done is closed
	closing sync.Once
}

// Done returns a channel that is closed when the connection has ended.
func (c *Conn) Done() <-chan struct{} { return c.done }

// Over reports whether the connection has ended.
func (c *Conn) Over() bool {
	select {
	case <-c.done:
		return true
	default:
		return false
	}
}

// Err returns why the connection has ended. Call it only after Done is closed.
func (c *Conn) Err() error {
	if c.reason == nil {
		return amqp.ErrClosed
	}
	return c.reason
}

// Blocked reports whether the broker currently accepts no publishes.
func (c *Conn) Blocked() bool { return c.blocked.Load() }

// Cork gathers everything that is written until Uncork, which has to follow soon.
func (c *Conn) Cork() { c.raw.Cork() }

// Uncork writes everything that was gathered since Cork.
func (c *Conn) Uncork() { c.raw.Uncork() }

// TryCork is for a caller that must not wait for the peer: until TryUncork, no write waits.
// TryUncork has to follow immediately. If TryCork returns false, it has done nothing.
func (c *Conn) TryCork() bool { return c.raw.TryCork() }

// TryUncork ends TryCork.
func (c *Conn) TryUncork() { c.raw.TryUncork() }

// Cut ends the connection without closing it properly, as a network failure does.
func (c *Conn) Cut() { c.raw.Conn.Close() }

// patience returns how long a write may hang.
func (c *Conn) patience() time.Duration {
	if beat := c.Config.Heartbeat; beat > 0 {
		return missedHeartbeats * beat
	}
	return time.Minute
}

// close closes the connection properly, within ctx and the constant goodbye.
func (c *Conn) close(ctx context.Context) {
	c.closing.Do(func() {
		ctx, cancel := context.WithTimeout(ctx, goodbye)
		defer cancel()
		defer context.AfterFunc(ctx, c.Cut)()
		_ = c.Connection.Close() // whatever it returns, the connection has ended
		c.Cut()
	})
}

// dial connects to one address and logs in.
func (c *Config) dial(parent context.Context, address string) (*Conn, error) {
	ctx, cancel := context.WithTimeout(parent, c.ConnectTimeout)
	defer cancel()
	conn := &Conn{Address: Shown(address), blocks: make(chan amqp.Blocking, 4), done: make(chan struct{})}
	unwatch := func() bool { return true }
	defer func() { unwatch() }() // before cancel
	client := c.Client
	var err error
	if client.TLSClientConfig, err = c.tlsConfig(address); err != nil {
		return nil, fmt.Errorf("cannot connect to %s: TLS: %w", conn.Address, err)
	}
	client.Dial = func(network, addr string) (net.Conn, error) {
		raw, err := c.transport(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		conn.raw = &corked{Conn: raw, now: nowait.Writer(raw)}
		// Cut the connection instead of setting a deadline, because the client clears deadlines.
		unwatch = context.AfterFunc(ctx, conn.Cut)
		return conn.raw, nil
	}
	var inner *amqp.Connection
	// The dialer and the functions of the TLS configuration are the user's code.
	if exit := isolate.Call(func() { inner, err = mover.Dial(address, client) }); exit != nil {
		err = exit
	}
	if err != nil {
		if conn.raw != nil {
			conn.Cut() // after some failures the client leaves it open
		}
		return nil, fmt.Errorf("cannot connect to %s: %w", conn.Address, explain(parent, ctx, err, c.ConnectTimeout))
	}
	conn.Connection = inner
	inner.NotifyBlocked(conn.blocks)
	closes := inner.NotifyClose(make(chan *amqp.Error, 1))
	go func() {
		conn.reason = <-closes // nil if the channel is closed, because we have closed the connection
		close(conn.done)
	}()
	return conn, nil
}

// tlsConfig returns the user's TLS configuration, or else the one that the URL describes. It reads
// the URL's files for each connection again, because client certificates are renewed, too.
func (c *Config) tlsConfig(address string) (*tls.Config, error) {
	if c.Client.TLSClientConfig != nil || !strings.HasPrefix(address, "amqps://") {
		return c.Client.TLSClientConfig, nil
	}
	files, err := certificate.InURL(address)
	if err != nil {
		return nil, err
	}
	return files.Config()
}

func (c *Config) transport(ctx context.Context, network, addr string) (net.Conn, error) {
	if c.Dial != nil {
		return c.Dial(ctx, network, addr)
	}
	return new(net.Dialer).DialContext(ctx, network, addr)
}

// hinted adds to the error of a first connection what is listening on the port, if that is not
// AMQP: most other servers simply do not answer. It only does so if there is a single address and
// the server has sent no AMQP error.
func (c *Config) hinted(ctx context.Context, err error) error {
	var server *amqp.Error
	var refused *net.OpError
	uri, bad := amqp.ParseURI(c.Addresses[0])
	switch {
	case bad != nil, len(c.Addresses) > 1, ctx.Err() != nil, c.Dial != nil:
		return err
	case errors.As(err, &server) && server.Server, errors.As(err, &refused) && refused.Op == "dial", errors.Is(err, amqp.ErrCredentials):
		return err
	}
	dial := func(ctx context.Context) (net.Conn, error) {
		return c.transport(ctx, "tcp", net.JoinHostPort(uri.Host, strconv.Itoa(uri.Port)))
	}
	hint := wrongport.Hint(ctx, uri.Scheme == "amqps", err, dial)
	if config, bad := c.tlsConfig(c.Addresses[0]); hint == "" && uri.Scheme == "amqps" && bad == nil && certificate.Explain(err) == "" {
		hint = certificate.Refusal(ctx, dial, config, uri.Host)
	}
	if hint == "" {
		return err
	}
	return &wrongport.Error{Err: err, Hint: hint}
}

// explain replaces errors that are only the result of a time limit by that limit, and removes the
// URL from errors that quote it.
func explain(parent, ctx context.Context, err error, bound time.Duration) error {
	var bad *url.Error
	switch {
	case errors.As(err, &bad):
		return bad.Err
	case parent.Err() != nil:
		return context.Cause(parent)
	case ctx.Err() != nil:
		return fmt.Errorf("no answer within %v", bound)
	}
	if why := certificate.Explain(err); why != "" {
		return fmt.Errorf("%s (%w)", why, err)
	}
	return err
}

// Shown returns an AMQP URL without its password, or a placeholder if it is not an AMQP URL.
func Shown(address string) string {
	uri, err := amqp.ParseURI(address)
	if err != nil {
		return "the given URL"
	}
	shown := url.URL{Scheme: uri.Scheme, Host: net.JoinHostPort(uri.Host, strconv.Itoa(uri.Port)), Path: "/"}
	if uri.Vhost != "/" {
		shown.Path += uri.Vhost
	}
	return shown.String()
}
