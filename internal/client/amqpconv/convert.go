// Package amqpconv converts tables and properties between the types of the client library and those
// of package amqp.
//
// What must hold: every value keeps its type on the wire. What the library cannot express is lost:
// the order of a table, and the difference between an empty property and a missing one.
//
// All functions are pure, so any goroutine may call them.
package amqpconv

import (
	"maps"
	"slices"
	"time"

	client "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/internal/core/amqp"
)

// Table converts a table of the client library. It sorts the entries by name, because the client library has lost their order.
func Table(t client.Table) amqp.Table {
	out := make(amqp.Table, 0, len(t))
	for _, name := range slices.Sorted(maps.Keys(t)) {
		out = append(out, amqp.Field{Key: name, Value: valueOf(t[name])})
	}
	return out
}

func valueOf(v any) any {
	switch v := v.(type) {
	case client.Table:
		return Table(v)
	case []any:
		out := make(amqp.Array, len(v))
		for i := range v {
			out[i] = valueOf(v[i])
		}
		return out
	case time.Time:
		return amqp.Timestamp(v.Unix())
	case client.Decimal:
		return amqp.Decimal{Scale: v.Scale, Value: v.Value}
	case int:
		return int64(v)
	}
	return v
}

// ClientTable is the inverse of Table. Of several entries with one name, it keeps the first.
func ClientTable(t amqp.Table) client.Table {
	out := make(client.Table, len(t))
	for _, f := range t {
		if _, twice := out[f.Key]; !twice {
			out[f.Key] = clientValue(f.Value)
		}
	}
	return out
}

func clientValue(v any) any {
	switch v := v.(type) {
	case amqp.Table:
		return ClientTable(v)
	case amqp.Array:
		out := make([]any, len(v))
		for i := range v {
			out[i] = clientValue(v[i])
		}
		return out
	case amqp.Timestamp:
		return time.Unix(int64(v), 0)
	case amqp.Decimal:
		return client.Decimal{Scale: v.Scale, Value: v.Value}
	}
	return v
}

// Properties returns the properties of a delivery. The client library does not
// distinguish an empty property from a missing one, so both count as missing.
func Properties(d *client.Delivery) amqp.Properties {
	p := amqp.Properties{ContentType: d.ContentType, ContentEncoding: d.ContentEncoding, DeliveryMode: d.DeliveryMode, Priority: d.Priority,
		CorrelationID: d.CorrelationId, ReplyTo: d.ReplyTo, Expiration: d.Expiration, MessageID: d.MessageId, Type: d.Type, UserID: d.UserId, AppID: d.AppId}
	if len(d.Headers) > 0 {
		p.Headers = Table(d.Headers)
	}
	if !d.Timestamp.IsZero() {
		p.Timestamp = amqp.Timestamp(d.Timestamp.Unix())
	}
	for flag, given := range map[uint16]bool{
		amqp.FlagContentType: p.ContentType != "", amqp.FlagContentEncoding: p.ContentEncoding != "", amqp.FlagHeaders: len(p.Headers) > 0,
		amqp.FlagDeliveryMode: p.DeliveryMode != 0, amqp.FlagPriority: p.Priority != 0, amqp.FlagCorrelationID: p.CorrelationID != "",
		amqp.FlagReplyTo: p.ReplyTo != "", amqp.FlagExpiration: p.Expiration != "", amqp.FlagMessageID: p.MessageID != "",
		amqp.FlagTimestamp: !d.Timestamp.IsZero(), amqp.FlagType: p.Type != "", amqp.FlagUserID: p.UserID != "", amqp.FlagAppID: p.AppID != "",
	} {
		if given {
			p.Flags |= flag
		}
	}
	return p
}

// Publishing returns a message as the client library publishes it.
func Publishing(p *amqp.Properties, body []byte) client.Publishing {
	out := client.Publishing{ContentType: p.ContentType, ContentEncoding: p.ContentEncoding, DeliveryMode: p.DeliveryMode,
		Priority: p.Priority, CorrelationId: p.CorrelationID, ReplyTo: p.ReplyTo, Expiration: p.Expiration, MessageId: p.MessageID,
		Type: p.Type, UserId: p.UserID, AppId: p.AppID, Body: body}
	if len(p.Headers) > 0 {
		out.Headers = ClientTable(p.Headers)
	}
	if p.Flags&amqp.FlagTimestamp != 0 {
		out.Timestamp = time.Unix(int64(p.Timestamp), 0)
	}
	return out
}
