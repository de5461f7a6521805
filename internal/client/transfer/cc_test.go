package transfer_test

import (
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/broker"
)

// TestCC: an exchange routes the copy by its header CC, too. A queue as the target is the only one that gets it.
func TestCC(t *testing.T) {
	for _, c := range []struct {
		value map[string]any
		want  map[string]int
	}{
		{map[string]any{"dest-exchange": "amq.direct"}, map[string]int{"copied": 1, "to": 0}},
		{map[string]any{"dest-exchange": "amq.direct", "dest-exchange-key": "to"}, map[string]int{"copied": 1, "to": 1}},
		{map[string]any{"dest-queue": "to"}, map[string]int{"copied": 0, "to": 1}},
	} {
		n := open(t, broker.Config{})
		ch := n.channel()
		declare(t, ch, "from", nil)
		must(t, ch.QueueBind("from", "", "amq.fanout", false, nil))
		for queue := range c.want {
			declare(t, ch, queue, nil)
			must(t, ch.QueueBind(queue, queue, "amq.direct", false, nil))
		}
		must(t, ch.Publish("amq.fanout", "unbound", false, false, amqp.Publishing{Headers: amqp.Table{"CC": []any{"copied"}}}))
		c.value["src-queue"] = "from"
		n.shovel("s", c.value)
		n.await("forwarded", "1")
		for queue, want := range c.want {
			if got := declare(t, ch, queue, nil); got != want {
				t.Errorf("%v: %d messages in %s, want %d", c.value, got, queue, want)
			}
		}
	}
}
