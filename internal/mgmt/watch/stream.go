package watch

import (
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/mgmt/httpapi"
)

const (
	// maxStreams limits the number of event streams, of which one user gets at most half.
	// maxWaiting limits the events that wait for one client.
	maxStreams = 100
	maxWaiting = 1000
	// heartbeatEvery is the longest time without sending anything.
	heartbeatEvery = 15 * time.Second
	// streamFor is how long a stream lasts. The client then opens another one and logs in
	// again, so that a changed password takes effect.
	streamFor = 10 * time.Minute
)

// streams counts the streams by user.
type streams struct {
	mu     sync.Mutex
	all    int
	ofUser map[string]int
}

// begin reports false if there is no room. Otherwise end has to be called.
func (s *streams) begin(user string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.all >= maxStreams || s.ofUser[user] >= maxStreams/2 {
		return false
	}
	s.all++
	s.ofUser[user]++
	return true
}

func (s *streams) end(user string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.all--
	if s.ofUser[user]--; s.ofUser[user] == 0 {
		delete(s.ofUser, user)
	}
}

// streamEvents sends events as they happen. The parameter events selects them by the
// beginnings of their keys, such as "queue,alarm".
func (w *watch) streamEvents(q *httpapi.Request) error {
	if !w.streams.begin(q.Caller.Name) {
		return &httpapi.Failure{Status: http.StatusServiceUnavailable, Err: "service_unavailable", Reason: "too many clients watch events"}
	}
	defer w.streams.end(q.Caller.Name)
	var keys []string
	if list := q.HTTP.URL.Query().Get("events"); list != "" {
		keys = strings.Split(list, ",")
	}
	events, stop := w.Broker.WatchEvents(maxWaiting)
	defer stop()
	s := q.Stream("text/event-stream")
	if s.Send([]byte("retry: 1000\n\n")) != nil || q.HTTP.Method == http.MethodHead {
		return nil // the client has gone, here and below
	}
	heartbeat, end := time.NewTicker(heartbeatEvery), time.NewTimer(streamFor)
	defer heartbeat.Stop()
	defer end.Stop()
	for {
		var line []byte
		select {
		case e, ok := <-events:
			if !ok {
				s.Send([]byte("data: {\"event\":\"events.lost\"}\n\n"))
				return nil
			}
			if !mayHear(&q.Caller, &e) || len(keys) > 0 && !slices.Contains(keys, kindOf(e.Key)) {
				continue
			}
			line = append(httpapi.AppendJSON([]byte("data: "), eventObject(&e)), "\n\n"...)
		case <-heartbeat.C:
			if !q.Caller.Remains(w.Now()) {
				return nil
			}
			line = []byte(": heartbeat\n\n")
		case <-end.C:
			return nil
		case <-w.Done:
			return nil
		case <-q.HTTP.Context().Done():
			return nil
		}
		if s.Send(line) != nil {
			return nil
		}
	}
}

// kindOf returns the first word of an event's key.
func kindOf(key string) string {
	kind, _, _ := strings.Cut(key, ".")
	return kind
}

// mayHear tells whether a caller may know about an event. The rules are those of the
// API's lists.
func mayHear(c *httpapi.Caller, e *status.Event) bool {
	switch kindOf(e.Key) {
	case "user", "permission", "topic":
		return c.Administers()
	case "alarm":
		return true
	case "connection", "channel", "consumer", "job":
		return c.Sees(e.User, e.VHost)
	case "vhost":
		text := e.Fields.Text("name")
		return c.Monitors() || c.Opens(text)
	case "parameter", "policy":
		return c.Policymakes() && c.Opens(e.VHost)
	}
	return e.VHost != "" && (c.Monitors() || c.Opens(e.VHost))
}

// eventObject leaves out fields in Erlang's syntax. The API's lists contain them as JSON.
func eventObject(e *status.Event) httpapi.Object {
	o := httpapi.Object{{"event", e.Key}, {"timestamp", e.At.UnixMilli()}}
	if _, has := e.Fields.Get("vhost"); !has && e.VHost != "" {
		o = o.With("vhost", e.VHost)
	}
	for _, f := range e.Fields {
		switch f.Key {
		case "arguments", "client_properties", "host", "peer_host", "protocol", "value":
		default:
			o = o.With(f.Key, f.Value)
		}
	}
	return o
}
