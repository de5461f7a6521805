package channel

import (
	"strings"
	"testing"
	"time"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/catalog"
)

// fillBehindHeldKey makes the queue "q" with a limit of three messages. Message 1 is a dead letter that holds the key "a", and
// 2, 3 and 4 wait for it.
func fillBehindHeldKey(t *testing.T, b *restarted, kind string, limit amqp.Table, failedArgs ...any) {
	b.declare("failed", failedArgs...)
	b.declare("q", "x-queue-type", kind, "x-key", "order", "x-key-on-dead", "hold", "x-dead-letter-exchange", "", "x-dead-letter-routing-key", "failed")
	setPolicy(t, b.e, catalog.Policies, "limit", "^q$", limit)
	b.publish("q", arguments("order", "a"), 1)
	rejectAll(t, b.e, "q")
	b.publish("q", arguments("order", "a"), 2, 3, 4)
	sameIDs(t, "while the key is held", idsIn(t, b.e, "q"))
}

// The dead letter of a held key gets back into a queue that its followers have filled, and comes first.
func TestDeadLetterComesBackToAFullQueue(t *testing.T) {
	for name, limit := range map[string]amqp.Table{
		"classic drop-head":          arguments("max-length", 3),
		"classic bytes":              arguments("max-length-bytes", 3*8),
		"classic reject-publish":     arguments("max-length", 3, "overflow", "reject-publish"),
		"classic reject-publish-dlx": arguments("max-length", 3, "overflow", "reject-publish-dlx"),
		"quorum drop-head":           arguments("max-length", 3),
		"quorum reject-publish":      arguments("max-length", 3, "overflow", "reject-publish"),
	} {
		kind, _, _ := strings.Cut(name, " ")
		t.Run(name+", redriven", func(t *testing.T) {
			inEachRestart(t, func(t *testing.T, b *restarted) {
				fillBehindHeldKey(t, b, kind, limit)
				b.publish("q", arguments("order", "a", "warren-job", "1"), 1)
				b.restart()
				_, tag := b.get("q")
				must(t, b.ch.Nack(tag, false, true))
				b.ch.conn.Flush()
				sameIDs(t, "delivered", idsIn(t, b.e, "q"), 1, 2, 3, 4)
			})
		})
		t.Run(name+", as a dead letter", func(t *testing.T) {
			inEachRestart(t, func(t *testing.T, b *restarted) {
				fillBehindHeldKey(t, b, kind, limit, "x-queue-type", "quorum", "x-message-ttl", 1000, "x-dead-letter-exchange", "",
					"x-dead-letter-routing-key", "q", "x-dead-letter-strategy", "at-least-once", "x-overflow", "reject-publish")
				b.restart()
				b.wait(time.Minute)
				sameIDs(t, "delivered", idsIn(t, b.e, "q"), 1, 2, 3, 4)
			})
		})
	}
}

// The messages that wait for a held key do not push out those with other keys. If one of them is redriven, it does not
// count as the dead letter that holds the key.
func TestHeldKeyLeavesRoomForOthers(t *testing.T) {
	inEachRestart(t, func(t *testing.T, b *restarted) {
		fillBehindHeldKey(t, b, "classic", arguments("max-length", 3))
		b.restart()
		b.publish("q", arguments("order", "b"), 5)
		sameIDs(t, "the other key", idsIn(t, b.e, "q"), 5)
		sameIDs(t, "dead letters", idsIn(t, b.e, "failed"), 1, 2)
		b.publish("q", arguments("order", "a", "x-death", amqp.Array{arguments("queue", "q", "reason", "maxlen")}), 2)
		sameIDs(t, "the key is still held", idsIn(t, b.e, "q"))
	})
}
