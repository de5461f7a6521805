package desk_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"reflect"
	"strings"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/broker"
	"github.com/warrenmq/warren/brokertest"
	"github.com/warrenmq/warren/reliable"
)

type object = map[string]any

// rig is a broker that is asked over HTTP.
type rig struct {
	t   *testing.T
	b   *brokertest.Broker
	api http.Handler
}

func newRig(t *testing.T, config ...broker.Config) *rig {
	b := brokertest.New(t, config...)
	return &rig{t: t, b: b, api: b.ManagementHandler()}
}

// ask sends a request as a user who has his name as his password, and decodes the answer.
func (r *rig) ask(user, method, path, body string, status int) (answer any) {
	r.t.Helper()
	req := httptest.NewRequest(method, "/api/"+path, strings.NewReader(body))
	req.RemoteAddr = "127.0.0.1:1"
	req.SetBasicAuth(user, user)
	req.Header.Set("Content-Type", "application/json")
	w := httptest.NewRecorder()
	r.api.ServeHTTP(w, req)
	if w.Code != status {
		r.t.Fatalf("%s %s %s: %d, want %d: %s", method, path, body, w.Code, status, w.Body)
	}
	if w.Body.Len() > 0 && w.Header().Get("Content-Type") == "application/json" {
		if err := json.Unmarshal(w.Body.Bytes(), &answer); err != nil {
			r.t.Fatal(err)
		}
	}
	return answer
}

func (r *rig) get(path string) object {
	r.t.Helper()
	o, _ := r.ask("guest", "GET", path, "", 200).(object)
	return o
}

func (r *rig) publish(queue, payload string) {
	r.t.Helper()
	r.ask("guest", "POST", "exchanges/%2F/amq.default/publish", fmt.Sprintf(
		`{"routing_key":%q,"payload":%q,"payload_encoding":"string","properties":{"headers":{"n":1}}}`, queue, payload), 200)
}

func (r *rig) declare(queue, arguments string) {
	r.t.Helper()
	r.ask("guest", "PUT", "queues/%2F/"+queue, `{"durable":true,"arguments":{`+arguments+`}}`, 201)
}

// job starts a job, waits for its end, and returns what has become of it.
func (r *rig) job(queue, order string) object {
	r.t.Helper()
	return r.end(r.ask("guest", "POST", "queues/%2F/"+queue+"/jobs", order, 201).(object)["id"].(string))
}

// end waits for the end of a job.
func (r *rig) end(id string) object {
	r.t.Helper()
	for deadline := time.Now().Add(5 * time.Minute); ; {
		j := r.get("jobs/" + id)
		if j["ended"] != nil {
			return j
		}
		if time.Now().After(deadline) {
			r.t.Fatalf("the job does not end: %v", j)
		}
	}
}

// payloads are those of a queue's messages, in order.
func (r *rig) payloads(queue string) (list []string) {
	r.t.Helper()
	for _, m := range r.get("queues/%2F/" + queue + "/messages?count=500")["messages"].([]any) {
		list = append(list, m.(object)["payload"].(string))
	}
	return list
}

func (r *rig) want(what string, got any, want string) {
	r.t.Helper()
	if text := fmt.Sprint(got); text != want {
		r.t.Errorf("%s: %s\nwant %s", what, text, want)
	}
}

