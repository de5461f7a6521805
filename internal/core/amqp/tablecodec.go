package amqp

import (
	"encoding/binary"
	"errors"
	"math"
)

const (
	// MaxTableDepth limits how deep tables and arrays may be nested. The outermost table
	// counts as 1. RabbitMQ has no such limit; here it limits the size of the stack.
	MaxTableDepth = 64
	// MaxTableValues limits the number of values in one table, including nested ones. This
	// limits the memory for a table of one-byte values.
	MaxTableValues = 1 << 16
)

// Errors in field tables.
var (
	ErrTableBounds = errors.New("field table: a length is larger than what follows")
	ErrTableType   = errors.New("field table: unknown type of value")
	ErrTableDepth  = errors.New("field table: nested too deep")
	ErrTableValues = errors.New("field table: too many values")
	ErrTableFloat  = errors.New("field table: a float that is not a finite number")
)

// fixedBytes returns the size of a value with this tag, if all such values have the same
// size.
func fixedBytes(tag byte) (n int, ok bool) {
	switch tag {
	case 'V':
		return 0, true
	case 't', 'b', 'B':
		return 1, true
	case 's', 'u':
		return 2, true
	case 'I', 'i', 'f':
		return 4, true
	case 'D':
		return 5, true
	case 'l', 'L', 'd', 'T':
		return 8, true
	}
	return 0, false
}

// finite returns false for a float that is infinite or not a number, which means that all
// bits of its exponent are set. Erlang has no such values, so RabbitMQ refuses them and no
// consumer expects them.
func finite(tag byte, v []byte) bool {
	switch tag {
	case 'f':
		return binary.BigEndian.Uint32(v)&0x7F800000 != 0x7F800000
	case 'd':
		return binary.BigEndian.Uint64(v)&0x7FF00000_00000000 != 0x7FF00000_00000000
	}
	return true
}

// scanTable checks the entries of a table body (no u32 length) at nesting
// level depth. left counts down the values still allowed.
func scanTable(b []byte, depth int, left *int) error {
	for len(b) > 0 {
		n := 1 + int(b[0])
		if n >= len(b) { // the tag must follow the key
			return ErrTableBounds
		}
		used, err := scanValue(b[n:], depth, left)
		if err != nil {
			return err
		}
		b = b[n+used:]
	}
	return nil
}

// scanValue checks the tag and value at the start of b, which is not empty,
// and returns the bytes they take.
func scanValue(b []byte, depth int, left *int) (int, error) {
	if *left--; *left < 0 {
		return 0, ErrTableValues
	}
	if n, ok := fixedBytes(b[0]); ok {
		if 1+n > len(b) {
			return 0, ErrTableBounds
		}
		if !finite(b[0], b[1:1+n]) {
			return 0, ErrTableFloat
		}
		return 1 + n, nil
	}
	switch b[0] {
	case 'S', 'x', 'F', 'A':
	default:
		return 0, ErrTableType
	}
	if len(b) < 5 {
		return 0, ErrTableBounds
	}
	size := binary.BigEndian.Uint32(b[1:])
	if uint64(size) > uint64(len(b)-5) {
		return 0, ErrTableBounds
	}
	end := 5 + int(size)
	if b[0] == 'S' || b[0] == 'x' {
		return end, nil
	}
	if depth >= MaxTableDepth {
		return 0, ErrTableDepth
	}
	if b[0] == 'F' {
		return end, scanTable(b[5:end], depth+1, left)
	}
	for body := b[5:end]; len(body) > 0; {
		used, err := scanValue(body, depth+1, left)
		if err != nil {
			return 0, err
		}
		body = body[used:]
	}
	return end, nil
}

// checkTable validates the field table at the start of b, u32 length included,
// and returns the bytes it takes. It allocates nothing.
func checkTable(b []byte) (n int, err error) {
	if len(b) < 4 {
		return 0, ErrTableBounds
	}
	size := binary.BigEndian.Uint32(b)
	if uint64(size) > uint64(len(b)-4) {
		return 0, ErrTableBounds
	}
	left := MaxTableValues
	if err := scanTable(b[4:4+int(size)], 1, &left); err != nil {
		return 0, err
	}
	return 4 + int(size), nil
}

// ParseTable decodes the field table at the start of b, including its u32 length, and
// returns the number of bytes that it takes. The result does not alias b. An empty table is
// nil. The whole table is validated before anything is allocated. The error is one of the
// values ErrTable….
func ParseTable(b []byte) (t Table, n int, err error) {
	n, err = checkTable(b)
	if err != nil {
		return nil, 0, err
	}
	return decodeTable(b[4:n]), n, nil
}

// ParseTableBody is like ParseTable, but for entries without the u32 length, as in
// PropsView.Headers and the AMQPLAIN response.
func ParseTableBody(b []byte) (Table, error) {
	left := MaxTableValues
	if err := scanTable(b, 1, &left); err != nil {
		return nil, err
	}
	return decodeTable(b), nil
}

// decodeTable decodes a table body that scanTable has accepted.
func decodeTable(b []byte) Table {
	var t Table
	for r := (Reader{b: b}); len(r.b) > 0; {
		key := r.Shortstr()
		v := r.value()
		t = append(t, Field{key, v})
	}
	return t
}

