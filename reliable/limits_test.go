package reliable_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/warrenmq/warren/brokertest"
	"github.com/warrenmq/warren/internal/testkit/toolkittest"
	"github.com/warrenmq/warren/reliable"
)

func TestRateLimit(t *testing.T) {
	t.Parallel()
	b := brokertest.New(t)
	c := open(t, b)
	var at toolkittest.Log[time.Time]
	begun := time.Now()
	toolkittest.Consume(t, c, orders, func(ctx context.Context, m *reliable.Message[order]) error {
		at.Add(time.Now())
		return nil
	}, reliable.RateLimit(100, 5), reliable.Concurrency(4))
	publishAll(t, toolkittest.Publisher[order](t, c, reliable.ToQueue(orders)), 25)
	until(t, "all are handled", func() bool { return at.Len() == 25 })
	list := at.All()
	if took := list[len(list)-1].Sub(begun); took < 190*time.Millisecond { // 20 of them wait 10 ms each
		t.Errorf("25 messages at 100 a second took %v", took)
	}
}

func TestBreaker(t *testing.T) {
	t.Parallel()
	b := brokertest.New(t)
	c := open(t, b)
	var down atomic.Bool
	down.Store(true)
	var failed, done atomic.Int32
	const pause = 200 * time.Millisecond
	begun := time.Now()
	toolkittest.Consume(t, c, orders, func(ctx context.Context, m *reliable.Message[order]) error {
		if down.Load() {
			failed.Add(1)
			return errors.New("the database is away")
		}
		done.Add(1)
		return nil
	}, reliable.Breaker(3, pause), reliable.Retry(reliable.RetryPolicy{Backoff: reliable.Schedule(0)}))
	publishAll(t, toolkittest.Publisher[order](t, c, reliable.ToQueue(orders)), 100)
	until(t, "the consumer pauses", func() bool { return c.Ready() != nil })
	n := failed.Load()
	pauses := 1 + int32(time.Since(begun)/pause) // on a busy machine several pass before this test looks
	if n < 3 || n > (3+8)*pauses {               // its steps are taken after the handlers went on
		t.Errorf("%d failures in %d pauses", n, pauses)
	}
	down.Store(false)
	until(t, "all are done", func() bool { return done.Load() == 100 })
	if n := count(t, plain(t, b), "orders.dlq"); n != 0 {
		t.Errorf("%d dead letters", n)
	}
}
