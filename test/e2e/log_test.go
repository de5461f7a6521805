package e2e

import (
	"strings"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"
)

// TestProbesAreQuiet: a client that asks whether a queue or an exchange is there makes
// no line in the log of every day; one that takes from a queue that is not there does.
func TestProbesAreQuiet(t *testing.T) {
	t.Parallel()
	for _, level := range []string{"info", "debug"} {
		s := serve(t, "--listen", "127.0.0.1:0", "--log-level", level)
		conn, err := amqp.Dial(s.url("guest:guest", ""))
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		for _, ask := range []func(*amqp.Channel) error{
			func(ch *amqp.Channel) error {
				_, err := ch.QueueDeclarePassive("no such queue", false, false, false, false, nil)
				return err
			},
			func(ch *amqp.Channel) error {
				return ch.ExchangeDeclarePassive("no such exchange", "direct", false, false, false, false, nil)
			},
			func(ch *amqp.Channel) error {
				_, _, err := ch.Get("nothing to get", false)
				return err
			},
		} {
			ch, err := conn.Channel()
			if err != nil {
				t.Fatal(err)
			}
			if err := ask(ch); err == nil {
				t.Fatal("it is there")
			}
		}
		eventually(t, "the last one is logged", func() bool { return strings.Contains(s.stderr.String(), "nothing to get") })
		for _, name := range []string{"no such queue", "no such exchange"} {
			if logged := strings.Contains(s.stderr.String(), name); logged != (level == "debug") {
				t.Errorf("at %s, a question for %s is logged: %v", level, name, logged)
			}
		}
	}
}
