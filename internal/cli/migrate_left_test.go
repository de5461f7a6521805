package cli_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"net/url"
	"reflect"
	"strconv"
	"strings"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/broker"
	"github.com/warrenmq/warren/brokertest"
	"github.com/warrenmq/warren/internal/cli/clitest"
	"github.com/warrenmq/warren/internal/cli/command"
	"github.com/warrenmq/warren/internal/client/mgmtclient"
)

// migrationEnd is a virtual host of the source or the target.
type migrationEnd struct {
	*testing.T
	url, api, vhost string
	broker          *brokertest.Broker // nil for the peer
}

// peerEnd is on RabbitMQ if the tests have one, and otherwise on a WarrenMQ without a data directory.
func peerEnd(t *testing.T) *migrationEnd {
	m := clitest.NewManagedApart(t)
	return &migrationEnd{T: t, url: m.URL, api: m.API, vhost: m.VHost}
}

// durableEnd is a WarrenMQ with a data directory, and with this virtual host.
func durableEnd(t *testing.T, vhost string, config ...broker.Config) *migrationEnd {
	b := brokertest.NewDurable(t, config...)
	api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { b.ManagementHandler().ServeHTTP(w, r) }))
	t.Cleanup(api.Close)
	e := &migrationEnd{T: t, url: b.URL() + url.PathEscape(vhost), api: api.URL, vhost: vhost, broker: b}
	e.put(mgmtclient.Path("vhosts", vhost), struct{}{})
	e.put(mgmtclient.Path("permissions", vhost, "guest"), map[string]string{"configure": ".*", "write": ".*", "read": ".*"})
	return e
}

func (e *migrationEnd) ask(r mgmtclient.Request, answer any) {
	e.Helper()
	c, err := mgmtclient.New(mgmtclient.Config{URL: e.api, User: "guest", Password: "guest", Timeout: time.Minute})
	must(e.T, err)
	defer c.Close()
	must(e.T, c.Send(context.Background(), r, answer))
}

func (e *migrationEnd) put(path string, body any) {
	e.Helper()
	e.ask(mgmtclient.Request{Method: http.MethodPut, Path: path, Body: body}, nil)
}

// channel opens a channel with confirms that lasts as long as the test.
func (e *migrationEnd) channel() *amqp.Channel {
	e.Helper()
	conn, err := amqp.Dial(e.url)
	must(e.T, err)
	e.Cleanup(func() { conn.Close() })
	ch, err := conn.Channel()
	must(e.T, err)
	must(e.T, ch.Confirm(false))
	return ch
}

func (e *migrationEnd) send(ch *amqp.Channel, exchange, key string, m amqp.Publishing) {
	e.Helper()
	m.DeliveryMode = amqp.Persistent
	confirm, err := ch.PublishWithDeferredConfirm(exchange, key, false, false, m)
	must(e.T, err)
	if !confirm.Wait() {
		e.Fatalf("a message to %q with key %q was refused", exchange, key)
	}
}

// queue declares a durable queue with messages whose bodies count from 0.
func (e *migrationEnd) queue(name string, args amqp.Table, messages int) *amqp.Channel {
	e.Helper()
	ch := e.channel()
	_, err := ch.QueueDeclare(name, true, false, false, false, args)
	must(e.T, err)
	for i := range messages {
		e.send(ch, "", name, amqp.Publishing{Body: []byte(strconv.Itoa(i))})
	}
	return ch
}

// take gets a message and leaves it unacknowledged.
func (e *migrationEnd) take(ch *amqp.Channel, queue string) (d amqp.Delivery) {
	e.Helper()
	clitest.Eventually(e.T, func() (ok bool) {
		var err error
		d, ok, err = ch.Get(queue, false)
		must(e.T, err)
		return ok
	}, func() string { return "no message in " + queue })
	return d
}

// drain takes all ready messages, and returns their bodies.
func (e *migrationEnd) drain(queue string) string {
	e.Helper()
	var bodies []string
	for ch := e.channel(); ; {
		d, ok, err := ch.Get(queue, true)
		if must(e.T, err); !ok {
			return strings.Join(bodies, " ")
		}
		bodies = append(bodies, string(d.Body))
	}
}

func (e *migrationEnd) ready(queue string) int { return count(e.T, e.url, e.vhost, queue) }

func (e *migrationEnd) migrateArgs(to *migrationEnd, more ...string) []string {
	args := []string{"migrate", "--from", e.url, "--from-api", e.api, "--to", to.url, "--to-api", to.api}
	if e.broker == nil || to.broker == nil {
		args = append(args, "--vhost", e.vhost) // RabbitMQ has those of other tests, too
	}
	return append(args, more...)
}

// migrate runs the command, and checks its status and that it says these things, whatever the spaces between words.
func (e *migrationEnd) migrate(to *migrationEnd, flags string, status int, says ...string) string {
	e.Helper()
	got := clitest.Run(e.T, "", e.migrateArgs(to, strings.Fields(flags)...)...)
	said := strings.Join(strings.Fields(got.Stdout+got.Stderr), " ")
	if got.Code != status || status != command.ExitOK && strings.Contains(said, "nothing is left") {
		e.Fatalf("migrate %s: want status %d, got %+v", flags, status, got)
	}
	for _, text := range says {
		if !strings.Contains(said, text) {
			e.Errorf("migrate %s does not say %q:\n%s%s", flags, text, got.Stdout, got.Stderr)
		}
	}
	return said
}

