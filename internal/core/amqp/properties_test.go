package amqp

import (
	"encoding/hex"
	"reflect"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

func properties() *rapid.Generator[Properties] {
	return rapid.Custom(func(t *rapid.T) Properties {
		p := Properties{Flags: rapid.Uint16().Draw(t, "flags") &^ 3}
		str := func(flag uint16, dst *string) {
			if p.Flags&flag != 0 {
				*dst = shortString().Draw(t, "string")
			}
		}
		str(FlagContentType, &p.ContentType)
		str(FlagContentEncoding, &p.ContentEncoding)
		if p.Flags&FlagHeaders != 0 {
			p.Headers = table(2).Draw(t, "headers")
		}
		if p.Flags&FlagDeliveryMode != 0 {
			p.DeliveryMode = rapid.Uint8().Draw(t, "mode")
		}
		if p.Flags&FlagPriority != 0 {
			p.Priority = rapid.Uint8().Draw(t, "priority")
		}
		str(FlagCorrelationID, &p.CorrelationID)
		str(FlagReplyTo, &p.ReplyTo)
		str(FlagExpiration, &p.Expiration)
		str(FlagMessageID, &p.MessageID)
		if p.Flags&FlagTimestamp != 0 {
			p.Timestamp = Timestamp(rapid.Uint64().Draw(t, "timestamp"))
		}
		str(FlagType, &p.Type)
		str(FlagUserID, &p.UserID)
		str(FlagAppID, &p.AppID)
		str(FlagClusterID, &p.ClusterID)
		return p
	})
}

func sameProperties(a, b Properties) bool {
	headersEqual := EqualTables(a.Headers, b.Headers)
	a.Headers, b.Headers = nil, nil
	return headersEqual && reflect.DeepEqual(a, b)
}

// checkView compares what a view finds with the decoded properties.
func checkView(t interface {
	Helper()
	Fatalf(string, ...any)
}, v PropsView, p Properties) {
	t.Helper()
	str := func(name string, flag uint16, get func() ([]byte, bool), want string) {
		got, ok := get()
		if ok != (p.Flags&flag != 0) || string(got) != want {
			t.Fatalf("%s is %q %v, want %q", name, got, ok, want)
		}
	}
	str("content type", FlagContentType, v.ContentType, p.ContentType)
	str("correlation id", FlagCorrelationID, v.CorrelationID, p.CorrelationID)
	str("reply-to", FlagReplyTo, v.ReplyTo, p.ReplyTo)
	str("expiration", FlagExpiration, v.Expiration, p.Expiration)
	str("message id", FlagMessageID, v.MessageID, p.MessageID)
	str("user id", FlagUserID, v.UserID, p.UserID)
	if v.Flags() != p.Flags || v.DeliveryMode() != p.DeliveryMode {
		t.Fatalf("flags %x mode %d, want %x and %d", v.Flags(), v.DeliveryMode(), p.Flags, p.DeliveryMode)
	}
	if prio, ok := v.Priority(); ok != v.Has(FlagPriority) || prio != p.Priority {
		t.Fatalf("priority %d %v, want %d", prio, ok, p.Priority)
	}
	if ts, ok := v.Timestamp(); ok != v.Has(FlagTimestamp) || ts != p.Timestamp {
		t.Fatalf("timestamp %d %v, want %d", ts, ok, p.Timestamp)
	}
	raw, ok := v.Headers()
	headers, err := ParseTableBody(raw)
	if ok != v.Has(FlagHeaders) || err != nil || !EqualTables(headers, p.Headers) {
		t.Fatalf("headers %v %v %v, want %v", headers, ok, err, p.Headers)
	}
}

func TestPropertiesRoundTrip(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		want := properties().Draw(t, "properties")
		raw := want.AppendTo(nil)
		got, err := ParseProperties(raw)
		if err != nil || !sameProperties(want, got) {
			t.Fatalf("sent %+v, got %+v, %v", want, got, err)
		}
		v, err := ScanProps(raw)
		if err != nil {
			t.Fatal(err)
		}
		checkView(t, v, want)
		cut := rapid.IntRange(0, len(raw)-1).Draw(t, "cut")
		if _, err := ScanProps(raw[:cut]); err == nil {
			t.Fatalf("%d of %d bytes are accepted", cut, len(raw))
		}
		if _, err := ScanProps(append(raw, 0)); err != ErrPropsExtra {
			t.Fatalf("a byte too many: %v", err)
		}
	})
}

func TestHostileProperties(t *testing.T) {
	for _, c := range []struct {
		name, hex string
		want      error
	}{
		{"nothing", "", ErrPropsBounds},
		{"half the flags", "10", ErrPropsBounds},
		{"no properties", "0000", nil},
		{"extra byte", "0000 01", ErrPropsExtra},
		{"delivery mode", "1000 02", nil},
		{"no delivery mode", "1000", ErrPropsBounds},
		{"delivery mode and a byte", "1000 02 03", ErrPropsExtra},
		{"more flags to come", "0001 0000", ErrPropsFlags},
		{"more flags to come, none there", "1001 02", ErrPropsFlags},
		{"the unused flag", "1002 02", nil},
		{"content type past the end", "8000 05 61", ErrPropsBounds},
		{"content type swallows delivery mode", "9000 01 61", ErrPropsBounds},
		{"content type past the end, then headers", "a000 ff 00000000", ErrPropsBounds},
		{"timestamp cut", "0040 00000000000000", ErrPropsBounds},
		{"last string cut", "0004 01", ErrPropsBounds},
		{"all flags, no values", "fffc", ErrPropsBounds},
		{"headers cut", "2000 000000", ErrTableBounds},
	} {
		raw, err := hex.DecodeString(strings.ReplaceAll(c.hex, " ", ""))
		if err != nil {
			t.Fatal(err)
		}
		_, scanErr := ScanProps(raw)
		_, parseErr := ParseProperties(raw)
		if scanErr != c.want || parseErr != c.want {
			t.Errorf("%s: scan %v, parse %v, want %v", c.name, scanErr, parseErr, c.want)
		}
	}
}
