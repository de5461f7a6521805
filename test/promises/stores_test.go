package promises

// run.sh also compiles this file with the first release, so it uses nothing else of this package.

import (
	"context"
	"reflect"
	"testing"
	"time"

	"go.etcd.io/bbolt"

	"github.com/warrenmq/warren/reliable/dedup"
	"github.com/warrenmq/warren/reliable/dedup/boltstore"
	"github.com/warrenmq/warren/reliable/outbox"
	"github.com/warrenmq/warren/reliable/outbox/boltoutbox"
)

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](v T, err error) T {
	check(err)
	return v
}

// step is what happens to a store: the first release writes it, and today's code reads it.
type step string

const (
	write step = "write"
	read  step = "read"
)

// storeClock stands still, so that no record of a fixture expires.
type storeClock struct{ now time.Time }

func newStoreClock() *storeClock { return &storeClock{time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)} }

func (c *storeClock) Now() time.Time { return c.now }

func useBolt(t *testing.T, path string, s step) {
	db := must(bbolt.Open(path, 0o600, nil))
	defer db.Close()
	clock := newStoreClock()
	useRecords(t, must(boltstore.New(db, boltstore.Options{Now: clock.Now})), s)
	box := must(boltoutbox.New(db, boltoutbox.Options{Now: clock.Now}))
	useOutbox(t, box, clock, s, func(m []outbox.Message) error {
		return db.Update(func(tx *bbolt.Tx) error { return box.Add(tx, m...) })
	})
}

// useRecords leaves a record in each state, or checks that they are there.
func useRecords(t *testing.T, store dedup.Store, s step) {
	ctx, attempt := t.Context(), dedup.Attempt{Generation: 1, Number: 2}
	for id, want := range map[string]dedup.Status{"done": dedup.Done, "held": dedup.InProgress, "retried": dedup.Superseded} {
		claim := must(store.Begin(ctx, dedup.Key{Consumer: "billing", ID: id}, attempt, dedup.Lifetimes{Lease: time.Hour, Keep: 24 * time.Hour}))
		switch {
		case s == read && claim.Status != want:
			t.Errorf("the record %q is %v, want %v", id, claim.Status, want)
		case s == write && want == dedup.Done:
			check(store.Complete(ctx, claim))
		case s == write && want == dedup.Superseded:
			check(store.Release(ctx, claim, attempt.Next()))
		}
	}
}

// useOutbox adds two messages, or checks that the first is due and the second only later.
func useOutbox(t *testing.T, box outbox.Source, clock *storeClock, s step, add func([]outbox.Message) error) {
	messages := []outbox.Message{
		{ID: "now", Key: "customer", Exchange: "events", RoutingKey: "orders", Body: []byte{0, 255},
			Headers: map[string]any{"text": "zwölf", "number": int64(1) << 60, "flag": true, "share": 0.5, "bytes": []byte{0, 255}},
			Properties: outbox.Properties{ContentType: "image/png", ContentEncoding: "gzip", CorrelationID: "c", ReplyTo: "r",
				Expiration: "60000", Type: "order", AppID: "shop", Priority: 3}},
		{ID: "later", RoutingKey: "orders", Body: []byte("later"), Headers: map[string]any{"a": "b"}, DeliverAt: clock.now.Add(time.Hour)},
	}
	if s == write {
		check(add(messages))
		return
	}
	for _, want := range messages {
		var got []outbox.Message
		must(box.Deliver(t.Context(), 10, func(_ context.Context, rows []outbox.Row) (outcomes []outbox.Outcome) {
			for _, row := range rows {
				row.DeliverAt = row.DeliverAt.UTC()
				got, outcomes = append(got, row.Message), append(outcomes, outbox.Outcome{Confirmed: true})
			}
			return outcomes
		}))
		if !reflect.DeepEqual(got, []outbox.Message{want}) {
			t.Errorf("the outbox delivers %+v, want %+v", got, want)
		}
		clock.now = clock.now.Add(2 * time.Hour)
	}
}
