package desk

import (
	"slices"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/deadletter"
	"github.com/warrenmq/warren/internal/core/exchange"
	"github.com/warrenmq/warren/internal/core/status"
)

// maxBeforeBytes bounds the headers about its death that a redriven message keeps for an undo. If they
// are larger, it keeps none.
const maxBeforeBytes = 4 << 10

// These notes say how a copy differs from its original, in a dry run as well.
const (
	noteOtherBroker = "this broker cannot keep the exchange and routing key of a message: consumers see the default exchange and the name of their queue"
	noteNoRight     = "you may not publish to the exchange or with the key that some messages had: their consumers see the default exchange and the name of their queue"
	noteCC          = "the header CC is removed, because it would route the message to other queues again"
	noteUserID      = "the property user_id is removed, because you may not publish as that user"
)

// outgoing builds the copy of a message. ok is false if its destination is not known.
func (j *job) outgoing(m *status.Browsed) (c status.Move, ok bool) {
	c.Properties, c.Body = m.Properties, m.Body
	l, change := letterOf(j.name, m), ""
	if e := j.edit; e != nil {
		c.Properties = e.apply(&m.Properties)
		if e.body != nil {
			c.Body = e.body
		}
		change = changes(&m.Properties, &c.Properties, m.Body, c.Body)
	}
	had := status.Route{Exchange: m.Exchange, Key: m.Key}
	if j.action == "redrive" {
		had = status.Route{Exchange: l.Exchange, Key: l.Key}
		c.Key = l.Queue // to that queue only, not to the others that got the original publish
	}
	if t := j.target; t != nil {
		c.Exchange, c.Key = t.exchange, t.key
	}
	keepsRoute := j.keepRoute(&c, had)
	switch j.action {
	case "redrive":
		if j.edit != nil && j.edit.properties != nil {
			l.Properties = c.Properties
			l.Properties.Headers = deadletter.Select(c.Properties.Headers, deadletter.FromPublisher)
		}
		c.Properties, c.Again = j.redriven(l, m.Properties.Headers, keepsRoute), true
	case "move":
		// An exchange may lead back to this queue, which would drop the copy as a duplicate of an original that then goes.
		c.Again = c.Exchange != "" && j.deduplicates
	case "undo":
		c.Properties.Headers, c.Again = undone(m.Properties.Headers), true
	}
	c.Properties.Headers = deadletter.Select(c.Properties.Headers, func(name string) bool {
		return name != "BCC" && (keepsRoute || name != "CC")
	})
	if change != "" {
		c.Properties.Headers = c.Properties.Headers.Set(hdrEdited, change)
		c.Properties.Flags |= amqp.FlagHeaders
	}
	p := &c.Properties
	if p.Flags&amqp.FlagUserID != 0 && p.UserID != j.user.Name && (!j.anyUserID || p.UserID != m.Properties.UserID) {
		p.Flags, p.UserID = p.Flags&^amqp.FlagUserID, ""
		j.note(noteUserID)
	}
	return c, c.Exchange != "" || c.Key != ""
}

// keepRoute lets the consumer of a copy see the route that the message had, if the broker and the user's
// rights allow that. A copy for an exchange shows that exchange, because the user has chosen its route.
func (j *job) keepRoute(c *status.Move, had status.Route) (kept bool) {
	if c.Exchange != "" {
		had = status.Route{Exchange: c.Exchange, Key: c.Key}
	}
	cc, hasCC := c.Properties.Headers.Get("CC")
	why := noteOtherBroker
	if j.keepsRoutes {
		if why = noteNoRight; j.mayPublish(had, cc) {
			c.Shown = &had
			return true
		}
	}
	if had != (status.Route{Exchange: c.Exchange, Key: c.Key}) {
		j.note(why)
	}
	if hasCC {
		j.note(noteCC)
	}
	return false
}

// mayPublish tells whether the user could publish a message with this route and this header CC.
func (j *job) mayPublish(r status.Route, cc any) bool {
	keys, _ := cc.(amqp.Array)
	return j.rights.Write(exchange.Exchange, r.Exchange) == nil && !slices.ContainsFunc(append(amqp.Array{r.Key}, keys...), func(key any) bool {
		s, ok := key.(string)
		return ok && j.rights.WriteTopic(r.Exchange, s) != nil
	})
}

// redriven returns the properties of a redriven message, with what an undo needs. dead are the headers
// that it has as a dead letter.
func (j *job) redriven(l *deadletter.Letter, dead amqp.Table, keepsRoute bool) amqp.Properties {
	p := l.Redriven(deadletter.RedriveOptions{KeepsRoute: keepsRoute})
	before := deadletter.Select(dead, func(name string) bool {
		return !deadletter.FromPublisher(name) && name != deadletter.HeaderJob && name != deadletter.HeaderBefore
	})
	// An undo cannot restore the route by which the letter came, so headers say what only that has said.
	if later := deadletter.Read(j.name, deadletter.Message{Properties: amqp.Properties{Headers: before}}); later.Queue != l.Queue || later.Key != l.Key || later.Exchange != l.Exchange {
		before = before.Set(deadletter.HeaderQueue, l.Queue).Set(deadletter.HeaderReason, l.Reason).Set(deadletter.HeaderExchange, l.Exchange).Set(deadletter.HeaderKey, l.Key)
	}
	if len(amqp.AppendTable(nil, before)) <= maxBeforeBytes {
		p.Headers = p.Headers.Set(deadletter.HeaderBefore, before)
	}
	p.Headers = p.Headers.Set(deadletter.HeaderJob, j.id)
	return p
}

// undone returns the headers that a redriven message had as a dead letter.
func undone(h amqp.Table) amqp.Table {
	before, _ := amqp.Lookup[amqp.Table](h, deadletter.HeaderBefore)
	return append(deadletter.Select(h, deadletter.FromPublisher), before...)
}
