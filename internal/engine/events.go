package engine

import (
	"fmt"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/message"
	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/core/topology"
	"github.com/warrenmq/warren/internal/engine/events"
)

// newFeed makes the feed of the engine's events.
func (e *Engine) newFeed() *events.Feed {
	return events.New(events.Config{Clock: e.rt.Clock, NodeName: e.rt.NodeName, Go: e.rt.Go, Publish: func(list []message.Record, lost int) {
		if lost > 0 {
			e.rt.Logger.Warn("dropped events: there were too many at once", "events", lost)
		}
		vh := e.vhost(topology.EventVHost)
		w := e.rt.NewWorker()
		w.Begin()
		for _, rec := range list {
			if vh != nil {
				w.PublishLater(vh, rec, 0, nil)
			}
		}
		w.Finish()
	}})
}

// WatchEvents is events.Feed.Watch.
func (e *Engine) WatchEvents(room int) (list <-chan status.Event, stop func()) {
	return e.events.Watch(room)
}

// Announce tells all watches of something that happens outside the engine.
func (e *Engine) Announce(event status.Event) { e.events.Announce(event) }

// event adds an event of the client's own connection, channels and consumers.
func (c *Session) event(key, by string, fields ...amqp.Field) {
	c.e.events.AddOf(c.vh.name, c.user, key, by, fields...)
}

// exchangesGone publishes the events for exchanges that were deleted together, and drops the
// messages that they remember.
func (e *Engine) exchangesGone(vh *VHost, gone []*topology.Exchange, by string) {
	for _, x := range gone {
		vh.histories.Forget(x)
		vh.byExchange.Delete(x)
		vh.duplicates.Forget(&e.rt.Alarm.Budget, x)
		e.events.Exchange(vh.name, x, false, by)
	}
}

// makeEventExchange makes the exchange for events when a queue or an exchange is first bound to it.
// Called with vh.mu held for writing.
func (e *Engine) makeEventExchange(vh *VHost, b topology.Binding) {
	if b.Source != topology.EventExchange || vh.top.Exchange(b.Source) != nil || vh.name != topology.EventVHost {
		return
	}
	if x, created, _ := vh.top.DeclareExchange(topology.NewEventExchange()); created {
		e.define(exchangeDefinition(vh, x))
		vh.applyTo(x)
	} // else the binding fails, because there is no such exchange
}

// connectionEvent publishes the event that the client has connected or disconnected.
func (c *Session) connectionEvent(created bool) {
	if c.hidden || !c.e.events.Wanted() {
		return
	}
	if !created {
		c.event("connection.closed", "", events.Field("name", c.conn.Client().Connection), events.Field("node", c.e.rt.NodeName))
		return
	}
	s := c.conn.Status()
	c.event("connection.created", c.user, events.Field("name", s.Connection), events.Field("node", c.e.rt.NodeName), events.Field("user", c.user),
		events.Field("vhost", c.vh.name), events.Field("type", "network"), events.Field("protocol", s.ProtocolTerm()), events.Field("auth_mechanism", s.Mechanism),
		events.Field("host", events.ErlangAddress(s.Host)), events.Field("port", int64(s.Port)),
		events.Field("peer_host", events.ErlangAddress(s.PeerHost)), events.Field("peer_port", int64(s.PeerPort)), events.Field("ssl", s.TLS != nil),
		events.Field("frame_max", int64(s.FrameMax)), events.Field("channel_max", int64(s.ChannelMax)), events.Field("timeout", int64(s.HeartbeatSeconds)),
		events.Field("connected_at", s.Opened.UnixMilli()), events.Field("client_properties", events.ErlangTable(s.Properties)))
}

// channelName returns the name that RabbitMQ would give the channel.
func (c *Session) channelName(number uint16) string {
	return fmt.Sprintf("%s (%d)", c.conn.Client().Connection, number)
}

func (c *Session) channelEvent(number uint16, created bool) {
	if c.hidden || !c.e.events.Wanted() {
		return
	}
	if !created {
		c.event("channel.closed", c.user, events.Field("name", c.channelName(number)))
		return
	}
	c.event("channel.created", c.user, events.Field("name", c.channelName(number)), events.Field("connection", c.conn.Client().Connection),
		events.Field("number", int64(number)), events.Field("user", c.user), events.Field("vhost", c.vh.name))
}

// ConsumerCreated publishes the event for a new consumer. Any lock may be held.
func (c *Session) ConsumerCreated(number uint16, queue, tag string, noAck, exclusive bool, prefetch int, args amqp.Table) {
	if c.e.events.Wanted() && !c.hidden {
		c.event("consumer.created", c.user, events.Field("consumer_tag", tag), events.Field("queue", queue), events.Field("vhost", c.vh.name),
			events.Field("channel", c.channelName(number)), events.Field("ack_required", !noAck), events.Field("exclusive", exclusive),
			events.Field("prefetch_count", int64(prefetch)), events.Field("arguments", events.ErlangTable(args)))
	}
}

// ConsumerDeleted publishes the event for a consumer that has ended. Any lock may be held.
func (c *Session) ConsumerDeleted(number uint16, queue, tag string) {
	if c.e.events.Wanted() && !c.hidden {
		c.event("consumer.deleted", c.user, events.Field("consumer_tag", tag), events.Field("queue", queue), events.Field("vhost", c.vh.name),
			events.Field("channel", c.channelName(number)))
	}
}
