package amqp091

import (
	"container/list"
	"crypto/tls"
	"net"
	"net/netip"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/warrenmq/warren/internal/auth"
	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/wire"
	"github.com/warrenmq/warren/internal/engine"
	"github.com/warrenmq/warren/internal/protocol/amqp091/channel"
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
	// closeWait is how long a client has to answer connection.close.
	closeWait = 5 * time.Second
	// forcedWait is the same for a client on the network that the broker disconnects although the
	// client has made no mistake. Many clients read only while they wait for something, so they do
	// not answer. Each would delay a restart of the broker by this time.
	forcedWait = time.Second
)

// conn is one client connection. All fields belong to the reader goroutine
// unless they say otherwise.
type conn struct {
	srv    *Server
	nc     net.Conn // what AMQP runs over: the socket, or TLS on top of it
	socket net.Conn // closed to end the connection abruptly; closing TLS would wait to send an alert
	tls    *tls.ConnectionState
	// from is the other end of the socket. peer is the client, which may be behind a load
	// balancer.
	from                string
	peer                string
	peerAddr, localAddr net.Addr
	transport           Transport

	handshaking *list.Element // its place among the connections in the handshake, nil after it; guarded by Server.mu
	since       time.Time     // when it was accepted

	buf  []byte // read buffer: buf[r:w] is not yet handled
	r, w int

	frameMax   uint32
	channelMax uint16
	caps       capabilities
	properties amqp.Table // what the client says about itself
	mechanism  string
	who        auth.Identity
	unexpire   func() bool // stops the timer that closes the connection when the login expires; nil without one

	eng      *channel.Conn // nil until connection.open
	channels channelSet
	busy     []*channelState // channels whose content has to be detached at the end of the read
	closing  bool            // connection.close sent: only close-ok matters
	deaf     bool            // read and drop all input, so that the client can read our close
	blocked  bool            // the next data in buf belongs to a publish, and an alarm is up
	giveUp   func()          // nil unless an event loop serves the connection: see aboutToWait

	heartbeat heartbeat
	ready     atomic.Bool // eng is set, and other goroutines may ask to close the connection
	asked     atomic.Pointer[amqp.Error]
	toClose   []channelError // see askChannel; guarded by Server.mu
	writer    sync.WaitGroup
	writeSeq  atomic.Uint64 // odd while a write is under way
	readCount atomic.Uint64
}

// capabilities are the ones that the client has declared.
type capabilities struct {
	authFailureClose bool
	cancelNotify     bool
	blocked          bool
}

func newConn(s *Server, socket net.Conn, t Transport) *conn {
	nc := socket
	if t.TLS != nil {
		nc = tls.Server(&handshakeSocket{Conn: socket}, t.TLS)
	}
	return &conn{
		srv: s, nc: nc, socket: socket, from: nc.RemoteAddr().String(), peer: nc.RemoteAddr().String(),
		peerAddr: nc.RemoteAddr(), localAddr: nc.LocalAddr(), transport: t,
		buf: make([]byte, idleBufferBytes), frameMax: preAuthFrameMax,
		channels: channelSet{byID: make(map[uint16]*channelState)}, heartbeat: heartbeat{quiet: s.quiet, toDie: s.toDie},
	}
}

// serve runs the connection to its end. If an event loop reads the connection, serve
// returns before, so that an idle connection keeps no goroutine for its end.
func (c *conn) serve() {
	if !c.srv.cfg.Engine.AdmitConnection(c.transport.TLS != nil) {
		c.srv.sayRefused("clients hold too much of the memory", c.from, "refused")
		c.leave()
		return
	}
	if !c.introduce() || !c.secure() || !c.handshake() {
		c.dismiss()
		return
	}
	if c.serveByLoop() {
		return
	}
	c.writer.Add(1)
	go c.writeLoop()
	c.heartbeat.start(c)
	c.readLoop()
	c.end()
}

// end does what is left to do once nobody reads the connection any more.
func (c *conn) end() {
	c.heartbeat.stop()
	if c.unexpire != nil {
		c.unexpire()
	}
	c.eng.CloseChannels()
	if c.closing {
		// Try to deliver the last frames; the client may be gone.
		c.nc.SetWriteDeadline(time.Now().Add(closeWait))
		c.eng.Out.Finish()
		c.writer.Wait()
	}
	c.eng.Close()
	c.nc.Close()
	c.writer.Wait()
	c.dismiss()
}

// dismiss ends a connection that the engine had admitted.
func (c *conn) dismiss() {
	c.srv.cfg.Engine.DismissConnection(c.transport.TLS != nil)
	c.leave()
}

