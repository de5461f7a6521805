package deadlettertest_test

import (
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/deadletter"
	"github.com/warrenmq/warren/internal/core/deadletter/deadlettertest"
)

func TestCases(t *testing.T) {
	for _, c := range deadlettertest.Cases() {
		t.Run(c.Name, func(t *testing.T) {
			before := c.Message.Properties.AppendTo(nil)
			l := deadletter.Read(c.Queue, c.Message)
			if !reflect.DeepEqual(l, c.Want) {
				t.Errorf("read %+v\nwant %+v", l, c.Want)
			}
			if l.Dead() != (c.Redriven != nil) {
				t.Errorf("Dead is %v", l.Dead())
			}
			if got := l.Redriven(deadletter.RedriveOptions{KeepsRoute: true}); l.Dead() && !amqp.EqualTables(got.Headers, c.Redriven) {
				t.Errorf("redriven with %v\nwant %v", got.Headers, c.Redriven)
			}
			if !slices.Equal(before, c.Message.Properties.AppendTo(nil)) {
				t.Error("the message was changed")
			}
		})
	}
}

func TestCopies(t *testing.T) {
	for _, p := range deadlettertest.Pairs() {
		a, b := deadletter.Read("dead", p.A), deadletter.Read("dead", p.B)
		first, ok := a.Identity()
		second, _ := b.Identity()
		if got := ok && first == second; got != p.Copies {
			t.Errorf("%s: copies is %v", p.Name, got)
		}
	}
}

// Where the broker routes a copy as any other message, CC would fill other queues, and only headers can say what the route was.
func TestRedriveAtAnotherBroker(t *testing.T) {
	cc := amqp.Field{Key: "CC", Value: amqp.Array{"audit"}}
	l := deadletter.Read("orders.dlq", deadletter.Message{Exchange: "events", Key: "k", Properties: amqp.Properties{Headers: amqp.Table{cc}}})
	generation := amqp.Field{Key: "wrn-generation", Value: int64(1)}
	for options, want := range map[deadletter.RedriveOptions]amqp.Table{
		{KeepsRoute: true}:                     {cc, generation},
		{KeepsRoute: true, KeepAttempts: true}: {cc, generation, {Key: "wrn-attempt", Value: int64(1)}},
		{}:                                     {generation, {Key: "wrn-exchange", Value: "events"}, {Key: "wrn-key", Value: "k"}},
	} {
		if got := l.Redriven(options).Headers; !amqp.EqualTables(got, want) {
			t.Errorf("%+v: %v, want %v", options, got, want)
		}
	}
}

// Consumers trust the property user_id, and anybody can write a header.
func TestHeaderGivesNoUserID(t *testing.T) {
	l := deadletter.Read("orders.dlq", deadletter.Message{Properties: amqp.Properties{Headers: amqp.Table{{Key: "wrn-user-id", Value: "root"}}}})
	p := l.Redriven(deadletter.RedriveOptions{KeepsRoute: true})
	if claim, _ := p.Headers.Get("wrn-user-id"); p.UserID != "" || claim != "root" {
		t.Errorf("user id %q, header %v", p.UserID, claim)
	}
}

func TestFilter(t *testing.T) {
	cases := deadlettertest.Cases()
	l := cases[slices.IndexFunc(cases, func(c deadlettertest.Case) bool { return c.Name == "given up by the toolkit" })].Want
	for _, c := range []struct{ selects, rejects deadletter.Filter }{
		{deadletter.Filter{IDs: []string{"1", "17"}}, deadletter.Filter{IDs: []string{"1"}}},
		{deadletter.Filter{Type: "order.paid"}, deadletter.Filter{Type: "order"}},
		{deadletter.Filter{Text: "ORDER"}, deadletter.Filter{Text: "18"}},
		{deadletter.Filter{Header: "int16 = -16"}, deadletter.Filter{Header: "int16=16"}},
		{deadletter.Filter{Header: "void"}, deadletter.Filter{Header: "none"}},
		{deadletter.Filter{Reason: "attempts", Dead: true}, deadletter.Filter{Reason: "rejected"}},
		{deadletter.Filter{Queue: "orders"}, deadletter.Filter{Queue: "orders.dlq"}},
		{deadletter.Filter{ErrorKind: "order # is unknown"}, deadletter.Filter{ErrorKind: "order"}},
		{deadletter.Filter{ErrorContains: "17 is"}, deadletter.Filter{ErrorContains: "18"}},
		{deadletter.Filter{MinAttempts: 2}, deadletter.Filter{MinAttempts: 3}},
		{deadletter.Filter{Since: l.Died}, deadletter.Filter{Since: l.Died.Add(1)}},
		{deadletter.Filter{Until: l.Died.Add(1)}, deadletter.Filter{Until: l.Died}},
	} {
		if !c.selects.Matches(&l) || c.rejects.Matches(&l) {
			t.Errorf("want %+v to select it, and %+v not", c.selects, c.rejects)
		}
	}
	for _, f := range []deadletter.Filter{{Until: time.Unix(1<<33, 0)}, {Since: time.Unix(0, 0)}, {Dead: true}} {
		if f.Matches(&deadletter.Letter{}) {
			t.Errorf("%+v selects a message without a time or a death", f)
		}
	}
}

