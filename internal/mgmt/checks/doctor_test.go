package checks

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/warrenmq/warren/internal/mgmt/rows"
)

// What brokers really show is tested by internal/cli/topology, where the mistakes are
// planted on one. Here is what a broker at hand does not have.

func look(version string, queues ...rows.Queue) *Look {
	l := &Look{Overview: rows.Overview{Product: "RabbitMQ", Version: version}, Monitors: true,
		Exchanges: []rows.Exchange{{VHost: "/", Name: "amq.direct", Type: "direct"}}}
	for _, q := range queues {
		q.VHost, q.Durable = "/", true
		l.Queues = append(l.Queues, q)
	}
	return l
}

func found(r *Report) (list []string) {
	for _, f := range r.Findings {
		list = append(list, f.Check+" "+f.Object)
	}
	return list
}

func TestPoliciesCountAsArguments(t *testing.T) {
	l := look("4.3.1",
		rows.Queue{Name: "a", Type: "quorum", Policy: rows.Table{"dead-letter-exchange": "", "dead-letter-routing-key": "dead",
			"dead-letter-strategy": "at-least-once", "overflow": "reject-publish", "delivery-limit": 5.0}},
		rows.Queue{Name: "dead", Type: "classic"})
	if r := Examine(l, nil, Options{}); len(r.Findings) > 0 {
		t.Errorf("%+v", r.Findings)
	}
}

// TestARetryLadderIsNoDeadEnd: work -> wait (time to live) -> work. What comes back
// from waiting does not make the work queue one for dead letters.
func TestARetryLadderIsNoDeadEnd(t *testing.T) {
	l := look("4.3.1",
		rows.Queue{Name: "work", Type: "classic", Messages: 1, Ready: 1, Arguments: rows.Table{"x-dead-letter-exchange": "", "x-dead-letter-routing-key": "wait"}},
		rows.Queue{Name: "wait", Type: "classic", Messages: 1, Ready: 1, Arguments: rows.Table{"x-message-ttl": 1000.0,
			"x-dead-letter-exchange": "", "x-dead-letter-routing-key": "work"}})
	r := Examine(l, nil, Options{})
	if got := found(r); !slices.Contains(got, "no-consumer queue work") {
		t.Errorf("%q", got)
	}
}

func TestConsumerTimeouts(t *testing.T) {
	for _, c := range []struct {
		name     string
		version  string
		consumer rows.Consumer
		queue    rows.Queue
		want     string // in Mend, "" for no finding
	}{
		{"the usual one", "3.10.8", rows.Consumer{}, rows.Queue{}, "consumer_timeout = 5400000 in rabbitmq.conf"},
		{"as shown", "4.3.1", rows.Consumer{TimeoutMillis: 600_000}, rows.Queue{}, `'{"consumer-timeout":5400000`},
		{"shown and long enough", "4.3.1", rows.Consumer{TimeoutMillis: 6_000_000}, rows.Queue{}, ""},
		{"by argument", "3.13.1", rows.Consumer{}, rows.Queue{Arguments: rows.Table{"x-consumer-timeout": 6_000_000.0}}, ""},
		{"by policy", "4.1.0", rows.Consumer{}, rows.Queue{Policy: rows.Table{"consumer-timeout": 1000.0}}, `"consumer-timeout":5400000`},
	} {
		q, consumer := c.queue, c.consumer
		q.Name, q.Type = "q", "classic"
		consumer.AckRequired, consumer.Prefetch = true, 10
		consumer.Queue.VHost, consumer.Queue.Name = "/", "q"
		l := look(c.version, q)
		l.Consumers = []rows.Consumer{consumer}
		r := Examine(l, nil, Options{HandlerTimeout: 45 * time.Minute})
		i := slices.IndexFunc(r.Findings, func(f Finding) bool { return f.Check == ConsumerTimeout })
		if (i >= 0) != (c.want != "") || i >= 0 && !strings.Contains(r.Findings[i].Mend, c.want) {
			t.Errorf("%s: %+v", c.name, r.Findings)
		}
	}
}

func TestMendingCommands(t *testing.T) {
	l := look("3.10.8", rows.Queue{Name: "it's (new)", Type: "quorum", Arguments: rows.Table{"x-dead-letter-exchange": ""}})
	r := Examine(l, nil, Options{})
	want := `warren ctl set_policy 'mend-it'\''s (new)' '^it'\''s \(new\)$' '{"delivery-limit":20}' --priority=100 --apply-to=queues --url /%2F`
	if len(r.Findings) != 1 || r.Findings[0].Mend != want {
		t.Errorf("%+v, want %s", r.Findings, want)
	}
}

