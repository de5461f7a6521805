package engine

import (
	"fmt"
	"strings"

	"github.com/warrenmq/warren/internal/core/catalog"
	"github.com/warrenmq/warren/internal/core/topology"
	"github.com/warrenmq/warren/internal/engine/policy"
	"github.com/warrenmq/warren/internal/engine/queues"
	"github.com/warrenmq/warren/internal/storage/store"
)

// A data directory keeps its format until 'warren upgrade-format', and some features wait for that.
// A request that asks for one of them directly is refused. Where no request can be refused (a stored
// or imported policy, a queue that is declared under it, a message's priority), the log says it.

// checkFormat returns a catalog.InvalidError for a policy that could not do what it says to a queue
// that exists. Called without locks, because matching may take a while.
func (e *Engine) checkFormat(changes []catalog.Change) error {
	if !e.rt.Log.Keeps() || e.rt.Log.Format() >= store.FormatWithSubqueues {
		return nil
	}
	for _, ch := range changes {
		vh := e.vhost(ch.VHost)
		if ch.Delete || ch.Kind != catalog.Policies || vh == nil {
			continue
		}
		next := e.Catalog().Clone()
		if err := next.Put(ch.Entry); err != nil {
			return nil //nolint:nilerr // applyChanges reports it
		}
		vh.mu.RLock()
		before, defs := vh.policies, vh.top.Queues()
		vh.mu.RUnlock()
		after := policy.Compile(next, ch.VHost, before)
		for _, def := range defs {
			p := after.ToQueue(def)
			if p.Names().User != ch.Name {
				continue
			}
			key := def.Runtime.(*queues.Queue).Withheld(p)
			if _, asks := p.User.Definition.Get(key); asks {
				return &catalog.InvalidError{Key: ch.Key, Err: fmt.Errorf(
					"'%s' would have no effect on the durable queue '%s' in a data directory of this format: %s", key, def.Name, store.UpgradeAdvice)}
			}
		}
	}
	return nil
}

// warnStored is part of a start. It logs what the data directory asks for and does not get.
func (e *Engine) warnStored() {
	if missing := store.MissingFeatures(e.rt.Log.Format()); len(missing) > 0 {
		e.rt.Logger.Warn("the data directory has an old format, in which some features are off; to use them, "+store.UpgradeAdvice,
			"format", e.rt.Log.Format(), "features", strings.Join(missing, "; "))
	}
	for _, vh := range e.vhosts { // without a lock: nobody else uses the engine yet
		warn := func(kind, name string, ignored []topology.IgnoredArg) {
			for _, a := range ignored {
				e.rt.Logger.Warn("a stored argument has no effect, and would be refused in a new "+kind,
					kind, name, "vhost", vh.name, "argument", a.Name, "reason", a.Reason)
			}
		}
		for _, q := range vh.top.Queues() {
			warn("queue", q.Name, q.Ignored)
			q.Runtime.(*queues.Queue).WarnRestored()
		}
		for _, x := range vh.top.Exchanges() {
			warn("exchange", x.Name, x.Ignored)
		}
	}
}
