package mgmt

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/exchange"
	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/core/topology"
	"github.com/warrenmq/warren/internal/engine/policy"
	"github.com/warrenmq/warren/internal/mgmt/checks"
	"github.com/warrenmq/warren/internal/mgmt/httpapi"
	"github.com/warrenmq/warren/internal/mgmt/rows"
	"github.com/warrenmq/warren/internal/platform/suggest"
)

// examinedBytes is about how much memory the examination of one queue takes.
const examinedBytes = 2 << 10

// examine returns what warren doctor finds in the virtual hosts that the caller may see, as
// far as one look shows it. The parameter limit is how many findings of each kind to list;
// the summary counts them all.
func (q *request) examine() error {
	limit := -1
	if text := q.HTTP.URL.Query().Get("limit"); text != "" {
		n, err := strconv.Atoi(text)
		if err != nil || n < 0 {
			return httpapi.BadRequest(fmt.Sprintf("limit has to be a number of findings, and not %.40q", text))
		}
		limit = n
	}
	queues := 1
	for _, v := range q.Visible() {
		queues += len(q.api.Topology.Queues(v))
	}
	release, ok := q.api.Messages.HoldMemory(q.HTTP.Context(), int64(queues)*examinedBytes)
	if !ok {
		return &httpapi.Failure{Status: http.StatusServiceUnavailable, Err: "service_unavailable", Reason: "there is no memory for this now: try again later"}
	}
	defer release()
	look := q.look()
	r := checks.Examine(look, nil, checks.Options{Networks: checks.NetworksIn(look), Broker: q.suggestions()})
	r.Unexamined = []string{fmt.Sprintf("%s, %s, %s, %s, %s: run warren doctor, which looks twice and knows the toolkit's topology",
		checks.GrowingBacklog, checks.RedeliveryLoop, checks.DeadLettersStuck, checks.NetworkDamaged, checks.NoMessageID)}
	if !look.Monitors {
		r.Unexamined = append(r.Unexamined, "other users' connections, channels and consumers: the user has neither the tag monitoring nor administrator")
	}
	if limit >= 0 {
		r.Shorten(limit)
	}
	text, err := json.Marshal(r)
	if err != nil {
		return err
	}
	q.SendJSON(http.StatusOK, text)
	return nil
}

// suggestions returns this broker as the caller reaches it, for commands. A container may map the port for AMQP, so that is a guess.
func (q *request) suggestions() suggest.Broker {
	api := url.URL{Scheme: "http", Host: q.HTTP.Host}
	if q.HTTP.TLS != nil {
		api.Scheme = "https"
	}
	secure, port := false, 0
	for _, l := range q.api.Listeners() {
		if strings.HasPrefix(l.Protocol, "amqp") && (port == 0 || l.TLS == (q.HTTP.TLS != nil)) {
			secure, port = l.TLS, l.Port
		}
	}
	return suggest.BehindAPI(api.String(), q.Caller.Name, secure, port)
}

// look describes the broker as its own API does to the caller.
func (q *request) look() *checks.Look {
	l := &checks.Look{Overview: rows.Overview{Product: "WarrenMQ", Version: q.api.Identity.Warren}, Monitors: q.Caller.Monitors()}
	for _, v := range q.Visible() {
		for _, x := range q.api.Topology.Exchanges(v) {
			l.Exchanges = append(l.Exchanges, rows.Exchange{VHost: v, Name: x.Name, Type: string(x.Type), Durable: x.Durable,
				AutoDelete: x.AutoDelete, Internal: x.Internal, Arguments: plainTable(x.Args),
				Stats: rows.Stats{PublishIn: q.api.Topology.ExchangeCounts(v, x).In}})
		}
		for _, h := range q.api.Topology.Queues(v) {
			s := h.Status()
			l.Queues = append(l.Queues, examinedQueue(&s))
		}
		for _, b := range q.api.Topology.Bindings(v, status.Bindings{FromAll: true, ToAll: true}) {
			kind := "queue"
			if b.Kind == exchange.Exchange {
				kind = "exchange"
			}
			l.Bindings = append(l.Bindings, rows.Binding{VHost: v, Source: b.Source, Destination: b.Dest, DestinationType: kind, Key: b.Key})
		}
		for _, c := range q.api.Clients.Consumers(v) {
			if q.sees(c.Client) {
				l.Consumers = append(l.Consumers, examinedConsumer(&c))
			}
		}
	}
	for _, h := range q.api.Clients.Channels() {
		if q.sees(h.Client()) {
			s := h.Status()
			l.Channels = append(l.Channels, rows.Channel{VHost: s.VHost, Name: h.Name(), User: s.User, Confirm: &s.Confirming, Transactional: s.Tx,
				GlobalPrefetch: s.GlobalPrefetch, Stats: plainStats(&s.Counts)})
		}
	}
	return l
}

func examinedQueue(s *status.Queue) rows.Queue {
	d := s.Def
	row := rows.Queue{VHost: s.VHost, Name: d.Name, Type: d.Config.Type.String(), Durable: d.Durable, AutoDelete: d.AutoDelete, Exclusive: d.Exclusive,
		Arguments: plainTable(d.Args), Policy: plainTable(policy.Effective(s.PolicyDefinition, s.OperatorDefinition)),
		Messages: s.Ready + s.Unacked + s.DeadLettering + s.Delayed, Ready: s.Ready, Unacked: s.Unacked, Consumers: s.Consumers, Stats: plainStats(&s.Counts)}
	if d.Durable {
		row.Transient = s.Transient
	}
	row.Dropped = s.Dropped
	if d.Config.Type == topology.Quorum {
		row.DeadLettering = s.DeadLettering
	}
	return row
}

func examinedConsumer(c *status.Consumer) rows.Consumer {
	row := rows.Consumer{Tag: c.Tag, AckRequired: !c.NoAck, Prefetch: c.Prefetch}
	row.Queue.VHost, row.Queue.Name = c.VHost, c.Queue
	row.Channel.Name, row.Channel.Connection, row.Channel.User = fmt.Sprintf("%s (%d)", c.Connection, c.Channel), c.Connection, c.User
	return row
}

func plainStats(c *status.Counts) rows.Stats {
	return rows.Stats{Publish: c[status.Publish], Confirm: c[status.Confirm], ReturnUnroutable: c[status.ReturnUnroutable],
		DropUnroutable: c[status.DropUnroutable], DeliverGet: c.DeliverGet(), DeliverNoAck: c[status.DeliverNoAck], GetNoAck: c[status.GetNoAck],
		Redeliver: c[status.Redeliver], Ack: c[status.Ack]}
}

// plainTable has numbers as float64, as they are after JSON.
func plainTable(t amqp.Table) rows.Table {
	if len(t) == 0 {
		return nil
	}
	out := make(rows.Table, len(t))
	for _, f := range t {
		if n, ok := amqp.Int(f.Value); ok {
			out[f.Key] = float64(n)
		}
		switch v := f.Value.(type) {
		case float32:
			out[f.Key] = float64(v)
		case float64, string, bool:
			out[f.Key] = v
		}
	}
	return out
}
