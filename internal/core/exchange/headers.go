package exchange

import (
	"encoding/binary"
	"fmt"
	"math"
	"strings"

	"github.com/warrenmq/warren/internal/core/amqp"
)

// headers routes by the message's header table. The arguments of a binding name the headers
// that it wants. "x-match" says whether all or any of them must match. The modes
// "all-with-x" and "any-with-x" also look at keys that begin with "x-", which the plain
// modes ignore. A void value only requires that the header is present.
//
// Values match if they are equal, regardless of their width: integers and floats as
// numbers, timestamps by the second, strings and byte arrays by their bytes. Nested tables
// and arrays match only with the same types in the same order. RabbitMQ does the same,
// because it compares decoded values without their width.
type headers struct{ bindings compiled[*headerBinding] }

type headerBinding struct {
	dest   Dest
	any    bool
	wanted []wantedHeader
}

// valueClass groups wire types whose values can be compared with each other.
type valueClass uint8

const (
	classPresence valueClass = iota // a void in a binding: any value matches
	classVoid
	classBool
	classInt
	classFloat
	classTime
	classBytes
	classOther // compared by tag and raw bytes
)

type wantedHeader struct {
	key   string
	class valueClass
	num   int64   // classBool, classInt, classTime
	float float64 // classFloat
	bytes string  // classBytes: the content; classOther: tag and raw value
}

func newHeaders(amqp.Table, Names) Table { return new(headers) }

// checkHeadersBinding checks x-match.
func checkHeadersBinding(b NewBinding) string {
	v, ok := b.Args.Get("x-match")
	if !ok {
		return ""
	}
	s, ok := v.(string)
	if !ok {
		return fmt.Sprintf("Invalid x-match field type %s (value %s); expected longstr", amqp.TypeName(v), Term(v))
	}
	switch s {
	case "all", "any", "all-with-x", "any-with-x":
		return ""
	}
	return fmt.Sprintf("Invalid x-match field value %s; expected all, any, all-with-x, or any-with-x", Term(s))
}

func (t *headers) Bind(key string, args amqp.Table, d Dest) bool {
	return t.bindings.add(key, args, d, func() *headerBinding { return compileHeaders(d, args) })
}

func (t *headers) Unbind(key string, args amqp.Table, d Dest) bool {
	return t.bindings.remove(key, args, d)
}

func (t *headers) Len() int { return len(t.bindings.list) }

func (t *headers) Route(dst []Dest, m Message) []Dest {
	if len(t.bindings.list) == 0 {
		return dst
	}
	var space [24]rawHeader // on the stack; a message with more headers needs the heap
	fields := parseHeaders(space[:0], m.Headers)
	for _, b := range t.bindings.list {
		if b.matches(fields) {
			dst = append(dst, b.dest)
		}
	}
	return dst
}

// matches reports whether the headers match. As in RabbitMQ, "all" without headers is true,
// and "any" without headers is false.
func (b *headerBinding) matches(fields []rawHeader) bool {
	for i := range b.wanted {
		if b.wanted[i].found(fields) == b.any {
			return b.any
		}
	}
	return !b.any
}

func (w *wantedHeader) found(fields []rawHeader) bool {
	// Search from the end: if a header occurs twice, the later one counts.
	for i := len(fields) - 1; i >= 0; i-- {
		if string(fields[i].key) == w.key {
			return w.equals(&fields[i])
		}
	}
	return false
}

func (w *wantedHeader) equals(h *rawHeader) bool {
	if w.class == classPresence {
		return true
	}
	if w.class != classOf(h.tag) {
		return false
	}
	switch w.class {
	case classBool, classInt, classTime:
		return h.integer() == w.num
	case classFloat:
		return h.float() == w.float
	case classBytes:
		return string(h.value) == w.bytes
	case classOther:
		return w.bytes[0] == h.tag && string(h.value) == w.bytes[1:]
	}
	return false
}

