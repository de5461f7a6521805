package reliable_test

import (
	"reflect"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/brokertest"
	"github.com/warrenmq/warren/internal/client/amqpconv"
	"github.com/warrenmq/warren/internal/core/deadletter"
	"github.com/warrenmq/warren/internal/core/deadletter/deadlettertest"
	"github.com/warrenmq/warren/internal/testkit/toolkittest"
	"github.com/warrenmq/warren/reliable"
)

// place puts a message into a queue, where it has its exchange and key.
func place(t *testing.T, ch *amqp.Channel, queue string, m deadletter.Message) {
	t.Helper()
	declare(t, ch, queue, nil)
	noError(t, ch.ExchangeDeclare(m.Exchange, "fanout", false, false, false, false, nil))
	noError(t, ch.QueueBind(queue, "", m.Exchange, false, nil))
	send(t, ch, m.Exchange, m.Key, amqpconv.Publishing(&m.Properties, m.Body))
}

func TestTheCasesOfTheDeadLetterRules(t *testing.T) {
	for _, c := range deadlettertest.Cases() {
		t.Run(c.Name, func(t *testing.T) {
			b := brokertest.New(t)
			ch, dead := confirming(t, b), open(t, b).DeadLettersIn(c.Queue)
			place(t, ch, c.Queue, c.Message)
			list, err := toolkittest.Scan(dead, reliable.Filter{})
			if err != nil || len(list) != 1 {
				t.Fatalf("%d dead letters, %v", len(list), err)
			}
			got, _ := list[0].MarshalJSON()
			if want, err := c.Want.MarshalJSON(); err != nil || string(got) != string(want) {
				t.Errorf("read %s\nwant %s %v", got, want, err)
			}
			if c.Redriven == nil {
				if r := redrive(t, dead, reliable.RedriveOptions{}); r.Failed != 1 || count(t, ch, c.Queue) != 1 {
					t.Errorf("without a queue: %+v", r)
				}
				return
			}
			declare(t, ch, c.Want.Queue, nil)
			redrive(t, dead, reliable.RedriveOptions{})
			back := drain(t, ch, c.Want.Queue)
			if len(back) != 1 {
				t.Fatalf("%d came back", len(back))
			}
			want := c.Want.Properties
			want.Headers = c.Redriven
			if m := &back[0]; m.Exchange != c.Want.Exchange || m.RoutingKey != c.Want.Key || !reflect.DeepEqual(amqpconv.Properties(m), want) {
				t.Errorf("came back from %q with %q and %+v\nwant %+v", m.Exchange, m.RoutingKey, amqpconv.Properties(m), want)
			}
		})
	}
}

func TestTheCasesOfWhichLettersAreCopies(t *testing.T) {
	b := brokertest.New(t)
	ch, dead := confirming(t, b), open(t, b).DeadLettersIn("dead")
	declare(t, ch, "orders", nil)
	for _, p := range deadlettertest.Pairs() {
		place(t, ch, "dead", p.A)
		place(t, ch, "dead", p.B)
		want := reliable.Report{Scanned: 2, Matched: 2, Done: 2}
		if p.Copies {
			want.Done, want.Duplicates = 1, 1
		}
		r := redrive(t, dead, reliable.RedriveOptions{})
		if arrived := len(drain(t, ch, "orders")); !reflect.DeepEqual(r, want) || arrived != want.Done {
			t.Errorf("%s: %+v, and %d have arrived", p.Name, r, arrived)
		}
	}
}
