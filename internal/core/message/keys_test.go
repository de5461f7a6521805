package message

import (
	"slices"
	"testing"

	"github.com/warrenmq/warren/internal/core/amqp"
)

func rawHeaders(h amqp.Table) []byte { return amqp.AppendTable(nil, h)[4:] }

func TestExtraKeys(t *testing.T) {
	cases := []struct {
		name    string
		headers amqp.Table
		keys    []string
		bcc     bool
		err     string
	}{
		{"none", nil, nil, false, ""},
		{"others", amqp.Table{{Key: "cc", Value: amqp.Array{"a"}}, {Key: "X", Value: "CC"}}, nil, false, ""},
		{"CC", amqp.Table{{Key: "CC", Value: amqp.Array{"a", "b"}}}, []string{"a", "b"}, false, ""},
		{"BCC", amqp.Table{{Key: "BCC", Value: amqp.Array{"c"}}}, []string{"c"}, true, ""},
		{"both, CC first", amqp.Table{{Key: "BCC", Value: amqp.Array{"c"}}, {Key: "CC", Value: amqp.Array{"a"}}}, []string{"a", "c"}, true, ""},
		{"an empty BCC", amqp.Table{{Key: "BCC", Value: amqp.Array{}}}, nil, true, ""},
		{"what is no string is passed over", amqp.Table{{Key: "CC", Value: amqp.Array{int32(5), "a", nil, amqp.Array{"x"}, ""}}}, []string{"a", ""}, false, ""},
		{"a string", amqp.Table{{Key: "CC", Value: "a"}}, nil, false,
			`PRECONDITION_FAILED - invalid message: {unacceptable_type_in_header,"CC",longstr}`},
		{"a number", amqp.Table{{Key: "CC", Value: amqp.Array{"a"}}, {Key: "BCC", Value: int32(5)}}, nil, false,
			`PRECONDITION_FAILED - invalid message: {unacceptable_type_in_header,"BCC",signedint}`},
		{"void", amqp.Table{{Key: "CC", Value: nil}}, nil, false,
			`PRECONDITION_FAILED - invalid message: {unacceptable_type_in_header,"CC",void}`},
	}
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			keys, bcc, err := ExtraKeys([]string{"first"}, rawHeaders(c.headers))
			if c.err != "" {
				if err == nil || err.ReplyText() != c.err || err.Scope != amqp.ScopeChannel {
					t.Fatalf("got %v, want %q", err, c.err)
				}
				return
			}
			if err != nil {
				t.Fatal(err)
			}
			if want := append([]string{"first"}, c.keys...); !slices.Equal(keys, want) || bcc != c.bcc {
				t.Errorf("keys %q, BCC %t; want %q, %t", keys, bcc, want, c.bcc)
			}
		})
	}
}

func TestWithoutBCC(t *testing.T) {
	p := amqp.Properties{Flags: amqp.FlagHeaders | amqp.FlagAppID, AppID: "app", Headers: amqp.Table{
		{Key: "a", Value: int32(1)}, {Key: "BCC", Value: amqp.Array{"secret"}}, {Key: "CC", Value: amqp.Array{"b"}},
	}}
	r := Build(nil, "x", "k", props(p), []byte("body"), 0)
	got, err := r.WithoutBCC(nil)
	if err != nil {
		t.Fatal(err)
	}
	want := p
	want.Headers = amqp.Table{{Key: "a", Value: int32(1)}, {Key: "CC", Value: amqp.Array{"b"}}}
	if whole := Build(nil, "x", "k", props(want), []byte("body"), 0); !slices.Equal(got, whole) {
		t.Errorf("got  %q\nwant %q", got, whole)
	}
	// Its headers stay, empty, when BCC was the only one.
	p.Headers = amqp.Table{{Key: "BCC", Value: amqp.Array{"secret"}}}
	got, err = Build(nil, "x", "k", props(p), nil, 0).WithoutBCC(nil)
	if q, _ := got.Properties(); err != nil || q.Flags != p.Flags || len(q.Headers) != 0 {
		t.Errorf("got %+v, %v", q, err)
	}
}
