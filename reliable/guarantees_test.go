package reliable_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
	"go.etcd.io/bbolt"

	"github.com/warrenmq/warren/broker"
	"github.com/warrenmq/warren/brokertest"
	"github.com/warrenmq/warren/internal/testkit/effort"
	"github.com/warrenmq/warren/internal/testkit/toolkittest"
	"github.com/warrenmq/warren/reliable"
	"github.com/warrenmq/warren/reliable/dedup"
	"github.com/warrenmq/warren/reliable/dedup/boltstore"
)

// The guarantees that the package gives, each at a size that suits every day.

// Guarantee: no confirmed message is lost, and none is reported as confirmed and
// absent. The connection is cut after every byte of publish and confirm.
func TestGuaranteeConfirmedIsThere(t *testing.T) {
	t.Parallel()
	t.Run("writer", func(t *testing.T) { confirmedIsThere(t, false) })
	t.Run("publisher writes", func(t *testing.T) { confirmedIsThere(t, true) })
}

func confirmedIsThere(t *testing.T, now bool) {
	b := brokertest.New(t)
	s := toolkittest.NewSaboteur(b)
	if now {
		s = toolkittest.NewSaboteurNow(b)
	}
	c := open(t, s)
	p := toolkittest.Publisher[string](t, c, reliable.ToQueue(orders))
	confirmed := map[string]bool{}
	for _, writes := range []bool{true, false} {
		for n := 0; ; n++ {
			connected(t, c)
			s.Arm(n, writes)
			id := fmt.Sprintf("%v-%d", writes, n)
			if err := p.Publish(within(t, patience), "body", reliable.ID(id)); err != nil {
				t.Fatalf("%s: %v", id, err)
			}
			confirmed[id] = true
			if !s.Off() {
				break
			}
		}
	}
	if s.Count() < 100 {
		t.Errorf("only %d cuts", s.Count())
	}
	arrived := map[string]int{}
	for _, d := range drain(t, plain(t, b), "orders") {
		arrived[d.MessageId]++
	}
	for id := range confirmed {
		if n := arrived[id]; n < 1 || n > 2 {
			t.Errorf("%s is %d times in the queue", id, n)
		}
	}
	if len(arrived) != len(confirmed) {
		t.Errorf("%d messages arrived, %d were confirmed", len(arrived), len(confirmed))
	}
}

// The same while the broker loses its power, with many messages on their way.
func TestGuaranteeConfirmedSurvivesCrashes(t *testing.T) {
	t.Parallel()
	b := brokertest.NewDurable(t)
	p := toolkittest.Publisher[order](t, open(t, b), reliable.ToQueue(orders), reliable.Window(200))
	messages := effort.Of(t, 1000, 2500)
	receipts := make([]*reliable.Receipt, messages)
	for i := range messages {
		var err error
		if receipts[i], err = p.PublishAsync(within(t, patience), order{i}); err != nil {
			t.Fatal(err)
		}
		if i%(messages/4) == messages/8 {
			b.CrashAndRestart()
		}
	}
	for i, r := range receipts {
		if err := r.Wait(within(t, patience)); err != nil {
			t.Fatalf("message %d: %v", i, err)
		}
	}
	b.CrashAndRestart()
	arrived := map[string]bool{}
	for _, d := range drain(t, plain(t, b), "orders") {
		arrived[d.MessageId] = true
	}
	for i, r := range receipts {
		if !arrived[r.ID()] {
			t.Errorf("message %d is confirmed and absent", i)
		}
	}
}

