package toolkittest

import (
	"context"
	"testing"
	"time"

	"github.com/warrenmq/warren/reliable"
)

// Patience bounds what a test waits for. It is far more than anything takes: a killed
// RabbitMQ needs ten seconds to come back, and more on a busy machine.
const Patience = 5 * time.Minute

// Within returns a context for a call that has to end.
func Within(t testing.TB, d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), d)
	t.Cleanup(cancel)
	return ctx
}

// Until waits for a condition. It looks often at first, and then every 20 ms, because some
// conditions ask a broker.
func Until(t testing.TB, what string, holds func() bool) {
	t.Helper()
	pause := time.Millisecond
	for deadline := time.Now().Add(Patience); !holds(); pause = min(2*pause, 20*time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("not within %v: %s", Patience, what)
		}
		<-time.After(pause)
	}
}

// Connected waits until the client works, so that the next cut does not fall into its login.
func Connected(t testing.TB, c *reliable.Client) {
	t.Helper()
	if err := c.WaitReady(Within(t, Patience)); err != nil {
		t.Fatal(err)
	}
}

// Publisher returns a new publisher.
func Publisher[T any](t testing.TB, c *reliable.Client, to reliable.Route, options ...reliable.PublisherOption) *reliable.Publisher[T] {
	t.Helper()
	p, err := reliable.NewPublisher[T](Within(t, Patience), c, to, options...)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// PublishAll publishes n bodies, and waits until they are confirmed.
func PublishAll[T any](t testing.TB, p *reliable.Publisher[T], n int, body func(i int) T) {
	t.Helper()
	err := p.PublishAll(Within(t, Patience), func(yield func(T) bool) {
		for i := range n {
			if !yield(body(i)) {
				return
			}
		}
	})
	if err != nil {
		t.Fatal(err)
	}
}

// Consume starts a consumer.
func Consume[T any](t testing.TB, c *reliable.Client, q reliable.Queue, h reliable.Handler[T], options ...reliable.ConsumeOption) *reliable.Consumer {
	t.Helper()
	consumer, err := reliable.Consume(Within(t, Patience), c, q, h, options...)
	if err != nil {
		t.Fatal(err)
	}
	return consumer
}
