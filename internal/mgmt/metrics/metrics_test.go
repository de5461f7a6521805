package metrics_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/prometheus/client_golang/prometheus/testutil/promlint"

	"github.com/warrenmq/warren/broker"
)

// served is a broker with a queue that has a message, in a directory, and who talks to it.
func served(t *testing.T) *broker.Broker {
	t.Helper()
	b, err := broker.Open(broker.Config{Dir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { b.Shutdown(t.Context()) })
	conn, err := amqp.DialConfig("amqp://guest:guest@localhost/", amqp.Config{Dial: b.Dial})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	ch, err := conn.Channel()
	if err != nil {
		t.Fatal(err)
	}
	for name, args := range map[string]amqp.Table{`a "b" \`: nil, "dying": {"x-message-ttl": 0, "x-dead-letter-exchange": "", "x-dead-letter-routing-key": "quorum"}, "quorum": {"x-queue-type": "quorum"}} {
		if _, err := ch.QueueDeclare(name, true, false, false, false, args); err != nil {
			t.Fatal(err)
		}
	}
	if err := ch.Confirm(false); err != nil {
		t.Fatal(err)
	}
	for _, key := range []string{`a "b" \`, "dying"} {
		confirm, err := ch.PublishWithDeferredConfirm("", key, false, false, amqp.Publishing{DeliveryMode: amqp.Persistent, Body: []byte("12345")})
		if err != nil || !confirm.Wait() {
			t.Fatal(err)
		}
	}
	return b
}

func page(t *testing.T, b *broker.Broker, path string) string {
	t.Helper()
	w := httptest.NewRecorder()
	b.ManagementHandler().ServeHTTP(w, httptest.NewRequest(http.MethodGet, "http://localhost"+path, nil))
	if w.Code != http.StatusOK {
		t.Fatalf("%s: %d %s", path, w.Code, w.Body)
	}
	return w.Body.String()
}

// promtool check metrics has nothing to complain about.
func TestLint(t *testing.T) {
	b := served(t)
	for _, path := range []string{"/metrics", "/metrics/per-object", "/metrics/detailed?family=queue_metrics&family=queue_coarse_metrics&family=channel_metrics&family=vhost_status"} {
		problems, err := promlint.New(strings.NewReader(page(t, b, path))).Lint()
		if err != nil {
			t.Errorf("%s: %v", path, err)
		}
		for _, p := range problems {
			if p.Metric != "rabbitmq_unreachable_cluster_peers_count" { // RabbitMQ calls it so
				t.Errorf("%s: %s: %s", path, p.Metric, p.Text)
			}
		}
	}
}

func TestPages(t *testing.T) {
	b := served(t)
	for _, c := range []struct{ path, has, lacks string }{
		{"/metrics", `rabbitmq_queues 3
rabbitmq_identity_info{rabbitmq_node="
warren_dead_letters_total{reason="expired"} 1
warren_messages_discarded_total{reason="rejected"} 0
warren_log_sync_seconds_bucket{le="+Inf"} 
warren_log_bytes 
rabbitmq_message_size_bytes_sum{protocol="amqp091"} 10`, "queue="},
		{"/metrics/per-object", `rabbitmq_queue_messages_ready{vhost="/",queue="a \"b\" \\"} 1
rabbitmq_queue_messages_ready{vhost="/",queue="quorum"} 1
rabbitmq_queue_info{vhost="/",queue="quorum",queue_type="rabbit_quorum_queue",membership="leader"} 1
rabbitmq_channel_messages_published_total{channel="
rabbitmq_connection_channels{channel="`, "rabbitmq_queue_messages_ready 2"},
		{"/metrics/detailed", "rabbitmq_endpoint=\"detailed\"", "queue="},
		{"/metrics/detailed?family=queue_coarse_metrics&vhost=/", `rabbitmq_detailed_queue_messages{vhost="/",queue="quorum"} 1`, "queue_consumers"},
		{"/metrics/detailed?family=queue_coarse_metrics&vhost=other", "rabbitmq_build_info", "queue="},
		{"/metrics/detailed?family=exchange_bindings&family=exchange_names&family=vhost_status", `rabbitmq_cluster_exchange_bindings{vhost="/",exchange="amq.topic",type="topic"} 0
rabbitmq_cluster_exchange_name{vhost="/",exchange="amq.topic",type="topic"} 1
rabbitmq_cluster_vhost_status{vhost="/"} 1`, "queue="},
	} {
		text := page(t, b, c.path)
		for want := range strings.Lines(c.has) {
			if !strings.Contains(text, strings.TrimSuffix(want, "\n")) {
				t.Errorf("%s lacks %s", c.path, want)
			}
		}
		if strings.Contains(text, c.lacks) {
			t.Errorf("%s has %s", c.path, c.lacks)
		}
	}
}
