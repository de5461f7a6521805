package httpapi

import (
	"encoding/base64"
	"encoding/json"
	"maps"
	"math"
	"slices"
	"strconv"
	"unicode/utf8"

	"github.com/warrenmq/warren/internal/core/amqp"
)

// Object is a JSON object whose members keep their order.
type Object []Member

// Member is one member of an Object. It is an alias so that literals need no field names.
type Member = struct {
	Key   string
	Value any
}

// Get returns the value of a key.
func (o Object) Get(key string) (any, bool) {
	for i := range o {
		if o[i].Key == key {
			return o[i].Value, true
		}
	}
	return nil, false
}

// With returns o with one more member.
func (o Object) With(key string, value any) Object { return append(o, Member{key, value}) }

// AppendJSON appends v as JSON. It supports the types that handlers use and those of
// field tables. Anything else becomes null.
func AppendJSON(b []byte, v any) []byte {
	switch v := v.(type) {
	case bool:
		return strconv.AppendBool(b, v)
	case string:
		return appendString(b, v)
	case []byte:
		return appendString(b, string(v))
	case int:
		return strconv.AppendInt(b, int64(v), 10)
	case int64:
		return strconv.AppendInt(b, v, 10)
	case int8, uint8, int16, uint16, int32, uint32:
		n, _ := amqp.Int(v)
		return strconv.AppendInt(b, n, 10)
	case uint64:
		return strconv.AppendUint(b, v, 10)
	case float32:
		return appendFloat(b, float64(v))
	case float64:
		return appendFloat(b, v)
	case amqp.Timestamp:
		return strconv.AppendUint(b, uint64(v), 10)
	case amqp.Decimal:
		return appendFloat(b, float64(v.Value)*math.Pow10(-int(v.Scale)))
	case Object:
		b = append(b, '{')
		for i := range v {
			b = appendMember(b, i, v[i].Key, v[i].Value)
		}
		return append(b, '}')
	case amqp.Table:
		return appendTable(b, v)
	case []Object:
		return appendArray(b, v)
	case []string:
		return appendArray(b, v)
	case []any:
		return appendArray(b, v)
	case []int:
		return appendArray(b, v)
	case json.Number:
		return append(b, v...)
	case map[string]any:
		o := Object{}
		for _, key := range slices.Sorted(maps.Keys(v)) {
			o = o.With(key, v[key])
		}
		return AppendJSON(b, o)
	case amqp.Array:
		return appendArray(b, v)
	}
	return append(b, "null"...)
}

func appendMember(b []byte, i int, key string, value any) []byte {
	if i > 0 {
		b = append(b, ',')
	}
	b = append(appendString(b, key), ':')
	return AppendJSON(b, value)
}

// appendTable writes a field table as an object. If a key occurs twice, the last value is
// used, as in RabbitMQ.
func appendTable(b []byte, t amqp.Table) []byte {
	last := make(map[string]int, len(t))
	for i := range t {
		last[t[i].Key] = i
	}
	b = append(b, '{')
	n := 0
	for i := range t {
		if last[t[i].Key] == i {
			b = appendMember(b, n, t[i].Key, t[i].Value)
			n++
		}
	}
	return append(b, '}')
}

func appendArray[T any](b []byte, list []T) []byte {
	b = append(b, '[')
	for i, v := range list {
		if i > 0 {
			b = append(b, ',')
		}
		b = AppendJSON(b, v)
	}
	return append(b, ']')
}

// appendFloat always writes a decimal point, as RabbitMQ does.
func appendFloat(b []byte, f float64) []byte {
	if math.IsNaN(f) || math.IsInf(f, 0) {
		return append(b, "null"...)
	}
	if f == math.Trunc(f) && math.Abs(f) < 1e15 {
		return strconv.AppendFloat(b, f, 'f', 1, 64)
	}
	return strconv.AppendFloat(b, f, 'g', -1, 64)
}

// notText is the prefix that RabbitMQ gives to base64 texts.
const notText = "Not UTF-8, base64 is: "

// appendString writes a string that is not valid UTF-8 in base64. AMQP names and values
// may be any bytes, but a JSON text may not.
func appendString(b []byte, s string) []byte {
	plain := true
	for i := 0; i < len(s); i++ {
		if c := s[i]; c < ' ' || c >= utf8.RuneSelf || c == '"' || c == '\\' {
			plain = false
			break
		}
	}
	if plain {
		return append(append(append(b, '"'), s...), '"')
	}
	if !utf8.ValidString(s) {
		s = notText + base64.StdEncoding.EncodeToString([]byte(s))
	}
	quoted, err := json.Marshal(s)
	if err != nil {
		return append(b, `""`...) // a string cannot fail otherwise
	}
	return append(b, quoted...)
}

// Table returns a field table as a JSON object. A nil table is an empty object.
func Table(t amqp.Table) any {
	if t == nil {
		return Object{}
	}
	return t
}
