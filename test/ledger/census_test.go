package ledger

import (
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/warrenmq/warren/internal/core/topology"
)

const delayPrefix = "amq.delayed."

// census is what the management API shows while the broker is idle.
type census struct {
	at       time.Time
	queues   map[string]*queue
	policyOf map[string]string // by exchange
	// counters are the counters of drops, by the names that debts use.
	counters map[string]int
}

// queueNumbers change whenever a message of the queue does.
type queueNumbers struct {
	Messages int
	Ready    int `json:"messages_ready"`
	Unacked  int `json:"messages_unacknowledged"`
	Dead     int `json:"messages_dlx"`
	Stats    struct {
		Publish    int
		DeliverGet int `json:"deliver_get"`
	} `json:"message_stats"`
}

type queue struct {
	Name, Type   string
	Durable      bool
	AutoDelete   bool `json:"auto_delete"`
	Arguments    table
	Policy       table `json:"effective_policy_definition"`
	Consumers    int
	HeldKeys     int `json:"held_keys"`
	Dropped      int `json:"messages_dropped"`
	Deduplicated int `json:"messages_deduplicated"`
	queueNumbers

	settings table // the arguments with what policies add
	own      table // the same, but only with policies whose pattern is its name
	entries  []*entry
	held     []string // keys
	*past
}

const queueColumns = "name,type,durable,auto_delete,arguments,effective_policy_definition,consumers,held_keys,messages_dropped,messages_deduplicated," +
	"messages,messages_ready,messages_unacknowledged,messages_dlx,message_stats.publish,message_stats.deliver_get"

// past is what the test remembers about a queue, from its declaration to its end.
type past struct {
	// idleSince is the earliest time from which its expiry can count.
	idleSince time.Time
	parks     bool // messages may have been parked in it
	// had are the settings that it has ever had.
	had          map[string]bool
	segmentBytes int64            // of a stream: the most that it has had
	deliveries   map[*message]int // at most so many
}

// entry is a copy of a message in a queue.
type entry struct {
	flight
	id, state string
	life      string // changes when it is dead-lettered or redriven
	diedIn    string // where a redrive sends it, "" if it is no dead letter
	released  bool   // it has waited in an exchange
	wasParked bool   // here or elsewhere
	*stay
}

// stay is what the test remembers about an entry.
type stay struct {
	step       int  // in which it arrived; 0 if a crash has brought it back, -1 if it is back for the key that it held
	published  bool // it came straight from its publisher
	nacked     bool // it arrived while its publisher got a nack
	keyedBy    string
	unranked   bool   // it arrived in a format in which quorum queues have no priorities
	movedWith  string // the key by which a job has sent it to the exchange that delays it
	parkedHere bool
	rejected   bool // it is a dead letter that waits, and a consumer has rejected it
	since      time.Time
	deadline   time.Time     // it cannot expire earlier; zero: never
	vague      time.Duration // how much later than since it may have arrived
	// A dead letter that waits for some of its targets has certainly reached some others, and perhaps more.
	reached, perhaps map[*past]bool
}

func (e *entry) same(o *entry) bool {
	return e.message == o.message && e.id == o.id && e.life == o.life
}

func (e *entry) expired(now time.Time) bool { return !e.deadline.IsZero() && !e.deadline.After(now) }