func TestMigrateCountsWhatConsumersHoldAndWhatItCannotMove(t *testing.T) {
	t.Parallel()
	from := peerEnd(t)
	to, in := durableEnd(t, from.vhost), " in "+from.vhost
	from.take(from.queue("classic", nil, 3), "classic")
	from.queue("stream", amqp.Table{"x-queue-type": "stream"}, 2)
	owner := from.channel()
	_, err := owner.QueueDeclare("private", false, false, true, false, nil)
	must(t, err)
	from.send(owner, "", "private", amqp.Publishing{})
	from.take(from.queue("quorum", amqp.Table{"x-queue-type": "quorum"}, 1), "quorum") // so lately that RabbitMQ's API shows nothing yet

	from.migrate(to, "", command.ExitFailed, "2 messages moved, 4 queues not moved completely",
		"2 0 1 classic"+in+": 1 unacknowledged", "0 0 1 quorum"+in+": 1 unacknowledged",
		"0 0 2 stream"+in+": a stream", "0 0 1 private"+in+": exclusive")
}

func TestMigrateCountsMessagesThatWait(t *testing.T) {
	t.Parallel()
	from, to := durableEnd(t, "/"), durableEnd(t, "/")
	giveBack := func(queue string, args amqp.Table, requeue bool) {
		ch := from.queue(queue, args, 1)
		must(t, from.take(ch, queue).Reject(requeue))
		must(t, ch.Close())
	}
	giveBack("retry", amqp.Table{"x-queue-type": "quorum", "x-delayed-retry-type": "all", "x-delayed-retry-min": 3_600_000}, true)
	giveBack("dying", amqp.Table{"x-queue-type": "quorum", "x-dead-letter-strategy": "at-least-once", "x-overflow": "reject-publish", "x-dead-letter-exchange": "none"}, false)
	from.queue("failed", nil, 0)
	ch := from.queue("steps", amqp.Table{"x-key": "order", "x-key-on-dead": "hold", "x-dead-letter-exchange": "", "x-dead-letter-routing-key": "failed"}, 0)
	for range 3 {
		from.send(ch, "", "steps", amqp.Publishing{Headers: amqp.Table{"order": "17"}})
	}
	must(t, from.take(ch, "steps").Reject(false))
	must(t, ch.Close())
	from.migrate(to, "", command.ExitFailed, "1 retry in /: 1 not ready yet", "1 dying in /: 1 waiting for a dead-letter exchange",
		"2 steps in /: 2 not ready, because dead letters hold their keys")

	from.broker.Clock.Advance(2 * time.Hour)
	from.migrate(to, "--queue retry", command.ExitOK, "1 message moved, the chosen queues are empty; the source still has 3 messages in 2 other queues")
}

func TestMigrateIsContentWithEmptyQueuesThatItCannotMove(t *testing.T) {
	t.Parallel()
	from, to := durableEnd(t, "/"), durableEnd(t, "/")
	from.queue("orders", nil, 1)
	_, err := from.queue("stream", amqp.Table{"x-queue-type": "stream"}, 0).QueueDeclare("private", false, false, true, false, nil)
	must(t, err)
	if said := from.migrate(to, "", command.ExitOK); !strings.HasSuffix(said, "1 message moved, nothing is left") {
		t.Error(said)
	}
}

func TestMigrateSpeaksOnlyOfVirtualHostsThatItsUserSees(t *testing.T) {
	t.Parallel()
	from, to := durableEnd(t, "unseen"), durableEnd(t, "/")
	from.queue("orders", nil, 1)
	from.put("/users/app", map[string]string{"password": "secret", "tags": "management"})
	from.put("/permissions/%2F/app", map[string]string{"configure": ".*", "write": ".*", "read": ".*"})
	from.url = strings.Replace(from.url, "guest:guest", "app:secret", 1) // with a virtual host that the user may not enter
	if said := from.migrate(to, "--definitions=false", command.ExitOK, "only an administrator sees all"); strings.Contains(said, "nothing is left") {
		t.Error(said)
	}
}

// While the first queue is being moved, one that was empty gets a message, and a new one appears.
func TestMigrateFindsWhatArrivesMeanwhile(t *testing.T) {
	t.Parallel()
	from, to := durableEnd(t, "/"), durableEnd(t, "/")
	from.queue("first", nil, 1)
	from.queue("empty", nil, 0)
	to.queue("first", nil, 0)
	to.queue("empty", nil, 0)
	to.broker.HoldConfirms()
	ended := make(chan clitest.Result)
	go func() { ended <- clitest.Run(t, "", from.migrateArgs(to, "--definitions=false")...) }()
	clitest.Eventually(t, func() bool { return to.ready("first") == 1 }, func() string { return "the move does not begin" })
	from.queue("empty", nil, 2)
	from.queue("new\x1b[2J", nil, 3)
	to.broker.ReleaseConfirms()

	got := <-ended
	if got.Code != command.ExitFailed || !strings.Contains(got.Stdout, `3  new\x1b[2J in /: the target has no such queue`) || to.drain("empty") != "0 1" {
		t.Errorf("%+v", got)
	}
}

