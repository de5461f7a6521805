package desk_test

import (
	"fmt"
	"net/http/httptest"
	"reflect"
	"strings"
	"testing"
	"time"

	client "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/broker"
	"github.com/warrenmq/warren/brokertest"
	"github.com/warrenmq/warren/internal/client/amqpconv"
	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/deadletter"
	"github.com/warrenmq/warren/internal/core/deadletter/deadlettertest"
)

func (r *rig) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *rig) channel(user string) *client.Channel {
	r.t.Helper()
	conn, err := client.DialConfig("amqp://"+user+":"+user+"@"+r.b.Addr(), client.Config{Dial: r.b.Dial})
	r.must(err)
	r.t.Cleanup(func() { conn.Close() })
	ch, err := conn.Channel()
	r.must(err)
	r.must(ch.Confirm(false))
	return ch
}

// put brings a message into a queue, with its exchange and key.
func (r *rig) put(ch *client.Channel, queue string, m deadletter.Message) {
	r.t.Helper()
	r.must(ch.ExchangeDeclare(m.Exchange, "fanout", true, false, false, false, nil))
	r.must(ch.QueueBind(queue, "", m.Exchange, false, nil))
	c, err := ch.PublishWithDeferredConfirm(m.Exchange, m.Key, false, false, amqpconv.Publishing(&m.Properties, m.Body))
	if r.must(err); !c.Wait() {
		r.t.Fatal("not confirmed")
	}
}

func (r *rig) consume(ch *client.Channel, queue string) client.Delivery {
	r.t.Helper()
	d, ok, err := ch.Get(queue, true)
	if err != nil || !ok {
		r.t.Fatalf("nothing in %s: %v", queue, err)
	}
	return d
}

func (r *rig) export(queue string) string {
	q := httptest.NewRequest("GET", "/api/queues/%2F/"+queue+"/dead-letters/export", nil)
	q.RemoteAddr = "127.0.0.1:1"
	q.SetBasicAuth("guest", "guest")
	w := httptest.NewRecorder()
	r.api.ServeHTTP(w, q)
	return w.Body.String()
}

// TestCases runs the list that package reliable runs, too.
func TestCases(t *testing.T) {
	for _, c := range deadlettertest.Cases() {
		t.Run(c.Name, func(t *testing.T) {
			r := newRig(t)
			ch := r.channel("guest")
			r.declare(c.Queue, "")
			r.put(ch, c.Queue, c.Message)
			shown := r.get("queues/%2F/" + c.Queue + "/messages")["messages"].([]any)[0].(object)
			if c.Redriven == nil {
				r.want("death, export and redrive", []any{shown["death"], r.export(c.Queue), r.job(c.Queue, `{"action":"redrive"}`)["matched"]}, "[<nil>  0]")
				return
			}
			w, d := c.Want, shown["death"].(object)
			r.want("death", []any{d["queue"], d["exchange"], d["routing_key"], d["reason"], d["error"], d["attempts"]},
				fmt.Sprint([]any{w.Queue, w.Exchange, w.Key, w.Reason, w.Error, w.Attempts}))
			line, err := w.MarshalJSON()
			r.must(err)
			r.want("export", r.export(c.Queue), string(line)+"\n")

			r.declare(w.Queue, "")
			undone := r.job(w.Queue, fmt.Sprintf(`{"action":"undo","job":%q}`, r.job(c.Queue, `{"action":"redrive"}`)["id"]))
			r.want("undone", undone["done"], "1")
			r.job(c.Queue, `{"action":"redrive"}`)
			m := r.consume(ch, w.Queue)
			got, want := amqpconv.Properties(&m), w.Properties
			got.Headers, want.Headers = got.Headers.Delete(deadletter.HeaderJob).Delete(deadletter.HeaderBefore), c.Redriven
			if m.Exchange != w.Exchange || m.RoutingKey != w.Key || string(m.Body) != string(w.Body) || !reflect.DeepEqual(got, want) {
				t.Errorf("its consumer sees %q %q %+v\nwant %q %q %+v", m.Exchange, m.RoutingKey, got, w.Exchange, w.Key, want)
			}
		})
	}
}

