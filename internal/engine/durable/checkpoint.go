package durable

import (
	"github.com/warrenmq/warren/internal/core/queue"
	"github.com/warrenmq/warren/internal/storage/store"
)

// Checkpoint writes the topology and the queues' indexes to a file, so that the next start reads
// the log only from this point on. stop ends it early.
//
// The checkpoint is fuzzy, because work goes on meanwhile. The topology is taken at one instant,
// and the log will be read from there. Each page of a queue is taken later, under the queue's lock,
// so it may already include later changes. Reading the log from the earlier point then repeats
// facts that the page has. This does no harm: a message that is already there stays, and one that
// is already settled is settled again.
func (j *Janitor) Checkpoint(stop func() bool) error {
	start := j.disk.Written()
	defs, queues, from := j.e.Topology()
	c, err := j.disk.BeginCheckpoint(from)
	if err != nil {
		return err
	}
	c.Define(defs)
	logged, err := j.logNotes(queues) // before any page is taken
	if err != nil {
		c.Abandon()
		return err
	}
	start += logged // or they would make the next checkpoint due
	var img queue.Image
	for _, q := range queues {
		if k := q.Keeper(); k != nil {
			next, err := k.Save()
			if err != nil {
				c.Abandon()
				return err
			}
			c.Tails(q.ID(), []uint64{uint64(next)})
			continue
		}
		var at queue.Cursor
		for more := true; more; {
			more = false
			q.Locked(func(m *queue.Machine) {
				if at == (queue.Cursor{}) {
					c.Tails(q.ID(), m.Tails())
				}
				more = m.TakeImage(&at, &img)
			})
			if more {
				c.Page(q.ID(), &img)
			}
			if stop() {
				c.Abandon()
				return nil
			}
		}
	}
	c.Blobs()
	// A page may include what happened just now. That has to be on the disk before a start relies
	// on the page.
	if err := j.disk.WaitDurable(j.disk.End()); err != nil {
		c.Abandon()
		return err
	}
	if err := c.Finish(); err != nil {
		return err
	}
	j.checkpointed.Store(start)
	return nil
}

// logNotes logs again what the queues know besides their pages, because a start reads none of the
// log before the checkpoint. It returns about how many bytes that takes.
func (j *Janitor) logNotes(queues []Queue) (logged int64, err error) {
	var facts []queue.Fact
	for _, q := range queues {
		var at queue.NoteCursor
		for more := true; more && err == nil; {
			more = false
			q.Locked(func(m *queue.Machine) {
				if facts, more = m.TakeNotes(&at, facts[:0]); len(facts) > 0 {
					j.disk.Facts(q.ID(), facts)
					_, bytes := store.FactsBytes(facts)
					logged += int64(bytes)
				}
			})
			if more {
				err = j.disk.WaitRoom()
			}
		}
	}
	return logged, err
}
