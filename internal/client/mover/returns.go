package mover

import (
	"bytes"
	"fmt"
	"math"
	"slices"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

// Returned says why a broker has returned a copy: Unroutable or Duplicate.
func Returned(r *amqp.Return) Result {
	if r.ReplyText == "DUPLICATE" {
		return Duplicate
	}
	return Unroutable
}

// Fits reports whether r can be the return of c. A return has no number, so it is known by its contents,
// except for the headers that a broker may remove.
func Fits(r *amqp.Return, c *Copy) bool {
	m, route := &c.Message, Route{r.Exchange, r.RoutingKey}
	if move, has := r.Headers[moveHeader].(amqp.Table); has && !equalValues(move, moveOf(c)) && !equalValues(move, m.Headers[moveHeader]) {
		return false
	}
	return r.MessageId == m.MessageId && (route == c.To || c.Seen != nil && route == *c.Seen) && bytes.Equal(r.Body, m.Body) &&
		r.CorrelationId == m.CorrelationId && r.ContentType == m.ContentType && r.ContentEncoding == m.ContentEncoding &&
		r.DeliveryMode == m.DeliveryMode && r.Priority == m.Priority && r.ReplyTo == m.ReplyTo && r.Expiration == m.Expiration &&
		r.Timestamp.Unix() == m.Timestamp.Unix() && r.Type == m.Type && r.UserId == m.UserId && r.AppId == m.AppId &&
		equalTables(r.Headers, m.Headers, moveHeader, ExactHeader, "BCC")
}

// interchangeable reports whether it makes no difference which of two copies that fit a return was stored.
func interchangeable(a, b *Copy) bool {
	return a.To == b.To && (a.Seen == b.Seen || a.Seen != nil && b.Seen != nil && *a.Seen == *b.Seen) && a.Delay == b.Delay &&
		equalTables(a.Message.Headers, b.Message.Headers)
}

// applyReturns corrects the outcomes that the confirms of copies have given. Where it is in doubt which copy
// has come back, none of them counts as stored.
func applyReturns(returns []amqp.Return, copies []Copy, outcomes []Outcome) {
	confirmed := func(o Outcome) bool { return o.Result == Stored }
	if len(returns) == len(copies) && !slices.ContainsFunc(returns, func(r amqp.Return) bool { return r.ReplyText != returns[0].ReplyText }) {
		for i := range outcomes {
			outcomes[i] = returnedAs(&returns[0])
		}
		return
	}
	owners := make([]int, len(returns)) // index of the copy, or -1
	for k := len(returns) - 1; k >= 0; k-- {
		owners[k] = -1
		for i := len(copies) - 1; i >= 0; i-- { // of equal copies, the later one is the duplicate, or too late for its queue
			if confirmed(outcomes[i]) && Fits(&returns[k], &copies[i]) {
				owners[k], outcomes[i] = i, returnedAs(&returns[k])
				break
			}
		}
	}
	doubt := Outcome{Err: errInDoubt}
	for k, owner := range owners {
		r := &returns[k]
		if owner < 0 && slices.ContainsFunc(copies, func(c Copy) bool { return Fits(r, &c) }) {
			continue // it is that of a copy without a confirm
		}
		for i := range copies {
			switch {
			case owner < 0 && confirmed(outcomes[i]):
				outcomes[i] = doubt
			case owner >= 0 && confirmed(outcomes[i]) && Fits(r, &copies[i]) && !interchangeable(&copies[i], &copies[owner]):
				outcomes[i], outcomes[owner] = doubt, doubt
			}
		}
	}
}

func returnedAs(r *amqp.Return) Outcome {
	if Returned(r) == Duplicate {
		return Outcome{Result: Duplicate, Err: errDuplicate}
	}
	return Outcome{Result: Unroutable, Err: fmt.Errorf("no queue at the target takes the message: %s (%d)", r.ReplyText, r.ReplyCode)}
}

func equalTables(a, b amqp.Table, except ...string) bool {
	for name, x := range a {
		if y, ok := b[name]; (!ok || !equalValues(x, y)) && !slices.Contains(except, name) {
			return false
		}
	}
	for name := range b {
		if _, ok := a[name]; !ok && !slices.Contains(except, name) {
			return false
		}
	}
	return true
}

// equalValues reports whether two field values have the same encoding.
func equalValues(a, b any) bool {
	switch a := a.(type) {
	case amqp.Table:
		b, ok := b.(amqp.Table)
		return ok && equalTables(a, b)
	case []any:
		b, ok := b.([]any)
		return ok && slices.EqualFunc(a, b, equalValues)
	case []byte:
		b, ok := b.([]byte)
		return ok && bytes.Equal(a, b)
	case time.Time:
		b, ok := b.(time.Time)
		return ok && a.Unix() == b.Unix()
	case float32:
		b, ok := b.(float32)
		return ok && math.Float32bits(a) == math.Float32bits(b)
	case float64:
		b, ok := b.(float64)
		return ok && math.Float64bits(a) == math.Float64bits(b)
	case int:
		return equalValues(int32(a), b)
	}
	if n, ok := b.(int); ok {
		b = int32(n)
	}
	return a == b
}
