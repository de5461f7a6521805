package mover

import (
	"encoding/binary"
	"maps"

	amqp "github.com/rabbitmq/amqp091-go"
)

// ExactHeader is the header in which a tapped connection carries an Exact past the client library. It exists
// only inside this process: the tap adds it to deliveries that need it, and takes it out of publishes.
const ExactHeader = "x-warren-exact"

// Exact is the part of a message's properties that the client library cannot represent.
type Exact struct {
	// Flags has the bits, as in a content header, of the properties that are present although the library
	// takes their value for "absent", and that of the cluster-id.
	Flags     uint16
	ClusterID string
	// Fields are encoded headers that the library would drop or fail on: those whose name is repeated, that
	// have the type 'L', or that are very deep or long.
	Fields []byte
}

// The properties of class basic, in the order of a content header (specification 1.8.1).
const (
	propHeaders      = 2
	propDeliveryMode = 3
	propPriority     = 4
	propTimestamp    = 9
	propUserID       = 11
	propClusterID    = 13
	propCount        = 14
)

func flag(property int) uint16 { return 1 << (15 - property) }

const (
	// zeroTime is the timestamp that the library reads as the zero time.Time.
	zeroTime = "\xff\xff\xff\xf1\x88\x6e\x09\x00"
	// The library closes its connection at a table or an array that is deeper or longer than this.
	libraryDepth, libraryElements = 32, 8192
)

// ExactOf returns what the headers of a delivery carry. For most messages that is the zero value.
func ExactOf(headers amqp.Table) Exact {
	b, _ := headers[ExactHeader].([]byte)
	return parseExact(b)
}

// Put makes m carry e instead of what it has carried. It does not change the table that m had.
func (e Exact) Put(m *amqp.Publishing) {
	if _, has := m.Headers[ExactHeader]; !has && e.empty() {
		return
	}
	m.Headers = cloned(m.Headers)
	if delete(m.Headers, ExactHeader); !e.empty() {
		m.Headers[ExactHeader] = e.encoded()
	}
}

func cloned(t amqp.Table) amqp.Table {
	c := make(amqp.Table, len(t)+1)
	maps.Copy(c, t)
	return c
}

func (e Exact) empty() bool { return e.Flags == 0 && len(e.Fields) == 0 }

func (e Exact) encoded() []byte {
	id := e.ClusterID[:min(len(e.ClusterID), 255)]
	b := append(binary.BigEndian.AppendUint16(nil, e.Flags), byte(len(id)))
	return append(append(b, id...), e.Fields...)
}

func parseExact(b []byte) Exact {
	if len(b) < 3 || len(b) < 3+int(b[2]) {
		return Exact{}
	}
	end := 3 + int(b[2])
	return Exact{Flags: binary.BigEndian.Uint16(b), ClusterID: string(b[3:end]), Fields: b[end:]}
}

// properties has the encoding of each property, or nil if it is absent.
type properties [propCount][]byte

func splitProperties(b []byte) (p properties, ok bool) {
	if len(b) < 2 {
		return p, false
	}
	flags, b := binary.BigEndian.Uint16(b), b[2:]
	for i := range p {
		if flags&flag(i) == 0 {
			continue
		}
		var n int
		switch i {
		case propHeaders:
			n = sized(b, 4)
		case propDeliveryMode, propPriority:
			n = 1
		case propTimestamp:
			n = 8
		default:
			n = sized(b, 1)
		}
		if n < 0 || n > len(b) {
			return p, false
		}
		p[i], b = b[:n], b[n:]
	}
	return p, true
}

func (p *properties) encoded() []byte {
	b, flags := make([]byte, 2), uint16(0)
	for i, value := range p {
		if value != nil {
			b, flags = append(b, value...), flags|flag(i)
		}
	}
	binary.BigEndian.PutUint16(b, flags)
	return b
}

// blank returns the encoding of the value that the library does not publish.
func blank(property int) string {
	switch property {
	case propHeaders:
		return "\x00\x00\x00\x00"
	case propTimestamp:
		return zeroTime
	}
	return "\x00"
}

// sized returns the size of a value that begins with its length in 1 or 4 bytes, or -1 if b is too short.
func sized(b []byte, prefix int) int {
	if len(b) < prefix {
		return -1
	}
	n := uint64(b[0])
	if prefix == 4 {
		n = uint64(binary.BigEndian.Uint32(b))
	}
	if n > uint64(len(b)-prefix) {
		return -1
	}
	return prefix + int(n)
}

func longString(b []byte) []byte {
	return append(binary.BigEndian.AppendUint32(nil, uint32(len(b))), b...)
}

