package definitions

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/warrenmq/warren/internal/core/amqp"
)

// File is a parsed definitions file: lists of objects for Import.
type File struct {
	// VHost is the virtual host of a file that describes a single one, if the file names
	// it.
	VHost string

	sections map[string][]amqp.Table
}

// The sections of a file, in the order of the import. A section comes after those that it
// depends on.
const (
	users             = "users"
	vhosts            = "vhosts"
	permissions       = "permissions"
	exchanges         = "exchanges"
	topicPermissions  = "topic_permissions"
	globalParameters  = "global_parameters"
	policies          = "policies"
	parameters        = "parameters"
	queues            = "queues"
	bindings          = "bindings"
	maxArgumentsDepth = amqp.MaxTableDepth / 2 // leaves room for the tables that contain them
)

func sectionNames() []string {
	return []string{users, vhosts, permissions, exchanges, topicPermissions, globalParameters, policies, parameters, queues, bindings}
}

// ErrNotJSON is the error for a document that is not a JSON object.
var ErrNotJSON = errors.New("the definitions are not a JSON object")

// Parse reads a file. Like RabbitMQ, it ignores members that it does not know. An empty
// file has no definitions. The error wraps ErrNotJSON, or names the part that has the
// wrong form.
func Parse(raw []byte) (*File, error) {
	f := &File{sections: make(map[string][]amqp.Table)}
	raw = bytes.TrimSpace(bytes.TrimPrefix(raw, []byte("\ufeff"))) // a byte order mark, which some editors on Windows write
	if len(raw) == 0 {
		return f, nil
	}
	if !utf8.Valid(raw) { // the decoder would replace such bytes, in names and passwords too
		return nil, fmt.Errorf("%w: the text is not UTF-8", ErrNotJSON)
	}
	d := json.NewDecoder(bytes.NewReader(raw))
	d.UseNumber()
	var document map[string]any
	if err := d.Decode(&document); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrNotJSON, place(raw, err))
	}
	if document == nil { // null
		return nil, ErrNotJSON
	}
	if _, err := d.Token(); !errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("%w: something follows it", ErrNotJSON)
	}
	f.VHost, _ = document["original_vhost_name"].(string)
	for _, name := range sectionNames() {
		list, err := objects(document[name])
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		f.sections[name] = list
	}
	return f, nil
}

// ParseFile is Parse for a file on disk. An empty one is an error, because that is what a failed
// export or template leaves behind.
func ParseFile(raw []byte) (*File, error) {
	if len(bytes.TrimSpace(bytes.TrimPrefix(raw, []byte("\ufeff")))) == 0 {
		return nil, fmt.Errorf("%w: the file is empty; one without definitions holds {}", ErrNotJSON)
	}
	return Parse(raw)
}

// Append adds the objects of another file after those of f.
func (f *File) Append(other *File) {
	for name, list := range other.sections {
		f.sections[name] = append(f.sections[name], list...)
	}
}

// place adds the line number to an error of the JSON decoder that has only an offset.
func place(raw []byte, err error) error {
	var syntax *json.SyntaxError
	if !errors.As(err, &syntax) {
		return err
	}
	before := raw[:min(int(syntax.Offset), len(raw))]
	return fmt.Errorf("line %d: %w", 1+bytes.Count(before, []byte("\n")), err)
}

// objects reads a section: a list of objects, or nothing.
func objects(section any) ([]amqp.Table, error) {
	if section == nil {
		return nil, nil
	}
	list, ok := section.([]any)
	if !ok {
		return nil, errors.New("it has to be a list")
	}
	all := make([]amqp.Table, len(list))
	for i, x := range list {
		object, ok := x.(map[string]any)
		if !ok {
			return nil, fmt.Errorf("number %d is not an object", i+1)
		}
		t, err := tableOf(object, 1)
		if err != nil {
			return nil, fmt.Errorf("number %d: %w", i+1, err)
		}
		all[i] = t
	}
	return all, nil
}

