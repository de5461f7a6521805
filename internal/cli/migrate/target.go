package migrate

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/warrenmq/warren/internal/client/mgmtclient"
	"github.com/warrenmq/warren/internal/client/migrate"
	"github.com/warrenmq/warren/internal/platform/clock"
)

// layout is what a virtual host of the target is like, as far as that decides how its queues can be filled.
type layout struct {
	queues map[string]*mgmtclient.Queue
	routes migrate.Routes // only filled for a target without the extension
	// deduplicating are the patterns of the policies that make exchanges drop duplicates; likewise.
	deduplicating []string
}

// layout reads a virtual host of the target. One that does not exist has no queues.
func (s *side) layout(ctx context.Context, vhost string) (*layout, error) {
	l := &layout{queues: map[string]*mgmtclient.Queue{}}
	queues, err := s.queuesWithLimits(ctx, vhost)
	if status, ok := errors.AsType[*mgmtclient.StatusError](err); ok && status.Code == http.StatusNotFound {
		return l, nil
	}
	for i := range queues {
		l.queues[queues[i].Name] = &queues[i]
	}
	if err != nil || s.extended {
		return l, err
	}
	exchanges, err := s.client.PagedObjects(ctx, mgmtclient.InVHost("exchanges", vhost), url.Values{"disable_stats": {"true"}})
	if err != nil {
		return nil, err
	}
	for _, x := range exchanges {
		// On WarrenMQ, an argument or a policy can make any exchange delay messages or drop duplicates.
		args, _ := x["arguments"].(map[string]any)
		if x["internal"] != true && (!s.warren || len(args) == 0 && x.Text("policy") == "") {
			l.routes.AddExchange(x.Text("name"), x.Text("type"))
		}
	}
	policies, _ := s.client.Objects(ctx, mgmtclient.InVHost("policies", vhost)) // it takes the tag policymaker
	for _, p := range policies {
		definition, _ := p["definition"].(map[string]any)
		if to := p.Text("apply-to"); (to == "exchanges" || to == "all") && deduplicates(definition) {
			l.deduplicating = append(l.deduplicating, p.Text("pattern"))
		}
	}
	bindings, err := s.client.Bindings(ctx, vhost)
	for _, b := range bindings {
		l.routes.AddBinding(b.Source, b.Key, b.Destination, b.DestinationType == "queue")
	}
	return l, err
}

// queuesWithLimits lists queues with the policies that apply to them. RabbitMQ shows those with its statistics, so if a
// policy limits lengths or times, this waits until they are there.
func (s *side) queuesWithLimits(ctx context.Context, vhost string) ([]mgmtclient.Queue, error) {
	queues, err := s.client.Queues(ctx, vhost)
	if err != nil || s.warren || !s.mayLimitByPolicy(ctx, vhost) {
		return queues, err
	}
	for {
		age := time.Since(s.changed)
		if queues, err = s.client.Queues(ctx, vhost); err != nil {
			return nil, err
		}
		if age > statsLatest || age > statsWithin && !slices.ContainsFunc(queues, func(q mgmtclient.Queue) bool { return q.Policy == nil }) {
			return queues, nil
		}
		if clock.Sleep(ctx, max(askEvery, statsWithin-age)) != nil {
			return nil, errors.New("interrupted")
		}
	}
}

func (s *side) mayLimitByPolicy(ctx context.Context, vhost string) bool {
	for _, kind := range []string{"policies", "operator-policies"} {
		policies, err := s.client.Objects(ctx, mgmtclient.InVHost(kind, vhost))
		if err != nil || slices.ContainsFunc(policies, func(p mgmtclient.Object) bool {
			return p.Member("definition.max-length") != nil || p.Member("definition.max-length-bytes") != nil ||
				p.Member("definition.message-ttl") != nil || p.Member("definition.expires") != nil
		}) {
			return true
		}
	}
	return false
}

// whyNotInto says why a queue of the source cannot be moved to this virtual host, or returns "".
func (o *options) whyNotInto(ctx context.Context, l *layout, q *stock) string {
	if exchange, ok := migrate.DelayingExchange(q.name); ok {
		return o.whyNotDelayed(ctx, q.vhost, exchange)
	}
	there := l.queues[q.name]
	switch {
	case there == nil:
		return "the target has no such queue"
	case !o.to.extended && (deduplicates(there.Arguments) || deduplicates(there.Policy) || anyMayMatch(l.deduplicating, migrate.StandIn(q.name))):
		return "the target removes duplicates on the way to this queue, and would not say which messages it has dropped"
	}
	return o.expiresSooner(q, there)
}

