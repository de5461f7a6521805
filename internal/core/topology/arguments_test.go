package topology

import (
	"slices"
	"testing"

	"github.com/warrenmq/warren/internal/core/amqp"
)

// The table is complete: names and policy keys are unique, every type compares its
// arguments in an order without gaps, and people are told what each one does.
func TestArgumentTable(t *testing.T) {
	names := map[string]bool{}
	places := [QueueTypes][]int{}
	for _, a := range Arguments() {
		for _, name := range slices.Compact([]string{a.Name, a.Policy}) {
			if name != "" && names[name] {
				t.Errorf("%s is there twice", name)
			}
			names[name] = true
		}
		known := false
		for _, typ := range []QueueType{Classic, Quorum, Stream} {
			if a.Known(typ) {
				known = true
				places[typ] = append(places[typ], int(a.Compared[typ]))
			}
			if got, want := a.WithPolicy[typ] != Unmerged, a.Policy != "" && a.Compared != [QueueTypes]uint8{}; got != want {
				t.Errorf("%s with a policy on %s queues: merged %v, want %v", a.Name, typ, got, want)
			}
		}
		if known && (a.Values == "" || a.Effect == "") {
			t.Errorf("%s is not described", a.Name)
		}
	}
	for typ, list := range places {
		slices.Sort(list)
		for i, place := range list {
			if place != i+1 {
				t.Fatalf("%s queues compare in places %v", QueueType(typ), list)
			}
		}
	}
}

func TestEffectiveArgs(t *testing.T) {
	type args = map[string]any
	for _, c := range []struct {
		name                  string
		typ                   QueueType
		own, policy, operator args
		effective             args
	}{
		{"nothing", Classic, args{"x-max-length": int32(5)}, nil, nil, args{"x-max-length": int32(5)}},
		{"policy alone", Classic, nil, args{"max-length": int64(7)}, nil, args{"x-max-length": int64(7)}},
		{"the lower limit", Classic, args{"x-max-length": int32(5)}, args{"max-length": int64(7)}, nil, args{"x-max-length": int32(5)}},
		{"the lower limit by policy", Classic, args{"x-max-length": int32(9)}, args{"max-length": int64(7)}, nil, args{"x-max-length": int64(7)}},
		{"the operator's limit", Classic, args{"x-max-length": int32(9)}, args{"max-length": int64(7)}, args{"max-length": int64(3)}, args{"x-max-length": int64(3)}},
		{"an operator cannot raise it", Classic, nil, args{"max-length": int64(7)}, args{"max-length": int64(30)}, args{"x-max-length": int64(7)}},
		{"dead-letter exchange of the queue", Classic, args{"x-dead-letter-exchange": "own"}, args{"dead-letter-exchange": "policy"}, nil, args{"x-dead-letter-exchange": "own"}},
		{"which operators cannot set", Classic, nil, nil, args{"dead-letter-exchange": "op"}, args{}},
		{"overflow of a classic queue", Classic, args{"x-overflow": "drop-head"}, args{"overflow": "reject-publish"}, nil, args{"x-overflow": "drop-head"}},
		{"overflow of a quorum queue", Quorum, args{"x-overflow": "drop-head"}, args{"overflow": "reject-publish"}, nil, args{"x-overflow": "reject-publish"}},
		{"overflow of operators", Quorum, nil, args{"overflow": "drop-head"}, args{"overflow": "reject-publish"}, args{"x-overflow": "reject-publish"}},
		{"no delivery limit", Quorum, args{"x-delivery-limit": int32(-1)}, args{"delivery-limit": int64(5)}, nil, args{"x-delivery-limit": int64(5)}},
		{"the stricter delivery limit", Quorum, args{"x-delivery-limit": int32(3)}, args{"delivery-limit": int64(-1)}, nil, args{"x-delivery-limit": int32(3)}},
		{"what the type does not know", Classic, nil, args{"delivery-limit": int64(5)}, nil, args{}},
		{"the longer delay of operators", Quorum, nil, args{"delayed-retry-min": int64(5)}, args{"delayed-retry-min": int64(9)}, args{"x-delayed-retry-min": int64(9)}},
	} {
		own := tableOf(c.own)
		before := slices.Clone(own)
		got := EffectiveArgs(c.typ, own, tableOf(c.policy), tableOf(c.operator))
		if want := tableOf(c.effective); !amqp.EqualTables(got, want) {
			t.Errorf("%s: %v, want %v", c.name, got, want)
		}
		if !amqp.EqualTables(own, before) {
			t.Errorf("%s: the queue's own arguments became %v", c.name, own)
		}
	}
}

func tableOf(m map[string]any) (t amqp.Table) {
	for k, v := range m {
		t = append(t, amqp.Field{Key: k, Value: v})
	}
	return t
}
