package server

import (
	"container/list"
	"crypto/tls"
	"log/slog"
	"net"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/warrenmq/warren/internal/auth"
	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/engine"
	"github.com/warrenmq/warren/internal/platform/layers"
	"github.com/warrenmq/warren/internal/server/delivery"
)

const (
	// idleBufferBytes is the size of the read buffer of a connection that sends little. A
	// read that fills the buffer makes it grow to readBufferBytes, or to the size of one
	// frame.
	idleBufferBytes = 4 << 10
	readBufferBytes = 64 << 10
	// A read buffer that is larger than largeBufferBytes is given back once it is empty.
	largeBufferBytes = 1 << 20
	// shortReadBytes: after a smaller read the reader yields once, so that more data can
	// arrive and be handled together. It does not yield if the client had waited for an
	// answer before it sent this data, because then it waits for the next answer.
	shortReadBytes = 8 << 10
	// CloseWait is how long a client has to answer when the broker closes its connection.
	CloseWait = 5 * time.Second
	// ForcedWait is the same for a client on the network that the broker disconnects although the
	// client has made no mistake. Many clients read only while they wait for something, so they do
	// not answer. Each would delay a restart of the broker by this time.
	ForcedWait = time.Second
)

// Conn is one client connection. All fields and methods belong to the reader
// unless they say otherwise.
type Conn struct {
	srv    *Server
	nc     net.Conn // what the protocol runs over: the socket, or TLS or WebSocket on top of it
	socket net.Conn // closed to end the connection abruptly; closing TLS would wait to send an alert
	// carrier is below the layers of nc; nil if there are none, or if the listener has added them. stack is nc
	// once the handshake is done, if there is a carrier.
	carrier *layers.Carrier
	stack   *layers.Stack
	tls     *tls.ConnectionState
	// from is the other end of the socket. peer is the client, which may be behind a load
	// balancer.
	from                string
	peer                string
	peerAddr, localAddr net.Addr
	transport           Transport
	protocol            Protocol
	upgraded            net.Conn // see Upgraded

	handshaking *list.Element // its place among the connections in the handshake, nil after it; guarded by Server.mu
	since       time.Time     // when it was accepted

	buf  []byte // read buffer: buf[r:w] is not yet handled
	r, w int
	need int // the length of the frame at buf[r:], 0 if it is not known

	who      auth.Identity
	unexpire func() bool // stops the timer that closes the connection when the login expires; nil without one

	session *delivery.Session // nil until Open
	handler Handler           // nil during the handshake
	closing bool              // see BeginClose
	deaf    bool              // read and drop all input, so that the client can read our close
	mute    bool              // see EndOutput
	blocked bool              // the next data in buf belongs to a publish, and an alarm is up
	giveUp  func()            // nil unless an event loop serves the connection: see WillBlock

	// mu guards these fields and changes of nc. It comes after all locks of the engine and the server.
	mu      sync.Mutex
	posted  []func()
	closeBy time.Time // zero unless closing

	heartbeat heartbeat
	ready     atomic.Bool // session is set, and other goroutines may ask to close the connection
	asked     atomic.Pointer[amqp.Error]
	writer    sync.WaitGroup
	writeSeq  atomic.Uint64 // odd while a write is under way
	readCount atomic.Uint64
	// For an Outliver: unprobed is set while it is blocked and gets no pings that it has not asked for,
	// unreachable once a write has failed.
	unprobed, unreachable atomic.Bool
}

func newConn(s *Server, socket net.Conn, t Transport, p Protocol) *Conn {
	nc, carrier := socket, layers.CarrierOf(socket) // a client that another node has passed on has one
	if _, secured := socket.(*tls.Conn); carrier == nil && !secured && (t.TLS != nil || t.Upgrade != nil) {
		carrier = layers.NewCarrier(socket)
		nc = carrier
	}
	if t.TLS != nil {
		nc = tls.Server(&handshakeSocket{Conn: nc}, t.TLS)
	}
	c := &Conn{
		srv: s, nc: nc, socket: socket, carrier: carrier, from: nc.RemoteAddr().String(), peer: nc.RemoteAddr().String(),
		peerAddr: nc.RemoteAddr(), localAddr: nc.LocalAddr(), transport: t,
		protocol: p, buf: make([]byte, idleBufferBytes),
	}
	c.KeepAlive(0, 0, nil)
	return c
}

// serve runs the connection to its end. If an event loop reads the connection, serve
// returns before, so that an idle connection keeps no goroutine for its end.
func (c *Conn) serve() {
	if !c.srv.cfg.Engine.AdmitConnection(c.transport.TLS != nil) {
		c.srv.sayRefused("clients hold too much of the memory", c.from, "refused")
		c.leave()
		return
	}
	if !c.guard(c.handshake) {
		c.end()
		return
	}
	if c.serveByLoop() {
		return
	}
	if c.carrier != nil { // else socket stays: other goroutines close it, which they must not do with an upgraded one
		c.srv.mu.Lock()
		c.runOn(c.bottom())
		c.srv.mu.Unlock()
	}
	c.writer.Add(1)
	go c.writeLoop()
	c.heartbeat.start(c)
	c.guard(func() bool { c.readLoop(); return false })
	c.end()
}

