package ledger

import (
	"reflect"
	"slices"
	"time"

	"github.com/warrenmq/warren/internal/core/exchange"
)

// These are the rules by which a message may travel during one step. The audit follows every way
// that they permit. That tells it where copies may appear, and whether some way explains what it finds.

// flight is a message on its way.
type flight struct {
	*message
	keys       [][]string // the routing keys that it may have
	ttl, delay int64
	cycle      []string // the queues that it has died in since it was last rejected
	refusers   []string // the queues with reject-publish-dlx that have passed it on
	hops       int
	kind       flightKind
	original   *entry // set if a job moves it without saying that it has been accepted once, so that it can be a duplicate
	parked     bool   // it is in a parking queue, or on its way there
	waiting    *entry // set while it leaves this entry, whose targets may have got it one by one
}

type flightKind int

const (
	dying      flightKind = iota // a dead letter that full queues may refuse
	insisting                    // a dead letter or delayed message that waits for full queues
	publishing                   // confirmed, so no queue has refused it
	moving                       // a job has removed the original, so no queue has refused it, and one has it
)

// verdict says whether a message is accounted for. Each debt is a drop, with the counters of which one has to show it.
type verdict struct {
	ok    bool
	debts [][]string
}

func found() verdict { return verdict{ok: true} }

func dropped(counter string) verdict { return verdict{true, [][]string{{counter}}} }

// or is for two explanations of which one is true.
func (v verdict) or(o verdict) verdict {
	switch {
	case !o.ok || v.ok && len(v.debts) == 0:
		return v
	case !v.ok || len(o.debts) == 0:
		return o
	}
	return verdict{true, [][]string{slices.Concat(slices.Concat(v.debts...), slices.Concat(o.debts...))}}
}

func (v verdict) and(o verdict) verdict {
	return verdict{v.ok && o.ok, slices.Concat(v.debts, o.debts)}
}

// send explains a message that goes to an exchange. nowhere says that perhaps no queue has taken it, and refused that
// perhaps one was full.
func (a *audit) send(f flight, to string, keys [][]string) (v verdict, nowhere, refused bool) {
	arrivals := map[string]verdict{}
	for _, r := range a.routes(f, to, keys) {
		a.passes(f, r)
		all, some, certain := found(), verdict{}, false
		for _, name := range r.queues {
			q := a.queue(name)
			if q == nil {
				all, certain = verdict{}, true
				continue
			}
			if f.dead() && slices.Contains(f.cycle, name) {
				continue
			}
			full := a.mayRefuse(q, f)
			arrival, known := arrivals[name]
			if !known {
				arrival = a.offer(f, q, full)
				arrivals[name] = arrival
			}
			refused = refused || full
			some = some.or(arrival)
			if f.original != nil && a.hasTwin(f, q) {
				arrival = arrival.or(dropped("deduplicated in " + name))
			}
			if !full || f.kind != dying {
				all, certain = all.and(arrival), true
			}
		}
		for _, name := range r.stopped {
			all, certain = all.and(dropped("deduplicated in "+name)), true
		}
		if !certain {
			all, nowhere = some, true
		}
		all.ok = all.ok && (some.ok || f.kind != moving)
		v = v.or(all)
	}
	return v, nowhere, refused
}

// dead reports whether the message has just died, so that it must not close a cycle.
func (f flight) dead() bool { return (f.kind == dying || f.kind == insisting) && f.delay >= 0 }

// passes lets the exchanges of a route remember a message.
func (a *audit) passes(f flight, r route) {
	for _, name := range r.passed {
		if x := a.w.exchanges[name]; x.routing() == exchange.RecentHistory {
			a.remembered = append(a.remembered, func() { x.remember(f) })
		}
	}
}

func (x *exchangeModel) remember(f flight) {
	f.waiting, f.original, f.refusers, f.hops = nil, nil, nil, 0
	same := 0
	for _, o := range x.passed {
		if o.message == f.message && o.ttl == f.ttl && o.delay == f.delay && slices.Equal(o.cycle, f.cycle) && slices.EqualFunc(o.keys, f.keys, slices.Equal) {
			same++
		}
	}
	if int64(same) < limit(x.args, "x-recent-history-length") {
		x.passed = append(x.passed, f)
	}
}

// offer explains a message that is routed to a queue.
func (a *audit) offer(f flight, q *queue, full bool) verdict {
	from := f.waiting
	f.waiting, f.original = nil, nil
	if from != nil && from.reached[q.past] {
		return found()
	}
	for _, q := range a.versions(q) {
		if g := f; full && q.settings["x-overflow"] == "reject-publish-dlx" && !slices.Contains(f.refusers, q.Name) {
			g.refusers = with(f.refusers, q.Name)
			a.die(g, q, overLimit)
		}
	}
	v := a.arrive(f, q)
	if from == nil {
		return v
	}
	if from.perhaps[q.past] || from.step == 0 {
		return found()
	}
	a.offered = append(a.offered, offered{from, q, v})
	return v
}