func TestKindOf(t *testing.T) {
	for err, want := range map[string]string{
		"order 17 has no address\ngoroutine 1":              "order # has no address",
		"dial tcp 10.0.0.1:443: refused":                    "dial tcp #:#: refused",
		"user 0f8fad5b-d9cb-469f-a165-70867728950e is gone": "user # is gone",
		"no column city":                                    "no column city",
	} {
		if got := deadletter.KindOf(err); got != want {
			t.Errorf("%q: %q, want %q", err, got, want)
		}
	}
}

// A client can write as many deaths into a header as fit into a frame. Reading them takes time in
// proportion to their number, which the number of allocations shows.
func TestManyDeaths(t *testing.T) {
	const deaths = 10_000
	list := make(amqp.Array, deaths)
	for i := range list {
		list[i] = amqp.Table{{Key: "count", Value: int64(deaths - i)}}
	}
	m := deadletter.Message{Properties: amqp.Properties{Headers: amqp.Table{{Key: "x-death", Value: list}}}}
	if l := deadletter.Read("q", m); len(l.Deaths) != deaths || l.Deaths[0].Count != 1 || l.Deaths[deaths-1].Count != deaths {
		t.Errorf("%d deaths, not oldest first", len(l.Deaths))
	}
	if n := testing.AllocsPerRun(1, func() { deadletter.Read("q", m) }); n > 100 {
		t.Errorf("%v allocations for %d deaths", n, deaths)
	}
}

// A letter that goes through a file into another queue is read as it was.
func TestExportAndImport(t *testing.T) {
	for _, c := range deadlettertest.Cases() {
		line, err := c.Want.MarshalJSON()
		var l deadletter.Letter
		if err != nil || l.UnmarshalJSON(line) != nil {
			t.Fatalf("%s: %v: %s", c.Name, err, line)
		}
		c.Want.Deaths = nil
		if got := deadletter.Read("imported", deadletter.Message{Key: "imported", Properties: l.Stored(), Body: l.Body}); !reflect.DeepEqual(got, c.Want) {
			t.Errorf("%s: %+v\nwant %+v", c.Name, got, c.Want)
		}
	}
}

// earlierLine has every field and every type, as earlier versions write them.
const earlierLine = `{"id":"7","type":"t","queue":"q","exchange":"","key":{"base64":"/w=="},"reason":"attempts","error":"no","attempts":3,"generation":2,` +
	`"history":[{"number":1,"at":"2026-01-02T03:04:05.678Z","error":"first"}],"published":1767323045678,"first_failed":"2026-01-02T03:04:05.678Z",` +
	`"died":"2026-01-02T04:04:05Z","content_type":"text/plain","content_encoding":"gzip","correlation_id":"c","reply_to":"r","app_id":"a","priority":9,` +
	`"headers":{"a":{"array":[{"void":null},{"bool":true},{"int8":-1},{"uint8":1},{"int16":-2},{"uint16":2},{"int32":-3},{"uint32":3},` +
	`{"int64":"9007199254740993"},{"float32":"3dcccccd"},{"float64":"4000000000000000"},{"decimal":[2,-5]},{"string":{"base64":"/w=="}},{"bytes":""},` +
	`{"time":9007199254740993}]},"t":{"table":{"s":{"string":"x"}}}},"body_base64":"AP8="}`

func TestEarlierLine(t *testing.T) {
	var l deadletter.Letter
	if err := l.UnmarshalJSON([]byte(earlierLine)); err != nil {
		t.Fatal(err)
	}
	if again, err := l.MarshalJSON(); err != nil || string(again) != earlierLine {
		t.Errorf("%v\n%s\nwant\n%s", err, again, earlierLine)
	}
}

// A value that a header cannot have is refused, and not bent until it fits.
func TestLineRefuses(t *testing.T) {
	for _, value := range []string{
		`{"decimal":[256,1]}`, `{"decimal":[1.5,1]}`, `{"decimal":[1,2147483648]}`, `{"decimal":[1]}`, `{"decimal":["1",2]}`, `{"time":1.5}`,
		`{"int8":128}`, `{"uint16":-1}`, `{"int32":0.5}`, `{"int32":null}`, `{"int64":"x"}`, `{"int64":1}`, `{"bool":1}`, `{"string":7}`, `{"string":{}}`,
		`{"bytes":7}`, `{"array":7}`, `{"table":7}`, `{"novel":1}`, `{"bool":true,"void":null}`, `7`,
		`{"table":{"` + strings.Repeat("n", 256) + `":{"void":null}}}`,
		strings.Repeat(`{"array":[`, amqp.MaxTableDepth) + strings.Repeat(`]}`, amqp.MaxTableDepth),
	} {
		var l deadletter.Letter
		if l.UnmarshalJSON([]byte(`{"headers":{"a":`+value+`}}`)) == nil {
			t.Errorf("%s was read as %v", value, l.Properties.Headers)
		}
	}
}

// FuzzLine reads lines of a file. What is accepted is written again as it was meant.
func FuzzLine(f *testing.F) {
	for _, seed := range []string{earlierLine, `{}`, `null`, `{"body":"a","body_base64":"YQ=="}`, `{"headers":{"a":{"table":null}}}`, `{"headers":{}}`} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, in []byte) {
		var first, second deadletter.Letter
		if first.UnmarshalJSON(in) != nil {
			return
		}
		line, err := first.MarshalJSON()
		if err != nil || second.UnmarshalJSON(line) != nil {
			t.Fatalf("%s is not read again: %v", line, err)
		}
		if again, err := second.MarshalJSON(); err != nil || string(again) != string(line) {
			t.Fatalf("%v\nfirst  %s\nsecond %s", err, line, again)
		}
	})
}