// TestLook: looking shows everything and changes nothing, page by page and filtered.
func TestLook(t *testing.T) {
	r := newRig(t)
	r.declare("q", "")
	for i := range 5 {
		r.publish("q", fmt.Sprint("Message ", i))
	}
	page := r.get("queues/%2F/q/messages?count=2&truncate=3")
	first := page["messages"].([]any)[0].(object)
	r.want("payload", []any{first["payload"], first["payload_bytes"], first["state"], first["redelivered"]}, "[Mes 9 ready false]")
	next := r.get("queues/%2F/q/messages?count=10&from=" + page["next"].(string))
	r.want("rest", []any{len(next["messages"].([]any)), next["next"]}, "[3 <nil>]")
	found := r.get("queues/%2F/q/messages?text=MESSAGE+3")["messages"].([]any)
	r.want("found", []any{len(found), found[0].(object)["payload"]}, "[1 Message 3]")
	one := r.get("queues/%2F/q/messages/" + first["id"].(string))
	r.want("one", one["payload"], "Message 0")
	r.want("all are as they were", r.ask("guest", "POST", "queues/%2F/q/get", `{"count":1,"ackmode":"ack_requeue_true","encoding":"auto"}`, 200).([]any)[0].(object)["redelivered"], "false")
}

// TestRights: without the permission to read nobody sees what is inside, or moves anything.
func TestRights(t *testing.T) {
	r := newRig(t, broker.Config{Users: []broker.User{{Name: "guest", Password: "guest"}, {Name: "viewer", Password: "viewer", Tags: []string{"monitoring"}}}})
	r.declare("q", "")
	r.publish("q", "secret")
	r.ask("guest", "POST", "definitions", `{"permissions":[{"user":"viewer","vhost":"/","configure":"","write":"","read":""}]}`, 204)
	m := r.ask("viewer", "GET", "queues/%2F/q/messages", "", 200).(object)["messages"].([]any)[0].(object)
	if m["hidden"] != true || m["payload"] != nil || m["properties"] != nil {
		t.Errorf("a viewer sees %v", m)
	}
	r.ask("viewer", "GET", "queues/%2F/q/messages?text=s", "", 401)
	r.ask("viewer", "POST", "queues/%2F/q/jobs", `{"action":"delete"}`, 401)
}

// TestRightsTakenAway: a copy ends when its user may no longer read the queue.
func TestRightsTakenAway(t *testing.T) {
	r := newRig(t, broker.Config{Users: []broker.User{{Name: "guest", Password: "guest"}, {Name: "clerk", Password: "clerk", Tags: []string{"management"}}}})
	r.declare("q", "")
	r.declare("to", "")
	for i := range 200 {
		r.publish("q", fmt.Sprint(i))
	}
	id := r.ask("clerk", "POST", "queues/%2F/q/jobs", `{"action":"copy","target":{"queue":"to"},"rate":1}`, 201).(object)["id"].(string)
	r.ask("guest", "PUT", "permissions/%2F/clerk", `{"configure":"","write":".*","read":""}`, 204)
	j := r.end(id)
	r.want("the job", []any{j["state"], j["problems"]}, "[failed [the permission to read from the queue has been taken away]]")
}

// TestOneUserLeavesPlaces: slow jobs of one user keep no other from starting one.
func TestOneUserLeavesPlaces(t *testing.T) {
	r := newRig(t, broker.Config{Users: []broker.User{{Name: "guest", Password: "guest"}, {Name: "clerk", Password: "clerk", Tags: []string{"management"}}}})
	r.declare("q", "")
	r.declare("to", "")
	for range 100 {
		r.publish("q", "x")
	}
	const slow = `{"action":"copy","target":{"queue":"to"},"rate":1}`
	for range 6 {
		r.ask("clerk", "POST", "queues/%2F/q/jobs", slow, 201)
	}
	r.ask("clerk", "POST", "queues/%2F/q/jobs", slow, 503)
	r.ask("guest", "POST", "queues/%2F/q/jobs", slow, 201)
}

