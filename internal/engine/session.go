package engine

import (
	"log/slog"

	"github.com/warrenmq/warren/internal/auth/rights"
	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/queue"
	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/engine/memory"
	"github.com/warrenmq/warren/internal/engine/queues"
	"github.com/warrenmq/warren/internal/platform/clock"
	"github.com/warrenmq/warren/internal/storage/seglog"
)

// Connection is a client's connection as the engine sees it.
type Connection interface {
	status.ClientHandle[status.Connection]
	// AppendChannels appends the open channels. SumChannels adds their numbers to a virtual host's
	// status.
	AppendChannels([]status.ClientHandle[status.Channel]) []status.ClientHandle[status.Channel]
	SumChannels(*status.VHost)
	// AppendUnacked appends the client's unacked messages of a queue, until the list has most
	// elements.
	AppendUnacked(list []status.Unacked, q *queues.Queue, most int) []status.Unacked
	// Waits is called by the reader before it blocks, so that others write the output that has
	// gathered for the client. goOn is called when the wait is over.
	Waits() (goOn func())
	// Credited is called by the reader after deliveries have been settled, without locks. It lets
	// consumers go on that waited for this.
	Credited(w *queues.Worker)
	// Revoke cancels the consumers of queues that the user may no longer read. It is called
	// by any goroutine, without locks.
	Revoke(w *queues.Worker, mayRead func(*queues.Queue) bool)
	// TimeOut returns deliveries to their queues that the client has not settled in time, and tells the
	// client. next is when there may be more. It is called by any goroutine, without locks.
	TimeOut(w *queues.Worker, now queue.Time) (next queue.Time)
}

// Session is what the engine knows about a connection: its user, the user's rights, and what its
// reader has published and settled since the last Flush. Only the reader calls its methods, unless
// they say otherwise.
type Session struct {
	ID uint64 // never 0
	// Worker belongs to the reader.
	Worker queues.Worker

	e    *Engine
	vh   *VHost
	user string
	// elsewhere: the user's rights come from access and not from the catalogue.
	elsewhere bool
	access    rights.Access
	hidden    bool
	conn      Connection

	routes map[string]*route
	// routedQueues: at least the number of queues in routes.
	routedQueues int
	batch        batch
	counters     sessionCounters
	shared       *protocolCounts // where counters go at each flush
	book         *rights.Book
	rights       *rights.Rights // in book; see may
}

// NewSession begins a session in a virtual host. Call Enter afterwards.
func (e *Engine) NewSession(vhost string, user rights.User) (*Session, *amqp.Error) {
	return e.newSession(vhost, user, false)
}

func (e *Engine) newSession(vhost string, user rights.User, hidden bool) (*Session, *amqp.Error) {
	vh := e.vhost(vhost)
	if vh == nil {
		return nil, ErrNoVHost(vhost)
	}
	c := &Session{
		ID: e.lastConnID.Add(1), Worker: e.rt.NewWorker(), e: e, vh: vh, user: user.Name, elsewhere: user.Grants != nil, hidden: hidden,
		routes: make(map[string]*route),
		batch:  batch{number: 1}, // a route that was never gathered has 0
	}
	if c.elsewhere {
		if c.access = c.accessOf(user.Grants); c.access == nil {
			return nil, errNotOpen(vhost, user.Name)
		}
	}
	if !hidden {
		if err := e.usage.Connect(e.Catalog(), vhost, user.Name); err != nil {
			return nil, err
		}
	}
	return c, nil
}

// Enter gives the session its connection, whose Client names the protocol. From now on others can see the session.
func (c *Session) Enter(conn Connection) {
	c.conn, c.Worker.Waits, c.Worker.Protocol = conn, conn.Waits, conn.Client().Protocol
	c.shared = &c.vh.byProtocol[c.Worker.Protocol]
	if !c.hidden {
		c.e.churn.ConnectionsOpened.Add(1)
	}
	c.e.mu.Lock()
	c.e.sessions[c] = struct{}{}
	c.e.mu.Unlock()
	c.connectionEvent(true)
}

