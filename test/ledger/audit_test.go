package ledger

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing/synctest"
	"time"

	"github.com/warrenmq/warren/internal/core/exchange"
)

// syncedAfter is when a crash can no longer undo what nobody has waited for, such as an acknowledgement.
const syncedAfter = 2 * time.Second

// step is what the test has done between two censuses.
type step struct {
	acked, rejected []delivery
	emptied         string    // a queue that is purged or deleted
	used            string    // a queue that does not count as idle
	deleted         string    // an exchange
	bound           *binding  // new
	closed          []*reader // their deliveries go back
	policy          bool
	restart, crash  bool
}

// spot is a message in a queue.
type spot struct {
	*message
	queue string
}

// place is where a message may have been.
type place struct {
	flight
	queue    string
	at       time.Time
	replayed bool      // by x-recent-history, out of its memory
	deadline time.Time // of the entry that it was there, if a census has seen it
}

// offered is a target of an entry that waits for its targets.
type offered struct {
	from *entry
	to   *queue
	verdict
}

type debt struct {
	*message
	counters []string
}

// audit compares two censuses.
type audit struct {
	w *world
	step
	before, after *census
	publishes     []*publish

	changed    map[string]bool   // queues that have come or gone
	expired    map[*past]bool    // queues that have expired
	moments    []map[string]bool // what may have been missing at some moment of the step
	fresh      map[spot][]*entry // entries that were not there before
	travellers []*message        // that were published, or whose entries have changed
	largest    int64             // of their bodies

	expected   map[spot]int // how many fresh entries the rules explain
	parked     map[spot]int // how many of those by parking
	visited    []place
	offered    []offered
	remembered []func()
	debts      []debt
}

// did ends a step: it waits until the broker is idle, and audits what has happened.
func (w *world) did(s step, format string, args ...any) {
	w.rest()
	w.steps++
	w.note("%3d %6.1fs  %s", w.steps, time.Since(w.began).Seconds(), fmt.Sprintf(format, args...))
	deliveries := w.deliveries(slices.Concat(w.readers, s.closed))
	a := &audit{w: w, step: s, before: w.now, publishes: w.answers(), changed: map[string]bool{}, expired: map[*past]bool{},
		fresh: map[spot][]*entry{}, expected: map[spot]int{}, parked: map[spot]int{}}
	a.after = w.takeCensus(s.restart)
	a.narrate()
	a.matchQueues()
	a.countDeliveries(deliveries)
	a.matchEntries()
	a.checkPublishes()
	a.checkDepartures()
	a.followOrphans()
	a.followWaiting()
	a.markParked()
	a.checkCopies()
	a.checkCounters()
	a.checkOrder()
	a.carryOver()
}

// rest waits until the broker is idle. A confirm may need a moment of the bubble's time, because the log gathers writes.
func (w *world) rest() {
	synctest.Wait()
	for i := 0; i < 20 && !w.alarm && (w.jobRuns() || slices.ContainsFunc(w.pending, func(p *publish) bool { return p.outcome() == "" })); i++ {
		pass(5 * time.Millisecond)
		synctest.Wait()
	}
}

// narrate adds to the history what has changed.
func (a *audit) narrate() {
	var parts []string
	for _, p := range a.publishes {
		if p.answer != confirmed {
			parts = append(parts, fmt.Sprint(p.message, " ", p.answer))
		}
	}
	for _, name := range a.names() {
		if is := a.after.queues[name].contents(); is != a.before.queues[name].contents() {
			parts = append(parts, name+" "+is)
		}
	}
	for _, name := range sorted(a.after.counters) {
		if n := a.counted(name); n > 0 {
			parts = append(parts, fmt.Sprintf("%s +%d", name, n))
		}
	}
	if len(parts) > 0 {
		a.w.note("                 -> %s", strings.Join(parts, "; "))
	}
}

func (a *audit) names() []string {
	all := map[string]*queue{}
	maps.Copy(all, a.before.queues)
	maps.Copy(all, a.after.queues)
	return sorted(all)
}

// queue returns a queue as it was during the step, nil if there was none.
func (a *audit) queue(name string) *queue {
	was, is := a.before.queues[name], a.after.queues[name]
	if was != nil && (is == nil || is.past != was.past) {
		return was
	}
	return is
}

