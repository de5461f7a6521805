package wire

import (
	"github.com/warrenmq/warren/internal/core/amqp"
	"reflect"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

// shortString draws what a short string can hold.
func shortString() *rapid.Generator[string] {
	return rapid.OneOf(
		rapid.StringN(0, 20, 40),
		rapid.Just(strings.Repeat("x", 255)),
		rapid.Just(""),
	)
}

// table draws field tables with a few types of value; internal/core/amqp tests the rest.
func table() *rapid.Generator[amqp.Table] {
	return rapid.Custom(func(t *rapid.T) amqp.Table {
		var out amqp.Table
		for range rapid.IntRange(0, 3).Draw(t, "fields") {
			value := rapid.OneOf(rapid.String().AsAny(), rapid.Int32().AsAny(), rapid.Bool().AsAny())
			out = append(out, amqp.Field{Key: shortString().Draw(t, "key"), Value: value.Draw(t, "value")})
		}
		return out
	})
}

// allIDs lists every method id, found through the generated names.
func allIDs() []MethodID {
	var ids []MethodID
	for class := range MethodID(100) {
		for method := range MethodID(130) {
			if id := class<<16 | method; id.Known() {
				ids = append(ids, id)
			}
		}
	}
	return ids
}

// fill sets every field of the method m to a drawn value.
func fill(t *rapid.T, m Method) {
	v := reflect.ValueOf(m).Elem()
	for i := range v.NumField() {
		name := v.Type().Field(i).Name
		switch f := v.Field(i); f.Interface().(type) {
		case string:
			f.SetString(shortString().Draw(t, name))
		case bool:
			f.SetBool(rapid.Bool().Draw(t, name))
		case amqp.Table:
			f.Set(reflect.ValueOf(table().Draw(t, name)))
		case uint8:
			f.SetUint(uint64(rapid.Uint8().Draw(t, name)))
		case uint16:
			f.SetUint(uint64(rapid.Uint16().Draw(t, name)))
		case uint32:
			f.SetUint(uint64(rapid.Uint32().Draw(t, name)))
		case uint64:
			f.SetUint(rapid.Uint64().Draw(t, name))
		default:
			t.Fatalf("%T.%s has a type the test does not know", m, name)
		}
	}
}

// sameMethod compares field by field; tables as tables.
func sameMethod(a, b Method) bool {
	if reflect.TypeOf(a) != reflect.TypeOf(b) {
		return false
	}
	va, vb := reflect.ValueOf(a).Elem(), reflect.ValueOf(b).Elem()
	for i := range va.NumField() {
		x, y := va.Field(i).Interface(), vb.Field(i).Interface()
		if t, ok := x.(amqp.Table); ok {
			if !amqp.EqualTables(t, y.(amqp.Table)) {
				return false
			}
		} else if x != y {
			return false
		}
	}
	return true
}

func TestEveryMethodRoundTrips(t *testing.T) {
	ids := allIDs()
	if len(ids) != 66 {
		t.Fatalf("%d methods, want 66", len(ids))
	}
	rapid.Check(t, func(t *rapid.T) {
		id := rapid.SampledFrom(ids).Draw(t, "id")
		m := decodeArgs(id, amqp.NewReader(nil))
		fill(t, m)
		payload := m.AppendTo(nil)
		got, err := DecodeMethod(payload)
		if err != nil {
			t.Fatalf("%v: %v", id, err)
		}
		if got.ID() != id || !sameMethod(m, got) {
			t.Fatalf("%v: sent %+v, got %+v", id, m, got)
		}
		if again := got.AppendTo(nil); string(again) != string(payload) {
			t.Fatalf("%v: encodes to %x, then to %x", id, payload, again)
		}
		// No proper prefix and no longer payload is the same method.
		cut := rapid.IntRange(0, len(payload)-1).Draw(t, "cut")
		if _, err := DecodeMethod(payload[:cut]); err == nil {
			t.Fatalf("%v: %d of %d bytes decode", id, cut, len(payload))
		}
		if _, err := DecodeMethod(append(payload, 0)); err == nil {
			t.Fatalf("%v: a byte too many decodes", id)
		}
	})
}

func TestContentRoundTrips(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		frameMax := rapid.SampledFrom([]uint32{0, 1, FrameMinSize, 5000, 131072}).Draw(t, "frame max")
		body := make([]byte, rapid.SampledFrom([]int{0, 1, 4088, 4089, 8176, 20000, 131064, 131065}).Draw(t, "body"))
		for i := range body {
			body[i] = byte(i * 7)
		}
		p := amqp.Properties{Flags: amqp.FlagHeaders | amqp.FlagPriority, Headers: table().Draw(t, "headers"), Priority: 3}
		channel := rapid.Uint16().Draw(t, "channel")
		m := &BasicDeliver{ConsumerTag: "c", DeliveryTag: 9, Exchange: "e", RoutingKey: "k"}
		b := AppendContent(nil, channel, m, &p, body, frameMax)

		limit := max(frameMax, FrameMinSize) // bodies; drawn headers may be larger
		if frameMax == 0 {
			limit = 0
		}
		var got []byte
		for i := 0; len(b) > 0; i++ {
			f, n, err := ParseFrame(b, 0)
			if err != nil || n == 0 || f.Channel != channel {
				t.Fatalf("frame %d: %d %v on channel %d", i, n, err, f.Channel)
			}
			b = b[n:]
			switch i {
			case 0:
				if back, err := DecodeMethod(f.Payload); f.Type != FrameMethod || err != nil || !sameMethod(m, back) {
					t.Fatalf("method %+v, %v", back, err)
				}
			case 1:
				h, err := ScanHeader(f.Payload)
				if f.Type != FrameHeader || err != nil || h.Class != 60 || h.Weight != 0 || h.BodySize != uint64(len(body)) {
					t.Fatalf("header %+v, %v", h, err)
				}
				if back, err := amqp.ParseProperties(h.Props); err != nil || back.Flags != p.Flags || back.Priority != 3 || !amqp.EqualTables(back.Headers, p.Headers) {
					t.Fatalf("properties %+v, %v", back, err)
				}
			default:
				if f.Type != FrameBody || len(f.Payload) == 0 || limit != 0 && n > int(limit) {
					t.Fatalf("frame %d of type %d has %d bytes of %d", i, f.Type, n, limit)
				}
				got = append(got, f.Payload...)
			}
		}
		if string(got) != string(body) {
			t.Fatalf("%d bytes of body back from %d", len(got), len(body))
		}
	})
}