// Leave ends what Enter has begun. It returns false if the session had already left.
func (c *Session) Leave() bool {
	c.e.mu.Lock()
	_, here := c.e.sessions[c]
	delete(c.e.sessions, c)
	c.e.mu.Unlock()
	if here && !c.hidden {
		c.e.churn.ConnectionsClosed.Add(1)
		c.connectionEvent(false)
		c.e.usage.Disconnect(c.vh.name, c.user)
	}
	return here
}

// VHost is the name of the virtual host that the client has opened.
func (c *Session) VHost() string { return c.vh.name }

// VHostDeleted reports whether the session's virtual host has been deleted, even if there is a new
// one with the same name.
func (c *Session) VHostDeleted() bool {
	c.vh.mu.RLock()
	defer c.vh.mu.RUnlock()
	return c.vh.deleted
}

// User is the name that the client has logged in with. It never changes.
func (c *Session) User() string { return c.user }

// FromElsewhere reports whether the user's rights come from elsewhere than the catalogue.
func (c *Session) FromElsewhere() bool { return c.elsewhere }

// Now is the time in which deadlines are measured. It is safe for concurrent use, and so are the
// methods that follow.
func (c *Session) Now() queue.Time { return c.e.rt.Now() }

// NewWorker makes a Worker for a goroutine other than the reader.
func (c *Session) NewWorker() queues.Worker { return c.e.rt.NewWorker() }

// Engine returns the session's engine.
func (c *Session) Engine() *Engine { return c.e }

// Logger returns the engine's logger.
func (c *Session) Logger() *slog.Logger { return c.e.rt.Logger }

// Clock returns the engine's clock.
func (c *Session) Clock() clock.Clock { return c.e.rt.Clock }

// Alarm returns the engine's alarm, which has the memory budget.
func (c *Session) Alarm() *memory.Alarm { return c.e.rt.Alarm }

// WaitWritten blocks until everything that is logged below a position survives the end of this
// process.
func (c *Session) WaitWritten(p seglog.LSN) error { return c.e.rt.Log.WaitWritten(p) }

// CountRead and CountWrite count bytes that were read from, and written to, the client.
func (c *Session) CountRead(bytes int) { c.vh.readBytes.Add(uint64(bytes)) }

// CountWrite is explained at CountRead.
func (c *Session) CountWrite(bytes int) { c.vh.writtenBytes.Add(uint64(bytes)) }

// CountChannel counts a channel that has been opened or closed.
func (c *Session) CountChannel(number uint16, opened bool) {
	c.channelEvent(number, opened)
	switch {
	case c.hidden:
	case opened:
		c.e.churn.ChannelsOpened.Add(1)
		c.e.usage.CountChannels(c.user, 1)
	default:
		c.e.churn.ChannelsClosed.Add(1)
		c.e.usage.CountChannels(c.user, -1)
	}
}

// waitDurable blocks the reader until a position is durable.
func (c *Session) waitDurable(p seglog.LSN) *amqp.Error {
	if c.e.rt.Log.Durable() >= p {
		return nil
	}
	defer c.conn.Waits()()
	return c.e.waitDurable(p)
}

// settled is Engine.settled for the reader.
func (c *Session) settled() *amqp.Error { return c.waitDurable(c.e.rt.Log.End()) }

// listed returns the sessions that are not hidden.
func (e *Engine) listed() []*Session {
	e.mu.RLock()
	defer e.mu.RUnlock()
	list := make([]*Session, 0, len(e.sessions))
	for c := range e.sessions {
		if !c.hidden {
			list = append(list, c)
		}
	}
	return list
}

// Connections returns the open connections of all virtual hosts, in no particular order.
func (e *Engine) Connections() []status.ClientHandle[status.Connection] {
	sessions := e.listed()
	handles := make([]status.ClientHandle[status.Connection], len(sessions))
	for i, c := range sessions {
		handles[i] = c.conn
	}
	return handles
}

// Channels returns the open channels of all virtual hosts, in no particular order.
func (e *Engine) Channels() (handles []status.ClientHandle[status.Channel]) {
	for _, c := range e.listed() {
		handles = c.conn.AppendChannels(handles)
	}
	return handles
}