// deduplicates reads arguments, or the definition of a policy.
func deduplicates(table map[string]any) bool {
	v := table["x-message-deduplication"]
	return v != nil && v != false
}

func anyMayMatch(patterns []string, name string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		matches, err := regexp.MatchString(pattern, name)
		return matches || err != nil // brokers know more syntax
	})
}

// whyNotDelayed looks for a binding that the exchange lacks at the target. A delayed message is routed when it is due, and
// would be dropped then, long after it has left the source.
func (o *options) whyNotDelayed(ctx context.Context, vhost, exchange string) string {
	here, err := o.from.client.Bindings(ctx, vhost)
	if err != nil {
		return err.Error()
	}
	there, err := o.to.client.Bindings(ctx, vhost)
	if err != nil {
		return err.Error()
	}
	queues, err := o.from.client.Queues(ctx, vhost)
	if err != nil {
		return err.Error()
	}
	notCopied := map[string]bool{}
	for _, q := range queues {
		_, delays := migrate.DelayingExchange(q.Name)
		notCopied[q.Name] = q.Exclusive || delays
	}
	has := map[string]bool{}
	for _, b := range there {
		has[fmt.Sprintf("%#v", b)] = true
	}
	for _, b := range here {
		if b.Source == exchange && !has[fmt.Sprintf("%#v", b)] && (b.DestinationType != "queue" || !notCopied[b.Destination]) {
			return fmt.Sprintf("at the target, exchange %q has no binding to %q with key %q, so messages could be dropped when they are due", exchange, b.Destination, b.Key)
		}
	}
	return ""
}

// room returns a function that measures how much more a queue of the target takes, or nil if the queue has no limit or
// simply refuses what is too much. Other queues confirm a message and drop their oldest, or dead-letter each attempt.
func (s *side) room(q *mgmtclient.Queue) func(context.Context) (migrate.Room, error) {
	if q == nil || q.Type == "stream" || q.Argument("x-overflow") == "reject-publish" {
		return nil
	}
	maxMessages, byMessages := q.Argument("x-max-length").(float64)
	maxBytes, byBytes := q.Argument("x-max-length-bytes").(float64)
	if !byMessages && !byBytes {
		return nil
	}
	return func(ctx context.Context) (migrate.Room, error) {
		room := migrate.Room{Messages: migrate.Unlimited, Bytes: migrate.Unlimited}
		messages, bytes, err := s.length(ctx, q, byBytes)
		if byMessages {
			room.Messages = max(int64(maxMessages)-messages, 0)
		}
		if byBytes {
			room.Bytes = max(int64(maxBytes)-bytes, 0)
		}
		return room, err
	}
}

// length returns what counts against the limits of a queue, or more.
func (s *side) length(ctx context.Context, q *mgmtclient.Queue, withBytes bool) (messages, bytes int64, err error) {
	if !s.warren {
		conn, err := s.shared(q.VHost)
		if err != nil {
			return 0, 0, err
		}
		ready, err := migrate.Ready(conn, q.Name)
		if messages = int64(ready); err != nil || ready == 0 || !withBytes {
			return messages, 0, err
		}
		if clock.Sleep(ctx, statsLatest) != nil { // only the statistics know the bytes
			return 0, 0, errors.New("interrupted")
		}
	}
	row, err := s.client.Object(ctx, mgmtclient.Path("queues", q.VHost, q.Name))
	all, _ := number(row, "messages")
	size, known := number(row, "message_bytes")
	if err == nil && !known {
		err = errors.New("the target does not say how many bytes its queue holds, and that has a limit")
	}
	return max(messages, int64(all)), int64(size), err
}

// whyNot says why the ready messages of a queue cannot be moved whatever the target's queues are like, or returns "".
func (o *options) whyNot(q *stock) string {
	switch {
	case q.stream:
		return "a stream"
	case q.exclusive:
		return "exclusive to a connection"
	case q.delays() && (!o.from.extended || !o.to.extended):
		return "delayed messages, which only two WarrenMQs of this version or later can hand over; run again when they are due"
	}
	return ""
}

func joinNotes(parts []string) string {
	if len(parts) == 0 {
		return ""
	}
	return ": " + strings.Join(parts, "; ")
}
