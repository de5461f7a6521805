package transfer_test

import (
	"encoding/json"
	"log/slog"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/broker"
	"github.com/warrenmq/warren/internal/client/transfer"
	fields "github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/catalog"
	"github.com/warrenmq/warren/internal/mgmt/shovel"
)

// await waits until the status of the only shovel has a member that contains a text.
func (n *node) await(member, text string) {
	n.t.Helper()
	eventually(n.t, "the shovel has the "+member+" "+text, func() bool {
		var all []map[string]json.RawMessage
		must(n.t, json.Unmarshal([]byte(n.ask(http.MethodGet, "shovels", "")), &all))
		return len(all) == 1 && strings.Contains(string(all[0][member]), text)
	})
}

func declare(t *testing.T, ch *amqp.Channel, queue string, arguments amqp.Table) (ready int) {
	t.Helper()
	q, err := ch.QueueDeclare(queue, true, false, false, false, arguments)
	must(t, err)
	return q.Messages
}

func next(t *testing.T, ch *amqp.Channel, queue string) (d amqp.Delivery) {
	t.Helper()
	eventually(t, "a message in "+queue, func() (ok bool) {
		var err error
		d, ok, err = ch.Get(queue, true)
		must(t, err)
		return ok
	})
	return d
}

// TestBacklogOfAnExchange: what waits for a full target outlasts a restart of the shovel, the deletion of the target,
// and a change to another one.
func TestBacklogOfAnExchange(t *testing.T) {
	n := open(t, broker.Config{})
	ch := n.channel()
	declare(t, ch, "full", amqp.Table{"x-max-length": 0, "x-overflow": "reject-publish"})
	declare(t, ch, "open", nil)
	n.shovel("s", map[string]any{"src-exchange": "amq.fanout", "dest-queue": "full", "dest-predeclared": true, "src-prefetch-count": 4})
	n.await("state", "running")
	for i := range 20 {
		must(t, ch.Publish("amq.fanout", "", false, false, amqp.Publishing{MessageId: strconv.Itoa(i)}))
	}
	n.await("blocked_status", "blocked")
	n.await("reason", "full")
	n.ask(http.MethodDelete, "shovels/vhost/%2F/s/restart", "")
	_, err := ch.QueueDelete("full", false, false, false)
	must(t, err)
	n.await("reason", "NOT_FOUND")
	n.shovel("s", map[string]any{"src-exchange": "amq.fanout", "dest-queue": "open"})
	for i := range 20 {
		if d := next(t, ch, "open"); d.MessageId != strconv.Itoa(i) {
			t.Fatalf("message %d is %s", i, d.MessageId)
		}
	}
}

// TestDeliveryLimit: neither a full target nor the end of the shovel counts as a failed delivery.
func TestDeliveryLimit(t *testing.T) {
	for _, mode := range []string{"on-confirm", "on-publish"} {
		n := open(t, broker.Config{})
		ch := n.channel()
		strict, small := amqp.Table{"x-queue-type": "quorum", "x-delivery-limit": 0}, amqp.Table{"x-max-length": 3, "x-overflow": "reject-publish"}
		declare(t, ch, "from", strict)
		declare(t, ch, "to", small)
		for range 10 {
			must(t, ch.Publish("", "from", false, false, amqp.Publishing{}))
		}
		n.shovel("s", map[string]any{"src-queue": "from", "dest-queue": "to", "ack-mode": mode})
		n.await("blocked_status", "blocked")
		n.await("reason", "full") // and not just slow
		n.ask(http.MethodDelete, "shovels/vhost/%2F/s", "")
		eventually(t, "the rest is back", func() bool { return declare(t, ch, "from", strict) == 7 && declare(t, ch, "to", small) == 3 })
	}
}

// TestDropHead: a queue that keeps only the latest messages does so behind a shovel, too.
func TestDropHead(t *testing.T) {
	n := open(t, broker.Config{})
	ch := n.channel()
	declare(t, ch, "to", amqp.Table{"x-max-length": 3})
	publish(t, ch, "from", 0, 10)
	n.shovel("s", map[string]any{"src-queue": "from", "dest-queue": "to"})
	n.await("forwarded", "10")
	if d := next(t, ch, "to"); d.MessageId != "7" {
		t.Errorf("the oldest message is %s", d.MessageId)
	}
}

