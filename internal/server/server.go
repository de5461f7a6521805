package server

import (
	"container/list"
	"context"
	"errors"
	"log/slog"
	"net"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/warrenmq/warren/internal/auth"
	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/engine"
	"github.com/warrenmq/warren/internal/platform/descriptors"
	"github.com/warrenmq/warren/internal/platform/layers"
	"github.com/warrenmq/warren/internal/platform/loglimit"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

// Config configures a Server. All fields but Logger are required.
type Config struct {
	Engine *engine.Engine
	Users  *auth.Users
	Logger *slog.Logger // nil discards the log

	MaxMessageBytes uint64
	MaxConnections  int // 0 for no limit
	// Descriptors limits the number of sockets. MaxConnections applies as well, and also
	// counts connections inside the process.
	Descriptors      descriptors.Budget
	HandshakeTimeout time.Duration
	// ConnectionRate is how many connections a second are accepted, 0 for no limit.
	ConnectionRate int
	// Loops is how many event loops serve connections, on Linux. With 0, each
	// connection has goroutines of its own.
	Loops int
}

// Server accepts the connections of all protocols. Its methods are safe for concurrent use.
type Server struct {
	cfg    Config
	logger *slog.Logger
	timing Timing

	handshakes turns // of TLS
	rate       rate
	draining   atomic.Bool
	buffers    layers.Pool

	mu        sync.Mutex
	listeners map[*listener]struct{}
	conns     map[*Conn]struct{}
	// handshaking are the connections in the handshake, oldest first. Their clients have not
	// logged in yet.
	handshaking list.List      // of *Conn
	from        map[string]int // how many of them come from each address
	closing     bool
	said        loglimit.Limiter
	running     sync.WaitGroup // one per connection

	startLoops sync.Once
	loops      *loops // nil if there are none, see eventLoops
}

// listener is a listener with what its clients speak.
type listener struct {
	net.Listener
	transport Transport
	protocol  Protocol
}

// ErrClosed is what Serve returns after Shutdown.
var ErrClosed = errors.New("server: closed")

// New returns a server. Serve and ServeConn give it connections.
func New(c Config) *Server {
	s := &Server{cfg: c, logger: c.Logger, timing: Timing{QuietBeat, beatsToDie, handshakingGrace}, handshakes: newTurns(runtime.GOMAXPROCS(0)), rate: rate{perSecond: c.ConnectionRate}, listeners: make(map[*listener]struct{}), conns: make(map[*Conn]struct{}), from: make(map[string]int)}
	if s.logger == nil {
		s.logger = slog.New(slog.DiscardHandler)
	}
	return s
}

// Serve accepts connections until the listener fails or Shutdown closes it; it
// returns ErrClosed after Shutdown. The listener is closed when it returns.
func (s *Server) Serve(l net.Listener, t Transport, p Protocol) error {
	defer l.Close()
	s.mu.Lock()
	if s.closing {
		s.mu.Unlock()
		return ErrClosed
	}
	key := &listener{l, t, p}
	s.listeners[key] = struct{}{}
	s.mu.Unlock()
	defer func() {
		s.mu.Lock()
		delete(s.listeners, key)
		s.mu.Unlock()
	}()
	delay := time.Duration(0)
	for {
		nc, err := l.Accept()
		if err == nil {
			delay = 0
			time.Sleep(s.rate.wait(time.Now()))
			for t.TLS != nil && s.handshakes.crowded() {
				time.Sleep(crowdedPause)
			}
			if !s.take(nc, t, p) {
				// The next connection waits in the listener's queue for a moment, so that
				// clients that keep trying do not keep the processor busy.
				time.Sleep(refusedPause)
			}
			continue
		}
		s.mu.Lock()
		closing := s.closing
		s.mu.Unlock()
		if closing {
			return ErrClosed
		}
		if errors.Is(err, net.ErrClosed) {
			return err
		}
		// Either no file descriptor is free, or the client closed the connection before
		// it was accepted. In the first case a connection that has not logged in makes
		// room. If there is none, wait for others to end.
		if vfs.IsNoDescriptor(err) && s.giveWay() {
			continue
		}
		delay = min(max(2*delay, 5*time.Millisecond), time.Second)
		if n, ok := s.said.Allow("accept failed", sayAgain); ok {
			s.logger.Warn("accept failed, trying again", "error", err, "times", n)
		}
		time.Sleep(delay)
	}
}

// ServeConn serves one connection on goroutines of its own and returns at once.
func (s *Server) ServeConn(nc net.Conn, p Protocol) { s.take(nc, Transport{}, p) }

// eventLoops returns the server's event loops, or nil if it has none. They start with the
// first connection.
func (s *Server) eventLoops() *loops {
	if s.cfg.Loops == 0 {
		return nil
	}
	s.startLoops.Do(func() {
		var err error
		if s.loops, err = newLoops(s.cfg.Loops); err != nil {
			s.logger.Warn("event loops are not available, so goroutines serve the connections", "error", err)
			return
		}
		s.cfg.Engine.WriteConfirms(s.loops.out)
	})
	return s.loops
}

// LoopCalls counts the system calls of event loops, also those that had no effect.
type LoopCalls struct {
	Reads, Writes uint64 // of sockets
	Waits         uint64 // for events
	Wakes         uint64 // of a loop that waits
}

// LoopCalls returns what the server's event loops have done so far.
func (s *Server) LoopCalls() LoopCalls {
	if l := s.eventLoops(); l != nil {
		return l.calls()
	}
	return LoopCalls{}
}

// take serves a connection, or closes it if there is no room for it. It reports false if
// it closed the connection because too few descriptors are left.
func (s *Server) take(nc net.Conn, t Transport, p Protocol) bool {
	c := newConn(s, nc, t, p)
	enough := s.cfg.Descriptors.AllowsConn(nc)
	s.mu.Lock()
	if s.closing {
		s.mu.Unlock()
		nc.Close()
		return true
	}
	var reason string
	var givesWay *Conn
	switch {
	case !enough:
		reason = "file descriptor limit alarm: the remaining ones are reserved for the data directory"
	case s.cfg.MaxConnections > 0 && len(s.conns) >= s.cfg.MaxConnections:
		reason = "node connection limit is reached"
	case s.handshaking.Len() >= s.maxHandshaking():
		reason = "too many connections have not logged in"
	}
	if reason != "" {
		givesWay = s.oldestHandshaking()
		if givesWay == nil || !s.mustGiveWay(givesWay, c) {
			s.mu.Unlock()
			nc.Close()
			s.sayRefused(reason, c.from, "refused")
			return enough
		}
		s.leave(givesWay)
	}
	s.conns[c] = struct{}{}
	c.handshaking, c.since = s.handshaking.PushBack(c), time.Now()
	s.from[c.host()]++
	s.running.Add(1)
	s.mu.Unlock()
	if givesWay != nil {
		givesWay.socket.Close()
		s.sayRefused(reason, givesWay.from, "closed before it logged in")
	}
	go c.serve()
	return true
}

const (
	// maxHandshaking limits the number of connections in the handshake. If few connections are
	// allowed at all, the limit is half of them. Beyond it, the oldest makes room for a
	// new one.
	maxHandshaking = 4096
	// handshakingGrace is how long a connection in the handshake keeps its place, unless its
	// address has more of them than the new one's, or no descriptor is left at all.
	// Without it, clients that come at the same time would push each other out.
	handshakingGrace = time.Second
	// refusedPause is how long the server accepts nothing after it had no descriptor for
	// a connection.
	refusedPause = 50 * time.Millisecond
	// sayAgain is the least time between two log lines about the same problem.
	sayAgain = 10 * time.Second
)

func (s *Server) maxHandshaking() int {
	n := maxHandshaking
	if most := s.cfg.MaxConnections; most > 0 {
		n = min(n, max(most/2, 1))
	}
	if b := s.cfg.Descriptors; b.Limit > 0 {
		n = min(n, max(b.AMQP/2, 1))
	}
	return n
}

// oldestHandshaking returns the connection that has been in the handshake for longest, or nil
// if there is none. Called with s.mu held.
func (s *Server) oldestHandshaking() *Conn {
	if e := s.handshaking.Front(); e != nil {
		return e.Value.(*Conn)
	}
	return nil
}

// mustGiveWay reports whether old, a connection in the handshake, has to make room for the
// new connection c. It has to if its time is up, or if more connections in the handshake
// come from its address than from c's. So a client that opens many connections does not
// shut out the others. Called with s.mu held.
func (s *Server) mustGiveWay(old, c *Conn) bool {
	return time.Since(old.since) >= s.timing.Grace || s.from[old.host()] > s.from[c.host()]+1
}

// host is the address from which the connection comes, without its port.
func (c *Conn) host() string {
	if host, _, err := net.SplitHostPort(c.from); err == nil {
		return host
	}
	return c.from
}

// leave forgets a connection. Called with s.mu held.
func (s *Server) leave(c *Conn) {
	delete(s.conns, c)
	s.hasCome(c)
}

// hasCome removes a connection from those in the handshake. Called with s.mu held.
func (s *Server) hasCome(c *Conn) {
	if c.handshaking != nil {
		s.handshaking.Remove(c.handshaking)
		c.handshaking = nil
		if host := c.host(); s.from[host] > 1 {
			s.from[host]--
		} else {
			delete(s.from, host)
		}
	}
}

// welcome ends the handshake of a connection. It reports false if the connection had to
// make room for another one meanwhile.
func (s *Server) welcome(c *Conn) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	there := c.handshaking != nil
	s.hasCome(c)
	return there
}

