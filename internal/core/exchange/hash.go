package exchange

import (
	"encoding/binary"
	"math"
	"slices"
	"strings"

	"github.com/warrenmq/warren/internal/core/amqp"
)

const (
	hashHeaderArg   = "hash-header"
	hashPropertyArg = "hash-property"
)

// consistent sends each message to one destination, chosen by a hash of the routing key, a
// header or a property. It is RabbitMQ's x-consistent-hash. The binding key is a weight: a
// destination with weight 2 gets twice as many of the values as one with weight 1.
//
// It uses weighted rendezvous hashing. Every destination draws a number for the value, and
// the smallest number wins. So when a destination is added or removed, only its own values
// move, and memory does not depend on the weights. The result depends only on the names of
// the destinations, so it stays the same over restarts. Do not change hashOf: after an
// upgrade, messages with the same value would go to another queue.
type consistent struct {
	bindings compiled[hashBinding]
	names    Names
	header   string // the header to hash instead of the routing key, "" for none
	property string // the property to hash instead of the routing key, "" for none
}

type hashBinding struct {
	dest   Dest
	seed   uint64 // hash of the destination's name, so two bindings to one destination count as the heavier one
	weight float64
}

// consistentSpec adapts the Spec to the arguments of a consistent hash exchange.
func consistentSpec(s Spec, args amqp.Table) Spec {
	if header, _ := args.Get(hashHeaderArg); header != nil {
		s.ReadsHeaders = true
	}
	if property, _ := args.Get(hashPropertyArg); property != nil {
		s.Volatile = true
	}
	return s
}

func newConsistent(args amqp.Table, names Names) Table {
	t := &consistent{names: names}
	t.header = args.Text(hashHeaderArg)
	t.property = args.Text(hashPropertyArg)
	return t
}

func checkConsistentArgs(args amqp.Table) string {
	header, hasHeader := args.Get(hashHeaderArg)
	property, hasProperty := args.Get(hashPropertyArg)
	if hasHeader && hasProperty {
		return "hash-header and hash-property are mutually exclusive"
	}
	if _, ok := header.(string); hasHeader && !ok { // RabbitMQ closes the connection with an internal error
		return "invalid arg '" + hashHeaderArg + "': expected longstr, got " + amqp.TypeName(header)
	}
	if !hasProperty {
		return ""
	}
	switch property {
	case "correlation_id", "message_id", "timestamp":
		return ""
	}
	if s, ok := property.(string); ok {
		return "Unsupported property: " + s
	}
	return "invalid arg '" + hashPropertyArg + "': expected longstr, got " + amqp.TypeName(property)
}

func checkConsistentBinding(b NewBinding) string {
	weight, ok := parseWeight(b.Key)
	switch {
	case !ok:
		return "The binding key must be an integer: " + Term(b.Key)
	case weight < 1:
		return "The binding key must be greater than 0"
	}
	return ""
}

// parseWeight reads a decimal integer of any length, with a sign or without.
func parseWeight(key string) (weight float64, ok bool) {
	digits := strings.TrimPrefix(key, "-")
	negative := digits != key
	if !negative {
		digits = strings.TrimPrefix(key, "+")
	}
	if digits == "" {
		return 0, false
	}
	for i := 0; i < len(digits); i++ {
		if digits[i] < '0' || digits[i] > '9' {
			return 0, false
		}
		weight = weight*10 + float64(digits[i]-'0')
	}
	if negative {
		weight = -weight
	}
	return min(weight, math.MaxInt64), true
}

func (t *consistent) Bind(key string, args amqp.Table, d Dest) bool {
	return t.bindings.add(key, args, d, func() hashBinding {
		weight, _ := parseWeight(key)
		return hashBinding{d, hashString(hashSeed+uint64(d.Kind), t.names(d)), max(weight, 1)}
	})
}

func (t *consistent) Unbind(key string, args amqp.Table, d Dest) bool {
	return t.bindings.remove(key, args, d)
}

func (t *consistent) Route(dst []Dest, m Message) []Dest {
	if len(t.bindings.list) == 0 {
		return dst
	}
	value := t.hashOf(&m)
	best, least := 0, math.Inf(1)
	for i := range t.bindings.list {
		b := &t.bindings.list[i]
		// This is an exponentially distributed number whose rate is the weight. So the
		// probability of being the smallest equals the weight's share.
		draw := -math.Log(float64(mix(value^b.seed)>>11+1)/(1<<53+1)) / b.weight
		if draw < least {
			best, least = i, draw
		}
	}
	return append(dst, t.bindings.list[best].dest)
}

