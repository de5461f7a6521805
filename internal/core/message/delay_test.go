package message

import (
	"testing"

	"github.com/warrenmq/warren/internal/core/amqp"
)

// A message that has waited shows for how long, and is not delayed again.
func TestReleased(t *testing.T) {
	for _, delay := range []any{"1500", int32(1500), int64(1500)} {
		testReleased(t, delay)
	}
}

func testReleased(t *testing.T, delay any) {
	props := amqp.Properties{Flags: amqp.FlagHeaders, Headers: amqp.Table{{Key: "a", Value: "b"}, {Key: "x-delay", Value: delay}}}
	rec, err := Build(nil, "x", "k", props.AppendTo(nil), []byte("body"), 4096).Released()
	if err != nil {
		t.Fatal(err)
	}
	p, err := rec.Properties()
	if err != nil {
		t.Fatal(err)
	}
	if v, _ := p.Headers.Get("x-delay"); v != int32(-1500) {
		t.Errorf("x-delay is %v (%T), want -1500", v, v)
	}
	if string(rec.AppendBody(nil)) != "body" {
		t.Error("the body has changed")
	}
	view, err := amqp.ScanProps(rec.Props())
	if err != nil {
		t.Fatal(err)
	}
	headers, _ := view.Headers()
	if millis, err := Delay(headers, nil); millis != 0 || err != nil {
		t.Errorf("it would wait for another %d ms (%v)", millis, err)
	}
}

func TestDelayIsBounded(t *testing.T) {
	for _, v := range []any{int64(maxTTLMillis + 1), 1e300, "999999999999999999"} {
		props := amqp.Properties{Flags: amqp.FlagHeaders, Headers: amqp.Table{{Key: "x-delay", Value: v}}}
		view, err := amqp.ScanProps(props.AppendTo(nil))
		if err != nil {
			t.Fatal(err)
		}
		headers, _ := view.Headers()
		if _, err := Delay(headers, nil); err == nil || err.Code != amqp.PreconditionFailed {
			t.Errorf("%v ms: %v", v, err)
		}
	}
}
