package events

import (
	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/exchange"
	"github.com/warrenmq/warren/internal/core/topology"
)

// Queue adds the event that a queue was created or deleted.
func (f *Feed) Queue(vhost string, q *topology.Queue, created bool, by string) {
	if !f.Wanted() {
		return
	}
	kind := "rabbit_" + q.Config.Type.String() + "_queue"
	if !created {
		f.Add("queue.deleted", by, Field("name", q.Name), Field("vhost", vhost), Field("type", kind))
		return
	}
	f.Add("queue.created", by, Field("name", q.Name), Field("vhost", vhost), Field("type", kind), Field("durable", q.Durable),
		Field("auto_delete", q.AutoDelete), Field("exclusive", q.Exclusive), Field("arguments", ErlangTable(q.Args)),
		Field("leader", f.NodeName), Field("members", amqp.Array{f.NodeName}))
}

// Exchange adds the event that an exchange was created or deleted.
func (f *Feed) Exchange(vhost string, x *topology.Exchange, created bool, by string) {
	if !f.Wanted() {
		return
	}
	if !created {
		f.Add("exchange.deleted", by, Field("name", x.Name), Field("vhost", vhost))
		return
	}
	f.Add("exchange.created", by, Field("name", x.Name), Field("vhost", vhost), Field("type", string(x.Type)), Field("durable", x.Durable),
		Field("auto_delete", x.AutoDelete), Field("internal", x.Internal), Field("arguments", ErlangTable(x.Args)))
}

// Binding adds an event about a binding: binding.created or binding.deleted.
func (f *Feed) Binding(vhost string, b topology.Binding, key, by string) {
	if !f.Wanted() || b.Source == "" {
		return
	}
	kind := "queue"
	if b.Kind == exchange.Exchange {
		kind = "exchange"
	}
	f.Add(key, by, Field("source_name", b.Source), Field("source_kind", "exchange"), Field("destination_name", b.Dest),
		Field("destination_kind", kind), Field("routing_key", b.Key), Field("vhost", vhost), Field("arguments", ErlangTable(b.Args)))
}
