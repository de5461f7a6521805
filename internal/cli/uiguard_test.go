package cli_test

import (
	"fmt"
	"net/http"
	"net/url"
	"os"
	"strings"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/internal/cli/clitest"
)

// logInToUI starts "warren ui" and logs in.
func logInToUI(t *testing.T, m *clitest.Managed) *browser {
	t.Helper()
	b := serveUI(t, m, "")
	if code := b.ask("POST", "/api/session", `{"username":"guest","password":"guest"}`, nil); code != http.StatusOK {
		t.Fatalf("the login: %d", code)
	}
	return b
}

// givesBackFreely reports whether the broker takes a message back without counting a delivery, as RabbitMQ does from 4.3 on.
func (b *browser) givesBackFreely() bool {
	b.t.Helper()
	var overview struct {
		Version string `json:"rabbitmq_version"`
	}
	b.ask("GET", "/api/overview", "", &overview)
	var major, minor int
	if _, err := fmt.Sscanf(overview.Version, "%d.%d", &major, &minor); err != nil {
		b.t.Fatal(err)
	}
	return major*100+minor >= 403
}

func uiQueue(m *clitest.Managed, name string) string {
	return "/api/queues/" + url.PathEscape(m.VHost) + "/" + name
}

func fillWithNumbers(t *testing.T, m *clitest.Managed, queue string, count int) {
	t.Helper()
	for i := range count {
		if err := m.Channel.Publish("", queue, false, false, amqp.Publishing{Headers: amqp.Table{"wrn-reason": "attempts"}, Body: fmt.Append(nil, i)}); err != nil {
			t.Fatal(err)
		}
	}
	waitFor(t, m, queue, count)
}

// wantNumbers empties a queue, which has to be as fillWithNumbers left it. It returns whether a message was redelivered.
func wantNumbers(t *testing.T, m *clitest.Managed, queue string, count int) (redelivered bool) {
	t.Helper()
	waitFor(t, m, queue, count)
	for i := range count {
		d, _, err := m.Channel.Get(queue, true)
		if failures, _ := d.Headers["x-delivery-count"].(int64); err != nil || string(d.Body) != fmt.Sprint(i) || failures != 0 {
			t.Fatalf("message %d of %s is %q with %v: %v", i, queue, d.Body, d.Headers, err)
		}
		redelivered = redelivered || d.Redelivered
	}
	return redelivered
}

// TestLookingAtDeadLetters: after looks, dry runs and jobs whose target stores nothing, a queue has what it had, in the
// same order and with all its deliveries left. Where that is impossible, "warren ui" takes nothing.
func TestLookingAtDeadLetters(t *testing.T) {
	m := clitest.NewManaged(t)
	b := logInToUI(t, m)
	const count = 150 // more than are fetched one by one
	shown := map[string]bool{
		m.Queue("classic", nil): true, m.Own("auto-delete"): true, m.Queue("stream", amqp.Table{"x-queue-type": "stream"}): false,
		m.Queue("limit", amqp.Table{"x-queue-type": "quorum", "x-delivery-limit": 0}):                                         b.givesBackFreely(),
		m.Queue("delays", amqp.Table{"x-queue-type": "quorum", "x-delayed-retry-type": "all", "x-delayed-retry-min": 60_000}): false,
	}
	if _, err := m.Channel.QueueDeclare(m.Own("auto-delete"), true, true, false, false, nil); err != nil {
		t.Fatal(err)
	}
	full := m.Queue("full", amqp.Table{"x-max-length": 1, "x-overflow": "reject-publish"})
	fillWithNumbers(t, m, full, 1)
	for name, isShown := range shown {
		queue, isStream := uiQueue(m, name), name == m.Own("stream")
		if !isStream {
			fillWithNumbers(t, m, name, count)
		}
		for _, path := range []string{"/messages?count=3", "/dead-letters", "/messages?count=3"} {
			if code, text := b.send("GET", queue+path, ""); (code == http.StatusOK) != isShown || !isShown && !strings.Contains(string(text), "does not take") {
				t.Errorf("%s%s: %d %.200s", name, path, code, text)
			}
			b.ask("DELETE", "/api/held", "", nil)
		}
		for _, order := range []string{`"redrive","dry_run":true`, `"delete","filter":{"text":"1"},"dry_run":true`,
			`"move","target":{"queue":"none"}`, `"move","target":{"queue":"` + full + `"}`} {
			if j := b.job(queue, `{"action":`+order+`}`); j.Done != 0 || (j.State == "done") != isShown {
				t.Errorf("%s: %s: %+v", name, order, j)
			}
		}
		if !isStream && wantNumbers(t, m, name, count) && !isShown {
			t.Errorf("messages of %s were taken", name)
		}
	}
	fillWithNumbers(t, m, m.Own("classic"), 3)
	if b.job(uiQueue(m, m.Own("classic")), `{"action":"delete","dry_run":true}`); wantNumbers(t, m, m.Own("classic"), 3) {
		t.Error("messages were taken only to count them all")
	}
}

