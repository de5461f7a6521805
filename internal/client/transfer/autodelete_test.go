package transfer_test

import (
	"net/http"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/broker"
)

// TestAutoDeleteSource: what a shovel has not moved is still there after its restart and its end.
func TestAutoDeleteSource(t *testing.T) {
	for _, durable := range []bool{true, false} {
		n := open(t, broker.Config{})
		ch := n.channel()
		_, err := ch.QueueDeclare("from", durable, true, false, false, nil)
		must(t, err)
		declare(t, ch, "full", amqp.Table{"x-max-length": 3, "x-overflow": "reject-publish"})
		for range 10 {
			must(t, ch.Publish("", "from", false, false, amqp.Publishing{}))
		}
		left := func(want int) {
			t.Helper()
			eventually(t, "the rest is back", func() bool {
				q, err := ch.QueueDeclarePassive("from", durable, true, false, false, nil)
				must(t, err)
				return q.Messages == want
			})
		}
		n.shovel("s", map[string]any{"src-queue": "from", "src-predeclared": true, "dest-queue": "full"})
		n.await("blocked_status", "blocked")
		n.await("reason", "full") // and not just slow
		n.ask(http.MethodDelete, "shovels/vhost/%2F/s/restart", "")
		n.ask(http.MethodDelete, "shovels/vhost/%2F/s", "")
		left(7)

		declare(t, ch, "open", nil)
		n.shovel("two", map[string]any{"src-queue": "from", "src-predeclared": true, "dest-queue": "open", "src-delete-after": 2})
		eventually(t, "two are moved", func() bool { return declare(t, ch, "open", nil) == 2 })
		left(5)
	}
}