func (t *consistent) Len() int { return len(t.bindings.list) }

// hashOf returns the hash of the key, header or property that the exchange uses. All
// messages without that header or property get the same hash.
func (t *consistent) hashOf(m *Message) uint64 {
	switch {
	case t.header != "":
		return hashField(m.Headers, t.header)
	case t.property == "message_id":
		id, _ := m.Props.MessageID()
		return hashString(hashSeed, id)
	case t.property == "correlation_id":
		id, _ := m.Props.CorrelationID()
		return hashString(hashSeed, id)
	case t.property == "timestamp":
		at, _ := m.Props.Timestamp()
		return hashUint(hashSeed, uint64(at))
	}
	return hashString(hashSeed, m.Key)
}

// hashField hashes the value of a header. Equal integers of different widths have the same
// hash, and so do a string and a byte array with the same bytes.
func hashField(raw []byte, key string) uint64 {
	h := hashSeed
	for len(raw) > 0 {
		n := int(raw[0])
		if len(raw) < n+2 {
			break
		}
		name, rest := raw[1:1+n], raw[1+n:]
		value, used, ok := cutValue(rest)
		if !ok {
			break
		}
		if string(name) == key { // if a header occurs twice, the later one counts
			f := rawHeader{name, rest[0], value}
			switch class := classOf(f.tag); class {
			case classBool, classInt, classTime:
				h = hashUint(hashSeed+uint64(class), uint64(f.integer()))
			case classFloat:
				h = hashUint(hashSeed+uint64(class), math.Float64bits(f.float()))
			default:
				h = hashString(hashSeed+uint64(class), value)
			}
		}
		raw = rest[used:]
	}
	return h
}

// modulus sends each message along one of its bindings, chosen by a hash of the routing
// key. It is RabbitMQ's x-modulus-hash. The choice depends on the number of bindings, so
// nearly all keys move when a binding is added or removed.
type modulus struct {
	all    fanout
	sorted []Dest // one for each binding, by kind and name, so that a restart changes nothing
	names  Names
}

func newModulus(_ amqp.Table, names Names) Table { return &modulus{names: names} }

func (t *modulus) Bind(key string, args amqp.Table, d Dest) bool {
	if !t.all.Bind(key, args, d) {
		return false
	}
	name := t.names(d)
	i, _ := slices.BinarySearchFunc(t.sorted, d, func(x, d Dest) int {
		if x.Kind != d.Kind {
			return int(x.Kind) - int(d.Kind)
		}
		return strings.Compare(t.names(x), name)
	})
	t.sorted = slices.Insert(t.sorted, i, d)
	return true
}

func (t *modulus) Unbind(key string, args amqp.Table, d Dest) bool {
	if !t.all.Unbind(key, args, d) {
		return false
	}
	i := slices.Index(t.sorted, d)
	t.sorted = slices.Delete(t.sorted, i, i+1)
	return true
}

func (t *modulus) Route(dst []Dest, m Message) []Dest {
	if len(t.sorted) == 0 {
		return dst
	}
	return append(dst, t.sorted[mix(hashString(hashSeed, m.Key))%uint64(len(t.sorted))])
}

func (t *modulus) Len() int { return len(t.sorted) }

// The hash is FNV-1a with 64 bits, and mix spreads it over all of them.
const (
	hashSeed  uint64 = 14695981039346656037
	hashPrime uint64 = 1099511628211
)

func hashString[S string | []byte](h uint64, s S) uint64 {
	for i := 0; i < len(s); i++ {
		h = (h ^ uint64(s[i])) * hashPrime
	}
	return h
}

func hashUint(h, n uint64) uint64 {
	var b [8]byte
	binary.BigEndian.PutUint64(b[:], n)
	return hashString(h, b[:])
}

// mix is the finalizer of SplitMix64.
func mix(h uint64) uint64 {
	h = (h ^ h>>30) * 0xbf58476d1ce4e5b9
	h = (h ^ h>>27) * 0x94d049bb133111eb
	return h ^ h>>31
}
