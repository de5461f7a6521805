package uiproxy

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	client "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/internal/client/mgmtclient"
	"github.com/warrenmq/warren/internal/client/mover"
	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/mgmt/rows"
	"github.com/warrenmq/warren/internal/platform/clock"
)

// asksDryRun reports whether a query has a parameter such as dry-run, with any value. RabbitMQ ignores
// it and makes the change. The query is not parsed, because a parser skips what it finds malformed.
func asksDryRun(query string) bool {
	for _, parameter := range strings.FieldsFunc(query, func(r rune) bool { return r == '&' || r == ';' }) {
		name, _, _ := strings.Cut(parameter, "=")
		if unescaped, err := url.QueryUnescape(name); err == nil {
			name = unescaped
		}
		if strings.HasPrefix(strings.ToLower(name), "dry") {
			return true
		}
	}
	return false
}

// forward passes a request on to RabbitMQ's API, unless it would change what its sender does not mean to.
func (s *Server) forward(w http.ResponseWriter, r *http.Request, a *account) {
	if r.Method != http.MethodGet && r.Method != http.MethodHead {
		if asksDryRun(r.URL.RawQuery) {
			answer(w, http.StatusBadRequest, map[string]any{"error": "bad_request", "reason": "RabbitMQ has no dry runs, and would make the change: nothing was sent to it"})
			return
		}
		if err := a.checkSameBroker(r.Context()); err != nil {
			answer(w, http.StatusBadGateway, map[string]any{"error": "bad_gateway", "reason": err.Error()})
			return
		}
	}
	s.proxy.ServeHTTP(w, r)
}

// checkSameBroker makes sure that the API and the AMQP address are one broker. An open connection
// proves that, because it was checked when it was opened.
func (a *account) checkSameBroker(ctx context.Context) error {
	a.mu.Lock()
	for _, c := range a.connections {
		if !c.IsClosed() {
			a.mu.Unlock()
			return nil
		}
	}
	a.mu.Unlock()
	vhosts, err := a.api.Names(ctx, "vhosts", "", "")
	if err != nil {
		return err
	}
	for _, vhost := range vhosts {
		if _, err = a.connection(vhost); !errors.Is(err, client.ErrVhost) {
			return err
		}
	}
	return errors.New("nothing is changed: to check that --url and --api are the same broker, you need permissions in one of its virtual hosts")
}

// describe asks the API about a queue. RabbitMQ tells the policy of a new queue only after some seconds,
// which describe waits for if needsPolicy says so.
func (a *account) describe(vhost, name string, needsPolicy func(*rows.Queue) bool) (*rows.Queue, error) {
	const askEvery = 250 * time.Millisecond
	ctx, cancel := context.WithTimeout(context.Background(), askWithin+3*mgmtclient.StatsDelay)
	defer cancel()
	for {
		var q struct {
			rows.Queue
			Policy json.RawMessage `json:"effective_policy_definition"` // nil until RabbitMQ tells it
		}
		err := a.api.Send(ctx, mgmtclient.Request{Method: http.MethodGet, Path: mgmtclient.Path("queues", vhost, name)}, &q)
		if err != nil || q.Policy == nil && !needsPolicy(&q.Queue) {
			return &q.Queue, err
		}
		if q.Policy != nil {
			return &q.Queue, json.Unmarshal(q.Policy, &q.Queue.Policy)
		}
		if clock.Sleep(ctx, askEvery) != nil {
			return nil, errors.New("RabbitMQ does not say which policy it has")
		}
	}
}

// whyNotHeld says what taking messages from a queue and giving them back would do to them, at a broker
// of that version of RabbitMQ. It returns "" if they would only be marked as redelivered.
func whyNotHeld(q *rows.Queue, version string) string {
	if q.Type == "stream" {
		return "it is a stream, whose messages cannot be taken"
	}
	if q.Type != "quorum" {
		return ""
	}
	// Either may be the one that applies.
	for _, retry := range []any{q.Arguments["x-delayed-retry-type"], q.Policy["delayed-retry-type"]} {
		if retry == "all" || retry == "returned" {
			return "it delays the messages that are given back"
		}
	}
	var major, minor int
	_, _ = fmt.Sscanf(version, "%d.%d", &major, &minor) // what cannot be read counts as old
	limit, limited := q.Argument("x-delivery-limit").(float64)
	if limited = limited && limit >= 0 || !limited && major != 3; limited && (major < 4 || major == 4 && minor < 3) {
		return "RabbitMQ before 4.3 counts each look against its delivery limit, and drops them at the limit"
	}
	return ""
}

// newHold returns an empty hold without a channel. It refuses a queue whose messages a look would harm.
func (a *account) newHold(c *client.Connection, vhost, queue string) (*hold, error) {
	q, err := a.describe(vhost, queue, func(q *rows.Queue) bool { return q.Type == "quorum" })
	why := ""
	if err != nil {
		why = "it is not known what that would do to them: " + err.Error()
	} else if version, _ := c.Properties["version"].(string); mover.Extended(c) {
		why = whyNotHeld(q, "4.3")
	} else {
		why = whyNotHeld(q, version)
	}
	if why != "" {
		return nil, amqp.ChannelError(amqp.PreconditionFailed, "warren ui does not take the messages of this queue, because %s", why)
	}
	now, err := a.inspect(vhost, queue)
	if err != nil {
		return nil, err
	}
	// When its last consumer leaves, an auto-delete queue is deleted. And a single active consumer would keep the
	// application's from becoming active.
	single := q.AutoDelete || q.Arguments["x-single-active-consumer"] == true
	return &hold{queue: queue, quorum: q.Type == "quorum", consumed: now.Consumers > 0, single: single,
		byID: make(map[status.MessageID]int), used: time.Now()}, nil
}
