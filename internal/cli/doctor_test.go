package cli_test

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/internal/cli/clitest"
	"github.com/warrenmq/warren/internal/cli/command"
	"github.com/warrenmq/warren/internal/cli/connect"
	"github.com/warrenmq/warren/internal/client/topoplan"
	"github.com/warrenmq/warren/internal/mgmt/checks"
	"github.com/warrenmq/warren/reliable"
)

// patient is a broker that the doctor looks at.
type patient struct{ *clitest.Managed }

// interval is one in which the figures of the broker renew themselves.
func (m patient) interval() string {
	if os.Getenv(clitest.PeerEnv) == "" {
		return "300ms"
	}
	return "6s"
}

// doctor runs the command and reads its report.
func (m patient) doctor(args ...string) (checks.Report, clitest.Result) {
	m.T.Helper()
	args = append([]string{"doctor", "--api", m.API, "--vhost", m.VHost, "--interval", m.interval(), "--timeout", "5m", "--json"}, args...)
	got := clitest.Run(m.T, "", args...)
	var report checks.Report
	if err := json.Unmarshal([]byte(got.Stdout), &report); err != nil {
		m.T.Fatalf("%v: %+v", err, got)
	}
	if (got.Code == command.ExitFailed) != (len(report.Findings) > 0) || got.Stderr != "" {
		m.T.Errorf("status %d with %d findings: %s", got.Code, len(report.Findings), got.Stderr)
	}
	return report, got
}

// with returns arguments for a queue without mistakes, and those given.
func (m patient) with(more amqp.Table) amqp.Table {
	args := amqp.Table{"x-dead-letter-exchange": "", "x-dead-letter-routing-key": m.Own("dead")}
	for k, v := range more {
		args[k] = v
	}
	return args
}

// publish publishes confirmed messages without mistakes, but for what change does.
func (m patient) publish(exchange, key string, n int, change ...func(*amqp.Publishing)) {
	m.T.Helper()
	if err := m.Channel.Confirm(false); err != nil {
		m.T.Fatal(err)
	}
	for range n {
		p := amqp.Publishing{MessageId: "an id", DeliveryMode: amqp.Persistent, Body: []byte("x")}
		for _, f := range change {
			f(&p)
		}
		confirm, err := m.Channel.PublishWithDeferredConfirm(exchange, key, false, false, p)
		if err != nil || !confirm.Wait() {
			m.T.Fatal("not confirmed", err)
		}
	}
}

// idle subscribes a consumer that acknowledges nothing.
func (m patient) idle(queue string, prefetch int, autoAck bool) <-chan amqp.Delivery {
	m.T.Helper()
	ch := m.NewChannel()
	if prefetch > 0 {
		if err := ch.Qos(prefetch, 0, false); err != nil {
			m.T.Fatal(err)
		}
	}
	d, err := ch.Consume(queue, "", autoAck, false, false, false, nil)
	if err != nil {
		m.T.Fatal(err)
	}
	return d
}

// planted is one mistake and where it is to be found.
type planted struct{ check, object string }

