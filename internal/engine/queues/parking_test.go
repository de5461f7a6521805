package queues

import (
	"testing"

	"github.com/warrenmq/warren/internal/core/queue"
	"github.com/warrenmq/warren/internal/core/topology"
	"github.com/warrenmq/warren/internal/engine/policy"
	"github.com/warrenmq/warren/internal/platform/clock"
	"github.com/warrenmq/warren/internal/storage/store"
)

// usedAgain is an engine that finds each expired queue in use again.
type usedAgain struct{ Owner }

func (usedAgain) DeleteUnused(*Worker, *Queue, bool) {}

// An expired queue releases its keys. This is logged for that queue, and not for the next one that the worker handles.
func TestExpiredQueueReleasesKeys(t *testing.T) {
	rt := New(Config{Clock: clock.Machine{}, Owner: usedAgain{}, Types: Types{topology.Classic: Classic{}}})
	rt.StopTimers()
	def := &topology.Queue{Name: "q", Config: topology.QueueConfig{Settings: queue.NoLimits().Settings, MaxPriority: -1, ParkingQueue: "parked"}}
	def.Config.HasDLX, def.Config.Keyed, def.Config.HoldKeysBy, def.Config.ExpiresMs = true, true, "key", 0
	q := rt.NewQueue(nil, def, policy.Applied{}, rt.Now())

	s := rt.Arena.Reserve(store.SpanBytes(1, 1), 1, 1)
	message := queue.Message{Entry: queue.Entry{Ref: uint64(s.Put([]byte{0}))}, Priority: q.m.Subqueue(7, true), TTLMillis: -1}
	s.Done()
	var out queue.Output
	q.m.Enqueue(0, message, &out)
	d, _ := q.m.Get(0, false, &out)
	if !q.m.Reject(d.Seq, &out) || !q.m.FinishHolding(d.Seq, 7, "7", &out) || q.m.HeldCount() != 1 {
		t.Fatal("the dead letter does not hold its key")
	}
	w := rt.NewWorker()
	q.tick(&w)
	if q.m.HeldCount() != 0 || len(w.out.Released) > 0 || rt.Arena.References() != 0 {
		t.Errorf("%d keys are held, %d messages wait for the next queue, %d references are left", q.m.HeldCount(), len(w.out.Released), rt.Arena.References())
	}
}