func TestPairs(t *testing.T) {
	r := newRig(t)
	ch := r.channel("guest")
	r.declare("dead", "")
	r.declare("orders", "")
	for _, p := range deadlettertest.Pairs() {
		r.put(ch, "dead", p.A)
		r.put(ch, "dead", p.B)
		copies := map[bool]int{true: 1}[p.Copies]
		const order = `{"action":"redrive","skip_duplicates":true`
		nowhere := r.job("dead", order+`,"target":{"queue":"none"}}`) // a copy goes only if its twin is stored
		dry, j := r.job("dead", order+`,"dry_run":true}`), r.job("dead", order+`}`)
		r.want(p.Name, []any{nowhere["skipped"], dry["duplicates"], j["duplicates"], j["done"], len(r.payloads("orders")), r.payloads("dead")},
			fmt.Sprint([]any{2, copies, copies, 2, 2 - copies, []string{}}))
		r.ask("guest", "DELETE", "queues/%2F/orders/contents", "", 204)
	}
}

// TestWrongTypes: nothing that was meant to protect messages is read as if it were not there.
func TestWrongTypes(t *testing.T) {
	r := newRig(t)
	r.declare("q", "")
	r.publish("q", "x")
	for _, member := range []string{
		`"dry_run":"true"`, `"dry_run":1`, `"dry_run":null`, `"dry_run":[true]`, `"dry_run":true,"dry_run":false`, `"dry-run":true`, `"Dry_Run":true`,
		`"filter":{"dead":"true"}`, `"filter":{"dead":null}`, `"filter":{"text":null}`, `"filter":{"type":7}`, `"filter":{"ids":"0-0"}`, `"filter":{"ids":null}`,
		`"filter":[]`, `"filter":"x"`, `"filter":{"text":"y"},"filter":{}`, `"filter":{"until":"0001-01-01T00:00:00Z"}`, `"rate":"5"`, `"rate":1.5`, `"job":7`,
		`"skip_duplicates":true`, `"edit":{"payload":"eA==","payload_encoding":"Base64"}`, `"edit":{"properties":{"mesage_id":"1"}}`, `"edit":{"properties":null}`,
	} {
		r.ask("guest", "POST", "queues/%2F/q/jobs", `{"action":"delete",`+member+`}`, 400)
	}
	r.ask("guest", "POST", "queues/%2F/q/jobs?dry_run=true", `{"action":"delete"}`, 400)
	r.ask("guest", "POST", "queues/%2F/q/jobs", `{"action":"resume","job":"1-1","dry_run":"true"}`, 400)
	r.ask("guest", "POST", "queues/%2F/q/jobs", `{"action":"move","target":{"queue":"`+strings.Repeat("q", 256)+`"}}`, 400)
	r.ask("guest", "GET", "queues/%2F/q/messages?dead=yes", "", 400)
	r.want("jobs and messages", []any{r.ask("guest", "GET", "jobs", "", 200), r.payloads("q")}, "[[] [x]]")
}

// TestTargetsThatDoNotStore: the originals stay as they were, although their queue allows no second delivery.
func TestTargetsThatDoNotStore(t *testing.T) {
	r := newRig(t)
	ch := r.channel("guest")
	r.declare("q", `"x-queue-type":"quorum","x-delivery-limit":0`)
	r.declare("full", `"x-max-length":1,"x-overflow":"reject-publish"`)
	r.declare("once", `"x-message-deduplication":true`)
	for i := range 5 {
		r.put(ch, "q", deadletter.Message{Exchange: "in", Key: "k", Body: fmt.Append(nil, i),
			Properties: amqp.Properties{Headers: amqp.Table{{Key: "x-deduplication-header", Value: "same"}}}})
	}
	for _, c := range []struct{ target, counts, says string }{
		{`{"queue":"none"}`, "[done 0 5]", "does not exist"},
		{`{"exchange":"amq.direct","routing_key":"k"}`, "[done 0 5]", "nothing is bound"},
		{`{"exchange":"none","routing_key":"k"}`, "[failed 0 0]", "no exchange"},
		{`{"queue":"full"}`, "[done 1 4]", "full"},
		{`{"queue":"once"}`, "[done 1 3]", "duplicates"},
	} {
		j := r.job("q", `{"action":"move","target":`+c.target+`}`)
		r.want(c.target, []any{j["state"], j["done"], j["skipped"]}, c.counts)
		if !strings.Contains(fmt.Sprint(j["problems"]), c.says) {
			t.Errorf("%s: the problems are %v", c.target, j["problems"])
		}
	}
	r.want("messages", []any{r.payloads("full"), r.payloads("once"), r.payloads("q")}, "[[0] [1] [2 3 4]]")
	moved, left := r.consume(ch, "full"), r.consume(ch, "q")
	r.want("moved and left", []any{moved.Exchange, moved.RoutingKey, moved.Headers, left.Redelivered}, "[in k map[x-deduplication-header:same] false]")
}

