package queues

import (
	"math"
	"testing"
	"time"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/queue"
	"github.com/warrenmq/warren/internal/core/topology"
)

// A very long time to acknowledge a message ends after all times, and not at once.
func TestLongConsumerTimeouts(t *testing.T) {
	now := queue.Time(time.Date(2100, 1, 1, 0, 0, 0, 0, time.UTC).UnixNano())
	check := func(allowed queue.Time) {
		t.Helper()
		if allowed <= 0 || allowed != Untimed && now+allowed <= now {
			t.Errorf("%d has passed already", allowed)
		}
	}
	for ms := int64(1); ms > 0 && ms < math.MaxInt64/3; ms *= 3 {
		check(ConsumerTimeout(amqp.Table{{Key: consumerTimeoutArg, Value: ms}}))
	}
	for d := time.Duration(1); d > 0 && d < math.MaxInt64/3; d *= 3 {
		check((&Runtime{Config: Config{ConsumerTimeout: d}}).timeToSettle(&topology.QueueConfig{Type: topology.Quorum, ConsumerTimeoutMs: topology.None}))
	}
}
