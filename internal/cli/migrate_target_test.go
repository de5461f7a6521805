package cli_test

import (
	"strings"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/broker"
	"github.com/warrenmq/warren/internal/cli/clitest"
	"github.com/warrenmq/warren/internal/cli/command"
	"github.com/warrenmq/warren/internal/client/mgmtclient"
	"github.com/warrenmq/warren/internal/client/transfer"
)

func TestMigrateRefusesTheWrongBrokers(t *testing.T) {
	t.Parallel()
	from := peerEnd(t)
	to, third := durableEnd(t, from.vhost), durableEnd(t, from.vhost)
	from.queue("orders", nil, 2)
	withAPI := func(e *migrationEnd, api string) *migrationEnd {
		other := *e
		other.api = api
		return &other
	}
	memory := &migrationEnd{T: t, vhost: "/"}
	memory.url, memory.api = target(t)
	alias := *from
	alias.url = strings.Replace(from.url, "127.0.0.1", "localhost", 1)
	for _, flags := range []string{"", "--dry-run"} {
		withAPI(from, to.api).migrate(to, flags, command.ExitFailed, "--from and --from-api", "are different brokers")
		from.migrate(withAPI(to, third.api), flags, command.ExitFailed, "--to and --to-api", "are different brokers")
		to.migrate(withAPI(third, from.api), flags, command.ExitFailed, "--to and --to-api", "are different brokers")
		from.migrate(&alias, flags, command.ExitFailed, "--from and --to are the same broker")
		from.migrate(memory, flags, command.ExitFailed, "the target runs with --memory", "--allow-memory-target")
	}
	for _, e := range []*migrationEnd{to, third, memory} {
		var queues []any
		if e.ask(mgmtclient.Request{Method: "GET", Path: "/queues"}, &queues); len(queues) > 0 {
			t.Errorf("%s has got definitions: %v", e.api, queues)
		}
	}
	from.migrate(memory, "--allow-memory-target", command.ExitOK, "2 messages moved, nothing is left")
}

func TestMigrateKeepsWhatAConsumerSees(t *testing.T) {
	t.Parallel()
	peer := peerEnd(t)
	ours := durableEnd(t, peer.vhost)
	ch := peer.queue("orders", nil, 0)
	peer.queue("audit", nil, 0)
	must(t, ch.ExchangeDeclare("events", "topic", true, false, false, false, nil))
	must(t, ch.QueueBind("orders", "order.*", "events", false, nil))
	must(t, ch.QueueBind("audit", "*.paid", "events", false, nil))
	keys := []string{"order.new", "order.paid"}
	for _, key := range keys {
		peer.send(ch, "events", key, amqp.Publishing{UserId: "guest"})
	}
	ours.put("/users/mover", map[string]string{"password": "secret", "tags": "administrator"})
	ours.put(mgmtclient.Path("permissions", ours.vhost, "mover"), map[string]string{"configure": ".*", "write": ".*", "read": ".*"})
	asMover := *ours
	asMover.url = strings.Replace(ours.url, "guest:guest", "mover:secret", 1)

	if said := peer.migrate(&asMover, "", command.ExitOK, "3 messages moved"); strings.Contains(said, "note:") {
		t.Errorf("nothing changes, but it says: %s", said)
	}
	look := ours.channel()
	for _, key := range keys {
		if d := ours.take(look, "orders"); d.Exchange != "events" || d.RoutingKey != key || d.UserId != "guest" || d.Headers != nil {
			t.Errorf("the message with key %s has become %+v", key, d)
		}
	}
	must(t, look.Close())

	// RabbitMQ cannot give "order.paid" to one queue through "events". A consumer must be able to answer there all the same.
	said := ours.migrate(peer, "--allow-memory-target --definitions=false", command.ExitOK, "3 messages moved")
	if peer.ready("orders") != 2 || peer.ready("audit") != 1 {
		t.Fatalf("on the way back, messages were routed again: %d and %d", peer.ready("orders"), peer.ready("audit"))
	}
	first, second := peer.take(ch, "orders"), peer.take(ch, "orders")
	if first.Exchange != "events" || second.RoutingKey != "order.paid" || second.UserId != "guest" {
		t.Errorf("on the way back: %+v, %+v", first, second)
	}
	if second.Exchange != "events" && (!strings.HasPrefix(said, "note:") || !strings.Contains(said, "consumers see the exchange "+second.Exchange)) {
		t.Errorf("the exchange has become %q, and it only says: %s", second.Exchange, said)
	}
	peer.send(ch, second.Exchange, second.RoutingKey, amqp.Publishing{Body: []byte("retry")})
	if got := peer.drain("orders"); got != "retry" {
		t.Errorf("after a retry the queue has %q", got)
	}
}

func TestMigrateSaysBeforehandThatUserIDsGo(t *testing.T) {
	t.Parallel()
	from, to := durableEnd(t, "/"), durableEnd(t, "/")
	from.send(from.queue("orders", nil, 0), "", "orders", amqp.Publishing{UserId: "guest"})
	to.queue("orders", nil, 0)
	to.put("/users/app", map[string]string{"password": "secret", "tags": "management"})
	to.put("/permissions/%2F/app", map[string]string{"configure": ".*", "write": ".*", "read": ".*"})
	to.url = strings.Replace(to.url, "guest:guest", "app:secret", 1)
	const note = `note: a user_id other than "app" will be removed`
	from.migrate(to, "--definitions=false --dry-run", command.ExitOK, note)
	from.migrate(to, "--definitions=false", command.ExitOK, note, "orders in /: 1 without their user_id")
}

