package mover

import (
	"context"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/broker"
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// node is a broker with a channel for the test.
type node struct {
	*broker.Broker
	t  *testing.T
	ch *amqp.Channel
}

func open(t *testing.T) *node {
	t.Helper()
	b, err := broker.Open(broker.Config{})
	must(t, err)
	t.Cleanup(func() { _ = b.Shutdown(t.Context()) }) // an error only says that clients were cut
	n := &node{Broker: b, t: t}
	n.ch, err = n.connect("guest").Channel()
	must(t, err)
	must(t, n.ch.Confirm(false))
	return n
}

// connect logs in as a user whose password is its name.
func (n *node) connect(user string) *amqp.Connection {
	n.t.Helper()
	conn, err := Dial("amqp://"+user+":"+user+"@embedded/", amqp.Config{Dial: n.Dial})
	must(n.t, err)
	n.t.Cleanup(func() { conn.Close() })
	return conn
}

func (n *node) put(path, body string) {
	n.t.Helper()
	q, w := httptest.NewRequest("PUT", "http://localhost/api/"+path, strings.NewReader(body)), httptest.NewRecorder()
	q.SetBasicAuth("guest", "guest")
	q.RemoteAddr = "127.0.0.1:1"
	if n.ManagementHandler().ServeHTTP(w, q); w.Code/100 != 2 {
		n.t.Fatalf("%s: %d %s", path, w.Code, w.Body)
	}
}

func (n *node) declare(queue string, arguments amqp.Table) {
	n.t.Helper()
	_, err := n.ch.QueueDeclare(queue, true, false, false, false, arguments)
	must(n.t, err)
}

// fill publishes messages whose ids are the numbers from first to before end.
func (n *node) fill(queue string, first, end, bodyBytes int) {
	n.t.Helper()
	for i := first; i < end; i++ {
		c, err := n.ch.PublishWithDeferredConfirm("", queue, false, false, amqp.Publishing{MessageId: strconv.Itoa(i), Body: make([]byte, bodyBytes)})
		if must(n.t, err); !c.Wait() {
			n.t.Fatal("refused")
		}
	}
}

// drain empties a queue and returns the numbers of its messages.
func (n *node) drain(queue string) (numbers []int) {
	for {
		d, ok, err := n.ch.Get(queue, true)
		if must(n.t, err); !ok {
			return numbers
		}
		i, _ := strconv.Atoi(d.MessageId)
		numbers = append(numbers, i)
	}
}

func wantNumbers(t *testing.T, got []int, first, end int) {
	t.Helper()
	var want []int
	for i := first; i < end; i++ {
		want = append(want, i)
	}
	if !slices.Equal(got, want) {
		t.Errorf("got the messages %v, want %v", got, want)
	}
}

func (n *node) pipe(from, to string, most int64) *Pipe {
	target := n.connect("guest")
	return &Pipe{Source: n.connect("guest"), Queue: from, Window: 1000, Most: most, Progress: &Progress{},
		Target: func(context.Context) (*amqp.Connection, error) { return target, nil },
		Copy:   func(d *amqp.Delivery) (Copy, error) { return Copy{To: Route{Key: to}, Message: Message(d)}, nil }}
}

func eventually(t *testing.T, what string, holds func() bool) {
	t.Helper()
	for tick, end := time.Tick(time.Millisecond), time.Now().Add(2*time.Minute); !holds(); <-tick {
		if time.Now().After(end) {
			t.Fatal("not within two minutes: " + what)
		}
	}
}
