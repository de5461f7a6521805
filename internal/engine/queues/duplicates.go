package queues

import (
	"encoding/binary"
	"slices"
	"sync"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/exchange"
	"github.com/warrenmq/warren/internal/core/queue"
	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/core/topology"
	"github.com/warrenmq/warren/internal/engine/memory"
	"github.com/warrenmq/warren/internal/storage/seglog"
	"github.com/warrenmq/warren/internal/storage/store"
)

// Duplicates is what the exchanges of a virtual host remember in order to remove duplicates: the
// value of a header of each message that they have routed. The value is logged in one group with the
// message, so after a crash either both are there or none. It is remembered with the message's
// position in the log, and a duplicate is confirmed when that position is durable. If the message is
// not accepted, the value is not remembered, because the publisher will try again. The value of a message that
// does not survive a restart is never logged, and stops no message that does. The zero value is empty.
type Duplicates struct {
	mu    sync.Mutex // taken after the lock of the topology and before those of queues
	of    map[*topology.Exchange]*sightings
	ended bool // the virtual host is deleted
}

// sightings is what one exchange remembers.
type sightings struct {
	exchange.Seen
	removed   uint64 // duplicates
	forgotten bool   // a message that was routed before Forget may still refer to it
}

// Filter is an exchange that removes duplicates, with what it had been told about them when a message was
// routed.
type Filter struct {
	X   *topology.Exchange
	how *exchange.Dedup
	in  *sightings
}

