package desk

import (
	"strings"
	"testing"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/deadletter"
	"github.com/warrenmq/warren/internal/core/deadletter/deadlettertest"
)

// odd has all that JSON cannot tell apart or hold.
func odd() amqp.Properties {
	p := deadlettertest.Cases()[0].Want.Properties
	p.Flags |= amqp.FlagContentEncoding | amqp.FlagClusterID // present and empty
	p.Priority, p.Timestamp, p.CorrelationID = 0, 1<<64-1, "\xff"
	p.Headers = append(p.Headers, amqp.Table{{Key: "\xfe", Value: "\xff"}, {Key: "twice", Value: int8(1)}, {Key: "twice", Value: int8(2)},
		{Key: "empty", Value: amqp.Table{}}, {Key: "nested", Value: amqp.Table{{Key: "b", Value: uint8(1)}, {Key: "b", Value: []byte("x")}, {Key: "a", Value: int16(7)}}}}...)
	return p
}

// edited returns the properties after somebody has replaced a text in the editor.
func edited(t *testing.T, p amqp.Properties, old, replacement string) amqp.Properties {
	t.Helper()
	text := editable(&deadletter.Letter{Properties: p})
	if !strings.Contains(text, old) {
		t.Fatalf("no %s in %s", old, text)
	}
	e, err := parseEdit([]byte(`{"properties":` + strings.Replace(text, old, replacement, 1) + `}`))
	if err != nil {
		t.Fatal(err)
	}
	return e.apply(&p)
}

func TestEditKeepsTheRest(t *testing.T) {
	want := odd()
	want.Type = "mail"
	if got := edited(t, odd(), `"order.paid"`, `"mail"`); string(got.AppendTo(nil)) != string(want.AppendTo(nil)) {
		t.Errorf("%#v\nwant %#v", got, want)
	}
}

func TestEditedValueKeepsItsType(t *testing.T) {
	for _, c := range []struct {
		name, old, replacement string
		want                   any
	}{
		{"int8", "-8", "5", int8(5)}, {"int8", "-8", "500", int64(500)}, {"uint16", "16", "0", uint16(0)}, {"int32", "0", "1.5", 1.5},
		{"int64", "9223372036854775807", "9223372036854775806", int64(1<<63 - 2)}, {"float64", "2.0", "3", 3.0},
		{"decimal", "10.5", "11", amqp.Decimal{Scale: 2, Value: 1100}}, {"decimal", "10.5", "0.125", amqp.Decimal{Scale: 3, Value: 125}},
		{"time", "1700000000", "5", amqp.Timestamp(5)}, {"bytes", `"Not UTF-8, base64 is: AP8="`, `"a"`, []byte("a")}, {"bool", "false", "null", nil},
		{"table", `{"list":[1,`, `{"list":[2,`, amqp.Table{{Key: "list", Value: amqp.Array{int16(2), "x", nil}}}},
	} {
		p := edited(t, odd(), `"`+c.name+`":`+c.old, `"`+c.name+`":`+c.replacement)
		if got, ok := p.Headers.Get(c.name); !ok || !amqp.EqualValues(got, c.want) {
			t.Errorf("%s = %s: %#v, want %#v", c.name, c.replacement, got, c.want)
		}
	}
}

// Orders that earlier versions have accepted stay on the list. Only those whose meaning is plain can be resumed.
func TestEarlierOrders(t *testing.T) {
	for body, resumable := range map[string]bool{
		`{"action":"delete","filter":{"text":"a"},"rate":"5"}`:        true,
		`{"action":"delete","filter":null,"job":7,"rate":5}`:          true,
		`{"action":"delete","filter":{"dead":"true"},"rate":5}`:       false,
		`{"action":"redrive","edit":{"payload_encoding":1},"rate":5}`: false,
	} {
		o := order{body: []byte(body)}
		if err := o.restore(); err != nil || o.shortened == resumable || o.rate != 5 {
			t.Errorf("%s: %v, %+v", body, err, o)
		}
	}
}

// FuzzOrder: an order that is accepted can be resumed, and its edit makes properties that can be sent.
func FuzzOrder(f *testing.F) {
	f.Add(`{"action":"move","target":{"queue":"q"},"filter":{"ids":["0-1"]},"edit":{"properties":` + editable(&deadletter.Letter{Properties: odd()}) + `}}`)
	f.Add(`{"action":"redrive","edit":{"properties":{"headers":{"decimal":1e300,"float32":1e300,"table":{"list":[[],{},3,4]}}}}}`)
	f.Fuzz(func(t *testing.T, body string) {
		var o, again order
		if o.read([]byte(body)) != nil || o.dryRun {
			return
		}
		if o.keep([]byte(body)); again.read(o.body) != nil {
			t.Errorf("%s is not read again", o.body)
		}
		if was := odd(); o.edit != nil {
			p := o.edit.apply(&was)
			if _, err := amqp.ParseProperties(p.AppendTo(nil)); err != nil {
				t.Error(err)
			}
		}
	})
}
