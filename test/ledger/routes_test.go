package ledger

import (
	"maps"
	"slices"
	"time"

	"github.com/warrenmq/warren/internal/core/exchange"
	"github.com/warrenmq/warren/internal/core/topology"
)

// The test routes by its own record of exchanges and bindings, so it notices if the broker forgets one.

type exchangeModel struct {
	kind    exchange.Type
	durable bool
	args    table
	// seen are the values by which it may take a message for a duplicate.
	seen map[string][]sighting
	// passed are the messages that an exchange of type x-recent-history may remember.
	passed []flight
}

type sighting struct {
	lasts bool      // it survives a restart wherever a persistent message would
	until time.Time // zero: for ever
}

type binding struct {
	source, to string
	toExchange bool
	key        string
	k          string // for a headers exchange: the value of the header "k"
}

// routing returns the type that chooses the bindings.
func (x *exchangeModel) routing() exchange.Type {
	if x.kind == exchange.Delayed {
		return exchange.Type(text(x.args, "x-delayed-type"))
	}
	return x.kind
}

// exchangeSettings returns the arguments of an exchange with what its policy adds.
func (w *world) exchangeSettings(c *census, name string) table {
	x, policy := w.exchanges[name], w.policies[c.policyOf[name]].definition
	settings := table{"parking-queue": policy["parking-queue"]}
	for _, k := range topology.ExchangeKeys {
		settings[k.Argument] = policy[k.Policy]
	}
	maps.Copy(settings, x.args)
	switch x.kind {
	case exchange.Delayed:
		settings[exchange.DelayedArg] = true
	case exchange.Deduplication:
		settings[exchange.DedupArg] = true
	}
	return settings
}

// route is one way in which the exchanges may have routed a message.
type route struct {
	queues  []string
	passed  []string // exchanges
	stopped []string // exchanges that took it for a duplicate
}

// routing is a message on its way through the exchanges.
type routing struct {
	*audit
	flight
	keys    []string
	missing map[string]bool // queues and exchanges that are not there at that moment
	lasts   bool            // it would survive a restart
}

// routes returns all the ways in which a message may have been routed during the step.
func (a *audit) routes(f flight, exchange string, keys [][]string) (all []route) {
	for _, missing := range a.moments {
		for _, k := range keys {
			r := routing{a, f, k, missing, f.persistent}
			found := r.from(route{}, []string{exchange})
			if f.headers[dedupHeader] != "" && slices.ContainsFunc(found, a.keepsNothing) {
				r.lasts = false
				found = r.from(route{}, []string{exchange})
			}
			all = append(all, found...)
		}
	}
	return all
}

func (a *audit) keepsNothing(r route) bool {
	return !slices.ContainsFunc(r.queues, func(name string) bool { return a.queue(name) == nil || a.queue(name).Durable })
}

// from completes a route, which has still to visit some exchanges.
func (r routing) from(so route, visit []string) (all []route) {
	if len(visit) == 0 {
		return []route{so}
	}
	name, rest := visit[0], visit[1:]
	x := r.w.exchanges[name]
	if x == nil || r.missing[name] || slices.Contains(so.passed, name) {
		return r.from(so, rest)
	}
	so.passed = with(so.passed, name)
	settings := r.w.exchangeSettings(r.after, name)
	if (r.kind == publishing || r.original != nil) && settings[exchange.DedupArg] == true && r.knows(x) {
		stopped := so
		stopped.stopped = with(so.stopped, name)
		all = r.from(stopped, rest)
	}
	if r.delay > 0 && settings[exchange.DelayedArg] == true {
		waits := so
		waits.queues = with(so.queues, delayQueue(name))
		if all = append(all, r.from(waits, rest)...); r.kind == publishing {
			return all // only a publisher is promised the delay
		}
	}
	for _, chosen := range r.choices(name, x) {
		next, visit := so, rest
		for _, b := range chosen {
			if b.toExchange {
				visit = with(visit, b.to)
			} else {
				next.queues = with(next.queues, b.to)
			}
		}
		if alternate := text(settings, "alternate-exchange"); len(chosen) == 0 && alternate != "" && name != "" {
			visit = with(visit, alternate)
		}
		all = append(all, r.from(next, visit)...)
	}
	return all
}

// knows reports whether an exchange has routed a twin of the message that can stand for it.
func (r routing) knows(x *exchangeModel) bool {
	return slices.ContainsFunc(x.seen[r.headers[dedupHeader]], func(s sighting) bool {
		return (s.until.IsZero() || s.until.After(r.before.at)) && (s.lasts || !r.lasts)
	})
}

// choices returns the sets of bindings of which an exchange uses one.
func (r routing) choices(name string, x *exchangeModel) [][]binding {
	var matching []binding
	if name == "" {
		for _, key := range r.keys {
			if r.queue(key) != nil && !r.missing[key] {
				matching = append(matching, binding{to: key})
			}
		}
		return [][]binding{matching}
	}
	how := exchangeKinds()[x.routing()].routes
	for _, b := range r.w.bindings {
		if b.source != name || r.missing[b.to] {
			continue
		}
		hasKey := slices.Contains(r.keys, b.key)
		if how == byKey && hasKey || how == byTopic && (hasKey || b.key == "*" || b.key == "#") ||
			how == byHeaders && (b.k == "" || b.k == r.headers["k"]) || how == everyBinding || how == oneBinding {
			matching = append(matching, b)
		}
	}
	if how == oneBinding && len(matching) > 1 {
		return slices.Collect(slices.Chunk(matching, 1))
	}
	return [][]binding{matching}
}

// with returns a set with one more name, and leaves the old one as it is.
func with(names []string, name string) []string {
	if slices.Contains(names, name) {
		return names
	}
	return append(slices.Clip(names), name)
}
