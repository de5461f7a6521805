package oauth2

import (
	"reflect"
	"strings"
	"testing"

	"github.com/warrenmq/warren/internal/auth/rights"
	"github.com/warrenmq/warren/internal/core/exchange"
)

func testBackend(t testing.TB) *Backend {
	b, err := New(Config{
		ResourceServer: "mq", JWKSURL: "http://localhost", ScopeClaims: []string{"roles", "realm.access"},
		ScopeAliases: map[string][]string{"staff": {"mq.tag:management", "mq.read:*/*"}},
	})
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// TestScopes: where the scopes of a token are, and which of them are for this broker.
func TestScopes(t *testing.T) {
	b := testBackend(t)
	for _, c := range []struct {
		claims map[string]any
		want   string
	}{
		{map[string]any{}, ""},
		{map[string]any{"scope": "mq.read:*/* other.write:*/* mq.read:*/*"}, "read:*/*"},
		{map[string]any{"scope": []any{"mq.b", "mq.a", 1, nil}}, "a b"},
		{map[string]any{"scope": "staff"}, "read:*/* tag:management"},
		{map[string]any{"roles": []any{"staff"}, "scope": 7}, "read:*/* tag:management"},
		{map[string]any{"roles": map[string]any{"mq": []any{"a"}, "other": "b"}}, "a"},
		{map[string]any{"realm": []any{map[string]any{"access": "mq.a"}, map[string]any{"access": []any{"mq.b"}}, "x"}}, "a b"},
		{map[string]any{"authorization": map[string]any{"permissions": []any{map[string]any{"scopes": []any{"mq.a"}}}}}, "a"},
	} {
		if got, err := b.scopes(c.claims); err != nil || strings.Join(got, " ") != c.want {
			t.Errorf("%v: got %q, %v; want %q", c.claims, got, err, c.want)
		}
	}
	if _, err := b.scopes(map[string]any{"scope": many(maxScopes + 1)}); err == nil {
		t.Error("any number of scopes is taken")
	}
}

func many(n int) (all []any) {
	for i := range n {
		all = append(all, "mq."+strings.Repeat("x", i))
	}
	return all
}

// TestAccess: what a scope allows.
func TestAccess(t *testing.T) {
	for _, c := range []struct {
		scope, vhost, name string
		want               bool
	}{
		{"read:*/*", "/", "q", true},
		{"write:*/*", "/", "q", false},
		{"read:%2F/q", "/", "q", true},
		{"read:%2F/q", "/", "qq", false},
		{"read:shop/*", "/", "q", false},
		{"read:shop/a*b*c", "shop", "abbcc", true},
		{"read:shop/a*b*c", "shop", "abb", false},
		{"read:shop/a*a", "shop", "a", false},
		{"read:*/%2A", "/", "*", true},
		{"read:*/%2A", "/", "q", false},
		{"read:*/a+b", "/", "a b", true},
		{"read:*/%zz*", "/", "%zz", false},
		{"read:{vhost}/{sub}-*", "/", "anna*-1", true},
		{"read:{vhost}/{sub}-*", "/", "annabel-1", false}, // what a claim says is no pattern
		{"read:*/{nothing}", "/", "{nothing}", false},
		{"read:*/{sub", "/", "{sub", false},
		{"read:q", "/", "q", false},
		{"read:a/b/c/d", "a", "b", false},
		{"rule:*/*", "/", "q", false},
	} {
		got := false
		if s, ok := parseScope(c.scope); ok {
			g := &grants{claims: map[string]any{"sub": "anna*"}, scopes: []scope{s}}
			a := g.In(c.vhost, nil)
			got = a != nil && a.Allows(rights.Read, exchange.Queue, c.name)
		}
		if got != c.want {
			t.Errorf("%s for %s in %s: %v, want %v", c.scope, c.name, c.vhost, got, c.want)
		}
	}
}

// TestTopicAccess: only a scope that says something about routing keys allows any, as seen on RabbitMQ 4.3.
func TestTopicAccess(t *testing.T) {
	for text, want := range map[string]bool{"write:*/x": false, "write:*/x/*": true, "write:*/x/a.*": true, "write:*/x/b": false, "read:*/x/*": false, "write:*/y/*": false} {
		s, _ := parseScope(text)
		a := (&grants{scopes: []scope{s}}).In("/", nil)
		if got := a.AllowsTopic(rights.Write, "x", "a.b"); got != want {
			t.Errorf("%s: %v", text, got)
		}
	}
}

// FuzzScope: no scope makes it fail, and a star allows at least what the text without it does.
func FuzzScope(f *testing.F) {
	f.Add("read:*/a*b", "/", "ab")
	f.Add("write:{vhost}/{sub}%2A/k", "v", "anna*")
	f.Fuzz(func(t *testing.T, text, vhost, name string) {
		s, ok := parseScope(text)
		if !ok {
			return
		}
		g := &grants{claims: map[string]any{"sub": name}, scopes: []scope{s}}
		if a := g.In(vhost, nil); a == nil || !a.Allows(s.what, exchange.Queue, name) {
			return
		}
		g.scopes[0].name += "*"
		if a := g.In(vhost, nil); a == nil || !a.Allows(s.what, exchange.Queue, name+"x") {
			t.Errorf("%q allows %q, and with a star not %q", text, name, name+"x")
		}
	})
}

func TestWords(t *testing.T) {
	if got := words(" a  b "); !reflect.DeepEqual(got, []string{"a", "b"}) {
		t.Errorf("%q", got)
	}
}