// giveWay closes the oldest connection that has not logged in, and reports whether
// there was one.
func (s *Server) giveWay() bool {
	s.mu.Lock()
	c := s.oldestHandshaking()
	if c != nil {
		s.leave(c)
	}
	s.mu.Unlock()
	if c == nil {
		return false
	}
	c.socket.Close()
	s.sayRefused("no file descriptor is free", c.from, "closed before it logged in")
	return true
}

// sayRefused logs once in a while that a connection was refused, so that a client that
// makes thousands of them does not fill the disk.
func (s *Server) sayRefused(reason, peer, what string) {
	if n, ok := s.said.Allow(reason+what, sayAgain); ok {
		s.logger.Warn("connection "+what+": "+reason, "peer", peer, "limit", s.cfg.MaxConnections,
			"descriptors", s.cfg.Descriptors.Limit, "times", n)
	}
}

// CloseConnection closes the client connection with that name, with error 320
// and reason as the text. It reports whether there was one.
func (s *Server) CloseConnection(name, reason string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for c := range s.conns {
		if c.ready.Load() && c.session.Name() == name {
			c.ask(amqp.ConnectionError(amqp.ConnectionForced, "%s", reason))
			return true
		}
	}
	return false
}

// CloseConnections calls reason with the virtual host and the user of every client. It
// closes a connection if the result is not "", with error 320 and the result
// as the text. The user is "" if its permissions do not come from the catalogue.
func (s *Server) CloseConnections(reason func(vhost, user string) string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for c := range s.conns {
		if !c.ready.Load() {
			continue
		}
		user := c.session.User()
		if c.session.FromElsewhere() {
			user = ""
		}
		if text := reason(c.session.VHost(), user); text != "" {
			c.ask(amqp.ConnectionError(amqp.ConnectionForced, "%s", text))
		}
	}
}

