package message

import (
	"bytes"
	"encoding/binary"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/wire"
)

// MoveHeader marks a publish as the copy of a message that is being moved; see docs/internals/moving.md.
const MoveHeader = "x-warren-move"

// Move is what a MoveHeader says.
type Move struct {
	// Exchange and Key are what the consumer sees, if Shows is set.
	Exchange, Key string
	Shows         bool
	// Again: the message has been accepted once, so it is no duplicate.
	Again bool
	// DropHead: a full queue may drop older messages for it. Otherwise such a queue refuses it.
	DropHead bool
	// ByCC: the headers CC and BCC route it, like any publish. Otherwise they have done so for its original.
	ByCC bool
	// NoHeaders: the original had no headers property.
	NoHeaders bool
	// DelayMillis is what is left of its wait in an exchange that delays messages, 0 if it was not waiting.
	DelayMillis int64
}

// IsMove reports whether a raw header table has a MoveHeader. It is asked about every message with
// headers, so it first rules most of them out without reading the table.
func IsMove(headers []byte) bool {
	return bytes.Contains(headers, []byte(MoveHeader)) && amqp.TableField(headers, MoveHeader) != nil
}

// ParseMove reads the MoveHeader of a raw header table. Keys that it does not know are the mover's own.
func ParseMove(headers []byte) (m Move, err *amqp.Error) {
	v, _ := amqp.TableLookup(headers, MoveHeader)
	table, ok := v.(amqp.Table)
	if !ok {
		return m, badMove("it must be a table")
	}
	var hasKey bool
	for _, f := range table {
		want := "a boolean"
		switch f.Key {
		case "exchange":
			m.Exchange, m.Shows = shortText(f.Value)
			ok, want = m.Shows, "a text of at most 255 bytes"
		case "routing-key":
			m.Key, hasKey = shortText(f.Value)
			ok, want = hasKey, "a text of at most 255 bytes"
		case "again":
			m.Again, ok = f.Value.(bool)
		case "drop-head":
			m.DropHead, ok = f.Value.(bool)
		case "by-cc":
			m.ByCC, ok = f.Value.(bool)
		case "no-headers":
			m.NoHeaders, ok = f.Value.(bool)
		case "delay":
			m.DelayMillis, _ = amqp.Int(f.Value)
			ok, want = m.DelayMillis > 0 && m.DelayMillis <= maxTTLMillis, "milliseconds, from 1 to ten years"
		}
		if !ok {
			return Move{}, badMove("'" + f.Key + "' must be " + want)
		}
	}
	if m.Shows != hasKey {
		return Move{}, badMove("'exchange' and 'routing-key' go together")
	}
	return m, nil
}

func shortText(v any) (string, bool) {
	s, ok := v.(string)
	return s, ok && len(s) <= 255
}

func badMove(why string) *amqp.Error {
	return amqp.ChannelError(amqp.PreconditionFailed, "invalid header '%s': %s", MoveHeader, why)
}

// Table returns the value of the MoveHeader that says m.
func (m Move) Table() amqp.Table {
	t := amqp.Table{{Key: "again", Value: m.Again}, {Key: "drop-head", Value: m.DropHead}, {Key: "no-headers", Value: m.NoHeaders}}
	if m.Shows {
		t = append(t, amqp.Field{Key: "exchange", Value: m.Exchange}, amqp.Field{Key: "routing-key", Value: m.Key})
	}
	if m.ByCC {
		t = append(t, amqp.Field{Key: "by-cc", Value: true})
	}
	if m.DelayMillis > 0 {
		t = append(t, amqp.Field{Key: "delay", Value: m.DelayMillis})
	}
	return t
}

// Moved returns the copy of r that queues store: with the route that m shows, and without the MoveHeader. All
// other properties keep their bytes. headers must be the header table within r.
func (r Record) Moved(m Move, headers []byte) Record {
	if !m.Shows {
		m.Exchange, m.Key = string(r.Exchange()), string(r.Key())
	}
	old := r.Props()
	at := bytes.Index(old, headers) // the short strings before the table could have the same bytes
	for &old[at] != &headers[0] {
		at += 1 + bytes.Index(old[at+1:], headers)
	}
	props := append(make([]byte, 0, len(old)), old[:at]...)
	props = amqp.AppendTableWithout(props, headers, MoveHeader)
	if len(props) == at && m.NoHeaders {
		props = props[:at-4]
		binary.BigEndian.PutUint16(props, binary.BigEndian.Uint16(props)&^amqp.FlagHeaders)
	} else {
		binary.BigEndian.PutUint32(props[at-4:], uint32(len(props)-at))
	}
	props = append(props, old[at+len(headers):]...)

	dst := make([]byte, 0, len(r)+len(m.Exchange)+len(m.Key))
	dst = wire.AppendMethodFrame(dst, 0, &wire.BasicPublish{Exchange: m.Exchange, RoutingKey: m.Key})
	dst = wire.AppendHeaderFrame(dst, 0, r.BodyBytes(), props)
	body := r.headerAt()
	return append(dst, r[body+frameLen(r[body:]):]...)
}
