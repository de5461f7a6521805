package restrictions

import (
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

// account is somebody whom a backend may know. One without a name has a token.
type account struct{ name, secret string }

// askAccounts adds the questions about what each account may do.
func (s *site) askAccounts(questions map[string]func() string, listener string, e endpoint) {
	for title, a := range s.accounts {
		switch listener {
		case "amqp":
			for _, vhost := range []string{"shop", "closed"} {
				questions["amqp, "+title+" in "+vhost] = func() string { return rights(e, a, vhost) }
			}
		case "http":
			questions["http, "+title] = func() string {
				authorization := basic(a.name, a.secret)
				if a.name == "" {
					authorization = "Bearer " + a.secret
				}
				if _, who := send(http.MethodGet, e, "/api/whoami", authorization); who.Name != "" {
					return fmt.Sprint(who.Name, " ", slices.Compact(slices.Sorted(slices.Values(who.Tags))))
				}
				return refused
			}
		}
	}
}

func connect(e endpoint, a account, vhost string) (*amqp.Connection, error) {
	return amqp.DialConfig("amqp://localhost", amqp.Config{
		Vhost: vhost, SASL: []amqp.Authentication{&amqp.PlainAuth{Username: a.name, Password: a.secret}},
		Dial: func(_, _ string) (net.Conn, error) { return e.dial() },
	})
}

// rights says which queues an account may declare, and with which keys it may publish to a topic.
func rights(e endpoint, a account, vhost string) string {
	conn, err := connect(e, a, vhost)
	if err != nil {
		return refused
	}
	defer conn.Close()
	may := []string{"connects"}
	for _, name := range []string{"allowed", "forbidden"} {
		if ch, err := conn.Channel(); err == nil {
			if _, err := ch.QueueDeclare(name, true, false, false, false, nil); err == nil {
				may = append(may, "declares "+name)
			}
		}
		if ch, err := conn.Channel(); err == nil && ch.Confirm(false) == nil {
			if sent, err := ch.PublishWithDeferredConfirm("amq.topic", name, false, false, amqp.Publishing{}); err == nil && sent.Wait() {
				may = append(may, "publishes "+name)
			}
		}
	}
	return strings.Join(may, ", ")
}

// fillUp opens limit connections, and then one more. Those of earlier questions may still count, so it tries again.
func fillUp(e endpoint, limit int) string {
	otto, open := account{"otto", "secret"}, 0
	again := time.NewTicker(20 * time.Millisecond)
	defer again.Stop()
	for end := time.Now().Add(patience); open < limit; {
		if conn, err := connect(e, otto, "shop"); err == nil {
			defer conn.Close()
			open++
		} else if <-again.C; time.Now().After(end) {
			return fmt.Sprintf("only %d", open)
		}
	}
	if conn, err := connect(e, otto, "shop"); err == nil {
		conn.Close()
		return fmt.Sprintf("more than %d", limit)
	}
	return fmt.Sprintf("%d and no more", limit)
}
