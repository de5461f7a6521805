package engine

import (
	"errors"

	"github.com/warrenmq/warren/internal/auth/rights"
	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/catalog"
	"github.com/warrenmq/warren/internal/core/exchange"
	"github.com/warrenmq/warren/internal/core/topology"
	"github.com/warrenmq/warren/internal/storage/store"
)

// Edit is a change of many definitions that is made as a whole or not at all. Only the function
// that Engine.Edit calls may use it, and only until that function returns.
//
// Nobody sees the edit before it is complete, because Engine.mu and the locks of all virtual hosts
// that it touches are held. So it changes the topology itself, under the rules that hold for
// clients, and undoes the changes if the function fails.
type Edit struct {
	e       *Engine
	catalog *catalog.Catalog
	vhosts  map[string]*VHost // locked
	fresh   []*VHost          // the ones that the edit has made
	queues  []newDef          // queues that the edit has declared
	defs    []store.Definition
	undo    []func()
}

type newDef struct {
	vh  *VHost
	def *topology.Queue
}

// Edit calls f, which makes changes through its argument. If f returns nil, the changes take effect
// together, and Edit returns when they are durable. The log has them as one group, so a crash
// leaves all of them or none. If f returns an error, nothing has changed, and Edit returns that
// error. f must not call the engine in other ways.
func (e *Engine) Edit(f func(*Edit) error) error {
	if err := e.rt.Log.WaitRoom(); err != nil {
		return err
	}
	changed, err := e.edit(f)
	if err != nil {
		return err
	}
	e.policiesChanged(changed)
	e.rightsChanged(changed, nil)
	if err := e.settled(); err != nil {
		return errors.New(err.Text)
	}
	return nil
}

func (e *Engine) edit(f func(*Edit) error) (changed []catalog.Key, err error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	x := &Edit{e: e, catalog: e.catalog.Clone(), vhosts: make(map[string]*VHost)}
	done := false
	defer func() { // also if f panics, so that the locks are released
		if !done {
			x.rollBack()
		}
		for _, vh := range x.vhosts {
			vh.mu.Unlock()
		}
	}()
	if err := f(x); err != nil {
		return nil, err
	}
	done = true
	x.commit()
	return changedKeys(x.defs), nil
}

// commit makes the changes take effect.
func (x *Edit) commit() {
	e := x.e
	now := e.rt.Now()
	for _, n := range x.queues {
		n.def.Runtime = e.rt.NewQueue(n.vh, n.def, n.vh.policies.ToQueue(n.def), now)
		e.churn.QueuesCreated.Add(1)
		e.churn.QueuesDeclared.Add(1)
		e.events.Queue(n.vh.name, n.def, true, "")
	}
	e.define(x.defs...)
	keys := make([]catalog.Key, 0, len(x.defs))
	for _, d := range x.defs {
		keys = append(keys, d.Entry.Key) // the zero key if the definition is not an entry of the catalogue
	}
	e.events.Catalog(e.catalog, x.catalog, keys)
	e.setCatalog(x.catalog, keys, x.vhosts)
	for _, vh := range x.fresh {
		e.vhosts[vh.name] = vh
		vh.readSettings()
	}
	for _, vh := range x.vhosts {
		vh.changed()
	}
}

// rollBack undoes the changes, the last one first.
func (x *Edit) rollBack() {
	for _, vh := range x.vhosts {
		vh.top.Rebuild(true) // so that no auto-delete exchange goes when its new bindings go
	}
	for i := len(x.undo) - 1; i >= 0; i-- {
		x.undo[i]()
	}
	for _, vh := range x.vhosts {
		vh.top.Rebuild(false)
		vh.changed()
	}
}

// Catalog returns the catalogue with the changes that the edit has made so far. It must not be
// written to.
func (x *Edit) Catalog() *catalog.Catalog { return x.catalog }

// Put puts an entry into the catalogue; see catalog.Catalog.Put. A new virtual host can be filled
// right away.
func (x *Edit) Put(entry catalog.Entry) error {
	if err := x.catalog.Put(entry); err != nil {
		return err
	}
	x.defs = append(x.defs, store.Definition{Kind: store.EntryPut, Entry: entry})
	if entry.Kind == catalog.VHosts && x.vhost(entry.Name) == nil {
		vh := x.e.newVHost(entry.Name)
		vh.mu.Lock()
		x.vhosts[vh.name] = vh
		x.fresh = append(x.fresh, vh)
	}
	return nil
}

