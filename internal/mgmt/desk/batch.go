package desk

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/warrenmq/warren/internal/core/deadletter"
	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/platform/clock"
)

// confirmGrace is how long a job that is stopped still waits for the confirms of its batch.
const confirmGrace = 10 * time.Second

// taken is a message that the current batch has taken.
type taken struct {
	message     status.Browsed
	tag, number uint64 // number is that of its publish, or of the publish of its twin
	published   bool
	to          string // the queue it was redriven to, "" if it went to an exchange

	// With skip_duplicates:
	identity *deadletter.Identity // nil if it can have no copies
	twin     *taken               // the copy of it that is sent instead, or nil
	stored   bool                 // a queue has a copy of it
}

// batch works on some messages and returns how many it has handled. It publishes all of them, waits for
// the confirms however long they take, and removes the originals of those that a queue has stored. It
// does the latter also if it fails half way, so that these do not exist twice.
func (j *job) batch(ctx context.Context, m Mover, ids []status.MessageID) (n int, err error) {
	var batch []*taken
	for bytes := 0; n < len(ids) && bytes < batchBytes; n++ {
		t, ok, err := j.take(m, ids[n])
		if err != nil {
			return n, err
		}
		if !ok {
			j.update(func(p *progress) { p.skipped++ })
			continue
		}
		batch = append(batch, t)
		bytes += len(t.message.Body)
	}
	if j.action == "delete" {
		return n, j.end(m, batch, nil)
	}
	err = j.publish(ctx, m, batch)
	patient, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	defer context.AfterFunc(ctx, func() { _ = clock.Sleep(patient, confirmGrace); cancel() })()
	if unanswered := m.Wait(patient); unanswered != nil {
		if patient.Err() != nil {
			j.problem(fmt.Sprintf("the target has not confirmed all messages: up to %d may arrive there, and are also still in this queue", len(batch)))
			unanswered = ctx.Err()
		}
		err = errors.Join(err, unanswered)
	}
	return n, j.end(m, batch, err)
}

// take gets a message. For a copy, it only reads the message.
func (j *job) take(m Mover, id status.MessageID) (t *taken, ok bool, err error) {
	t = &taken{}
	switch j.action {
	case "delete":
		t.tag, ok, err = m.TakeUnread(j.name, id)
	case "copy":
		t.message, ok, err = j.read(id)
	default:
		var msg status.Message
		msg, t.tag, ok, err = m.Take(j.name, id)
		t.message = status.Browsed{ID: id, Exchange: msg.Exchange, Key: msg.Key, Properties: msg.Properties, Body: msg.Body}
	}
	return t, ok, err
}

// read reads a message without taking it.
func (j *job) read(id status.MessageID) (msg status.Browsed, ok bool, err error) {
	_, _, err = j.desk.Broker.Browse(j.vhost, j.name, id, wholeBytes, func(b *status.Browsed) bool {
		if b.ID == id && b.Unreadable == "" && b.BodyBytes <= wholeBytes {
			msg, ok = *b, true
		}
		return false
	})
	return msg, ok, err
}

// publish publishes the copies of a batch, up to the first error.
func (j *job) publish(ctx context.Context, m Mover, batch []*taken) (err error) {
	first := map[deadletter.Identity]*taken{}
	for _, t := range batch {
		if id, ok := j.identityOf(&t.message); ok {
			if t.identity, t.twin, t.stored = &id, first[id], j.sent[id]; t.twin != nil || t.stored {
				continue
			}
			first[id] = t
		}
		c, ok := j.outgoing(&t.message)
		if !ok {
			j.problem(problemNoOrigin)
			continue
		}
		if t.number, err = m.Publish(ctx, c); err != nil {
			return err
		}
		t.published = true
		if j.action == "redrive" && c.Exchange == "" {
			t.to = c.Key
		}
	}
	return nil
}

const noteOtherQueues = "other queues of the exchange may have the refused messages, and get them once more from another job: choose the full queue as its target"

const problemNoOrigin = "some messages do not say in which queue they died: choose a target"

// identityOf returns what a message has in common with its copies. ok is false if the job sends it in any case.
func (j *job) identityOf(m *status.Browsed) (id deadletter.Identity, ok bool) {
	if !j.skipCopies {
		return id, false
	}
	return letterOf(j.name, m).Identity()
}

// end removes the originals whose copies are stored, and returns the others to the queue. failure is why the batch has
// not come to its end, or nil; end returns it with its own.
func (j *job) end(m Mover, batch []*taken, failure error) error {
	var done, back []uint64
	var reached []string
	duplicates, copied := 0, ""
	for _, t := range batch {
		if t.published {
			result := m.Outcome(t.number)
			if t.stored = result == status.Accepted; !t.stored && failure == nil {
				j.problem(whyNotStored(result))
				if result == status.Refused && j.target != nil && j.target.exchange != "" {
					j.note(noteOtherQueues)
				}
			}
		}
		if t.stored = t.stored || j.action == "delete" || t.twin != nil && t.twin.stored; !t.stored {
			back = append(back, t.tag)
			continue
		}
		if done = append(done, t.tag); len(back) == 0 {
			copied = status.FormatMessageID(t.message.ID)
		}
		if t.to != "" {
			reached = append(reached, t.to)
		}
		if t.identity != nil {
			if j.sent[*t.identity] = true; !t.published {
				duplicates++
			}
		}
	}
	if j.action != "copy" {
		if err := m.Settle(done...); err != nil {
			if len(done) > 0 && j.action != "delete" {
				j.problem(fmt.Sprintf("%d messages are in the target, and may also still be in this queue", len(done)))
			}
			return errors.Join(failure, err)
		}
		failure = errors.Join(failure, m.GiveBack(back...))
	}
	// Count the messages only now, so that the queue already agrees with the numbers.
	j.update(func(p *progress) {
		p.done, p.duplicates = p.done+len(done), p.duplicates+duplicates
		if failure == nil { // otherwise they are the rest, which another job can do
			p.skipped += len(back)
		} else if j.action == "copy" && copied != "" {
			p.copied = copied
		}
		for _, queue := range reached {
			p.reach(queue)
		}
	})
	return failure
}

func whyNotStored(r status.Result) string {
	switch r {
	case status.Unroutable:
		return "no queue takes some of the messages: the target does not exist, or nothing is bound to it"
	case status.Duplicate:
		return "the target drops some messages as duplicates, so they stay where they are"
	}
	return "a target is full and refuses messages"
}