func TestWhatIsNotExaminedIsSaid(t *testing.T) {
	l := look("4.3.1")
	l.Monitors = false
	text := Examine(l, nil, Options{}).Text()
	for _, want := range []string{"RabbitMQ 4.3.1: no findings in 0 queues", "not examined: other users' connections", GrowingBacklog, ConsumerTimeout, NoMessageID} {
		if !strings.Contains(text, want) {
			t.Errorf("%q is missing in\n%s", want, text)
		}
	}
	l.Monitors = true
	if r := Examine(l, l, Options{HandlerTimeout: time.Minute, Sampled: true}); len(r.Unexamined) > 0 {
		t.Errorf("%q", r.Unexamined)
	}
}

func TestWorstFirst(t *testing.T) {
	l := look("4.3.1", rows.Queue{Name: "b", Type: "classic", Messages: 1, Ready: 1, Transient: 1})
	r := Examine(l, nil, Options{})
	if got := strings.Join(found(r), ", "); got != "transient-messages queue b, no-consumer queue b, no-dead-letter-exchange queue b" {
		t.Error(got)
	}
}

// TestNamesCannotSteerATerminal: a queue's name may be any bytes.
func TestNamesCannotSteerATerminal(t *testing.T) {
	text := Examine(look("4.3.1", rows.Queue{Name: "a\x1b[2J\nLOSS: b", Type: "classic"}), nil, Options{}).Text()
	if strings.Contains(text, "\x1b") || !strings.Contains(text, `where  queue a\u001b[2J\u000aLOSS: b in virtual host /`) {
		t.Error(text)
	}
}

// TestReport: the summary comes first, findings of the same kind stand together and say once what they have in common.
func TestReport(t *testing.T) {
	l := look("4.3.1", rows.Queue{Name: "a", Type: "classic"}, rows.Queue{Name: "b", Type: "classic", Messages: 1, Ready: 1, Transient: 1})
	r := Examine(l, l, Options{HandlerTimeout: time.Minute, Sampled: true})
	want := `RabbitMQ 4.3.1: 4 findings in 2 queues, 0 consumers, 0 channels
     1  loss       transient-messages       transient messages in a durable queue
     1  risk       no-consumer              messages that nobody consumes
     2  risk       no-dead-letter-exchange  a queue without a dead-letter exchange

LOSS: transient-messages (transient messages in a durable queue)
`
	text := r.Text()
	if !strings.HasPrefix(text, want) {
		t.Errorf("printed\n%s\nwant first\n%s", text, want)
	}
	if n := strings.Count(text, "are deleted without a trace"); n != 1 {
		t.Errorf("what is lost is said %d times, want once for both queues:\n%s", n, text)
	}
	if len(r.Summary) != 3 || r.Summary[2] != (Group{NoDeadLetters, Risk, 2}) {
		t.Errorf("%+v", r.Summary)
	}
	var many []rows.Queue
	for i := range 50 {
		many = append(many, rows.Queue{Name: fmt.Sprint("q", i), Type: "classic"})
	}
	text = Examine(look("4.3.1", many...), nil, Options{}).Text()
	if n := strings.Count(text, "  where  "); n != shownOfGroup || !strings.Contains(text, "\n  and 30 more: --json shows them all\n") {
		t.Errorf("%d of 50 findings are shown:\n%s", n, text)
	}
}

// TestWhoeverTakesWithoutAcknowledging: on any queue with traffic, whether it lasts or not, and also after the consumer
// has gone.
func TestWhoeverTakesWithoutAcknowledging(t *testing.T) {
	stats := rows.Stats{Publish: 5, DeliverGet: 5, DeliverNoAck: 3, GetNoAck: 2}
	for _, c := range []struct {
		name      string
		queue     rows.Queue
		consuming bool
		want      Severity // of the finding, "" for none
	}{
		{"consumer of a durable queue", rows.Queue{Durable: true}, true, Loss},
		{"consumer of a queue that is not durable", rows.Queue{}, true, Loss},
		{"consumer of an auto-delete queue", rows.Queue{AutoDelete: true}, true, Suspicion},
		{"consumer of an exclusive queue", rows.Queue{Exclusive: true, Stats: stats}, true, ""},
		{"consumer that has gone", rows.Queue{Durable: true, Stats: stats}, false, Risk},
		{"consumer of a queue that is not durable, that has gone", rows.Queue{Stats: stats}, false, Risk},
		{"consumer of an auto-delete queue that has gone", rows.Queue{AutoDelete: true, Stats: stats}, false, Suspicion},
		{"somebody with basic.get", rows.Queue{Durable: true, Stats: rows.Stats{GetNoAck: 1}}, false, Suspicion},
		{"nobody", rows.Queue{Durable: true, Stats: rows.Stats{DeliverGet: 5}}, false, ""},
	} {
		q := c.queue
		q.VHost, q.Name, q.Type = "/", "q", "classic"
		l := look("4.3.1")
		l.Queues = []rows.Queue{q}
		if c.consuming {
			consumer := rows.Consumer{Prefetch: 1}
			consumer.Queue.VHost, consumer.Queue.Name = "/", "q"
			l.Consumers = []rows.Consumer{consumer}
		}
		if got := severityOf(Examine(l, nil, Options{}), AutoAck); got != c.want {
			t.Errorf("%s: %q, want %q", c.name, got, c.want)
		}
	}
}

