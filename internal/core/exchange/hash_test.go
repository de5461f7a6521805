package exchange

import (
	"crypto/sha256"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/warrenmq/warren/internal/core/amqp"
)

// hashNames are the destinations of these tests: queue 1 is "q1".
func hashNames(d Dest) string { return fmt.Sprintf("q%d", d.ID) }

func hashTable(t Type, args amqp.Table, bindings ...string) Table {
	table := For(t, args).New(args, hashNames)
	for i, key := range bindings {
		table.Bind(key, nil, Dest{ID: uint64(i + 1)})
	}
	return table
}

// routeKeys is where each of n keys goes.
func routeKeys(table Table, n int) []uint64 {
	to := make([]uint64, n)
	for i := range to {
		to[i] = table.Route(nil, Message{Key: strconv.Itoa(i)})[0].ID
	}
	return to
}

func TestConsistentHashFollowsWeights(t *testing.T) {
	const n = 20_000
	share := map[uint64]float64{}
	for _, id := range routeKeys(hashTable(ConsistentHash, nil, "1", "2", "5", "2"), n) {
		share[id] += 10. / n
	}
	for id, want := range map[uint64]float64{1: 1, 2: 2, 3: 5, 4: 2} {
		if math.Abs(share[id]-want) > want/10 {
			t.Errorf("queue %d with weight %v of 10 got %.2f tenths", id, want, share[id])
		}
	}
}

// TestConsistentHashMovesLittle: a queue that comes takes keys from the others, and when it
// goes they get back what they had.
func TestConsistentHashMovesLittle(t *testing.T) {
	const n = 2000
	table := hashTable(ConsistentHash, nil, "1", "1", "1")
	before := routeKeys(table, n)
	table.Bind("1", nil, Dest{ID: 9})
	moved := 0
	for i, id := range routeKeys(table, n) {
		if id == before[i] {
			continue
		}
		if moved++; id != 9 {
			t.Fatalf("key %d went from queue %d to %d, which was there before", i, before[i], id)
		}
	}
	if moved < n/5 || moved > n*3/10 {
		t.Errorf("the fourth queue took %d of %d keys", moved, n)
	}
	table.Unbind("1", nil, Dest{ID: 9})
	if !slices.Equal(before, routeKeys(table, n)) {
		t.Error("without it the keys are not where they were")
	}
}

// TestHashesDependOnNamesAlone: neither the order of binding nor ids, which differ after a
// restart, change where a key goes.
func TestHashesDependOnNamesAlone(t *testing.T) {
	for _, typ := range []Type{ConsistentHash, ModulusHash} {
		route := func(ids []uint64) (to []string) {
			names := func(d Dest) string { return fmt.Sprintf("q%d", d.ID%100) }
			table := For(typ, nil).New(nil, names)
			for _, id := range ids {
				table.Bind("1", nil, Dest{ID: id})
			}
			for _, id := range routeKeys(table, 100) {
				to = append(to, names(Dest{ID: id}))
			}
			return to
		}
		if a, b := route([]uint64{1, 2, 3, 4}), route([]uint64{304, 102, 201, 403}); !slices.Equal(a, b) {
			t.Errorf("%s: %v, then %v", typ, a, b)
		}
	}
}

// TestHashStays: an upgrade must not send a key to another queue.
func TestHashStays(t *testing.T) {
	for typ, want := range map[Type][]uint64{
		ConsistentHash: {2, 1, 1, 1, 1, 3, 1, 3, 2, 2},
		ModulusHash:    {2, 3, 2, 1, 3, 2, 2, 2, 1, 3},
	} {
		if got := routeKeys(hashTable(typ, nil, "1", "1", "1"), 10); !slices.Equal(got, want) {
			t.Errorf("%s: keys 0 to 9 go to %v, want %v", typ, got, want)
		}
	}
}