// valueSize returns the size of the field value at the start of b, with its type, or -1.
func valueSize(b []byte) int {
	if len(b) == 0 {
		return -1
	}
	n := -1
	switch b[0] {
	case 'V':
		n = 0
	case 't', 'b', 'B':
		n = 1
	case 's', 'u':
		n = 2
	case 'I', 'i', 'f':
		n = 4
	case 'D':
		n = 5
	case 'l', 'L', 'd', 'T':
		n = 8
	case 'S', 'x', 'A', 'F':
		n = sized(b[1:], 4)
	}
	if n < 0 || n >= len(b) {
		return -1
	}
	return 1 + n
}

// nextField splits the first field off the contents of a table. If that is malformed, the field is all of it,
// and value is nil.
func nextField(table []byte) (name string, value, field []byte) {
	k := sized(table, 1)
	if k < 0 {
		return "", nil, table
	}
	n := valueSize(table[k:])
	if n < 0 {
		return "", nil, table
	}
	return string(table[1:k]), table[k : k+n], table[:k+n]
}

// sortFields separates the fields that the library keeps from the others.
func sortFields(table []byte, depth int) (plain, odd []byte) {
	names := map[string]bool{}
	if depth == 0 {
		names[ExactHeader] = true // a publisher's header of that name is not ours
	}
	for len(table) > 0 {
		name, value, field := nextField(table)
		if value != nil && !names[name] && len(names) < libraryElements && isPlain(value, depth) {
			plain = append(plain, field...)
		} else {
			odd = append(odd, field...)
		}
		names[name], table = true, table[len(field):]
	}
	return plain, odd
}

func isPlain(value []byte, depth int) bool {
	if value[0] != 'F' && value[0] != 'A' {
		return value[0] != 'L'
	}
	if depth >= libraryDepth {
		return false
	}
	inner := value[5:]
	if value[0] == 'F' {
		_, odd := sortFields(inner, depth+1)
		return odd == nil
	}
	for count := 0; len(inner) > 0; count++ {
		n := valueSize(inner)
		if n < 0 || count == libraryElements || !isPlain(inner[:n], depth+1) {
			return false
		}
		inner = inner[n:]
	}
	return true
}

// fold returns encoded properties as the library may see them: with what it would lose in ExactHeader.
func fold(encoded []byte) []byte {
	p, ok := splitProperties(encoded)
	if !ok {
		return encoded
	}
	var e Exact
	for i, value := range p {
		if string(value) == blank(i) {
			e.Flags |= flag(i)
		}
	}
	if id := p[propClusterID]; id != nil {
		e.Flags, e.ClusterID, p[propClusterID] = e.Flags|flag(propClusterID), string(id[1:]), nil
	}
	var plain []byte
	if p[propHeaders] != nil {
		plain, e.Fields = sortFields(p[propHeaders][4:], 0)
	}
	if e.empty() {
		return encoded
	}
	plain = append(append(append(plain, byte(len(ExactHeader))), ExactHeader...), 'x')
	p[propHeaders] = longString(append(plain, longString(e.encoded())...))
	return p.encoded()
}

// unfold undoes fold, for properties that the library has encoded.
func unfold(encoded []byte) []byte {
	p, ok := splitProperties(encoded)
	if !ok || p[propHeaders] == nil {
		return encoded
	}
	var e Exact
	var fields []byte
	for table := p[propHeaders][4:]; len(table) > 0; {
		name, value, field := nextField(table)
		if name == ExactHeader && value[0] == 'x' {
			e = parseExact(value[5:])
		} else {
			fields = append(fields, field...)
		}
		table = table[len(field):]
	}
	if e.empty() {
		return encoded
	}
	if p[propHeaders], fields = nil, withOdd(fields, e.Fields); len(fields) > 0 {
		p[propHeaders] = longString(fields)
	}
	if e.Flags&flag(propClusterID) != 0 {
		p[propClusterID] = append([]byte{byte(len(e.ClusterID))}, e.ClusterID...)
	}
	for i := range p {
		if p[i] == nil && e.Flags&flag(i) != 0 {
			p[i] = []byte(blank(i))
		}
	}
	return p.encoded()
}

// withOdd appends the fields that the library has not seen. Brokers route by the first CC and the first BCC, with the
// rights of the mover, which can neither check nor remove an odd one. So an odd one only goes behind a plain one.
func withOdd(plain, odd []byte) []byte {
	if len(odd) == 0 {
		return plain
	}
	wouldRoute := map[string]bool{"CC": true, "BCC": true}
	for table := plain; len(table) > 0; {
		name, _, field := nextField(table)
		delete(wouldRoute, name)
		table = table[len(field):]
	}
	for len(odd) > 0 {
		name, _, field := nextField(odd)
		if !wouldRoute[name] {
			plain = append(plain, field...)
		}
		odd = odd[len(field):]
	}
	return plain
}
