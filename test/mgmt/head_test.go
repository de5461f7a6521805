package mgmt

import (
	"encoding/json"
	"math"
	"net/http"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/broker"
)

// The metric and the API show the timestamp of the oldest message that is not acknowledged.
func TestHeadMessageTimestamp(t *testing.T) {
	url, api := startWith(t, broker.Config{Dir: t.TempDir(), VHosts: []string{"/", VHost}})
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	conn, err := amqp.Dial(url)
	must(err)
	defer conn.Close()
	ch, err := conn.Channel()
	must(err)
	want := func(seconds float64) { // 0: none
		t.Helper()
		_, err := ch.QueueDeclare("q", true, false, false, false, nil) // after all that was sent before
		must(err)
		if got := value(t, scrape(t, api+"/metrics/per-object"), "rabbitmq_queue_head_message_timestamp", "queue=q"); got != seconds && (seconds != 0 || !math.IsNaN(got)) {
			t.Errorf("the metric is %v, want %v", got, seconds)
		}
		r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, api+"/api/queues/detailed", nil)
		must(err)
		r.SetBasicAuth("guest", "guest")
		answer, err := http.DefaultClient.Do(r)
		must(err)
		defer answer.Body.Close()
		var queues []struct {
			Head float64 `json:"head_message_timestamp"`
		}
		must(json.NewDecoder(answer.Body).Decode(&queues))
		if len(queues) != 1 || queues[0].Head != seconds {
			t.Errorf("the API shows %v, want %v", queues, seconds)
		}
	}
	want(0)
	must(ch.Confirm(false))
	for _, at := range []time.Time{time.Unix(100, 0), time.Unix(200, 0), {}} {
		confirm, err := ch.PublishWithDeferredConfirm("", "q", false, false, amqp.Publishing{Timestamp: at})
		must(err)
		confirm.Wait()
	}
	for _, seconds := range []float64{100, 200, 0} {
		d, _, err := ch.Get("q", false)
		must(err)
		want(seconds)
		must(d.Ack(false))
	}
}
