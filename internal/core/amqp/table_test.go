package amqp

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

func TestTableSetGetDelete(t *testing.T) {
	tab := Table{{"a", int32(1)}, {"b", "x"}, {"a", int32(2)}}
	if v, ok := tab.Get("a"); !ok || v != int32(1) {
		t.Errorf("the first a is %v", v)
	}
	if v, ok := tab.Get("c"); ok {
		t.Errorf("there is a c: %v", v)
	}
	tab = tab.Set("b", "y").Set("c", true)
	if want := (Table{{"a", int32(1)}, {"b", "y"}, {"a", int32(2)}, {"c", true}}); !EqualTables(tab, want) {
		t.Errorf("after Set: %v", tab)
	}
	if tab = tab.Delete("a"); len(tab) != 2 || tab[0].Key != "b" || tab[1].Key != "c" {
		t.Errorf("after Delete: %v", tab)
	}
}

// shortString, table and the rest draw values that the wire can carry.
func shortString() *rapid.Generator[string] {
	return rapid.OneOf(
		rapid.StringN(0, 20, 40),
		rapid.Just(strings.Repeat("x", 255)),
		rapid.Just(""),
	)
}

func tableValue(depth int) *rapid.Generator[any] {
	gens := []*rapid.Generator[any]{
		rapid.Just[any](nil),
		rapid.Bool().AsAny(), rapid.Int8().AsAny(), rapid.Uint8().AsAny(),
		rapid.Int16().AsAny(), rapid.Uint16().AsAny(), rapid.Int32().AsAny(),
		rapid.Uint32().AsAny(), rapid.Int64().AsAny(),
		rapid.Float32().AsAny(), rapid.Float64().AsAny(),
		rapid.String().AsAny(),
		rapid.SliceOfN(rapid.Byte(), 0, 30).AsAny(),
		rapid.Map(rapid.Uint64(), func(v uint64) any { return Timestamp(v) }),
		rapid.Custom(func(t *rapid.T) any {
			return Decimal{rapid.Uint8().Draw(t, "scale"), rapid.Int32().Draw(t, "value")}
		}),
	}
	if depth > 0 {
		gens = append(gens, table(depth-1).AsAny(), rapid.Custom(func(t *rapid.T) any {
			return Array(rapid.SliceOfN(tableValue(depth-1), 0, 4).Draw(t, "array"))
		}))
	}
	return rapid.OneOf(gens...)
}

func table(depth int) *rapid.Generator[Table] {
	return rapid.Custom(func(t *rapid.T) Table {
		var out Table
		for range rapid.IntRange(0, 5).Draw(t, "fields") {
			out = append(out, Field{shortString().Draw(t, "key"), tableValue(depth).Draw(t, "value")})
		}
		return out
	})
}

func TestTablesRoundTrip(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		want := table(3).Draw(t, "table")
		b := AppendTable([]byte("pre"), want)[3:]
		got, n, err := ParseTable(append(b, 0xFF))
		if err != nil || n != len(b) {
			t.Fatalf("parsed %d of %d bytes: %v", n, len(b), err)
		}
		if !EqualTables(want, got) {
			t.Fatalf("sent %#v, got %#v", want, got)
		}
		body, err := ParseTableBody(b[4:])
		if err != nil || !EqualTables(want, body) {
			t.Fatalf("body: sent %#v, got %#v, %v", want, body, err)
		}
		for _, f := range want {
			first, _ := want.Get(f.Key)
			v, ok := TableLookup(b[4:], f.Key)
			if !ok || !EqualValues(v, first) {
				t.Fatalf("lookup %q: %#v %v, want %#v", f.Key, v, ok, first)
			}
		}
		if v, ok := TableLookup(b[4:], "no such key, being longer than any drawn one"); ok {
			t.Fatalf("found %#v under a key that is not there", v)
		}
	})
}

