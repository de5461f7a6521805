package server

import (
	"sync"
	"time"
)

// heartbeat is a connection's heartbeat: a timer that sends the protocol's ping, unless a write
// is under way. It closes the connection when the client has been silent for too long, and when one
// write has taken as long. It compares counters, so the hot path reads no clock.
//
// On an overloaded machine, the reader may not run for that long. The client's heartbeats
// then wait in the socket, and the connection stays open.
//
// Other traffic does not replace a heartbeat. If it did, a write just after one tick
// would cancel the next heartbeat and leave the client without a byte for almost a
// whole interval, and a client whose read timeout is the interval (RabbitMQ's Java
// client on Netty) would close the connection. One frame of 8 bytes for each half
// interval is cheaper than reading the clock at each write.
//
// A connection without heartbeats still has the timer, to notice a write that hangs. It
// sends heartbeats only while its reader is held. Otherwise nothing would show that the
// client is gone, and whatever the client holds (such as an exclusive queue that fills
// the memory) would stay. A client that wants no heartbeats has to ignore them
// (AMQP 0-9-1, 4.2.7).
type heartbeat struct {
	// Set by KeepAlive, before start.
	send, expect time.Duration
	ping         []byte
	tick         time.Duration
	patience     time.Duration // without progress, after which the connection is closed

	mu      sync.Mutex
	timer   *time.Timer
	stopped bool

	lastRead, lastWrite uint64
	silent, stuck, idle time.Duration // since the last read, write and ping
}

const (
	// QuietBeat is the timer's interval where no heartbeat was negotiated.
	QuietBeat = 15 * time.Second
	// beatsToDie is the usual value of Timing.ToDie.
	beatsToDie = 4
)

// KeepAlive makes the server send ping at least once in every send, and close the connection if the client
// is silent for expect. 0 turns either off; ping is needed even then. It is for the handshake.
func (c *Conn) KeepAlive(send, expect time.Duration, ping []byte) {
	p, t := &c.heartbeat, &c.srv.timing
	p.send, p.expect, p.ping, p.tick = send, expect, ping, t.Quiet
	if expect > 0 {
		p.tick = expect / beatsToDie
	}
	p.patience = time.Duration(t.ToDie) * p.tick
	if send > 0 {
		p.tick = min(p.tick, send)
	}
}

func (p *heartbeat) start(c *Conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.stopped {
		p.timer = time.AfterFunc(p.tick, func() { p.beat(c) })
	}
}

func (p *heartbeat) stop() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.stopped = true
	if p.timer != nil {
		p.timer.Stop()
	}
}

func (p *heartbeat) beat(c *Conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.stopped || c.unreachable.Load() {
		return
	}
	reads, writes := c.readCount.Load(), c.writeSeq.Load()
	p.silent += p.tick
	// A reader that is held back (alarm, full output) cannot hear heartbeats.
	held := c.session.ReaderHeld()
	if reads != p.lastRead || held {
		p.silent = 0
	}
	p.stuck += p.tick
	p.idle += p.tick
	writing := writes%2 != 0 || c.session.Out.Full()
	if writes != p.lastWrite || !writing {
		p.stuck = 0
	}
	p.lastRead, p.lastWrite = reads, writes
	switch {
	case p.expect > 0 && p.silent >= p.patience && !hasUnread(c.socket):
		c.srv.logger.Info("missed heartbeats from client", "peer", c.peer, "timeout_seconds", int(p.expect/2/time.Second))
		c.socket.Close()
	case p.stuck >= p.patience:
		c.srv.logger.Info("closing the connection: the client does not read", "peer", c.peer)
		c.socket.Close()
	case !writing && (held && !c.unprobed.Load() || p.send > 0 && p.idle+p.tick > p.send):
		c.session.Out.Send(p.ping)
		p.idle = 0
	}
	p.timer.Reset(p.tick)
}
