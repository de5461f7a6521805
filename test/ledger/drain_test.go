package ledger

import (
	"slices"
	"testing/synctest"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

const (
	// longestPause is more than any delay of a history, and than the pause between two attempts to move a dead letter.
	longestPause = 35 * time.Second
	// chunkBytes is how much a stream gathers before it writes to a segment.
	chunkBytes = 256 << 10
)

// drain ends the history as its users would: they send back the dead letters that hold keys, and consume all there is.
// Policies and limits stay as they are.
func (w *world) drain() {
	w.note("the faults end")
	for len(w.readers) > 0 {
		w.close(w.readers[0])
	}
	for _, name := range sorted(w.now.queues) {
		w.bringBack(name)
	}
	for round := 0; round == 0 || w.undrained() != ""; round++ {
		if round == 40 {
			w.fault("stuck", "%s does not drain", w.undrained())
			break
		}
		for _, name := range sorted(w.now.queues) {
			if q := w.now.queues[name]; q != nil && q.HeldKeys > 0 {
				w.api("DELETE", "queues/"+vhost+"/"+name+"/held-keys", nil, nil)
				w.did(step{}, "release the keys of %s", name)
			}
			w.empty(name)
		}
		w.waitFor(longestPause)
	}
	if w.job != nil || len(w.pending) > 0 {
		w.fault("stuck", "%d publishes have no answer; the job that has not ended: %+v", len(w.pending), w.job)
	}
	for _, name := range sorted(w.now.queues) {
		if q := w.now.queues[name]; q.Type == "stream" {
			w.checkStream(q)
		}
	}
}

// empty consumes and acknowledges what a queue has ready.
func (w *world) empty(name string) {
	q := w.now.queues[name]
	if q == nil || !hasReady(q) {
		return
	}
	if _, delays := q.delays(); delays {
		return
	}
	r := w.newReader(name)
	w.must(r.consume(pick(w.dice, 2, 5, 50), nil))
	w.did(step{}, "consume from %s", name)
	for len(r.unacked) > 0 {
		s := step{acked: r.unacked}
		r.unacked = nil
		w.must(r.ch.Ack(s.acked[len(s.acked)-1].tag, true))
		w.did(s, "ack all of %s", name)
	}
	w.close(r)
}

// bringBack redrives the dead letters that hold keys of a queue. The messages that wait for them must not keep them out.
func (w *world) bringBack(name string) {
	q := w.now.queues[name]
	if q == nil || q.HeldKeys == 0 {
		return
	}
	for _, key := range q.held {
		source, letter := w.deadLetter(name, key)
		if letter == nil || w.job != nil {
			continue
		}
		w.empty(name)
		if q = w.now.queues[name]; q == nil {
			return // it has gone with its consumer
		}
		if w.now.queues[source].has(letter) == nil || !q.couldTake(letter.message) || q.ttl(letter.flight) == 0 {
			continue
		}
		others := slices.ContainsFunc(q.entries, func(e *entry) bool { return e.headers[q.keyedBy(w.oldFormat)] != key || e.state == "dead" })
		w.startJob(&job{action: "redrive", source: source, only: letter})
		if !others && !slices.ContainsFunc(w.now.queues[name].entries, func(e *entry) bool { return e.message == letter.message }) {
			w.fault("stuck", "%s holds the key %q of %s, and cannot get back in", letter.describe(), key, name)
		}
	}
}

// deadLetter finds a message with a key that a queue's consumer has given up.
func (w *world) deadLetter(queue, key string) (source string, letter *entry) {
	by := w.now.queues[queue].keyedBy(w.oldFormat)
	for _, name := range sorted(w.now.queues) {
		q := w.now.queues[name]
		if _, delays := q.delays(); delays || name == queue || q.Type == "stream" {
			continue
		}
		for _, e := range q.entries {
			if e.state == "ready" && e.diedIn == queue && e.headers[by] == key && len(e.cycle) == 0 && !e.expired(w.now.at) {
				return name, e
			}
		}
	}
	return "", nil
}

// couldTake reports whether a message fits into the queue when that is empty.
func (q *queue) couldTake(m *message) bool {
	size := limit(q.settings, "x-max-length-bytes")
	return q.Type == "stream" || limit(q.settings, "x-max-length") != 0 && (size < 0 || int64(m.bytes) <= size)
}

// undrained returns a queue with a message that should not stay there, or "".
func (w *world) undrained() string {
	for _, name := range sorted(w.now.queues) {
		q := w.now.queues[name]
		// With x-key-on-dead, a dead letter that waits holds up the messages behind it.
		holdsUp := q.settings["x-key-on-dead"] == "hold" && q.Dead > 0
		if q.Type != "stream" && slices.ContainsFunc(q.entries, func(e *entry) bool {
			return e.state != "dead" && !holdsUp || e.state == "dead" && !w.hasNoWay(e, q)
		}) {
			return name + " " + q.contents()
		}
	}
	return ""
}

// hasNoWay reports whether the topology makes a dead letter or a delayed message wait for ever: it has no target, or one that
// has no room for it, or that is filled with others that wait.
func (w *world) hasNoWay(e *entry, q *queue) bool {
	f, a := e.flight, &audit{w: w, before: w.now, after: w.now, moments: []map[string]bool{{}}}
	to, delays := q.delays()
	if f.kind = insisting; delays {
		f.delay, f.waiting = -1, e
		f.keys = f.dueKeys()
	} else {
		to = text(q.settings, "x-dead-letter-exchange")
		if key, ok := q.settings["x-dead-letter-routing-key"].(string); ok {
			f.keys = [][]string{{key}}
		}
		if f.cycle = with(f.cycle, q.Name); e.rejected {
			f.cycle = nil
		}
	}
	return slices.ContainsFunc(a.routes(f, to, f.keys), func(r route) bool {
		targets := slices.DeleteFunc(slices.Clone(r.queues), func(name string) bool { return !delays && slices.Contains(f.cycle, name) })
		return len(targets) == 0 && !delays || slices.ContainsFunc(targets, func(name string) bool {
			t := w.now.queues[name]
			return t != nil && a.mayRefuse(t, f)
		})
	})
}

// checkStream checks that a consumer reads what the census has found, and that retention has done its work without
// further writes. It never deletes the newest segment, nor what has not been written to one.
func (w *world) checkStream(q *queue) {
	most := limit(q.settings, "x-max-length-bytes")
	if q.settings["x-max-age"] != nil {
		most = 0 // all messages are older than any limit of a history
	}
	largest := int64(0)
	for _, e := range q.entries {
		largest = max(largest, int64(e.bytes))
	}
	if most >= 0 && q.bytes() > most+q.segmentBytes+2*(chunkBytes+largest) {
		w.fault("retention", "the stream %s %v still has %d bytes", q.Name, q.settings, q.bytes())
	}
	r := w.newReader(q.Name)
	w.must(r.consume(len(q.entries)+1, amqp.Table{"x-stream-offset": "first"}))
	synctest.Wait()
	if got := w.deliveries([]*reader{r}); !slices.EqualFunc(got, q.entries, func(d delivery, e *entry) bool { return d.message == e.message }) {
		w.fault("lost", "the stream %s has %s, and a consumer gets %d messages", q.Name, q.contents(), len(got))
	}
	for i, e := range q.entries {
		if i > 0 && e.published && q.entries[i-1].published && e.n < q.entries[i-1].n {
			w.fault("order", "the stream %s has %s after %s", q.Name, e.message, q.entries[i-1].message)
		}
	}
	w.must(r.ch.Close())
}
