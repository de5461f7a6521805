// Package deadlettertest has the one list of cases for the rules of package deadletter. The tests of
// that package, of the management API and of package reliable all run it, so their results cannot differ.
//
// Every message can be published by any client, and has only what the client library can express.
// Each call returns new values, so any goroutine may call it.
package deadlettertest

import (
	"slices"
	"strings"
	"time"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/deadletter"
)

// Case is a message in a queue, and what the rules make of it.
type Case struct {
	Name  string
	Queue string // the queue that holds the message
	// Message is published to a fanout exchange with the name Message.Exchange, to which only Queue is bound.
	Message deadletter.Message
	// Want is what Read returns. Its tables are in the order of their names.
	Want deadletter.Letter
	// Redriven are the headers that the consumer of Want.Queue sees after a redrive at a broker that
	// keeps routes, apart from those that a job adds. It is nil if the letter names no queue.
	Redriven amqp.Table
}

// table makes a table of names and values, in the order of the names.
func table(pairs ...any) (t amqp.Table) {
	for pair := range slices.Chunk(pairs, 2) {
		t = append(t, amqp.Field{Key: pair[0].(string), Value: pair[1]})
	}
	return with(t)
}

// with returns a new table with the fields of all, in the order of their names.
func with(tables ...amqp.Table) amqp.Table {
	t := slices.Concat(tables...)
	slices.SortFunc(t, func(a, b amqp.Field) int { return strings.Compare(a.Key, b.Key) })
	return t
}

// own are headers of a publisher, of every type.
func own() amqp.Table {
	return table("bool", false, "int8", int8(-8), "uint8", uint8(8), "int16", int16(-16), "uint16", uint16(16), "int32", int32(0), "uint32", uint32(32),
		"int64", int64(1<<63-1), "float32", float32(0.1), "float64", 2.0, "decimal", amqp.Decimal{Scale: 2, Value: 1050}, "string", "",
		"bytes", []byte{0, 0xff}, "time", amqp.Timestamp(1_700_000_000), "void", nil, "table", table("list", amqp.Array{int16(1), "x", nil}))
}

func properties(headers ...amqp.Table) amqp.Properties {
	return amqp.Properties{
		Flags: amqp.FlagHeaders | amqp.FlagContentType | amqp.FlagDeliveryMode | amqp.FlagPriority | amqp.FlagCorrelationID | amqp.FlagReplyTo |
			amqp.FlagMessageID | amqp.FlagTimestamp | amqp.FlagType | amqp.FlagAppID,
		Headers: with(append(headers, own())...), ContentType: "application/json", DeliveryMode: 2, Priority: 3, CorrelationID: "c", ReplyTo: "r",
		MessageID: "17", Timestamp: 1_600_000_000, Type: "order.paid", AppID: "shop",
	}
}

const (
	body        = `{"order":17}`
	diedSeconds = 1_700_000_100
	// delayKey is the beginning of a routing key in the delay network.
	delayKey = "0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.1."
)

func died() time.Time { return time.Unix(diedSeconds, 0).UTC() }

func death(queue, reason, exchange string, keys ...any) amqp.Table {
	return table("count", int64(1), "queue", queue, "reason", reason, "exchange", exchange, "routing-keys", amqp.Array(keys), "time", amqp.Timestamp(diedSeconds))
}

func deaths(list ...any) amqp.Table { return table("x-death", amqp.Array(list)) }

func message(exchange, key string, headers ...amqp.Table) deadletter.Message {
	return deadletter.Message{Exchange: exchange, Key: key, Properties: properties(headers...), Body: []byte(body)}
}

// letter completes what Read returns with the message of all cases.
func letter(l deadletter.Letter, headers ...amqp.Table) deadletter.Letter {
	l.Properties, l.Body = properties(headers...), []byte(body)
	return l
}

// Cases returns the cases of reading and redriving.
func Cases() []Case { return append(serverCases(), toolkitCases()...) }

func serverCases() []Case {
	first := with(own(), table("wrn-generation", int64(1)))
	paid := func(queue, reason string, earlier ...deadletter.Death) deadletter.Letter {
		return deadletter.Letter{Queue: queue, Exchange: "events", Key: "order.paid", Reason: reason, Died: died(),
			Deaths: append(earlier, deadletter.Death{Queue: queue, Reason: reason, Count: 1, At: died()})}
	}
	rejected := deaths(death("orders", "rejected", "events", "order.paid"))
	again := paid("orders", "rejected")
	again.Generation = 2
	return []Case{
		{"rejected", "dead", message("dlx", "dead", rejected, table("x-first-death-queue", "orders", "x-last-death-reason", "rejected")),
			letter(paid("orders", "rejected")), first},
		{"the newest death counts", "dead", message("dlx", "k", deaths(death("second", "maxlen", "events", "order.paid"), death("first", "expired", "in", "k"))),
			letter(paid("second", "maxlen", deadletter.Death{Queue: "first", Reason: "expired", Count: 1, At: died()})), first},
		{"parked", "parked", message("dlx", "k", rejected, table("x-parked-reason", "rejected")), letter(paid("orders", "rejected")), first},
		{"the delay of a publisher stays", "dead", message("dlx", "k", rejected, table("x-delay", int32(5))),
			letter(paid("orders", "rejected"), table("x-delay", int32(5))), with(first, table("x-delay", int32(5)))},
		{"dead again after a job's redrive", "dead", message("dlx", "k", rejected, table("wrn-generation", int32(2), "warren-job", "1-1", "warren-before", table("a", "b"))),
			letter(again), with(own(), table("wrn-generation", int64(3)))},
		{"only the name of its queue", "orders.dlq", message("dlx", "k"), letter(deadletter.Letter{Queue: "orders", Exchange: "dlx", Key: "k"}), first},
		{"no dead letter", "other", message("events", "k"), letter(deadletter.Letter{Exchange: "events", Key: "k"}), nil},
		{"records of the wrong type", "other", message("events", "k", table("x-death", "yes", "wrn-queue", int32(1), "wrn-attempt", "2", "wrn-died", "never")),
			letter(deadletter.Letter{Exchange: "events", Key: "k"}), nil},
	}
}

