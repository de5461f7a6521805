package delivery

import (
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/warrenmq/warren/internal/auth/rights"
	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/queue"
	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/engine"
	"github.com/warrenmq/warren/internal/engine/memory"
	"github.com/warrenmq/warren/internal/engine/queues"
	"github.com/warrenmq/warren/internal/server/output"
)

// Info describes a connection that is being opened.
type Info struct {
	User   string
	Grants rights.Grants // decides what the user may do; nil means the catalogue
	// CancelNotify: the client can be told that the broker has ended a subscription.
	CancelNotify bool

	// The fields that follow are used only for Session.Status.
	Protocol         status.Protocol
	ProtocolVersion  string
	WebSocket        bool
	FrameMax         uint32 // negotiated, 0 for no limit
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

// Session is one client connection. Only the connection's reader goroutine calls its methods, apart
// from Refill, which the writer calls, and those that say otherwise.
type Session struct {
	*engine.Session
	Out    *output.Queue
	info   Info
	logger *slog.Logger

	budget *memory.Budget

	groups          map[uint16]*Group // changed under the lock of Out, so that other goroutines may read it
	writer          queues.Worker     // belongs to the writer
	blockedByOutput []*Subscription   // under the lock of Out
	refill          []*Subscription
	taken           []queues.Out      // scratch of Group.take
	fed             []*queue.Consumer // scratch of resumeBlocked
	withRoom        []*Group          // channels whose own prefetch limit has room again
	reading         int64             // the bytes that Reading was last called with
	readerHeld      atomic.Bool
	opened          time.Time
	traffic         traffic
	name            string
	meter           meter
	woken           atomic.Bool // the connection is ending: no alarm holds its reader
}

// Open adds a connection to a virtual host.
func Open(e *engine.Engine, vhost string, info Info) (*Session, *amqp.Error) {
	session, err := e.NewSession(vhost, rights.User{Name: info.User, Grants: info.Grants})
	if err != nil {
		return nil, err
	}
	budget := &session.Alarm().Budget
	c := &Session{
		Session: session, Out: output.New(budget, session.WaitWritten, session.Logger()), info: info, logger: session.Logger(),
		budget: budget, groups: make(map[uint16]*Group),
		writer: session.NewWorker(),
		opened: session.Clock().Now(),
	}
	c.name = connectionName(c.ID, &c.info)
	session.Enter(c)
	return c, nil
}

// Close returns the unacked messages of the connection's channels to their queues, deletes its
// exclusive queues and ends its output. A second call does nothing.
func (c *Session) Close() {
	if !c.Leave() {
		return
	}
	c.CloseGroups()
	_ = c.Reading(0, 0) // holding less is never an error
	c.Out.Close()
}

// CloseGroups closes all groups and deletes the exclusive queues. This has to happen before the
// client is told that its connection is closed.
func (c *Session) CloseGroups() {
	c.Flush()
	// All consumers leave before any message returns. Otherwise a message from one channel could be
	// delivered to another that is about to close as well.
	for _, g := range c.groups {
		g.detach()
	}
	for _, g := range c.groups {
		g.Close()
	}
	c.DeleteExclusive()
}

// GroupCount is the number of open groups.
func (c *Session) GroupCount() int { return len(c.groups) }

// Refill lets queues deliver to consumers that waited for room in the output. Whoever has written calls it,
// after Out.Done has returned true. waits may be nil; see queues.Worker.Waits.
func (c *Session) Refill(waits func() (goOn func())) {
	w := &c.writer
	w.Waits = waits
	w.Begin()
	c.Out.Lock()
	c.refill, c.blockedByOutput = c.blockedByOutput, c.refill[:0]
	for _, cons := range c.refill {
		cons.blockedByOutput = false
	}
	c.Out.Refilling()
	c.Out.Unlock()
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
func (c *Session) Waits() (goOn func()) { return c.Out.Waits() }

// PublishersBlocked reports whether an alarm is up. If so, the reader must not hand over any frame
// of a publish, nor the commit of a transaction that has publishes, before AwaitUnblocked has
// returned true. Only a connection that tries to publish is blocked (RabbitMQ documentation,
// "Blocked Connections").
func (c *Session) PublishersBlocked() bool { return c.Alarm().Up() }

// AwaitUnblocked holds the reader of a connection that wants to publish while an alarm is up, so
// that its socket is not read. It calls tell with the reason when that begins, and with "" when it
// ends. It returns false if the connection has to end instead. That is so after WakeBlocked, or when gone returns
// true; it calls gone about once a second.
func (c *Session) AwaitUnblocked(tell func(reason string), gone func() bool) bool {
	c.readerHeld.Store(true)
	defer c.readerHeld.Store(false)
	return c.Alarm().Await(heldReader{c, tell, gone})
}

// heldReader is the connection as the alarm sees it.
type heldReader struct {
	c    *Session
	tell func(reason string)
	gone func() bool
}

func (h heldReader) Ending() bool { return h.c.woken.Load() }
func (h heldReader) Gone() bool   { return h.gone() }

func (h heldReader) Blocked(reason string) { h.tell(reason) }
func (h heldReader) Unblocked()            { h.tell("") }

// ReaderHeld reports whether the reader is held by AwaitUnblocked, or by output that does not
// drain. Then it does not read heartbeats, so the silence does not mean that the client is gone.
// Safe for concurrent use.
func (c *Session) ReaderHeld() bool {
	return c.readerHeld.Load() || c.Out.Held() >= c.budget.OutputHardCap()
}

// WakeBlocked ends AwaitUnblocked, because the connection is to end. Safe for concurrent use.
func (c *Session) WakeBlocked() {
	c.woken.Store(true)
	c.Alarm().Wake()
}

// outputPatience is how long a client that polls waits for room.
const outputPatience = 10 * time.Second

// awaitCalm holds the reader of a connection that is about to get a message until output takes no
// more than its share. If that takes too long, it returns an error, which closes the connection.
func (c *Session) awaitCalm() *amqp.Error {
	b := c.budget
	if !b.Crowded() {
		return nil
	}
	goOn := c.Out.Waits()
	defer goOn()
	for range outputPatience / memory.OutputPoll {
		if time.Sleep(memory.OutputPoll); !b.Crowded() || c.woken.Load() {
			return nil
		}
	}
	return amqp.ConnectionError(amqp.ResourceError, "clients that do not read hold too much of the broker's memory")
}