// The target has room for three of five messages. However often the command gives up, none is lost or out of order.
func TestMigrateToAFullQueue(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		limit      amqp.Table
		policy     map[string]int
		autoDelete bool // the source is
	}{
		"that refuses":                   {limit: amqp.Table{"x-max-length": 3, "x-overflow": "reject-publish"}},
		"from an auto-delete queue":      {limit: amqp.Table{"x-max-length": 3, "x-overflow": "reject-publish"}, autoDelete: true},
		"that drops its oldest":          {limit: amqp.Table{"x-max-length": 3}},
		"that drops by bytes":            {limit: amqp.Table{"x-max-length-bytes": 3}},
		"that drops because of a policy": {policy: map[string]int{"max-length": 3}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			to := peerEnd(t)
			from := durableEnd(t, to.vhost)
			if c.autoDelete {
				ch := from.channel()
				_, err := ch.QueueDeclare("orders", true, true, false, false, nil)
				must(t, err)
				for _, body := range strings.Fields("0 1 2 3 4") {
					from.send(ch, "", "orders", amqp.Publishing{Body: []byte(body)})
				}
			} else {
				from.queue("orders", amqp.Table{"x-queue-type": "quorum", "x-delivery-limit": 1}, 5)
			}
			if c.policy != nil {
				to.put(mgmtclient.Path("policies", to.vhost, "limit"), map[string]any{"pattern": "orders", "definition": c.policy})
			}
			to.queue("orders", c.limit, 0)
			const flags = "--definitions=false --allow-memory-target --patience 0"
			from.migrate(to, flags, command.ExitFailed, "5 3 0 2 orders in", "is full")
			from.migrate(to, flags, command.ExitFailed, "2 0 0 2 orders in", "is full")
			first := to.drain("orders")
			from.migrate(to, flags, command.ExitOK, "2 messages moved, nothing is left")
			if got := first + " " + to.drain("orders"); got != "0 1 2 3 4" {
				t.Errorf("the target has got %q", got)
			}
		})
	}
}

func TestMigrateWaitsForRoom(t *testing.T) {
	t.Parallel()
	from, to := durableEnd(t, "/"), durableEnd(t, "/")
	from.queue("orders", nil, 6)
	to.queue("orders", amqp.Table{"x-max-length": 2}, 0)
	ended := make(chan clitest.Result)
	go func() {
		ended <- clitest.Run(t, "", from.migrateArgs(to, "--definitions=false", "--patience", "10m")...)
	}()
	var got []string
	for ch := to.channel(); len(got) < 6; {
		clitest.Eventually(t, func() bool { return to.ready("orders") == 2 }, func() string { return "only these have come: " + strings.Join(got, " ") })
		for range 2 {
			d := to.take(ch, "orders")
			got = append(got, string(d.Body))
			must(t, d.Ack(false))
		}
	}
	if result := <-ended; result.Code != command.ExitOK || strings.Join(got, " ") != "0 1 2 3 4 5" {
		t.Errorf("%v, %+v", got, result)
	}
}

func TestMigrateIsNoDuplicate(t *testing.T) {
	t.Parallel()
	from, to := durableEnd(t, "/"), durableEnd(t, "/")
	for body, e := range map[string]*migrationEnd{"old": from, "new": to} {
		e.send(e.queue("orders", amqp.Table{"x-message-deduplication": true}, 0), "", "orders",
			amqp.Publishing{Headers: amqp.Table{"x-deduplication-header": "7"}, Body: []byte(body)})
	}
	from.migrate(to, "", command.ExitOK, "1 message moved")
	if got := to.drain("orders"); got != "new old" {
		t.Errorf("the target has %q", got)
	}
}

// Copies go through the default exchange. If that delays one, it must still find its queue, which its key does not name.
func TestMigrateThroughADefaultExchangeThatDelays(t *testing.T) {
	t.Parallel()
	from, to := durableEnd(t, "/"), durableEnd(t, "/")
	ch := from.queue("orders", nil, 0)
	must(t, ch.QueueBind("orders", "order.new", "amq.direct", false, nil))
	from.send(ch, "amq.direct", "order.new", amqp.Publishing{Headers: amqp.Table{"x-delay": 3_600_000}})
	to.put("/policies/%2F/delays", map[string]any{"pattern": "^(amq.default)?$", "apply-to": "exchanges", "definition": map[string]bool{"delayed-message": true}})
	from.migrate(to, "", command.ExitOK, "1 message moved")
	to.broker.Clock.Advance(2 * time.Hour)
	if d := to.take(to.channel(), "orders"); d.Exchange != "amq.direct" || d.RoutingKey != "order.new" {
		t.Errorf("the target has %+v", d)
	}
}

func TestMigrateNamesTheShovelsThatItCopies(t *testing.T) {
	t.Parallel()
	from, to := durableEnd(t, "/", broker.WithShovels(broker.Config{}, transfer.Start)), durableEnd(t, "/")
	from.put("/parameters/shovel/%2F/pull", map[string]any{"value": map[string]string{"src-uri": "amqp://", "src-queue": "a", "dest-uri": "amqp://", "dest-queue": "b"}})
	from.migrate(to, "--dry-run", command.ExitOK, "note: the definitions have the shovel pull in /")
}

// RabbitMQ exports the binding without its queue.
func TestMigrateCopiesDefinitionsBesideABoundExclusiveQueue(t *testing.T) {
	t.Parallel()
	from := peerEnd(t)
	ch := from.queue("orders", nil, 1)
	_, err := ch.QueueDeclare("private", false, false, true, false, nil)
	must(t, err)
	must(t, ch.QueueBind("private", "#", "amq.topic", false, nil))
	from.migrate(durableEnd(t, from.vhost), "", command.ExitOK, "1 message moved, nothing is left")
}
