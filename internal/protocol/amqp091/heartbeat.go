package amqp091

import (
	"sync"
	"time"

	"github.com/warrenmq/warren/internal/core/wire"
)

// heartbeat is a connection's heartbeat: a timer at half the negotiated interval. At
// every tick it sends a heartbeat frame, unless a write is under way. It closes the
// connection after two whole intervals without a byte from the client, and when one
// write has taken four ticks. It compares counters, so the hot path reads no clock.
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
// (specification 4.2.7).
type heartbeat struct {
	seconds uint16        // negotiated, 0 for none; set before start
	quiet   time.Duration // the interval without heartbeats; set before start
	toDie   int           // ticks without progress after which the connection is closed; set before start

	mu      sync.Mutex
	timer   *time.Timer
	stopped bool

	lastRead, lastWrite uint64
	silent, stuck       int
}

const (
	// quietBeat is the timer's interval where no heartbeat was negotiated.
	quietBeat = 15 * time.Second
	// beatsToDie is the usual value of heartbeat.toDie.
	beatsToDie = 4
)

func (p *heartbeat) interval() time.Duration {
	if p.seconds == 0 {
		return p.quiet
	}
	return time.Duration(p.seconds) * time.Second / 2
}

func (p *heartbeat) start(c *conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.stopped {
		p.timer = time.AfterFunc(p.interval(), func() { p.beat(c) })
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

func (p *heartbeat) beat(c *conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.stopped {
		return
	}
	reads, writes := c.readCount.Load(), c.writeSeq.Load()
	p.silent++
	// A reader that is held back (alarm, full output) cannot hear heartbeats.
	held := c.eng.ReaderHeld()
	if reads != p.lastRead || held {
		p.silent = 0
	}
	p.stuck++
	writing := writes%2 != 0 || c.eng.Out.Full()
	if writes != p.lastWrite || !writing {
		p.stuck = 0
	}
	p.lastRead, p.lastWrite = reads, writes
	switch {
	case p.seconds > 0 && p.silent >= p.toDie && !hasUnread(c.socket):
		c.srv.logger.Info("missed heartbeats from client", "peer", c.peer, "timeout_seconds", p.seconds)
		c.socket.Close()
	case p.stuck >= p.toDie:
		c.srv.logger.Info("closing the connection: the client does not read", "peer", c.peer)
		c.socket.Close()
	case !writing && (p.seconds > 0 || held):
		c.eng.Out.SendRaw(heartbeatFrame)
	}
	p.timer.Reset(p.interval())
}

var heartbeatFrame = wire.AppendHeartbeat(nil)