// TestExclusive: others than administrators see nothing of what is in the queue of one connection.
func TestExclusive(t *testing.T) {
	r := newRig(t, broker.Config{Users: []broker.User{{Name: "guest", Password: "guest"}, {Name: "clerk", Password: "clerk", Tags: []string{"management"}}}})
	conn, err := amqp.Dial(r.b.URL())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	ch, err := conn.Channel()
	if err == nil {
		_, err = ch.QueueDeclare("own", false, false, true, false, nil)
	}
	if err != nil {
		t.Fatal(err)
	}
	r.publish("own", "secret")
	m := r.ask("clerk", "GET", "queues/%2F/own/messages", "", 200).(object)["messages"].([]any)[0].(object)
	r.want("a clerk sees", []any{m["hidden"], m["payload"]}, "[true <nil>]")
	r.ask("clerk", "POST", "queues/%2F/own/jobs", `{"action":"copy","target":{"queue":"to"}}`, 401)
	r.want("an administrator sees", r.payloads("own"), "[secret]")
}

// TestOneTarget: a message goes where the job says, and not to the queues in its header CC again.
func TestOneTarget(t *testing.T) {
	r := newRig(t)
	for _, name := range []string{"q", "cc", "to"} {
		r.declare(name, "")
	}
	r.ask("guest", "POST", "exchanges/%2F/amq.default/publish",
		`{"routing_key":"q","payload":"x","payload_encoding":"string","properties":{"headers":{"CC":["cc"]}}}`, 200)
	r.want("before", r.payloads("cc"), "[x]")
	r.job("q", `{"action":"copy","target":{"queue":"to"}}`)
	r.job("q", `{"action":"move","target":{"queue":"to"},"edit":{"properties":{"headers":{"CC":["cc"]}}}}`)
	r.want("target and cc", []any{r.payloads("to"), r.payloads("cc")}, "[[x x] [x]]")
}

// TestLargeHeaders: one answer does not hold everything that publishers have written into headers.
func TestLargeHeaders(t *testing.T) {
	r := newRig(t)
	r.declare("q", "")
	for range 50 {
		r.ask("guest", "POST", "exchanges/%2F/amq.default/publish", `{"routing_key":"q","payload":"","payload_encoding":"string","properties":{"headers":{
			"wrn-reason":"r","wrn-error":"`+strings.Repeat("e", 120<<10)+`"}}}`, 200)
	}
	page := r.get("queues/%2F/q/messages")
	if n := len(page["messages"].([]any)); n > 40 || page["next"] == nil {
		t.Errorf("%d messages of 120 KiB on one page, next %v", n, page["next"])
	}
	if g := r.get("queues/%2F/q/dead-letters")["groups"].([]any)[0].(object); len(g["sample"].(string)) > 1000 {
		t.Errorf("a sample of %d bytes", len(g["sample"].(string)))
	}
}

// TestRefused: what is not understood destroys nothing.
func TestRefused(t *testing.T) {
	r := newRig(t)
	r.declare("q", "")
	r.publish("q", "x")
	for _, order := range []string{
		`{}`, `{"action":"move"}`, `{"action":"copy","target":{}}`, `{"action":"delete","filter":{"mesage_id":"1"}}`,
		`{"action":"delete","filter":{"ids":[]}}`, `{"action":"delete","fliter":{"text":"1"}}`, `{"action":"move","target":{"queue":"q"}}`,
		`{"action":"delete","filter":{"ids":["x"]}}`, `{"action":"delete","rate":-1}`, `{"action":"move","target":{"exchange":"","routing_key":""}}`,
	} {
		r.ask("guest", "POST", "queues/%2F/q/jobs", order, 400)
	}
	j := r.job("q", `{"action":"move","target":{"queue":"nowhere"}}`)
	r.want("a target that is missing", []any{j["state"], j["done"], j["skipped"], len(j["problems"].([]any))}, "[done 0 1 1]")
	r.want("messages", r.payloads("q"), "[x]")
}

