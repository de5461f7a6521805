package migrate

import (
	"cmp"
	"io"
	"net/http"
	"net/http/httptest"
	"reflect"
	"testing"
	"time"

	"github.com/warrenmq/warren/internal/client/mgmtclient"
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
	source := &side{client: cannedAPI(t, answers)}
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

// An earlier WarrenMQ confirms a duplicate like a message that it has stored.
func TestNoMoveThroughDeduplicationThatDoesNotTell(t *testing.T) {
	answers := map[string]string{
		"/api/queues/v": `[{"name":"plain"},{"name":"off","arguments":{"x-message-deduplication":false}},{"name":"behind"},
			{"name":"argument","arguments":{"x-message-deduplication":true}},{"name":"policy","effective_policy_definition":{"x-message-deduplication":true}}]`,
		"/api/policies/v": `[{"pattern":"behind$","apply-to":"exchanges","definition":{"x-message-deduplication":true}}]`,
	}
	var o options
	o.to.client, o.to.warren = cannedAPI(t, answers), true
	l, err := o.to.layout(t.Context(), "v")
	if err != nil {
		t.Fatal(err)
	}
	for queue, moved := range map[string]bool{"plain": true, "off": true, "argument": false, "policy": false, "behind": false} {
		if why := o.whyNotInto(t.Context(), l, &stock{place: place{name: queue}}); (why == "") != moved {
			t.Errorf("queue %s: %q", queue, why)
		}
	}
}

// cannedAPI answers these paths, and all others with an empty list.
func cannedAPI(t *testing.T, answers map[string]string) *mgmtclient.Client {
	api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.WriteString(w, cmp.Or(answers[r.URL.Path], "[]"))
	}))
	t.Cleanup(api.Close)
	client, err := mgmtclient.New(mgmtclient.Config{URL: api.URL, Timeout: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	return client
}