// matchQueues finds the queues that have come and gone, and checks that they were allowed to.
func (a *audit) matchQueues() {
	made := false
	for _, name := range a.names() {
		was, is := a.before.queues[name], a.after.queues[name]
		if was != nil && is != nil && was.Durable == is.Durable && reflect.DeepEqual(was.Arguments, is.Arguments) && (!a.restart || was.Durable) {
			is.past = was.past
		} else {
			a.changed[name] = true
			if was != nil {
				a.checkEnd(was)
			}
			if is != nil {
				is.past = &past{idleSince: a.before.at, had: map[string]bool{}, deliveries: map[*message]int{}}
				made = made || !strings.HasPrefix(name, delayPrefix) && !a.crash
			}
		}
		if is != nil {
			a.updatePast(was, is)
		}
	}
	for _, q := range a.after.queues {
		if named := a.after.queues[text(q.settings, "x-parking-queue")]; named != nil && a.restart {
			named.parks = true // a start takes it for one if it has messages
		}
	}
	visible := slices.DeleteFunc(sorted(a.after.queues), func(name string) bool { return strings.HasPrefix(name, delayPrefix) })
	if most := a.w.maxQueues; made && most > 0 && len(visible) > most {
		a.w.fault("limit", "max-queues is %d, and there are %v", most, visible)
	}
	a.moments = []map[string]bool{{}}
	if a.restart {
		transient := map[string]bool{}
		for name, x := range a.w.exchanges {
			transient[name] = !x.durable
		}
		a.moments = append(a.moments, transient)
	}
	for _, name := range sorted(a.changed) {
		for _, moment := range a.moments {
			without := maps.Clone(moment)
			without[name] = true
			a.moments = append(a.moments, without)
		}
	}
}

func (a *audit) updatePast(was, is *queue) {
	for name := range is.settings {
		is.had[name] = true
	}
	if bytes := limit(is.settings, "x-stream-max-segment-size-bytes"); bytes < 0 {
		is.segmentBytes = 500_000_000
	} else {
		is.segmentBytes = max(is.segmentBytes, bytes)
	}
	// A new or shorter expiry counts from when it is set.
	sooner := was != nil && (limit(was.settings, "x-expires") < 0 || limit(is.settings, "x-expires") < limit(was.settings, "x-expires"))
	if sooner || is.Consumers > 0 || is.Name == a.used {
		is.idleSince = a.after.at
	}
}

// checkEnd checks that a queue had a reason to go.
func (a *audit) checkEnd(q *queue) {
	expires := limit(q.asked(slices.ContainsFunc(q.entries, func(e *entry) bool { return e.parkedHere })), "x-expires")
	switch {
	case a.discards(q), a.restart && !q.Durable:
		if q.AutoDelete {
			a.w.queueExpired = a.after.at
		}
	case expires >= 0 && !q.idleSince.Add(millis(expires)).After(a.after.at):
		a.expired[q.past], a.w.queueExpired = true, a.after.at
	default:
		a.w.fault("queue lost", "%s is gone with %d messages, after %v without use; its expiry was %d ms",
			q.Name, len(q.entries), a.after.at.Sub(q.idleSince), limit(q.settings, "x-expires"))
		a.expired[q.past] = true // one fault is enough
	}
}

// discards reports whether the user has told the broker to throw the messages of a queue away.
func (a *audit) discards(q *queue) bool {
	return q.Name == a.emptied || a.deleted != "" && q.Name == delayQueue(a.deleted) || q.AutoDelete && q.Consumers > 0 && a.changed[q.Name]
}

// countDeliveries keeps the most deliveries that a delivery limit may have counted. When a consumer goes, it may have
// deliveries that it has not seen.
func (a *audit) countDeliveries(deliveries []delivery) {
	for _, d := range deliveries {
		if q := a.queue(d.queue); q != nil {
			q.deliveries[d.message]++
		}
	}
	for _, r := range a.closed {
		if q := a.queue(r.queue); q != nil && r.consumes && len(a.closed) > 1 {
			for _, m := range a.w.messages {
				q.deliveries[m]++
			}
		}
	}
}

