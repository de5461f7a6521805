package migrate

import (
	"io"
	"net/http"
	"net/http/httptest"
	"reflect"
	"testing"

	"github.com/warrenmq/warren/internal/mgmtclient"
)

// No RabbitMQ of the tests has the plugin that delays messages, or a queue whose node is down.
func TestWhatRabbitMQCannotCountIsNotTakenForEmpty(t *testing.T) {
	answers := map[string]string{
		"/api/queues": `[{"vhost":"/","name":"away","type":"classic","exclusive":true,"state":"down"}]`,
		"/api/exchanges": `[{"vhost":"/","name":"plain","type":"topic"},
			{"vhost":"/","name":"later","type":"x-delayed-message","messages_delayed":7},
			{"vhost":"/","name":"idle","type":"x-delayed-message","messages_delayed":0},
			{"vhost":"/","name":"silent","type":"x-delayed-message"}]`,
	}
	api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { io.WriteString(w, answers[r.URL.Path]) }))
	defer api.Close()
	client, err := mgmtclient.New(mgmtclient.Config{URL: api.URL})
	if err != nil {
		t.Fatal(err)
	}
	source := &side{client: client}
	defer source.close()
	all, err := source.count(t.Context(), "", false)
	left := map[string]int{}
	for _, q := range all {
		if !q.empty() {
			left[q.String()] = q.total()
		}
	}
	if want := map[string]int{"away in /": 0, "exchange later in /": 7, "exchange silent in /": 0}; err != nil || !reflect.DeepEqual(left, want) {
		t.Errorf("left: %v (%v), want %v", left, err, want)
	}
}