// Guarantee: a retry neither loses nor forks. The connection is cut at points all along
// handler, copy, confirm and acknowledgement; each message has one outcome.
func TestGuaranteeRetryNeitherLosesNorForks(t *testing.T) {
	t.Parallel()
	b := brokertest.New(t)
	s := toolkittest.NewSaboteur(b)
	c := open(t, s)
	var mu sync.Mutex
	runs, done := map[string]int{}, map[string]int{}
	toolkittest.Consume(t, c, orders, func(ctx context.Context, m *reliable.Message[string]) error {
		mu.Lock()
		defer mu.Unlock()
		runs[m.ID]++
		if m.Attempt == 1 {
			return errors.New("the first attempt fails")
		}
		if m.Body == "dies" {
			return reliable.Permanent(errors.New("and the second for good"))
		}
		done[m.ID]++
		return nil
	}, reliable.Retry(reliable.RetryPolicy{MaxAttempts: 50, Backoff: reliable.Schedule(0)}),
		reliable.Idempotent("test", dedup.NewMemory(0, nil), reliable.Lease(time.Second)), reliable.Concurrency(4))
	p := toolkittest.Publisher[string](t, open(t, b), reliable.ToQueue(orders)) // not sabotaged
	dead := c.DeadLetters(orders)
	deaths := map[string]bool{}
	step := 11 // odd, for both bodies
	if testing.Short() {
		step = 47
	}
	published := 0
	for _, writes := range []bool{true, false} {
		for n := 0; n < 1200; n += step {
			published++
			connected(t, c)
			s.Arm(n, writes)
			id, body := fmt.Sprintf("%v-%d", writes, n), "lives"
			if n%2 == 1 {
				body, deaths[id] = "dies", true
			}
			if err := p.Publish(within(t, patience), body, reliable.ID(id)); err != nil {
				t.Fatal(err)
			}
			until(t, id+" has an outcome, or the connection is cut", func() bool {
				mu.Lock()
				defer mu.Unlock()
				return done[id] > 0 || runs[id] > 1 || !s.Armed()
			})
		}
	}
	s.Off() // no more cuts
	var letters []reliable.DeadLetter
	until(t, "all have an outcome", func() bool {
		b.Clock.Advance(time.Second) // for those that look again later
		letters, _ = toolkittest.Scan(dead, reliable.Filter{Match: func(d *reliable.DeadLetter) bool { return !d.Duplicate }})
		mu.Lock()
		defer mu.Unlock()
		return len(done)+len(letters) >= published
	})
	if s.Count() < published/5 {
		t.Errorf("only %d cuts", s.Count())
	}
	mu.Lock()
	defer mu.Unlock()
	deadLettered := map[string]int{}
	for _, l := range letters {
		if !l.Duplicate { // whose confirm was cut off
			deadLettered[l.ID]++
		}
	}
	repeated := 0
	for id, n := range runs {
		repeated += max(n-2, 0)
		if deaths[id] && (deadLettered[id] != 1 || done[id] != 0) || !deaths[id] && (done[id] != 1 || deadLettered[id] != 0) {
			t.Errorf("%s: done %d times, %d times among the dead letters", id, done[id], deadLettered[id])
		}
	}
	// A cut can repeat an attempt of each handler, and once more if the copy or the ack is cut off.
	if most := 2 * 4 * s.Count(); repeated > most {
		t.Errorf("%d attempts were repeated after %d cuts, want at most %d", repeated, s.Count(), most)
	}
}

// Guarantee: a queue that is deleted does not hold up the delays of others.
func TestGuaranteeDeletedQueueStallsNobody(t *testing.T) {
	b := brokertest.New(t)
	b.Clock.Freeze()
	c := open(t, b)
	one, two := reliable.Queue{Name: "one"}, reliable.Queue{Name: "two"}
	p1, p2 := toolkittest.Publisher[order](t, c, reliable.ToQueue(one)), toolkittest.Publisher[order](t, c, reliable.ToQueue(two))
	ctx := within(t, patience)
	delay := reliable.After(8 * reliable.DelayUnit)
	const messages = 200 // more than a server keeps on its way for one queue
	for i := range messages {
		if _, err := p1.PublishAsync(ctx, order{i}, delay); err != nil {
			t.Fatal(err)
		}
		if _, err := p2.PublishAsync(ctx, order{i}, delay); err != nil {
			t.Fatal(err)
		}
	}
	ch := plain(t, b)
	until(t, "all wait", func() bool { return waiting(t, b) == 2*messages })
	if _, err := ch.QueueDelete("one", false, false, false); err != nil {
		t.Fatal(err)
	}
	b.Clock.Advance(8*reliable.DelayUnit - time.Millisecond)
	if n := count(t, ch, "two"); n != 0 {
		t.Errorf("%d messages came early", n)
	}
	b.Clock.Advance(2 * time.Millisecond)
	until(t, "the others arrive", func() bool { return count(t, ch, "two") == messages })
	until(t, "those without a queue are kept", func() bool { return count(t, ch, "wrn.v1.lost") == messages })
}

