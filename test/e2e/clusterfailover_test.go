package e2e

import (
	"slices"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"
)

// TestClusterFailover: what becomes of everything that is not simply a confirmed message when the leader is killed, as
// docs/internals/design/0011-cluster.md says.
func TestClusterFailover(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("takes seconds")
	}
	c := startTrio(t, still, func(string) string { return evidence(t) })
	c.whole("a", "b", "c")
	leader := c.leader()
	names := slices.DeleteFunc([]string{"a", "b", "c"}, func(name string) bool { return name == leader })
	conn, err := amqp.Dial(c.up[names[0]].url("guest:guest", ""))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	channel := func() *amqp.Channel {
		t.Helper()
		ch, err := conn.Channel()
		must(err)
		return ch
	}
	ch, tx := channel(), channel()
	must(ch.ExchangeDeclare("later", "x-delayed-message", true, false, false, false, amqp.Table{"x-delayed-type": "fanout"}))
	for _, q := range []struct {
		name                           string
		durable, autoDelete, exclusive bool
	}{{"kept", true, false, false}, {"delayed", true, false, false}, {"exclusive", true, false, true}, {"short-lived", false, true, true}} {
		_, err := ch.QueueDeclare(q.name, q.durable, q.autoDelete, q.exclusive, false, nil)
		must(err)
	}
	must(ch.QueueBind("delayed", "", "later", false, nil))
	must(ch.Confirm(false))
	publish := func(exchange, key string, mode uint8, body string, headers amqp.Table) {
		t.Helper()
		d, err := ch.PublishWithDeferredConfirm(exchange, key, false, false, amqp.Publishing{DeliveryMode: mode, Body: []byte(body), Headers: headers})
		must(err)
		if !d.Wait() {
			t.Fatal("not confirmed")
		}
	}
	publish("", "kept", amqp.Persistent, "unacked", nil)
	if d, ok, err := ch.Get("kept", false); err != nil || !ok || string(d.Body) != "unacked" {
		t.Fatalf("%q, %v, %v", d.Body, ok, err)
	}
	publish("", "kept", amqp.Transient, "transient", nil)
	publish("later", "", amqp.Persistent, "delayed", amqp.Table{"x-delay": int32(3000)})
	publish("", "kept", amqp.Persistent, "ready", nil) // with the confirm, everything before it is durable, too
	must(tx.Tx())
	must(tx.Publish("", "kept", false, false, amqp.Publishing{DeliveryMode: amqp.Persistent, Body: []byte("not committed")}))
	must(tx.Qos(1, 0, false)) // the broker has the message when it answers

	closed := conn.NotifyClose(make(chan *amqp.Error, 1))
	c.kill(leader)
	<-closed
	leisurely(t, "the next leader serves clients", func() bool {
		conn, err = amqp.Dial(c.up[names[1]].url("guest:guest", ""))
		return err == nil
	})
	defer conn.Close()
	for _, name := range []string{"exclusive", "short-lived"} {
		if _, err := channel().QueueDeclarePassive(name, false, false, false, false, nil); err == nil {
			t.Errorf("the queue %s is still there", name)
		}
	}
	ch = channel()
	for _, want := range []struct {
		body        string
		redelivered bool
	}{{"unacked", true}, {"ready", false}} {
		d, ok, err := ch.Get("kept", true)
		if err != nil || !ok || string(d.Body) != want.body || d.Redelivered != want.redelivered {
			t.Errorf("got %q, redelivered: %v, %v, %v, want %+v", d.Body, d.Redelivered, ok, err, want)
		}
	}
	if d, ok, err := ch.Get("kept", true); err != nil || ok {
		t.Errorf("there is also %q, %v", d.Body, err)
	}
	eventually(t, "the delayed message arrives", func() bool {
		d, ok, err := ch.Get("delayed", true)
		must(err)
		return ok && string(d.Body) == "delayed"
	})
}