func TestWhatTheConsumerSees(t *testing.T) {
	for _, c := range []struct {
		value         map[string]any
		exchange, key string
	}{
		{map[string]any{"dest-queue": "to"}, "", "to"},
		{map[string]any{"dest-queue": "to", "dest-keep-route": true}, "amq.direct", "k"},
		{map[string]any{"dest-queue": "to", "dest-protocol": "local", "dest-uri": "amqp://127.0.0.1:1"}, "amq.direct", "k"},
		{map[string]any{"dest-exchange": "", "dest-exchange-key": "to"}, "", "to"},
		{map[string]any{"dest-exchange": "amq.fanout"}, "amq.fanout", "k"},
		{map[string]any{"dest-exchange-key": "other"}, "amq.direct", "other"},
	} {
		n := open(t, broker.Config{})
		ch := n.channel()
		declare(t, ch, "from", nil)
		declare(t, ch, "to", nil)
		must(t, ch.QueueBind("from", "k", "amq.direct", false, nil))
		must(t, ch.QueueBind("to", "other", "amq.direct", false, nil))
		must(t, ch.QueueBind("to", "", "amq.fanout", false, nil))
		must(t, ch.Publish("amq.direct", "k", false, false, amqp.Publishing{UserId: "guest", Priority: 3}))
		c.value["src-queue"], c.value["src-consumer-name"] = "from", "mine"
		c.value["dest-publish-properties"] = map[string]any{"delivery_mode": 2, "priority": 0}
		n.shovel("s", c.value)
		if d := next(t, ch, "to"); d.Exchange != c.exchange || d.RoutingKey != c.key || d.UserId != "guest" || d.DeliveryMode != 2 || d.Priority != 0 || d.Headers != nil {
			t.Errorf("%v: %+v", c.value, d)
		}
		if got := n.ask(http.MethodGet, "consumers?columns=consumer_tag", ""); !strings.Contains(got, `"mine"`) {
			t.Errorf("the consumers are %s", got)
		}
	}
}

// TestDrops: only an exchange that exists may drop messages, and the status counts them.
func TestDrops(t *testing.T) {
	n := open(t, broker.Config{})
	ch := n.channel()
	publish(t, ch, "from", 0, 5)
	n.shovel("s", map[string]any{"src-queue": "from", "dest-exchange": "", "dest-exchange-key": "missing"})
	n.await("reason", "NO_ROUTE")
	n.shovel("s", map[string]any{"src-queue": "from", "dest-exchange": "later"})
	n.await("reason", "NOT_FOUND")
	must(t, ch.ExchangeDeclare("later", "fanout", true, false, false, false, nil))
	n.await("dropped_unroutable", "5")

	declare(t, ch, "unique", amqp.Table{"x-message-deduplication": true})
	must(t, ch.QueueBind("unique", "", "later", false, nil))
	for range 3 {
		must(t, ch.Publish("", "from", false, false, amqp.Publishing{Headers: amqp.Table{"x-deduplication-header": "a"}}))
	}
	n.await("dropped_duplicates", "2")
	n.await("forwarded", "1")
}

func TestUserOfALocalURI(t *testing.T) {
	for uri, reason := range map[string]string{"amqp://reader:p@": "", "amqp://reader@/%2F": "", "amqp://reader:wrong@": "failed to connect",
		"amqp://nobody@": "failed to connect", "amqp://none:p@/%2F": "ACCESS_REFUSED", "amqp://none@": "ACCESS_REFUSED"} {
		n := open(t, broker.Config{})
		for user, read := range map[string]string{"reader": "from", "none": ""} {
			n.ask(http.MethodPut, "users/"+user, `{"password":"p","tags":""}`)
			n.ask(http.MethodPut, "permissions/%2F/"+user, `{"configure":"","write":"","read":"`+read+`"}`)
		}
		ch := n.channel()
		publish(t, ch, "from", 0, 1)
		n.shovel("s", map[string]any{"src-uri": uri, "src-queue": "from", "dest-queue": "to"})
		if reason == "" {
			n.await("forwarded", "1")
		} else if n.await("reason", reason); declare(t, ch, "from", nil) != 1 {
			t.Errorf("%s has taken the message", uri)
		}
	}
}

