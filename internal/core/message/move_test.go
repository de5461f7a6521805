package message

import (
	"bytes"
	"slices"
	"testing"

	"github.com/warrenmq/warren/internal/core/amqp"
)

// Whatever a client sends with a MoveHeader, the stored copy is a valid record with the same body, the same other
// properties and no such header.
func FuzzMoved(f *testing.F) {
	for _, m := range []Move{{}, {NoHeaders: true}, {Shows: true, Exchange: "x", Key: "k", Again: true, DelayMillis: 5}} {
		headers := amqp.Table{{Key: MoveHeader, Value: m.Table()}}
		p := amqp.Properties{Flags: amqp.FlagContentType | amqp.FlagHeaders | amqp.FlagAppID, AppID: "app", Headers: headers}
		p.ContentType = string(amqp.AppendTable(nil, headers)) // the table's bytes, but too early
		f.Add(p.AppendTo(nil))
		p.Headers = append(p.Headers, amqp.Field{Key: "n", Value: int8(0)}, headers[0])
		f.Add(p.AppendTo(nil))
	}
	f.Fuzz(func(t *testing.T, raw []byte) {
		if _, err := amqp.ScanProps(raw); err != nil {
			return
		}
		sent := Build(nil, "to", "key", raw, []byte("body"), 0)
		view, _ := amqp.ScanProps(sent.Props())
		headers, _ := view.Headers()
		want, err := sent.Properties()
		if err != nil || !IsMove(headers) {
			return
		}
		m, aerr := ParseMove(headers)
		if aerr != nil {
			return
		}
		want.Headers = slices.DeleteFunc(want.Headers, func(f amqp.Field) bool { return f.Key == MoveHeader })
		if m.NoHeaders && len(want.Headers) == 0 {
			want.Flags &^= amqp.FlagHeaders
		}
		stored := sent.Moved(m, headers)
		got, err := stored.Properties()
		if err != nil || !bytes.Equal(got.AppendTo(nil), want.AppendTo(nil)) || string(stored.AppendBody(nil)) != "body" {
			t.Errorf("%v: %+v, want %+v", err, got, want)
		}
	})
}
