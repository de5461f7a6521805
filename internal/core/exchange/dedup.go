package exchange

import (
	"crypto/sha256"
	"encoding/binary"
	"strconv"

	"github.com/warrenmq/warren/internal/core/amqp"
)

// Dedup says how an exchange recognises duplicates. Two messages are duplicates if the same
// header has the same value in both.
type Dedup struct {
	Header string
	// Values is how many values the exchange remembers. When there are more, it forgets the
	// oldest ones.
	Values int
	// TTLMillis is how long it remembers a value, 0 for no limit. Messages may say otherwise
	// in their header x-cache-ttl.
	TTLMillis int64
}

const (
	// DedupArg makes an exchange of any type remove duplicates, as in LavinMQ.
	DedupArg = "x-message-deduplication"
	// DedupHeader is the header, and LavinMQ's argument that names another one.
	DedupHeader = "x-deduplication-header"
	// CacheSizeArg and CacheTTLArg set Dedup.Values and Dedup.TTLMillis.
	CacheSizeArg = "x-cache-size"
	CacheTTLArg  = "x-cache-ttl"
	// persistenceArg is an argument of RabbitMQ's plugin without an effect here: values are
	// as durable as their messages.
	persistenceArg = "x-cache-persistence"
	// defaultDedupValues applies to exchanges of other types without x-cache-size.
	defaultDedupValues = 10_000
	maxDedupMillis     = 10 * 365 * 24 * 3600 * 1000
)

// checkDedupArgs returns what the plugin says about the arguments of an exchange of type
// Deduplication.
func checkDedupArgs(args amqp.Table) string {
	if n, _ := cacheArg(args, CacheSizeArg); n <= 0 {
		return "Missing or invalid argument, '" + CacheSizeArg + "' must be an integer greater than 0"
	}
	return CheckCacheArgs(args)
}

// CheckCacheArgs returns what is wrong with the optional arguments of an exchange that removes
// duplicates, "" if nothing is.
func CheckCacheArgs(args amqp.Table) string {
	for _, name := range []string{CacheSizeArg, CacheTTLArg} {
		if n, has := cacheArg(args, name); has && n <= 0 {
			return "Invalid argument, '" + name + "' must be an integer greater than 0"
		}
	}
	if v, has := args.Get(persistenceArg); has && v != "disk" && v != "memory" {
		return "Invalid argument, '" + persistenceArg + "' must be either 'disk' or 'memory'"
	}
	return ""
}

// cacheArg returns a positive number, which may also be written as text. It is 0 if the value
// is anything else.
func cacheArg(args amqp.Table, name string) (n int64, has bool) {
	v, has := args.Get(name)
	if s, ok := v.(string); ok {
		v, _ = strconv.ParseInt(s, 10, 64)
	}
	n, _ = amqp.Int(v)
	return max(n, 0), has
}

// RemovesDuplicates reports whether the arguments of an exchange ask for what the type
// Deduplication does.
func RemovesDuplicates(args amqp.Table) bool {
	v, _ := args.Get(DedupArg)
	return v == true
}

// withDedup adds to a Spec that the exchange removes duplicates.
func withDedup(s Spec, args amqp.Table) Spec {
	d := &Dedup{Header: DedupHeader, Values: defaultDedupValues}
	if name, ok := args.Get(DedupHeader); ok {
		if name, ok := name.(string); ok && name != "" {
			d.Header = name
		}
	}
	if n, _ := cacheArg(args, CacheSizeArg); n > 0 {
		d.Values = int(min(n, 1<<31-1))
	}
	d.TTLMillis, _ = cacheArg(args, CacheTTLArg)
	s.Dedup, s.ReadsHeaders = d, true
	return s
}

// Value identifies the value of a message's header. It is a hash, so that values of any size
// take the same memory.
type Value [16]byte

// ValueOf returns a message's value, and until when to remember it, in Unix nanoseconds. ok
// is false if the message does not have the header. headers is the raw table.
func (d *Dedup) ValueOf(headers []byte, now int64) (v Value, until int64, ok bool) {
	x, ok := amqp.TableLookup(headers, d.Header)
	if !ok {
		return v, 0, false
	}
	ttl := d.TTLMillis
	if own, has := amqp.TableLookup(headers, CacheTTLArg); has {
		if n, _ := amqp.Int(own); n > 0 {
			ttl = n
		}
	}
	until = Forever
	if ttl > 0 {
		until = now + min(ttl, maxDedupMillis)*1e6
	}
	return HashValue(x), until, true
}

// HashValue returns the Value of a field. It is the same in every run and version.
func HashValue(x any) Value {
	var (
		field     [64]byte // what AppendValue makes of short values, without an allocation
		sum       [sha256.Size]byte
		n, isInt  = amqp.Int(x)
		s, isText = x.(string)
	)
	switch {
	case isInt: // whatever its size on the wire
		field[0] = 'l'
		binary.BigEndian.PutUint64(field[1:], uint64(n))
		sum = sha256.Sum256(field[:9])
	case isText && len(s) < 60:
		field[0] = 'S'
		binary.BigEndian.PutUint32(field[1:], uint32(len(s)))
		sum = sha256.Sum256(field[:5+copy(field[5:], s)])
	default:
		sum = sha256.Sum256(amqp.AppendValue(nil, x))
	}
	return Value(sum[:])
}

// ShortHash returns the first 64 bits of a field's Value.
func ShortHash(x any) uint64 {
	v := HashValue(x)
	return binary.LittleEndian.Uint64(v[:])
}
