package queues

import (
	"github.com/warrenmq/warren/internal/core/queue"
	"github.com/warrenmq/warren/internal/storage/store"
)

// A queue with x-fair-by delivers messages with different values of a header in turn. One with x-key
// delivers those with the same value one after the other. Each value has a subqueue; see queue/fair.go.

// ownSubqueues finds out, after a restart, which value each subqueue of a fair queue belongs to. It looks at
// one message of each. If that message cannot be read, the subqueue serves no value until it is empty.
func (q *Queue) ownSubqueues() {
	own := func(subqueue int, e *queue.Entry) {
		ref := store.Ref(e.Ref)
		if q.rt.loadRecord(ref) != nil {
			return
		}
		if rec, ok := q.rt.Record(ref); ok {
			if value, has := hashOf(headersOf(rec), q.config.FairBy); has {
				q.m.Own(uint8(subqueue), value)
			}
		}
	}
	held, cold := q.m.Unowned()
	for i := range held {
		subqueue, _ := held[i].Seq.Split()
		own(subqueue, &held[i].Entry)
	}
	for _, at := range cold {
		var img queue.Image
		if q.rt.Log.LoadPage(q.id, at, &img) != nil {
			continue
		}
		var first *queue.Entry
		img.Each(func(i int) {
			if first == nil {
				first = &img.Entries[i]
			}
		})
		if first != nil {
			own(at.Level, first)
		}
	}
}