func compileHeaders(d Dest, args amqp.Table) *headerBinding {
	b := &headerBinding{dest: d}
	mode, _ := args.Get("x-match")
	withX := mode == "all-with-x" || mode == "any-with-x"
	b.any = mode == "any" || mode == "any-with-x"
	for _, f := range args {
		if f.Key == "x-match" || !withX && strings.HasPrefix(f.Key, "x-") {
			continue
		}
		b.wanted = append(b.wanted, compileHeader(f))
	}
	return b
}

// compileHeader encodes the value first, so that the same code decodes values of bindings
// and of messages.
func compileHeader(f amqp.Field) wantedHeader {
	w := wantedHeader{key: f.Key}
	if f.Value == nil {
		return w
	}
	enc := amqp.AppendValue(nil, f.Value)
	value, _, _ := cutValue(enc)
	h := rawHeader{tag: enc[0], value: value}
	switch w.class = classOf(h.tag); w.class {
	case classBool, classInt, classTime:
		w.num = h.integer()
	case classFloat:
		w.float = h.float()
	case classBytes:
		w.bytes = string(value)
	default:
		w.bytes = string(enc[:1]) + string(value)
	}
	return w
}

// rawHeader is one field of a message's header table. It aliases the table's bytes. value
// does not include the length that precedes it on the wire.
type rawHeader struct {
	key   []byte
	tag   byte
	value []byte
}

// parseHeaders appends the fields of a raw table. It stops at the first malformed field.
// The session refuses messages with such fields before they get here.
func parseHeaders(fields []rawHeader, raw []byte) []rawHeader {
	for len(raw) > 0 {
		n := int(raw[0])
		if len(raw) < n+2 {
			return fields
		}
		key, rest := raw[1:1+n], raw[1+n:]
		value, used, ok := cutValue(rest)
		if !ok {
			return fields
		}
		fields = append(fields, rawHeader{key, rest[0], value})
		raw = rest[used:]
	}
	return fields
}

// cutValue splits a tagged value off b, which must not be empty. It returns the value
// without tag and length, and the number of bytes that it takes in b.
func cutValue(b []byte) (value []byte, usedBytes int, ok bool) {
	size := 0
	switch b[0] {
	case 'V':
	case 't', 'b', 'B':
		size = 1
	case 's', 'u':
		size = 2
	case 'I', 'i', 'f':
		size = 4
	case 'D':
		size = 5
	case 'l', 'L', 'd', 'T':
		size = 8
	case 'S', 'x', 'A', 'F':
		if len(b) < 5 {
			return nil, 0, false
		}
		n := uint64(binary.BigEndian.Uint32(b[1:]))
		if n > uint64(len(b)-5) {
			return nil, 0, false
		}
		return b[5 : 5+n], 5 + int(n), true
	default:
		return nil, 0, false
	}
	if len(b) < 1+size {
		return nil, 0, false
	}
	return b[1 : 1+size], 1 + size, true
}

func classOf(tag byte) valueClass {
	switch tag {
	case 'V':
		return classVoid
	case 't':
		return classBool
	case 'b', 'B', 's', 'u', 'I', 'i', 'l', 'L':
		return classInt
	case 'T':
		return classTime
	case 'f', 'd':
		return classFloat
	case 'S', 'x':
		return classBytes
	}
	return classOther
}

func (h *rawHeader) integer() int64 {
	switch h.tag {
	case 't':
		if h.value[0] != 0 {
			return 1
		}
		return 0
	case 'b':
		return int64(int8(h.value[0]))
	case 'B':
		return int64(h.value[0])
	case 's':
		return int64(int16(binary.BigEndian.Uint16(h.value)))
	case 'u':
		return int64(binary.BigEndian.Uint16(h.value))
	case 'I':
		return int64(int32(binary.BigEndian.Uint32(h.value)))
	case 'i':
		return int64(binary.BigEndian.Uint32(h.value))
	}
	return int64(binary.BigEndian.Uint64(h.value))
}

func (h *rawHeader) float() float64 {
	if h.tag == 'f' {
		return float64(math.Float32frombits(binary.BigEndian.Uint32(h.value)))
	}
	return math.Float64frombits(binary.BigEndian.Uint64(h.value))
}
