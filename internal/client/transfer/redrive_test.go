package transfer_test

import (
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/broker"
)

// People redrive with shovels. The exchange still remembers the value of each dead letter.
func TestDeadLettersAreNoDuplicatesOfThemselves(t *testing.T) {
	n := open(t, broker.Config{})
	ch := n.channel()
	must(t, ch.ExchangeDeclare("once", "x-message-deduplication", true, false, false, false, amqp.Table{"x-cache-size": 10}))
	declare(t, ch, "dead", nil)
	work := amqp.Table{"x-dead-letter-exchange": "", "x-dead-letter-routing-key": "dead"}
	declare(t, ch, "work", work)
	must(t, ch.QueueBind("work", "", "once", false, nil))
	must(t, ch.Publish("once", "", false, false, amqp.Publishing{Headers: amqp.Table{"x-deduplication-header": "a"}}))
	d, ok, err := ch.Get("work", false)
	if !ok {
		t.Fatal("the message has not arrived:", err)
	}
	must(t, d.Reject(false))
	n.shovel("back", map[string]any{"src-queue": "dead", "dest-exchange": "once"})
	eventually(t, "the dead letter is back", func() bool { return declare(t, ch, "work", work) == 1 })
}
