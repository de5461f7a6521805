package promises

import (
	"encoding/json"
	"fmt"
	"net/url"
	"regexp"
	"runtime"
	"strings"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

// TestAnswers runs the requests and commands of testdata/script.txt.
func TestAnswers(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("recorded on Linux: other systems tell less about a process")
	}
	p := recordedPromise(t, "answers", func(t *testing.T, old program) surface { return probeAnswers(t, old, nil) })
	p.compare(probeAnswers(t, today, p))
}

// probeAnswers notes the status and the members of each answer that is a success. Some figures appear only after a
// while, so with a promise it repeats a GET until that holds.
func probeAnswers(t *testing.T, p program, promised *promise) surface {
	dir := t.TempDir()
	b := p.serve(t, "--data", dir+"/data")
	b.aimCommands()
	setScene(t, b)
	first := func(path, member string) string {
		var list []map[string]any
		_, answer, err := b.request("GET", path, "")
		if err != nil || json.Unmarshal([]byte(answer), &list) != nil || len(list) == 0 {
			return "none"
		}
		return fmt.Sprint(list[0][member])
	}
	node := first("/api/nodes", "name")
	_, port, _ := strings.Cut(b.address, ":")
	places := []string{"{dir}", dir, "{port}", port, "{node}", node, "{api}", b.api, "{amqp}", b.address,
		"{connection}", url.PathEscape(first("/api/connections", "name")), "{channel}", url.PathEscape(first("/api/channels", "name"))}
	s, deadline := surface{}, time.Now().Add(2*time.Minute)
	for _, subject := range lines("testdata/script.txt") {
		line := strings.NewReplacer(places...).Replace(subject)
		if strings.Contains(line, "{job}") {
			line = strings.ReplaceAll(line, "{job}", first("/api/jobs", "id"))
		}
		verb, rest, _ := strings.Cut(line, " ")
		switch verb {
		case "stop":
			b.stop()
		case "warren":
			// Status 1 is also how doctor and verify say that they have found something.
			r := p.run(t, strings.Fields(rest)...)
			if found := members(strings.ReplaceAll(r.Stdout, node, "NODE")); r.Code == 0 || len(found) > 0 {
				s.add(subject, append(found, fmt.Sprint("status=", r.Code))...)
			} else {
				t.Logf("%s: %s", subject, r.Stderr)
			}
		default:
			path, body, _ := strings.Cut(rest, " ")
			retry(deadline, func() bool {
				status, answer, err := b.request(verb, path, body)
				check(err)
				if status < 300 {
					s.add(subject, fmt.Sprint("status=", status))
					describe(s, subject, strings.ReplaceAll(answer, node, "NODE"))
				} else if promised == nil {
					t.Logf("%s: %d %s", subject, status, answer)
				}
				return promised == nil || verb != "GET" || promised.holds(s, subject)
			})
		}
	}
	return s
}

var (
	metricType  = regexp.MustCompile(`(?m)^# TYPE (\w+) (\w+)`)
	metricLine  = regexp.MustCompile(`(?m)^(\w+)(\{.*\})? `)
	metricLabel = regexp.MustCompile(`(\w+)="(?:[^"\\]|\\.)*"`)
)

// describe adds what an answer contains: metrics, the routes of the API, or members.
func describe(s surface, subject, answer string) {
	switch {
	case strings.HasPrefix(subject, "GET /metrics"):
		for _, m := range metricType.FindAllStringSubmatch(answer, -1) {
			s.add(subject, m[1]+":"+m[2])
		}
		for _, m := range metricLine.FindAllStringSubmatch(answer, -1) {
			s.add(subject, m[1])
			for _, label := range metricLabel.FindAllStringSubmatch(m[2], -1) {
				s.add(subject, m[1]+"{"+label[1]+"}")
			}
		}
	case subject == "GET /api/openapi.json":
		var document struct {
			Paths map[string]map[string]struct{ Parameters []struct{ Name, In string } }
		}
		check(json.Unmarshal([]byte(answer), &document))
		for path, methods := range document.Paths {
			for method, operation := range methods {
				route := strings.ToUpper(method) + ":" + regexp.MustCompile(`\{\w+\}`).ReplaceAllString(path, "{}")
				s.add(subject, route)
				for _, p := range operation.Parameters {
					if p.In == "query" {
						s.add(subject, route+"?"+p.Name)
					}
				}
			}
		}
	default:
		s.add(subject, members(answer)...)
	}
}

// setScene gives the broker something of everything that the first release has: queues with ready, unacknowledged
// and dead messages, bindings, and one connection with a consumer.
func setScene(t *testing.T, b *server) {
	ch, _ := b.channel("")
	check(ch.ExchangeDeclare("events", "topic", true, false, false, false, nil))
	check(ch.ExchangeDeclare("audit", "fanout", true, false, false, false, nil))
	check(ch.ExchangeBind("audit", "all", "events", false, nil))
	for name, args := range map[string]amqp.Table{
		"orders": {"x-dead-letter-exchange": "", "x-dead-letter-routing-key": "orders.dlq"}, "orders.dlq": nil, "tasks": {"x-queue-type": "quorum"},
	} {
		must(ch.QueueDeclare(name, true, false, false, false, args))
		check(ch.QueueBind(name, name, "events", false, nil))
	}
	for i := range 12 {
		publish(t, ch, "events", "orders", message("orders", i, 20))
		publish(t, ch, "events", "tasks", message("tasks", i, 20))
	}
	publish(t, ch, "events", "nowhere", message("nowhere", 0, 20))
	for range 6 {
		d, _, err := ch.Get("orders", false)
		check(err)
		check(d.Reject(false))
	}
	check(ch.Qos(1, 0, false))
	tasks := must(ch.Consume("tasks", "worker", false, false, false, false, nil))
	check((<-tasks).Ack(false))
	<-tasks
	awaitMessages(t, ch, "orders.dlq", 6)
}
