package mgmt

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/warrenmq/warren/internal/auth/rights"
	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/wire"
	"github.com/warrenmq/warren/internal/engine/admin"
	"github.com/warrenmq/warren/internal/protocol/amqp091/channel"
	"github.com/warrenmq/warren/internal/server/delivery"
)

func TestPages(t *testing.T) {
	r := newRig(t)
	for i := range 25 {
		r.declare(fmt.Sprintf("q%02d", i))
	}
	for i := range 5 {
		for range i {
			r.publish(fmt.Sprintf("q%02d", 10+i), "x")
		}
	}
	page := func(filtered, items int, rows string, n, count, size int) string {
		return fmt.Sprintf(`{"filtered_count":%d,"item_count":%d,"items":[%s],"page":%d,"page_count":%d,"page_size":%d,"total_count":25}`,
			filtered, items, rows, n, count, size)
	}
	rows := func(names ...string) string {
		for i := range names {
			names[i] = `{"name":"` + names[i] + `"}`
		}
		return strings.Join(names, ",")
	}
	for query, want := range map[string]string{
		"page=1&page_size=2":  page(25, 2, rows("q00", "q01"), 1, 13, 2),
		"page=13&page_size=2": page(25, 1, rows("q24"), 13, 13, 2),
		"page=1&page_size=2&sort=messages&sort_reverse=true": page(25, 2, rows("q14", "q13"), 1, 13, 2),
		"page=2&page_size=2&sort=messages&sort_reverse=true": page(25, 2, rows("q12", "q11"), 2, 13, 2),
		"page=1&page_size=2&name=Q1":                         page(10, 2, rows("q10", "q11"), 1, 5, 2),
		"page=1&page_size=9&name=^q.4$&use_regex=true":       page(3, 3, rows("q04", "q14", "q24"), 1, 1, 9),
		"page=1&name=none":                                   page(0, 0, "", 1, 0, 100),
	} {
		r.want(http.MethodGet, "/api/queues/%2F?columns=name&"+query, "", 200, want)
	}
	r.want(http.MethodGet, "/api/queues/%2F?page=14&page_size=2", "", 400,
		`{"error":"page_out_of_range","reason":"Page out of range, page: 14 page size: 2, len: 25"}`)
}

