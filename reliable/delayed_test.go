package reliable_test

import (
	"context"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/brokertest"
	"github.com/warrenmq/warren/internal/testkit/toolkittest"
	"github.com/warrenmq/warren/reliable"
)

// The broker's exchange delays messages. Programs that use the delay network instead go on to work beside that: those
// of an older version, and those that may not declare anything where the exchange is missing.
func TestDelaysOfOtherVersions(t *testing.T) {
	t.Parallel()
	b := brokertest.New(t)
	b.Clock.Freeze()
	c := open(t, b)
	var seen toolkittest.Log[string]
	toolkittest.Consume(t, c, orders, func(_ context.Context, m *reliable.Message[string]) error {
		seen.Add(m.Body)
		return nil
	})
	const delay = 3 * time.Second
	publish := func(c *reliable.Client, body string) {
		t.Helper()
		if err := toolkittest.Publisher[string](t, c, reliable.ToQueue(orders)).Publish(within(t, patience), body, reliable.After(delay)); err != nil {
			t.Fatal(err)
		}
	}
	publish(c, "new")
	ch := plain(t, b)
	if n := count(t, ch, "amq.delayed.wrn.v1.delayed"); n != 1 {
		t.Errorf("the exchange delays %d messages", n)
	}
	exchange, key := reliable.DelayRoute(reliable.Quorum, delay, "orders") // as older versions do
	if err := ch.PublishWithContext(t.Context(), exchange, key, true, false, amqp.Publishing{Body: []byte(`"old"`), ContentType: "application/json"}); err != nil {
		t.Fatal(err)
	}
	arrived := func(n int) func() bool { // in the network, a message waits several times
		return func() bool {
			b.Clock.Advance(reliable.DelayUnit)
			return seen.Len() == n
		}
	}
	until(t, "both arrive", arrived(2))
	if err := ch.ExchangeDelete("wrn.v1.delayed", false, false); err != nil {
		t.Fatal(err)
	}
	publish(open(t, b, reliable.Config{Passive: true}), "passive")
	until(t, "the last one arrives", arrived(3))
}
