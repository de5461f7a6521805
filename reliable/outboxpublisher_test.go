package reliable_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
	"go.etcd.io/bbolt"

	"github.com/warrenmq/warren/brokertest"
	"github.com/warrenmq/warren/internal/testkit/toolkittest"
	"github.com/warrenmq/warren/reliable"
	"github.com/warrenmq/warren/reliable/outbox"
	"github.com/warrenmq/warren/reliable/outbox/boltoutbox"
)

// openOutbox opens an outbox in a file of its own. It is not synced, because no power is lost here.
func openOutbox(t testing.TB) (*bbolt.DB, *boltoutbox.Outbox) {
	t.Helper()
	db, err := bbolt.Open(filepath.Join(t.TempDir(), "shop.db"), 0o600, &bbolt.Options{NoSync: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Close() })
	box, err := boltoutbox.New(db, boltoutbox.Options{})
	if err != nil {
		t.Fatal(err)
	}
	return db, box
}

// TestOutboxReachesTheBroker commits messages while the connection is cut again and
// again: all of them arrive, in the order of their keys, apart from repetitions.
func TestOutboxReachesTheBroker(t *testing.T) {
	b := brokertest.New(t)
	c := open(t, b)
	db, box := openOutbox(t)
	ch := plain(t, b)
	if _, err := ch.QueueDeclare("events", true, false, false, false, nil); err != nil {
		t.Fatal(err)
	}
	p, err := reliable.NewOutboxPublisher(c)
	if err != nil {
		t.Fatal(err)
	}
	var failures toolkittest.Log[error]
	relay, err := outbox.NewRelay(box, p, outbox.RelayOptions{Poll: time.Millisecond, MinBackoff: time.Millisecond, MaxBackoff: 20 * time.Millisecond,
		Logger: slog.New(slog.DiscardHandler), Observe: func(b outbox.Batch) {
			if b.Failure != nil {
				failures.Add(b.Failure)
			}
		}})
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- relay.Run(ctx) }()
	defer func() {
		stop()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	}()

	const keys, each = 4, 25
	for n := range each {
		var messages []outbox.Message
		for k := range keys {
			messages = append(messages, outbox.Message{ID: fmt.Sprintf("%d.%d", k, n), Key: fmt.Sprint(k), RoutingKey: "events", Body: []byte("b"),
				Properties: outbox.Properties{ContentType: "text/plain", Type: "event", Priority: 3},
				Headers:    map[string]any{"n": int32(n), "nested": map[string]any{"list": []any{true, map[string]any{"x": "y"}}}}})
		}
		if err := db.Update(func(tx *bbolt.Tx) error { return box.Add(tx, messages...) }); err != nil {
			t.Fatal(err)
		}
		if n%8 == 4 {
			b.CutConnections()
		}
	}
	// One that nobody can have stays, and says why.
	if err := db.Update(func(tx *bbolt.Tx) error {
		return box.Add(tx, outbox.Message{ID: "lost", RoutingKey: "nowhere"})
	}); err != nil {
		t.Fatal(err)
	}
	until(t, "only what cannot be routed is left", func() bool {
		n, err := box.Backlog()
		return err == nil && n == 1
	})
	until(t, "the failure is told", func() bool {
		return slices.ContainsFunc(failures.All(), func(err error) bool { return errors.Is(err, reliable.ErrUnroutable) })
	})

	order := map[string][]int{}
	for _, d := range drain(t, plain(t, b), "events") {
		key, _, _ := strings.Cut(d.MessageId, ".")
		n, _ := d.Headers["n"].(int32)
		order[key] = append(order[key], int(n))
		nested, _ := d.Headers["nested"].(amqp.Table)
		if list, _ := nested["list"].([]any); d.DeliveryMode != amqp.Persistent || d.ContentType != "text/plain" || d.Type != "event" || d.Priority != 3 ||
			len(list) != 2 || list[0] != true {
			t.Fatalf("%+v", d)
		}
	}
	for k := range keys {
		if got := slices.Compact(order[fmt.Sprint(k)]); len(got) != each || !slices.IsSorted(got) {
			t.Errorf("key %d arrived as %v", k, order[fmt.Sprint(k)])
		}
	}
}