// TestMoveCopyDelete with filters, in the middle of a queue.
func TestMoveCopyDelete(t *testing.T) {
	r := newRig(t)
	r.declare("q", "")
	r.declare("to", "")
	for i := range 300 {
		r.publish("q", fmt.Sprint("n", i, "."))
	}
	j := r.job("q", `{"action":"move","filter":{"text":"7."},"target":{"queue":"to"},"dry_run":true}`)
	r.want("dry run", []any{j["matched"], j["done"], len(r.payloads("to"))}, "[30 0 0]")
	j = r.job("q", `{"action":"move","filter":{"text":"7."},"target":{"queue":"to"},"rate":100000}`)
	r.want("move", []any{j["state"], j["done"], len(r.payloads("to")), len(r.payloads("q"))}, "[done 30 30 270]")
	r.job("q", `{"action":"copy","filter":{"text":"n1."},"target":{"queue":"to"}}`)
	r.want("copy", []any{r.payloads("to")[30], len(r.payloads("q"))}, "[n1. 270]")
	r.job("q", `{"action":"delete","filter":{"text":"n"}}`)
	r.want("delete", len(r.payloads("q")), "0")
}

// TestRedriveServer: dead letters of the broker's own making go back to the queue where they died.
func TestRedriveServer(t *testing.T) {
	r := newRig(t)
	r.declare("work", `"x-dead-letter-exchange":"","x-dead-letter-routing-key":"dead","x-max-length":2`)
	r.declare("dead", "")
	for i := range 5 {
		r.publish("work", fmt.Sprint(i))
	}
	list := r.ask("guest", "GET", "dead-letters", "", 200).([]any)
	r.want("queues", []any{len(list), list[0].(object)["name"], list[0].(object)["origin"]}, "[1 dead work]")
	groups := r.get("queues/%2F/dead/dead-letters")
	g := groups["groups"].([]any)[0].(object)
	r.want("group", []any{g["reason"], g["origin"], g["messages"], groups["complete"]}, "[maxlen work 3 true]")
	r.ask("guest", "DELETE", "queues/%2F/work/contents", "", 204)
	j := r.job("dead", `{"action":"redrive","filter":{"reason":"maxlen","origin":"work"},"edit":{"payload":"repaired"}}`)
	r.want("redrive", []any{j["done"], j["skipped"], j["redriven_to"], r.payloads("work")}, "[2 1 [map[messages:2 queue:work]] [repaired repaired]]")
	m := r.get("queues/%2F/work/messages")["messages"].([]any)[0].(object)
	headers := m["properties"].(object)["headers"].(object)
	r.want("headers", []any{headers["n"], headers["warren-job"], headers["x-death"]}, fmt.Sprintf("[1 %s <nil>]", j["id"]))
	r.publish("work", "other")
	for _, m := range r.get("queues/%2F/work/messages")["messages"].([]any) {
		if m := m.(object); m["payload"] == "other" {
			undone := r.job("work", fmt.Sprintf(`{"action":"undo","job":%q,"filter":{"ids":[%q]}}`, j["id"], m["id"]))
			r.want("undone of another message", undone["matched"], "0")
		}
	}
	undone := r.job("work", fmt.Sprintf(`{"action":"undo","job":%q,"filter":{"header":"n=2"}}`, j["id"]))
	r.want("undone with a header that none has", undone["matched"], "0")
	undone = r.job("work", fmt.Sprintf(`{"action":"undo","job":%q}`, j["id"]))
	r.want("undone", []any{undone["done"], r.payloads("work")}, "[1 [other]]") // the other one has gone to make room
	g = r.get("queues/%2F/dead/dead-letters")["groups"].([]any)[0].(object)
	r.want("group after that", []any{g["reason"], g["origin"], g["messages"]}, "[maxlen work 3]")
	r.ask("guest", "POST", "queues/%2F/work/jobs", `{"action":"undo","job":"1-1"}`, 400)
}

