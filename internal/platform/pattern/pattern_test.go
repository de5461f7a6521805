package pattern

import (
	"strings"
	"testing"
)

func TestMatches(t *testing.T) {
	for _, c := range []struct {
		pattern, name string
		want          bool
	}{
		{"", "anything", true}, // callers that want "nothing" for it say so themselves
		{"orders", "my.orders.eu", true},
		{"^orders$", "my.orders", false},
		{`^(?!amq\.).*`, "amq.gen-x", false}, // the classic policy pattern, which Go's engine refuses
		{`^(?!amq\.).*`, "orders", true},
		{`(?<=eu-)orders`, "eu-orders", true},
		{`^(a+)+$(?!x)`, strings.Repeat("a", 60) + "!", false}, // exponential without a bound
	} {
		p, err := Compile(c.pattern)
		if err != nil {
			t.Fatalf("%q: %v", c.pattern, err)
		}
		if got := p.Matches(c.name); got != c.want {
			t.Errorf("%q in %q: %t, want %t", c.pattern, c.name, got, c.want)
		}
	}
}

func TestCompileErrors(t *testing.T) {
	for _, wrong := range []string{"(", "[a", "*", strings.Repeat("a", 1025)} {
		if _, err := Compile(wrong); err == nil {
			t.Errorf("%.20q was accepted", wrong)
		}
	}
	if (Pattern{}).Matches("") {
		t.Error("the zero value matches")
	}
}

func FuzzCompile(f *testing.F) {
	f.Add(`^(?!amq\.).*`, "orders")
	f.Add(`(a+)+$`, "aaaa")
	f.Fuzz(func(t *testing.T, pattern, name string) {
		if p, err := Compile(pattern); err == nil {
			p.Matches(name[:min(len(name), 255)])
		}
	})
}
