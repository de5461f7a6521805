package cli_test

import (
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/internal/cli/clitest"
	"github.com/warrenmq/warren/internal/cli/command"
)

// The policy spares the parking queue only where messages were parked in it.
func TestMigrateLetsNoParkedMessageExpire(t *testing.T) {
	t.Parallel()
	for _, key := range []string{"message-ttl", "expires"} {
		from, to := durableEnd(t, "/"), durableEnd(t, "/")
		from.put("/policies/%2F/all", map[string]any{"pattern": ".*", "definition": map[string]any{"parking-queue": "parked", key: 3_600_000}})
		from.queue("orders", amqp.Table{"x-max-length": 1}, 4)
		from.migrate(to, "", command.ExitFailed, "1 1 0 0 orders in /", "3 0 0 3 parked in /: the target would", "after 1h0m0s", key)
		to.put("/policies/%2F/keep", map[string]any{"pattern": "^parked$", "priority": 1, "definition": map[string]any{"overflow": "reject-publish"}})
		from.migrate(to, "", command.ExitOK, "3 messages moved")
		to.ready("orders") // what expires there is parked, too
		to.broker.Clock.Advance(2 * time.Hour)
		clitest.Eventually(t, func() bool { return to.ready("parked") == 4 }, func() string { return "messages are missing with " + key })
	}
}

func TestMigrateToAQueueWithAShorterTimeToLive(t *testing.T) {
	t.Parallel()
	to := peerEnd(t)
	from := durableEnd(t, to.vhost)
	from.queue("orders", nil, 2)
	to.queue("orders", amqp.Table{"x-message-ttl": 3_600_000}, 0)
	const flags = "--definitions=false --allow-memory-target "
	from.migrate(to, flags+"--dry-run", command.ExitOK, "2 would stay: the target would drop the messages after 1h0m0s")
	from.migrate(to, flags, command.ExitFailed, "2 0 0 2 orders in", "--allow-expiry")
	from.migrate(to, flags+"--allow-expiry", command.ExitOK, "2 messages moved")
}

func TestMigrateCopiesNoPolicyThatShortensAQueueOfTheTarget(t *testing.T) {
	t.Parallel()
	for list, key := range map[string]string{"policies": "max-length", "operator-policies": "max-length-bytes"} {
		from, to := durableEnd(t, "/"), durableEnd(t, "/")
		from.put("/"+list+"/%2F/short", map[string]any{"pattern": ".*", "definition": map[string]int{key: 2}})
		to.queue("new", nil, 5)
		for _, flags := range []string{"--dry-run", "", "--vhost /"} {
			from.migrate(to, flags, command.ExitFailed, `policy "short" would push messages out of the target's queue new in /`)
		}
		from.put("/"+list+"/%2F/long", map[string]any{"pattern": "^new$", "priority": 1, "definition": map[string]int{key: 5}})
		from.migrate(to, "", command.ExitOK, "definitions copied")
		if got := to.drain("new"); got != "0 1 2 3 4" {
			t.Errorf("with %s the target has %q", list, got)
		}
	}
}

// The dead letter has to come back before it is moved, so the dry run is the time to say so.
func TestMigrateDryRunNamesHeldKeys(t *testing.T) {
	t.Parallel()
	from, to := durableEnd(t, "/"), durableEnd(t, "/")
	from.queue("dead", nil, 0)
	ch := from.queue("steps", amqp.Table{"x-key": "k", "x-key-on-dead": "hold", "x-dead-letter-exchange": "", "x-dead-letter-routing-key": "dead"}, 0)
	for range 3 {
		from.send(ch, "", "steps", amqp.Publishing{Headers: amqp.Table{"k": "1"}})
	}
	must(t, from.take(ch, "steps").Reject(false))
	clitest.Eventually(t, func() bool { return from.ready("dead") == 1 }, func() string { return "no dead letter" })
	from.migrate(to, "--dry-run", command.ExitOK, "dead letters hold their keys")
}
