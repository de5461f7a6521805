package reliable_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/brokertest"
	"github.com/warrenmq/warren/internal/client/mover"
	"github.com/warrenmq/warren/internal/testkit/toolkittest"
	"github.com/warrenmq/warren/reliable"
)

func noError(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// confirming returns a channel with confirms, on which messages keep what the client library would lose.
func confirming(t testing.TB, b *brokertest.Broker) *amqp.Channel {
	t.Helper()
	conn, err := mover.Dial("amqp://guest:guest@embedded/", amqp.Config{Dial: b.Dial})
	noError(t, err)
	t.Cleanup(func() { conn.Close() })
	ch, err := conn.Channel()
	noError(t, err)
	noError(t, ch.Confirm(false))
	return ch
}

func declare(t testing.TB, ch *amqp.Channel, queue string, arguments amqp.Table) {
	t.Helper()
	_, err := ch.QueueDeclare(queue, true, false, false, false, arguments)
	noError(t, err)
}

func send(t testing.TB, ch *amqp.Channel, exchange, key string, m amqp.Publishing) {
	t.Helper()
	confirm, err := ch.PublishWithDeferredConfirm(exchange, key, false, false, m)
	if err != nil || !confirm.Wait() {
		t.Fatalf("not published to %q with %q: %v", exchange, key, err)
	}
}

// manage changes something through the management API.
func manage(t testing.TB, b *brokertest.Broker, method, path, body string) {
	t.Helper()
	r, w := httptest.NewRequest(method, "/api/"+path, strings.NewReader(body)), httptest.NewRecorder()
	r.RemoteAddr = "127.0.0.1:1"
	r.SetBasicAuth("guest", "guest")
	if b.ManagementHandler().ServeHTTP(w, r); w.Code/100 != 2 {
		t.Fatalf("%s %s: %d %s", method, path, w.Code, w.Body)
	}
}

// openAs opens a client for a new user without tags, who may write to what the pattern matches.
func openAs(t testing.TB, b *brokertest.Broker, write string) *reliable.Client {
	t.Helper()
	manage(t, b, http.MethodPut, "users/worker", `{"password":"secret","tags":""}`)
	manage(t, b, http.MethodPut, "permissions/%2F/worker", fmt.Sprintf(`{"configure":".*","read":".*","write":%q}`, write))
	c, err := reliable.Open(within(t, patience), reliable.Transport{URLs: []string{"amqp://worker:secret@" + b.Addr() + "/"}}, reliable.Config{})
	noError(t, err)
	t.Cleanup(func() { c.Close(context.Background()) })
	return c
}

func redrive(t testing.TB, d *reliable.DeadLetters, o reliable.RedriveOptions) reliable.Report {
	t.Helper()
	r, err := d.Redrive(within(t, patience), reliable.Filter{}, o)
	noError(t, err)
	return r
}

// putDeadLetters puts n dead letters into work.dlq, which would drop a message at its first failed delivery. They
// come from the exchange "events", have no ids, and differ only in a header.
func putDeadLetters(t *testing.T, ch *amqp.Channel, n int) {
	t.Helper()
	declare(t, ch, "work.dlq", amqp.Table{"x-queue-type": "quorum", "x-delivery-limit": int32(0)})
	for i := range n {
		send(t, ch, "", "work.dlq", amqp.Publishing{Headers: amqp.Table{"x-deduplication-header": strconv.Itoa(i), "wrn-exchange": "events", "wrn-key": "k"}})
	}
}

// numbers takes the messages of putDeadLetters from a queue.
func numbers(t *testing.T, ch *amqp.Channel, queue string) (list []int) {
	t.Helper()
	for _, m := range drain(t, ch, queue) {
		n, _ := strconv.Atoi(m.Headers["x-deduplication-header"].(string))
		list = append(list, n)
	}
	return list
}

func TestARedriveRemovesOnlyWhatIsStored(t *testing.T) {
	all := []int{0, 1, 2, 3, 4}
	for name, c := range map[string]struct {
		work    amqp.Table // the arguments of the work queue; nil if there is none
		events  string     // the type of the exchange; "" if there is none
		options reliable.RedriveOptions
		stored  int
		failure error
	}{
		"room for all":           {amqp.Table{}, "", reliable.RedriveOptions{}, 5, nil},
		"room for two":           {amqp.Table{"x-max-length": int32(2), "x-overflow": "reject-publish"}, "", reliable.RedriveOptions{}, 2, reliable.ErrNacked},
		"room for none":          {amqp.Table{"x-max-length": int32(0)}, "", reliable.RedriveOptions{}, 0, reliable.ErrNacked},
		"no queue":               {nil, "", reliable.RedriveOptions{}, 0, reliable.ErrUnroutable},
		"no exchange":            {amqp.Table{}, "", reliable.RedriveOptions{ToOrigin: true}, 0, reliable.ErrUnroutable},
		"no binding":             {amqp.Table{}, "direct", reliable.RedriveOptions{ToOrigin: true}, 0, reliable.ErrUnroutable},
		"an exchange knows them": {amqp.Table{}, "x-message-deduplication", reliable.RedriveOptions{ToOrigin: true}, 5, nil},
	} {
		t.Run(name, func(t *testing.T) {
			b := brokertest.New(t)
			ch := confirming(t, b)
			putDeadLetters(t, ch, len(all))
			if c.work != nil {
				declare(t, ch, "work", c.work)
			}
			if c.events != "" {
				noError(t, ch.ExchangeDeclare("events", c.events, true, false, false, false, amqp.Table{"x-cache-size": int32(100)}))
				noError(t, ch.QueueBind("work", "other", "events", false, nil))
				for _, n := range all {
					send(t, ch, "events", "k", amqp.Publishing{Headers: amqp.Table{"x-deduplication-header": strconv.Itoa(n)}})
				}
				drain(t, ch, "work")
			}
			r := redrive(t, open(t, b).DeadLettersIn("work.dlq"), c.options)
			if r.Done != c.stored || r.Failed != len(all)-c.stored || r.Failed > 0 && !errors.Is(r.Errors[0], c.failure) {
				t.Errorf("%+v", r)
			}
			if left := numbers(t, ch, "work.dlq"); !slices.Equal(left, all[c.stored:]) {
				t.Errorf("%v are left", left)
			}
			if c.work != nil {
				if back := numbers(t, ch, "work"); !slices.Equal(back, all[:c.stored]) {
					t.Errorf("%v came back", back)
				}
			}
		})
	}
}

func TestARedriveToAQueueThatIsDeletedMeanwhile(t *testing.T) {
	b := brokertest.New(t)
	ch := confirming(t, b)
	putDeadLetters(t, ch, 130)
	declare(t, ch, "work", nil)
	deleted := 0
	r := redrive(t, open(t, b).DeadLettersIn("work.dlq"), reliable.RedriveOptions{Edit: func(d *reliable.DeadLetter) {
		if d.Headers["x-deduplication-header"] == "115" {
			deleted, _ = ch.QueueDelete("work", false, false, false)
		}
	}})
	if left := numbers(t, ch, "work.dlq"); deleted == 0 || r.Done != deleted || len(left) != 130-deleted || left[0] != deleted {
		t.Errorf("%+v; the queue had %d, and %v are left", r, deleted, left)
	}
}

func TestARedriveThatGivesUpOnABlockedBrokerHasSentNothing(t *testing.T) {
	b := brokertest.NewDurable(t)
	ch, c := confirming(t, b), open(t, b)
	putDeadLetters(t, ch, 5)
	declare(t, ch, "work", nil)
	p := toolkittest.Publisher[order](t, c, reliable.ToQueue(orders))
	b.FillDisk()
	go func() { _ = p.Publish(t.Context(), order{}) }() // the broker only tells those who publish
	until(t, "the client is blocked", func() bool { return c.Health().Publish.Blocked })
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	dead := c.DeadLettersIn("work.dlq")
	r, _ := dead.OnWarning(func(string) { cancel() }).Redrive(ctx, reliable.Filter{}, reliable.RedriveOptions{})
	if r.Done != 0 || r.Failed != 5 || !errors.Is(r.Errors[0], reliable.ErrBlocked) {
		t.Errorf("%+v", r)
	}
	r = redrive(t, dead.OnWarning(func(string) { b.FreeDisk() }), reliable.RedriveOptions{})
	if back := numbers(t, ch, "work"); r.Done != 5 || !slices.Equal(back, []int{0, 1, 2, 3, 4}) {
		t.Errorf("after the alarm: %+v, %v", r, back)
	}
}

func TestAnInterruptedRedriveWaitsForItsConfirms(t *testing.T) {
	for _, confirmed := range []bool{true, false} {
		b := brokertest.New(t)
		ch := confirming(t, b)
		putDeadLetters(t, ch, 130)
		declare(t, ch, "work", nil)
		o := reliable.RedriveOptions{Edit: func(d *reliable.DeadLetter) {
			if d.Headers["x-deduplication-header"] == "115" {
				b.HoldConfirms()
			}
		}}
		if confirmed {
			o.Grace = patience
		}
		ctx, cancel := context.WithCancel(t.Context())
		dead, done := open(t, b).DeadLettersIn("work.dlq"), make(chan reliable.Report)
		go func() {
			r, _ := dead.Redrive(ctx, reliable.Filter{}, o)
			done <- r
		}()
		until(t, "all are sent", func() bool { return count(t, ch, "work") == 130 })
		cancel()
		want := 100
		if confirmed {
			want = 130
			b.ReleaseConfirms()
		}
		r := <-done
		until(t, "the unconfirmed ones are back", func() bool { return count(t, ch, "work.dlq") == 130-want })
		if r.Done != want {
			t.Errorf("confirmed %v: %+v", confirmed, r)
		}
	}
}

func TestARedriveByAUserWhoMayNotPublishToTheOrigin(t *testing.T) {
	b := brokertest.New(t)
	ch := confirming(t, b)
	putDeadLetters(t, ch, 3)
	declare(t, ch, "work", nil)
	var warnings []string
	r := redrive(t, openAs(t, b, `^amq\.default$`).DeadLettersIn("work.dlq").OnWarning(func(text string) {
		warnings = append(warnings, fmt.Sprint(count(t, ch, "work"), " sent: ", text))
	}), reliable.RedriveOptions{})
	if r.Done != 3 || len(warnings) != 1 || !strings.HasPrefix(warnings[0], "0 sent: where this user may not publish to the original exchange") {
		t.Errorf("%+v, warnings %q", r, warnings)
	}
	if back := drain(t, ch, "work"); len(back) != 3 || back[0].RoutingKey != "work" || back[0].Headers["wrn-exchange"] != "events" {
		t.Errorf("%+v", back)
	}
}

func TestLookingDoesNotDeleteAnAutoDeleteQueue(t *testing.T) {
	b := brokertest.New(t)
	ch := confirming(t, b)
	_, err := ch.QueueDeclare("dead", true, true, false, false, nil)
	noError(t, err)
	for _, id := range []string{"a", "b", "c"} {
		send(t, ch, "", "dead", amqp.Publishing{MessageId: id})
	}
	dead := open(t, b).DeadLettersIn("dead")
	if r, err := dead.Purge(within(t, patience), reliable.Filter{IDs: []string{"b"}}, reliable.PurgeOptions{}); err != nil || r.Done != 1 {
		t.Fatalf("%+v %v", r, err)
	}
	if list, err := toolkittest.Scan(dead, reliable.Filter{}); err != nil || len(list) != 2 || list[0].ID != "a" || count(t, ch, "dead") != 2 {
		t.Errorf("%+v %v", list, err)
	}
}

func TestAPurgeLeavesWhatArrivesMeanwhile(t *testing.T) {
	b := brokertest.New(t)
	ch := confirming(t, b)
	putDeadLetters(t, ch, 3)
	arrive := reliable.Filter{Match: func(*reliable.DeadLetter) bool { send(t, ch, "", "work.dlq", amqp.Publishing{}); return true }}
	r, err := open(t, b).DeadLettersIn("work.dlq").Purge(within(t, patience), arrive, reliable.PurgeOptions{})
	if err != nil || r.Done != 3 || count(t, ch, "work.dlq") != 3 {
		t.Errorf("%+v %v", r, err)
	}
}

// A message is retried, dies, is exported, imported and redriven.
func TestAMessageIsTheSameOnItsWholeWay(t *testing.T) {
	const emptyProperties = 0xffff &^ (1<<13 | 1<<8 | 1<<6 | 1<<4 | 3) // all but headers, expiration, timestamp and user id
	for name, m := range map[string]amqp.Publishing{
		"nothing": {},
		"everything": {Headers: allHeaders, ContentType: "t", ContentEncoding: "e", DeliveryMode: amqp.Transient, Priority: 200, CorrelationId: "c",
			ReplyTo: "r", MessageId: "m", Timestamp: time.Unix(0, 0), Type: "y", UserId: "guest", AppId: "a", Body: []byte{0xff}},
		"CC": {Headers: amqp.Table{"CC": []any{"bystander"}}},
		"zero values": func() (m amqp.Publishing) {
			mover.Exact{Flags: emptyProperties, ClusterID: "cluster"}.Put(&m)
			return m
		}(),
	} {
		t.Run(name, func(t *testing.T) {
			b := brokertest.New(t)
			ch, c := confirming(t, b), open(t, b)
			q := reliable.Queue{Name: "work", Type: reliable.Classic, Bind: []reliable.Bind{{Exchange: reliable.Exchange{Name: "events", Kind: "fanout"}}}}
			consumer := toolkittest.Consume(t, c, q, func(_ context.Context, m *reliable.Message[[]byte]) error {
				if _, shown := m.Headers[mover.ExactHeader]; shown {
					t.Errorf("the handler sees %v", m.Headers)
				}
				return errors.New("no")
			}, reliable.Retry(reliable.RetryPolicy{MaxAttempts: 2, Backoff: reliable.Schedule(0)}))
			declare(t, ch, "bystander", nil)
			noError(t, ch.QueueBind("bystander", "", "events", false, nil))
			send(t, ch, "events", "k", m)
			until(t, "it is dead", func() bool { return count(t, ch, "work.dlq") == 1 })
			noError(t, consumer.Stop(within(t, patience)))
			var file bytes.Buffer
			_, err := c.DeadLetters(q).Export(within(t, patience), reliable.Filter{}, &file)
			noError(t, err)
			drain(t, ch, "work.dlq")
			_, err = c.DeadLetters(q).Import(within(t, patience), &file)
			noError(t, err)
			redrive(t, c.DeadLetters(q), reliable.RedriveOptions{})
			was, is := drain(t, ch, "bystander"), drain(t, ch, "work")
			if len(was) != 1 || len(is) != 1 || asPublished(is[0]) != asPublished(was[0]) {
				t.Errorf("was %+v\n is %+v", was, is)
			}
		})
	}
}

// asPublished describes a message without what the toolkit and its queue have added.
func asPublished(d amqp.Delivery) string {
	m := mover.Message(&d)
	for name := range m.Headers {
		if strings.HasPrefix(name, "wrn-") {
			delete(m.Headers, name)
		}
	}
	if len(m.Headers) == 0 {
		m.Headers = nil
	}
	return fmt.Sprintf("%q %q %#v", d.Exchange, d.RoutingKey, m)
}

func TestReadDeadLetters(t *testing.T) {
	const line = `{"id":"1","body":"Grüße"}`
	for name, c := range map[string]struct{ file, want string }{
		"empty":                  {"", ""},
		"as written":             {line + "\n" + line + "\n", "Grüße Grüße "},
		"from Windows":           {"\ufeff" + line + "\r\n\r\n" + line, "Grüße Grüße "},
		"indented":               {"{\n  \"body\": \"a\"\n}\n", "a "},
		"escapes":                {`{"body":"\ud83d\uDE00 \\ud800 \ufffd"}`, "😀 \\ud800 \ufffd "},
		"Latin-1":                {line + "\n{\"body\":\"Gr\xfc\xdfe\"}", "Grüße reliable: dead letter 2 of the import: it is not UTF-8"},
		"UTF-16":                 {"\xff\xfe{\x00}\x00", "reliable: dead letter 1 of the import: the file seems to be in UTF-16"},
		"half a character":       {`{"body":"Gr\udcfce"}`, `reliable: dead letter 1 of the import: \udcfc is only half of a character`},
		"null":                   {"null", "reliable: dead letter 1 of the import: it is not a JSON object"},
		"a list":                 {"[" + line + "]", "reliable: dead letter 1 of the import: it is not a JSON object"},
		"cut off":                {line + line[:9], "Grüße reliable: dead letter 2 of the import: unexpected EOF"},
		"a property is too long": {`{"body":"","reply_to":"` + strings.Repeat("r", 256) + `"}`, "reliable: dead letter 1 of the import: reliable: the reply-to has 256 bytes"},
		"no such property":       {`{"empty":["colour"]}`, `reliable: dead letter 1 of the import: empty: "colour" is not a property`},
	} {
		got, failed := "", false
		for d, err := range reliable.ReadDeadLetters(strings.NewReader(c.file)) {
			if failed = err != nil; failed {
				got += err.Error()
			} else {
				got += string(d.Body) + " "
			}
		}
		if failed != strings.Contains(c.want, "import") || got != c.want && (!failed || !strings.HasPrefix(got, c.want)) {
			t.Errorf("%s: %q", name, got)
		}
	}
}

// Dead letters that one consumer of the walk has got are removed while the next one is at work.
func TestARedriveOfEverySecondOfManyDeadLetters(t *testing.T) {
	b := brokertest.New(t)
	ch := confirming(t, b)
	putDeadLetters(t, ch, 2400)
	declare(t, ch, "work", nil)
	n := 0
	second := reliable.Filter{Match: func(*reliable.DeadLetter) bool { n++; return n%2 == 0 }}
	r, err := open(t, b).DeadLettersIn("work.dlq").Redrive(within(t, patience), second, reliable.RedriveOptions{})
	if err != nil || r.Done != 1200 || count(t, ch, "work") != 1200 || count(t, ch, "work.dlq") != 1200 {
		t.Errorf("%+v %v", r, err)
	}
}
