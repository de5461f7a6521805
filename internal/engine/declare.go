package engine

import (
	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/exchange"
	"github.com/warrenmq/warren/internal/core/topology"
	"github.com/warrenmq/warren/internal/engine/queues"
	"github.com/warrenmq/warren/internal/storage/store"
)

// FindQueue returns the queue of that name, if the client may take messages from it.
func (c *Session) FindQueue(name string) (*queues.Queue, *amqp.Error) {
	if err := c.may().Read(exchange.Queue, name); err != nil {
		return nil, err
	}
	vh := c.vh
	vh.mu.RLock()
	defer vh.mu.RUnlock()
	def, err := vh.top.FindQueue(name)
	if err != nil {
		return nil, err
	}
	if err := vh.top.CheckAccess(def, c.ID); err != nil {
		return nil, err
	}
	if err := vh.top.CheckUse(def); err != nil && !c.hidden { // the management API may use it
		return nil, err
	}
	return def.Runtime.(*queues.Queue), nil
}

// NoQueue returns the error for a queue that does not exist.
func (c *Session) NoQueue(name string) *amqp.Error { return c.vh.top.NoQueue(name) }

// Declared is the answer to the declaration of a queue.
type Declared struct {
	Name                string
	Messages, Consumers uint32
}

// DeclareQueue declares a queue or, if r is passive, looks for it. It fills in r's Owner, ID and
// GeneratedName.
func (c *Session) DeclareQueue(r topology.DeclareQueue) (Declared, *amqp.Error) {
	vh := c.vh
	r.User, r.Owner, r.ID, r.GeneratedName = c.user, c.ID, c.e.lastQueueID.Add(1), ServerName("amq.gen-")
	r = c.may().DeclareQueue(r)
	if r.Denied.Create == nil {
		r.Denied.Create = c.e.rt.CheckFormat(&r)
	}
	vh.mu.Lock()
	if vh.deleted {
		vh.mu.Unlock()
		return Declared{}, ErrNoVHost(vh.name)
	}
	r.Reserved = vh.policies.ParkingQueues()
	def, created, err := vh.top.DeclareQueue(r)
	if err != nil {
		vh.mu.Unlock()
		return Declared{}, err
	}
	if created {
		vh.addQueue(def, c.user)
	}
	c.e.churn.QueuesDeclared.Add(1)
	q := def.Runtime.(*queues.Queue)
	vh.mu.Unlock()
	if def.Durable && !r.Passive {
		if err := c.settled(); err != nil {
			return Declared{}, err
		}
	}
	if !created {
		q.Touch()
	}
	d := Declared{Name: def.Name}
	d.Messages, d.Consumers = q.Counts()
	return d, nil
}

// DeleteQueue deletes a queue. onOk is called with the number of ready messages that the queue
// held, before its consumers are told that it is gone. If there is no such queue, that is no error.
func (c *Session) DeleteQueue(name string, ifUnused, ifEmpty bool, onOk func(ready uint32)) *amqp.Error {
	if err := c.may().DeleteQueue(name); err != nil {
		return err
	}
	vh := c.vh
	w := &c.Worker
	w.Begin()
	vh.mu.Lock()
	def, _ := vh.top.FindQueue(name)
	if def == nil {
		vh.mu.Unlock()
		onOk(0)
		return nil
	}
	q := def.Runtime.(*queues.Queue)
	ready, gone, err := c.e.dropQueue(w, vh, q, c.user, func(consumers, ready int) *amqp.Error {
		return vh.top.CheckDelete(def, c.ID, ifUnused, ifEmpty, consumers, ready)
	})
	vh.mu.Unlock()
	if err == nil && def.Durable {
		err = c.settled()
	}
	if err == nil {
		onOk(uint32(ready))
	}
	queues.CancelConsumers(gone)
	w.Finish()
	return err
}

// deleteQueue deletes a queue whatever its state. The caller finishes w.
func (e *Engine) deleteQueue(w *queues.Worker, q *queues.Queue, by string) {
	vh := vhostOf(q)
	vh.mu.Lock()
	_, gone, _ := e.dropQueue(w, vh, q, by, anyState)
	vh.mu.Unlock()
	queues.CancelConsumers(gone)
}

// DeleteExclusive deletes the queues that only this client may use.
func (c *Session) DeleteExclusive() {
	vh := c.vh
	vh.mu.Lock()
	defs := vh.top.OwnedQueues(c.ID)
	vh.mu.Unlock()
	for _, d := range defs {
		c.e.deleteQueue(&c.Worker, d.Runtime.(*queues.Queue), c.user)
	}
	c.Worker.Finish()
}

// PurgeQueue drops a queue's ready messages and returns how many there were.
func (c *Session) PurgeQueue(name string) (uint32, *amqp.Error) {
	q, err := c.FindQueue(name)
	if err != nil {
		return 0, err
	}
	if err := q.CheckPurge(); err != nil {
		return 0, err
	}
	c.Worker.Begin()
	n := q.Purge(&c.Worker)
	c.Worker.Finish()
	if q.Durable() {
		err = c.settled()
	}
	return uint32(n), err
}

