package queues

import (
	"slices"
	"sync"
	"unsafe"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/queue"
	"github.com/warrenmq/warren/internal/core/topology"
	"github.com/warrenmq/warren/internal/engine/memory"
	"github.com/warrenmq/warren/internal/storage/store"
)

// noStoreHeader is a header that keeps a message from being remembered if its value is true.
const noStoreHeader = "x-recent-history-no-store"

// maxHistoryBytes bounds what one exchange remembers, whatever length its clients ask for.
const maxHistoryBytes = 16 << 20

// Histories hold the last messages of a virtual host's exchanges, in memory only. Messages with
// their bodies in blobs are not remembered. The zero value is empty.
type Histories struct {
	mu    sync.Mutex
	of    map[*topology.Exchange]*history
	ended bool // the virtual host is deleted
}

type history struct {
	budget    *memory.Budget
	publishes []Publish // the oldest first
	bytes     int64
}

// Add makes exchanges remember a copy of a message. None of the exchanges may be deleted. Each
// forgets its oldest messages when it has too many, when they take too many bytes, or when memory
// is short.
func (h *Histories) Add(budget *memory.Budget, exchanges []*topology.Exchange, it *Publish) {
	if len(exchanges) == 0 || it.Blob != nil {
		return
	}
	props, err := amqp.ScanProps(it.Rec.Props())
	if err != nil {
		return
	}
	headers, _ := props.Headers()
	if v, _ := amqp.TableLookup(headers, noStoreHeader); v == true {
		return
	}
	copied := Publish{
		Rec: slices.Clone(it.Rec), TTLMillis: it.TTLMillis, BodyBytes: it.BodyBytes, Priority: it.Priority, HasPriority: it.HasPriority,
		Flags: it.Flags & (queue.Persistent | store.FlagBCC | store.FlagDead | store.FlagOneKey),
	}
	if it.kept {
		copied.Flags &^= queue.Persistent
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.ended {
		return
	}
	for _, x := range exchanges {
		past := h.of[x]
		if past == nil {
			past = &history{budget: budget}
			if h.of == nil {
				h.of = make(map[*topology.Exchange]*history)
			}
			h.of[x] = past
		}
		past.add(copied, x.Remembers())
	}
}

func (h *history) add(it Publish, most int64) {
	h.publishes = append(h.publishes, it)
	h.grow(rememberedBytes(&it))
	for len(h.publishes) > 0 && (int64(len(h.publishes)) > most || h.bytes > maxHistoryBytes || h.budget.RefusesHistories(h.budget.Histories.Load())) {
		h.grow(-rememberedBytes(&h.publishes[0]))
		h.publishes[0] = Publish{}
		h.publishes = h.publishes[1:]
	}
}

func (h *history) grow(bytes int64) {
	h.bytes += bytes
	h.budget.Histories.Add(bytes)
}

func rememberedBytes(it *Publish) int64 { return int64(len(it.Rec)) + int64(unsafe.Sizeof(*it)) }

// Of returns the messages that an exchange remembers, the oldest first. The records must not be
// written to.
func (h *Histories) Of(x *topology.Exchange) []Publish {
	h.mu.Lock()
	defer h.mu.Unlock()
	if past := h.of[x]; past != nil {
		return slices.Clone(past.publishes)
	}
	return nil
}

// Forget forgets the messages of an exchange that has been deleted.
func (h *Histories) Forget(x *topology.Exchange) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if past := h.of[x]; past != nil {
		past.grow(-past.bytes)
		delete(h.of, x)
	}
}

// End forgets everything, for good.
func (h *Histories) End() {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, past := range h.of {
		past.grow(-past.bytes)
	}
	h.of, h.ended = nil, true
}

// remember makes exchanges remember a message that RouteDead has just routed through them.
func (w *Worker) remember(vh VHost, it *Publish) {
	if len(w.Route.Remember) > 0 {
		vh.Remember(w.Route.Remember, it)
	}
}

// Replay puts a remembered message into queues. Called without the lock of any queue.
func (w *Worker) Replay(targets []*Queue, it Publish) {
	if props, err := amqp.ScanProps(it.Rec.Props()); err == nil {
		it.delayFor(targets, &props)
	}
	w.enqueueLive(targets, &it)
}
