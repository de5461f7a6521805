package channel

import (
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/engine"
	"github.com/warrenmq/warren/internal/engine/queues"
)

// The crash test's stream has no limits, so what a crash leaves of it is always its beginning.

const crashStream = "history"

// crashReader is the name of the stream's consumer.
const crashReader = "reader"

// machineQueues are the queues that have a machine, which streams have not.
func machineQueues(e *engine.Engine) []*queues.Queue {
	return slices.DeleteFunc(probe(e).Queues(), func(q *queues.Queue) bool { return q.Machine() == nil })
}

// stream adds to history what the stream has got since the last call, and notes how far its named consumer is.
func (o *observer) stream(s *state) {
	q := o.e.Queue("/", crashStream)
	if q == nil {
		return // not declared yet
	}
	next, more, err := status.MessageID(len(o.history)), true, error(nil)
	for more && err == nil {
		next, more, err = o.e.Browse("/", crashStream, next, 1<<20, func(b *status.Browsed) bool {
			if uint64(b.ID) != uint64(len(o.history)) {
				o.fail("stream: offset %d follows %d messages", b.ID, len(o.history))
				return false
			}
			id := uint64(0)
			if len(b.Body) >= 8 {
				id = binary.BigEndian.Uint64(b.Body)
			}
			if id == 0 || !slices.Equal(b.Body, crashBody(id, len(b.Body))) {
				o.fail("stream: message %d has the wrong bytes", b.ID)
			}
			o.history = append(o.history, id)
			return o.bad == nil
		})
	}
	if err != nil {
		o.fail("stream: %v", err)
	}
	s.history = o.history
	for _, p := range q.Status().Positions {
		s.position = p.Next // there is one name
	}
}

// checkStream compares the stream with what it was when the engine ended.
func (w *window) checkStream(got state) error {
	least, most, position := w.l.states[w.floor].history, w.l.states[w.begun].history, uint64(0)
	for k := 0; k <= w.begun; k++ {
		position = max(position, w.l.states[k].position)
	}
	if n := len(got.history); n < len(least) || n > len(most) || !slices.Equal(got.history, most[:n]) {
		return fmt.Errorf("the stream has %x, it was %x and became %x", got.history, least, most)
	}
	if got.position > position {
		return fmt.Errorf("the stream's consumer begins at %d and was never beyond %d", got.position, position)
	}
	return nil
}

// readHistory makes the taker a named consumer of the stream, which goes on where the last one was.
func (d *driver) readHistory(s *crashClient) {
	s.ok(s.ch.Consume(Consume{Queue: crashStream, Tag: fmt.Sprint("h", d.rng.Uint32()),
		Args: arguments("x-stream-consumer", crashReader, "x-stream-offset", "first")}))
}

// countKinds counts what has come up in queues of some kinds.
func (d *driver) countKinds() {
	for _, q := range probe(d.e).Queues() {
		s := q.Status()
		d.r.counts.duplicates += int(s.Duplicates)
		d.r.counts.heldKeys += s.HeldKeys
		for _, p := range s.Positions {
			d.r.counts.readFromStream += int(p.Next)
		}
	}
	d.r.counts.streamed += len(d.o.history)
}