// Filters returns the filters of exchanges that remove duplicates. Called with the topology's lock held.
func (d *Duplicates) Filters(exchanges []*topology.Exchange) (list []Filter) {
	if len(exchanges) == 0 {
		return nil
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, x := range exchanges {
		list = append(list, Filter{x, x.Dedup(), d.in(x)})
	}
	return list
}

// Sighting is the value of one message in one exchange.
type Sighting struct {
	x     *topology.Exchange
	in    *sightings
	value exchange.Value
	until int64
	most  int // values that the exchange remembers
}

// Sightings returns the values of a message in the exchanges that it passes.
func Sightings(filters []Filter, rawProps []byte, now queue.Time) (list []Sighting) {
	if len(filters) == 0 {
		return nil
	}
	props, err := amqp.ScanProps(rawProps)
	headers, ok := props.Headers()
	if err != nil || !ok {
		return nil
	}
	for _, f := range filters {
		if v, until, ok := f.how.ValueOf(headers, int64(now)); ok {
			list = append(list, Sighting{f.X, f.in, v, until, f.how.Values})
		}
	}
	return list
}

// Enqueue puts a message into queues, unless it is a duplicate in some exchanges, which it returns
// then. arrived is false if all queues have been deleted. The message, or the one that it repeats, is
// durable at pos.
func (d *Duplicates) Enqueue(w *Worker, queues []*Queue, it *Publish, list []Sighting) (known []*topology.Exchange, arrived bool, pos seglog.LSN) {
	d.mu.Lock()
	defer d.mu.Unlock()
	list = slices.DeleteFunc(list, func(s Sighting) bool { return s.in.forgotten })
	survives := it.survives(queues)
	for _, s := range list {
		at, found := s.in.Find(s.value, int64(w.now))
		if !found || it.Again() || at == exchange.Transient && survives {
			continue
		}
		s.in.removed++
		w.rt.Deduplicated.Add(1)
		it.fate |= duplicate
		if known = append(known, s.x); at != exchange.Transient {
			pos = max(pos, seglog.LSN(at))
		}
	}
	if len(known) > 0 || len(queues) == 0 {
		return known, false, pos
	}
	var logged []store.Definition
	if survives {
		logged = d.logged(list)
	}
	lockAll(queues)
	arrived, _ = w.enqueueLocked(queues, it, nil, logged)
	unlockAll(queues)
	if it.Result() == status.Accepted {
		at := uint64(exchange.Transient)
		if survives {
			at = uint64(w.pos)
		}
		for _, s := range list {
			d.remember(&w.rt.Alarm.Budget, s, at, w.now)
		}
	}
	return nil, arrived, w.pos
}

// in returns what an exchange remembers. Called with d.mu held.
func (d *Duplicates) in(x *topology.Exchange) *sightings {
	s := d.of[x]
	if s == nil {
		s = &sightings{}
		if d.of == nil {
			d.of = make(map[*topology.Exchange]*sightings)
		}
		d.of[x] = s
	}
	return s
}

// remember adds a value. If memory is short, the exchange forgets older ones. Called with d.mu held.
func (d *Duplicates) remember(budget *memory.Budget, s Sighting, pos uint64, now queue.Time) {
	if d.ended {
		return
	}
	in := s.in
	before := in.Len()
	in.Remember(s.value, s.until, pos, int64(now), s.most)
	budget.Histories.Add(exchange.SeenBytes * int64(in.Len()-before))
	for in.Len() > 0 && budget.RefusesHistories(budget.Histories.Load()) {
		in.ForgetOldest()
		budget.Histories.Add(-exchange.SeenBytes)
	}
}

// logged returns what is logged about values.
func (d *Duplicates) logged(list []Sighting) (defs []store.Definition) {
	for _, s := range list {
		if s.x.Durable {
			defs = append(defs, seen(s.x, appendSeen(nil, s.value, s.until)))
		}
	}
	return defs
}

const (
	seenBytes = len(exchange.Value{}) + 8
	// seenPerDefinition is how many values one definition has.
	seenPerDefinition = 2000
)

func seen(x *topology.Exchange, values []byte) store.Definition {
	return store.Definition{Kind: store.ValuesSeen, VHost: x.VHost, Name: x.Name, Key: string(values)}
}

func appendSeen(b []byte, v exchange.Value, until int64) []byte {
	return binary.LittleEndian.AppendUint64(append(b, v[:]...), uint64(until))
}

// unsee makes what logged has returned say nothing, in as many bytes: its values have long expired.
func unsee(defs []store.Definition) {
	for i := range defs {
		defs[i].Key = string(appendSeen(nil, exchange.Value([]byte(defs[i].Key)), 0))
	}
}

// Hold returns everything that durable exchanges remember. Nothing is added or logged until release is
// called.
func (d *Duplicates) Hold() (defs []store.Definition, release func()) {
	d.mu.Lock()
	for x, s := range d.of {
		if !x.Durable {
			continue
		}
		var values []byte
		s.Each(func(v exchange.Value, until int64) {
			if values = appendSeen(values, v, until); len(values) == seenPerDefinition*seenBytes {
				defs, values = append(defs, seen(x, values)), nil
			}
		})
		if len(values) > 0 {
			defs = append(defs, seen(x, values))
		}
	}
	return defs, d.mu.Unlock
}

// Restore takes back what Hold or the log has about an exchange.
func (d *Duplicates) Restore(budget *memory.Budget, x *topology.Exchange, def *store.Definition, now queue.Time) {
	if x == nil || x.Dedup() == nil {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	for b := []byte(def.Key); len(b) >= seenBytes; b = b[seenBytes:] {
		value, until := exchange.Value(b), int64(binary.LittleEndian.Uint64(b[seenBytes-8:]))
		d.remember(budget, Sighting{x, d.in(x), value, until, x.Dedup().Values}, 0, now)
	}
}

// Count returns how many values an exchange remembers, and how many duplicates it has removed since the
// start.
func (d *Duplicates) Count(x *topology.Exchange) (values int, removed uint64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if s := d.of[x]; s != nil {
		return s.Len(), s.removed
	}
	return 0, 0
}

// Forget drops what an exchange remembers that is deleted or no longer removes duplicates.
func (d *Duplicates) Forget(budget *memory.Budget, x *topology.Exchange) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if s := d.of[x]; s != nil {
		budget.Histories.Add(-exchange.SeenBytes * int64(s.Len()))
		s.forgotten = true
		delete(d.of, x)
	}
}

// End forgets everything, for good.
func (d *Duplicates) End(budget *memory.Budget) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, s := range d.of {
		budget.Histories.Add(-exchange.SeenBytes * int64(s.Len()))
	}
	d.of, d.ended = nil, true
}