// leave closes the socket, and makes the server forget the connection.
func (c *conn) leave() {
	c.nc.Close()
	c.srv.mu.Lock()
	c.srv.leave(c)
	c.srv.mu.Unlock()
	c.srv.running.Done()
}

// readLoop reads and handles frames until the connection ends.
func (c *conn) readLoop() {
	short := false
	push := c.pusher()
	for {
		c.eng.Out.BeginRead()
		if _, ok := c.apply(short); !ok {
			return
		}
		answered := c.eng.Out.Push(push)
		c.eng.Out.WaitRoom()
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
		c.eng.CountRead(n)
		if short = n < shortReadBytes; short && !answered {
			runtime.Gosched()
		}
	}
}

// apply handles the data in the buffer and prepares the buffer for the next read. lone
// is passed on to EndRead. It reports false when the connection is over.
func (c *conn) apply(lone bool) (read engine.Read, ok bool) {
	if !c.handleBuffered() {
		return read, false
	}
	read = c.eng.EndRead(lone)
	if err := c.eng.Reading(c.settle(), readingMessages*int64(c.srv.cfg.MaxMessageBytes)); err != nil && !c.closing {
		c.fail(0, err)
		c.dropInput()
	}
	return read, true
}

// aboutToWait must be called before the reader waits for anything other than data from
// the client. The connection's engine makes this call itself where it waits.
func (c *conn) aboutToWait() {
	if c.giveUp != nil {
		c.giveUp()
	}
}

// handleBuffered handles every complete frame in the buffer. While an alarm is up, it
// stops before a frame that belongs to a publish and sets c.blocked. It reports false
// when the connection is over.
func (c *conn) handleBuffered() bool {
	alarm := c.eng.PublishersBlocked()
	c.blocked = false
	for c.r < c.w {
		if c.deaf {
			c.r = c.w
			return true
		}
		f, n, err := wire.ParseFrame(c.buf[c.r:c.w], c.frameMax)
		if err != nil {
			if c.closing {
				return false
			}
			fe := err.(*wire.FrameError)
			c.fail(0, amqp.ConnectionError(amqp.FrameErrorCode, "%s", fe.Text()))
			c.endOutput()
			continue
		}
		if n == 0 {
			// Do not read the rest of a body either, because it would have to be kept in
			// memory.
			c.blocked = alarm && c.w-c.r >= wire.FrameHeaderSize && c.buf[c.r] == wire.FrameBody && !c.closing
			return true
		}
		if alarm && c.publishes(f) {
			c.blocked = true
			return true
		}
		frame := c.buf[c.r : c.r+n : cap(c.buf)]
		c.r += n
		if over := c.handleFrame(f, frame); over {
			return false
		}
	}
	return true
}

// awaitUnblocked holds the reader until no alarm is up. It reports false if the client
// has gone and the connection is over.
func (c *conn) awaitUnblocked() bool {
	gone, stop := watchHangUp(c.socket, time.Duration(c.heartbeat.toDie)*c.heartbeat.interval())
	defer stop()
	looks := 0
	if c.eng.AwaitUnblocked(func() bool {
		if looks++; looks%probeLooks == 0 {
			c.eng.Out.SendRaw(heartbeatFrame)
		}
		return gone()
	}) {
		return true
	}
	if e := c.asked.Swap(nil); e != nil && !c.closing {
		c.fail(0, e) // what it wanted to publish is dropped
		return true
	}
	c.srv.logger.Info("connection closed while blocked: the client is gone", "peer", c.peer)
	return false
}

// dropInput discards the buffer and everything that the client still sends. It is for a
// connection that is closed because it holds too much memory.
func (c *conn) dropInput() {
	c.endOutput()
	c.buf, c.r, c.w = make([]byte, idleBufferBytes), 0, 0
	_ = c.eng.Reading(0, 0) // giving memory back cannot fail
}

// probeLooks is after how many checks a client that is not being read gets a heartbeat.
// While it is not read, the reader checks about once a second whether it has gone. If the
// client goes while its system still has unsent data, the end of the connection never
// arrives, but the system answers the heartbeat with a reset.
const probeLooks = 3

// endOutput writes the pending output and then closes the write side. The read side stays
// open for a moment and drops its input: closing a socket with unread input would reset
// the connection, and the client might never read the reason.
func (c *conn) endOutput() {
	c.deaf = true
	c.eng.Out.Finish()
	go func() {
		c.writer.Wait()
		if half, ok := c.nc.(interface{ CloseWrite() error }); ok {
			half.CloseWrite()
		}
	}()
}