// matchEntries finds the entries that are new.
func (a *audit) matchEntries() {
	for _, p := range a.publishes {
		a.travellers = append(a.travellers, p.message)
	}
	for _, name := range a.names() {
		was, is := a.before.queues[name], a.after.queues[name]
		if is != nil {
			for _, e := range is.entries {
				if old := was.has(e); old != nil && !a.changed[name] {
					e.stay, e.parked = old.stay, old.parkedHere
				} else {
					a.admit(e, is)
				}
			}
		}
		if was != nil {
			for _, e := range was.entries {
				if now := is.has(e); now == nil || now.state == "dead" || a.changed[name] {
					a.travellers = append(a.travellers, e.message)
				}
			}
		}
	}
	if a.bound != nil {
		for _, f := range a.w.exchanges[a.bound.source].passed {
			a.travellers = append(a.travellers, f.message)
		}
	}
	for _, m := range a.travellers {
		a.largest = max(a.largest, int64(m.bytes))
	}
}

func (a *audit) admit(e *entry, q *queue) {
	e.stay = &stay{step: a.w.steps, since: a.before.at, vague: a.after.at.Sub(a.before.at), keyedBy: q.keyedBy(a.w.oldFormat), unranked: a.w.oldFormat,
		reached: map[*past]bool{}, perhaps: map[*past]bool{}}
	e.published = e.life == "" && !e.released && slices.ContainsFunc(a.publishes, func(p *publish) bool { return p.message == e.message })
	e.nacked = slices.ContainsFunc(a.publishes, func(p *publish) bool { return p.message == e.message && p.answer == nacked })
	ttl := q.ttl(e.flight)
	if was := a.before.queues[q.Name]; was != nil && was.ttl(e.flight) != ttl {
		e.vague = time.Hour // it may have arrived before the policy
		if old := was.ttl(e.flight); old >= 0 && (ttl < 0 || old < ttl) {
			ttl = old
		}
	}
	if ttl >= 0 {
		e.deadline = e.since.Add(millis(ttl))
	}
	if was := a.before.queues[q.Name]; was != nil && e.life != "" && a.isBack(e, was, q) {
		e.step = -1
	}
	if a.crash {
		if e.step = 0; ttl >= 0 || q.had["x-message-ttl"] {
			e.deadline = e.since
		}
	}
	at := spot{e.message, q.Name}
	a.fresh[at], a.travellers = append(a.fresh[at], e), append(a.travellers, e.message)
}

// isBack reports whether an entry is the dead letter that has held its key until now.
func (a *audit) isBack(e *entry, was, is *queue) bool {
	key := e.headers[e.keyedBy]
	return !a.policy && !a.restart && slices.Contains(was.held, key) && !slices.Contains(is.held, key) && a.emptied != is.Name &&
		!slices.ContainsFunc(is.entries, func(o *entry) bool { return o != e && was.has(o) == nil && o.headers[e.keyedBy] == key })
}

// settle records a verdict. what describes the message if it is lost.
func (a *audit) settle(m *message, v verdict, what string) {
	if !v.ok {
		a.w.fault("lost", "%s %s", m.describe(), what)
		return
	}
	for _, counters := range v.debts {
		a.debts = append(a.debts, debt{m, counters})
	}
}

func (a *audit) checkPublishes() {
	for _, p := range a.publishes {
		f := flight{message: p.message, keys: [][]string{p.firstKeys}, ttl: p.ttl, delay: p.delay, kind: publishing}
		v, nowhere, refused := a.send(f, p.exchange, f.keys)
		switch p.answer {
		case confirmed:
			if nowhere {
				v = v.or(dropped("unroutable"))
			}
			a.settle(p.message, v, "is confirmed, and is not in all queues that it is routed to")
			a.sighted(f, a.routes(f, p.exchange, f.keys))
		case nacked:
			if !refused {
				a.w.fault("refused", "%s is nacked, and none of its queues is full", p.describe())
			}
		case returned:
			if !nowhere && p.delay == 0 {
				a.w.fault("refused", "%s is returned, and there is a queue for it", p.describe())
			}
		}
	}
	if b := a.bound; b != nil {
		for _, f := range a.w.exchanges[b.source].passed {
			if f.kind = moving; b.toExchange {
				a.send(f, b.to, f.keys)
			} else {
				a.offer(f, a.queue(b.to), a.mayRefuse(a.queue(b.to), f))
			}
		}
	}
}

