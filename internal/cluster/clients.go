package cluster

import (
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/warrenmq/warren/internal/platform/layers"
)

const (
	// leaderPatience is how long a client's connection waits for a leader.
	leaderPatience = 15 * time.Second
	// acceptPatience is how long it waits for the leader's broker, which may have to recover.
	acceptPatience = time.Minute
	// farewell is how long one side of a client's connection goes on after the other has ended.
	farewell = 10 * time.Second
	// mostPassed is how many connections a node passes on at a time.
	mostPassed = 16384
)

// clients brings the connections of clients to the broker, wherever it is.
type clients struct {
	n *Node

	mu      sync.Mutex
	changed chan struct{}   // closed when leads or lead changes
	leads   string          // name of the leader, "" if there is none
	reach   context.Context // for connecting to that leader
	giveUp  context.CancelFunc
	lead    *Lead // nil if it is another node
	passed  map[net.Conn]string
	ports   []net.Listener
}

func (c *clients) init(n *Node) {
	c.n, c.changed, c.passed = n, make(chan struct{}), map[net.Conn]string{}
	c.reach, c.giveUp = context.WithCancel(n.stopping)
}

// follow records which node leads, and cuts the connections of clients that were passed on to
// another node.
func (c *clients) follow(leader string, lead *Lead) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.leads == leader && c.lead == lead {
		return
	}
	if c.leads != leader { // the old one may accept connections without ever answering
		c.giveUp()
		c.reach, c.giveUp = context.WithCancel(c.n.stopping)
	}
	c.leads, c.lead = leader, lead
	close(c.changed)
	c.changed = make(chan struct{})
	if leader == "" {
		return // the old one may come back
	}
	for nc, to := range c.passed {
		if to != leader {
			nc.Close()
		}
	}
}

// stuck ends the lead of a node that hangs.
func (c *clients) stuck() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.lead != nil && !c.lead.ended() {
		c.n.cfg.Logger.Error("cluster: this node hangs, disconnecting its clients", "error", errStuck)
		c.lead.fail(errStuck)
	}
}

func (c *clients) leader() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.leads
}

// term returns the term in which this node leads, 0 if it does not.
func (c *clients) term() uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.lead == nil {
		return 0
	}
	return c.lead.term
}

func (c *clients) change() <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.changed
}

func (c *clients) close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, l := range c.ports {
		l.Close() // its error would say only that it is closed
	}
	for nc := range c.passed {
		nc.Close()
	}
	c.giveUp()
}

// Listen takes the connections of clients from a listener and brings them to the leader. The listener
// there has the same port name, which Lead.Listener takes.
func (n *Node) Listen(port string, l net.Listener) {
	n.clients.mu.Lock()
	n.clients.ports = append(n.clients.ports, l)
	n.clients.mu.Unlock()
	n.running.Go(func() {
		for {
			nc, err := l.Accept()
			if err != nil {
				if n.stopping.Err() != nil || errors.Is(err, net.ErrClosed) {
					return
				}
				select {
				case <-time.After(retryTime): // a file descriptor may be free by then
				case <-n.stopping.Done():
				}
				continue
			}
			n.running.Go(func() { n.clients.bring(port, nc) })
		}
	})
}

// bring brings a connection to the leader, which may not be elected yet.
func (c *clients) bring(port string, nc net.Conn) {
	patience := time.NewTimer(leaderPatience)
	defer patience.Stop()
	for {
		c.mu.Lock()
		changed, leader, lead, reach := c.changed, c.leads, c.lead, c.reach
		c.mu.Unlock()
		if lead != nil {
			lead.outlet(port, nil).take(lead, nc)
			return
		}
		if leader != "" && leader != c.n.cfg.Name && c.pass(reach, port, nc, leader) {
			return
		}
		select {
		case <-changed:
		case <-time.After(retryTime): // the leader may have failed, and nobody knows it yet
		case <-patience.C:
			nc.Close()
			return
		case <-c.n.stopping.Done():
			nc.Close()
			return
		}
	}
}

