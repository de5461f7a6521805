package policy

import (
	"fmt"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/catalog"
)

// compile makes a Set of lines "NAME PATTERN APPLY-TO PRIORITY KEY", operators' with a +
// in front.
func compile(t *testing.T, lines ...string) *Set {
	t.Helper()
	c := catalog.New()
	if err := c.Put(catalog.VHost{}.Entry("/")); err != nil {
		t.Fatal(err)
	}
	for _, line := range lines {
		kind := catalog.Policies
		if rest, ok := strings.CutPrefix(line, "+"); ok {
			kind, line = catalog.OperatorPolicies, rest
		}
		var name, key string
		var p catalog.Policy
		if _, err := fmt.Sscan(line, &name, &p.Pattern, &p.ApplyTo, &p.Priority, &key); err != nil {
			t.Fatal(line, err)
		}
		p.Definition = definition(key, int64(1))
		if err := c.Put(p.Entry(kind, "/", name)); err != nil {
			t.Fatal(err)
		}
	}
	return Compile(c, "/", nil)
}

func TestWhichApplies(t *testing.T) {
	s := compile(t,
		"all . all 0 max-length",
		"orders ^orders queues 5 max-length",
		"limit ^orders queues 9 delivery-limit", // quorum queues only, because of its key
		"b eu all 7 max-length", "a eu all 7 max-length",
		"x ^x exchanges 3 alternate-exchange",
		`noamq ^(?!amq\.) classic_queues 1 max-length`,
		"+o1 orders queues 0 expires", "+o2 . all 1 max-length",
	)
	for _, c := range []struct {
		typ            Type
		name           string
		user, operator string
	}{
		{ClassicQueue, "orders", "orders", "o2"},
		{QuorumQueue, "orders", "limit", "o2"},
		{ClassicQueue, "orders.eu", "a", "o2"}, // two with the same priority: the first by name
		{ClassicQueue, "amq.gen-1", "all", "o2"},
		{ClassicQueue, "mails", "noamq", "o2"},
		{QuorumQueue, "mails", "all", "o2"},
		{Stream, "orders", "", ""}, // max-length is for none of them
		{Exchange, "orders", "all", ""},
		{Exchange, "x", "x", ""},
	} {
		got := s.To(c.typ, c.name)
		if nameOf(got.User) != c.user || nameOf(got.Operator) != c.operator {
			t.Errorf("%s %s: %q and %q, want %q and %q", c.typ, c.name, nameOf(got.User), nameOf(got.Operator), c.user, c.operator)
		}
		for _, v := range s.Explain(c.typ, c.name) { // says the same
			if applies := v.Policy == got.User || v.Policy == got.Operator; applies != (v.Reason == Applies) {
				t.Errorf("%s %s: %s %s", c.typ, c.name, v.Policy.Name, v.Text(c.typ))
			}
		}
	}
	if applied := (*Set)(nil).To(Exchange, "x"); applied != (Applied{}) {
		t.Errorf("without policies %v applies", applied)
	}
}

func nameOf(p *Policy) string {
	if p == nil {
		return ""
	}
	return p.Name
}

func TestExplain(t *testing.T) {
	s := compile(t, "best ^q queues 5 max-length", "second q queues 4 max-length", "streams . streams 3 max-age",
		"retries . all 2 delivery-limit", "other ^x all 1 max-length", "+op . queues 0 max-length")
	want := `best: applies
second: matches, but 'best' comes before it
streams: applies to streams, and this is a classic queue
retries: sets delivery-limit, which a classic queue does not support, so nothing of it applies
other: its pattern "^x" is not found in the name
op: applies
`
	var got strings.Builder
	for _, v := range s.Explain(ClassicQueue, "q") {
		fmt.Fprintf(&got, "%s: %s\n", v.Policy.Name, v.Text(ClassicQueue))
	}
	if got.String() != want {
		t.Errorf("got\n%swant\n%s", got.String(), want)
	}
}

// The values are those that RabbitMQ 4.3 shows as effective_policy_definition.
func TestEffective(t *testing.T) {
	for _, c := range []struct{ user, operator, want amqp.Table }{
		{nil, nil, nil},
		{definition("message-ttl", int64(5), "max-length", int64(9)), definition("max-length", int64(3)), definition("max-length", int64(3), "message-ttl", int64(5))},
		{definition("max-length", int64(2)), definition("max-length", int64(3)), definition("max-length", int64(2))},
		{definition("overflow", "drop-head"), definition("overflow", "reject-publish"), definition("overflow", "reject-publish")},
		{definition("delivery-limit", int64(-1)), definition("delivery-limit", int64(7)), definition("delivery-limit", int64(7))},
		{definition("target-group-size", int64(5)), definition("target-group-size", int64(3)), definition("target-group-size", int64(5))},
	} {
		if got := Effective(c.user, c.operator); !amqp.EqualTables(got, c.want) {
			t.Errorf("%v and %v: %v, want %v", c.user, c.operator, got, c.want)
		}
	}
}

// A pattern that cannot be decided in time does not hold up thousands of queues.
func TestSlowPattern(t *testing.T) {
	s := compile(t, "slow ^(a+)+$(?!x) all 1 max-length", "plain . all 0 max-length")
	name := strings.Repeat("a", 60) + "!"
	for range 1000 { // minutes, if each took its time
		if got := s.To(ClassicQueue, name); nameOf(got.User) != "plain" {
			t.Fatalf("%q applies", nameOf(got.User))
		}
	}
}

// TestSinceModel: after any changes, Since says what Set.To says.
func TestSinceModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := catalog.New()
		if err := c.Put(catalog.VHost{}.Entry("/")); err != nil {
			t.Fatal(err)
		}
		names := []string{"a", "b", "ab", "ba", "c"}
		var last *Set
		applied := map[string]Applied{}
		for range rapid.IntRange(1, 12).Draw(t, "changes") {
			for range rapid.IntRange(1, 3).Draw(t, "at once") {
				p := catalog.Policy{
					Pattern: rapid.SampledFrom([]string{"a", "^a", "b$", ".", "x"}).Draw(t, "pattern"), Priority: rapid.Int64Range(0, 3).Draw(t, "priority"),
					ApplyTo: rapid.SampledFrom([]string{"all", "queues", "quorum_queues"}).Draw(t, "apply-to"), Definition: definition("max-length", int64(1)),
				}
				kind := rapid.SampledFrom([]catalog.Kind{catalog.Policies, catalog.OperatorPolicies}).Draw(t, "kind")
				change := catalog.Change{Entry: p.Entry(kind, "/", rapid.SampledFrom([]string{"p", "q", "r", "s"}).Draw(t, "name"))}
				change.Delete = rapid.IntRange(0, 3).Draw(t, "delete") == 0
				if _, err := c.Apply(change); err != nil {
					t.Fatal(err)
				}
			}
			set := Compile(c, "/", last)
			since := set.Since(last)
			for _, name := range names {
				want := set.To(ClassicQueue, name)
				if got := since.To(ClassicQueue, name, applied[name]); got != want {
					t.Fatalf("%s: %v, want %v", name, got.Names(), want.Names())
				}
				if fresh := Compile(c, "/", nil).To(ClassicQueue, name); fresh.Names() != want.Names() {
					t.Fatalf("%s: %v with what was compiled before, %v without", name, want.Names(), fresh.Names())
				}
				applied[name] = want
			}
			last = set
		}
	})
}