// tableOf converts a JSON object to a table. JSON objects have no order, so the keys are
// sorted.
func tableOf(object map[string]any, depth int) (amqp.Table, error) {
	if depth > maxArgumentsDepth {
		return nil, fmt.Errorf("it is nested deeper than %d", maxArgumentsDepth)
	}
	t := make(amqp.Table, 0, len(object))
	for _, key := range slices.Sorted(maps.Keys(object)) {
		if len(key) > math.MaxUint8 {
			return nil, fmt.Errorf("the key '%.20s...' has %d bytes, at most 255 are allowed", key, len(key))
		}
		v, err := valueOf(object[key], depth)
		if err != nil {
			return nil, err
		}
		t = append(t, amqp.Field{Key: key, Value: v})
	}
	return t, nil
}

// Value converts a JSON value, whose numbers are json.Number, to a field value.
func Value(v any) (any, error) { return valueOf(v, 1) }

func valueOf(v any, depth int) (any, error) {
	switch v := v.(type) {
	case json.Number:
		if n, err := strconv.ParseInt(string(v), 10, 64); err == nil {
			return n, nil
		}
		f, err := v.Float64()
		if err != nil {
			return nil, fmt.Errorf("the number %.30s is too large", v)
		}
		return f, nil
	case map[string]any:
		return tableOf(v, depth+1)
	case []any:
		if depth >= maxArgumentsDepth {
			return nil, fmt.Errorf("it is nested deeper than %d", maxArgumentsDepth)
		}
		a := make(amqp.Array, len(v))
		for i, x := range v {
			var err error
			if a[i], err = valueOf(x, depth+1); err != nil {
				return nil, err
			}
		}
		return a, nil
	}
	return v, nil // text, true, false or null
}

// object reads the fields of a table, and remembers the first error about a wrong type.
type object struct {
	amqp.Table
	err error
}

func (o *object) wrong(name string, v any, want string) {
	if o.err == nil {
		o.err = fmt.Errorf("its %s is a %s, want %s", name, jsonType(v), want)
	}
}

func jsonType(v any) string {
	switch v.(type) {
	case nil:
		return "null"
	case bool:
		return "boolean"
	case string:
		return "text"
	case int64, float64:
		return "number"
	case amqp.Array:
		return "list"
	}
	return "object"
}

func (o *object) text(name string) string {
	switch v, _ := o.Get(name); v := v.(type) {
	case string:
		return v
	case nil:
	default:
		o.wrong(name, v, "text")
	}
	return ""
}

// flag reads true or false, with or without quotes.
func (o *object) flag(name string, missing bool) bool {
	switch v, _ := o.Get(name); v := v.(type) {
	case bool:
		return v
	case nil:
		return missing
	default:
		if s, ok := v.(string); ok && (s == "true" || s == "false") {
			return s == "true"
		}
		o.wrong(name, v, "true or false")
	}
	return false
}

func (o *object) number(name string) int64 {
	switch v, _ := o.Get(name); v := v.(type) {
	case int64:
		return v
	case nil:
	default:
		o.wrong(name, v, "a whole number")
	}
	return 0
}

// fields reads an object. Some exporters write an empty object as an empty list, and
// RabbitMQ 3.x writes some objects as a list of pairs.
func (o *object) fields(name string) amqp.Table {
	v, _ := o.Get(name)
	t, ok := fieldsOf(v)
	if !ok {
		o.wrong(name, v, "an object")
	}
	return t
}

func fieldsOf(v any) (t amqp.Table, ok bool) {
	switch v := v.(type) {
	case amqp.Table:
		return v, true
	case nil:
		return nil, true
	case amqp.Array:
		for _, x := range v {
			pair, _ := x.(amqp.Array)
			if len(pair) != 2 {
				return nil, false
			}
			key, isText := pair[0].(string)
			if !isText || len(key) > math.MaxUint8 {
				return nil, false
			}
			t = t.Set(key, pair[1])
		}
		return t, true
	}
	return nil, false
}

// texts reads a list. Older versions write it as one text with commas.
func (o *object) texts(name string) (list []string) {
	switch v, _ := o.Get(name); v := v.(type) {
	case string:
		for s := range strings.SplitSeq(v, ",") {
			if s = strings.TrimSpace(s); s != "" {
				list = append(list, s)
			}
		}
	case amqp.Array:
		for _, x := range v {
			s, ok := x.(string)
			if !ok {
				o.wrong(name, v, "a list of texts")
				return nil
			}
			list = append(list, s)
		}
	case nil:
	default:
		o.wrong(name, v, "a list of texts")
	}
	return list
}
