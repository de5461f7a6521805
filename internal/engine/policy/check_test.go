package policy

import (
	"strings"
	"testing"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/catalog"
	"github.com/warrenmq/warren/internal/core/topology"
)

func definition(pairs ...any) (t amqp.Table) {
	for i := 0; i < len(pairs); i += 2 {
		t = append(t, amqp.Field{Key: pairs[i].(string), Value: pairs[i+1]})
	}
	return t
}

func TestCheck(t *testing.T) {
	for _, c := range []struct {
		kind       catalog.Kind
		definition amqp.Table
		want       string // "" if it is valid
	}{
		{catalog.Policies, definition("max-length", int64(5), "overflow", "reject-publish"), ""},
		{catalog.Policies, definition("alternate-exchange", "x"), ""},
		{catalog.Policies, nil, "no policy provided"},
		{catalog.Policies, definition("max-length", "5"), `<<"5">> is not a valid maximum length`},
		{catalog.Policies, definition("max-length", 5.5), `5.5 is not a valid maximum length`},
		{catalog.Policies, definition("x", int64(1)), `[{<<"x">>,1}] are not recognised policy settings`},
		{catalog.OperatorPolicies, definition("message-ttl", int64(1)), ""},
		{catalog.OperatorPolicies, definition("dead-letter-exchange", "x"), `[{<<"dead-letter-exchange">>,<<"x">>}] are not recognised policy settings`},
	} {
		err := Check(c.kind, "p", catalog.Policy{Pattern: "^a", ApplyTo: "all", Definition: c.definition})
		if c.want == "" && err != nil || c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%v: %v, want %q", c.definition, err, c.want)
		}
	}
	valid := definition("max-length", int64(1))
	if Check(catalog.Policies, "p", catalog.Policy{Pattern: "(", ApplyTo: "all", Definition: valid}) == nil {
		t.Error("a pattern that is none was accepted")
	}
	if Check(catalog.Policies, "p", catalog.Policy{Pattern: "a", ApplyTo: "everything", Definition: valid}) == nil {
		t.Error("an unknown apply-to was accepted")
	}
}

// Every policy key that a queue argument has can be set.
func TestKeysOfArguments(t *testing.T) {
	for _, a := range topology.Arguments() {
		if _, ok := keyNamed(a.Policy); !ok && a.Policy != "" {
			t.Errorf("%s sets %s, which policies cannot have", a.Policy, a.Name)
		}
	}
}