// sighted notes that exchanges may know the value of a stored message from now on.
func (a *audit) sighted(f flight, routes []route) {
	value := f.headers[dedupHeader]
	if value == "" {
		return
	}
	for _, r := range routes {
		lasts := !slices.ContainsFunc(r.queues, func(name string) bool {
			q := a.queue(name)
			return q != nil && q.Durable && !q.keeps(f.message)
		})
		for _, name := range r.passed {
			settings := a.w.exchangeSettings(a.after, name)
			if settings[exchange.DedupArg] != true || len(r.queues) == 0 {
				continue
			}
			s, x := sighting{lasts: lasts}, a.w.exchanges[name]
			if ttl := limit(settings, exchange.CacheTTLArg); ttl > 0 {
				s.until = a.after.at.Add(millis(ttl))
			}
			if x.seen == nil {
				x.seen = map[string][]sighting{}
			}
			x.seen[value] = append(x.seen[value], s)
		}
	}
}

// checkDepartures explains each entry that has gone.
func (a *audit) checkDepartures() {
	acked, rejects := slices.Clone(a.acked), slices.Clone(a.rejected)
	for _, name := range sorted(a.before.queues) {
		q := a.queue(name)
		for _, e := range a.before.queues[name].entries {
			if now := a.after.queues[name].has(e); now != nil && !a.changed[name] {
				if now.state == "dead" && e.state == "unacked" && take(&rejects, e, name) {
					now.rejected = true
				}
				a.followJob(e, q, true)
				continue
			}
			f := e.flight
			f.waiting = e
			a.visited = append(a.visited, place{e.flight, name, a.after.at, false, e.deadline})
			switch {
			case e.state == "unacked" && take(&acked, e, name):
			case a.discards(q):
				a.settle(e.message, dropped("discarded: purged").or(dropped("discarded: queue_deleted")).or(a.departure(f, e, q)), "")
			case e.state == "unacked" && take(&rejects, e, name):
				a.settle(e.message, a.die(f, q, rejected), "was rejected in "+name+", and its dead letter is missing")
			default:
				a.settle(e.message, a.departure(f, e, q), "has gone from "+name)
			}
		}
	}
	for _, d := range slices.Concat(acked, rejects) {
		a.w.fault("copy", "%s is settled, and still in %s", d.message, d.queue)
	}
}

// take removes the delivery of an entry from a list, and reports whether it was there.
func take(list *[]delivery, e *entry, queue string) bool {
	i := slices.IndexFunc(*list, func(d delivery) bool { return d.message == e.message && d.queue == queue })
	if i >= 0 {
		*list = slices.Delete(*list, i, i+1)
	}
	return i >= 0
}

// departure explains an entry that has gone although no client has settled it.
func (a *audit) departure(f flight, e *entry, q *queue) verdict {
	v := a.followJob(e, q, false)
	if e.state == "dead" {
		v = v.or(a.die(f, q, e.why()))
		if q.settings["x-dead-letter-exchange"] == nil { // a policy has taken it away since
			v = v.or(a.die(f, q, overLimit))
		}
		if a.expired[q.past] {
			v = v.or(a.die(f, q, queueExpired))
		}
	} else {
		for _, q := range a.versions(q) {
			v = v.or(a.leave(f, q, e.expired(a.after.at)))
		}
	}
	if a.restart && !q.keeps(e.message) {
		return found()
	}
	if a.crash && !e.published && a.before.at.Sub(e.since) < e.vague+syncedAfter { // the crash may have undone its arrival
		if e.nacked { // the dead letter of a refused publish: nobody has promised it, and it has no earlier place
			return found()
		}
		for _, p := range a.w.unsynced {
			if p.message == e.message && p.replayed {
				return found()
			}
			if back := a.queue(p.queue); p.message == e.message && back != nil {
				v = v.or(a.arrive(p.flight, back)).or(a.leave(p.flight, back, !p.deadline.IsZero() && !p.deadline.After(a.after.at)))
			}
		}
	}
	return v
}

func (e *entry) why() reason {
	if e.rejected {
		return rejected
	}
	return overLimit
}

// followWaiting follows the dead letters and delayed messages that still wait for some of their targets.
func (a *audit) followWaiting() {
	for _, name := range sorted(a.after.queues) {
		q := a.after.queues[name]
		for _, e := range q.entries {
			if e.state != "dead" {
				continue
			}
			f := e.flight
			f.waiting, a.offered = e, nil
			a.die(f, q, e.why())
			for _, o := range a.offered {
				if o.from != e || !o.ok || slices.ContainsFunc(o.debts, a.unpaid) {
					continue
				}
				e.perhaps[o.to.past] = true
				at := spot{e.message, o.to.Name}
				e.reached[o.to.past] = len(a.fresh[at]) >= a.expected[at]
			}
		}
	}
}