// arrive explains a message that a queue does not refuse.
func (a *audit) arrive(f flight, q *queue) (v verdict) {
	at := spot{f.message, q.Name}
	if a.expected[at]++; f.parked {
		a.parked[at]++
	}
	a.visited = append(a.visited, place{f, q.Name, a.after.at, a.bound != nil, time.Time{}})
	if len(a.fresh[at]) > 0 || a.restart && !q.keeps(f.message) {
		v = found()
	}
	if f.kind == moving && !q.couldTake(f.message) { // it does not dead-letter such a copy
		v = v.or(dropped("dropped in " + q.Name))
	}
	if a.changed[q.Name] && a.discards(q) {
		v = v.or(dropped("discarded: queue_deleted"))
	}
	for _, q := range a.versions(q) {
		if f.kind != moving && f.hops == 0 && a.hasTwin(f, q) { // a dead letter is never a duplicate
			v = v.or(dropped("deduplicated in " + q.Name))
		}
		ttl := q.ttl(f)
		v = v.or(a.leave(f, q, ttl >= 0 && millis(ttl) <= a.after.at.Sub(a.before.at)))
	}
	return v
}

// versions returns a queue with each of the settings that it had during the step. A policy reaches one queue after the
// other, so the dead letters of one can find another as it was. And policies cease to apply to a queue that begins to park.
func (a *audit) versions(q *queue) []*queue {
	if was := a.before.queues[q.Name]; was != nil && was != q && was.past == q.past && !reflect.DeepEqual(was.settings, q.settings) {
		return []*queue{q, was}
	}
	return []*queue{q}
}

// hasTwin reports whether a queue may drop a message as a duplicate. The twin has to be as good: a consumer can still get
// it, and it survives a restart if the message would.
func (a *audit) hasTwin(f flight, q *queue) bool {
	value := f.headers[dedupHeader]
	if value == "" || q.settings[exchange.DedupArg] != true {
		return false
	}
	good := func(m *message) bool { return m.headers[dedupHeader] == value && (q.keeps(m) || !q.keeps(f.message)) }
	if was := a.before.queues[q.Name]; was != nil && slices.ContainsFunc(was.entries, func(e *entry) bool {
		return e != f.original && good(e.message) && e.state != "dead" && (e.state == "unacked" || !a.shownExpired(e))
	}) {
		return true
	}
	// The twin may have arrived during the step. It may even be another copy of this message, which has come on another way.
	return slices.ContainsFunc(a.travellers, func(m *message) bool {
		return good(m) && a.arrivals(q) > 0 && (m != f.message || f.original == nil && a.expected[spot{m, q.Name}]+len(a.fresh[spot{m, q.Name}]) > 1 || f.kind == insisting)
	})
}

// shownExpired reports whether an entry had certainly expired before the step.
func (a *audit) shownExpired(e *entry) bool {
	return e.step != 0 && !e.deadline.IsZero() && e.deadline.Add(e.vague).Before(a.before.at)
}

type reason int

const (
	overLimit reason = iota // of time, length or deliveries
	rejected
	queueExpired
)

// leave explains a message that may have left a queue by itself.
func (a *audit) leave(f flight, q *queue, expired bool) (v verdict) {
	if q.Type == "stream" {
		if limit(q.settings, "x-max-length-bytes") >= 0 || q.settings["x-max-age"] != nil {
			v = dropped("discarded: retention")
		}
		return v
	}
	deliveries := q.deliveryLimit(f)
	if expired || a.mayDropHead(q, f) || deliveries >= 0 && int64(q.deliveries[f.message]) > deliveries {
		v = a.die(f, q, overLimit)
	}
	if a.expired[q.past] {
		v = v.or(a.die(f, q, queueExpired))
	}
	return v
}

// die explains a message that leaves a queue as a dead letter.
func (a *audit) die(f flight, q *queue, why reason) verdict {
	f.parked = false
	if x, delays := q.delays(); delays {
		return a.release(f, q, x)
	}
	if f.hops++; f.hops > maxHops {
		return verdict{}
	}
	f.ttl, f.kind, f.cycle, f.delay = -1, dying, with(f.cycle, q.Name), max(f.delay, 0)
	if why == rejected {
		f.cycle = nil
	}
	to, hasExchange := q.settings["x-dead-letter-exchange"].(string)
	switch {
	case why == queueExpired:
		return a.parkFrom(f, q, dropped("discarded: queue_deleted").or(dropped("dropped in "+q.Name)))
	case why == rejected && !hasExchange:
		return dropped("discarded: rejected")
	case !hasExchange:
		return a.parkFrom(f, q, dropped("dropped in "+q.Name))
	}
	if key, ok := q.settings["x-dead-letter-routing-key"].(string); ok {
		f.keys = [][]string{{key}}
	}
	if q.atLeastOnce() {
		f.kind = insisting
	}
	v, nowhere, _ := a.send(f, to, f.keys)
	if f.waiting != nil && len(f.waiting.perhaps) > 0 && nowhere {
		return found()
	}
	if nowhere && f.kind == dying {
		v = v.or(a.parkFrom(f, q, dropped("dropped in "+q.Name)))
	}
	return v
}

