package cli_test

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/broker"
	"github.com/warrenmq/warren/internal/cli/clitest"
	"github.com/warrenmq/warren/internal/cli/command"
	"github.com/warrenmq/warren/internal/testkit/effort"
)

// target is a broker to move to.
func target(t *testing.T) (url, api string) {
	t.Helper()
	b, err := broker.Open(broker.Config{})
	must(t, err)
	t.Cleanup(func() {
		ctx, cancel := context.WithCancel(context.Background())
		cancel()
		b.Shutdown(ctx) // an error only says that clients were cut
	})
	var addresses []string
	for _, serve := range []func(net.Listener) error{b.Serve, b.ServeManagement} {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		must(t, err)
		addresses = append(addresses, l.Addr().String())
		go serve(l) // ends with Shutdown
	}
	return "amqp://guest:guest@" + addresses[0], "http://" + addresses[1]
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// count is how many messages are ready in a queue, 0 if it is not there yet.
func count(t *testing.T, url, vhost, queue string) int {
	t.Helper()
	conn, err := amqp.DialConfig(url, amqp.Config{Vhost: vhost})
	if err != nil {
		return 0
	}
	defer conn.Close()
	ch, err := conn.Channel()
	must(t, err)
	q, err := ch.QueueDeclarePassive(queue, true, false, false, false, nil)
	if err != nil {
		return 0
	}
	return q.Messages
}

// fill publishes messages with the numbers from and up to an exchange that leads to the queue.
func fill(t *testing.T, m *clitest.Managed, queue string, from, to int) {
	t.Helper()
	_, err := m.Channel.QueueDeclare(queue, true, false, false, false, nil)
	must(t, err)
	must(t, m.Channel.ExchangeDeclare(queue+".in", "topic", true, false, false, false, nil))
	must(t, m.Channel.QueueBind(queue, "order.#", queue+".in", false, nil))
	must(t, m.Channel.Confirm(false))
	var last *amqp.DeferredConfirmation
	for i := from; i < to; i++ {
		last, err = m.Channel.PublishWithDeferredConfirm(queue+".in", "order.new", false, false, amqp.Publishing{
			DeliveryMode: 2, MessageId: strconv.Itoa(i), Headers: amqp.Table{"CC": []any{"order.copy"}, "n": int32(i)}, Body: []byte("message " + strconv.Itoa(i)),
		})
		must(t, err)
	}
	if !last.Wait() {
		t.Fatal("the source refuses messages")
	}
}

// TestMigrateKilled moves a queue while messages are published to it, kills the command in the middle and runs it again: every message is there, in its order, and
// only those that were on their way may be there twice. Then it moves everything back.
func TestMigrateKilled(t *testing.T) {
	t.Parallel()
	m := clitest.NewManagedApart(t)
	queue, messages := m.Prefix+"orders", effort.Of(t, 5_000, 10_000)
	half := messages / 2
	fill(t, m, queue, 0, half)
	clitest.Eventually(t, func() bool { return count(t, m.URL, m.VHost, queue) == half }, func() string { return "the source does not have all messages" })
	url, api := target(t)
	args := []string{"migrate", "--from", m.URL, "--from-api", m.API, "--to", url, "--to-api", api, "--vhost", m.VHost, "--queue", queue, "--allow-memory-target"}

	dry := clitest.Run(t, "", append(args, "--dry-run")...)
	if dry.Code != command.ExitOK || !strings.Contains(dry.Stdout, fmt.Sprintf("%d  %s in %s\n", half, queue, m.VHost)) || count(t, url, m.VHost, queue) != 0 {
		t.Errorf("a dry run: %+v", dry)
	}

	first := exec.Command(os.Args[0], append(args, "--follow")...)
	first.Env = append(os.Environ(), asCommand+"=1")
	var said clitest.WatchedBuffer
	first.Stdout, first.Stderr = &said, &said
	must(t, first.Start())
	fill(t, m, queue, half, messages) // while it moves
	clitest.Eventually(t, func() bool { return count(t, url, m.VHost, queue) > 0 }, func() string { return "nothing arrives: " + said.String() })
	must(t, first.Process.Kill())
	first.Wait() // it was killed
	there := count(t, url, m.VHost, queue)
	t.Logf("killed when %d of %d messages had been moved", there, messages)
	// The source gives back what the dead process had.
	clitest.Eventually(t, func() bool {
		q, err := m.Channel.QueueDeclarePassive(queue, true, false, false, false, nil)
		must(t, err)
		return q.Consumers == 0 && q.Messages+there >= messages // the sum alone can count copies in place of what is held
	}, func() string { return "the source does not give back what was under way" })

	again := clitest.Run(t, "", args...)
	if again.Code != command.ExitOK || !strings.HasSuffix(again.Stdout, "moved, nothing is left in virtual host "+m.VHost+"\n") {
		t.Fatalf("the second time: %+v", again)
	}
	if left := count(t, m.URL, m.VHost, queue); left != 0 {
		t.Errorf("%d messages are left at the source", left)
	}
	back := clitest.Run(t, "", "migrate", "--from", url, "--from-api", api, "--to", m.URL, "--to-api", m.API, "--vhost", m.VHost, "--queue", queue, "--allow-memory-target")
	if back.Code != command.ExitOK || count(t, url, m.VHost, queue) != 0 {
		t.Fatalf("the way back: %+v", back)
	}
	want(t, m.URL, m.VHost, queue, messages)
}

// want takes all messages of a queue: numbered ones, each at least once and first in its order.
func want(t *testing.T, url, vhost, queue string, messages int) {
	t.Helper()
	conn, err := amqp.DialConfig(url, amqp.Config{Vhost: vhost})
	must(t, err)
	defer conn.Close()
	ch, err := conn.Channel()
	must(t, err)
	there := count(t, url, vhost, queue)
	if twice := there - messages; twice < 0 || twice > 500 {
		t.Errorf("%d messages arrived, want %d and at most 500 of them twice", there, messages)
	}
	deliveries, err := ch.Consume(queue, "", true, false, false, false, nil)
	must(t, err)
	next := 0
	for range there {
		d := <-deliveries
		n, err := strconv.Atoi(d.MessageId)
		if err != nil || n > next {
			t.Fatalf("message %q (%v) stands where %d should", d.MessageId, err, next)
		}
		if string(d.Body) != "message "+d.MessageId || d.RoutingKey != "order.new" || d.DeliveryMode != 2 || d.Headers["n"] != int32(n) {
			t.Fatalf("message %d has changed: %+v", n, d)
		}
		if n == next {
			next++
		}
	}
	if next != messages {
		t.Errorf("messages from %d on are missing", next)
	}
}

func TestMigrateUsage(t *testing.T) {
	m := clitest.NewManaged(t)
	url, api := target(t)
	for _, c := range []struct {
		args string
		code int
		says string
	}{
		{"--from " + m.URL, command.ExitUsage, "--from and --to are both needed"},
		{"--from " + m.URL + " --to " + url + " --patience -1s", command.ExitUsage, "--patience cannot be negative"},
		{"--from rabbit --to " + url, command.ExitUsage, "--from is not an AMQP URL"},
		{"--from " + m.URL + " --from-api " + m.API + " --to " + url + " --to-api " + api + " --allow-memory-target --queue none", command.ExitFailed, `has no queue "none"`},
		{"--from " + m.URL + " --from-api http://127.0.0.1:1 --to " + url, command.ExitFailed, "give it with --from-api"},
	} {
		if got := clitest.Run(t, "", append([]string{"migrate"}, strings.Fields(c.args)...)...); got.Code != c.code || !strings.Contains(got.Stderr, c.says) {
			t.Errorf("%s: %+v, want status %d and %q", c.args, got, c.code, c.says)
		}
	}
}
