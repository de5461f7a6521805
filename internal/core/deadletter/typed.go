package deadletter

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"unicode/utf8"

	"github.com/warrenmq/warren/internal/core/amqp"
)

// TypedTable is a field table whose JSON keeps the types: each value is an object whose only member
// is named after its type, so that reading it gives the same bytes. Integers of 64 bits and floats
// are strings, because programs that process the JSON might round numbers.
type TypedTable amqp.Table

// MarshalJSON writes the fields in the order of their names. Of several with one name, it writes the first.
func (t TypedTable) MarshalJSON() ([]byte, error) {
	object, err := tableToJSON(amqp.Table(t))
	if err != nil {
		return nil, err
	}
	return json.Marshal(object)
}

// UnmarshalJSON refuses a value that its type cannot hold.
func (t *TypedTable) UnmarshalJSON(in []byte) error {
	table, err := tableFromJSON(in, 1)
	*t = TypedTable(table)
	return err
}

func tableToJSON(t amqp.Table) (map[string]any, error) {
	object := make(map[string]any, len(t))
	for _, f := range slices.Backward(t) {
		if !utf8.ValidString(f.Key) {
			return nil, fmt.Errorf("the header name %q is not UTF-8", f.Key)
		}
		v, err := valueToJSON(f.Value)
		if err != nil {
			return nil, fmt.Errorf("header %q: %w", f.Key, err)
		}
		object[f.Key] = v
	}
	return object, nil
}

func valueToJSON(v any) (any, error) {
	one := func(kind string, value any) (any, error) { return map[string]any{kind: value}, nil }
	switch v := v.(type) {
	case nil:
		return one("void", nil)
	case bool, int8, uint8, int16, uint16, int32, uint32:
		return one(fmt.Sprintf("%T", v), v)
	case int64:
		return one("int64", strconv.FormatInt(v, 10))
	case float32:
		return one("float32", strconv.FormatUint(uint64(math.Float32bits(v)), 16))
	case float64:
		return one("float64", strconv.FormatUint(math.Float64bits(v), 16))
	case amqp.Decimal:
		return one("decimal", []int64{int64(v.Scale), int64(v.Value)})
	case string:
		return one("string", text(v))
	case []byte:
		return one("bytes", append([]byte{}, v...))
	case amqp.Timestamp:
		return one("time", int64(v))
	case amqp.Table:
		object, err := tableToJSON(v)
		return map[string]any{"table": object}, err
	case amqp.Array:
		list := make([]any, len(v))
		for i := range v {
			var err error
			if list[i], err = valueToJSON(v[i]); err != nil {
				return nil, err
			}
		}
		return one("array", list)
	}
	return nil, fmt.Errorf("a value of type %T", v)
}

// errTooDeep refuses what the encoder of tables would silently replace.
var errTooDeep = fmt.Errorf("tables and arrays are nested more than %d deep", amqp.MaxTableDepth)

func tableFromJSON(in []byte, depth int) (amqp.Table, error) {
	var object map[string]json.RawMessage
	if err := json.Unmarshal(in, &object); err != nil {
		return nil, fmt.Errorf("%.40s is not an object", in)
	}
	t := make(amqp.Table, 0, len(object))
	for _, name := range slices.Sorted(maps.Keys(object)) {
		if len(name) > math.MaxUint8 {
			return nil, fmt.Errorf("the header name %.20q… has more than %d bytes", name, math.MaxUint8)
		}
		v, err := valueFromJSON(object[name], depth)
		if err != nil {
			return nil, fmt.Errorf("header %q: %w", name, err)
		}
		t = append(t, amqp.Field{Key: name, Value: v})
	}
	return t, nil
}

