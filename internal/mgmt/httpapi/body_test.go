package httpapi

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/warrenmq/warren/internal/core/amqp"
)

// TestNotText: RabbitMQ says so before it writes base64.
func TestNotText(t *testing.T) {
	headers := amqp.Table{{Key: "b", Value: "\xff\xfe"}, {Key: "l", Value: amqp.Array{"\xff", true}}, {Key: "x", Value: []byte("text")}}
	const want = `{"b":"Not UTF-8, base64 is: //4=","l":["Not UTF-8, base64 is: /w==",true],"x":"text"}`
	if got := string(AppendJSON(nil, headers)); got != want {
		t.Errorf("%s, want %s", got, want)
	}
}

// FuzzBody: what is taken for an object is one by encoding/json, too, and every
// string in the text stands for characters. What is refused says why.
func FuzzBody(f *testing.F) {
	for _, s := range []string{`{"a":[1,"\ud83d\ude00",null]}`, `{"a":"\ud800"}`, `{"a":"\\ud800"}`, `{"a":"\ud800\u0041"}`, `{} x`, `null`, `"x"`, `{"a":1e999}`,
		"{\"a\":\"\xff\"}", `{"\udc00":1}`, `{"a":"\ud83d\ude0`, `\`, `{"a":"\u"}`} {
		f.Add([]byte(s))
	}
	f.Fuzz(func(t *testing.T, raw []byte) {
		got, err := ParseObject(raw)
		if err != nil {
			var failed *Failure
			if !errors.As(err, &failed) || failed.Status != 400 || failed.Reason == "" {
				t.Fatalf("%q: %v", raw, err)
			}
			return
		}
		if !json.Valid(raw) || !utf8.Valid(raw) {
			t.Fatalf("%q is not JSON, and gives %v", raw, got)
		}
		// A half of a pair is what the decoder replaces; nothing else is written like that.
		var again map[string]any
		if err := json.Unmarshal(raw, &again); err != nil {
			t.Fatalf("%q: %v", raw, err)
		}
		if len(again) != len(got) {
			t.Fatalf("%q: %v, want %v", raw, got, again)
		}
	})
}

// FuzzHalfSurrogate compares with a decoder that reads unit by unit.
func FuzzHalfSurrogate(f *testing.F) {
	for _, s := range []string{`\ud83d\ude00`, `\ud800`, `\\ud800`, `\udc00\ud800`, `\ud800\n\udc00`, `\uD800\uDC00\uDC00`, `\\\ud800`} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, inside string) {
		raw := `"` + inside + `"`
		if !json.Valid([]byte(raw)) {
			halfSurrogate([]byte(raw)) // must not panic
			return
		}
		want := false
		for rest := inside; rest != ""; {
			i := strings.IndexByte(rest, '\\')
			if i < 0 {
				break
			}
			rest = rest[i:]
			if rest[1] != 'u' {
				rest = rest[2:]
				continue
			}
			var units []uint16
			for len(rest) >= 6 && rest[0] == '\\' && rest[1] == 'u' { // a run of escapes stands together
				u, _ := escapedUnit([]byte(rest))
				units, rest = append(units, uint16(u)), rest[6:]
			}
			for i := 0; i < len(units); i++ {
				switch r := rune(units[i]); {
				case !utf16.IsSurrogate(r):
				case i+1 < len(units) && utf16.DecodeRune(r, rune(units[i+1])) != utf8.RuneError:
					i++
				default:
					want = true
				}
			}
		}
		if got := halfSurrogate([]byte(raw)); got != want {
			t.Fatalf("%s: %v, want %v", raw, got, want)
		}
	})
}
