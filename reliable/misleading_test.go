package reliable_test

import (
	"bytes"
	"log/slog"
	"strings"
	"sync"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/brokertest"
	"github.com/warrenmq/warren/internal/testkit/toolkittest"
	"github.com/warrenmq/warren/reliable"
)

// lines is a writer for a logger.
type lines struct {
	mu  sync.Mutex
	buf bytes.Buffer
}

func (l *lines) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.buf.Write(b)
}

func (l *lines) count(text string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Count(l.buf.String(), text)
}

// An error says what is wrong, and not what else could be.
func TestDeclareErrorsSayWhatIsWrong(t *testing.T) {
	b := brokertest.New(t)
	c := open(t, b)
	ch := plain(t, b)
	if _, err := ch.QueueDeclare("other", true, false, false, false, nil); err != nil {
		t.Fatal(err)
	}
	if err := ch.ExchangeDeclare("other", "fanout", true, false, false, false, nil); err != nil {
		t.Fatal(err)
	}
	const exists = "already exists with other properties"
	for name, c2 := range map[string]struct {
		to        reliable.Route
		has, lack string
	}{
		"priorities of a quorum queue": {reliable.ToQueue(reliable.Queue{Name: "p", Arguments: amqp.Table{"x-max-priority": int64(5)}}),
			"set Queue.Type to Classic", exists},
		"type as an argument": {reliable.ToQueue(reliable.Queue{Name: "t", Arguments: amqp.Table{"x-queue-type": "classic"}}),
			"set Queue.Type instead of the argument", exists},
		"an argument of another type": {reliable.ToQueue(reliable.Queue{Name: "a", Type: reliable.Classic, Arguments: amqp.Table{"x-delivery-limit": int64(5)}}),
			"for a queue of this type", exists},
		"a wrong value": {reliable.ToQueue(reliable.Queue{Name: "v", Arguments: amqp.Table{"x-message-ttl": int64(-5)}}),
			"x-message-ttl", exists},
		"a queue of another type": {reliable.ToQueue(reliable.Queue{Name: "other"}), exists, "Exchange.Kind"},
		"an exchange of another kind": {reliable.ToExchange(reliable.Exchange{Name: "other", Kind: "topic"}, "k"),
			"Exchange.Kind", "Queue.Type"},
		"a binding to a missing exchange": {reliable.ToQueue(reliable.Queue{Name: "b", Bind: []reliable.Bind{{Exchange: reliable.Exchange{Name: "missing"}}}}),
			"declare it beforehand, or set Exchange.Kind", "Queue.Existing"},
		"a reserved name": {reliable.ToExchange(reliable.Exchange{Name: "amq.mine", Kind: "topic"}, "k"), "reserved prefix", "this user has no permission to declare"},
	} {
		_, err := reliable.NewPublisher[order](within(t, patience), c, c2.to)
		if err == nil || !strings.Contains(err.Error(), c2.has) || strings.Contains(err.Error(), c2.lack) {
			t.Errorf("%s: %v\nwant %q in it, and not %q", name, err, c2.has, c2.lack)
		}
	}
	if _, err := reliable.TopologyFor("RabbitMQ", "4.3.0", reliable.Auto, reliable.Queue{Name: "p", Arguments: amqp.Table{"x-max-priority": int64(5)}}); err == nil {
		t.Error("TopologyFor plans a quorum queue with x-max-priority, which no server declares")
	}
}

// A priority has an effect, or a warning says why not.
func TestPriority(t *testing.T) {
	b := brokertest.New(t)
	log := &lines{}
	c := open(t, b, reliable.Config{Logger: slog.New(slog.NewTextHandler(log, nil))})
	const warning = "has no effect on their order"
	classic := reliable.Queue{Name: "levels", Type: reliable.Classic, Arguments: amqp.Table{"x-max-priority": int64(5)}}
	for _, q := range []reliable.Queue{classic, {Name: "quorum"}} {
		p := toolkittest.Publisher[string](t, c, reliable.ToQueue(q))
		for body, priority := range map[string]uint8{"low": 1, "high": 5} {
			if err := p.Publish(within(t, patience), body, reliable.Priority(priority)); err != nil {
				t.Fatal(err)
			}
		}
		if got := drain(t, plain(t, b), q.Name); len(got) != 2 || string(got[0].Body) != "high" {
			t.Errorf("%s: the order is not that of the priorities: %v", q.Name, got)
		}
		if log.count(warning) != 0 {
			t.Errorf("warned of %s, which has priorities", q.Name)
		}
	}
	p := toolkittest.Publisher[string](t, c, reliable.ToQueue(reliable.Queue{Name: "classic", Type: reliable.Classic}))
	for _, option := range []reliable.PublishOption{reliable.Priority(0), reliable.Priority(5), reliable.Priority(6)} {
		if err := p.Publish(within(t, patience), "x", option); err != nil {
			t.Fatal(err)
		}
	}
	if n := log.count(warning); n != 1 {
		t.Errorf("%d warnings after publishing to a queue without priorities, want one", n)
	}
}