// maxHops bounds how often a message dies in one step. Only a cycle of queues that refuse it gets that far.
const maxHops = 9

// release explains a message whose delay is over.
func (a *audit) release(f flight, q *queue, x string) verdict {
	f.kind, f.delay = insisting, -1
	v, nowhere, _ := a.send(f, x, f.dueKeys())
	if nowhere {
		parking := ""
		if a.w.exchanges[x] != nil {
			parking = text(a.w.exchangeSettings(a.after, x), "parking-queue")
		}
		f.ttl = -1
		v = v.or(a.park(f, q, parking, dropped("unroutable")))
	}
	return v
}

// dueKeys returns the keys that may route a delayed message when it is due.
func (f flight) dueKeys() [][]string {
	if f.waiting != nil && f.waiting.movedWith != "" {
		return [][]string{{f.waiting.movedWith}}
	}
	return f.keys
}

// parkFrom is park for the parking queue of a queue. If that queue parks messages itself, the management API shows no
// policy for it, but the key parking-queue still applies.
func (a *audit) parkFrom(f flight, q *queue, otherwise verdict) verdict {
	name := text(q.settings, "x-parking-queue")
	v := a.park(f, q, name, otherwise)
	if q.Arguments["x-parking-queue"] == nil && q.parks {
		for _, p := range sorted(a.w.policies) {
			if other := text(a.w.policies[p].definition, "parking-queue"); other != "" && other != name {
				v = v.or(a.park(f, q, other, otherwise))
			}
		}
	}
	return v
}

// park explains a message that no dead-letter exchange takes. otherwise is what happens without a parking queue.
func (a *audit) park(f flight, from *queue, name string, otherwise verdict) verdict {
	if name == "" || name == from.Name || slices.Contains(f.cycle, name) {
		return otherwise
	}
	q := a.queue(name)
	if q == nil {
		if a.mayLackRoom() {
			return otherwise
		}
		return verdict{}
	}
	f.keys, f.waiting, f.kind, f.parked = [][]string{{name}}, nil, dying, true
	q.parks = true
	full := a.mayRefuse(q, f)
	v := a.offer(f, q, full)
	if again := a.after.queues[name]; again != nil && again.past != q.past { // it has ended, and the broker has made another
		v = v.or(a.offer(f, again, false))
	}
	if full || a.changed[name] && a.mayLackRoom() {
		v = v.or(otherwise)
	}
	return v
}

// mayLackRoom reports whether the limit of queues may have kept the broker from making one.
func (a *audit) mayLackRoom() bool {
	return a.w.maxQueues > 0 && len(a.before.queues)+len(a.changed) >= a.w.maxQueues
}

// exceeds reports whether a queue may have been over a length limit, had it got more messages and bytes.
func (a *audit) exceeds(q *queue, settings table, more int, moreBytes int64) bool {
	length, size := limit(settings, "x-max-length"), limit(settings, "x-max-length-bytes")
	if q.Type == "stream" || length < 0 && size < 0 {
		return false
	}
	messages, bytes := a.arrivals(q)+more, int64(a.arrivals(q))*a.largest+moreBytes
	if was := a.before.queues[q.Name]; was != nil {
		messages, bytes = messages+len(was.entries), bytes+was.bytes()
	}
	return length >= 0 && int64(messages) > length || size >= 0 && bytes > size
}

func (a *audit) mayRefuse(q *queue, f flight) bool {
	_, operator := a.w.policies["operator"] // its length limit makes a parking queue keep what it has
	return slices.ContainsFunc(a.versions(q), func(q *queue) bool {
		return (q.refusesWhenFull() || q.parks && operator) && a.exceeds(q, q.settings, 1, int64(f.bytes))
	})
}

// mayDropHead reports whether a queue may have dropped messages at a length limit. A classic queue does that for a new limit
// even if it refuses messages when it is full.
func (a *audit) mayDropHead(q *queue, f flight) bool {
	asked := q.asked(f.parked)
	return (!refuses(q.Type, asked) || q.Type == "classic" && a.lowered(q.Name)) && a.exceeds(q, asked, 0, 0)
}

// lowered reports whether a length limit of a queue is new, or lower than before.
func (a *audit) lowered(name string) bool {
	was, is := a.before.queues[name], a.after.queues[name]
	return was != nil && is != nil && slices.ContainsFunc([]string{"x-max-length", "x-max-length-bytes"}, func(key string) bool {
		return limit(is.settings, key) >= 0 && (limit(was.settings, key) < 0 || limit(is.settings, key) < limit(was.settings, key))
	})
}

// arrivals returns how many messages a queue has taken during the step, at most.
func (a *audit) arrivals(q *queue) int {
	was, is := a.before.queues[q.Name], a.after.queues[q.Name]
	switch {
	case a.restart || is == nil || was != nil && was.past != is.past:
		return 1000 // its counter has ended
	case was == nil:
		return is.Stats.Publish
	}
	return is.Stats.Publish - was.Stats.Publish
}
