package engine

import (
	"slices"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/exchange"
	"github.com/warrenmq/warren/internal/core/message"
	"github.com/warrenmq/warren/internal/core/topology"
	"github.com/warrenmq/warren/internal/engine/queues"
	"github.com/warrenmq/warren/internal/storage/store"
)

// routeMove is routeByHeaders for the copy of a message that is being moved; see docs/internals/moving.md.
func (p *Publisher) routeMove(it *queues.Publish, r *route) (*route, *amqp.Error) {
	c := p.c
	props, _ := amqp.ScanProps(it.Rec.Props()) // check may have rewritten the record
	headers, _ := props.Headers()
	m, err := message.ParseMove(headers)
	if err != nil {
		return nil, err
	}
	keys, hasBCC, err := message.ExtraKeys(nil, headers)
	if err != nil {
		return nil, err
	}
	if hasBCC {
		it.Flags |= store.FlagBCC
	}
	to := string(it.Rec.Exchange())
	if err := c.permitMove(m, to, r.topic, keys); err != nil {
		return nil, err
	}
	it.Move, it.Rec = &queues.Move{Move: m, Sent: it.Rec}, it.Rec.Moved(m, headers)
	if r.headers || r.volatile || r.delays || m.DelayMillis > 0 || m.ByCC && len(keys) > 0 {
		r = c.permit(p.routeAnew(&c.Worker, it), to, string(it.Move.Sent.Key()))
	}
	return r, r.err
}

// permitMove checks what a move says beyond its own route. The user must be allowed to publish what the consumer will see.
// And the keys that route nothing now will route the message when it is dead-lettered, so they are checked like any
// others.
func (c *Session) permitMove(m message.Move, to string, topic bool, keys []string) *amqp.Error {
	var topics []string
	if topic {
		topics = append(topics, to)
	}
	if m.Shows {
		if err := c.may().Write(exchange.Exchange, m.Exchange); err != nil {
			return err
		}
		keys = append(keys, m.Key)
		c.vh.mu.RLock()
		if x := c.vh.top.Exchange(m.Exchange); x == nil || isTopic(x) {
			topics = append(topics, m.Exchange)
		}
		c.vh.mu.RUnlock()
	}
	for _, name := range topics {
		for _, key := range keys {
			if err := c.may().WriteTopic(name, key); err != nil {
				return err
			}
		}
	}
	return nil
}

// MayKeepUserID reports whether the user may move a message whose user-id names somebody else.
func (c *Session) MayKeepUserID(user string) bool {
	if c.may().SendAs(user) == nil {
		return true
	}
	u, _ := c.e.Catalog().User(c.user)
	return !c.elsewhere && slices.Contains(u.Tags, "administrator")
}

// resolveWaiting routes a moved message that goes on waiting in the exchange of its publish, and nowhere else.
func (c *Session) resolveWaiting(w *queues.Worker, name string, m topology.Message, millis int64) *route {
	c.vh.mu.RLock()
	x := c.vh.top.Exchange(name)
	delays := x != nil && x.Delays()
	c.vh.mu.RUnlock()
	if !delays {
		return &route{}
	}
	m.Delay = true
	r := c.routeOrWait(w, name, m)
	return &route{err: r.err, topic: r.topic, counts: r.counts, delayed: r.delayed, delayMillis: millis, apart: true}
}