// TestSearchConnections: people know a connection by the name that its client gives it, or by its user. As in RabbitMQ, only
// its addresses are searched otherwise.
func TestSearchConnections(t *testing.T) {
	r := newRig(t)
	c, err := channel.Open(r.e, "/", delivery.Info{User: "guest", Peer: delivery.Endpoint{Host: "127.0.0.1", Port: 77},
		Properties: amqp.Table{{Key: "connection_name", Value: "billing"}}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for query, found := range map[string]int{"name=billing": 0, "name=billing&any_name=true": 1, "name=:77&any_name=true": 1, "name=nobody&any_name=true": 0} {
		_, got := r.ask("guest", "GET", "/api/connections?page=1&columns=name&"+query, "")
		if want := fmt.Sprintf(`"filtered_count":%d,`, found); !strings.Contains(got, want) {
			t.Errorf("%s: %s, want %s", query, got, want)
		}
	}
}

// TestMethods and headers.
func TestMethods(t *testing.T) {
	r := newRig(t)
	for _, c := range []struct {
		method, path, allow string
		status              int
	}{
		{http.MethodOptions, "/api/queues/%2F/q/get", "POST, OPTIONS", 200},
		{http.MethodOptions, "/api/overview", "HEAD, GET, OPTIONS", 200},
		{http.MethodPut, "/api/queues/%2F", "HEAD, GET, OPTIONS", 405},
		{http.MethodPatch, "/api/overview", "HEAD, GET, OPTIONS", 405},
		{http.MethodHead, "/api/overview", "HEAD, GET, OPTIONS", 200},
	} {
		req := httptest.NewRequest(c.method, c.path, nil)
		req.RemoteAddr = "127.0.0.1:1"
		req.SetBasicAuth("guest", "guest")
		w := httptest.NewRecorder()
		r.api.ServeHTTP(w, req)
		if w.Code != c.status || w.Header().Get("Allow") != c.allow {
			t.Errorf("%s %s: %d, Allow %q", c.method, c.path, w.Code, w.Header().Get("Allow"))
		}
	}
}

// TestEverythingWhileItChanges asks every path while clients come, publish,
// consume and go: what comes back must be JSON, and nothing may race.
func TestEverythingWhileItChanges(t *testing.T) {
	r := newRig(t)
	r.declare("q0", "q1")
	var paths []string
	for _, path := range r.api.Paths() {
		path = strings.Replace(path, "*", "%2F", 1)
		paths = append(paths, strings.ReplaceAll(path, "*", "q0"))
	}
	stop := make(chan struct{})
	var clients sync.WaitGroup
	for n := range 3 {
		clients.Go(func() {
			for {
				r.live(fmt.Sprintf("q%d", n%2), 41000+n)
				select {
				case <-stop:
					return
				case <-time.After(time.Millisecond): // leaves the processor to the readers
				}
			}
		})
	}
	var readers sync.WaitGroup
	for range 2 {
		readers.Go(func() {
			for range 2 {
				for _, path := range paths {
					if code, text := r.ask("guest", http.MethodGet, path, ""); code == 500 || code == 401 {
						t.Errorf("%s: %d %s", path, code, text)
					}
				}
			}
		})
	}
	readers.Wait()
	close(stop)
	clients.Wait()
}

// live is a client's life.
func (r *rig) live(queue string, port int) {
	c, ch := r.open("/", "guest", port)
	defer c.Close()
	if err := ch.SelectConfirm(); err != nil {
		r.t.Error(err)
	}
	own := fmt.Sprintf("own-%d", port)
	if _, err := ch.DeclareQueue(&wire.QueueDeclare{Queue: own, Exclusive: true}); err != nil {
		r.t.Error(err)
	}
	if err := ch.BindQueue(&wire.QueueBind{Queue: own, Exchange: "amq.topic", RoutingKey: "#"}); err != nil {
		r.t.Error(err)
	}
	if err := ch.Consume(consumeOf(queue)); err != nil {
		r.t.Error(err)
	}
	ch.Qos(3, false)
	for range 5 {
		if _, err := (admin.Admin{Engine: r.e}).PublishMessage(r.t.Context(), "/", rights.User{Name: "guest"}, publicationTo(queue)); err != nil {
			r.t.Error(err)
		}
		if _, err := ch.Get(own, true); err != nil {
			r.t.Error(err)
		}
	}
	if err := ch.Ack(0, true); err != nil {
		r.t.Error(err)
	}
}

// TestSamples: what tools read with RabbitMQ's parameters for the past.
func TestSamples(t *testing.T) {
	r := newRig(t)
	r.declare("q")
	r.publish("q", "x")
	r.api.History.Take(time.Now(), r.e.Readings)
	for _, path := range []string{"queues/%2F/q?columns=messages_details,message_stats.publish_details", "queues?columns=messages_details,message_stats.publish_details",
		"overview?columns=queue_totals.messages_details,message_stats.publish_details"} {
		_, text := r.ask("guest", "GET", "/api/"+path+"&lengths_age=60&lengths_incr=5&msg_rates_age=60&msg_rates_incr=5", "")
		if strings.Count(text, `"samples":[{"sample":1,"timestamp":`) != 2 || strings.Count(text, `"avg":1.0,"avg_rate":0.0,"rate":0.0`) != 2 {
			t.Errorf("%s: %s", path, text)
		}
	}
	r.want("GET", "/api/queues?lengths_age=501&lengths_incr=1", "", 400,
		`{"error":"invalid_range_parameters","reason":"Invalid range parameters: age 501, incr 1"}`)
	r.want("GET", "/api/queues?lengths_age=60&columns=messages_details", "", 200, `[{"messages_details":{"rate":0.0}}]`)
}

// TestNamesOfDots: a browser would resolve .. before it asks, so a queue of that name has a way around this.
func TestNamesOfDots(t *testing.T) {
	r := newRig(t)
	for _, name := range []string{".", ".."} {
		r.want(http.MethodPut, "/api/queues/%2F/"+name+";", `{"durable":true}`, 201, "")
		r.want(http.MethodGet, "/api/queues/%2F/"+name+";?columns=name", "", 200, `{"name":"`+name+`"}`)
		r.want(http.MethodDelete, "/api/queues/%2F/"+name+";", "", 204, "")
	}
	r.want(http.MethodPut, "/api/queues/%2F/..%3B", `{"durable":true}`, 201, "")
	r.want(http.MethodGet, "/api/queues?columns=name", "", 200, `[{"name":"..;"}]`)
}