// TestOutboxTakesWhatCanBePublished: a message that the publisher refuses would stay in the outbox and hold back those with
// its key. So whatever Encode takes can be published, up to the last byte.
func TestOutboxTakesWhatCanBePublished(t *testing.T) {
	b := brokertest.New(t)
	c := open(t, b)
	if _, err := plain(t, b).QueueDeclare("q", true, false, false, false, nil); err != nil {
		t.Fatal(err)
	}
	p, err := reliable.NewOutboxPublisher(c)
	if err != nil {
		t.Fatal(err)
	}
	empty := make([]any, 0, outbox.MaxHeadersBytes)
	for range cap(empty) {
		empty = append(empty, "")
	}
	with := func(headers map[string]any, p outbox.Properties) outbox.Message {
		return outbox.Message{ID: "m", RoutingKey: "q", Headers: headers, Properties: p}
	}
	for what, m := range map[string]struct{ fits, not outbox.Message }{
		"text": {with(map[string]any{"a": strings.Repeat("x", outbox.MaxHeadersBytes-11)}, outbox.Properties{}),
			with(map[string]any{"a": strings.Repeat("x", outbox.MaxHeadersBytes-10)}, outbox.Properties{})},
		"list": {with(map[string]any{"a": empty[:(outbox.MaxHeadersBytes-11)/5]}, outbox.Properties{}),
			with(map[string]any{"a": empty[:(outbox.MaxHeadersBytes-11)/5+1]}, outbox.Properties{})},
		"name": {with(map[string]any{"t": map[string]any{strings.Repeat("n", 255): nil}}, outbox.Properties{}),
			with(map[string]any{"t": map[string]any{strings.Repeat("n", 256): nil}}, outbox.Properties{})},
		"our names":  {with(map[string]any{"wrn": 1}, outbox.Properties{}), with(map[string]any{"wrn-attempt": 1}, outbox.Properties{})},
		"priority":   {with(nil, outbox.Properties{Priority: 9}), with(nil, outbox.Properties{Priority: 10})},
		"expiration": {with(nil, outbox.Properties{Expiration: "60000"}), with(nil, outbox.Properties{Expiration: "1m"})},
	} {
		if _, err := outbox.Encode(m.fits); err != nil {
			t.Errorf("%s: %v", what, err)
		}
		if wait, err := p.Publish(t.Context(), m.fits); err != nil {
			t.Errorf("%s: %v", what, err)
		} else if err := wait(t.Context()); err != nil {
			t.Errorf("%s: %v", what, err)
		}
		if _, err := outbox.Encode(m.not); !errors.Is(err, outbox.ErrInvalid) {
			t.Errorf("%s: what cannot be published was taken: %v", what, err)
		}
	}
}