// settle prepares the buffer for the next read. It copies out content that is still being
// assembled, moves the rest to the front, and enlarges the buffer if it is too small for
// the next frame. It returns how many bytes the incomplete content and the buffer take,
// beyond the size of the smallest buffer.
func (c *conn) settle() (heldBytes int64) {
	keep := c.busy[:0]
	for _, ch := range c.busy {
		if ch.content.Busy() {
			ch.content.Detach()
			heldBytes += int64(ch.content.HeldBytes())
			keep = append(keep, ch)
		} else {
			ch.listed = false
			ch.content.Trim()
		}
	}
	clear(c.busy[len(keep):])
	c.busy = keep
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
	return heldBytes + int64(len(c.buf)-idleBufferBytes)
}

// readingMessages is how many half-received messages of the maximum size all connections
// together may always hold.
const readingMessages = 2

// bufferBytes returns the size that the buffer should have. Once a read has filled the
// buffer, it grows to its full size, unless memory is tight. For a large frame it grows
// in steps as the frame's data arrives, so that a client cannot get the memory by
// announcing a large frame and sending little of it. An empty buffer that was enlarged
// for a large frame is given back; while memory is tight, every empty buffer is.
func (c *conn) bufferBytes(full bool) int {
	now := len(c.buf)
	short := c.eng != nil && c.eng.MemoryTight()
	switch {
	case c.blocked: // reading goes on once there is memory
	case c.w == now: // the buffer is full, and nothing more could be read
		need := min(2*now, max(c.frameBytes(), now+1))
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

// frameBytes is the length of the frame at the buffer's start, or 0 if its header has not
// arrived completely.
func (c *conn) frameBytes() int {
	if c.w < wire.FrameHeaderSize {
		return 0
	}
	return wire.FrameOverhead + int(uint32(c.buf[3])<<24|uint32(c.buf[4])<<16|uint32(c.buf[5])<<8|uint32(c.buf[6]))
}

// writeLoop writes the output of the write queue until the queue ends.
func (c *conn) writeLoop() {
	defer c.writer.Done()
	o := c.eng.Out
	for {
		b, body, ok := o.Next()
		if !ok {
			return
		}
		_, err := c.Write(b)
		if body != nil && err == nil {
			_, err = body.WriteTo(c)
		}
		if err != nil {
			body.Release()
			o.Close()
			c.socket.Close() // the reader notices
			c.eng.WakeBlocked()
			return
		}
		if o.Done(b, body) {
			c.eng.Refill()
		}
	}
}

// Write writes to the socket. Only the writer calls it. It shows the heartbeat that a
// write is under way.
func (c *conn) Write(b []byte) (int, error) {
	c.writeSeq.Add(1)
	n, err := c.nc.Write(b)
	c.writeSeq.Add(1)
	c.eng.CountWrite(n)
	return n, err
}

// ask makes the connection's own reader close the connection with an error. Call it with
// Server.mu held, because an event loop replaces the socket when it takes over the
// connection.
func (c *conn) ask(e *amqp.Error) {
	if !c.ready.Load() {
		c.socket.Close()
		return
	}
	c.asked.Store(e)
	c.nc.SetReadDeadline(time.Unix(1, 0)) // wakes the reader
	c.eng.WakeBlocked()
}

// channelError is an error that ends a channel.
type channelError struct {
	ch  *channel.Channel
	err *amqp.Error
}

// askChannel makes the connection's own reader close a channel with an error. Safe for concurrent use.
func (c *conn) askChannel(ch *channel.Channel, e *amqp.Error) {
	c.srv.mu.Lock()
	defer c.srv.mu.Unlock()
	c.toClose = append(c.toClose, channelError{ch, e})
	c.nc.SetReadDeadline(time.Unix(1, 0)) // wakes the reader
}

// obey does what ask or askChannel has asked for: it sends connection.close or channel.close, and the
// reader goes on to wait for the answer. It reports false if the reader was woken by something else.
func (c *conn) obey() bool {
	if e := c.asked.Swap(nil); e != nil && !c.closing {
		c.fail(0, e)
		return true
	}
	c.srv.mu.Lock()
	list := c.toClose
	c.toClose = nil
	if len(list) > 0 && c.asked.Load() == nil {
		var deadline time.Time
		if c.closing {
			deadline = time.Now().Add(closeWait)
		}
		c.nc.SetReadDeadline(deadline)
	}
	c.srv.mu.Unlock()
	for _, x := range list {
		if ch := c.channels.get(x.ch.Number()); !c.closing && ch != nil && ch.eng == x.ch { // closing has closed the channels
			c.fail(ch.id, x.err)
		}
	}
	return len(list) > 0
}

// address is the client's address, or the zero value if it has none.
func (c *conn) address() netip.Addr {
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
func (c *conn) loopback() bool {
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
