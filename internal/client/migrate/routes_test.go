package migrate

import (
	"strings"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"
)

func TestOwnExchangeOnlyIfItLeadsToTheQueueAlone(t *testing.T) {
	var r Routes
	for name, kind := range map[string]string{"": "direct", "events": "topic", "all": "fanout", "chain": "direct", "hash": "x-consistent-hash"} {
		r.AddExchange(name, kind)
	}
	r.AddBinding("events", "order.*", "orders", true)
	r.AddBinding("events", "order.#", "orders", true)
	r.AddBinding("events", "*.paid", "audit", true)
	r.AddBinding("all", "", "orders", true)
	r.AddBinding("chain", "k", "orders", true)
	r.AddBinding("chain", "k", "orders", false)
	r.AddBinding("hash", "1", "orders", true)
	for _, c := range []struct {
		exchange, key string
		headers       amqp.Table
		want          bool
	}{
		{"", "orders", nil, true},
		{"", "elsewhere", nil, false},
		{"", "orders", amqp.Table{"CC": []any{"audit"}}, false},
		{"events", "order.new", nil, true},
		{"events", "order.paid", nil, false},
		{"events", "bill.paid", nil, false},
		{"events", "unbound", nil, false},
		{"all", "any", nil, true},
		{"chain", "k", nil, false},
		{"hash", "1", nil, false},
		{"missing", "orders", nil, false},
	} {
		if got := r.onlyTo("orders", &amqp.Delivery{Exchange: c.exchange, RoutingKey: c.key, Headers: c.headers}); got != c.want {
			t.Errorf("exchange %q, key %q, headers %v: %v", c.exchange, c.key, c.headers, got)
		}
	}
}

func TestStandInsHaveValidAndDifferentNames(t *testing.T) {
	long := strings.Repeat("q", 254)
	if a, b := StandIn(long+"a"), StandIn(long+"b"); a == b || len(a) > 255 || StandIn("orders") != "warren.moved.orders" {
		t.Errorf("%q, %q, %q", a, b, StandIn("orders"))
	}
}