// takeCensus reads the messages only of those queues whose numbers have changed, unless all is set.
func (w *world) takeCensus(all bool) *census {
	c := &census{at: time.Now(), queues: map[string]*queue{}, policyOf: map[string]string{}, counters: map[string]int{}}
	var queues []*queue
	w.api("GET", "queues/"+vhost+"?columns="+queueColumns, nil, &queues)
	for _, q := range queues {
		c.queues[q.Name], q.settings, q.own = q, effective(q, q.Policy), q.Arguments
		if len(q.Policy) > 0 {
			q.own = effective(q, w.meantFor(q))
		}
		if q.HeldKeys > 0 {
			q.held = w.heldKeys(q.Name)
		}
		c.counters["dropped in "+q.Name], c.counters["deduplicated in "+q.Name] = q.Dropped, q.Deduplicated
		if was := w.now.queues[q.Name]; !all && was != nil && was.queueNumbers == q.queueNumbers {
			q.entries = was.entries
		} else if q.Messages > 0 {
			q.entries = w.browse(q)
		}
	}
	var exchanges []struct {
		Name, Policy string
		Deduplicated int `json:"messages_deduplicated"`
	}
	w.api("GET", "exchanges/"+vhost+"?columns=name,policy,messages_deduplicated", nil, &exchanges)
	for _, x := range exchanges {
		c.policyOf[x.Name], c.counters["deduplicated in "+x.Name] = x.Policy, x.Deduplicated
	}
	var sums struct {
		Discarded map[string]int `json:"messages_discarded"`
		Stats     struct {
			Unroutable int `json:"drop_unroutable"`
		} `json:"message_stats"`
	}
	w.api("GET", "vhosts/"+vhost+"?columns=messages_discarded,message_stats.drop_unroutable", nil, &sums)
	c.counters["unroutable"] = sums.Stats.Unroutable
	for reason, n := range sums.Discarded {
		c.counters["discarded: "+reason] = n
	}
	return c
}

func (w *world) heldKeys(queue string) (keys []string) {
	var held []struct{ Key string }
	w.api("GET", "queues/"+vhost+"/"+queue+"/held-keys", nil, &held)
	for _, h := range held {
		keys = append(keys, h.Key)
	}
	return keys
}

// meantFor returns the part of a queue's policies that has its name as the pattern.
func (w *world) meantFor(q *queue) table {
	meant := table{}
	for _, p := range w.policies {
		for key := range p.definition {
			if v, applies := q.Policy[key]; applies && p.pattern == "^"+q.Name+"$" {
				meant[key] = v
			}
		}
	}
	return meant
}

func effective(q *queue, policy table) table {
	settings := maps.Clone(q.Arguments)
	if len(policy) == 0 {
		return settings
	}
	kind := queueType(q.Type)
	for _, a := range topology.Arguments() {
		v, set := policy[a.Policy]
		if !set || !a.Known(kind) {
			continue
		}
		if own, has := settings[a.Name]; has {
			v = a.WithPolicy[kind].Pick(whole(own), whole(v))
		}
		settings[a.Name] = v
	}
	return settings
}

// whole makes an integer of a number from JSON.
func whole(v any) any {
	if f, ok := v.(float64); ok {
		return int64(f)
	}
	return v
}

// limit returns a number of a table, or -1.
func limit(t table, name string) int64 {
	if n, ok := whole(t[name]).(int64); ok {
		return n
	}
	return -1
}

func text(t table, name string) string {
	s, _ := t[name].(string)
	return s
}

func millis(n int64) time.Duration { return time.Duration(n) * time.Millisecond }

type browsed struct {
	ID, State  string
	Key        string `json:"routing_key"`
	Death      struct{ Queue string }
	Unreadable string
	Properties struct {
		ID         string `json:"message_id"`
		Expiration string
		Headers    struct {
			Delay  int64  `json:"x-delay"`
			Job    string `json:"warren-job"`
			Parked string `json:"x-parked-reason"`
			CC     []string
			Deaths []struct {
				Queue, Reason string
				Count         int
			} `json:"x-death"`
		}
	}
}

func (w *world) browse(q *queue) (entries []*entry) {
	for from := ""; ; {
		var page struct {
			Messages []browsed
			Next     string
		}
		w.api("GET", "queues/"+vhost+"/"+url.PathEscape(q.Name)+"/messages?count=500&truncate=0&from="+from, nil, &page)
		for i := range page.Messages {
			entries = append(entries, w.entryOf(q, &page.Messages[i]))
		}
		if from = page.Next; from == "" {
			break
		}
	}
	if len(entries) != q.Messages {
		w.fault("count", "%s counts %d messages and shows %d", q.Name, q.Messages, len(entries))
	}
	return entries
}

