package metrics

import (
	"maps"
	"slices"

	"github.com/warrenmq/warren/internal/auth"
	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/platform/descriptors"
)

func bit(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

func (e *Exporter) node(t *text, n *status.Node) {
	e.process(t, n)
	memory := t.family("gauge", "warren_memory_bytes", "Memory that counts against the memory limit, by kind")
	for _, p := range n.Memory {
		t.sample(memory, label("kind", p.Kind), float64(p.Bytes))
	}
	t.gauge("alarms_memory_used_watermark", "1 if the memory alarm is in effect", bit(n.MemoryAlarm))
	t.gauge("alarms_free_disk_space_watermark", "1 if the disk alarm is in effect", bit(n.DiskAlarm))
	t.gauge("alarms_file_descriptor_limit", "1 if hardly any file descriptor is left for new connections", bit(e.DescriptorsLow()))
	sockets := 0
	for _, c := range e.Source.Connections() {
		if c.Client().PeerPort != 0 { // otherwise it is inside the process
			sockets++
		}
	}
	t.gauge("process_open_tcp_sockets", "Open TCP sockets of AMQP clients", float64(sockets))
	if e.MaxConnections > 0 {
		t.gauge("process_max_tcp_sockets", "AMQP connections limit", float64(e.MaxConnections))
	}
	e.logins(t)
	e.certificates(t)
	cluster(t, e.Cluster())
	churn(t, &n.Churn)
	dead := t.family("counter", "warren_dead_letters_total", "Dead letters that were sent on, by reason")
	byReason := map[string]uint64{}
	for _, d := range n.Churn.DeadLetters {
		byReason[d.Reason] += d.Count
	}
	for _, reason := range slices.Sorted(maps.Keys(byReason)) {
		t.sample(dead, label("reason", reason), float64(byReason[reason]))
	}
	parked := t.family("counter", "warren_messages_parked_total", "Messages that went to a parking queue instead of being dropped, by reason")
	for _, reason := range []string{"rejected", "expired", "maxlen", "delivery_limit", "queue_expired"} {
		t.sample(parked, label("reason", reason), float64(n.Churn.Parked[reason]))
	}
	t.counter("warren_consumer_timeouts_total", "Messages that went back to their queues because they were not acknowledged in time", n.Churn.TimedOut)
	t.counter("warren_messages_deduplicated_total", "Duplicates that exchanges and queues have dropped", n.Churn.Deduplicated)
	t.counter("warren_event_streams_cut_total", "Streams of events that were ended because their client did not keep up", n.Churn.EventsLost)
	panics := t.family("counter", "warren_decoder_panics_total", "Connections that were ended by a fault of the broker while it decoded their bytes")
	for p, count := range n.Churn.DecoderPanics {
		t.sample(panics, label("protocol", status.Protocol(p).String()), float64(count))
	}
	if l := n.Log; l != nil {
		t.histogram("warren_log_sync_seconds", "How long writes to the log took, with their sync", "", l.Syncs.Bounds, l.Syncs.Counts, l.Syncs.Sum)
		t.histogram("warren_log_batch_bytes", "How much became durable at once", "", l.Batches.Bounds, l.Batches.Counts, l.Batches.Sum)
		t.gauge("warren_log_bytes", "Size of the log's files", float64(l.Bytes))
		t.gauge("warren_log_live_bytes", "How much of the log's files is still needed, estimated", float64(l.LiveBytes))
	}
}

// process writes metrics of the process and its disk, as far as the system provides them.
func (e *Exporter) process(t *text, n *status.Node) {
	t.b = append(t.b, "# HELP process_start_time_seconds When the broker was started, in seconds since 1970\n# TYPE process_start_time_seconds gauge\n"...)
	t.sample("process_start_time_seconds", "", float64(n.Started.Unix()))
	t.gauge("erlang_uptime_seconds", "Seconds since the broker was started", e.Now().Sub(n.Started).Seconds())
	t.gauge("process_resident_memory_bytes", "Memory that the process uses", float64(e.Resident()))
	t.gauge("resident_memory_limit_bytes", "Memory at which publishers are blocked, 0 for none", float64(n.MemoryLimitBytes))
	if files := descriptors.Open(); files > 0 {
		t.gauge("process_open_fds", "Open file descriptors", float64(files))
	}
	if e.DescriptorLimit > 0 {
		t.gauge("process_max_fds", "Open file descriptors limit", float64(e.DescriptorLimit))
	}
	if n.Dir != "" {
		t.gauge("disk_space_available_bytes", "Free space in the data directory", float64(n.DiskFree))
		t.gauge("disk_space_available_limit_bytes", "Free space below which publishers are blocked", float64(n.DiskFreeLimit))
	}
}

func churn(t *text, c *status.Churn) {
	t.counter("connections_opened_total", "Connections opened", c.ConnectionsOpened)
	t.counter("connections_closed_total", "Connections closed", c.ConnectionsClosed)
	t.counter("channels_opened_total", "Channels opened", c.ChannelsOpened)
	t.counter("channels_closed_total", "Channels closed", c.ChannelsClosed)
	t.counter("queues_declared_total", "Queues declared, those that were there already too", c.QueuesDeclared)
	t.counter("queues_created_total", "Queues created", c.QueuesCreated)
	t.counter("queues_deleted_total", "Queues deleted", c.QueuesDeleted)
}

// certificates writes when the certificates of the TLS listeners expire.
func (e *Exporter) certificates(t *text) {
	c := e.Certificates()
	if c == nil {
		return
	}
	name := t.family("gauge", "warren_certificate_expires_seconds", "When the first certificate of a file ends, in seconds since 1970")
	for _, f := range []struct {
		file string
		all  []status.Validity
	}{{c.File, c.Server}, {c.CAFile, c.CA}} {
		if len(f.all) > 0 {
			first := slices.MinFunc(f.all, func(a, b status.Validity) int { return a.To.Compare(b.To) })
			t.sample(name, label("file", f.file), float64(first.To.Unix()))
		}
	}
}

// logins writes the login attempts by protocol.
func (e *Exporter) logins(t *text) {
	for _, m := range []struct {
		name, help string
		of         func(auth.Attempts) uint64
	}{
		{"auth_attempts_total", "Logins, and tries to log in", func(n auth.Attempts) uint64 { return n.Succeeded + n.Failed }},
		{"auth_attempts_succeeded_total", "Logins", func(n auth.Attempts) uint64 { return n.Succeeded }},
		{"auth_attempts_failed_total", "Tries to log in that failed", func(n auth.Attempts) uint64 { return n.Failed }},
	} {
		name := t.family("counter", m.name, m.help)
		for _, p := range auth.ReportedProtocols(e.Attempts) {
			t.sample(name, label("protocol", p.String()), float64(m.of(e.Attempts(p))))
		}
	}
}