// TestRedriveToolkit: what package reliable writes is understood, and it understands what comes back.
func TestRedriveToolkit(t *testing.T) {
	r := newRig(t)
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	client, err := reliable.Open(ctx, reliable.Via(r.b), reliable.Config{})
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close(ctx)
	orders := reliable.Queue{Name: "orders"}
	publisher, err := reliable.NewPublisher[int](ctx, client, reliable.ToQueue(orders))
	if err != nil {
		t.Fatal(err)
	}
	for i := range 4 {
		if err := publisher.Publish(ctx, 100+i); err != nil {
			t.Fatal(err)
		}
	}
	generations := make(chan int, 100)
	consumer, err := reliable.Consume(ctx, client, orders, func(_ context.Context, m *reliable.Message[int]) error {
		generations <- m.Generation
		if m.Generation > 0 {
			return nil
		}
		return reliable.Permanent(fmt.Errorf("order %d is unknown", m.Body))
	})
	if err != nil {
		t.Fatal(err)
	}
	defer consumer.Stop(ctx)
	for range 4 {
		<-generations
	}
	for len(r.payloads("orders.dlq")) < 4 {
		if ctx.Err() != nil {
			t.Fatal("the dead letters do not come")
		}
	}
	g := r.get("queues/%2F/orders.dlq/dead-letters")["groups"].([]any)
	first := g[0].(object)
	r.want("groups", []any{len(g), first["reason"], first["origin"], first["messages"], first["error"]}, "[1 permanent orders 4 permanent: order # is unknown]")
	m := r.get("queues/%2F/orders.dlq/messages")["messages"].([]any)[0].(object)["death"].(object)
	r.want("death", []any{m["attempts"], m["routing_key"], len(m["history"].([]any)), m["at"] != nil}, "[1 orders 1 true]")
	r.sameExport(ctx, client.DeadLettersIn("orders.dlq"))
	j := r.job("orders.dlq", `{"action":"redrive"}`)
	r.want("redriven", j["done"], "4")
	for range 4 {
		if n := <-generations; n != 1 {
			t.Errorf("a redriven message has generation %d, want 1", n)
		}
	}
}

// sameExport compares an export over HTTP with that of package reliable.
func (r *rig) sameExport(ctx context.Context, d *reliable.DeadLetters) {
	r.t.Helper()
	var file strings.Builder
	if _, err := d.Export(ctx, reliable.Filter{}, &file); err != nil {
		r.t.Fatal(err)
	}
	q := httptest.NewRequest("GET", "/api/queues/%2F/"+d.Name()+"/dead-letters/export", nil)
	q.RemoteAddr = "127.0.0.1:1"
	q.SetBasicAuth("guest", "guest")
	w := httptest.NewRecorder()
	r.api.ServeHTTP(w, q)
	got, want := strings.SplitAfter(w.Body.String(), "\n"), strings.SplitAfter(file.String(), "\n")
	if len(got) != len(want) || len(got) < 2 {
		r.t.Fatalf("%d lines, want %d: %s", len(got), len(want), w.Body)
	}
	for i := range got[:len(got)-1] {
		var a, b any
		if err := errors.Join(json.Unmarshal([]byte(got[i]), &a), json.Unmarshal([]byte(want[i]), &b)); err != nil || !reflect.DeepEqual(a, b) {
			r.t.Errorf("%v exported %s want %s", err, got[i], want[i])
		}
	}
}

// TestLargeMessages: a job deletes them without reading them, and leaves them where they are if it would
// have to hold them in memory.
func TestLargeMessages(t *testing.T) {
	r := newRig(t, broker.Config{MaxMessageBytes: 32 << 20})
	r.declare("q", "")
	r.declare("to", "")
	conn, err := amqp.DialConfig(r.b.URL(), amqp.Config{Dial: r.b.Dial})
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	ch, err := conn.Channel()
	if err != nil {
		t.Fatal(err)
	}
	if err := ch.Confirm(false); err != nil {
		t.Fatal(err)
	}
	for _, bytes := range []int{17 << 20, 1 << 20} {
		c, err := ch.PublishWithDeferredConfirm("", "q", false, false, amqp.Publishing{Body: make([]byte, bytes)})
		if err != nil || !c.Wait() {
			t.Fatal("not confirmed", err)
		}
	}
	j := r.job("q", `{"action":"move","target":{"queue":"to"}}`)
	r.want("moved", []any{j["done"], len(r.payloads("to")), len(r.payloads("q")), len(j["problems"].([]any))}, "[1 1 1 1]")
	j = r.job("q", `{"action":"delete"}`)
	r.want("deleted", []any{j["done"], len(r.payloads("q"))}, "[1 0]")
}

