package queues

import (
	"fmt"
	"strings"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/queue"
	"github.com/warrenmq/warren/internal/storage/store"
)

// With x-key-on-dead: hold, messages wait while one with the same key is a dead letter. See queue/heldkeys.go.

// maxKeyNameBytes is how much of a held key's text is kept.
const maxKeyNameBytes = 255

// holdKey finds out whether a dead letter will hold its key, now that a queue takes it. Called with the lock of
// its source held.
func (d *deadLetter) holdKey(it *Publish) {
	q := d.q
	if q.deleted || d.refused || q.config.HoldKeysBy == "" {
		return
	}
	headers := headersOf(it.Rec)
	key, has := hashOf(headers, q.config.HoldKeysBy)
	if !has || !q.m.HoldsKeyOf(d.Reason, key) {
		return
	}
	if q.m.HeldCount() == queue.MaxHeldKeys-1 {
		q.rt.Logger.Warn("a queue holds as many keys as it can: further dead letters do not hold theirs", "queue", q.Name(), "vhost", q.VHostName(), "held", queue.MaxHeldKeys)
	}
	d.holds, d.key, d.keyName = true, key, keyName(headers, q.config.HoldKeysBy)
}

// end ends a dead letter in its source, once its targets have it. Called with the source's lock held.
func (d *deadLetter) end(w *Worker) {
	q := d.q
	if d.holds {
		q.m.FinishHolding(d.Seq, d.key, d.keyName, &w.out)
	} else {
		q.m.FinishMove(d.Seq, &w.out)
	}
	if d.settled {
		w.out.Facts = w.out.Facts[:0] // only its end, which is in the log already
	}
	if q.config.HoldKeysBy != "" {
		q.m.Dispatch(w.now, &w.out) // messages with other keys may have waited
	}
}

// keyOf is the machine's KeyOf.
func (q *Queue) keyOf(ref uint64, rec []byte) (key uint64, has bool) {
	if rec == nil {
		if rec, has = q.rt.Record(store.Ref(ref)); !has {
			return 0, false
		}
	}
	return hashOf(headersOf(rec), q.config.Key)
}

func keyName(headers []byte, header string) string {
	v, _ := amqp.TableLookup(headers, header)
	name, ok := v.(string)
	if !ok {
		name = fmt.Sprint(v)
	}
	return strings.ToValidUTF8(name[:min(len(name), maxKeyNameBytes)], "")
}

// learnHeldKeys reads the keys that dead letters hold, after a restart. Called with q.mu held.
func (q *Queue) learnHeldKeys() {
	for _, h := range q.m.UnknownHeld() {
		key, name := uint64(h.Seq), "unknown"
		if ref := store.Ref(h.Entry.Ref); q.rt.loadRecord(ref) == nil {
			if rec, ok := q.rt.Record(ref); ok {
				headers := headersOf(rec)
				// A crash may have come between a change of the header and the release of the keys.
				if hash, has := hashOf(headers, q.config.HoldKeysBy); has && !q.m.IsHeld(hash) {
					key, name = hash, keyName(headers, q.config.HoldKeysBy)
				}
			}
		}
		q.m.LearnHeld(h.Seq, key, name)
	}
}

// backFor returns a message's key if a dead letter holds it and the message is that dead letter on its way back, else
// nil. Called with q.mu held.
func (q *Queue) backFor(key uint64, headers []byte) *uint64 {
	if q.m.HeldCount() == 0 || !q.m.IsHeld(key) || !q.diedHere(headers) {
		return nil
	}
	return &key
}

// refuses is Contents.Refuses for a whole message, which may be coming back to its held key. Called with q.mu held.
func (q *Queue) refuses(it *Publish) bool {
	if !q.contents.Refuses(it.BodyBytes) {
		return false
	}
	if q.m == nil || q.m.HeldCount() == 0 {
		return true
	}
	headers := headersOf(it.Rec)
	key, has := hashOf(headers, q.config.HoldKeysBy)
	return !has || q.backFor(key, headers) == nil
}

// diedHere reports whether a message was a dead letter of this queue that may hold its key. Tools that redrive dead letters move the headers
// about the death to others, or leave them out and say that they have redriven the message.
func (q *Queue) diedHere(headers []byte) bool {
	for _, header := range []string{"warren-job", "wrn-generation"} {
		if _, has := amqp.TableLookup(headers, header); has {
			return true
		}
	}
	v, _ := amqp.TableLookup(headers, "x-death")
	deaths, _ := v.(amqp.Array)
	for _, x := range deaths {
		death, _ := x.(amqp.Table)
		name, _ := death.Get("queue")
		if why, _ := death.Get("reason"); name == q.def.Name && why != queue.MaxLen.String() && why != queue.Expired.String() {
			return true
		}
	}
	return false
}

// HeldKeys implements status.KeyHolder.
func (q *Queue) HeldKeys() (list []queue.HeldKey) {
	q.Locked(func(m *queue.Machine) { list = m.HeldKeys() })
	return list
}

// ReleaseKeys implements status.KeyHolder.
func (q *Queue) ReleaseKeys(name string, all bool) (n int, err error) {
	w := q.rt.NewWorker()
	w.Begin()
	q.Locked(func(m *queue.Machine) {
		n = m.ReleaseKeys(name, all, &w.out)
		m.Dispatch(w.now, &w.out)
		w.applyOutput(q)
	})
	w.Finish()
	return n, q.rt.Log.WaitDurable(q.rt.Log.End())
}
