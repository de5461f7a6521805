package topology

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/exchange"
)

// withAgeInMs returns the arguments with x-max-age in milliseconds. RabbitMQ compares it in
// this form and shows it so in errors.
func withAgeInMs(args amqp.Table) amqp.Table {
	if ms, ok := ParseAge(ageOf(args)); ok {
		return slices.Clone(args).Set("x-max-age", strconv.FormatInt(ms, 10))
	}
	return args
}

func ageOf(args amqp.Table) string {
	s, _ := amqp.Lookup[string](args, "x-max-age")
	return s
}

// sameField returns a 406 if a property differs from the first declaration.
func sameField[T comparable](field, on string, current, received T) *amqp.Error {
	if current == received {
		return nil
	}
	return inequivalent(field, on, fmt.Sprintf("'%v'", received), fmt.Sprintf("'%v'", current))
}

// sameArg returns a 406 if an argument differs from the first declaration. If only one side
// has the argument, the text also names its type. Otherwise it shows only the values.
func sameArg(key, on string, current, received amqp.Table) *amqp.Error {
	cur, hasCur := current.Get(key)
	rec, hasRec := received.Get(key)
	switch {
	case hasCur != hasRec:
		return inequivalent(key, on, typedValue(rec, hasRec), typedValue(cur, hasCur))
	case hasCur && !sameValue(cur, rec):
		return inequivalent(key, on, quotedValue(rec), quotedValue(cur))
	}
	return nil
}

func inequivalent(what, on, received, current string) *amqp.Error {
	return precondition("inequivalent arg '" + what + "' for " + on + ": received " + received + " but current is " + current)
}

func typedValue(v any, ok bool) string {
	if !ok {
		return "none"
	}
	return "the value '" + plainValue(v) + "' of type '" + amqp.TypeName(v) + "'"
}

// quotedValue prints a void as "none", as RabbitMQ does.
func quotedValue(v any) string {
	if v == nil {
		return "none"
	}
	return "'" + plainValue(v) + "'"
}

// plainValue prints strings without quotes and other values as a term.
func plainValue(v any) string {
	switch v := v.(type) {
	case string:
		return v
	case []byte:
		return string(v)
	}
	return exchange.Term(v)
}

// sameValue compares values regardless of their width: 10 as a byte equals 10 as a long or
// a timestamp, and a string equals a byte array with the same bytes. The order of a table's keys does not matter, because
// many clients send them in a different order each time.
func sameValue(a, b any) bool {
	if x, ok := number(a); ok {
		y, ok := number(b)
		return ok && x == y
	}
	if x, ok := float(a); ok {
		y, ok := float(b)
		return ok && x == y
	}
	switch a := a.(type) {
	case string, []byte:
		switch b.(type) {
		case string, []byte:
			return plainValue(a) == plainValue(b)
		}
		return false
	case amqp.Table:
		b, ok := b.(amqp.Table)
		return ok && slices.EqualFunc(byKey(a), byKey(b), func(x, y amqp.Field) bool { return x.Key == y.Key && sameValue(x.Value, y.Value) })
	}
	return exchange.EncodeArgs(amqp.Table{{Value: a}}) == exchange.EncodeArgs(amqp.Table{{Value: b}})
}

func byKey(t amqp.Table) amqp.Table {
	t = slices.Clone(t)
	slices.SortStableFunc(t, func(x, y amqp.Field) int { return strings.Compare(x.Key, y.Key) })
	return t
}

func number(v any) (int64, bool) {
	if ts, ok := v.(amqp.Timestamp); ok {
		return int64(ts), true
	}
	return amqp.Int(v)
}

func float(v any) (float64, bool) {
	switch v := v.(type) {
	case float32:
		return float64(v), true
	case float64:
		return v, true
	}
	return 0, false
}