// plant makes every mistake that a broker can have, each at a place of its own.
func (m patient) plant() (want []planted) {
	m.T.Helper()
	expect := func(check, object string) { want = append(want, planted{check, object}) }
	queue := func(check, name string, args amqp.Table) string {
		m.T.Helper()
		name = m.Queue(name, args)
		expect(check, "queue "+name)
		return name
	}
	must := func(err error) {
		m.T.Helper()
		if err != nil {
			m.T.Fatal(err)
		}
	}
	dead := m.Queue("dead", nil)

	// Consumers.
	m.idle(queue(checks.AutoAck, "autoack", m.with(nil)), 10, true)
	m.idle(queue(checks.UnlimitedPrefetch, "unlimited", m.with(nil)), 0, false)
	taken := queue(checks.AutoAck, "taken", m.with(nil))
	m.publish("", taken, 1)
	if _, ok, err := m.Channel.Get(taken, true); err != nil || !ok {
		m.T.Fatal(ok, err)
	}

	want = append(want, m.plantTransient()...)

	// Publishers. Their channels stay open, or the broker forgets what they did.
	expect(checks.Unconfirmed, "publisher of user guest")
	ok := m.Queue("ok", m.with(nil))
	m.idle(ok, 10, false)
	must(m.NewChannel().PublishWithContext(m.T.Context(), "", ok, false, false, amqp.Publishing{MessageId: "1", DeliveryMode: amqp.Persistent}))
	expect(checks.Unroutable, "publisher of user guest")
	m.publish("", m.Own("nowhere"), 1)

	// Dead letters.
	queue(checks.NoDeadLetters, "nodlx", nil)
	queue(checks.DeadLettersLost, "nodlx1", amqp.Table{"x-dead-letter-exchange": m.Own("missing")})
	must(m.Channel.ExchangeDeclare(m.Own("unbound"), "fanout", true, false, false, false, nil))
	queue(checks.DeadLettersLost, "nodlx2", amqp.Table{"x-dead-letter-exchange": m.Own("unbound")})
	queue(checks.DeadLettersLost, "nodlx3", amqp.Table{"x-dead-letter-exchange": "", "x-dead-letter-routing-key": m.Own("missing")})
	queue(checks.AtMostOnce, "alo", m.with(amqp.Table{"x-queue-type": "quorum", "x-delivery-limit": 5, "x-dead-letter-strategy": "at-least-once"}))
	expect(checks.DeadLettersWait, "queue "+dead)
	m.publish("", dead, 1)

	// Dead letters whose key no binding has.
	must(m.Channel.ExchangeDeclare(m.Own("elsewhere"), "direct", true, false, false, false, nil))
	must(m.Channel.QueueBind(dead, "other", m.Own("elsewhere"), false, nil))
	stuck := queue(checks.DeadLettersStuck, "stuck", amqp.Table{"x-queue-type": "quorum", "x-delivery-limit": 5, "x-overflow": "reject-publish",
		"x-dead-letter-strategy": "at-least-once", "x-dead-letter-exchange": m.Own("elsewhere")})
	m.publish("", stuck, 2, func(p *amqp.Publishing) { p.Expiration = "1" })

	if os.Getenv(clitest.PeerEnv) == "" { // only this broker has such keys
		held := queue(checks.KeysHeld, "held", m.with(amqp.Table{"x-key": "k", "x-key-on-dead": "hold"}))
		m.publish("", held, 1, func(p *amqp.Publishing) { p.Headers = amqp.Table{"k": "1"} })
		d, ok, err := m.Channel.Get(held, false)
		if err != nil || !ok {
			m.T.Fatal(ok, err)
		}
		must(d.Reject(false))
	}

	// Redeliveries.
	endless := amqp.Table{"x-queue-type": "quorum", "x-delivery-limit": -1}
	if m.serverBefore4() {
		delete(endless, "x-delivery-limit")
	}
	queue(checks.NoDeliveryLimit, "endless", m.with(endless))
	loop := queue(checks.RedeliveryLoop, "loop", m.with(nil))
	m.publish("", loop, 1)
	m.paced(m.idle(loop, 1, false))

	// Messages.
	m.publish("", queue(checks.NoConsumer, "unused", m.with(nil)), 1)
	transient := queue(checks.TransientMessages, "transient", m.with(nil))
	m.idle(transient, 1, false)
	m.publish("", transient, 3, func(p *amqp.Publishing) { p.DeliveryMode = amqp.Transient })
	anonymous := queue(checks.NoMessageID, "anonymous", m.with(nil))
	m.idle(anonymous, 1, false)
	m.publish("", anonymous, 3, func(p *amqp.Publishing) { p.MessageId = "" })
	growing := queue(checks.GrowingBacklog, "growing", m.with(nil))
	m.idle(growing, 1, false)
	m.publish("", growing, 20)
	m.grow(growing)

	// The delay networks of the toolkit.
	for _, kind := range []string{"quorum", "classic"} {
		if got := clitest.Run(m.T, "", "topology", "apply", m.Own(kind), "--type", kind, "--url", m.URL); got.Code != command.ExitOK {
			m.T.Fatalf("%+v", got)
		}
	}
	expect(checks.NetworkDamaged, "delay network of quorum queues")
	must(m.Channel.QueueUnbind("wrn.v1.d250.L03", strings.Repeat("*.", 16)+"1.#", "wrn.v1.d250.L03", nil))
	expect(checks.ClassicNetwork, "delay network of classic queues")
	expect(checks.LostAndFound, "queue wrn.v1.lost")
	m.publish("wrn.v1.lost", "k", 1)
	return want
}

