package engine

import (
	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/catalog"
	"github.com/warrenmq/warren/internal/engine/events"
	"github.com/warrenmq/warren/internal/engine/queues"
)

// The catalogue says which queues are paused, so they still are after a restart. An entry has the
// queue's id. So the entry of a deleted queue does not pause another queue of the same name.

// PauseQueue stops or resumes the deliveries to a queue's consumers. The change is durable when it
// returns.
func (e *Engine) PauseQueue(vhost, name, user string, paused bool) error {
	q, _ := e.Queue(vhost, name).(*queues.Queue)
	if q == nil {
		return amqp.ChannelError(amqp.NotFound, "no queue '%s' in vhost '%s'", name, vhost)
	}
	if q.Machine() == nil {
		return amqp.ChannelError(amqp.PreconditionFailed, "queue '%s' in vhost '%s' is of a type that cannot be paused", name, vhost)
	}
	key := catalog.Key{Kind: catalog.PausedQueues, VHost: vhost, Name: name}
	change := catalog.Change{Entry: catalog.Entry{Key: key, Value: amqp.Table{{Key: "id", Value: int64(q.ID())}}}, Delete: !paused}
	if err := e.ChangeCatalog(append(e.outdatedPauses(), change)...); err != nil {
		return err
	}
	if e.events.Wanted() {
		what := "queue.resumed"
		if paused {
			what = "queue.paused"
		}
		e.events.Add(what, user, events.Field("name", name), events.Field("vhost", vhost))
	}
	return nil
}

// pausesChanged pauses or resumes queues after their entries in the catalogue have changed. Called
// without locks.
func (e *Engine) pausesChanged(keys []catalog.Key) {
	for _, k := range keys {
		if k.Kind == catalog.PausedQueues {
			e.applyPause(k)
		}
	}
}

func (e *Engine) applyPause(k catalog.Key) {
	e.policiesMu.Lock() // the last caller has the latest catalogue
	defer e.policiesMu.Unlock()
	q, _ := e.Queue(k.VHost, k.Name).(*queues.Queue)
	if q == nil {
		return
	}
	w := e.rt.NewWorker()
	w.Begin()
	q.SetPaused(&w, e.isPaused(q))
	w.Finish()
}

func (e *Engine) isPaused(q *queues.Queue) bool {
	value, ok := e.Catalog().Get(catalog.Key{Kind: catalog.PausedQueues, VHost: q.VHostName(), Name: q.Name()})
	id, _ := value.Get("id")
	return ok && id == int64(q.ID())
}

// outdatedPauses returns the changes that delete the entries of queues that are gone.
func (e *Engine) outdatedPauses() (changes []catalog.Change) {
	for _, entry := range e.Catalog().Of(catalog.PausedQueues) {
		if q, _ := e.Queue(entry.VHost, entry.Name).(*queues.Queue); q == nil || !e.isPaused(q) {
			changes = append(changes, catalog.Change{Entry: entry, Delete: true})
		}
	}
	return changes
}

// restorePauses is part of a start. After a start, the ids of transient queues are given out again,
// so the entries of such queues have to be deleted first.
func (e *Engine) restorePauses() error {
	for _, entry := range e.Catalog().Of(catalog.PausedQueues) {
		e.applyPause(entry.Key)
	}
	if changes := e.outdatedPauses(); len(changes) > 0 {
		return e.ChangeCatalog(changes...)
	}
	return nil
}