// TestDeadLettersBesideAConsumer: a quorum queue gets all that a job settles, and all that returns to its consumer.
func TestDeadLettersBesideAConsumer(t *testing.T) {
	m := clitest.NewManaged(t)
	b := logInToUI(t, m)
	const count = 150
	from, to := m.Queue("from", amqp.Table{"x-queue-type": "quorum"}), m.Queue("to", amqp.Table{"x-queue-type": "quorum"})
	fillWithNumbers(t, m, from, count)
	if j := b.job(uiQueue(m, from), `{"action":"move","target":{"queue":"`+to+`"}}`); j.Done != count {
		t.Fatalf("%+v", j)
	}
	consumer := m.NewChannel()
	if err := consumer.Qos(1, 0, false); err != nil {
		t.Fatal(err)
	}
	deliveries, err := consumer.Consume(to, "", false, false, false, false, nil)
	if err != nil {
		t.Fatal(err)
	}
	b.ask("GET", uiQueue(m, to)+"/dead-letters", "", nil)
	b.ask("DELETE", "/api/held", "", nil)
	for range count {
		d := <-deliveries
		if failures, _ := d.Headers["x-delivery-count"].(int64); failures != 0 && b.givesBackFreely() {
			t.Fatalf("message %s has used up %d deliveries", d.Body, failures)
		}
		if err := d.Ack(false); err != nil {
			t.Fatal(err)
		}
	}
	if d, ok, err := m.Channel.Get(from, true); ok || err != nil {
		t.Errorf("message %s is still there: %v", d.Body, err)
	}
}

// TestDeadLettersIntoAShortQueue: a job pushes nothing out of a target that drops its oldest messages.
func TestDeadLettersIntoAShortQueue(t *testing.T) {
	m := clitest.NewManaged(t)
	b := logInToUI(t, m)
	from, short, small := m.Queue("from", nil), m.Queue("short", amqp.Table{"x-max-length": 5}), m.Queue("small", amqp.Table{"x-max-length-bytes": 4})
	if err := m.Channel.QueueBind(short, "k", "amq.direct", false, nil); err != nil {
		t.Fatal(err)
	}
	fillWithNumbers(t, m, short, 2)
	fillWithNumbers(t, m, from, 10)
	for _, c := range []struct {
		target string
		done   int
	}{{`{"queue":"` + small + `"}`, 4}, {`{"queue":"` + small + `"}`, 0}, {`{"queue":"` + short + `"}`, 3}, {`{"exchange":"amq.direct","routing_key":"k"}`, 0}} {
		if j := b.job(uiQueue(m, from), `{"action":"move","target":`+c.target+`}`); j.Done != c.done || len(j.Problems) != 1 {
			t.Errorf("%s: %+v, want %d done", c.target, j, c.done)
		}
	}
	wantNumbers(t, m, small, 4)
	waitFor(t, m, short, 5)
	waitFor(t, m, from, 3)
	if d, _, err := m.Channel.Get(short, true); err != nil || string(d.Body) != "0" {
		t.Errorf("the oldest message of the target is %q: %v", d.Body, err)
	}
}

// TestDefinitionsThroughUI: RabbitMQ would take a dry run for the change itself, so none reaches the broker.
func TestDefinitionsThroughUI(t *testing.T) {
	m := clitest.NewManaged(t)
	b := logInToUI(t, m)
	vhost := url.PathEscape(m.VHost)
	const policy = `"pattern":"","definition":{"max-length":1}`
	if code, text := b.send("PUT", "/api/policies/"+vhost+"/kept", `{"pattern":"^none$","definition":{"max-length":1}}`); code/100 != 2 {
		t.Fatalf("a change that is meant: %d %s", code, text)
	}
	_, before := b.send("GET", "/api/definitions/"+vhost, "")
	for _, query := range []string{"dry-run=true", "report=true&dry-run", "dry%2Drun=1", "dry_run=true", "a=%zz;dry-run=true"} {
		for _, r := range [][3]string{{"PUT", "policies/" + vhost + "/cut", "{" + policy + "}"}, {"DELETE", "policies/" + vhost + "/kept", ""},
			{"POST", "definitions/" + vhost, `{"policies":[{"name":"cut",` + policy + `}]}`}} {
			if code, text := b.send(r[0], "/api/"+r[1]+"?"+query, r[2]); code != http.StatusBadRequest || !strings.Contains(string(text), "nothing was sent") {
				t.Errorf("%s %s?%s: %d %s", r[0], r[1], query, code, text)
			}
		}
	}
	if _, after := b.send("GET", "/api/definitions/"+vhost, ""); string(after) != string(before) {
		t.Errorf("before: %s\nafter: %s", before, after)
	}
}

// TestUIWithTwoBrokers: if the page shows one broker and the messages are another's, neither is changed.
func TestUIWithTwoBrokers(t *testing.T) {
	if os.Getenv(clitest.PeerEnv) != "" {
		t.Skip("it needs two brokers")
	}
	m, other := clitest.NewManagedApart(t), clitest.NewManagedApart(t)
	other.Prefix = m.Prefix
	queue := m.Queue("q", nil)
	fillWithNumbers(t, m, queue, 3)
	fillWithNumbers(t, other, other.Queue("q", nil), 3)
	m.API = other.API
	b := logInToUI(t, m)
	if j := b.job(uiQueue(m, queue), `{"action":"delete"}`); j.State != "failed" || !strings.Contains(fmt.Sprint(j.Problems), "different brokers") {
		t.Errorf("the job: %+v", j)
	}
	for method, path := range map[string]string{"DELETE": "/contents", "GET": "/messages"} {
		if code, text := b.send(method, uiQueue(m, queue)+path, ""); code < 400 || !strings.Contains(string(text), "different brokers") {
			t.Errorf("%s: %d %s", path, code, text)
		}
	}
	if wantNumbers(t, m, queue, 3) || wantNumbers(t, other, queue, 3) {
		t.Error("messages were taken")
	}
}