func (w *world) entryOf(q *queue, b *browsed) *entry {
	if b.Unreadable != "" {
		w.t.Fatalf("step %d: message %s of %s cannot be read: %s", w.steps, b.ID, q.Name, b.Unreadable)
	}
	h := b.Properties.Headers
	e := &entry{id: b.ID, state: b.State, life: h.Job, diedIn: b.Death.Queue, released: h.Delay < 0, wasParked: h.Parked != "",
		flight: flight{message: w.messageOf(b.Properties.ID), keys: [][]string{append([]string{b.Key}, h.CC...)}, ttl: -1, delay: max(h.Delay, 0)}}
	if ttl, err := strconv.ParseInt(b.Properties.Expiration, 10, 64); err == nil {
		e.ttl = ttl
	}
	if len(h.Deaths) > 0 && len(h.CC) > 0 {
		e.keys = append(e.keys, []string{b.Key}) // after x-dead-letter-routing-key, CC is still there but routes nothing
	}
	rejected := false
	for _, d := range h.Deaths {
		e.life += fmt.Sprintf(" %s/%s/%d", d.Queue, d.Reason, d.Count)
		if rejected = rejected || d.Reason == "rejected"; !rejected {
			e.cycle = append(e.cycle, d.Queue)
		}
	}
	return e
}

// delays returns the exchange whose delayed messages wait in the queue.
func (q *queue) delays() (exchange string, ok bool) {
	exchange, ok = strings.CutPrefix(q.Name, delayPrefix)
	return strings.TrimPrefix(exchange, "amq.default"), ok
}

func delayQueue(exchange string) string {
	if exchange == "" {
		exchange = "amq.default"
	}
	return delayPrefix + exchange
}

// keeps reports whether a message survives a restart in the queue.
func (q *queue) keeps(m *message) bool {
	_, delays := q.delays()
	return q.Durable && (m.persistent || q.Type != "classic" || delays)
}

// asked returns the settings by which the user has allowed the queue to drop a message. What is parked stays parked,
// unless they were meant for this very queue.
func (q *queue) asked(parked bool) table {
	if parked {
		return q.own
	}
	return q.settings
}

func (q *queue) refusesWhenFull() bool { return refuses(q.Type, q.settings) }

func refuses(kind string, settings table) bool {
	overflow := text(settings, "x-overflow")
	return overflow == "reject-publish" || overflow == "reject-publish-dlx" && kind == "classic"
}

func (q *queue) atLeastOnce() bool {
	return q.settings["x-dead-letter-strategy"] == "at-least-once" && q.refusesWhenFull() && q.settings["x-dead-letter-exchange"] != nil
}

func (q *queue) deliveryLimit(f flight) int64 {
	switch {
	case q.Type == "classic":
		return limit(q.asked(f.parked), "x-delayed-retry-limit")
	case q.Type == "quorum" && q.settings["x-delivery-limit"] == nil && !f.parked:
		return 20
	}
	return limit(q.asked(f.parked), "x-delivery-limit")
}

// ttl returns how long a message lives that arrives now, or -1.
func (q *queue) ttl(f flight) int64 {
	if _, delays := q.delays(); delays {
		return f.delay
	}
	ttl := limit(q.asked(f.parked), "x-message-ttl")
	switch {
	case q.Type == "stream":
		return -1
	case ttl < 0 || f.ttl >= 0 && f.ttl < ttl:
		return f.ttl
	}
	return ttl
}

// keyedBy returns the header of x-key, or "".
func (q *queue) keyedBy(oldFormat bool) string {
	if own := text(q.Arguments, "x-key"); own != "" || q.Arguments["x-fair-by"] != nil || q.Arguments["x-max-priority"] != nil || oldFormat && q.Durable {
		return own
	}
	return text(q.settings, "x-key")
}

func (q *queue) bytes() (n int64) {
	for _, e := range q.entries {
		n += int64(e.bytes)
	}
	return n
}

func (q *queue) has(e *entry) *entry {
	if q == nil {
		return nil
	}
	if i := slices.IndexFunc(q.entries, e.same); i >= 0 {
		return q.entries[i]
	}
	return nil
}

// contents describes the messages for the history. * is unacknowledged, ~ delayed, + a dead letter that waits.
func (q *queue) contents() string {
	if q == nil {
		return "gone"
	}
	var list []string
	for _, e := range q.entries {
		list = append(list, e.String()+map[string]string{"unacked": "*", "delayed": "~", "dead": "+"}[e.state])
	}
	if q.HeldKeys > 0 {
		list = append(list, fmt.Sprintf("(holds %d)", q.HeldKeys))
	}
	return fmt.Sprint(list)
}