// vhost locks and returns a virtual host, nil if there is none. Only a goroutine that holds
// Engine.mu may lock several virtual hosts, so their order does not matter.
func (x *Edit) vhost(name string) *VHost {
	if vh := x.vhosts[name]; vh != nil {
		return vh
	}
	vh := x.e.vhosts[name]
	if vh != nil {
		vh.mu.Lock()
		x.vhosts[name] = vh
	}
	return vh
}

// Topology returns the topology of a virtual host, for reading only; nil if there is no such host.
func (x *Edit) Topology(vhost string) *topology.VHost {
	if vh := x.vhost(vhost); vh != nil {
		return vh.top
	}
	return nil
}

// DeclareExchange is exchange.declare; see topology.VHost.DeclareExchange.
func (x *Edit) DeclareExchange(vhost string, r topology.DeclareExchange) (created bool, err *amqp.Error) {
	vh := x.vhost(vhost)
	if vh == nil {
		return false, ErrNoVHost(vhost)
	}
	made, created, err := vh.top.DeclareExchange(r)
	if err != nil || !created {
		return false, err
	}
	x.undo = append(x.undo, func() { vh.top.DeleteExchange(made.Name, false) })
	if made.Durable {
		x.defs = append(x.defs, exchangeDefinition(vh, made))
	}
	if vh.delaysAtOnce(made) {
		def, err := vh.top.AddDelayQueue(made, x.e.lastQueueID.Add(1))
		if err != nil {
			return false, err
		}
		x.undo = append(x.undo, func() { vh.top.DeleteQueue(def.Name) })
		x.queues = append(x.queues, newDef{vh, def})
		x.defs = append(x.defs, x.e.queueDefinition(vh, def))
	}
	vh.applyTo(made)
	return true, nil
}

// DeclareQueue is queue.declare of a queue that is not exclusive and has a name; see
// topology.VHost.DeclareQueue. The virtual host's limit on queues does not apply.
func (x *Edit) DeclareQueue(vhost string, r topology.DeclareQueue) (created bool, err *amqp.Error) {
	vh := x.vhost(vhost)
	if vh == nil {
		return false, ErrNoVHost(vhost)
	}
	r = rights.SettingsOf(x.catalog, vhost).Apply(r)
	r.Limited = false // package definitions counts all new queues together, as RabbitMQ does
	r.ID, r.Denied.Create = x.e.lastQueueID.Add(1), x.e.rt.CheckFormat(&r)
	def, created, err := vh.top.DeclareQueue(r)
	if err != nil || !created {
		return false, err
	}
	x.undo = append(x.undo, func() { vh.top.DeleteQueue(def.Name) })
	x.queues = append(x.queues, newDef{vh, def})
	if def.Durable {
		x.defs = append(x.defs, x.e.queueDefinition(vh, def))
	}
	return true, nil
}

// Bind is queue.bind or exchange.bind.
func (x *Edit) Bind(vhost string, b topology.Binding) (added bool, err *amqp.Error) {
	vh := x.vhost(vhost)
	if vh == nil {
		return false, ErrNoVHost(vhost)
	}
	if b.Kind == exchange.Exchange {
		added, err = vh.top.BindExchange(b.Dest, b.Source, b.Key, b.Args)
	} else {
		added, err = vh.top.BindQueue(b.Dest, b.Source, b.Key, b.Args, 0)
	}
	if err != nil || !added {
		return false, err
	}
	x.undo = append(x.undo, func() {
		if b.Kind == exchange.Exchange {
			vh.top.UnbindExchange(b.Dest, b.Source, b.Key, b.Args)
		} else {
			vh.top.UnbindQueue(b.Dest, b.Source, b.Key, b.Args, 0)
		}
	})
	x.defs = append(x.defs, boundDefinitions(vh, b)...)
	return true, nil
}

// Defined returns the exchanges, queues and bindings of a virtual host, in no particular order. It
// returns none if there is no such host.
func (e *Engine) Defined(vhost string) (exchanges []*topology.Exchange, queues []*topology.Queue, bindings []topology.Binding) {
	vh := e.vhost(vhost)
	if vh == nil {
		return nil, nil, nil
	}
	vh.mu.RLock()
	defer vh.mu.RUnlock()
	return vh.top.AppendExchanges(nil), vh.top.AppendQueues(nil), vh.top.AppendBindings(nil)
}