// value reads a tag and its value. The bytes have been validated, so there are no unknown
// tags, and the nesting is limited.
func (r *Reader) value() any {
	switch r.Octet() {
	case 't':
		return r.Octet() != 0
	case 'b':
		return int8(r.Octet())
	case 'B':
		return r.Octet()
	case 's':
		return int16(r.Short())
	case 'u':
		return r.Short()
	case 'I':
		return int32(r.Long())
	case 'i':
		return r.Long()
	case 'l', 'L':
		return int64(r.Longlong())
	case 'f':
		return math.Float32frombits(r.Long())
	case 'd':
		return math.Float64frombits(r.Longlong())
	case 'D':
		scale := r.Octet()
		return Decimal{Scale: scale, Value: int32(r.Long())}
	case 'S':
		return r.Longstr()
	case 'x':
		return append([]byte{}, r.LongBytes()...)
	case 'T':
		return Timestamp(r.Longlong())
	case 'F':
		return decodeTable(r.LongBytes())
	case 'A':
		var a Array
		for body := (Reader{b: r.LongBytes()}); len(body.b) > 0; {
			a = append(a, body.value())
		}
		return a
	}
	return nil // 'V'
}

// AppendTable appends t as a field table with its u32 length. It truncates keys at 255
// bytes and writes int as int64. Values that no reader would accept are written as void:
// values of a Go type that Table does not list, tables and arrays nested deeper than
// MaxTableDepth, and floats that are not finite.
func AppendTable(dst []byte, t Table) []byte { return appendTableAt(dst, t, 1) }

// AppendValue appends the tag and the value of one field, as AppendTable does.
func AppendValue(dst []byte, v any) []byte { return appendValue(dst, v, 1) }

func appendTableAt(dst []byte, t Table, depth int) []byte {
	start := len(dst)
	dst = append(dst, 0, 0, 0, 0)
	for i := range t {
		dst = AppendShortstr(dst, t[i].Key)
		dst = appendValue(dst, t[i].Value, depth)
	}
	binary.BigEndian.PutUint32(dst[start:], uint32(len(dst)-start-4))
	return dst
}

func appendValue(dst []byte, v any, depth int) []byte {
	switch v := v.(type) {
	case bool:
		if v {
			return append(dst, 't', 1)
		}
		return append(dst, 't', 0)
	case int8:
		return append(dst, 'b', byte(v))
	case uint8:
		return append(dst, 'B', v)
	case int16:
		return binary.BigEndian.AppendUint16(append(dst, 's'), uint16(v))
	case uint16:
		return binary.BigEndian.AppendUint16(append(dst, 'u'), v)
	case int32:
		return binary.BigEndian.AppendUint32(append(dst, 'I'), uint32(v))
	case uint32:
		return binary.BigEndian.AppendUint32(append(dst, 'i'), v)
	case int64:
		return binary.BigEndian.AppendUint64(append(dst, 'l'), uint64(v))
	case int:
		return binary.BigEndian.AppendUint64(append(dst, 'l'), uint64(v))
	case float32:
		if v-v == 0 { // neither infinite nor NaN
			return binary.BigEndian.AppendUint32(append(dst, 'f'), math.Float32bits(v))
		}
	case float64:
		if v-v == 0 {
			return binary.BigEndian.AppendUint64(append(dst, 'd'), math.Float64bits(v))
		}
	case Decimal:
		return binary.BigEndian.AppendUint32(append(dst, 'D', v.Scale), uint32(v.Value))
	case string:
		return AppendLongstr(append(dst, 'S'), v)
	case []byte:
		return append(binary.BigEndian.AppendUint32(append(dst, 'x'), uint32(len(v))), v...)
	case Timestamp:
		return binary.BigEndian.AppendUint64(append(dst, 'T'), uint64(v))
	case Table:
		if depth < MaxTableDepth {
			return appendTableAt(append(dst, 'F'), v, depth+1)
		}
	case Array:
		if depth < MaxTableDepth {
			return appendArray(append(dst, 'A'), v, depth+1)
		}
	}
	return append(dst, 'V')
}

func appendArray(dst []byte, a Array, depth int) []byte {
	start := len(dst)
	dst = append(dst, 0, 0, 0, 0)
	for _, v := range a {
		dst = appendValue(dst, v, depth)
	}
	binary.BigEndian.PutUint32(dst[start:], uint32(len(dst)-start-4))
	return dst
}

// TableLookup finds the first entry under key in a table body (without the u32 length) and
// decodes its value. It skips the other entries without decoding them. ok is false if there
// is no such entry, or if the entries before it are malformed.
func TableLookup(raw []byte, key string) (value any, ok bool) {
	v := TableField(raw, key)
	if v == nil {
		return nil, false
	}
	r := Reader{b: v}
	return r.value(), true
}

// TableField is TableLookup for a value in wire form: its tag, and what follows. The result is
// a part of raw, nil if there is no such entry.
func TableField(raw []byte, key string) []byte {
	left := MaxTableValues
	for len(raw) > 0 {
		n := 1 + int(raw[0])
		if n >= len(raw) {
			return nil
		}
		used, err := scanValue(raw[n:], 1, &left)
		if err != nil {
			return nil
		}
		if string(raw[1:n]) == key {
			return raw[n : n+used]
		}
		raw = raw[n+used:]
	}
	return nil
}
