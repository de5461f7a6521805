package reliable_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/brokertest"
	"github.com/warrenmq/warren/internal/testkit/toolkittest"
	"github.com/warrenmq/warren/reliable"
	"github.com/warrenmq/warren/reliable/dedup"
)

// Two consumers handle the messages of each key in their order, although some come back: after a delay of the queue or
// of the handler's choice, from a consumer that stops, or never.
func TestKeyedQueueKeepsOrder(t *testing.T) {
	t.Parallel()
	b := brokertest.New(t)
	b.Clock.Freeze()
	c := open(t, b, reliable.Config{Clock: b.Clock})
	changes := reliable.Queue{Name: "changes", KeyedBy: "order"}
	var seen toolkittest.Log[string]
	wrong := errors.New("wrong")
	handle := func(ctx context.Context, m *reliable.Message[string]) error {
		seen.Add(fmt.Sprint(m.Body, m.Attempt))
		switch fmt.Sprint(m.Body, m.Attempt) {
		case "a1 1":
			return wrong
		case "a1 2":
			return reliable.RetryAfter(wrong, 10*time.Second)
		case "a2 1":
			if len(of("a2", seen.All())) == 1 {
				return reliable.Snooze(time.Second)
			}
		case "a3 3":
			return reliable.Permanent(wrong)
		case "a3 1", "a3 2":
			return wrong
		case "b1 1":
			if len(of("b1", seen.All())) == 1 {
				<-ctx.Done() // it has the message when it is stopped
				return ctx.Err()
			}
		}
		return nil
	}
	store := dedup.NewMemory(100, b.Clock.Now)
	consume := func() *reliable.Consumer {
		return toolkittest.Consume(t, c, changes, handle, reliable.Concurrency(4), reliable.Idempotent("changes", store), reliable.DrainTimeout(time.Millisecond))
	}
	first := consume()
	p := toolkittest.Publisher[string](t, c, reliable.ToQueue(changes))
	for _, body := range []string{"a1", "a2", "a3", "a4", "b1", "b2"} {
		if err := p.Publish(within(t, patience), body+" ", reliable.Header("order", body[:1])); err != nil {
			t.Fatal(err)
		}
	}
	until(t, "both keys are begun", func() bool { return seen.Len() == 2 })
	second := consume()
	if err := first.Stop(within(t, patience)); err != nil {
		t.Fatal(err)
	}
	until(t, "all are handled", func() bool {
		b.Clock.Advance(500 * time.Millisecond)
		return slices.Contains(seen.All(), "a4 1") && slices.Contains(seen.All(), "b2 1")
	})
	if err := second.Stop(within(t, patience)); err != nil {
		t.Fatal(err)
	}
	for key, want := range map[string]string{
		"a": "a1 1, a1 2, a1 3, a2 1, a2 1, a3 1, a3 2, a3 3, a4 1",
		"b": "b1 1, b1 1, b2 1",
	} {
		if got := strings.Join(of(key, seen.All()), ", "); got != want {
			t.Errorf("the consumers handled %s, want %s", got, want)
		}
	}
	ch := plain(t, b)
	if n, dead := count(t, ch, "changes"), count(t, ch, "changes.dlq"); n != 0 || dead != 1 {
		t.Errorf("%d messages are left, and %d dead letters", n, dead)
	}
}

// of returns the entries that begin with a prefix.
func of(prefix string, list []string) []string {
	return slices.DeleteFunc(list, func(s string) bool { return !strings.HasPrefix(s, prefix) })
}

// Options that a queue with KeyedBy could not honour are errors.
func TestKeyedQueueRefusesDelays(t *testing.T) {
	t.Parallel()
	c := open(t, brokertest.New(t))
	changes := reliable.Queue{Name: "changes", KeyedBy: "order"}
	for _, x := range []struct {
		policy reliable.RetryPolicy
		want   string
	}{
		{reliable.RetryPolicy{Backoff: reliable.Schedule(time.Second)}, "x-delayed-retry-min"},
		{reliable.RetryPolicy{InProcess: time.Second}, "x-delayed-retry-min"},
		{reliable.RetryPolicy{MaxAttempts: 21}, "DeliveryLimit"},
	} {
		_, err := reliable.Consume(within(t, patience), c, changes, func(context.Context, *reliable.Message[string]) error { return nil }, reliable.Retry(x.policy))
		if err == nil || !strings.Contains(err.Error(), x.want) {
			t.Errorf("%+v: %v, expected an error that names %s", x.policy, err, x.want)
		}
	}
}

// With x-key-on-dead: hold, the next message waits until the dead letter has come back and is done.
func TestKeyedQueueHoldsKeyOfDeadLetter(t *testing.T) {
	t.Parallel()
	b := brokertest.New(t)
	c := open(t, b)
	changes := reliable.Queue{Name: "changes", KeyedBy: "order", Arguments: amqp.Table{"x-key-on-dead": "hold"}}
	var seen toolkittest.Log[string]
	var repaired atomic.Bool
	toolkittest.Consume(t, c, changes, func(_ context.Context, m *reliable.Message[string]) error {
		seen.Add(m.Body)
		if m.Body == "a1" && !repaired.Load() {
			return reliable.Permanent(errors.New("wrong"))
		}
		return nil
	})
	p := toolkittest.Publisher[string](t, c, reliable.ToQueue(changes))
	for _, body := range []string{"a1", "a2", "b1"} {
		if err := p.Publish(within(t, patience), body, reliable.Header("order", body[:1])); err != nil {
			t.Fatal(err)
		}
	}
	ch := plain(t, b)
	until(t, "a1 is a dead letter, and b1 is done", func() bool {
		return count(t, ch, "changes.dlq") == 1 && slices.Contains(seen.All(), "b1")
	})
	repaired.Store(true)
	report, err := c.DeadLetters(changes).Redrive(within(t, patience), reliable.Filter{Queue: "changes"}, reliable.RedriveOptions{})
	if err != nil || report.Done != 1 {
		t.Fatalf("%+v, %v", report, err)
	}
	until(t, "a2 is handled", func() bool { return slices.Contains(seen.All(), "a2") })
	if got := strings.Join(of("a", seen.All()), " "); got != "a1 a1 a2" {
		t.Errorf("the consumer handled %s, want a1 a1 a2", got)
	}
}
