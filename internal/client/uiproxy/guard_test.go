package uiproxy

import (
	"testing"

	client "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/mgmt/rows"
)

func TestWhichQueuesAreHeld(t *testing.T) {
	limit := func(n float64) rows.Table { return rows.Table{"x-delivery-limit": n} }
	for _, c := range []struct {
		version, kind     string
		arguments, policy rows.Table
		held              bool
	}{
		{"3.10.8", "classic", nil, nil, true},
		{"4.3.6", "stream", nil, nil, false},
		{"4.3.6", "quorum", limit(0), nil, true},
		{"5.0.0", "quorum", nil, nil, true},
		{"4.3.6", "quorum", rows.Table{"x-delayed-retry-type": "failed"}, nil, true},
		{"4.3.6", "quorum", rows.Table{"x-delayed-retry-type": "all"}, nil, false},
		{"4.3.6", "quorum", nil, rows.Table{"delayed-retry-type": "returned"}, false},
		{"4.2.1", "quorum", nil, nil, false}, // the default limit is 20
		{"4.2.1", "quorum", limit(-1), nil, true},
		{"4.2.1", "quorum", limit(-1), rows.Table{"delivery-limit": 5.0}, false},
		{"3.13.7", "quorum", nil, nil, true},
		{"3.13.7", "quorum", limit(3), nil, false},
		{"", "quorum", nil, nil, false},
	} {
		if why := whyNotHeld(&rows.Queue{Type: c.kind, Arguments: c.arguments, Policy: c.policy}, c.version); (why == "") != c.held {
			t.Errorf("%+v: %q", c, why)
		}
	}
}

// What the client library cannot represent comes back from its types as it was.
func TestOddProperties(t *testing.T) {
	twice := amqp.Table{{Key: "a", Value: int8(1)}, {Key: "a", Value: int8(2)}}
	for _, want := range []amqp.Properties{
		{},
		{Flags: amqp.FlagHeaders},
		{Flags: amqp.FlagPriority | amqp.FlagType | amqp.FlagTimestamp | amqp.FlagClusterID, ClusterID: "c"},
		{Flags: amqp.FlagHeaders, Headers: append(twice[:2:2], amqp.Field{Key: "nested", Value: amqp.Array{twice}})},
	} {
		m := publishing(want, nil)
		if got := propertiesOf(&client.Delivery{Headers: m.Headers, Timestamp: m.Timestamp}); string(got.AppendTo(nil)) != string(want.AppendTo(nil)) {
			t.Errorf("%+v, want %+v", got, want)
		}
	}
}