// plantTransient makes what does not outlive a restart, with a consumer that does not acknowledge. A queue without traffic
// is no finding.
func (m patient) plantTransient() []planted {
	m.T.Helper()
	short, weak := m.Own("short"), m.Own("weak")
	for _, name := range []string{short, m.Own("idle")} {
		if _, err := m.Channel.QueueDeclare(name, false, false, false, false, nil); err != nil {
			m.T.Fatal(err)
		}
	}
	m.publish("", short, 1)
	m.idle(short, 10, true)
	if err := m.Channel.ExchangeDeclare(weak, "fanout", false, false, false, false, nil); err != nil {
		m.T.Fatal(err)
	}
	if err := m.Channel.QueueBind(m.Queue("bound", m.with(nil)), "", weak, false, nil); err != nil {
		m.T.Fatal(err)
	}
	return []planted{{checks.TransientQueue, "queue " + short}, {checks.AutoAck, "queue " + short}, {checks.TransientExchange, "exchange " + weak}}
}

// paced gives every delivery back, some hundred a second.
func (m patient) paced(deliveries <-chan amqp.Delivery) {
	go func() {
		tick := time.NewTicker(5 * time.Millisecond)
		defer tick.Stop()
		for d := range deliveries {
			<-tick.C
			d.Nack(false, true) // an error ends the deliveries too
		}
	}()
}

// grow publishes to a queue until the test ends.
func (m patient) grow(queue string) {
	ch := m.NewChannel()
	if err := ch.Confirm(false); err != nil {
		m.T.Fatal(err)
	}
	done := make(chan struct{})
	ctx, stop := context.WithCancel(m.T.Context())
	m.T.Cleanup(func() { stop(); <-done })
	go func() {
		defer close(done)
		tick := time.NewTicker(20 * time.Millisecond)
		defer tick.Stop()
		for {
			select {
			case <-tick.C:
				if ch.PublishWithContext(ctx, "", queue, false, false, amqp.Publishing{MessageId: "1", DeliveryMode: amqp.Persistent}) != nil {
					return
				}
			case <-ctx.Done():
				return
			}
		}
	}()
}

func (m patient) serverBefore4() bool {
	m.T.Helper()
	conn, err := amqp.Dial(m.URL)
	if err != nil {
		m.T.Fatal(err)
	}
	defer conn.Close()
	s := topoplan.ServerOf(conn.Properties)
	return s.Product == "RabbitMQ" && strings.HasPrefix(s.Version, "3.")
}

// TestDoctorFindsWhatIsPlanted wants exactly what was planted. RabbitMQ's figures
// take some seconds until they are all there.
func TestDoctorFindsWhatIsPlanted(t *testing.T) {
	t.Parallel()
	m := patient{clitest.NewManagedApart(t)}
	want := m.plant()
	var missing, surplus []string
	for deadline := time.Now().Add(5 * time.Minute); ; {
		report, _ := m.doctor("--sample", "3", "--backlog", "10")
		missing, surplus = nil, nil
		for _, w := range want {
			if !slices.ContainsFunc(report.Findings, func(f checks.Finding) bool { return f.Check == w.check && f.Object == w.object }) {
				missing = append(missing, fmt.Sprint(w))
			}
		}
		for _, f := range report.Findings {
			if f.VHost != m.VHost || f.Seen == "" || f.Lost == "" || f.Mend == "" || !slices.Contains(want, planted{f.Check, f.Object}) {
				surplus = append(surplus, fmt.Sprintf("%+v", f))
			}
		}
		if len(missing)+len(surplus) == 0 {
			break
		}
		if time.Now().After(deadline) {
			t.Fatalf("not found: %s\nfound besides: %s", strings.Join(missing, "\n"), strings.Join(surplus, "\n"))
		}
	}
	for _, c := range checks.Checks() {
		if c.Name == checks.KeysHeld && os.Getenv(clitest.PeerEnv) != "" {
			continue
		}
		if c.Name != checks.ConsumerTimeout && !slices.ContainsFunc(want, func(p planted) bool { return p.check == c.Name }) {
			t.Errorf("%s has not been planted", c.Name)
		}
	}
}

