package ctl

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// erlangTerm spells a value of a field table as rabbitmqctl does: a table is [{"name",value},...]. Programs look for
// {"connection_name","..."} in it.
func erlangTerm(v any) string {
	var parts []string
	switch v := v.(type) {
	case nil:
		return "undefined"
	case string:
		return `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(v) + `"`
	case map[string]any:
		for _, name := range slices.Sorted(maps.Keys(v)) {
			parts = append(parts, "{"+erlangTerm(name)+","+erlangTerm(v[name])+"}")
		}
	case []any:
		for _, item := range v {
			parts = append(parts, erlangTerm(item))
		}
	default:
		return fmt.Sprint(v)
	}
	return "[" + strings.Join(parts, ",") + "]"
}
