package queues

import (
	"testing"

	"github.com/warrenmq/warren/internal/platform/clock"
)

type noOwner struct{ Owner }

// An event loop tells the worker for each batch what to do before it waits. This also holds for the broker's own messages:
// otherwise a loop would give up another one.
func TestOwnMessagesWait(t *testing.T) {
	w := New(Config{Clock: clock.Machine{}, Owner: noOwner{}}).NewWorker()
	w.publishOwn()
	for batch := range 2 {
		waited := false
		w.Waits = func() (goOn func()) { waited = true; return func() {} }
		w.own.publisher.Later(func() {
			if !waited {
				t.Errorf("batch %d waits without having said so", batch)
			}
		})
		w.publishOwn()
	}
}
