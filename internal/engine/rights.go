package engine

import (
	"slices"

	"github.com/warrenmq/warren/internal/auth/rights"
	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/catalog"
	"github.com/warrenmq/warren/internal/core/exchange"
	"github.com/warrenmq/warren/internal/core/topology"
	"github.com/warrenmq/warren/internal/engine/queues"
)

// A user's rights are checked when a method arrives. For publishes they are checked when a route is
// resolved, and the route remembers a refusal. A change of rights makes all cached routes of the
// virtual host outdated, so it takes effect with the next message.

// setCatalog replaces the catalogue. changed are the keys in which the new one differs. Called with
// e.mu held for writing, and with the locks of the virtual hosts in locked. It takes the locks of
// other virtual hosts that the change concerns.
func (e *Engine) setCatalog(next *catalog.Catalog, changed []catalog.Key, locked map[string]*VHost) {
	e.catalog = next
	all, some := false, make(map[string]bool)
	for _, k := range changed {
		if rights.Changes(k) {
			all, some[k.VHost] = all || k.Kind == catalog.Users, true
		}
		if k.Kind == catalog.VHosts {
			some[k.Name] = true
		}
	}
	// The rights change first and the epochs second, so that a route that was resolved under the
	// old rights has an old epoch.
	e.rights.Store(e.rights.Load().Next(next, changed))
	if len(some) == 0 {
		return
	}
	for name, vh := range e.vhosts {
		if !all && !some[name] {
			continue
		}
		if locked[name] == nil {
			vh.mu.Lock()
		}
		vh.top.Touch()
		vh.readSettings()
		vh.changed()
		if locked[name] == nil {
			vh.mu.Unlock()
		}
	}
}

// rightsChanged applies a change of the catalogue to clients that are connected. It cancels
// consumers whose user may no longer read their queue, and tells the engine's owner, who closes
// connections. Called without locks.
func (e *Engine) rightsChanged(changed, gone []catalog.Key) {
	changed = slices.DeleteFunc(slices.Clone(changed), func(k catalog.Key) bool { return !rights.Changes(k) })
	if len(changed)+len(gone) == 0 {
		return
	}
	if e.onRights != nil {
		e.onRights(changed, gone)
	}
	var sessions []*Session
	e.mu.RLock()
	for c := range e.sessions {
		if !c.elsewhere && slices.ContainsFunc(changed, func(k catalog.Key) bool { return rights.Concerns(k, c.vh.name, c.user) }) {
			sessions = append(sessions, c)
		}
	}
	e.mu.RUnlock()
	w := e.rt.NewWorker()
	for _, c := range sessions {
		c.CancelUnreadable(&w)
	}
}

// CancelUnreadable cancels the consumers of queues that the user may not read. Their unacked
// deliveries may still be acknowledged. If the user may not even open the virtual host, it does
// nothing: the connection is about to end, and its consumers with it. Safe for concurrent use;
// called without locks.
func (c *Session) CancelUnreadable(w *queues.Worker) {
	may := c.rightsIn(c.e.rights.Load())
	if may.Open() {
		c.conn.Revoke(w, func(q *queues.Queue) bool { return may.Read(exchange.Queue, q.Name()) == nil })
	}
}

// RightsChanged reports whether rights have changed since the session last looked.
func (c *Session) RightsChanged() bool { return !c.elsewhere && c.e.rights.Load() != c.book }

// Regrant replaces the grants that decide what the user may do, and cancels the consumers of queues
// that the user may no longer read. If the user may no longer open the virtual host, it returns an
// error and changes nothing. Only the reader calls it, after a Flush, for a session that began with
// grants.
func (c *Session) Regrant(grants rights.Grants) *amqp.Error {
	access := c.accessOf(grants)
	if access == nil {
		return errNotOpen(c.vh.name, c.user)
	}
	c.access, c.book = access, nil
	clear(c.routes) // they remember what was refused
	c.routedQueues = 0
	c.CancelUnreadable(&c.Worker)
	return nil
}

// accessOf asks grants what the user may do in the session's virtual host. If the reader has to
// wait for the decision, it first flushes its publishes, and others write the output that has
// gathered for the client.
func (c *Session) accessOf(grants rights.Grants) rights.Access {
	return grants.In(c.vh.name, func() (goOn func()) {
		if c.conn == nil { // it has not entered yet
			return func() {}
		}
		if len(c.batch.routes)+len(c.batch.confirms) > 0 {
			c.flushPublishes(true)
		}
		return c.conn.Waits()
	})
}

func errNotOpen(vhost, user string) *amqp.Error {
	return amqp.ConnectionError(amqp.NotAllowed, "access to vhost '%s' refused for user '%s'", vhost, user)
}

// ChannelLimit returns why the user may open no more channels, or nil.
func (c *Session) ChannelLimit() *amqp.Error { return c.e.usage.RefusesChannel(c.e.Catalog(), c.user) }

// ConnectionLimit returns why a user may open no more connections to a virtual host, or nil.
func (e *Engine) ConnectionLimit(vhost, user string) *amqp.Error {
	return e.usage.Full(e.Catalog(), vhost, user)
}

// may returns what the connection's user may do now. Only the reader calls it.
func (c *Session) may() *rights.Rights {
	if book := c.e.rights.Load(); book != c.book {
		c.book, c.rights = book, c.rightsIn(book)
	}
	return c.rights
}

func (c *Session) rightsIn(book *rights.Book) *rights.Rights {
	if c.elsewhere {
		return book.With(c.vh.name, c.user, c.access)
	}
	return book.Of(c.vh.name, c.user)
}

// bindingChange is topologyChange for making or removing a binding. It first checks that the user
// may do that.
func (c *Session) bindingChange(b topology.Binding, f func(vh *VHost) (durable bool, err *amqp.Error)) *amqp.Error {
	// The decision may come from elsewhere and take a while, so ask before taking the lock.
	topic := c.atTopic(b.Source)
	if err := c.may().Bind(b, topic); err != nil {
		return err
	}
	return c.topologyChange(func(vh *VHost) (bool, *amqp.Error) {
		if !topic && isTopic(vh.top.Exchange(b.Source)) {
			return false, vh.top.NoExchange(b.Source) // the exchange that was checked has been replaced meanwhile
		}
		return f(vh)
	})
}

func (c *Session) atTopic(name string) bool {
	c.vh.mu.RLock()
	defer c.vh.mu.RUnlock()
	return isTopic(c.vh.top.Exchange(name))
}

func isTopic(x *topology.Exchange) bool { return x != nil && x.Routing() == exchange.Topic }

// permit notes in a route whether the user may publish this way. The route's epoch has to be read
// before the rights: see setCatalog.
func (c *Session) permit(r *route, to string, keys ...string) *route {
	if err := c.may().Write(exchange.Exchange, to); err != nil {
		r.err = err
		return r
	}
	for _, key := range keys {
		if r.topic && r.denied == nil {
			r.denied = c.may().WriteTopic(to, key)
		}
	}
	return r
}