// TestDoctorOnHandlersThatTakeLong: RabbitMQ waits 30 minutes, this broker for as
// long as it takes.
func TestDoctorOnHandlersThatTakeLong(t *testing.T) {
	t.Parallel()
	m := patient{clitest.NewManagedApart(t)}
	m.Queue("dead", nil)
	work := m.Queue("work", m.with(nil))
	m.idle(work, 10, false)
	clitest.Eventually(t, func() bool {
		report, got := m.doctor("--handler-timeout", "45m")
		if os.Getenv(clitest.PeerEnv) == "" {
			return got.Code == command.ExitOK
		}
		return len(report.Findings) == 1 && report.Findings[0].Check == checks.ConsumerTimeout && report.Findings[0].Object == "queue "+work
	}, func() string { return "the finding is not as it should be" })
	if report, got := m.doctor("--handler-timeout", "10m"); got.Code != command.ExitOK {
		t.Errorf("%+v", report)
	}
}

// TestDoctorFindsNothingOnACleanBroker: programs that do it right, one with the
// toolkit and one with the official client.
func TestDoctorFindsNothingOnACleanBroker(t *testing.T) {
	t.Parallel()
	m := patient{clitest.NewManagedApart(t)}
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	client, err := reliable.Open(ctx, reliable.ToURL(m.URL), reliable.Config{})
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close(ctx)
	orders := reliable.Queue{Name: m.Own("orders")}
	handled := make(chan string, 100)
	if _, err := reliable.Consume(ctx, client, orders, func(_ context.Context, msg *reliable.Message[string]) error {
		handled <- msg.Body
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	p, err := reliable.NewPublisher[string](ctx, client, reliable.ToQueue(orders))
	if err != nil {
		t.Fatal(err)
	}
	m.Queue("dead", nil)
	plain := m.Queue("plain", m.with(nil))
	deliveries := m.idle(plain, 10, false)
	for range 10 {
		if err := p.Publish(ctx, "hello"); err != nil {
			t.Fatal(err)
		}
		m.publish("", plain, 1)
		<-handled
		d := <-deliveries
		if err := d.Ack(false); err != nil {
			t.Fatal(err)
		}
	}
	var report checks.Report
	clean := 0
	clitest.Eventually(t, func() bool {
		var got clitest.Result
		if report, got = m.doctor("--sample", "10", "--backlog", "1"); got.Code == command.ExitOK {
			clean++
		} else if clean = 0; os.Getenv(clitest.PeerEnv) == "" { // RabbitMQ's figures can be from when the messages were on their way
			t.Fatalf("%+v", report.Findings)
		}
		return clean == 2
	}, func() string { return fmt.Sprintf("%+v", report.Findings) })
}

func TestDoctorOverAMQP(t *testing.T) {
	m := patient{clitest.NewManaged(t)}
	m.Queue("dead", nil)
	unused := m.Queue("unused", m.with(nil))
	m.publish("", unused, 2, func(p *amqp.Publishing) { p.MessageId, p.DeliveryMode = "", amqp.Transient })
	got := clitest.Run(t, "", "doctor", unused, "--interval", "0", "--sample", "5")
	for _, want := range []string{"LOSS: transient-messages", "RISK: no-consumer", "SUSPICION: no-message-id",
		"  where  queue " + unused + " in virtual host " + m.VHost + "\n", ": 3 findings in 1 queue over AMQP\n",
		"\n     1  loss       transient-messages  transient messages in a durable queue\n",
		"not examined: consumers, publishers,", "not examined: growing-backlog: it needs two readings"} {
		if !strings.Contains(got.Stdout, want) {
			t.Errorf("%q is missing in\n%s", want, got.Stdout)
		}
	}
	if got.Code != command.ExitFailed {
		t.Errorf("%+v", got)
	}
	d, ok, err := m.Channel.Get(unused, true)
	if err != nil || !ok || !d.Redelivered {
		t.Errorf("sampling is said to mark messages redelivered: %v %v %v", ok, d.Redelivered, err)
	}
	if got := clitest.Run(t, "", "doctor", m.Own("dead"), "--interval", "0"); got.Code != command.ExitOK {
		t.Errorf("%+v", got)
	}
}

func TestDoctorCannotLook(t *testing.T) {
	t.Setenv(connect.URLEnv, "amqp://guest:s3cret@127.0.0.1:1/")
	for args, want := range map[string]string{
		"q":                           "warren: cannot connect to amqp://guest@127.0.0.1:1/: ",
		"q --vhost x":                 "warren: --vhost goes with --api",
		"--sample 1000 q":             "warren: --sample must be from 0 to 100",
		"--interval 2h q":             "warren: --interval must be from 0 to 1h",
		"--backlog 0 q":               "warren: --backlog must be at least 1",
		"--api http://127.0.0.1:1":    "warren: cannot connect to http://127.0.0.1:1: connection refused",
		"--api amqp://127.0.0.1:5672": "warren: --api is the URL for AMQP; use the URL of the management API",
	} {
		got := clitest.Run(t, "", append([]string{"doctor"}, strings.Fields(args)...)...)
		if got.Code != command.ExitUsage || !strings.HasPrefix(got.Stderr, want) || strings.Contains(got.Stderr, "s3cret") {
			t.Errorf("%q: %+v, want %q", args, got, want)
		}
	}
	t.Setenv(connect.APIEnv, "http://127.0.0.1:2")
	if got := clitest.Run(t, "", "doctor"); got.Code != command.ExitUsage || !strings.HasPrefix(got.Stderr, "warren: cannot connect to http://127.0.0.1:2: ") {
		t.Errorf("without names of queues and --api: %+v", got)
	}
	m := patient{clitest.NewManaged(t)}
	got := clitest.Run(t, "", "doctor", "--api", strings.Replace(m.API, "http://", "http://guest:s3cret@", 1))
	if got.Code != command.ExitUsage || !strings.Contains(got.Stderr, `refused the login of user "guest"`) || strings.Contains(got.Stderr, "s3cret") {
		t.Errorf("%+v", got)
	}
	got = clitest.Run(t, "", "doctor", m.Own("missing"), "--api", m.API)
	if got.Code != command.ExitUsage || !strings.Contains(got.Stderr, "there is no queue "+m.Own("missing")) {
		t.Errorf("%+v", got)
	}
}

// TestDoctorsCommandsMend carries out what the findings say.
func TestDoctorsCommandsMend(t *testing.T) {
	t.Parallel()
	m := patient{clitest.NewManagedApart(t)}
	m.Queue("nodlx", nil)
	m.Queue("endless", amqp.Table{"x-queue-type": "quorum", "x-max-length": 500})
	if !m.serverBefore4() {
		m.Queue("endless2", amqp.Table{"x-queue-type": "quorum", "x-delivery-limit": -1, "x-overflow": "reject-publish"})
	}
	m.Queue("alo", amqp.Table{"x-queue-type": "quorum", "x-delivery-limit": 5, "x-dead-letter-strategy": "at-least-once"})
	m.Queue("nowhere", amqp.Table{"x-dead-letter-exchange": "", "x-dead-letter-routing-key": m.Own("missing")})
	if err := m.Channel.ExchangeDeclare(m.Own("unbound"), "fanout", true, false, false, false, nil); err != nil {
		t.Fatal(err)
	}
	m.Queue("nowhere3", amqp.Table{"x-dead-letter-exchange": m.Own("absent")})
	m.Queue("nowhere2", amqp.Table{"x-dead-letter-exchange": m.Own("unbound")})
	report, _ := m.doctor()
	if len(report.Findings) < 6 {
		t.Errorf("%+v", report.Findings)
	}
	done := map[string]bool{}
	for _, f := range report.Findings {
		mend, _, _ := strings.Cut(f.Mend, " (")
		for line := range strings.SplitSeq(mend, " && ") {
			words := strings.Fields(strings.ReplaceAll(line, "'", ""))
			if words[0] != "warren" || done[line] {
				continue
			}
			done[line] = true
			if got := clitest.Run(t, "", words[1:]...); got.Code != command.ExitOK {
				t.Errorf("%s: %+v", line, got)
			}
		}
	}
	if os.Getenv(clitest.PeerEnv) != "" {
		return
	}
	if report, _ := m.doctor(); len(report.Findings) > 0 {
		t.Errorf("after mending: %+v", report.Findings)
	}
}