// TestMoveIsNoDuplicateOfItself: an exchange that leads back to the queue, and to another one, reaches both.
func TestMoveIsNoDuplicateOfItself(t *testing.T) {
	r := newRig(t)
	ch := r.channel("guest")
	r.declare("q", `"x-message-deduplication":true`)
	r.declare("other", "")
	r.put(ch, "q", deadletter.Message{Exchange: "both", Body: []byte("x"), Properties: amqp.Properties{Headers: amqp.Table{{Key: "x-deduplication-header", Value: "1"}}}})
	r.must(ch.QueueBind("other", "", "both", false, nil))
	r.job("q", `{"action":"move","target":{"exchange":"both","routing_key":""}}`)
	r.want("messages", []any{r.payloads("q"), r.payloads("other")}, "[[x] [x]]")
}

// TestBlockedTarget: a job waits as long as an alarm lasts, and can be stopped meanwhile.
func TestBlockedTarget(t *testing.T) {
	b := brokertest.NewDurable(t)
	r := &rig{t: t, b: b, api: b.ManagementHandler()}
	r.declare("q", `"x-queue-type":"quorum","x-delivery-limit":0`)
	r.declare("to", "")
	r.publish("q", "x")
	b.FillDisk()
	start := func() string {
		id := r.ask("guest", "POST", "queues/%2F/q/jobs", `{"action":"move","target":{"queue":"to"}}`, 201).(object)["id"].(string)
		for deadline := time.Now().Add(time.Minute); r.get("queues/%2F/q/messages")["messages"].([]any)[0].(object)["state"] == "ready"; {
			if time.Now().After(deadline) {
				t.Fatalf("the job takes nothing: %v", r.get("jobs/"+id))
			}
		}
		return id
	}
	id := start()
	r.ask("guest", "DELETE", "jobs/"+id, "", 204)
	j := r.end(id)
	r.want("stopped", []any{j["state"], j["done"], j["skipped"], j["problems"], r.payloads("q"), r.payloads("to")}, "[cancelled 0 0 [] [x] []]")
	id = start()
	b.FreeDisk()
	j = r.end(id)
	r.want("after the alarm", []any{j["state"], j["done"], r.payloads("q"), r.payloads("to")}, "[done 1 [] [x]]")
}

// TestWhatRightsKeep: a copy shows only what its user could have published, and a dry run says so first.
func TestWhatRightsKeep(t *testing.T) {
	r := newRig(t, broker.Config{Users: []broker.User{{Name: "guest", Password: "guest"}, {Name: "app", Password: "app"},
		{Name: "clerk", Password: "clerk", Tags: []string{"management"}}}})
	r.ask("guest", "PUT", "permissions/%2F/clerk", `{"configure":"","write":"^amq.default$","read":".*"}`, 204)
	ch := r.channel("app")
	r.declare("q", "")
	r.declare("to", "")
	r.put(ch, "q", deadletter.Message{Exchange: "in", Key: "k", Properties: amqp.Properties{UserID: "app", Headers: amqp.Table{{Key: "CC", Value: amqp.Array{"q"}}}}})
	for _, c := range []struct{ user, more, notes, sees string }{
		{"guest", "", "0", "[in k app map[CC:[q]]]"},
		{"clerk", "", "3", "[ to  map[]]"},
		{"guest", `,"edit":{"properties":{"user_id":"clerk"}}`, "1", "[in k  map[]]"},
	} {
		for _, dry := range []string{"true", "false"} {
			j := r.end(r.ask(c.user, "POST", "queues/%2F/q/jobs", `{"action":"copy","target":{"queue":"to"},"dry_run":`+dry+c.more+`}`, 201).(object)["id"].(string))
			notes, _ := j["notes"].([]any)
			r.want(fmt.Sprint(c.user, j), len(notes), c.notes)
		}
		d := r.consume(ch, "to")
		delete(d.Headers, "warren-edited")
		r.want(c.user, []any{d.Exchange, d.RoutingKey, d.UserId, d.Headers}, c.sees)
	}
	r.want("messages", []int{len(r.payloads("q")), len(r.payloads("to"))}, "[1 0]")
}

// TestOneGroup: deleting the dead letters that have no error leaves those that have one.
func TestOneGroup(t *testing.T) {
	r := newRig(t)
	ch := r.channel("guest")
	r.declare("orders.dlq", "")
	for _, err := range []string{"", "timeout"} {
		r.put(ch, "orders.dlq", deadletter.Message{Exchange: "dlx", Body: []byte(err), Properties: amqp.Properties{Headers: amqp.Table{{Key: "wrn-error", Value: err}}}})
	}
	r.job("orders.dlq", `{"action":"delete","filter":{"origin":"orders","exact":true}}`)
	r.want("left", r.payloads("orders.dlq"), "[timeout]")
}