// TestConsistentHashOf: what the arguments name is hashed, and nothing else.
func TestConsistentHashOf(t *testing.T) {
	header := func(v any) Message {
		return Message{Headers: appendFields(nil, amqp.Table{{Key: "other", Value: "x"}, {Key: "h", Value: v}})}
	}
	props := func(p amqp.Properties) Message {
		view, err := amqp.ScanProps(p.AppendTo(nil))
		if err != nil {
			t.Fatal(err)
		}
		return Message{Props: view}
	}
	for _, c := range []struct {
		arg, value string
		message    func(i int) Message
	}{
		{hashHeaderArg, "h", func(i int) Message { return header(strconv.Itoa(i)) }},
		{hashHeaderArg, "h", func(i int) Message { return header(int64(i)) }},
		{hashHeaderArg, "h", func(i int) Message { return header(float64(i)) }},
		{hashHeaderArg, "h", func(i int) Message { return header(amqp.Array{int32(i)}) }},
		{hashPropertyArg, "message_id", func(i int) Message {
			return props(amqp.Properties{Flags: amqp.FlagMessageID, MessageID: strconv.Itoa(i)})
		}},
		{hashPropertyArg, "correlation_id", func(i int) Message {
			return props(amqp.Properties{Flags: amqp.FlagCorrelationID, CorrelationID: strconv.Itoa(i)})
		}},
		{hashPropertyArg, "timestamp", func(i int) Message {
			return props(amqp.Properties{Flags: amqp.FlagTimestamp, Timestamp: amqp.Timestamp(i)})
		}},
	} {
		table := hashTable(ConsistentHash, amqp.Table{{Key: c.arg, Value: c.value}}, "1", "1", "1", "1")
		hit := map[uint64]bool{}
		for i := range 100 {
			m := c.message(i)
			to := table.Route(nil, m)[0].ID
			hit[to] = true
			m.Key = "another"
			if again := table.Route(nil, m)[0].ID; again != to {
				t.Errorf("%s %s: the key changes the queue", c.arg, c.value)
			}
		}
		if len(hit) != 4 {
			t.Errorf("%s %s: 100 values went to %d of 4 queues", c.arg, c.value, len(hit))
		}
		if table.Route(nil, Message{Key: "a"})[0] != table.Route(nil, Message{Key: "b"})[0] {
			t.Errorf("%s %s: messages without it go to different queues", c.arg, c.value)
		}
	}
	table := hashTable(ConsistentHash, amqp.Table{{Key: hashHeaderArg, Value: "h"}}, "1", "1", "1", "1")
	for i := range 100 {
		if table.Route(nil, header(int8(i)))[0] != table.Route(nil, header(int64(i)))[0] {
			t.Errorf("%d goes to another queue if it is a long", i)
		}
	}
}

// TestHeaviestBindingCounts: binding a queue again with another weight, and unbinding the
// old one then, moves as little as it can.
func TestHeaviestBindingCounts(t *testing.T) {
	table, same := hashTable(ConsistentHash, nil, "1", "3", "2"), hashTable(ConsistentHash, nil, "1", "3", "2")
	table.Bind("1", nil, Dest{ID: 2})
	if !slices.Equal(routeKeys(table, 500), routeKeys(same, 500)) {
		t.Error("a lighter binding of the same queue changes something")
	}
	if table.Unbind("3", nil, Dest{ID: 2}); table.Len() != 3 {
		t.Errorf("%d bindings, want 3", table.Len())
	}
	if !slices.Equal(routeKeys(table, 500), routeKeys(hashTable(ConsistentHash, nil, "1", "1", "2"), 500)) {
		t.Error("the heavier binding still counts")
	}
}

func TestParseWeight(t *testing.T) {
	for key, want := range map[string]float64{"1": 1, "+2": 2, "007": 7, "-3": -3, "0": 0, "99999999999999999999999999": math.MaxInt64} {
		if got, ok := parseWeight(key); !ok || got != want {
			t.Errorf("%q: %v, %v", key, got, ok)
		}
	}
	for _, key := range []string{"", "-", "+", "+-1", "1.5", " 1", "1 ", "x"} {
		if got, ok := parseWeight(key); ok {
			t.Errorf("%q is %v", key, got)
		}
	}
}

// TestHashValue: numbers and short texts take a shorter way to the same hash.
func TestHashValue(t *testing.T) {
	values := map[any]any{int32(-7): int64(-7), uint8(200): int64(200), int64(math.MaxInt64): int64(math.MaxInt64), true: true, 1.5: 1.5}
	for n := range 100 {
		text := strings.Repeat("ab", n)[:n]
		values[text] = text
	}
	for x, as := range values {
		sum := sha256.Sum256(amqp.AppendValue(nil, as))
		if got := HashValue(x); got != Value(sum[:16]) {
			t.Errorf("%T %v: %x, want %x", x, x, got, sum[:16])
		}
	}
}
