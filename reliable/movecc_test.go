package reliable_test

import (
	"reflect"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/brokertest"
	"github.com/warrenmq/warren/reliable"
)

func TestARetryKeepsItsCCAndGoesToNoOtherQueue(t *testing.T) {
	t.Parallel()
	for _, delay := range []time.Duration{0, time.Millisecond} {
		b := brokertest.New(t)
		ch, c, cc := confirming(t, b), open(t, b), []any{"bystander"}
		needed, err := c.Topology(reliable.Queue{Name: "bystander"}) // so the delay network leads there, too
		noError(t, err)
		noError(t, c.Declare(within(t, patience), needed))
		handled := failOnce(t, c, orders, delay, func() {})
		send(t, ch, "", "orders", amqp.Publishing{Headers: amqp.Table{"CC": cc}})
		until(t, "it is handled", func() bool { return handled.Len() == 1 })
		if got := handled.All()[0].Headers["CC"]; !reflect.DeepEqual(got, cc) {
			t.Errorf("after %v, CC is %v", delay, got)
		}
		if n := count(t, ch, "bystander"); n != 1 {
			t.Errorf("after %v, the queue that CC names has %d messages", delay, n)
		}
	}
}
