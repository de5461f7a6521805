package e2e

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"
)

// TestPreviousVersion lets an older version and this one take turns with one data directory.
// Each must find what the other has left, in order, and go on with it. This is what
// docs/run/upgrade.md promises to those who want to go back after an upgrade.
//
//	WARREN_PREVIOUS=/path/to/old/warren go test -run TestPreviousVersion ./test/e2e
func TestPreviousVersion(t *testing.T) {
	previous := os.Getenv("WARREN_PREVIOUS")
	if previous == "" {
		t.Skip("WARREN_PREVIOUS names the binary of the version before")
	}
	dir := filepath.Join(t.TempDir(), "data")
	queues := []*windowQueue{
		{name: "classic"},
		{name: "quorum", args: amqp.Table{"x-queue-type": "quorum"}},
		{name: "levels", args: amqp.Table{"x-max-priority": int32(3)}},
		{name: "large", bodyBytes: 300 << 10}, // in files of their own
	}
	for round, command := range []string{previous, binary(), previous, binary(), previous, binary()} {
		s := serveBy(t, []string{command}, "--listen", "127.0.0.1:0", "--management", "off", "--data", dir, "--vhost", "shop")
		conn, err := amqp.Dial(s.url("guest:guest", "") + "shop")
		if err != nil {
			t.Fatal(err)
		}
		ch, err := conn.Channel()
		if err == nil {
			err = ch.Confirm(false)
		}
		if err != nil {
			t.Fatal(err)
		}
		for _, q := range queues {
			q.take(t, ch, q.next-q.oldest-10*min(1, q.next)) // all but ten, which the next version has to find
			q.publish(t, ch, 30)
		}
		if round == 2 || round == 3 { // one crash for each of the two
			s.cmd.Process.Kill()
			<-s.ended
			continue
		}
		conn.Close()
		if code := s.terminate(); code != 0 {
			t.Fatalf("round %d ended with %d", round, code)
		}
	}
}

// windowQueue is a queue that holds the messages from oldest to next-1.
type windowQueue struct {
	name         string
	args         amqp.Table
	bodyBytes    int // 200 KiB if 0, so that a shutdown makes a checkpoint
	oldest, next int
}

// publish declares the queue, which exists after the first round, and publishes n messages.
func (q *windowQueue) publish(t *testing.T, ch *amqp.Channel, n int) {
	t.Helper()
	if _, err := ch.QueueDeclare(q.name, true, false, false, false, q.args); err != nil {
		t.Fatal(err)
	}
	for range n {
		body := append(fmt.Appendf(nil, "message %d ", q.next), make([]byte, max(q.bodyBytes, 200<<10))...)
		c, err := ch.PublishWithDeferredConfirm("", q.name, true, false, amqp.Publishing{DeliveryMode: amqp.Persistent, Body: body})
		if err != nil || !c.Wait() {
			t.Fatalf("message %d of %s is not confirmed: %v", q.next, q.name, err)
		}
		q.next++
	}
}

// take acknowledges the n oldest messages and checks that they are the right ones.
func (q *windowQueue) take(t *testing.T, ch *amqp.Channel, n int) {
	t.Helper()
	for range n {
		m, ok, err := ch.Get(q.name, false)
		if err != nil || !ok {
			t.Fatalf("%s lacks message %d: %v", q.name, q.oldest, err)
		}
		if want := fmt.Sprintf("message %d ", q.oldest); !bytes.HasPrefix(m.Body, []byte(want)) || len(m.Body) < q.bodyBytes {
			t.Fatalf("%s returns %d bytes that begin with %.20q, want %q", q.name, len(m.Body), m.Body, want)
		}
		if err := m.Ack(false); err != nil {
			t.Fatal(err)
		}
		q.oldest++
	}
}
