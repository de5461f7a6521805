package ldap

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	goldap "github.com/go-ldap/ldap/v3"
)

// maxAnswerBytes limits what a server may send for one login or decision.
const maxAnswerBytes = 16 << 20

// pool lends connections, each to one goroutine at a time. A connection is still bound as its last
// user, so all work begins with a bind.
type pool struct {
	c     *Config
	slots chan struct{} // one element for each connection in use
	first atomic.Int32  // the server that was reached last

	mu     sync.Mutex
	idle   []*conn
	closed bool
}

func newPool(c *Config) *pool { return &pool{c: c, slots: make(chan struct{}, c.MaxConnections)} }

// use runs work within the time-out. If that fails on a connection that was idle, which the
// server may have closed meanwhile, it runs once more on a new one.
func (p *pool) use(ctx context.Context, work func(*conn) error) error {
	ctx, cancel := context.WithTimeout(ctx, p.c.Timeout)
	defer cancel()
	select {
	case p.slots <- struct{}{}:
		defer func() { <-p.slots }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if c := p.take(); c != nil {
		if err := p.run(ctx, c, work); err == nil || ctx.Err() != nil {
			return err
		}
	}
	c, err := p.dial(ctx)
	if err != nil {
		return errors.Join(err, ctx.Err())
	}
	return p.run(ctx, c, work)
}

// run keeps the connection only if all went well.
func (p *pool) run(ctx context.Context, c *conn, work func(*conn) error) error {
	if err := c.within(ctx, func() error { return work(c) }); err != nil {
		c.close()
		if ctx.Err() != nil { // a server that connects and then hangs must not hide the others
			p.first.Store(int32((c.server + 1) % len(p.c.Servers)))
		}
		return err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		c.close()
		return nil
	}
	c.expiry = time.AfterFunc(p.c.IdleTimeout, func() { p.expire(c) })
	p.idle = append(p.idle, c)
	return nil
}

func (p *pool) take() *conn {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.idle) == 0 {
		return nil
	}
	c := p.idle[len(p.idle)-1]
	p.idle = p.idle[:len(p.idle)-1]
	c.expiry.Stop()
	return c
}

func (p *pool) expire(c *conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if i := slices.Index(p.idle, c); i >= 0 {
		p.idle = slices.Delete(p.idle, i, i+1)
		c.close()
	}
}

func (p *pool) close() {
	p.mu.Lock()
	p.closed = true
	p.mu.Unlock()
	for c := p.take(); c != nil; c = p.take() {
		c.close()
	}
}

// dial tries the servers in turn. Each gets an equal share of the time.
func (p *pool) dial(ctx context.Context) (*conn, error) {
	var errs []error
	first, n := int(p.first.Load()), len(p.c.Servers)
	for i := range n {
		server := (first + i) % n
		share, cancel := context.WithTimeout(ctx, p.c.Timeout/time.Duration(n))
		c, err := p.dialOne(share, server)
		cancel()
		if err == nil {
			p.first.Store(int32(server))
			return c, nil
		}
		errs = append(errs, fmt.Errorf("%s: %w", p.c.Servers[server], err))
	}
	return nil, errors.Join(errs...)
}

func (p *pool) dialOne(ctx context.Context, server int) (*conn, error) {
	address := p.c.Servers[server]
	raw, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	trust := &tls.Config{}
	if p.c.TLS != nil {
		trust = p.c.TLS.Clone()
	}
	if trust.ServerName == "" {
		trust.ServerName, _, _ = net.SplitHostPort(address) // it was just dialled
	}
	c := &conn{socket: &meteredConn{Conn: raw}, server: server}
	var wire net.Conn = c.socket
	if p.c.LDAPS {
		secure := tls.Client(wire, trust)
		if err := secure.HandshakeContext(ctx); err != nil {
			raw.Close()
			return nil, err
		}
		wire = secure
	}
	c.ldap = goldap.NewConn(wire, p.c.LDAPS)
	c.ldap.SetTimeout(p.c.Timeout)
	c.ldap.Start()
	if p.c.StartTLS {
		if err := c.within(ctx, func() error { return c.ldap.StartTLS(trust) }); err != nil {
			c.close()
			return nil, err
		}
	}
	return c, nil
}

// meteredConn fails once it has read more than maxAnswerBytes since the count was reset.
type meteredConn struct {
	net.Conn
	readBytes atomic.Int64
}

func (m *meteredConn) Read(p []byte) (int, error) {
	n, err := m.Conn.Read(p)
	if m.readBytes.Add(int64(n)) > maxAnswerBytes {
		return 0, errors.New("the answer is too long")
	}
	return n, err
}