// Guarantee: effects happen once, with duplicates and crashes, if they share a
// transaction with the record.
func TestGuaranteeEffectivelyOnce(t *testing.T) {
	t.Parallel()
	db, store := openBolt(t)
	b := brokertest.NewDurable(t)
	c := open(t, b)
	var effects, runs atomic.Int64
	bucket := []byte("effects")
	toolkittest.Consume(t, c, orders, func(ctx context.Context, m *reliable.Message[order]) error {
		tx := boltstore.TxFrom(ctx)
		counts, err := tx.CreateBucketIfNotExists(bucket)
		if err != nil {
			return err
		}
		value := append(append([]byte{}, counts.Get([]byte(m.ID))...), 'x')
		if err := counts.Put([]byte(m.ID), value); err != nil {
			return err
		}
		if runs.Add(1)%97 == 0 {
			return errors.New("after the effect")
		}
		tx.OnCommit(func() { effects.Add(1) })
		return nil
	}, reliable.InTx("test", store, reliable.Lease(time.Second)), reliable.Prefetch(200),
		reliable.Retry(reliable.RetryPolicy{MaxAttempts: 100, Backoff: reliable.Schedule(0)}))
	p := toolkittest.Publisher[order](t, c, reliable.ToQueue(orders))
	messages := effort.Of(t, 1000, 2500)
	for i := range messages {
		r, err := p.PublishAsync(within(t, patience), order{i})
		if err == nil && i%100 == 0 {
			_, err = p.PublishAsync(within(t, patience), order{i}, reliable.ID(r.ID()))
		}
		if err != nil {
			t.Fatal(err)
		}
		if i%(messages/4) == messages/8 {
			b.CrashAndRestart()
		}
	}
	until(t, "all have taken effect", func() bool {
		b.Clock.Advance(time.Second)
		return effects.Load() >= int64(messages)
	})
	if err := c.Close(within(t, patience)); err != nil {
		t.Fatal(err)
	}
	distinct := 0
	if err := db.View(func(tx *bbolt.Tx) error {
		return tx.Bucket(bucket).ForEach(func(id, value []byte) error {
			if distinct++; string(value) != "x" {
				t.Errorf("%s has taken effect %d times", id, len(value))
			}
			return nil
		})
	}); err != nil {
		t.Fatal(err)
	}
	if distinct != messages || effects.Load() != int64(messages) {
		t.Errorf("%d effects, %d messages of %d", effects.Load(), distinct, messages)
	}
}

// Guarantee: drains cost no attempts, although the broker counts deliveries.
func TestGuaranteeDrainCostsNothing(t *testing.T) {
	t.Parallel()
	b := brokertest.New(t)
	q := reliable.Queue{Name: "orders", DeliveryLimit: 20}
	c := open(t, b)
	const messages = 60
	toolkittest.Interrupt[order](t, c, q, messages, 25, func() {
		publishAll(t, toolkittest.Publisher[order](t, c, reliable.ToQueue(q)), messages)
	})
	var attempts toolkittest.Log[int]
	ids := sync.Map{} // a message may come twice
	toolkittest.Consume(t, c, q, func(ctx context.Context, m *reliable.Message[order]) error {
		if _, twice := ids.LoadOrStore(m.ID, true); !twice {
			attempts.Add(m.Attempt)
		}
		return nil
	})
	until(t, "all are handled", func() bool { return attempts.Len() == messages })
	for _, n := range attempts.All() {
		if n != 1 {
			t.Fatalf("attempts: %v", attempts.All())
		}
	}
	if n := count(t, plain(t, b), "orders.dlq"); n != 0 {
		t.Errorf("%d dead letters", n)
	}
}

// A handler that kills its process again and again: the broker's limit makes the
// message a dead letter.
func TestPoisonEndsAtTheDeliveryLimit(t *testing.T) {
	b := brokertest.New(t, broker.Config{})
	c := open(t, b)
	q := reliable.Queue{Name: "orders", DeliveryLimit: 3}
	consumer := toolkittest.Consume(t, c, q, func(context.Context, *reliable.Message[order]) error { return nil })
	consumer.Stop(within(t, patience))
	publishAll(t, toolkittest.Publisher[order](t, c, reliable.ToQueue(q)), 1)
	for range 10 { // each consumer dies of it
		conn, err := amqp.DialConfig("amqp://guest:guest@embedded/", amqp.Config{Dial: b.Dial})
		if err != nil {
			t.Fatal(err)
		}
		ch, err := conn.Channel()
		if err != nil {
			t.Fatal(err)
		}
		_, there, err := ch.Get("orders", false)
		if err != nil {
			t.Fatal(err)
		}
		conn.Close()
		if !there {
			break
		}
	}
	var letters []reliable.DeadLetter
	until(t, "it is a dead letter", func() bool {
		letters, _ = toolkittest.Scan(c.DeadLetters(q), reliable.Filter{})
		return len(letters) == 1
	})
	if letters[0].Reason != "delivery_limit" || letters[0].Queue != "orders" {
		t.Errorf("%+v", letters[0])
	}
}