func TestHostileTables(t *testing.T) {
	nested := func(tag byte, depth int) []byte {
		var v any = Table(nil)
		if tag == 'A' {
			v = Array(nil)
		}
		for range depth - 2 {
			if tag == 'A' {
				v = Array{v}
			} else {
				v = Table{{"k", v}}
			}
		}
		// By hand, as AppendTable stops at the limit.
		return appendTableAt(nil, Table{{"k", v}}, -1000)
	}
	bomb := func(values int) []byte {
		b := binary.BigEndian.AppendUint32(nil, uint32(values+1+1+4))
		b = append(b, 0, 'A')
		b = binary.BigEndian.AppendUint32(b, uint32(values))
		return append(b, bytes.Repeat([]byte{'V'}, values)...)
	}
	for _, c := range []struct {
		name string
		b    []byte
		want error
	}{
		{"nothing", nil, ErrTableBounds},
		{"half a length", []byte{0, 0, 0}, ErrTableBounds},
		{"empty", []byte{0, 0, 0, 0}, nil},
		{"longer than its bytes", []byte{0, 0, 0, 1}, ErrTableBounds},
		{"4 GiB", []byte{255, 255, 255, 255, 0}, ErrTableBounds},
		{"key past the end", []byte{0, 0, 0, 2, 5, 'k'}, ErrTableBounds},
		{"key without a tag", []byte{0, 0, 0, 2, 1, 'k'}, ErrTableBounds},
		{"tag without a value", []byte{0, 0, 0, 2, 0, 't'}, ErrTableBounds},
		{"half a value", []byte{0, 0, 0, 4, 0, 'I', 0, 0}, ErrTableBounds},
		{"unknown tag", []byte{0, 0, 0, 2, 0, 'Z'}, ErrTableType},
		{"not a number", []byte{0, 0, 0, 6, 0, 'f', 0x7f, 0xc0, 0, 0}, ErrTableFloat},
		{"minus infinity", []byte{0, 0, 0, 10, 0, 'd', 0xff, 0xf0, 0, 0, 0, 0, 0, 0}, ErrTableFloat},
		{"largest float", []byte{0, 0, 0, 6, 0, 'f', 0x7f, 0x7f, 0xff, 0xff}, nil},
		{"void", []byte{0, 0, 0, 2, 0, 'V'}, nil},
		{"half a string length", []byte{0, 0, 0, 4, 0, 'S', 0, 0}, ErrTableBounds},
		{"string of 4 GiB", []byte{0, 0, 0, 6, 0, 'S', 255, 255, 255, 255}, ErrTableBounds},
		{"string past the table", []byte{0, 0, 0, 6, 0, 'S', 0, 0, 0, 1, 'x'}, ErrTableBounds},
		{"inner table past the outer", []byte{0, 0, 0, 6, 0, 'F', 0, 0, 0, 1, 'x'}, ErrTableBounds},
		{"array with half a value", []byte{0, 0, 0, 7, 0, 'A', 0, 0, 0, 1, 'I'}, ErrTableBounds},
		{"array with an unknown tag", []byte{0, 0, 0, 7, 0, 'A', 0, 0, 0, 1, 0}, ErrTableType},
		{"64 tables deep", nested('F', MaxTableDepth), nil},
		{"65 tables deep", nested('F', MaxTableDepth+1), ErrTableDepth},
		{"64 deep by arrays", nested('A', MaxTableDepth), nil},
		{"65 deep by arrays", nested('A', MaxTableDepth+1), ErrTableDepth},
		{"10,000 deep", nested('A', 10000), ErrTableDepth},
		{"as many values as allowed", bomb(MaxTableValues - 1), nil},
		{"one value more", bomb(MaxTableValues), ErrTableValues},
	} {
		_, n, err := ParseTable(c.b)
		if !errors.Is(err, c.want) || err == nil && n != len(c.b) {
			t.Errorf("%s: %d of %d bytes, %v; want %v", c.name, n, len(c.b), err, c.want)
		}
		// The same table as headers must meet the same fate in both parsers.
		props := append([]byte{0x20, 0}, c.b...)
		_, scanErr := ScanProps(props)
		_, parseErr := ParseProperties(props)
		if !errors.Is(scanErr, c.want) || !errors.Is(parseErr, c.want) {
			t.Errorf("%s as headers: %v and %v, want %v", c.name, scanErr, parseErr, c.want)
		}
	}
}

func TestEqualTables(t *testing.T) {
	a := Table{{"x", int32(1)}, {"y", Array{"a", Table{{"p", true}, {"q", nil}}}}, {"z", math.NaN()}}
	b := Table{{"z", math.NaN()}, {"y", Array{"a", Table{{"q", nil}, {"p", true}}}}, {"x", int32(1)}}
	if !EqualTables(a, b) || !EqualTables(nil, Table{}) {
		t.Error("the order of keys makes a difference")
	}
	if a[0].Key != "x" || b[0].Key != "z" {
		t.Error("comparing reorders the tables")
	}
	for _, c := range []Table{
		nil,
		b[:2],
		{{"z", math.NaN()}, {"y", Array{"a", Table{{"q", nil}, {"p", true}}}}, {"x", int64(1)}},
		{{"z", math.NaN()}, {"y", Array{Table{{"q", nil}, {"p", true}}, "a"}}, {"x", int32(1)}},
		{{"z", math.NaN()}, {"y", Array{"a", Table{{"q", nil}, {"p", false}}}}, {"x", int32(1)}},
		{{"z", float32(0)}, {"y", a[1].Value}, {"x", int32(1)}},
	} {
		if EqualTables(a, c) || EqualTables(c, a) {
			t.Errorf("%v equals %v", a, c)
		}
	}
	if EqualValues([]byte("a"), "a") || EqualValues(struct{ f func() }{}, struct{ f func() }{}) {
		t.Error("values of unequal or unlisted types are equal")
	}
}

func TestTypeNames(t *testing.T) {
	for want, v := range map[string]any{
		"void": nil, "bool": true, "byte": int8(1), "unsignedbyte": uint8(1), "short": int16(1),
		"unsignedshort": uint16(1), "signedint": int32(1), "unsignedint": uint32(1), "long": int64(1),
		"float": float32(1), "double": 1.0, "decimal": Decimal{}, "longstr": "s", "binary": []byte{},
		"timestamp": Timestamp(1), "table": Table{}, "array": Array{}, "undefined": struct{}{},
	} {
		if got := TypeName(v); got != want {
			t.Errorf("%T is called %q, want %q", v, got, want)
		}
	}
}