// valueFromJSON reads a value of a table or an array that is depth levels deep.
func valueFromJSON(in []byte, depth int) (any, error) {
	var object map[string]json.RawMessage
	if err := json.Unmarshal(in, &object); err != nil || len(object) != 1 {
		return nil, fmt.Errorf(`%.40s is not like {"string": "text"}`, in)
	}
	kind := slices.Collect(maps.Keys(object))[0]
	v, err := typedFromJSON(kind, object[kind], depth)
	if err != nil {
		return nil, fmt.Errorf("%.40s: %w", strconv.Quote(kind), err)
	}
	return v, nil
}

func typedFromJSON(kind string, in []byte, depth int) (any, error) {
	switch kind {
	case "void":
		return nil, nil
	case "bool":
		return decode[bool](in)
	case "int8":
		return decode[int8](in)
	case "uint8":
		return decode[uint8](in)
	case "int16":
		return decode[int16](in)
	case "uint16":
		return decode[uint16](in)
	case "int32":
		return decode[int32](in)
	case "uint32":
		return decode[uint32](in)
	case "int64", "float32", "float64":
		return numberFromJSON(kind, in)
	case "bytes":
		return decode[[]byte](in)
	case "string":
		s, err := decode[text](in)
		return string(s), err
	case "time":
		n, err := decode[int64](in)
		return amqp.Timestamp(n), err
	case "decimal":
		n, err := decode[[]int32](in)
		if err != nil || len(n) != 2 || n[0] < 0 || n[0] > math.MaxUint8 {
			return nil, errNoSuchValue(in)
		}
		return amqp.Decimal{Scale: uint8(n[0]), Value: n[1]}, nil
	case "table", "array":
		return nestedFromJSON(kind, in, depth+1)
	}
	return nil, errors.New("unknown type; known are void, bool, int8 to int64, uint8 to uint32, float32, float64, decimal, string, bytes, time, table and array")
}

// numberFromJSON reads the numbers that are written as strings.
func numberFromJSON(kind string, in []byte) (any, error) {
	s, err := decode[string](in)
	if err != nil {
		return nil, err
	}
	switch kind {
	case "float32":
		bits, err := strconv.ParseUint(s, 16, 32)
		return math.Float32frombits(uint32(bits)), err
	case "float64":
		bits, err := strconv.ParseUint(s, 16, 64)
		return math.Float64frombits(bits), err
	}
	return strconv.ParseInt(s, 10, 64)
}

func nestedFromJSON(kind string, in []byte, depth int) (any, error) {
	if depth > amqp.MaxTableDepth {
		return nil, errTooDeep
	}
	if kind == "table" {
		return tableFromJSON(in, depth)
	}
	raw, err := decode[[]json.RawMessage](in)
	if err != nil {
		return nil, err
	}
	list := make(amqp.Array, len(raw))
	for i := range raw {
		if list[i], err = valueFromJSON(raw[i], depth); err != nil {
			return nil, err
		}
	}
	return list, nil
}

// decode reads a T. It refuses null, which package json would take for the zero value.
func decode[T any](in []byte) (v T, err error) {
	if json.Unmarshal(in, &v) != nil || bytes.Equal(in, []byte("null")) {
		return v, errNoSuchValue(in)
	}
	return v, nil
}

func errNoSuchValue(in []byte) error {
	return fmt.Errorf("%s is no such value", bytes.ToValidUTF8(in[:min(len(in), 40)], nil))
}

// text is a string that keeps its bytes. If they are not UTF-8, it is written as {"base64": "…"}.
type text string

type binaryText struct {
	Base64 []byte `json:"base64"`
}

func (t text) MarshalJSON() ([]byte, error) {
	if utf8.ValidString(string(t)) {
		return json.Marshal(string(t))
	}
	return json.Marshal(binaryText{[]byte(t)})
}

func (t *text) UnmarshalJSON(in []byte) error {
	if len(in) == 0 || in[0] != '{' {
		return json.Unmarshal(in, (*string)(t))
	}
	var coded binaryText
	if json.Unmarshal(in, &coded) != nil || coded.Base64 == nil {
		return errNoSuchValue(in)
	}
	*t = text(coded.Base64)
	return nil
}