// bottom returns the connection below all layers that the server can see through.
func (c *Conn) bottom() net.Conn {
	if c.carrier != nil {
		return c.carrier.Socket()
	}
	return c.nc
}

// runOn is called after the handshake, with bottom or what replaces it. Server.mu is held, because other
// goroutines close the connection.
func (c *Conn) runOn(socket net.Conn) {
	nc := socket
	if c.carrier != nil {
		c.stack = c.carrier.Carry(c.nc, socket, &c.srv.buffers)
		c.stack.Whole, nc = c.upgraded != nil, c.stack
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.nc, c.socket = nc, socket
	c.setDeadlineLocked()
}

// end does what is left to do once nobody reads the connection any more.
func (c *Conn) end() {
	c.heartbeat.stop()
	if c.unexpire != nil {
		c.unexpire()
	}
	if c.session != nil {
		c.session.CloseGroups()
		if c.closing {
			// Try to deliver the last frames; the client may be gone.
			c.nc.SetWriteDeadline(time.Now().Add(CloseWait))
			c.session.Out.Finish()
			c.writer.Wait()
		}
		c.session.Close()
	}
	c.nc.Close()
	c.writer.Wait()
	c.srv.cfg.Engine.DismissConnection(c.transport.TLS != nil)
	c.leave()
}

// leave closes the socket, and makes the server forget the connection.
func (c *Conn) leave() {
	c.nc.Close()
	c.srv.mu.Lock()
	c.srv.leave(c)
	c.srv.mu.Unlock()
	c.srv.running.Done()
}

// readLoop reads and handles frames until the connection ends.
func (c *Conn) readLoop() {
	short := false
	push := c.pusher()
	for {
		c.session.Out.BeginRead()
		if _, ok := c.apply(short); !ok {
			return
		}
		answered := c.session.Out.Push(push)
		c.session.Out.WaitRoom()
		if c.blocked {
			if !c.awaitUnblocked() {
				return
			}
			continue
		}
		n, err := c.nc.Read(c.buf[c.w:])
		c.w += n
		if err != nil && n == 0 {
			if c.obey() {
				continue
			}
			return
		}
		c.readCount.Add(1)
		c.session.CountRead(n)
		if short = n < shortReadBytes; short && !answered {
			runtime.Gosched()
		}
	}
}

// apply handles the data in the buffer and prepares the buffer for the next read. lone
// is passed on to EndRead. It reports false when the connection is over.
func (c *Conn) apply(lone bool) (read engine.Read, ok bool) {
	used, need, err := c.w-c.r, 0, error(nil)
	if !c.deaf {
		used, need, err = c.handler.Handle(c.buf[c.r:c.w])
	}
	c.r, c.need, c.blocked = c.r+used, need, err == ErrBlocked
	if err != nil && !c.blocked {
		return read, false
	}
	if c.deaf {
		c.r = c.w
	}
	read = c.session.EndRead(lone)
	held := c.handler.Detach()
	c.compact()
	held += int64(len(c.buf) - idleBufferBytes)
	if c.stack != nil {
		c.stack.ReadBytes = min(len(c.buf), layers.BatchBytes)
		if c.giveUp == nil { // without an event loop, the stack keeps a buffer of its own
			held += int64(c.stack.ReadBytes - idleBufferBytes)
		}
	}
	if err := c.session.Reading(held, ReadingMessages*int64(c.srv.cfg.MaxMessageBytes)); err != nil && !c.closing {
		c.handler.Shutdown(err)
		c.dropInput()
	}
	return read, true
}

// WillBlock must be called before the reader waits for anything other than data from
// the client. The connection's engine makes this call itself where it waits.
func (c *Conn) WillBlock() {
	if c.giveUp != nil {
		c.giveUp()
	}
}

// awaitUnblocked holds the reader until no alarm is up. It reports false if the client
// has gone and the connection is over.
func (c *Conn) awaitUnblocked() bool {
	gone, stop := watchHangUp(c.socket, c.heartbeat.patience)
	defer stop()
	// A ping to a closed socket makes the client's system drop what it has not sent yet.
	outliver, outlives := c.handler.(Outliver)
	c.unprobed.Store(outlives && !outliver.Holds())
	defer c.unprobed.Store(false)
	looks := 0
	if c.session.AwaitUnblocked(c.handler.Blocked, func() bool {
		if looks++; looks%probeLooks == 0 && !c.unprobed.Load() {
			c.session.Out.Send(c.heartbeat.ping)
		}
		return gone() || c.unreachable.Load()
	}) {
		return true
	}
	if outlives && c.asked.Load() == nil {
		outliver.Gone()
		c.unprobed.Store(true)
		c.srv.logger.Info("the client is gone while blocked: what it has sent waits for the end of the alarm", "peer", c.peer)
		if c.session.AwaitUnblocked(c.handler.Blocked, func() bool { return false }) {
			return true
		}
	}
	if e := c.asked.Swap(nil); e != nil && !c.closing {
		c.handler.Shutdown(e) // what it wanted to publish is dropped
		return true
	}
	c.srv.logger.Info("connection closed while blocked: the client is gone", "peer", c.peer)
	return false
}

// dropInput discards the buffer and everything that the client still sends. It is for a
// connection that is closed because it holds too much memory.
func (c *Conn) dropInput() {
	c.EndOutput()
	c.buf, c.r, c.w, c.blocked = make([]byte, idleBufferBytes), 0, 0, false
	_ = c.session.Reading(0, 0) // giving memory back cannot fail
}

// probeLooks is after how many checks a client that is not being read gets a heartbeat.
// While it is not read, the reader checks about once a second whether it has gone. If the
// client goes while its system still has unsent data, the end of the connection never
// arrives, but the system answers the heartbeat with a reset.
const probeLooks = 3

// compact prepares the buffer for the next read. It moves what is not handled yet to the front, and
// enlarges the buffer if it is too small for the next frame.
func (c *Conn) compact() {
	full := c.w == len(c.buf)
	if c.r > 0 {
		c.w = copy(c.buf, c.buf[c.r:c.w])
		c.r = 0
	}
	if need := c.bufferBytes(full); need != len(c.buf) {
		other := make([]byte, need)
		copy(other, c.buf[:c.w])
		c.buf = other
	}
}

// ReadingMessages is how many half-received messages of the maximum size all connections
// together may always hold.
const ReadingMessages = 2

// bufferBytes returns the size that the buffer should have. Once a read has filled the
// buffer, it grows to its full size, unless memory is tight. For a large frame it grows
// in steps as the frame's data arrives, so that a client cannot get the memory by
// announcing a large frame and sending little of it. An empty buffer that was enlarged
// for a large frame is given back; while memory is tight, every empty buffer is.
func (c *Conn) bufferBytes(full bool) int {
	now := len(c.buf)
	short := c.session != nil && c.session.MemoryTight()
	switch {
	case c.blocked: // reading goes on once there is memory
	case c.w == now: // the buffer is full, and nothing more could be read
		need := 2 * now
		if c.need > now {
			need = min(need, c.need)
		}
		if short {
			return need
		}
		return max(need, readBufferBytes)
	case full && now < readBufferBytes && !short:
		return readBufferBytes
	case c.w == 0 && short && now > idleBufferBytes:
		return idleBufferBytes
	case c.w == 0 && now > largeBufferBytes:
		return readBufferBytes
	}
	return now
}

// writeLoop writes the output of the write queue until the queue ends.
func (c *Conn) writeLoop() {
	defer c.writer.Done()
	o, w := c.session.Out, countingWriter{c}
	for {
		b, body, ok := o.Next()
		if !ok {
			return
		}
		_, err := w.Write(b)
		if body != nil && err == nil {
			_, err = body.WriteTo(w)
		}
		if err != nil {
			body.Release()
			if body == nil && c.readOn() { // with a body, the error may be the disk's
				return
			}
			o.Close()
			c.socket.Close() // the reader notices
			c.session.WakeBlocked()
			return
		}
		if o.Done(b, body) {
			c.session.Refill(nil)
		}
	}
}

// readOn is called after a failed write. For an Outliver it drops all output and reports true: the socket has to stay
// open, because it may have input. The reader finds the end of the connection behind that.
func (c *Conn) readOn() bool {
	if _, outlives := c.handler.(Outliver); !outlives {
		return false
	}
	c.unreachable.Store(true)
	c.session.Out.Close()
	return true
}

// countingWriter writes to the socket. Only the writer uses it. It shows the heartbeat that a
// write is under way.
type countingWriter struct{ c *Conn }

func (w countingWriter) Write(b []byte) (int, error) {
	c := w.c
	c.writeSeq.Add(1)
	n, err := c.nc.Write(b)
	c.writeSeq.Add(1)
	c.session.CountWrite(n)
	return n, err
}

// Peer is the client's address. Like the next two methods, it is safe for concurrent use.
func (c *Conn) Peer() string { return c.peer }

// Logger returns the server's logger.
func (c *Conn) Logger() *slog.Logger { return c.srv.logger }

// MaxMessageBytes is the largest body that a client may publish.
func (c *Conn) MaxMessageBytes() uint64 { return c.srv.cfg.MaxMessageBytes }
