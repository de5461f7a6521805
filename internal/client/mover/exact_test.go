package mover

import (
	"bytes"
	"encoding/binary"
	"net"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	fields "github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/wire"
)

// awkward returns encoded properties that the library alone would change, or fail on.
func awkward() map[string][]byte {
	headers := func(t ...fields.Field) []byte {
		return (&fields.Properties{Flags: fields.FlagHeaders, Headers: t}).AppendTo(nil)
	}
	var deep any = int32(1)
	for range 40 {
		deep = fields.Array{deep}
	}
	const all = 0xfffc &^ fields.FlagUserID &^ fields.FlagExpiration // a broker checks these two
	return map[string][]byte{
		"none":        (&fields.Properties{}).AppendTo(nil),
		"zero values": (&fields.Properties{Flags: all}).AppendTo(nil),
		"priority 0":  (&fields.Properties{Flags: fields.FlagPriority}).AppendTo(nil),
		"cluster-id":  (&fields.Properties{Flags: fields.FlagClusterID, ClusterID: "c"}).AppendTo(nil),
		"year 1":      (&fields.Properties{Flags: fields.FlagTimestamp, Timestamp: fields.Timestamp(time.Time{}.Unix())}).AppendTo(nil),
		"every type": headers(fields.Field{Key: "all", Value: fields.Array{true, int8(-1), uint8(1), int16(-2), uint16(2), int32(-3), uint32(3), int64(1<<63 - 1),
			float32(0.1), 0.1, fields.Decimal{Scale: 2, Value: 5}, "", []byte{}, fields.Array{}, fields.Table{}, fields.Timestamp(0), nil}}),
		"repeated name":        headers(fields.Field{Key: "a", Value: "first"}, fields.Field{Key: "a", Value: "second"}),
		"repeated name within": headers(fields.Field{Key: "t", Value: fields.Table{{Key: "a", Value: "first"}, {Key: "a", Value: "second"}}}),
		"type L":               bytes.Replace(headers(fields.Field{Key: "n", Value: int64(7)}), []byte("nl"), []byte("nL"), 1),
		"deep":                 headers(fields.Field{Key: "deep", Value: deep}),
		"long":                 headers(fields.Field{Key: "long", Value: make(fields.Array, 9000)}),
		"repeated CC":          headers(fields.Field{Key: "CC", Value: fields.Array{}}, fields.Field{Key: "CC", Value: fields.Array{"other"}}),
		"our own header":       headers(fields.Field{Key: ExactHeader, Value: []byte{0xff, 0xfc, 0}}),
	}
}

// rewired returns a connection that has no tap, but shows or replaces the properties on the wire.
func (n *node) rewired(in, out func([]byte) []byte) *amqp.Channel {
	conn, err := amqp.DialConfig("amqp://guest:guest@embedded/", amqp.Config{Dial: func(network, address string) (net.Conn, error) {
		c, err := n.Dial(network, address)
		return &tap{Conn: c, in: filter{change: in}, out: filter{change: out, pass: 8}}, err
	}})
	must(n.t, err)
	n.t.Cleanup(func() { conn.Close() })
	ch, err := conn.Channel()
	must(n.t, err)
	return ch
}

func TestPropertiesArriveByteForByte(t *testing.T) {
	n := open(t)
	n.declare("from", nil)
	n.declare("to", nil)
	var want, got []byte
	raw := n.rewired(func(b []byte) []byte { got = bytes.Clone(b); return []byte{0, 0} }, func([]byte) []byte { return want })
	for name, properties := range awkward() {
		want = properties
		must(t, raw.Publish("", "from", false, false, amqp.Publishing{Body: []byte(name)}))
		must(t, n.pipe("from", "to", 1).Run(t.Context()))
		if d, ok, err := raw.Get("to", true); err != nil || !ok || string(d.Body) != name || !bytes.Equal(got, want) {
			t.Errorf("%s: got %.200q (%v), want %.200q", name, got, err, want)
		}
	}
}

// A mover that removes CC must not be left with one that it cannot see.
func TestAHiddenCCRoutesNothing(t *testing.T) {
	n := open(t)
	n.declare("from", nil)
	n.declare("to", nil)
	must(t, n.ch.QueueBind("from", "", "amq.fanout", false, nil))
	n.declare("other", nil)
	for name, headers := range map[string]fields.Table{
		"repeated": {{Key: "CC", Value: fields.Array{}}, {Key: "CC", Value: fields.Array{"other"}}},
		"odd":      {{Key: "CC", Value: append(make(fields.Array, 9000), "other")}},
	} {
		raw := n.rewired(bytes.Clone, func([]byte) []byte {
			return (&fields.Properties{Flags: fields.FlagHeaders, Headers: headers}).AppendTo(nil)
		})
		must(t, raw.Publish("amq.fanout", "", false, false, amqp.Publishing{}))
		p := n.pipe("from", "to", 1)
		p.Copy = func(d *amqp.Delivery) (Copy, error) {
			c := Copy{To: Route{Key: "to"}, ByCC: true, Message: Message(d)} // as at a broker without the extension
			delete(c.Message.Headers, "CC")
			return c, nil
		}
		must(t, p.Run(t.Context()))
		if to, other := len(n.drain("to")), len(n.drain("other")); to != 1 || other != 0 {
			t.Errorf("%s: the target has %d messages, and the other queue %d", name, to, other)
		}
	}
}

func TestFilterTakesAnyPieces(t *testing.T) {
	stream := func(change func([]byte) []byte) (b []byte) {
		for _, name := range []string{"none", "zero values", "type L"} {
			b = wire.AppendMethodFrame(b, 1, &wire.BasicPublish{RoutingKey: strings.Repeat("\x02", 20)})
			b = wire.AppendHeaderFrame(b, 1, 0, change(awkward()[name]))
		}
		return b
	}
	for size := 1; size < 80; size++ {
		f, got := filter{change: fold}, []byte(nil)
		for piece := range slices.Chunk(stream(bytes.Clone), size) {
			got = append(got, f.feed(piece)...)
		}
		if !bytes.Equal(got, stream(fold)) {
			t.Fatalf("in pieces of %d bytes: %q", size, got)
		}
	}
}

// FuzzFold: nothing makes the tap fail, and valid properties keep their values.
func FuzzFold(f *testing.F) {
	for _, b := range awkward() {
		f.Add(b[:min(len(b), 500)])
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		unfold(b)
		back := unfold(fold(b))
		want, err := fields.ParseProperties(b)
		if err != nil || binary.BigEndian.Uint16(b)&3 != 0 {
			return
		}
		if slices.ContainsFunc(want.Headers, func(f fields.Field) bool { return f.Key == "CC" || f.Key == "BCC" }) {
			return // an odd one is dropped: see withOdd
		}
		got, err := fields.ParseProperties(back)
		must(t, err)
		for _, p := range []*fields.Properties{&got, &want} {
			slices.SortStableFunc(p.Headers, func(a, b fields.Field) int { return strings.Compare(a.Key, b.Key) })
		}
		if !reflect.DeepEqual(got.AppendTo(nil), want.AppendTo(nil)) {
			t.Errorf("%+v became %+v", want, got)
		}
	})
}
