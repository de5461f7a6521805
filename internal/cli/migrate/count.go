package migrate

import (
	"context"
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/warrenmq/warren/internal/client/mgmtclient"
	"github.com/warrenmq/warren/internal/client/migrate"
)

const (
	// statsWithin is how long RabbitMQ takes to show a change in a quorum queue or a stream, and statsLatest how long it
	// may take on a busy machine.
	statsWithin = mgmtclient.StatsDelay + time.Second
	statsLatest = 3 * mgmtclient.StatsDelay
	askEvery    = 500 * time.Millisecond
)

// place is a queue, or an exchange of RabbitMQ's plugin that delays messages.
type place struct {
	vhost, name string
	exchange    bool
}

func (p place) String() string {
	if p.exchange {
		return "exchange " + p.name + " in " + p.vhost
	}
	return p.name + " in " + p.vhost
}

// stock is what a place holds, by the state of its messages.
type stock struct {
	place
	stream, exclusive, autoDelete bool
	ttlMs, expiresMs              int64 // message-ttl and expires, or never

	ready, unacked, deadLettering int
	waiting                       int // for a retry or for their key; in an exchange, for the end of their delay
	heldKeys                      int
	unknown                       string // why there may be more
	lags                          bool   // the numbers, except ready, can be some seconds old
}

func (s *stock) total() int { return s.ready + s.unacked + s.deadLettering + s.waiting }

func (s *stock) empty() bool { return s.total() == 0 && s.unknown == "" }

func (s *stock) delays() bool {
	_, is := migrate.DelayingExchange(s.name)
	return is && !s.exchange
}

// notReady describes the messages that no consumer can get now.
func (s *stock) notReady() (parts []string) {
	add := func(n int, state string) {
		if n > 0 {
			parts = append(parts, fmt.Sprintf("%d %s", n, state))
		}
	}
	add(s.unacked, "unacknowledged (stop the consumers of the source)")
	add(s.deadLettering, "waiting for a dead-letter exchange to take them")
	switch {
	case s.exchange:
		add(s.waiting, "delayed by RabbitMQ's plugin, which hands none out before it is due")
	case s.heldKeys > 0:
		add(s.waiting, "not ready, because dead letters hold their keys (redrive those before you move them, or release the keys)")
	case s.lags:
		add(s.waiting, "not ready yet (waiting for a retry or a dead-letter exchange), or consumed in the last seconds")
	default:
		add(s.waiting, "not ready yet (waiting for a retry or a dead-letter exchange)")
	}
	if s.unknown != "" {
		parts = append(parts, "not counted: "+s.unknown)
	}
	return parts
}

// count returns all places of a virtual host, or of all. Nothing changes on the broker. In a dry run that is why a
// queue that expires is not asked over AMQP: it would count as a use.
func (s *side) count(ctx context.Context, vhost string, dryRun bool) ([]stock, error) {
	rows, err := s.queueRows(ctx, vhost)
	if err != nil {
		return nil, err
	}
	all := make([]stock, 0, len(rows))
	for _, row := range rows {
		q := stockOf(row)
		q.lags = !s.warren && row.Text("type") != "classic"
		expires := row.Member("arguments.x-expires") != nil || row.Member("effective_policy_definition.expires") != nil
		if !s.warren && !q.exclusive && (q.lags || q.unknown != "") && (!dryRun || !expires) {
			s.askReady(&q)
		}
		all = append(all, q)
	}
	if s.warren { // its exchanges delay messages in queues
		return all, nil
	}
	exchanges, err := s.client.PagedObjects(ctx, mgmtclient.InVHost("exchanges", vhost), url.Values{"disable_stats": {"true"}})
	for _, row := range exchanges {
		if row.Text("type") != "x-delayed-message" {
			continue
		}
		x, known := stock{place: place{row.Text("vhost"), row.Text("name"), true}}, false
		if x.waiting, known = number(row, "messages_delayed"); !known {
			x.unknown = "the broker does not say how many messages it delays"
		}
		all = append(all, x)
	}
	return all, err
}