// TestOutboxOfTypedMessages: a program writes values to its outbox before there is any queue. The relay declares what
// they need, is woken by the commit, and a consumer gets the values.
func TestOutboxOfTypedMessages(t *testing.T) {
	type placed struct{ ID int }
	b := brokertest.New(t)
	c := open(t, b)
	db, box := openOutbox(t)
	queue := reliable.ToQueue(reliable.Queue{Name: "orders"})
	events := reliable.ToExchange(reliable.Exchange{Name: "events", Kind: "topic"}, "")
	toQueue, err := reliable.NewOutboxRoute[placed](queue, nil)
	if err != nil {
		t.Fatal(err)
	}
	toEvents, err := reliable.NewOutboxRoute[placed](events, nil, reliable.KeyFunc(func(p placed) string { return fmt.Sprint("placed.", p.ID) }))
	if err != nil {
		t.Fatal(err)
	}
	p, err := reliable.NewOutboxPublisher(c, queue, events)
	if err != nil {
		t.Fatal(err)
	}
	// Only a wake helps within the test's time, not a poll.
	relay, err := outbox.NewRelay(box, p, outbox.RelayOptions{Poll: time.Hour, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- relay.Run(ctx) }()
	defer func() {
		stop()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	}()
	add := func(make ...func() (outbox.Message, error)) {
		t.Helper()
		if err := db.Update(func(tx *bbolt.Tx) error {
			for _, f := range make {
				m, err := f()
				if err == nil {
					err = box.Add(tx, m)
				}
				if err != nil {
					return err
				}
			}
			return nil
		}); err != nil {
			t.Fatal(err)
		}
	}
	add(func() (outbox.Message, error) { return toQueue.Message(placed{7}, reliable.ID("seven")) })
	until(t, "the first message is published", func() bool { return relay.Confirmed() == 1 })

	// The relay has declared both routes by now.
	got := make(chan string, 2)
	all := reliable.Queue{Name: "all", Bind: []reliable.Bind{{Exchange: reliable.Exchange{Name: "events"}, Key: "#"}}}
	for _, q := range []reliable.Queue{{Name: "orders"}, all} {
		if _, err := reliable.Consume(within(t, patience), c, q, func(_ context.Context, m *reliable.Message[placed]) error {
			got <- fmt.Sprint(q.Name, " ", m.ID, " ", m.Body.ID, " ", m.Delivery.Type, " ", m.ContentType)
			return nil
		}); err != nil {
			t.Fatal(err)
		}
	}
	if s := <-got; s != "orders seven 7 placed application/json" {
		t.Error(s)
	}
	add(func() (outbox.Message, error) { return toEvents.Message(placed{8}, reliable.ID("eight")) })
	if s := <-got; s != "all eight 8 placed application/json" {
		t.Error(s)
	}
}

func TestOutboxRoute(t *testing.T) {
	route := reliable.ToQueue(reliable.Queue{Name: "orders"})
	r, err := reliable.NewOutboxRoute[string](route, nil, reliable.MessageType("note"))
	if err != nil {
		t.Fatal(err)
	}
	at := time.Date(2030, 1, 2, 3, 4, 5, 0, time.UTC) // further than the delay network reaches
	m, err := r.Message("x", reliable.At(at), reliable.Header("tenant", "a"), reliable.Priority(3), reliable.CorrelationID("c"))
	want := outbox.Message{ID: m.ID, RoutingKey: "orders", Body: []byte("x"), DeliverAt: at, Headers: map[string]any{"tenant": "a"},
		Properties: outbox.Properties{ContentType: "text/plain; charset=utf-8", Type: "note", Priority: 3, CorrelationID: "c"}}
	if err != nil || len(m.ID) != 36 || !reflect.DeepEqual(m, want) {
		t.Errorf("%+v, %v, want %+v", m, err, want)
	}
	if again, err := r.Message("x"); err != nil || again.ID == m.ID || !again.DeliverAt.IsZero() {
		t.Errorf("%+v, %v", again, err)
	}
	before := time.Now()
	if m, err := r.Message("x", reliable.After(time.Hour)); err != nil || m.DeliverAt.Before(before.Add(time.Hour)) {
		t.Errorf("%+v, %v", m, err)
	}
	for name, refused := range map[string]func() error{
		"a key on a queue": func() error { _, err := r.Message("x", reliable.Key("k")); return err },
		"a header of ours": func() error { _, err := r.Message("x", reliable.Header("wrn-x", 1)); return err },
		"a long id":        func() error { _, err := r.Message("x", reliable.ID(strings.Repeat("x", 256))); return err },
		"a window":         func() error { _, err := reliable.NewOutboxRoute[int](route, nil, reliable.Window(3)); return err },
		"another type": func() error {
			_, err := reliable.NewOutboxRoute[int](route, nil, reliable.KeyFunc(func(string) string { return "" }))
			return err
		},
		"no queue": func() error {
			_, err := reliable.NewOutboxRoute[int](reliable.ToQueue(reliable.Queue{}), nil)
			return err
		},
		"what JSON has not": func() error {
			r, _ := reliable.NewOutboxRoute[chan int](route, nil)
			_, err := r.Message(nil)
			return err
		},
	} {
		if err := refused(); err == nil {
			t.Errorf("%s was accepted", name)
		}
	}
}