// pass connects a client with another node until one of them ends. It returns false if it cannot reach the
// node before reach ends.
func (c *clients) pass(reach context.Context, port string, nc net.Conn, leader string) bool {
	link := c.n.links.to(leader)
	if link == nil {
		return false
	}
	h := c.n.hello(kindClient)
	h.Port, h.From, h.To = port, nc.RemoteAddr().String(), nc.LocalAddr().String()
	to, _, err := link.dial(reach, h)
	if err != nil {
		c.n.cfg.Logger.Debug("cluster: a client cannot be passed on", "node", leader, "error", err)
		return false
	}
	defer nc.Close()
	defer to.Close()
	c.mu.Lock()
	if c.leads != leader && c.leads != "" || len(c.passed) >= mostPassed || c.n.stopping.Err() != nil {
		c.mu.Unlock()
		return true
	}
	c.passed[nc] = leader
	c.mu.Unlock()
	back := make(chan struct{})
	go func() {
		defer close(back)
		passOn(nc, to)
		// Keep reading for a while. If the connection were closed with unread data, the client
		// would get a reset and might lose the end of the output.
		_ = nc.SetReadDeadline(time.Now().Add(farewell))
	}()
	passOn(to, nc)
	_ = to.SetReadDeadline(time.Now().Add(farewell))
	<-back
	c.mu.Lock()
	delete(c.passed, nc)
	c.mu.Unlock()
	return true
}

// passOn copies everything that one connection sends to another, with its end. After an error it closes both.
func passOn(to, from net.Conn) {
	_, err := io.Copy(to, from)
	if half, ok := to.(halfCloser); err == nil && ok {
		err = half.CloseWrite()
	}
	if err != nil {
		to.Close()
		from.Close()
	}
}

// halfCloser is what connections with and without TLS have in common.
type halfCloser interface{ CloseWrite() error }

// passedOn takes the connection of a client from another node.
func (c *clients) passedOn(nc net.Conn, h hello) {
	patience := time.NewTimer(leaderPatience)
	defer patience.Stop()
	var lead *Lead
	for {
		c.mu.Lock()
		changed := c.changed
		lead = c.lead
		c.mu.Unlock()
		if lead != nil {
			break
		}
		select { // the other node may know of the election before this one is ready to lead
		case <-changed:
			continue
		case <-patience.C:
		case <-c.n.stopping.Done():
		}
		nc.Close()
		return
	}
	lead.outlet(h.Port, nil).take(lead, &clientConn{Conn: nc, from: address(h.From, nc.RemoteAddr()), to: address(h.To, nc.LocalAddr())})
}

// clientConn is a connection with the addresses that the client has used.
type clientConn struct {
	net.Conn
	from, to net.Addr
}

func (c *clientConn) RemoteAddr() net.Addr { return c.from }
func (c *clientConn) LocalAddr() net.Addr  { return c.to }

// NetConn is for layers.CarrierOf.
func (c *clientConn) NetConn() net.Conn { return c.Conn }

// CloseWrite ends the output to the client. The broker can still read.
func (c *clientConn) CloseWrite() error { return layers.CloseWrite(c.Conn) }

func address(text string, otherwise net.Addr) net.Addr {
	a, err := netip.ParseAddrPort(text)
	if err != nil {
		return otherwise
	}
	return net.TCPAddrFromAddrPort(a)
}

// outlet is the listener of a broker, to which the node brings connections.
type outlet struct {
	conns chan net.Conn
	end   context.Context
	stop  context.CancelFunc
	mu    sync.Mutex
	addr  net.Addr
}

// Listener returns the listener for a port on this node. at is its address.
func (l *Lead) Listener(port string, at net.Addr) net.Listener { return l.outlet(port, at) }

func (l *Lead) outlet(port string, at net.Addr) *outlet {
	l.mu.Lock()
	defer l.mu.Unlock()
	o := l.outlets[port]
	if o == nil {
		o = &outlet{conns: make(chan net.Conn)}
		o.end, o.stop = context.WithCancel(context.Background())
		l.outlets[port] = o
	}
	if at != nil {
		o.mu.Lock()
		o.addr = at
		o.mu.Unlock()
	}
	return o
}

// take waits until the broker accepts a connection, which it does once it has recovered.
func (o *outlet) take(l *Lead, nc net.Conn) {
	select {
	case o.conns <- nc:
	case <-o.end.Done():
		nc.Close()
	case <-l.done:
		nc.Close()
	case <-time.After(acceptPatience):
		nc.Close()
	}
}

// Accept implements net.Listener.
func (o *outlet) Accept() (net.Conn, error) {
	select {
	case nc := <-o.conns:
		return nc, nil
	case <-o.end.Done():
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener. The port stays open for the next leader.
func (o *outlet) Close() error {
	o.stop()
	return nil
}

// Addr implements net.Listener.
func (o *outlet) Addr() net.Addr {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.addr
}
