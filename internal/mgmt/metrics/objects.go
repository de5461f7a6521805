package metrics

import (
	"math"
	"slices"

	"github.com/warrenmq/warren/internal/core/status"
)

// objects writes a sample for each queue, exchange, connection and channel. wanted
// chooses families by RabbitMQ's names. vhosts limits the queues and exchanges to some
// virtual hosts; nil means all.
func (e *Exporter) objects(t *text, wanted func(family string) bool, vhosts []string) {
	names := e.Source.VHosts()
	if len(vhosts) > 0 {
		names = slices.DeleteFunc(slices.Clone(names), func(v string) bool { return !slices.Contains(vhosts, v) })
	}
	e.queues(t, wanted, names)
	e.exchanges(t, wanted, names)
	e.connections(t, wanted)
	e.channels(t, wanted)
	if wanted("vhost_status") {
		name := t.cluster("vhost_status", "1 if the virtual host is running")
		for _, v := range names {
			t.sample(name, label("vhost", v), 1)
		}
	}
}

// cluster begins a metric whose name is the same on all pages.
func (t *text) cluster(name, help string) string {
	prefix := t.prefix
	t.prefix = "rabbitmq_cluster_"
	defer func() { t.prefix = prefix }()
	return t.family("gauge", name, help)
}

// metric is one value of each object.
type metric[S any] struct {
	family, kind, name, help string
	value                    func(*S) float64
}

// row is an object with its labels, which are formatted only once.
type row[S any] struct {
	labels string
	status S
}

// write writes the metrics of the wanted families. A metric that belongs to several
// families is written once.
func write[S any](t *text, wanted func(string) bool, metrics []metric[S], rows []row[S]) {
	done := map[string]bool{}
	for _, m := range metrics {
		if done[m.name] || !wanted(m.family) || len(rows) == 0 {
			continue
		}
		done[m.name] = true
		name := t.family(m.kind, m.name, m.help)
		for i := range rows {
			t.sample(name, rows[i].labels, m.value(&rows[i].status))
		}
	}
}

func queueMetrics() []metric[status.Queue] {
	type q = status.Queue
	consumers := func(s *q) float64 { return float64(s.Consumers) }
	all := []metric[q]{
		{"queue_coarse_metrics", "gauge", "queue_messages_ready", "Messages ready to be delivered to consumers", func(s *q) float64 { return float64(s.Ready) }},
		{"queue_coarse_metrics", "gauge", "queue_messages_unacked", "Messages delivered to consumers but not yet acknowledged", func(s *q) float64 { return float64(s.Unacked) }},
		{"queue_coarse_metrics", "gauge", "queue_messages", "Sum of ready and unacknowledged messages", func(s *q) float64 { return float64(s.Ready + s.Unacked) }},
		{"queue_coarse_metrics", "gauge", "warren_queue_messages_delayed", "Messages that have come back and wait for their next delivery", func(s *q) float64 { return float64(s.Delayed) }},
		{"queue_metrics", "counter", "warren_queue_messages_dropped_total", "Messages that expired or exceeded a limit, and that nobody has got", func(s *q) float64 { return float64(s.Dropped) }},
		{"queue_consumer_count", "gauge", "queue_consumers", "Consumers on a queue", consumers},
		{"queue_metrics", "gauge", "queue_consumers", "Consumers on a queue", consumers},
		{"queue_metrics", "gauge", "queue_consumer_capacity", "1 if a consumer would take a message now", func(s *q) float64 { return bit(s.Willing) }},
		{"queue_metrics", "gauge", "queue_consumer_utilisation", "Same as consumer capacity", func(s *q) float64 { return bit(s.Willing) }},
		{"queue_metrics", "gauge", "queue_process_memory_bytes", "Memory that a queue takes, without the bodies of its messages, estimated", func(s *q) float64 { return float64(s.MemoryBytes()) }},
		{"queue_metrics", "gauge", "queue_messages_bytes", "Size of the bodies of ready and unacknowledged messages", func(s *q) float64 { return float64(s.ReadyBytes + s.UnackedBytes) }},
		{"queue_metrics", "gauge", "queue_messages_ready_bytes", "Size of the bodies of ready messages", func(s *q) float64 { return float64(s.ReadyBytes) }},
		{"queue_metrics", "gauge", "queue_messages_unacked_bytes", "Size of the bodies of unacknowledged messages", func(s *q) float64 { return float64(s.UnackedBytes) }},
	}
	for _, m := range delivered() {
		all = append(all, metric[q]{"queue_delivery_metrics", "counter", "queue_" + m.name, m.help, func(s *q) float64 { return float64(s.Counts[m.kind]) }})
	}
	for _, name := range publishedToQueues() {
		all = append(all, metric[q]{"queue_exchange_metrics", "counter", name, "Messages published to a queue",
			func(s *q) float64 { return float64(s.Counts[status.Publish]) }})
	}
	return all
}