// TestEdit: a dry run shows what an edit changes, the message says it afterwards, and an undo still works.
func TestEdit(t *testing.T) {
	r := newRig(t)
	r.declare("work", `"x-dead-letter-exchange":"","x-dead-letter-routing-key":"dead","x-max-length":1`)
	r.declare("dead", "")
	for range 2 {
		r.publish("work", `{"id": 7, "to": "nobody", "list": [1, 2]}`)
	}
	r.ask("guest", "DELETE", "queues/%2F/work/contents", "", 204)
	const order = `{"action":"redrive","edit":{"payload":"{\"id\":7,\"to\":\"anna\",\"list\":[1,2]}","properties":{"type":"mail","headers":{"n":2}}}`
	const changes = `- header n: 1
+ header n: 2
+ type: "mail"
- "to": "nobody",
+ "to": "anna",`
	r.want("dry run", r.job("dead", order+`,"dry_run":true}`)["changes"], changes)
	j := r.job("dead", order+`}`)
	m := r.get("queues/%2F/work/messages")["messages"].([]any)[0].(object)["properties"].(object)
	headers := m["headers"].(object)
	r.want("redriven", []any{m["type"], headers["n"], headers["warren-edited"], headers["x-death"]}, fmt.Sprint([]any{"mail", 2, changes, nil}))
	r.want("undone", r.job("work", fmt.Sprintf(`{"action":"undo","job":%q}`, j["id"]))["done"], "1")
	dead := r.get("queues/%2F/dead/messages")["messages"].([]any)[0].(object)
	r.want("dead again", []any{dead["death"].(object)["reason"], dead["payload"]}, `[maxlen {"id":7,"to":"anna","list":[1,2]}]`)
}

// TestCountsAreForgottenFirst: who only counts messages does not push jobs off the list that can be undone.
func TestCountsAreForgottenFirst(t *testing.T) {
	r := newRig(t)
	r.declare("q", "")
	id := r.job("q", `{"action":"delete"}`)["id"].(string)
	for range 100 {
		r.job("q", `{"action":"delete","dry_run":true}`)
	}
	r.want("the first job", r.get("jobs/" + id)["state"], "done")
}

// TestTimes: messages are found by when they died, or by their timestamps.
func TestTimes(t *testing.T) {
	r := newRig(t)
	r.declare("work", `"x-dead-letter-exchange":"","x-dead-letter-routing-key":"dead","x-max-length":0`)
	r.declare("dead", "")
	r.publish("work", "dead")
	r.ask("guest", "POST", "exchanges/%2F/amq.default/publish", `{"routing_key":"dead","payload":"old","payload_encoding":"string","properties":{"timestamp":1000000000}}`, 200)
	r.publish("dead", "without a time")
	for query, want := range map[string]string{"since=2001-01-01T00:00:00Z": "[dead old]", "until=2002-01-01T00:00:00Z": "[old]",
		"since=2002-01-01T00:00:00%2B08:00": "[dead]", "since=2001-01-01T00:00:00Z&reason=maxlen": "[dead]", "since=2100-01-01T00:00:00Z": "[]"} {
		found := []any{}
		for _, m := range r.get("queues/%2F/dead/messages?" + query)["messages"].([]any) {
			found = append(found, m.(object)["payload"])
		}
		r.want(query, found, want)
	}
	r.ask("guest", "GET", "queues/%2F/dead/messages?since=yesterday", "", 400)
	r.want("last hour", r.get("queues/%2F/dead/dead-letters")["groups"].([]any)[0].(object)["last_hour"], "1")
}