// topologyChange runs f under the topology's lock. If f reports a durable change, topologyChange
// waits until the change is on the disk, so that the client can rely on the answer. This includes a
// change that had been made before and is only repeated now.
func (c *Session) topologyChange(f func(vh *VHost) (durable bool, err *amqp.Error)) *amqp.Error {
	vh := c.vh
	vh.mu.Lock()
	if vh.deleted {
		vh.mu.Unlock()
		return ErrNoVHost(vh.name)
	}
	durable, err := f(vh)
	vh.changed()
	vh.mu.Unlock()
	if err == nil && durable {
		err = c.settled()
	}
	return err
}

// DeclareExchange declares an exchange or, if r is passive, looks for it.
func (c *Session) DeclareExchange(r topology.DeclareExchange) *amqp.Error {
	r.Denied = c.may().DeclareExchange(r)
	return c.topologyChange(func(vh *VHost) (bool, *amqp.Error) {
		x, created, err := vh.top.DeclareExchange(r)
		if err != nil {
			return false, err
		}
		if created {
			if vh.delaysAtOnce(x) {
				if err := c.e.addDelayQueue(vh, x); err != nil {
					return false, err // cannot happen: checked with the declaration
				}
			}
			if x.Durable {
				c.e.define(exchangeDefinition(vh, x))
			}
			c.e.events.Exchange(vh.name, x, true, c.user)
			vh.applyTo(x)
		}
		return x.Durable && !r.Passive, nil
	})
}

// DeleteExchange deletes an exchange. If there is no such exchange, that is no error.
func (c *Session) DeleteExchange(name string, ifUnused bool) *amqp.Error {
	if err := c.may().DeleteExchange(name); err != nil {
		return err
	}
	w := &c.Worker
	w.Begin()
	defer w.Finish()
	return c.topologyChange(func(vh *VHost) (bool, *amqp.Error) {
		var bindings []topology.Binding
		if x := vh.top.Exchange(name); x != nil && c.e.events.Wanted() {
			bindings = append(vh.top.BindingsFrom(x), vh.top.BindingsToExchange(x)...)
		}
		gone, err := vh.top.DeleteExchange(name, ifUnused)
		c.e.defineGone(vh, nil, gone)
		c.e.exchangesGone(vh, gone, c.user)
		c.e.dropDelayQueues(w, vh, gone)
		if len(gone) > 0 {
			for _, b := range bindings {
				c.e.events.Binding(vh.name, b, "binding.deleted", c.user)
			}
		}
		return len(gone) > 0, err
	})
}

// Bind makes a binding.
func (c *Session) Bind(b topology.Binding) *amqp.Error {
	w := &c.Worker
	w.Begin()
	defer w.Finish()
	b.Source, b.Dest = topology.CleanName(b.Source), topology.CleanName(b.Dest)
	return c.bindingChange(b, func(vh *VHost) (_ bool, err *amqp.Error) {
		c.e.makeEventExchange(vh, b)
		var added bool
		if b.Kind == exchange.Exchange {
			added, err = vh.top.BindExchange(b.Dest, b.Source, b.Key, b.Args)
		} else {
			added, err = vh.top.BindQueue(b.Dest, b.Source, b.Key, b.Args, c.ID)
		}
		if err != nil {
			return false, err
		}
		durable := durableBinding(vh.top, b)
		if added {
			c.e.define(boundDefinitions(vh, b)...)
			vh.changed() // the first binding to the event exchange is an event itself
			c.e.events.Binding(vh.name, b, "binding.created", c.user)
			vh.replay(w, b)
		}
		return durable, nil
	})
}

// Unbind removes a binding, and the auto-delete exchanges that are no longer used because of that.
func (c *Session) Unbind(b topology.Binding) *amqp.Error {
	w := &c.Worker
	w.Begin()
	defer w.Finish()
	b.Source, b.Dest = topology.CleanName(b.Source), topology.CleanName(b.Dest)
	return c.bindingChange(b, func(vh *VHost) (_ bool, err *amqp.Error) {
		durable := durableBinding(vh.top, b)
		var removed bool
		var gone []*topology.Exchange
		if b.Kind == exchange.Exchange {
			removed, gone, err = vh.top.UnbindExchange(b.Dest, b.Source, b.Key, b.Args)
		} else {
			removed, gone, err = vh.top.UnbindQueue(b.Dest, b.Source, b.Key, b.Args, c.ID)
		}
		var unbound []store.Definition
		if durable && removed {
			unbound = append(unbound, bindingDefinition(store.Unbound, vh, b))
		}
		c.e.defineGone(vh, unbound, gone)
		if removed {
			c.e.events.Binding(vh.name, b, "binding.deleted", c.user)
		}
		c.e.exchangesGone(vh, gone, c.user)
		c.e.dropDelayQueues(w, vh, gone)
		return durable && removed, err
	})
}
