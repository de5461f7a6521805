package wire

import (
	"bytes"
	"github.com/warrenmq/warren/internal/core/amqp"
	"testing"
)

// seedTable is what some methods carry; internal/core/amqp tests tables thoroughly.
var seedTable = amqp.Table{{Key: "x-max-length", Value: int32(5)}, {Key: "a", Value: amqp.Array{"b", amqp.Table{{Key: "k", Value: nil}}}}}

func FuzzFrame(f *testing.F) {
	for _, g := range golden {
		f.Add(AppendMethodFrame(nil, 1, g.method), uint32(131072))
	}
	f.Add(AppendContent(nil, 1, &BasicPublish{RoutingKey: "q"}, &amqp.Properties{Flags: amqp.FlagDeliveryMode | amqp.FlagHeaders, DeliveryMode: 2, Headers: seedTable}, make([]byte, 5000), FrameMinSize), uint32(FrameMinSize))
	f.Add(AppendHeartbeat(nil), uint32(0))
	f.Add([]byte{2, 0, 1, 0xff, 0xff, 0xff, 0xff}, uint32(0))
	f.Add([]byte{1, 0, 0, 0, 0, 0, 0, 0xcd}, uint32(8))
	f.Fuzz(func(t *testing.T, b []byte, frameMax uint32) {
		for len(b) > 0 {
			fr, n, err := ParseFrame(b, frameMax)
			if err != nil || n == 0 {
				if n != 0 {
					t.Fatalf("used %d bytes and failed: %v", n, err)
				}
				return
			}
			if n > len(b) || n != len(fr.Payload)+FrameOverhead || frameMax != 0 && uint32(len(fr.Payload)) > frameMax {
				t.Fatalf("used %d of %d bytes for a payload of %d, limit %d", n, len(b), len(fr.Payload), frameMax)
			}
			out, start := BeginFrame(nil, fr.Type, fr.Channel)
			if out = EndFrame(append(out, fr.Payload...), start); !bytes.Equal(out, b[:n]) {
				t.Fatalf("%x is written as %x", b[:n], out)
			}
			if _, err := ScanHeader(fr.Payload); (err == nil) != (len(fr.Payload) >= headerFixedBytes) {
				t.Fatalf("a header of %d bytes: %v", len(fr.Payload), err)
			}
			checkMethod(t, fr.Payload)
			b = b[n:]
		}
	})
}

func FuzzMethod(f *testing.F) {
	for _, g := range golden {
		f.Add(g.method.AppendTo(nil))
	}
	f.Add((&ConnectionStart{0, 9, seedTable, "PLAIN AMQPLAIN", "en_US"}).AppendTo(nil))
	f.Add((&ConnectionStartOk{seedTable, "PLAIN", "\x00guest\x00guest", "en_US"}).AppendTo(nil))
	f.Add((&BasicConsume{Queue: "q", ConsumerTag: "c", Arguments: seedTable}).AppendTo(nil))
	f.Fuzz(func(t *testing.T, b []byte) { checkMethod(t, b) })
}

// checkMethod: what decodes encodes and decodes to the same, and the scanners
// agree with the decoder.
func checkMethod(t *testing.T, payload []byte) {
	t.Helper()
	m, err := DecodeMethod(payload)
	view, isPublish := ScanPublish(payload)
	tag, multiple, isAck := ScanAck(payload)
	p, wantPublish := m.(*BasicPublish)
	a, wantAck := m.(*BasicAck)
	if isPublish != wantPublish || isAck != wantAck {
		t.Fatalf("%x decodes to %T, scanned as publish %v, ack %v", payload, m, isPublish, isAck)
	}
	if err != nil {
		if _, ok := err.(*DecodeError); !ok || m != nil {
			t.Fatalf("%x: %v with %v", payload, m, err)
		}
		return
	}
	if wantPublish && (string(view.Exchange) != p.Exchange || string(view.RoutingKey) != p.RoutingKey ||
		view.Mandatory != p.Mandatory || view.Immediate != p.Immediate) {
		t.Fatalf("scan %+v, decode %+v", view, p)
	}
	if wantAck && (tag != a.DeliveryTag || multiple != a.Multiple) {
		t.Fatalf("scan %d %v, decode %+v", tag, multiple, a)
	}
	again, err := DecodeMethod(m.AppendTo(nil))
	if err != nil || !sameMethod(m, again) {
		t.Fatalf("%+v comes back as %+v, %v", m, again, err)
	}
}
