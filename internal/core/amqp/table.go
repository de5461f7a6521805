package amqp

// Table is a field table in wire order. It keeps the order of its fields and duplicate
// keys. Get returns the first match.
//
// A value's Go type determines its wire tag. So a table survives a round trip byte for
// byte, and error texts can name the type:
//
//	bool       't'   int8    'b'   uint8   'B'   int16  's'   uint16 'u'
//	int32      'I'   uint32  'i'   int64   'l'   float32 'f'  float64 'd'
//	Decimal    'D'   string  'S'   []byte  'x'   Array  'A'
//	Timestamp  'T'   Table   'F'   nil     'V'
//
// 'L' (signed 64-bit in some clients) is read as int64 and written as 'l',
// as RabbitMQ does.
type Table []Field

// Field is one entry of a Table. Key is at most 255 bytes (specification 4.2.5.5).
type Field struct {
	Key   string
	Value any
}

// Array is a field array ('A').
type Array []any

// Timestamp is POSIX seconds ('T', specification 4.2.5.4).
type Timestamp uint64

// Decimal is Value divided by 10 to the power of Scale ('D').
type Decimal struct {
	Scale uint8
	Value int32
}

// MemoryBytes returns approximately how much memory the table takes, so that this can be
// limited.
func (t Table) MemoryBytes() int64 {
	n := int64(24)
	for i := range t {
		n += 40 + int64(len(t[i].Key)) + valueBytes(t[i].Value)
	}
	return n
}

func valueBytes(v any) int64 {
	switch v := v.(type) {
	case string:
		return 16 + int64(len(v))
	case []byte:
		return 24 + int64(len(v))
	case Table:
		return v.MemoryBytes()
	case Array:
		n := int64(24)
		for _, x := range v {
			n += 16 + valueBytes(x)
		}
		return n
	}
	return 8
}

// Get returns the first value stored under key.
func (t Table) Get(key string) (any, bool) {
	for i := range t {
		if t[i].Key == key {
			return t[i].Value, true
		}
	}
	return nil, false
}

// Lookup returns the first value stored under key, if it is a T.
func Lookup[T any](t Table, key string) (T, bool) {
	v, _ := t.Get(key)
	typed, ok := v.(T)
	return typed, ok
}

// Text returns the string under key, or "" if there is none.
func (t Table) Text(key string) string {
	s, _ := Lookup[string](t, key)
	return s
}

// Texts returns the strings in the array under key, and leaves out its other values.
func (t Table) Texts(key string) (list []string) {
	a, _ := Lookup[Array](t, key)
	for _, v := range a {
		if s, ok := v.(string); ok {
			list = append(list, s)
		}
	}
	return list
}

// TextArray returns an array of strings.
func TextArray(list []string) Array {
	a := make(Array, len(list))
	for i, s := range list {
		a[i] = s
	}
	return a
}

// Set returns t with key set to v. If the key exists, its value is replaced in place.
// Otherwise the field is appended.
func (t Table) Set(key string, v any) Table {
	for i := range t {
		if t[i].Key == key {
			t[i].Value = v
			return t
		}
	}
	return append(t, Field{key, v})
}

// Delete returns t without the entries under key. The others keep their order.
func (t Table) Delete(key string) Table {
	out := t[:0]
	for _, f := range t {
		if f.Key != key {
			out = append(out, f)
		}
	}
	return out
}