// SetDraining begins or ends maintenance. During maintenance no client can open a
// connection, and connected clients are asked to leave (error 320).
func (s *Server) SetDraining(on bool) {
	s.draining.Store(on)
	if on {
		s.CloseConnections(func(string, string) string { return draining })
	}
}

// Suspend refuses new clients until SetDraining(false), and keeps those that are connected.
func (s *Server) Suspend() { s.draining.Store(true) }

// Draining reports whether the server is in maintenance.
func (s *Server) Draining() bool { return s.draining.Load() }

// draining is the text that clients get, in RabbitMQ's words.
const draining = "Node was put into maintenance mode"

// Listeners calls each for every address on which the server accepts connections.
func (s *Server) Listeners(each func(a net.Addr, t Transport, p Protocol)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for l := range s.listeners {
		each(l.Addr(), l.transport, l.protocol)
	}
}

// ConnCount is the number of connections, including those in the handshake.
func (s *Server) ConnCount() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.conns)
}

// CutAll drops every connection without closing it properly, as a network failure would.
func (s *Server) CutAll() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for c := range s.conns {
		c.socket.Close()
		if c.ready.Load() {
			c.session.WakeBlocked() // a reader held by an alarm would not notice
		}
	}
}

// Shutdown stops accepting connections, tells every client that the broker is shutting
// down (error 320), and waits until they have left. When ctx ends, it cuts the
// connections that remain.
func (s *Server) Shutdown(ctx context.Context) error {
	s.mu.Lock()
	s.closing = true
	for l := range s.listeners {
		l.Close()
	}
	for c := range s.conns {
		c.ask(amqp.ConnectionError(amqp.ConnectionForced, "broker forced connection closure with reason 'shutdown'"))
	}
	s.mu.Unlock()
	done := make(chan struct{})
	go func() {
		s.running.Wait()
		s.startLoops.Do(func() {}) // none start any more
		if s.loops != nil {
			s.loops.close()
		}
		close(done)
	}()
	select {
	case <-done:
		return nil
	case <-ctx.Done():
	}
	s.CutAll()
	<-done
	return ctx.Err()
}
