package engine

import (
	"github.com/warrenmq/warren/internal/core/catalog"
	"github.com/warrenmq/warren/internal/core/message"
	"github.com/warrenmq/warren/internal/engine/queues"
)

// The firehose copies every message that is published to, or delivered from, a virtual host to its
// exchange amq.rabbitmq.trace. It is on while the virtual host's setting says so and something is
// bound to that exchange. Cached routes remember whether it is on.

// Traced implements queues.VHost.
func (vh *VHost) Traced() bool { return vh.traced.Load() }

// readSettings reads the virtual host's settings from the catalogue. Call VHost.changed afterwards.
// Called with Engine.mu and vh.mu held, or before anybody else sees vh.
func (vh *VHost) readSettings() {
	value, _ := vh.e.catalog.Get(catalog.Key{Kind: catalog.VHosts, Name: vh.name})
	vh.tracing = catalog.VHostOf(value).Tracing
}

// trace sends a copy of a message that is being published to the firehose.
func (p *Publisher) trace(it *queues.Publish, r *route) {
	c := p.c
	names := make([]string, len(r.queues))
	for i, q := range r.queues {
		names[i] = q.Name()
	}
	client := c.conn.Client()
	t := message.Trace{
		Node: c.e.rt.NodeName, VHost: c.vh.name, Connection: client.Connection, Channel: p.channel, User: c.user, Keys: it.Rec.Keys(),
	}
	if traced, err := t.Published(it.Rec, names); err == nil {
		c.Worker.PublishLater(c.vh, traced, it.BodyBytes, it.Blob)
	}
}
