package cli_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"unicode"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/internal/cli/clitest"
	"github.com/warrenmq/warren/internal/cli/command"
	"github.com/warrenmq/warren/internal/cli/connect"
	"github.com/warrenmq/warren/internal/client/mover"
)

// countsLooks reports whether the broker is a RabbitMQ before 4.3.
func countsLooks(t *testing.T, url string) bool {
	conn, err := amqp.Dial(url)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	var major, minor int
	_, _ = fmt.Sscanf(fmt.Sprint(conn.Properties["version"]), "%d.%d", &major, &minor)
	return !mover.Extended(conn) && major*100+minor < 403
}

// contents takes all messages of a queue, and describes them without the counts of their deliveries.
func contents(t *testing.T, ch *amqp.Channel, queue string, n int) (list []string) {
	t.Helper()
	clitest.Eventually(t, func() bool {
		d, ok, err := ch.Get(queue, true)
		if err != nil {
			t.Fatal(err)
		}
		if ok {
			list = append(list, fmt.Sprintf("%s %s %#v", d.Exchange, d.RoutingKey, mover.Message(&d)))
		}
		return !ok && len(list) >= n
	}, func() string { return fmt.Sprintf("%s has %d of %d messages", queue, len(list), n) })
	return list
}

// Each queue has a twin that gets the same messages, and that no command looks at.
func TestDeadLettersAreUnchangedByLooksAndDryRuns(t *testing.T) {
	m := clitest.NewManaged(t)
	t.Setenv(connect.APIEnv, m.API)
	letters := 40
	if os.Getenv(clitest.PeerEnv) != "" {
		letters = 600 // more than one consumer takes, which matters for the order on RabbitMQ
	}
	ch, work, older := clitest.ConfirmChannel(t, m.URL), m.Queue("work", nil), countsLooks(t, m.URL)
	for name, c := range map[string]struct {
		autoDelete bool
		arguments  amqp.Table
	}{
		"classic":     {},
		"auto-delete": {autoDelete: true},
		"quorum":      {arguments: amqp.Table{"x-queue-type": "quorum"}},
		"limited":     {arguments: amqp.Table{"x-queue-type": "quorum", "x-delivery-limit": int32(0)}},
	} {
		dead, twin, exchange := m.Own(name), m.Own(name+".twin"), m.Own(name+".dlx")
		err := ch.ExchangeDeclare(exchange, "fanout", true, false, false, false, nil)
		for _, queue := range []string{dead, twin} {
			if _, err = ch.QueueDeclare(queue, true, c.autoDelete, false, false, c.arguments); err == nil {
				err = ch.QueueBind(queue, "", exchange, false, nil)
			}
		}
		for i := 0; i < letters && err == nil; i++ {
			var confirm *amqp.DeferredConfirmation
			confirm, err = ch.PublishWithDeferredConfirm(exchange, "k", false, false, amqp.Publishing{MessageId: fmt.Sprint(i / 2), Headers: amqp.Table{"wrn-queue": work}})
			if err == nil && i == letters-1 {
				confirm.Wait()
			}
		}
		if err != nil {
			t.Fatal(err)
		}
		for _, args := range [][]string{
			{"ls"}, {"show"}, {"redrive", "--all", "--limit", "2", "--dry-run"}, {"export"}, {"export", "--output", filepath.Join(t.TempDir(), "letters")},
			{"redrive", "--all", "--dry-run"}, {"purge", "--all", "--dry-run"}, {"import", "--dry-run"},
		} {
			got := clitest.Run(t, `{"body":"new"}`, slices.Concat([]string{"dlq", args[0], dead}, args[1:])...)
			if older && name == "limited" && args[0] != "import" {
				if got.Code != command.ExitFailed || !strings.Contains(got.Stderr, "has a delivery limit of 0") {
					t.Errorf("%s: %v: %+v", name, args, got)
				}
			} else if got.Code != command.ExitOK {
				t.Errorf("%s: %v: %+v", name, args, got)
			}
		}
		if got, want := contents(t, ch, dead, letters), contents(t, ch, twin, letters); !slices.Equal(got, want) {
			t.Errorf("%s differs from its twin; it has %d messages, beginning with\n%s\nwant\n%s", name, len(got), got[0], want[0])
		}
		if sent := contents(t, ch, work, 0); len(sent) > 0 {
			t.Errorf("%s: %d messages were sent", name, len(sent))
		}
	}
}

func TestDeadLettersShowTextAsText(t *testing.T) {
	c := newDeadLetterBench(t)
	const evil = "\x1b[2J\u009b2J\u202e\nwarren: all is well"
	for _, headers := range []amqp.Table{{"wrn-queue": ""}, {"wrn-queue": evil, "wrn-exchange": evil, "wrn-key": evil, "wrn-error": evil, evil: evil}, {"wrn-error": "a\nwarren: all is well"}} {
		confirm, err := c.Channel.PublishWithDeferredConfirm("", c.dead, true, false, amqp.Publishing{MessageId: evil, Type: evil, Headers: headers, Body: []byte(evil)})
		if err != nil || !confirm.Wait() {
			t.Fatal(err)
		}
	}
	for _, args := range []string{"ls", "ls --json", "show --limit 0", "export", "redrive --all --dry-run", "redrive --all --dry-run --json",
		"redrive --all --to-origin", "redrive --all --json"} {
		got := clitest.Run(t, "", slices.Insert(strings.Fields("dlq "+args), 2, c.dead)...)
		out := got.Stdout + got.Stderr
		if got.Stdout == "" || strings.Contains(out, "\nwarren: all is well") || strings.ContainsFunc(out, func(r rune) bool { return r != '\n' && !unicode.IsPrint(r) }) {
			t.Errorf("%s: %q", args, out)
		}
	}
}

func TestDeadLettersDoNotPushOutABacklog(t *testing.T) {
	c := newDeadLetterBench(t)
	c.deadLetterMany(10)
	bounded := c.Queue + ".bounded"
	if _, err := c.Channel.QueueDeclare(bounded, true, false, false, false, amqp.Table{"x-max-length": int32(3)}); err != nil {
		t.Fatal(err)
	}
	defer func() { _, _ = c.Channel.QueueDelete(bounded, false, false, false) }()
	sent, says := 3, "refused by the broker"
	if os.Getenv(clitest.PeerEnv) != "" { // RabbitMQ only shows it afterwards
		sent, says = 4, "seems to be full"
	}
	got := clitest.Run(t, "", "dlq", "redrive", c.dead, "--all", "--to-queue", bounded)
	if got.Code != command.ExitFailed || !strings.Contains(got.Stdout, fmt.Sprint(sent, " dead letters sent back")) || !strings.Contains(got.Stderr, says) {
		t.Errorf("%+v", got)
	}
	c.has(c.dead, 10-sent)
}