func TestNoLiveMessagesIntoMemory(t *testing.T) {
	live, trial := open(t, broker.Config{}), open(t, broker.Config{})
	there, here := "amqp://guest:guest@"+listen(t, live), "amqp://guest:guest@"+listen(t, trial)
	publish(t, live.channel(), "feed", 0, 5)
	for _, target := range []string{"amqp://", here} {
		trial.shovel("s", map[string]any{"src-uri": there, "src-queue": "feed", "dest-uri": target, "dest-queue": "inbox"})
		trial.await("reason", "dest-allow-memory")
		trial.ask(http.MethodDelete, "shovels/vhost/%2F/s", "")
		eventually(t, "the shovel has ended", func() bool { return trial.ask(http.MethodGet, "connections", "") == "[]" })
	}
	if ready := declare(t, live.channel(), "feed", nil); ready != 5 {
		t.Fatalf("%d messages are left", ready)
	}
	trial.shovel("asked", map[string]any{"src-uri": there, "src-queue": "feed", "dest-queue": "inbox", "dest-allow-memory": true})
	trial.shovel("within", map[string]any{"src-uri": here, "src-queue": "inbox", "dest-queue": "done"})
	take(t, trial.channel(), "done", 5)
}

// stored runs a shovel whose parameter no request has checked.
func stored(t *testing.T, n *node, now func() time.Time, more ...fields.Field) (s shovel.Shovels, removed *atomic.Bool) {
	all, removed := catalog.New(), &atomic.Bool{}
	must(t, all.Put(catalog.VHost{}.Entry("/")))
	must(t, all.Put(catalog.ValueEntry(transfer.Key("/", "s"), append(fields.Table{{Key: "src-uri", Value: "amqp://"}, {Key: "src-queue", Value: "from"},
		{Key: "dest-uri", Value: "amqp://"}, {Key: "dest-queue", Value: "to"}}, more...))))
	s = transfer.Start(shovel.Host{Catalog: func() *catalog.Catalog { return all }, Dial: n.Dial, User: "guest", Password: "guest",
		Logger: slog.New(slog.DiscardHandler), Now: now, Remove: func(catalog.Entry) error { removed.Store(true); return nil }})
	t.Cleanup(func() { s.Close(t.Context()) })
	return s, removed
}

// TestStoredByAnEarlierRelease: such a shovel runs if its meaning is evident, and otherwise says why it does not.
func TestStoredByAnEarlierRelease(t *testing.T) {
	n := open(t, broker.Config{})
	ch := n.channel()
	publish(t, ch, "from", 0, 1)
	declare(t, ch, "to", nil)
	mode := func(text string) fields.Field {
		return fields.Field{Key: "dest-publish-properties", Value: fields.Table{{Key: "delivery_mode", Value: text}}}
	}
	s, _ := stored(t, n, time.Now, mode("persistent"))
	eventually(t, "it says why", func() bool { return strings.Contains(s.Status()[0].Reason, "delivery_mode should be a number") })
	stored(t, n, time.Now, mode("2"))
	if d := next(t, ch, "to"); d.DeliveryMode != amqp.Persistent {
		t.Errorf("the delivery mode is %d", d.DeliveryMode)
	}
}

func TestDeleteAfterDuration(t *testing.T) {
	var seconds atomic.Int64
	now := func() time.Time { return time.Unix(seconds.Load(), 0) }
	s, removed := stored(t, open(t, broker.Config{}), now, fields.Field{Key: "src-delete-after-duration", Value: int64(90)})
	eventually(t, "it runs", func() bool { return s.Status()[0].State == shovel.Running })
	if removed.Load() {
		t.Error("it was deleted early")
	}
	seconds.Store(90)
	eventually(t, "it is deleted", removed.Load)
}
