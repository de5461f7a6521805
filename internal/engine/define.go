package engine

import (
	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/exchange"
	"github.com/warrenmq/warren/internal/core/topology"
	"github.com/warrenmq/warren/internal/engine/queues"
	"github.com/warrenmq/warren/internal/storage/seglog"
	"github.com/warrenmq/warren/internal/storage/store"
)

// define appends definitions to the log. Called with the virtual host's lock held, before anybody
// else can see the change, so that the log has the definitions in the order in which they were
// made.
func (e *Engine) define(defs ...store.Definition) {
	if len(defs) > 0 {
		e.rt.Log.Define(defs...)
	}
}

// settled waits until every definition made so far is on the disk. So a declaration, binding or
// deletion that is confirmed to a client survives a crash. Called without locks.
func (e *Engine) settled() *amqp.Error {
	return e.waitDurable(e.rt.Log.End())
}

func (e *Engine) waitDurable(p seglog.LSN) *amqp.Error {
	if err := e.rt.Log.WaitDurable(p); err != nil {
		return queues.ErrDiskFailed()
	}
	return nil
}

// Sync waits until everything that was logged so far is on the disk. An error means that the disk
// has failed.
func (e *Engine) Sync() error {
	if err := e.settled(); err != nil {
		return err
	}
	return nil
}

func (e *Engine) queueDefinition(vh *VHost, q *topology.Queue) store.Definition {
	d := store.Definition{Kind: store.QueueDeclared, ID: q.ID, VHost: vh.name, Name: q.Name, AutoDelete: q.AutoDelete, Args: q.Args}
	if e.rt.Log.Format() >= store.FormatWithUsers {
		d.User = q.User
	}
	return d
}

func exchangeDefinition(vh *VHost, x *topology.Exchange) store.Definition {
	return store.Definition{Kind: store.ExchangeDeclared, VHost: vh.name, Name: x.Name, Type: string(x.Type),
		AutoDelete: x.AutoDelete, Internal: x.Internal, Args: x.Args}
}

func bindingDefinition(kind store.DefinitionKind, vh *VHost, b topology.Binding) store.Definition {
	return store.Definition{Kind: kind, VHost: vh.name, Source: b.Source, Name: b.Dest, Key: b.Key,
		ToExchange: b.Kind == exchange.Exchange, Args: b.Args}
}

// defineGone logs a deletion and what follows from it as one group, so that a crash leaves all of
// it or nothing. The deleted definitions come first, then the exchanges that went with them. Called
// as define is.
func (e *Engine) defineGone(vh *VHost, deleted []store.Definition, exchanges []*topology.Exchange) {
	if vh.deleted {
		return
	}
	for _, x := range exchanges {
		if x.Durable {
			deleted = append(deleted, store.Definition{Kind: store.ExchangeDeleted, VHost: vh.name, Name: x.Name})
			if q := vh.top.Queue(x.DelaysIn()); q != nil {
				deleted = append(deleted, store.Definition{Kind: store.QueueDeleted, ID: q.ID})
			}
		}
	}
	e.define(deleted...)
}

// durableBinding reports whether a binding has to survive a restart, which is so if both its ends
// do.
func durableBinding(t *topology.VHost, b topology.Binding) bool {
	x := t.Exchange(b.Source)
	if x == nil || !x.Durable {
		return false
	}
	if b.Kind == exchange.Exchange {
		d := t.Exchange(b.Dest)
		return d != nil && d.Durable
	}
	q := t.Queue(b.Dest)
	return q != nil && q.Durable
}

// boundDefinitions returns what the log has to know of a binding. Of one that does not survive a
// restart, that is only that its auto-delete source had it: see topology.DropUnbound. This is a
// binding to a queue without a name, which every version can read, and older ones pass over.
func boundDefinitions(vh *VHost, b topology.Binding) []store.Definition {
	if !durableBinding(vh.top, b) {
		if x := vh.top.Exchange(b.Source); x == nil || !x.Durable || !x.AutoDelete {
			return nil
		}
		b = topology.Binding{Source: b.Source, Kind: exchange.Queue}
	}
	return []store.Definition{bindingDefinition(store.Bound, vh, b)}
}