// queueRows lists the queues. RabbitMQ's usual list is made of statistics, which are old, or missing for a new queue. In
// the list without statistics, classic queues answer for themselves, but streams have no numbers. So both are combined.
func (s *side) queueRows(ctx context.Context, vhost string) ([]mgmtclient.Object, error) {
	path := mgmtclient.InVHost("queues", vhost)
	usual, err := s.client.PagedObjects(ctx, path, nil)
	if err != nil || s.warren {
		return usual, err
	}
	rows, err := s.client.PagedObjects(ctx, path, url.Values{"disable_stats": {"true"}, "enable_queue_totals": {"true"}})
	old := make(map[place]mgmtclient.Object, len(usual))
	for _, row := range usual {
		old[placeOf(row)] = row
	}
	for _, row := range rows {
		for _, member := range []string{"messages", "messages_ready", "messages_unacknowledged", "effective_policy_definition"} {
			if row[member] == nil {
				row[member] = old[placeOf(row)][member]
			}
		}
	}
	return rows, err
}

func placeOf(row mgmtclient.Object) place {
	return place{vhost: row.Text("vhost"), name: row.Text("name")}
}

// stockOf reads a row of the list of queues. Whatever the total has besides the states that are known here counts as waiting.
func stockOf(row mgmtclient.Object) stock {
	q := stock{place: placeOf(row), stream: row.Text("type") == "stream", exclusive: row["exclusive"] == true, autoDelete: row["auto_delete"] == true}
	q.ttlMs, q.expiresMs = timeLimit(row, "message-ttl"), timeLimit(row, "expires")
	total, known := number(row, "messages")
	q.ready, _ = number(row, "messages_ready")
	q.unacked, _ = number(row, "messages_unacknowledged")
	q.deadLettering, _ = number(row, "messages_dlx")
	q.heldKeys, _ = number(row, "held_keys")
	q.waiting = max(total-q.total(), 0)
	switch state := row.Text("state"); {
	case slices.Contains([]string{"down", "crashed", "stopped", "minority"}, state):
		q.unknown = "the queue's state is " + state
	case !known:
		q.unknown = "the management API has no numbers for it"
	}
	return q
}

// askReady replaces the number of ready messages by what the queue says itself. It never lowers the total: messages
// that are no longer ready may be with a consumer.
func (s *side) askReady(q *stock) {
	conn, err := s.shared(q.vhost)
	if err != nil {
		return // the API's numbers have to do
	}
	ready, err := migrate.Ready(conn, q.name)
	if err != nil || q.stream && ready < q.ready {
		return
	}
	q.waiting += max(q.ready-ready, 0)
	q.ready = ready
}

func number(row mgmtclient.Object, member string) (n int, ok bool) {
	text, _ := row[member].(json.Number)
	i, err := text.Int64()
	return int(i), err == nil
}

// settled counts until the numbers show what the source has held since a given time.
//
// A list is not read in one instant, so a message can hide from it by going from one queue to another. That is why only
// two empty counts in a row are believed.
func (s *side) settled(ctx context.Context, vhost string, since time.Time) ([]stock, error) {
	for wasEmpty := false; ; {
		age := time.Since(since)
		all, err := s.count(ctx, vhost, false)
		if err != nil {
			return nil, err
		}
		empty := !slices.ContainsFunc(all, func(q stock) bool { return !q.empty() })
		old := slices.ContainsFunc(all, func(q stock) bool {
			return q.lags && (age < statsWithin || age < statsLatest && len(q.notReady()) > 0)
		})
		if !old && (!empty || wasEmpty) {
			return all, nil
		}
		if wasEmpty = empty; old {
			time.Sleep(max(askEvery, statsWithin-time.Since(since)))
		}
	}
}

// printable keeps names and errors from acting on a terminal.
func printable(text string) string {
	quoted := fmt.Sprintf("%q", text)
	return strings.NewReplacer(`\"`, `"`, `\\`, `\`).Replace(quoted[1 : len(quoted)-1])
}