// TestPublishersWithoutConfirms: on RabbitMQ, a channel can have confirms before its mode is shown.
func TestPublishersWithoutConfirms(t *testing.T) {
	yes := true
	for _, c := range []struct {
		name    string
		channel rows.Channel
		want    Severity
	}{
		{"without confirms", rows.Channel{Confirm: new(bool), Stats: rows.Stats{Publish: 1}}, Loss},
		{"in confirm mode", rows.Channel{Confirm: &yes, Stats: rows.Stats{Publish: 1}}, ""},
		{"in confirm mode, which is not shown yet", rows.Channel{Confirm: new(bool), Stats: rows.Stats{Publish: 2, Confirm: 1}}, ""},
		{"in a mode that is not shown yet", rows.Channel{Stats: rows.Stats{Publish: 1}}, ""},
		{"transactional", rows.Channel{Confirm: new(bool), Transactional: true, Stats: rows.Stats{Publish: 1}}, ""},
	} {
		l := look("4.3.1")
		l.Channels = []rows.Channel{c.channel}
		if got := severityOf(Examine(l, nil, Options{}), Unconfirmed); got != c.want {
			t.Errorf("%s: %q, want %q", c.name, got, c.want)
		}
	}
}

// TestNumbersOfDifferentMoments: RabbitMQ collects the members of a queue's row one after the other, seconds apart.
func TestNumbersOfDifferentMoments(t *testing.T) {
	zero, three, nine := 0, 3, 9
	dead := rows.Table{"x-dead-letter-exchange": "", "x-dead-letter-routing-key": "q"}
	l := look("4.3.1",
		rows.Queue{Name: "q", Type: "classic", Arguments: dead, Messages: 3, Ready: 3, Persistent: &zero, Bytes: &nine, PersistentBytes: &nine},
		rows.Queue{Name: "transient", Type: "classic", Arguments: dead, Messages: 3, Persistent: &zero, Bytes: &nine, PersistentBytes: &three})
	consumer := rows.Consumer{Prefetch: 1, AckRequired: true}
	consumer.Queue.VHost, consumer.Queue.Name = "/", "q"
	l.Consumers = []rows.Consumer{consumer}
	if got := found(Examine(l, nil, Options{})); !slices.Equal(got, []string{TransientMessages + " queue transient"}) {
		t.Errorf("%q", got)
	}
}

// severityOf is that of a check's finding, "" if there is none.
func severityOf(r *Report, check string) Severity {
	for _, f := range r.Findings {
		if f.Check == check {
			return f.Severity
		}
	}
	return ""
}

func TestWhatDoesNotOutliveARestart(t *testing.T) {
	used := rows.Stats{Publish: 1}
	for _, c := range []struct {
		name  string
		queue rows.Queue
		want  Severity
	}{
		{"never used", rows.Queue{}, ""},
		{"used and empty", rows.Queue{Stats: used}, Loss},
		{"messages wait", rows.Queue{Messages: 1}, Loss},
		{"a subscriber's own", rows.Queue{AutoDelete: true, Stats: used}, Suspicion},
		{"exclusive", rows.Queue{Exclusive: true, Stats: used}, ""},
		{"durable", rows.Queue{Durable: true, Stats: used}, ""},
	} {
		q := c.queue
		q.VHost, q.Name, q.Type = "/", "q", "classic"
		l := look("3.10.8")
		l.Queues = []rows.Queue{q}
		if got := severityOf(Examine(l, nil, Options{}), TransientQueue); got != c.want {
			t.Errorf("queue, %s: %q, want %q", c.name, got, c.want)
		}
	}
	bound := []rows.Binding{{VHost: "/", Source: "e", Destination: "q", DestinationType: "queue"}}
	for _, c := range []struct {
		name     string
		exchange rows.Exchange
		bindings []rows.Binding
		want     Severity
	}{
		{"durable", rows.Exchange{Durable: true, Stats: rows.Stats{PublishIn: 1}}, bound, ""},
		{"bound", rows.Exchange{}, bound, Risk},
		{"published to", rows.Exchange{Stats: rows.Stats{PublishIn: 1}}, nil, Suspicion},
		{"never used", rows.Exchange{}, nil, ""},
	} {
		e := c.exchange
		e.VHost, e.Name, e.Type = "/", "e", "fanout"
		l := look("3.10.8", rows.Queue{Name: "q", Type: "classic"})
		l.Exchanges, l.Bindings = append(l.Exchanges, e), c.bindings
		l.Exchanges[0].Durable = true
		if got := severityOf(Examine(l, nil, Options{}), TransientExchange); got != c.want {
			t.Errorf("exchange, %s: %q, want %q", c.name, got, c.want)
		}
	}
}