func toolkitCases() []Case {
	at := died().Add(1500 * time.Millisecond)
	stamp := at.Format(time.RFC3339Nano)
	route := table("wrn-exchange", "events", "wrn-key", "order.paid")
	retried := with(route, table("wrn-attempt", int64(2), "wrn-error", "order 17 is unknown", "wrn-first-failed", stamp,
		"wrn-history", amqp.Array{table("attempt", int64(1), "at", stamp, "error", "timeout")}))
	failed := func(reason string, when time.Time, record ...deadletter.Death) deadletter.Letter {
		return letter(deadletter.Letter{Queue: "orders", Exchange: "events", Key: "order.paid", Reason: reason, Error: "order 17 is unknown", Attempts: 2,
			History: []deadletter.Attempt{{Number: 1, At: at, Error: "timeout"}}, Deaths: record, FirstFailed: at, Died: when})
	}
	first := with(own(), table("wrn-generation", int64(1)))
	waited := death("wrn.v1.d250.L00", "expired", "wrn.v1.d250.L00", delayKey+"orders")
	return []Case{
		{"given up by the toolkit", "orders.dlq", message("wrn.v1.dlx", "orders", retried, table("wrn-queue", "orders", "wrn-reason", "attempts", "wrn-died", stamp)),
			failed("attempts", at), with(first, route)},
		{"dead-lettered by the server after a retry", "orders.dlq",
			message("wrn.v1.dlx", "orders", retried, table("x-delay", int64(250)), deaths(death("orders", "delivery_limit", "wrn.v1.delayed", "orders"), waited)),
			failed("delivery_limit", died(), deadletter.Death{Queue: "orders", Reason: "delivery_limit", Count: 1, At: died()}), with(first, route)},
		{"lost on its way to a retry", "wrn.v1.lost", message("wrn.v1.d250.out", delayKey+"orders", retried, deaths(waited)),
			failed(deadletter.ReasonNoQueue, time.Time{}), with(first, route)},
		{"lost after a publisher's delay", "wrn.v1.lost", message("wrn.v1.d250.out", delayKey+"a.b", deaths(waited)),
			letter(deadletter.Letter{Queue: "a.b", Key: "a.b", Reason: deadletter.ReasonNoQueue}), first},
		{"arrived after a delay", "orders", message("wrn.v1.d250.out", delayKey+"orders", deaths(waited)),
			letter(deadletter.Letter{Exchange: "wrn.v1.d250.out", Key: delayKey + "orders"}), nil},
	}
}

// Pair is two dead letters of the work queue "orders" in one queue. They are published as those of a Case.
type Pair struct {
	Name   string
	A, B   deadletter.Message
	Copies bool // a redrive that leaves out copies sends only A
}

// Pairs returns the cases of which letters are copies of each other.
func Pairs() []Pair {
	dead := func(change func(m *deadletter.Message), headers ...any) deadletter.Message {
		m := message("dlx", "orders", table("wrn-queue", "orders", "wrn-reason", "attempts", "wrn-attempt", int64(2), "wrn-exchange", "events", "wrn-key", "order.paid"))
		for _, f := range table(headers...) {
			m.Properties.Headers = m.Properties.Headers.Set(f.Key, f.Value)
		}
		if change != nil {
			change(&m)
		}
		return m
	}
	noID := func(m *deadletter.Message) {
		m.Properties.MessageID, m.Properties.Flags = "", m.Properties.Flags&^amqp.FlagMessageID
	}
	a := dead(nil)
	return []Pair{
		{"the same", a, dead(nil), true},
		{"another error and time", a, dead(nil, "wrn-error", "other", "wrn-died", died().Format(time.RFC3339)), true},
		{"headers in another order", a, dead(func(m *deadletter.Message) { slices.Reverse(m.Properties.Headers) }), true},
		{"no id", dead(noID), dead(noID), false},
		{"another id", a, dead(func(m *deadletter.Message) { m.Properties.MessageID = "18" }), false},
		{"another body", a, dead(func(m *deadletter.Message) { m.Body = []byte("{}") }), false},
		{"another type", a, dead(func(m *deadletter.Message) { m.Properties.Type = "order.shipped" }), false},
		{"another correlation id", a, dead(func(m *deadletter.Message) { m.Properties.CorrelationID = "d" }), false},
		{"another timestamp", a, dead(func(m *deadletter.Message) { m.Properties.Timestamp++ }), false},
		{"another key", a, dead(nil, "wrn-key", "order.shipped"), false},
		{"another exchange", a, dead(nil, "wrn-exchange", "audit"), false},
		{"another header", a, dead(nil, "event", "shipped"), false},
		{"a header of another type", a, dead(nil, "int32", int64(0)), false},
		{"another attempt", a, dead(nil, "wrn-attempt", int64(3)), false},
		{"another generation", a, dead(nil, "wrn-generation", int64(1)), false},
	}
}
