package toolkittest

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/warrenmq/warren/reliable"
)

// Interrupt starts and stops a consumer so many times while ten of its handlers are busy. So its messages go back
// to the queue each time. publish is called once, when the first consumer runs.
func Interrupt[T any](t testing.TB, c *reliable.Client, q reliable.Queue, prefetch, times int, publish func()) {
	t.Helper()
	const handlers = 10
	for round := range times {
		var begun atomic.Int32
		consumer := Consume(t, c, q, func(ctx context.Context, m *reliable.Message[T]) error {
			begun.Add(1)
			<-ctx.Done()
			return ctx.Err()
		}, reliable.Concurrency(handlers), reliable.Prefetch(prefetch), reliable.DrainTimeout(time.Millisecond))
		if round == 0 {
			publish()
		}
		Until(t, "the handlers are busy", func() bool { return begun.Load() == handlers })
		if err := consumer.Stop(Within(t, Patience)); err != nil {
			t.Fatal(err)
		}
	}
}
