package events

import (
	"fmt"
	"strings"

	"github.com/warrenmq/warren/internal/core/amqp"
)

// ErlangTable writes a table as the plugin does: a list of Erlang terms.
func ErlangTable(t amqp.Table) amqp.Array {
	a := make(amqp.Array, len(t))
	for i, f := range t {
		a[i] = fmt.Sprintf("{<<%q>>,%s,%s}", f.Key, amqp.TypeName(f.Value), erlangTerm(f.Value))
	}
	return a
}

func erlangTerm(v any) string {
	switch v := v.(type) {
	case string:
		return fmt.Sprintf("<<%q>>", v)
	case amqp.Table:
		var parts []string
		for _, p := range ErlangTable(v) {
			parts = append(parts, p.(string))
		}
		return "[" + strings.Join(parts, ",") + "]"
	case amqp.Array:
		var parts []string
		for _, x := range v {
			parts = append(parts, fmt.Sprintf("{%s,%s}", amqp.TypeName(x), erlangTerm(x)))
		}
		return "[" + strings.Join(parts, ",") + "]"
	}
	return fmt.Sprint(v)
}

// ErlangAddress writes an IPv4 address as the plugin does.
func ErlangAddress(host string) string {
	if strings.Count(host, ".") != 3 {
		return host
	}
	return "{" + strings.ReplaceAll(host, ".", ",") + "}"
}
