package transfer_test

import (
	"context"
	"encoding/json"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/broker"
	"github.com/warrenmq/warren/internal/client/transfer"
	fields "github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/catalog"
	"github.com/warrenmq/warren/internal/mgmt/shovel"
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// node is a broker that runs shovels.
type node struct {
	*broker.Broker
	t *testing.T
}

func open(t *testing.T, c broker.Config) *node {
	t.Helper()
	b, err := broker.Open(broker.WithShovels(c, transfer.Start))
	must(t, err)
	n := &node{b, t}
	t.Cleanup(n.end)
	return n
}

func (n *node) end() {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	n.Shutdown(ctx) // an error only says that clients were cut
}

func (n *node) channel() *amqp.Channel {
	n.t.Helper()
	conn, err := amqp.DialConfig("amqp://guest:guest@embedded/", amqp.Config{Dial: n.Dial})
	must(n.t, err)
	n.t.Cleanup(func() { conn.Close() })
	ch, err := conn.Channel()
	must(n.t, err)
	return ch
}

// ask sends a request to the management API, and wants one of the statuses of success.
func (n *node) ask(method, path, body string) string {
	n.t.Helper()
	q := httptest.NewRequest(method, "http://localhost/api/"+path, strings.NewReader(body))
	q.SetBasicAuth("guest", "guest")
	q.RemoteAddr = "127.0.0.1:1"
	w := httptest.NewRecorder()
	n.ManagementHandler().ServeHTTP(w, q)
	if w.Code/100 != 2 {
		n.t.Fatalf("%s %s: %d %s", method, path, w.Code, w.Body)
	}
	return w.Body.String()
}

func (n *node) shovel(name string, value map[string]any) {
	n.t.Helper()
	for key, usual := range map[string]any{"src-uri": "amqp://", "dest-uri": "amqp://", "reconnect-delay": 0.01} {
		if value[key] == nil {
			value[key] = usual
		}
	}
	body, err := json.Marshal(map[string]any{"value": value})
	must(n.t, err)
	n.ask(http.MethodPut, "parameters/shovel/%2F/"+name, string(body))
}

// eventually waits until a condition holds.
func eventually(t *testing.T, what string, holds func() bool) {
	t.Helper()
	for end := time.Now().Add(5 * time.Minute); !holds(); runtime.Gosched() {
		if time.Now().After(end) {
			t.Fatal("not within five minutes: " + what)
		}
	}
}

func publish(t *testing.T, ch *amqp.Channel, queue string, from, to int) {
	t.Helper()
	_, err := ch.QueueDeclare(queue, true, false, false, false, nil)
	must(t, err)
	must(t, ch.Confirm(false))
	var last *amqp.DeferredConfirmation
	for i := from; i < to; i++ {
		last, err = ch.PublishWithDeferredConfirm("", queue, false, false, amqp.Publishing{DeliveryMode: 2, MessageId: strconv.Itoa(i), Headers: amqp.Table{"n": int32(i)}})
		must(t, err)
	}
	if !last.Wait() {
		t.Fatal("refused")
	}
}

// take receives messages until the first n are there, which may come more than once.
func take(t *testing.T, ch *amqp.Channel, queue string, n int) (last amqp.Delivery) {
	t.Helper()
	var deliveries <-chan amqp.Delivery
	eventually(t, "the shovel declares "+queue, func() bool {
		fresh, err := ch.QueueDeclare(queue, true, false, false, false, nil)
		return err == nil && fresh.Name == queue
	})
	deliveries, err := ch.Consume(queue, "", true, false, false, false, nil)
	must(t, err)
	seen := map[string]bool{}
	for len(seen) < n {
		d, ok := <-deliveries
		if !ok {
			t.Fatalf("the consumer has ended after %d messages", len(seen))
		}
		seen[d.MessageId], last = true, d
	}
	return last
}

// TestCutConnections moves messages between two brokers while the connections to both are cut: none is lost.
func TestCutConnections(t *testing.T) {
	from, to := open(t, broker.Config{}), open(t, broker.Config{})
	address := listen(t, to)
	const messages = 3000
	publish(t, from.channel(), "orders", 0, messages)
	from.shovel("move", map[string]any{"dest-uri": "amqp://guest:guest@" + address, "src-queue": "orders", "dest-queue": "moved", "src-prefetch-count": 50})
	for _, cut := range []*node{to, from} {
		ready := func() int {
			q, err := to.channel().QueueDeclare("moved", true, false, false, false, nil)
			must(t, err)
			return q.Messages
		}
		before := ready()
		eventually(t, "messages arrive", func() bool { n := ready(); return n > before || n >= messages })
		cut.Faults().CutConnections()
	}
	take(t, to.channel(), "moved", messages)
}

// TestDeleteAfter: a shovel that is for the messages of now deletes itself after them, and leaves later ones alone.
func TestDeleteAfter(t *testing.T) {
	n := open(t, broker.Config{})
	ch := n.channel()
	publish(t, ch, "orders", 0, 10)
	n.shovel("once", map[string]any{"src-queue": "orders", "dest-queue": "moved", "src-delete-after": 7, "dest-add-forward-headers": true})
	eventually(t, "the shovel deletes itself", func() bool { return n.ask(http.MethodGet, "parameters/shovel", "") == "[]" })
	last := take(t, ch, "moved", 7)
	if way, _ := last.Headers["x-shovelled"].([]any); len(way) != 1 || way[0].(amqp.Table)["shovel-name"] != "once" || last.MessageId != "6" {
		t.Errorf("the last message is %s with the headers %v", last.MessageId, last.Headers)
	}
	eventually(t, "the others are back", func() bool {
		q, err := ch.QueueDeclare("orders", true, false, false, false, nil)
		return err == nil && q.Messages == 3
	})
}

// TestTargetDeleted: a shovel that does not wait for confirms notices that its target queue is gone, and declares it again.
func TestTargetDeleted(t *testing.T) {
	n := open(t, broker.Config{})
	ch := n.channel()
	n.shovel("copy", map[string]any{"src-queue": "orders", "dest-queue": "moved", "ack-mode": "on-publish", "src-prefetch-count": 1})
	eventually(t, "the shovel runs", func() bool { return strings.Contains(n.ask(http.MethodGet, "shovels", ""), `"state":"running"`) })
	_, err := ch.QueueDelete("moved", false, false, false)
	must(t, err)
	eventually(t, "the queue is back", func() bool {
		must(t, ch.Publish("", "orders", false, false, amqp.Publishing{}))
		return strings.Contains(n.ask(http.MethodGet, "queues?columns=name", ""), `"moved"`)
	})
}

// TestCreatedAgain: a shovel that is created again just when it has finished runs again.
func TestCreatedAgain(t *testing.T) {
	n := open(t, broker.Config{})
	all := catalog.New()
	must(t, all.Put(catalog.VHost{}.Entry("/")))
	must(t, all.Put(catalog.ValueEntry(transfer.Key("/", "none"), fields.Table{{Key: "src-uri", Value: "amqp://"}, {Key: "src-queue", Value: "from"},
		{Key: "dest-uri", Value: "amqp://"}, {Key: "dest-queue", Value: "to"}, {Key: "src-delete-after", Value: int64(0)}})))
	finished := make(chan struct{})
	s := transfer.Start(shovel.Host{
		Catalog: func() *catalog.Catalog { return all }, Dial: n.Dial, User: "guest", Password: "guest", Logger: slog.New(slog.DiscardHandler), Now: time.Now,
		Remove: func(catalog.Entry) error { // and somebody puts it back at once
			select {
			case finished <- struct{}{}:
			case <-t.Context().Done():
			}
			return nil
		},
	})
	<-finished
	<-finished
	go func() { // until it has ended
		for range finished {
		}
	}()
	s.Close(t.Context())
	close(finished)
}

// TestRestart: a shovel goes on after a crash of its broker.
func TestRestart(t *testing.T) {
	dir := t.TempDir()
	n := open(t, broker.Config{Dir: dir})
	n.shovel("copy", map[string]any{"src-queue": "orders", "dest-exchange": "amq.fanout", "dest-exchange-key": "k", "ack-mode": "on-publish"})
	eventually(t, "the shovel runs", func() bool { return strings.Contains(n.ask(http.MethodGet, "shovels", ""), `"state":"running"`) })
	n.Faults().Crash()
	n = open(t, broker.Config{Dir: dir})
	ch := n.channel()
	_, err := ch.QueueDeclare("copies", true, false, false, false, nil)
	must(t, err)
	must(t, ch.QueueBind("copies", "", "amq.fanout", false, nil))
	publish(t, ch, "orders", 0, 5)
	if d := take(t, ch, "copies", 5); d.Exchange != "amq.fanout" || d.RoutingKey != "k" {
		t.Errorf("it came from %q with the key %q", d.Exchange, d.RoutingKey)
	}
	n.ask(http.MethodDelete, "shovels/vhost/%2F/copy", "")
	eventually(t, "the shovel ends", func() bool { return n.ask(http.MethodGet, "shovels", "") == "[]" })
}

// listen opens a port to a broker.
func listen(t *testing.T, n *node) string {
	t.Helper()
	l := listener(t)
	go n.Serve(l) // ends with the broker
	return l.Addr().String()
}

func listener(t *testing.T) net.Listener {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	return l
}