func (e *Exporter) queues(t *text, wanted func(string) bool, vhosts []string) {
	metrics := queueMetrics()
	if !slices.ContainsFunc(metrics, func(m metric[status.Queue]) bool { return wanted(m.family) }) {
		return
	}
	var rows []row[status.Queue]
	var handles []status.Handle[status.Queue]
	for _, v := range vhosts {
		for _, q := range e.Source.Queues(v) {
			handles = append(handles, q)
			rows = append(rows, row[status.Queue]{label("vhost", v, "queue", q.Name()), q.Status()})
		}
	}
	write(t, wanted, metrics, rows)
	if len(rows) > 0 && wanted("queue_metrics") {
		name := t.family("gauge", "queue_head_message_timestamp", "Timestamp property of the first message of a queue, NaN if there is none")
		for i, q := range handles {
			value := math.NaN()
			if seconds, ok := status.HeadTimestamp(q); ok {
				value = float64(seconds)
			}
			t.sample(name, rows[i].labels, value)
		}
	}
	if len(rows) == 0 || !wanted("queue_coarse_metrics") && !wanted("queue_metrics") && !wanted("queue_consumer_count") {
		return
	}
	name := t.family("gauge", "queue_info", "Type of a queue")
	for _, r := range rows {
		t.sample(name, r.labels+","+queueType(r.status.Def.Config.Type)+`,membership="leader"`, 1)
	}
}

func (e *Exporter) exchanges(t *text, wanted func(string) bool, vhosts []string) {
	each := func(name string, value func(vhost, exchange string) float64) {
		for _, v := range vhosts {
			for _, x := range e.Source.Exchanges(v) {
				if x.Name != "" { // as in RabbitMQ
					t.sample(name, label("vhost", v, "exchange", x.Name, "type", string(x.Type)), value(v, x.Name))
				}
			}
		}
	}
	if wanted("exchange_metrics") {
		name := t.family("counter", "exchange_messages_published_total", "Messages published to an exchange")
		for _, v := range vhosts {
			for _, x := range e.Source.Exchanges(v) {
				if n := e.Source.ExchangeCounts(v, x).In; n > 0 {
					t.sample(name, label("vhost", v, "exchange", x.Name), float64(n))
				}
			}
		}
	}
	if wanted("exchange_names") {
		each(t.cluster("exchange_name", "Exchanges there are"), func(string, string) float64 { return 1 })
	}
	if wanted("exchange_bindings") {
		each(t.cluster("exchange_bindings", "Bindings of an exchange"), func(vhost, exchange string) float64 {
			return float64(len(e.Source.Bindings(vhost, status.Bindings{From: exchange, ToAll: true})))
		})
	}
}

func (e *Exporter) connections(t *text, wanted func(string) bool) {
	type c = status.Connection
	metrics := []metric[c]{
		{"connection_coarse_metrics", "counter", "connection_incoming_bytes_total", "Bytes received on a connection", func(s *c) float64 { return float64(s.ReadBytes) }},
		{"connection_coarse_metrics", "counter", "connection_outgoing_bytes_total", "Bytes sent on a connection", func(s *c) float64 { return float64(s.WrittenBytes) }},
		{"connection_metrics", "counter", "connection_incoming_packets_total", "Reads on a connection", func(s *c) float64 { return float64(s.Reads) }},
		{"connection_metrics", "counter", "connection_outgoing_packets_total", "Writes on a connection", func(s *c) float64 { return float64(s.Writes) }},
		{"connection_metrics", "gauge", "connection_channels", "Channels on a connection", func(s *c) float64 { return float64(s.Channels) }},
	}
	var rows []row[c]
	if wanted("connection_coarse_metrics") || wanted("connection_metrics") {
		for _, h := range e.Source.Connections() {
			rows = append(rows, row[c]{label("channel", h.Name(), "vhost", h.Client().VHost), h.Status()})
		}
	}
	write(t, wanted, metrics, rows)
}

func (e *Exporter) channels(t *text, wanted func(string) bool) {
	type c = status.Channel
	metrics := []metric[c]{
		{"channel_metrics", "gauge", "channel_consumers", "Consumers on a channel", func(s *c) float64 { return float64(s.Consumers) }},
		{"channel_metrics", "gauge", "channel_messages_unacked", "Messages delivered on a channel but not yet acknowledged", func(s *c) float64 { return float64(s.Unacked) }},
		{"channel_metrics", "gauge", "channel_messages_unconfirmed", "Messages published on a channel but not yet confirmed", func(s *c) float64 { return float64(s.Unconfirmed) }},
		{"channel_metrics", "gauge", "consumer_prefetch", "Limit of unacknowledged messages for each consumer", func(s *c) float64 { return float64(s.Prefetch) }},
		{"channel_metrics", "gauge", "channel_prefetch", "Limit of unacknowledged messages for all consumers of a channel", func(s *c) float64 { return float64(s.GlobalPrefetch) }},
	}
	count := func(family string, all []counted) {
		for _, m := range all {
			metrics = append(metrics, metric[c]{family, "counter", "channel_" + m.name, m.help, func(s *c) float64 { return float64(s.Counts[m.kind]) }})
		}
	}
	count("channel_exchange_metrics", published())
	count("channel_queue_metrics", delivered())
	var rows []row[c]
	if slices.ContainsFunc(metrics, func(m metric[c]) bool { return wanted(m.family) }) {
		for _, h := range e.Source.Channels() {
			rows = append(rows, row[c]{label("channel", h.Name(), "vhost", h.Client().VHost), h.Status()})
		}
	}
	write(t, wanted, metrics, rows)
}
