package server

import (
	"errors"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/warrenmq/warren/internal/auth"
	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/engine"
	"github.com/warrenmq/warren/internal/engine/queues"
	"github.com/warrenmq/warren/internal/server/delivery"
)

// This file has what a Protocol calls during its handshake.

// handshake does everything that comes before the first call of the handler.
func (c *Conn) handshake() bool {
	if !c.introduce() || !c.secure() {
		return false
	}
	_ = c.nc.SetDeadline(time.Now().Add(c.srv.cfg.HandshakeTimeout))
	if c.upgrade() {
		c.handler = c.protocol.Handshake(c)
	}
	return c.handler != nil
}

// Buffered returns what has been read and not discarded. What is left after the handshake goes to Handle.
func (c *Conn) Buffered() []byte { return c.buf[c.r:c.w] }

// Discard drops the first n bytes of Buffered.
func (c *Conn) Discard(n int) { c.r += n }

// Fill waits until there is more in Buffered. The buffer grows if it is full, so the caller needs a limit.
func (c *Conn) Fill() error {
	c.compact()
	n, err := c.nc.Read(c.buf[c.w:])
	if c.w += n; n > 0 {
		return nil
	}
	return err
}

// WriteNow writes to a client that has no session. A failure shows at the next Fill.
func (c *Conn) WriteNow(b []byte) { _, _ = c.nc.Write(b) }

// AwaitAnswer gives a client that has been refused CloseWait to answer. Then Fill fails.
func (c *Conn) AwaitAnswer() { _ = c.nc.SetReadDeadline(time.Now().Add(CloseWait)) }

// Linger delays an answer, to slow down guessing, and ignores what the client sends
// meanwhile. It reports false if the client has gone, which ends the wait.
func (c *Conn) Linger(d time.Duration) bool {
	_ = c.nc.SetReadDeadline(time.Now().Add(d))
	for {
		if _, err := c.nc.Read(c.buf); err != nil {
			return errors.Is(err, os.ErrDeadlineExceeded)
		}
	}
}

// Mechanisms returns those that this client may log in with.
func (c *Conn) Mechanisms() []string {
	all := auth.Mechanisms
	if c.external().Offered {
		all = auth.MechanismsWithTLS
	}
	return slices.DeleteFunc(strings.Fields(all), func(m string) bool {
		return len(c.transport.Mechanisms) > 0 && !slices.Contains(c.transport.Mechanisms, m)
	})
}

// Authenticate checks a SASL response, and logs a refusal. The caller delays its answer by Failure.Delay.
func (c *Conn) Authenticate(p auth.Protocol, mechanism string, response []byte) (who auth.Identity, f *auth.Failure) {
	if slices.Contains(c.Mechanisms(), mechanism) {
		who, f = c.srv.cfg.Users.Authenticate(mechanism, response, c.client(p))
	} else {
		f = auth.NoSuchMechanism(mechanism)
	}
	switch {
	case f == nil:
	case !f.Unread:
		c.srv.logger.Warn("login refused", "peer", c.peer, "error", f)
	default:
		if n, ok := c.srv.said.Allow("login refused", sayAgain); ok { // a client that guesses passwords would fill the disk
			c.srv.logger.Warn("login refused", "peer", c.peer, "error", f, "times", n)
		}
	}
	return who, f
}

// client describes the client for the check of its login.
func (c *Conn) client(p auth.Protocol) auth.From {
	return auth.From{Protocol: p, Peer: c.address(), Loopback: c.loopback(), Now: time.Now(), External: c.external()}
}

// Open opens the session of a client that has logged in, if limits and rights allow it. It adds to info what
// the server knows. From then on, all output goes through the session. The server closes it.
func (c *Conn) Open(vhost string, who auth.Identity, info delivery.Info) (*delivery.Session, *amqp.Error) {
	e, users := c.srv.cfg.Engine, c.srv.cfg.Users
	if !e.HasVHost(vhost) {
		return nil, engine.ErrNoVHost(vhost)
	}
	if err := e.ConnectionLimit(vhost, who.Name); err != nil {
		return nil, err
	}
	if err := users.CheckVhost(who.User, vhost); err != nil {
		return nil, err
	}
	if e.Err() != nil { // nothing could be confirmed any more, and new messages would only fill the memory
		return nil, queues.ErrDiskFailed()
	}
	if !c.srv.welcome(c) {
		return nil, amqp.ConnectionError(amqp.ConnectionForced, "too many connections")
	}
	info.User, info.Grants, info.Protocol, info.WebSocket = who.Name, who.Grants, c.protocol.ID(), c.upgraded != nil
	info.Peer, info.Local, info.TLS = endpoint(c.peerAddr), endpoint(c.localAddr), c.tlsStatus()
	s, err := delivery.Open(e, vhost, info)
	if err != nil {
		return nil, err
	}
	c.session, c.who = s, who
	_ = c.nc.SetDeadline(time.Time{})
	c.ready.Store(true)
	// To delete a virtual host or a user, the broker first removes it and then closes the
	// connections that are ready: see CloseConnections. So if it still exists at this
	// point, a later deletion will also close this connection.
	if !s.FromElsewhere() {
		err = users.CheckVhost(who.User, vhost)
	}
	if s.VHostDeleted() {
		err = engine.ErrNoVHost(vhost)
	}
	if c.srv.Draining() {
		err = amqp.ConnectionError(amqp.ConnectionForced, draining)
	}
	if err != nil {
		s.Close()
		return nil, err
	}
	c.expire()
	return s, nil
}

func endpoint(a net.Addr) delivery.Endpoint {
	if tcp, ok := a.(*net.TCPAddr); ok {
		return delivery.Endpoint{Host: tcp.IP.String(), Port: tcp.Port}
	}
	return delivery.Endpoint{Host: a.String()}
}

// address is the client's address, or the zero value if it has none.
func (c *Conn) address() netip.Addr {
	at, err := netip.ParseAddrPort(c.peer)
	if err != nil {
		return netip.Addr{}
	}
	return at.Addr()
}

// loopback reports whether the client is on this machine. Behind a load balancer, both the
// client and the load balancer have to be: if another machine reports a loopback address,
// that address belongs to the other machine or is made up. If the load balancer does not
// say who the client is, the client may be anywhere.
// A web page of a foreign origin is not on this machine, although its browser may be.
func (c *Conn) loopback() bool {
	if page, ok := c.upgraded.(interface{ Foreign() bool }); ok && page.Foreign() {
		return false
	}
	if c.transport.Proxy && (c.peer == c.from || !onThisMachine(c.from)) {
		return false
	}
	return onThisMachine(c.peer)
}

func onThisMachine(peer string) bool {
	host, _, err := net.SplitHostPort(peer)
	if err != nil {
		return strings.HasPrefix(peer, "@") || peer == "pipe"
	}
	ip := net.ParseIP(host)
	return ip != nil && ip.IsLoopback()
}
