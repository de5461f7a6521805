package settings

import (
	"strings"

	"github.com/warrenmq/warren/internal/mgmt/httpapi"
)

// text reads a text that is required.
func text(options map[string]any, name string) (string, error) {
	if s, ok := options[name].(string); ok {
		return s, nil
	}
	return "", httpapi.BadRequest(name + " has to be a string")
}

// tags reads a list of tags, or a text in which commas separate them. Spaces around a tag
// are removed.
func tags(v any) (list []string, err error) {
	switch v := v.(type) {
	case nil:
		return nil, nil
	case string:
		for s := range strings.SplitSeq(v, ",") {
			if s = strings.TrimSpace(s); s != "" {
				list = append(list, s)
			}
		}
		return list, nil
	case []any:
		for _, x := range v {
			s, ok := x.(string)
			if !ok {
				return nil, httpapi.BadRequest("tags has to be a list of strings, or a string with commas between them")
			}
			list = append(list, strings.TrimSpace(s))
		}
		return list, nil
	}
	return nil, httpapi.BadRequest("tags has to be a list of strings, or a string with commas between them")
}

// optionalText reads a text that may be missing or null.
func optionalText(options map[string]any, name string) (string, error) {
	if options[name] == nil {
		return "", nil
	}
	return text(options, name)
}
