package mover

import (
	"context"
	"slices"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"
)

func results(outcomes []Outcome) (all []Result) {
	for _, o := range outcomes {
		all = append(all, o.Result)
	}
	return all
}

func TestEachCopyHasItsOwnOutcome(t *testing.T) {
	n := open(t)
	n.declare("open", nil)
	n.declare("small", amqp.Table{"x-max-length": 1, "x-overflow": "reject-publish"})
	n.declare("unique", amqp.Table{"x-message-deduplication": true})
	must(t, n.ch.QueueBind("open", "", "amq.headers", false, amqp.Table{"wanted": true}))
	to := func(exchange, key string, headers amqp.Table) Copy {
		return Copy{To: Route{exchange, key}, Message: amqp.Publishing{Headers: headers}} // no ids, and equal bodies
	}
	twin := to("", "unique", amqp.Table{"x-deduplication-header": "a"})
	again := twin
	again.Again = true
	var copies []Copy
	var want []Result
	for _, c := range []struct {
		Copy
		Result
	}{
		{to("", "open", nil), Stored}, {to("", "missing", nil), Unroutable}, {to("", "small", nil), Stored}, {to("", "small", nil), Refused},
		{to("missing", "", nil), Refused}, {to("", "open", amqp.Table{"bad": uint64(1)}), Refused},
		{to("amq.headers", "", nil), Unroutable}, {to("amq.headers", "", amqp.Table{"wanted": false}), Unroutable},
		{to("amq.headers", "", amqp.Table{"wanted": true}), Stored}, {twin, Stored}, {twin, Duplicate}, {again, Stored},
	} {
		copies, want = append(copies, c.Copy), append(want, c.Result)
	}
	outcomes := NewTarget(n.connect("guest")).Publish(t.Context(), copies)
	if got := results(outcomes); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	for i, o := range outcomes {
		if (o.Err == nil) != (o.Result == Stored) {
			t.Errorf("copy %d is %v with the error %v", i, o.Result, o.Err)
		}
	}
	if got := len(n.drain("open")); got != 2 {
		t.Errorf("%d copies have arrived, want 2", got)
	}
}

// RabbitMQ may return a message without the header BCC that tells two copies apart.
func TestReturnInDoubtStoresNeither(t *testing.T) {
	copies := []Copy{{Message: amqp.Publishing{Headers: amqp.Table{"BCC": []any{"a"}}}}, {}, {Message: amqp.Publishing{Body: []byte("other")}}}
	for body, want := range map[string][]Result{"": {Unknown, Unknown, Stored}, "other": {Stored, Stored, Unroutable}, "strange": {Unknown, Unknown, Unknown}} {
		outcomes := []Outcome{{Result: Stored}, {Result: Stored}, {Result: Stored}}
		if applyReturns([]amqp.Return{{Body: []byte(body)}}, copies, outcomes); !slices.Equal(results(outcomes), want) {
			t.Errorf("after the return of %q: %v, want %v", body, results(outcomes), want)
		}
	}
}

func TestRouteAndUserID(t *testing.T) {
	n := open(t)
	n.put("users/plain", `{"password":"plain","tags":""}`)
	n.put("permissions/%2F/plain", `{"configure":"","write":".*","read":""}`)
	n.declare("to", nil)
	n.declare("cc", nil)
	c := Copy{To: Route{Key: "to"}, Seen: &Route{"tasks", "mail"}, Message: amqp.Publishing{UserId: "other", Headers: amqp.Table{"CC": []any{"cc"}}}}
	for user, want := range map[string]struct {
		id      string
		changed Change
	}{"guest": {"other", 0}, "plain": {"", ChangedUserID}} {
		for _, o := range NewTarget(n.connect(user)).Publish(t.Context(), []Copy{c, c}) {
			d, _, err := n.ch.Get("to", true)
			if must(t, err); o.Result != Stored || o.Changed != want.changed || d.UserId != want.id || d.Exchange != "tasks" || d.RoutingKey != "mail" {
				t.Errorf("as %s: %+v, and the consumer sees %q, %q and the user %q", user, o, d.Exchange, d.RoutingKey, d.UserId)
			}
		}
	}
	if got := len(n.drain("cc")); got > 0 {
		t.Errorf("CC has routed %d copies", got)
	}
	rabbit := &amqp.Connection{Properties: amqp.Table{"product": "RabbitMQ"}}
	if got := Changes(rabbit, &c); got != ChangedRoute|ChangedUserID|ChangedCC {
		t.Errorf("at RabbitMQ: %v", got)
	}
}

func TestMissingConfirmIsUnknown(t *testing.T) {
	for _, cut := range []bool{false, true} {
		n := open(t)
		n.declare("to", nil)
		n.Faults().HoldConfirms()
		ctx, cancel := context.WithCancel(t.Context())
		target, outcomes := NewTarget(n.connect("guest")), make(chan []Outcome)
		go func() { outcomes <- target.Publish(ctx, []Copy{{To: Route{Key: "to"}}, {To: Route{Key: "to"}}}) }()
		eventually(t, "the first copy arrives", func() bool { return len(n.drain("to")) > 0 })
		if cut {
			n.Faults().CutConnections()
		} else {
			cancel()
		}
		if got := results(<-outcomes); !slices.Equal(got, []Result{Unknown, Unknown}) {
			t.Errorf("cut %v: %v", cut, got)
		}
		cancel()
	}
}
