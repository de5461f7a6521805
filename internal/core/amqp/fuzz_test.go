package amqp

import (
	"testing"
)

// seedTable has every type of value.
var seedTable = Table{
	{"t", true}, {"b", int8(-1)}, {"B", uint8(255)}, {"s", int16(-2)}, {"u", uint16(3)},
	{"I", int32(-4)}, {"i", uint32(5)}, {"l", int64(-6)}, {"f", float32(1.5)}, {"d", 2.5},
	{"D", Decimal{2, 314}}, {"S", "text"}, {"x", []byte{0, 1}}, {"T", Timestamp(1700000000)},
	{"A", Array{"a", Array{}, Table{{"k", nil}}}}, {"F", Table{{"in", Table{}}}}, {"V", nil},
}

// seedProperties has every property.
var seedProperties = Properties{
	Flags: flagsKnown, ContentType: "text/plain", ContentEncoding: "gzip", Headers: seedTable,
	DeliveryMode: 2, Priority: 5, CorrelationID: "c", ReplyTo: "amq.rabbitmq.reply-to",
	Expiration: "60000", MessageID: "m-1", Timestamp: 1700000000, Type: "t", UserID: "guest",
	AppID: "app", ClusterID: "",
}

func FuzzTable(f *testing.F) {
	f.Add(AppendTable(nil, seedTable))
	f.Add(AppendTable(nil, Table{{"x-death", Array{Table{{"count", int64(1)}, {"reason", "expired"}}}}}))
	f.Add([]byte{0, 0, 0, 7, 0, 'A', 0, 0, 0, 1, 'I'})
	f.Add([]byte{0, 0, 0, 10, 1, 'k', 'L', 0, 0, 0, 0, 0, 0, 0})
	f.Fuzz(func(t *testing.T, b []byte) {
		tab, n, err := ParseTable(b)
		if err != nil {
			if tab != nil || n != 0 {
				t.Fatalf("%v, %d with %v", tab, n, err)
			}
			return
		}
		out := AppendTable(nil, tab)
		again, m, err := ParseTable(out)
		if err != nil || m != len(out) || !EqualTables(tab, again) {
			t.Fatalf("%#v comes back as %#v, %v", tab, again, err)
		}
		if m != n { // every type is written in the size it was read
			t.Fatalf("%d bytes are written as %d", n, m)
		}
		for _, field := range tab {
			want, _ := tab.Get(field.Key)
			if v, ok := TableLookup(b[4:n], field.Key); !ok || !EqualValues(v, want) {
				t.Fatalf("lookup of %q gives %#v, want %#v", field.Key, v, want)
			}
		}
	})
}

func FuzzProperties(f *testing.F) {
	f.Add(seedProperties.AppendTo(nil))
	for _, flags := range []uint16{0, FlagDeliveryMode, FlagContentType | FlagDeliveryMode, FlagHeaders | FlagMessageID, FlagTimestamp, 1, 2} {
		p := seedProperties
		p.Flags = flags
		f.Add(p.AppendTo(nil))
	}
	f.Add([]byte{0x10, 1, 0, 0, 2})
	f.Fuzz(func(t *testing.T, b []byte) { checkProperties(t, b) })
}

// checkProperties: ScanProps accepts what ParseProperties accepts and finds
// the same; what decodes encodes and decodes to the same.
func checkProperties(t *testing.T, raw []byte) {
	t.Helper()
	v, scanErr := ScanProps(raw)
	p, err := ParseProperties(raw)
	if scanErr != err {
		t.Fatalf("%x: scan %v, parse %v", raw, scanErr, err)
	}
	if err != nil {
		return
	}
	checkView(t, v, p)
	again, err := ParseProperties(p.AppendTo(nil))
	if err != nil || !sameProperties(p, again) {
		t.Fatalf("%+v comes back as %+v, %v", p, again, err)
	}
}
