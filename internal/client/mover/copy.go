package mover

import (
	"maps"
	"strings"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

const (
	// moveHeader tells a WarrenMQ that a publish is a move. The broker removes it.
	moveHeader = "x-warren-move"
	// offsetHeader is where a stream says which of its messages it delivers, and where a consumer asks for one.
	offsetHeader = "x-stream-offset"
)

// Route is an exchange and a routing key.
type Route struct{ Exchange, Key string }

// Copy is a message for a target. Seen, ByCC, Again, DropHead and Delay only have an effect at a broker that is Extended.
type Copy struct {
	To Route
	// Seen is what the consumer sees instead of To.
	Seen *Route
	// ByCC: the headers CC and BCC route the copy, as they do at any other broker.
	ByCC bool
	// Again: the message has been accepted once, so deduplication must not take it for its own duplicate.
	Again bool
	// DropHead: a full queue may drop its oldest messages for the copy, if that is its overflow setting. Otherwise
	// it refuses the copy.
	DropHead bool
	// Delay, if above 0, is what is left of the message's delay at a delayed exchange.
	Delay   time.Duration
	Message amqp.Publishing
}

// Message returns a delivery as a message to publish, without the headers that its queue has added.
func Message(d *amqp.Delivery) amqp.Publishing {
	headers := maps.Clone(d.Headers)
	for _, ofQueue := range []string{"x-delivery-count", "x-acquired-count", offsetHeader} {
		delete(headers, ofQueue)
	}
	return amqp.Publishing{
		Headers: headers, ContentType: d.ContentType, ContentEncoding: d.ContentEncoding, DeliveryMode: d.DeliveryMode, Priority: d.Priority,
		CorrelationId: d.CorrelationId, ReplyTo: d.ReplyTo, Expiration: d.Expiration, MessageId: d.MessageId, Timestamp: d.Timestamp,
		Type: d.Type, UserId: d.UserId, AppId: d.AppId, Body: d.Body,
	}
}

// Extended reports whether a broker has WarrenMQ's extension for moves.
func Extended(conn *amqp.Connection) bool {
	capabilities, _ := conn.Properties["capabilities"].(amqp.Table)
	return capabilities["warren.move"] == true
}

// Prepare returns what to publish for c, with the mandatory flag, to a broker that is Extended or not. It does
// not change c.
func Prepare(extended bool, c *Copy) amqp.Publishing {
	m := c.Message
	if !extended {
		return m
	}
	m.Headers = cloned(m.Headers)
	m.Headers[moveHeader] = moveOf(c) // also in place of a publisher's, which must not act with the mover's rights
	return m
}

func moveOf(c *Copy) amqp.Table {
	move := amqp.Table{}
	if c.Seen != nil {
		move["exchange"], move["routing-key"] = c.Seen.Exchange, c.Seen.Key
	}
	if c.ByCC {
		move["by-cc"] = true
	}
	if c.Again {
		move["again"] = true
	}
	if c.DropHead {
		move["drop-head"] = true
	}
	if c.Delay > 0 {
		move["delay"] = int64((c.Delay + time.Millisecond - 1) / time.Millisecond)
	}
	if ExactOf(c.Message.Headers).Flags&flag(propHeaders) == 0 {
		move["no-headers"] = true
	}
	return move
}

// Change is a set of differences between a Copy and what a broker makes of it.
type Change uint8

// The differences.
const (
	ChangedRoute  Change = 1 << iota // the consumer sees To instead of Seen
	ChangedUserID                    // the broker accepts no other user's id from this one, so the copy has none
	ChangedCC                        // the header CC routes the copy to more queues
	ChangedDedup                     // deduplication may drop the copy in spite of Again
)

// String lists the differences, for people.
func (c Change) String() string {
	var all []string
	for i, text := range []string{"the exchange or the routing key changes", "the user-id is removed", "the header CC routes again", "deduplication applies again"} {
		if c&(1<<i) != 0 {
			all = append(all, text)
		}
	}
	return strings.Join(all, ", ")
}

// Changes says what may change if c is published at this broker. It sends nothing. Whether the user-id stays
// depends on the rights of the user, so only the Outcome is certain about that.
func Changes(conn *amqp.Connection, c *Copy) (changes Change) {
	if id := c.Message.UserId; id != "" && id != userOf(conn) {
		changes |= ChangedUserID
	}
	if Extended(conn) {
		return changes
	}
	if c.Seen != nil && *c.Seen != c.To {
		changes |= ChangedRoute
	}
	if _, has := c.Message.Headers["CC"]; has && c.Seen != nil {
		changes |= ChangedCC
	}
	if c.Again && conn.Properties["product"] != "RabbitMQ" { // which has no deduplication of its own
		changes |= ChangedDedup
	}
	return changes
}

// userOf returns the name with which a connection has logged in, or "" if it has used none.
func userOf(conn *amqp.Connection) string {
	for _, login := range conn.Config.SASL {
		switch login := login.(type) {
		case *amqp.PlainAuth:
			return login.Username
		case *amqp.AMQPlainAuth:
			return login.Username
		}
	}
	return ""
}
