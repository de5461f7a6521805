package letter

import (
	"fmt"
	"time"

	client "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/internal/client/amqpconv"
	"github.com/warrenmq/warren/internal/client/mover"
	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/deadletter"
	"github.com/warrenmq/warren/reliable/internal/headers"
	"github.com/warrenmq/warren/reliable/internal/topology"
)

// Odd are the headers of a message that the client library cannot represent; see mover.Exact.
type Odd struct {
	encoded []byte
	only    amqp.Table // those whose names occur nowhere else, with the nearest values that it can represent
}

// Read reads a message from a queue of dead letters.
func Read(queue string, d *client.Delivery) (deadletter.Letter, Odd) {
	p, exact := amqpconv.Properties(d), mover.ExactOf(d.Headers)
	p.Flags, p.ClusterID = p.Flags|exact.Flags, exact.ClusterID
	if exact.Flags&amqp.FlagTimestamp != 0 {
		p.Timestamp = amqp.Timestamp(time.Time{}.Unix())
	}
	odd := Odd{encoded: exact.Fields}
	fields, _ := amqp.ParseTableBody(exact.Fields) // what is malformed cannot be shown, but is still carried
	for _, f := range fields {
		if !deadletter.FromPublisher(f.Key) {
			odd.encoded = nil // it must not start anew with them
		}
		if _, known := p.Headers.Get(f.Key); !known {
			p.Headers, odd.only = append(p.Headers, f), append(odd.only, f)
		}
	}
	p.Headers = deadletter.Select(p.Headers, func(name string) bool { return name != mover.ExactHeader })
	return deadletter.Read(queue, deadletter.Message{Exchange: d.Exchange, Key: d.RoutingKey, Properties: p, Body: d.Body}), odd
}

// Publishing returns the message for a letter, with the properties p that the rules have made of
// the letter's. Odd headers keep their encoding, unless one of them has been edited.
func Publishing(l *deadletter.Letter, p amqp.Properties, odd Odd) (client.Publishing, error) {
	m := amqpconv.Publishing(&p, l.Body)
	for _, f := range odd.only {
		if v, ok := p.Headers.Get(f.Key); !ok || !amqp.EqualValues(v, f.Value) {
			odd.encoded = nil
		}
	}
	if odd.encoded != nil {
		for _, f := range odd.only {
			delete(m.Headers, f.Key)
		}
	}
	if err := headers.CheckOurs(l.Key, &m); err != nil {
		return m, err
	}
	for _, name := range []string{l.Exchange, l.Queue, p.ClusterID} {
		if len(name) > topology.MaxShortString {
			return m, fmt.Errorf("reliable: the name %.20q… has %d bytes, at most %d are possible", name, len(name), topology.MaxShortString)
		}
	}
	mover.Exact{Flags: p.Flags &^ amqp.FlagHeaders, ClusterID: p.ClusterID, Fields: odd.encoded}.Put(&m)
	return m, nil
}