// markParked marks the new entries that can have come only by parking.
func (a *audit) markParked() {
	for at, fresh := range a.fresh {
		for _, e := range fresh {
			e.parked = e.wasParked && a.parked[at] > 0 && a.parked[at] == a.expected[at]
			e.parkedHere = e.parked
		}
	}
}

func (a *audit) unpaid(counters []string) bool {
	return !slices.ContainsFunc(counters, func(name string) bool { return a.counted(name) > 0 || a.ended(name) })
}

// checkCopies checks that each new entry has come on some way.
func (a *audit) checkCopies() {
	for _, name := range sorted(a.after.queues) {
		for _, e := range a.after.queues[name].entries {
			at := spot{e.message, name}
			fresh := a.fresh[at]
			if len(fresh) <= a.expected[at] || fresh[0] != e {
				continue
			}
			if !a.crash || !slices.ContainsFunc(a.w.unsynced, func(p place) bool { return p.message == e.message }) && !a.waited(e.message) {
				a.w.fault("copy", "%s has arrived %d times in %s, and there is a reason for %d", e.describe(), len(fresh), name, a.expected[at])
			}
		}
	}
}

// waited reports whether a message was waiting for some of its targets before the step.
func (a *audit) waited(m *message) bool {
	for _, q := range a.before.queues {
		if slices.ContainsFunc(q.entries, func(e *entry) bool { return e.message == m && e.state == "dead" }) {
			return true
		}
	}
	return false
}

// counted returns by how much a counter has grown.
func (a *audit) counted(name string) int {
	if a.restart {
		return a.after.counters[name]
	}
	return a.after.counters[name] - a.before.counters[name]
}

// ended reports whether a counter has ended during the step, so that nobody can read what it showed.
func (a *audit) ended(counter string) bool {
	_, of, _ := strings.Cut(counter, " in ")
	return a.restart || a.changed[of] && a.before.queues[of] != nil
}

// checkCounters finds an increment of a counter for each drop: a matching in a bipartite graph.
func (a *audit) checkCounters() {
	payers := map[string][]int{}
	var pay func(i int, tried map[string]bool) bool
	pay = func(i int, tried map[string]bool) bool {
		for _, name := range a.debts[i].counters {
			if tried[name] {
				continue
			}
			tried[name] = true
			if a.ended(name) || len(payers[name]) < a.counted(name) {
				payers[name] = append(payers[name], i)
				return true
			}
			for k, other := range payers[name] {
				if pay(other, tried) {
					payers[name][k] = i
					return true
				}
			}
		}
		return false
	}
	for i, d := range a.debts {
		if !pay(i, map[string]bool{}) {
			slices.Sort(d.counters)
			a.w.fault("uncounted", "%s is missing, and none of these counters shows it: %q", d.describe(), slices.Compact(d.counters))
		}
	}
}

// carryOver brings what the test knows up to date.
func (a *audit) carryOver() {
	w := a.w
	for _, remember := range a.remembered {
		remember()
	}
	w.unsynced = slices.DeleteFunc(append(w.unsynced, a.visited...), func(p place) bool { return a.after.at.Sub(p.at) >= syncedAfter })
	for name, x := range w.exchanges {
		switch {
		case name != "" && name == a.deleted, a.restart && !x.durable:
			delete(w.exchanges, name)
		case w.exchangeSettings(a.after, name)[exchange.DedupArg] != true:
			x.seen = nil
		}
		if a.restart {
			x.passed = slices.DeleteFunc(x.passed, func(f flight) bool { return !slices.Contains(a.travellers, f.message) })
		}
	}
	w.bindings = slices.DeleteFunc(w.bindings, func(b binding) bool {
		return w.exchanges[b.source] == nil || b.toExchange && w.exchanges[b.to] == nil || !b.toExchange && a.changed[b.to]
	})
	for _, q := range a.after.queues {
		for _, e := range q.entries {
			if a.crash {
				clear(e.reached)
			}
		}
	}
	w.now = a.after
	w.checkJob()
}