func TestMigrateKeepsTheRestOfADelay(t *testing.T) {
	t.Parallel()
	from, to := durableEnd(t, "/"), durableEnd(t, "/")
	from.broker.Clock.Freeze()
	to.broker.Clock.Freeze()
	ch := from.queue("mails", nil, 0)
	from.queue("audit", nil, 0)
	must(t, ch.ExchangeDeclare("later", "x-delayed-message", true, false, false, false, amqp.Table{"x-delayed-type": "direct"}))
	must(t, ch.QueueBind("mails", "mail", "later", false, nil))
	must(t, ch.QueueBind("audit", "secret", "later", false, nil))
	const many, hour = 3000, int32(3_600_000) // enough to leave pages of the index on the disk after a restart
	for range many {
		must(t, ch.Publish("later", "mail", false, false, amqp.Publishing{Headers: amqp.Table{"x-delay": 9 * hour}}))
	}
	from.send(ch, "later", "mail", amqp.Publishing{Headers: amqp.Table{"x-delay": 3 * hour, "BCC": []any{"secret"}}, Body: []byte("first")})
	from.broker.CrashAndRestart()
	from.broker.Clock.Advance(2 * time.Hour)

	must(t, to.queue("mails", nil, 0).ExchangeDeclare("later", "x-delayed-message", true, false, false, false, amqp.Table{"x-delayed-type": "direct"}))
	from.migrate(to, "--definitions=false", command.ExitFailed, `exchange "later" has no binding to`)
	from.migrate(to, "", command.ExitOK, "3001 messages moved, nothing is left")

	to.broker.CrashAndRestart()
	if to.broker.Clock.Advance(59 * time.Minute); to.ready("mails") != 0 {
		t.Fatal("a message has come early")
	}
	to.broker.Clock.Advance(2 * time.Minute)
	for _, queue := range []string{"mails", "audit"} {
		d := to.take(to.channel(), queue)
		if string(d.Body) != "first" || d.Exchange != "later" || d.RoutingKey != "mail" || !reflect.DeepEqual(d.Headers, amqp.Table{"x-delay": -3 * hour}) || to.ready(queue) != 0 {
			t.Errorf("%s has %+v, and %d more", queue, d, to.ready(queue))
		}
		must(t, d.Ack(false))
	}
	to.broker.Clock.Advance(6 * time.Hour)
	clitest.Eventually(t, func() bool { return to.ready("mails") == many }, func() string { return "the later messages do not come" })
}

func TestMigrateDryRunChangesNothing(t *testing.T) {
	t.Parallel()
	peer := peerEnd(t)
	ours := durableEnd(t, peer.vhost)
	peer.queue("orders", amqp.Table{"x-queue-type": "quorum", "x-delivery-limit": 1}, 3)
	peer.queue("both", nil, 2)
	ours.queue("both", nil, 3)
	ours.put(mgmtclient.Path("policies", ours.vhost, "cut"), map[string]any{"pattern": "^orders$", "definition": map[string]int{"max-length": 3}})
	state := func() (all []any) {
		for _, e := range []*migrationEnd{peer, ours} {
			var definitions map[string]any
			e.ask(mgmtclient.Request{Method: http.MethodGet, Path: mgmtclient.Path("definitions", e.vhost)}, &definitions)
			all = append(all, definitions, e.ready("orders"), e.ready("both"))
		}
		return all
	}
	before := state()
	peer.migrate(ours, "--dry-run", command.ExitOK, "definitions to copy", "3 orders in")
	peer.migrate(ours, "--dry-run --definitions=false", command.ExitOK, "3 would stay: the target has no such queue", "2 both in")
	ours.migrate(peer, "--dry-run --allow-memory-target", command.ExitOK, "3 both in")
	if after := state(); !reflect.DeepEqual(before, after) {
		t.Errorf("before: %v\nafter:  %v", before, after)
	}
	if peer.take(peer.channel(), "orders").Redelivered || ours.take(ours.channel(), "both").Redelivered {
		t.Error("a dry run has taken messages and given them back")
	}
}

func TestMigrateNeedsTheRightToReadDelayedMessages(t *testing.T) {
	t.Parallel()
	from, to := durableEnd(t, "/"), durableEnd(t, "/")
	ch := from.channel()
	must(t, ch.ExchangeDeclare("later", "x-delayed-message", true, false, false, false, amqp.Table{"x-delayed-type": "direct"}))
	from.send(ch, "later", "mail", amqp.Publishing{Headers: amqp.Table{"x-delay": 3_600_000}})
	from.put("/permissions/%2F/guest", map[string]string{"configure": ".*", "write": ".*", "read": "^later$"})
	from.migrate(to, "", command.ExitFailed, "1 0 0 1 amq.delayed.later in /", "ACCESS_REFUSED")
}
