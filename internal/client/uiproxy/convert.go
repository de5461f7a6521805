package uiproxy

import (
	"encoding/binary"
	"slices"
	"time"

	client "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/internal/client/amqpconv"
	"github.com/warrenmq/warren/internal/client/mover"
	"github.com/warrenmq/warren/internal/core/amqp"
)

// lengthBytes is the size of the length with which an encoded table begins.
const lengthBytes = 4

// propertiesOf returns the properties of a delivery on a connection of package mover, as they are
// stored: with what the client library would lose, and without the counts that a quorum queue adds.
func propertiesOf(d *client.Delivery) amqp.Properties {
	exact := mover.ExactOf(d.Headers)
	p := amqpconv.Properties(d)
	p.Headers = p.Headers.Delete(mover.ExactHeader)
	if len(exact.Fields) > 0 {
		// Fields that no table of ours can hold stay as they came, for the mover to restore.
		if odd, _, err := amqp.ParseTable(append(binary.BigEndian.AppendUint32(nil, uint32(len(exact.Fields))), exact.Fields...)); err == nil && !hasExact(odd) {
			p.Headers = append(p.Headers, odd...)
		} else {
			p.Headers = append(p.Headers, amqp.Field{Key: mover.ExactHeader, Value: d.Headers[mover.ExactHeader]})
		}
	}
	if p.Headers = p.Headers.Delete("x-delivery-count").Delete("x-acquired-count"); len(p.Headers) == 0 {
		p.Flags &^= amqp.FlagHeaders
	}
	if exact.Flags&amqp.FlagTimestamp != 0 { // the one that the library takes for none
		p.Timestamp = amqp.Timestamp(d.Timestamp.Unix())
	}
	p.Flags, p.ClusterID = p.Flags|exact.Flags, exact.ClusterID
	return p
}

func hasExact(t amqp.Table) bool {
	_, has := t.Get(mover.ExactHeader)
	return has
}

// publishing is the inverse of propertiesOf.
func publishing(p amqp.Properties, body []byte) client.Publishing {
	exact := mover.Exact{ClusterID: p.ClusterID}
	var plain amqp.Table
	seen := map[string]bool{}
	for _, f := range p.Headers {
		switch {
		case f.Key == mover.ExactHeader:
			exact.Fields = append(exact.Fields, mover.ExactOf(client.Table{f.Key: f.Value}).Fields...)
		case seen[f.Key] || repeatsName(f.Value):
			exact.Fields = append(exact.Fields, amqp.AppendTable(nil, amqp.Table{f})[lengthBytes:]...)
		default:
			plain = append(plain, f)
		}
		seen[f.Key] = true
	}
	for flag, empty := range map[uint16]bool{
		amqp.FlagContentType: p.ContentType == "", amqp.FlagContentEncoding: p.ContentEncoding == "", amqp.FlagHeaders: len(p.Headers) == 0,
		amqp.FlagDeliveryMode: p.DeliveryMode == 0, amqp.FlagPriority: p.Priority == 0, amqp.FlagCorrelationID: p.CorrelationID == "",
		amqp.FlagReplyTo: p.ReplyTo == "", amqp.FlagExpiration: p.Expiration == "", amqp.FlagMessageID: p.MessageID == "",
		amqp.FlagType: p.Type == "", amqp.FlagUserID: p.UserID == "", amqp.FlagAppID: p.AppID == "", amqp.FlagClusterID: true,
		amqp.FlagTimestamp: time.Unix(int64(p.Timestamp), 0).IsZero(),
	} {
		if empty {
			exact.Flags |= p.Flags & flag
		}
	}
	p.Headers = plain
	m := amqpconv.Publishing(&p, body)
	exact.Put(&m)
	return m
}

// repeatsName reports whether a value has a table with two fields of one name, which a map cannot hold.
func repeatsName(v any) bool {
	switch v := v.(type) {
	case amqp.Array:
		return slices.ContainsFunc(v, repeatsName)
	case amqp.Table:
		seen := make(map[string]bool, len(v))
		for _, f := range v {
			if seen[f.Key] || repeatsName(f.Value) {
				return true
			}
			seen[f.Key] = true
		}
	}
	return false
}
