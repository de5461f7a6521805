package exchange

import (
	"encoding/binary"
	"math/rand/v2"
	"testing"

	"github.com/warrenmq/warren/internal/core/amqp"
)

// TestSeen compares with a model: of the values that were remembered, the last ones are known until
// they expire, whatever was remembered again in between. The list of their order stays short.
func TestSeen(t *testing.T) {
	const most = 20
	for seed := range uint64(50) {
		rng := rand.New(rand.NewPCG(seed, 1))
		var s Seen
		var order []Value // the oldest first
		until, position := map[Value]int64{}, map[Value]uint64{}
		forget := func(i int) {
			delete(until, order[i])
			order = append(order[:i:i], order[i+1:]...)
		}
		for now := int64(0); now < 1000; now++ {
			var v Value
			binary.LittleEndian.PutUint64(v[:], uint64(rng.IntN(40)))
			at, found := s.Find(v, now)
			if want := until[v] > now; found != want || found && at != position[v] {
				t.Fatalf("seed %d, time %d: found is %v at %d, want %v at %d", seed, now, found, at, want, position[v])
			}
			if found {
				continue
			}
			for i := range order {
				if order[i] == v {
					forget(i)
					break
				}
			}
			order = append(order, v)
			until[v], position[v] = now+1+int64(rng.IntN(200)), uint64(now)
			s.Remember(v, until[v], position[v], now, most)
			for len(order) > 0 && (len(order) > most || until[order[0]] <= now) {
				forget(0)
			}
			if s.Len() != len(order) || len(s.order) > 3*most+65 {
				t.Fatalf("seed %d, time %d: %d values, want %d, in a list of %d", seed, now, s.Len(), len(order), len(s.order))
			}
		}
		i := 0
		s.Each(func(v Value, end int64) {
			if v != order[i] || end != until[v] {
				t.Errorf("seed %d: value %d is %v until %d", seed, i, v, end)
			}
			i++
		})
		if s.ForgetOldest(); i != len(order) || s.Len() != i-1 {
			t.Errorf("seed %d: %d values of %d, and %d after one was forgotten", seed, i, len(order), s.Len())
		}
	}
}

// TestDedupValues: a value is the same however large its integer is on the wire, and different types
// are different values. The time comes from the message, then from the exchange.
func TestDedupValues(t *testing.T) {
	d := For(Deduplication, amqp.Table{{Key: "x-cache-size", Value: "5"}, {Key: "x-cache-ttl", Value: int32(10)}}).Dedup
	if d == nil || d.Values != 5 {
		t.Fatalf("%+v", d)
	}
	value := func(list ...amqp.Field) (Value, int64, bool) {
		return d.ValueOf(amqp.AppendTable(nil, list)[4:], 100)
	}
	same, until, ok := value(amqp.Field{Key: DedupHeader, Value: int32(7)})
	if !ok || until != 100+10e6 {
		t.Errorf("until %d, %v", until, ok)
	}
	if v, until, _ := value(amqp.Field{Key: DedupHeader, Value: int64(7)}, amqp.Field{Key: "x-cache-ttl", Value: int64(3)}); v != same || until != 100+3e6 {
		t.Errorf("the same number is %v until %d", v, until)
	}
	if v, _, _ := value(amqp.Field{Key: DedupHeader, Value: "7"}); v == same {
		t.Error("a text is the same as a number")
	}
	if _, _, ok := value(amqp.Field{Key: "other", Value: "7"}); ok {
		t.Error("a message without the header has a value")
	}
	if d := For(Direct, amqp.Table{{Key: "x-message-deduplication", Value: true}, {Key: DedupHeader, Value: "id"}}).Dedup; d == nil || d.Header != "id" || d.Values == 0 {
		t.Errorf("LavinMQ's arguments give %+v", d)
	}
	for _, args := range []amqp.Table{nil, {{Key: "x-cache-size", Value: "many"}}, {{Key: "x-cache-size", Value: int32(1)}, {Key: "x-cache-ttl", Value: int32(0)}},
		{{Key: "x-cache-size", Value: int32(1)}, {Key: "x-cache-persistence", Value: "tape"}}} {
		if checkDedupArgs(args) == "" {
			t.Errorf("%v is accepted", args)
		}
	}
}
