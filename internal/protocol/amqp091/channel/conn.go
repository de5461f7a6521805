package channel

import (
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/warrenmq/warren/internal/auth/rights"
	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/queue"
	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/core/wire"
	"github.com/warrenmq/warren/internal/engine"
	"github.com/warrenmq/warren/internal/engine/queues"
)

// Info describes a connection that is being opened.
type Info struct {
	User     string
	Grants   rights.Grants // decides what the user may do; nil means the catalogue
	FrameMax uint32        // negotiated, 0 for no limit
	// CancelNotify: the client understands basic.cancel from the server.
	CancelNotify bool
	// BlockedNotify: the client understands connection.blocked.
	BlockedNotify bool
	// CloseChannel makes the connection's reader close a channel with an error, unless it is closed by
	// then. It is called by any goroutine, without locks. It may be nil.
	CloseChannel func(*Channel, *amqp.Error)

	// The fields that follow are used only for Conn.Status.
	Peer, Local      Endpoint
	Properties       amqp.Table // as the client sent them
	Mechanism        string
	ChannelMax       uint16
	HeartbeatSeconds uint16
	TLS              *status.TLS // nil without
}

// Endpoint is one end of a connection. Port is 0 inside the process.
type Endpoint struct {
	Host string
	Port int
}

// Conn is one client connection. Only the connection's reader goroutine calls its methods, apart
// from Refill, which the writer calls, and those that say otherwise.
type Conn struct {
	*engine.Session
	Out    *WriteQueue
	info   Info
	logger *slog.Logger

	channels   map[uint16]*Channel // changed under Out.mu, so that other goroutines may read it
	writer     queues.Worker       // belongs to the writer
	refill     []*Consumer
	taken      []queues.Out      // scratch of Channel.take
	fed        []*queue.Consumer // scratch of resumeBlocked
	withRoom   []*Channel        // channels whose own prefetch limit has room again
	reading    int64             // the bytes that Reading was last called with
	readerHeld atomic.Bool
	opened     time.Time
	traffic    traffic
	name       string
	meter      meter
	woken      atomic.Bool // the connection is ending: no alarm holds its reader
}

// Open adds a connection to a virtual host.
func Open(e *engine.Engine, vhost string, info Info) (*Conn, *amqp.Error) {
	session, err := e.NewSession(vhost, rights.User{Name: info.User, Grants: info.Grants})
	if err != nil {
		return nil, err
	}
	c := &Conn{
		Session: session, Out: newWriteQueue(), info: info, logger: session.Logger(),
		channels: make(map[uint16]*Channel),
		writer:   session.NewWorker(),
		opened:   session.Clock().Now(),
	}
	c.name = connectionName(c.ID, &c.info)
	c.Out.waitWritten = session.WaitWritten
	c.Out.budget = &session.Alarm().Budget
	session.Enter(c)
	return c, nil
}

// Close returns the unacked messages of the connection's channels to their queues, deletes its
// exclusive queues and ends its output. A second call does nothing.
func (c *Conn) Close() {
	if !c.Leave() {
		return
	}
	c.CloseChannels()
	_ = c.Reading(0, 0) // holding less is never an error
	c.Out.Close()
}

// CloseChannels closes all channels and deletes the exclusive queues. This has to happen before
// connection.close-ok.
func (c *Conn) CloseChannels() {
	c.Flush()
	// All consumers leave before any message returns. Otherwise a message from one channel could be
	// delivered to another that is about to close as well.
	for _, ch := range c.channels {
		ch.detach()
	}
	for _, ch := range c.channels {
		ch.Close()
	}
	c.DeleteExclusive()
}

// Channel returns the open channel with that number, nil if there is none.
func (c *Conn) Channel(id uint16) *Channel { return c.channels[id] }

// ChannelCount is the number of open channels.
func (c *Conn) ChannelCount() int { return len(c.channels) }

// Refill lets queues deliver to consumers that waited for room in the write queue. The writer
// goroutine calls it after WriteQueue.Done has returned true.
func (c *Conn) Refill() { c.refillAs(nil) }

// refillAs is Refill for a goroutine that has to do something before it waits for the disk; see
// queues.Worker.Waits.
func (c *Conn) refillAs(waits func() (goOn func())) {
	w := &c.writer
	w.Waits = waits
	w.Begin()
	c.refill = c.Out.takeBlockedByOutput(c.refill[:0])
	// Unblock all consumers before any queue hands out messages, so that the consumers of one queue
	// share the room. The queue that was first last time comes last, so that queues share it, too.
	first := 0
	for i, cons := range c.refill {
		cons.src.Queue.Unblock(&cons.qc)
		if first == 0 && cons.src.Queue != c.refill[0].src.Queue {
			first = i
		}
	}
	for i := range c.refill {
		c.refill[(first+i)%len(c.refill)].src.Queue.Dispatch(w)
	}
	clear(c.refill)
	w.Finish()
}

// Waits implements engine.Connection.
func (c *Conn) Waits() (goOn func()) { return c.Out.waits() }

// PublishersBlocked reports whether an alarm is up. If so, the reader must not hand over any frame
// of a publish, nor the commit of a transaction that has publishes, before AwaitUnblocked has
// returned true. Only a connection that tries to publish is blocked (RabbitMQ documentation,
// "Blocked Connections").
func (c *Conn) PublishersBlocked() bool { return c.Alarm().Up() }

// AwaitUnblocked holds the reader of a connection that wants to publish while an alarm is up, so
// that its socket is not read. It tells the client when that begins and when it ends. It returns
// false if the connection has to end instead. That is so after WakeBlocked, or when gone returns
// true; it calls gone about once a second.
func (c *Conn) AwaitUnblocked(gone func() bool) bool {
	c.readerHeld.Store(true)
	defer c.readerHeld.Store(false)
	return c.Alarm().Await(heldReader{c, gone})
}

// heldReader is the connection as the alarm sees it.
type heldReader struct {
	c    *Conn
	gone func() bool
}

func (h heldReader) Ending() bool { return h.c.woken.Load() }
func (h heldReader) Gone() bool   { return h.gone() }

func (h heldReader) Blocked(reason string) {
	if h.c.info.BlockedNotify {
		h.c.Out.Send(0, &wire.ConnectionBlocked{Reason: reason})
	}
}

func (h heldReader) Unblocked() {
	if h.c.info.BlockedNotify {
		h.c.Out.Send(0, &wire.ConnectionUnblocked{})
	}
}

// ReaderHeld reports whether the reader is held by AwaitUnblocked, or by output that does not
// drain. Then it does not read heartbeats, so the silence does not mean that the client is gone.
// Safe for concurrent use.
func (c *Conn) ReaderHeld() bool {
	return c.readerHeld.Load() || c.Out.held.Load() >= c.Out.budget.OutputHardCap()
}

// WakeBlocked ends AwaitUnblocked, because the connection is to end. Safe for concurrent use.
func (c *Conn) WakeBlocked() {
	c.woken.Store(true)
	c.Alarm().Wake()
}
