package checks

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/warrenmq/warren/internal/mgmt/rows"
	"github.com/warrenmq/warren/internal/platform/suggest"
)

// Look is the state of a broker at one time, according to its management API.
type Look struct {
	Overview  rows.Overview
	Monitors  bool // the user can see all connections
	Queues    []rows.Queue
	Exchanges []rows.Exchange
	Bindings  []rows.Binding
	Consumers []rows.Consumer
	Channels  []rows.Channel
}

// Options says what to examine, and provides facts that the broker does not know.
type Options struct {
	// Queues limits the checks of queues and consumers to these names.
	Queues []string
	// HandlerTimeout is how long handlers may take, or 0 if that is not known.
	HandlerTimeout time.Duration
	// Backlog is the number of messages from which on a growing queue is a finding.
	Backlog int
	// Interval is the time between the two looks.
	Interval time.Duration
	// Samples are the messages that were sampled, by queue.
	Samples map[Place][]rows.Message
	// Sampled reports whether messages were sampled at all.
	Sampled bool
	// Networks are the delay networks that may be there.
	Networks []Network
	// Broker is where the commands of the findings go.
	Broker suggest.Broker
}

// Place is a queue or exchange of a virtual host.
type Place struct{ VHost, Name string }

// examination is the state that the checks share.
type examination struct {
	*Report
	o           Options
	first, now  *Look // the same if there was only one look
	queues      map[Place]*rows.Queue
	before      map[Place]*rows.Queue
	exchanges   map[Place]*rows.Exchange
	bindings    map[Place][]rows.Binding // by source
	deadLetters map[Place]bool           // queues where dead letters arrive
	consumers   map[Place][]rows.Consumer
	wanted      settings       // the settings that commands have to give to queues
	network     map[Place]bool // the level queues of the delay networks
	lost        map[Place]bool // the queues of the delay networks for messages whose own queue is gone
}

// Examine compares two looks. second may be nil if there was only one.
func Examine(first, second *Look, o Options) *Report {
	x := newExamination(first, second, o)
	for _, check := range []func(){x.autoAcks, x.consuming, x.publishing, x.deadLettering, x.limits, x.redelivering, x.transient, x.transientQueues, x.transientExchanges, x.stuck,
		x.networks, x.waiting, x.timeouts, x.ids} {
		check()
	}
	x.writeCommands()
	x.Examined = fmt.Sprintf("%s, %s, %s", count(len(x.now.Queues), "queue"), count(len(x.now.Consumers), "consumer"), count(len(x.now.Channels), "channel"))
	x.unexamined(second != nil)
	x.finish()
	return x.Report
}

func newExamination(first, second *Look, o Options) *examination {
	x := &examination{Report: &Report{Product: first.Overview.Product, Version: first.Overview.Version, Findings: []Finding{}, Unexamined: []string{}},
		o: o, first: first, now: second}
	if second == nil {
		x.now = first
	}
	x.index()
	return x
}

func (x *examination) unexamined(twice bool) {
	if !x.now.Monitors {
		x.skip("other users' connections, channels and consumers: the user needs the tag monitoring or administrator")
	}
	if !twice {
		x.skip("%s, %s, %s: they need two readings (--interval)", GrowingBacklog, RedeliveryLoop, DeadLettersStuck)
	}
	if x.o.HandlerTimeout == 0 {
		x.skip("%s: say with --handler-timeout how long your handlers may take", ConsumerTimeout)
	}
	if !x.o.Sampled {
		x.skip("%s: it needs --sample, because it takes messages from the queues for a moment and marks them redelivered", NoMessageID)
	}
}

func (x *examination) index() {
	x.queues, x.before = map[Place]*rows.Queue{}, map[Place]*rows.Queue{}
	x.exchanges, x.bindings = map[Place]*rows.Exchange{}, map[Place][]rows.Binding{}
	x.consumers, x.network, x.lost = map[Place][]rows.Consumer{}, map[Place]bool{}, map[Place]bool{}
	x.wanted = settings{}
	for i := range x.now.Queues {
		q := &x.now.Queues[i]
		x.queues[placeOf(q)] = q
	}
	for i := range x.first.Queues {
		q := &x.first.Queues[i]
		x.before[placeOf(q)] = q
	}
	for i := range x.now.Exchanges {
		e := &x.now.Exchanges[i]
		x.exchanges[Place{e.VHost, e.Name}] = e
	}
	for _, b := range x.now.Bindings {
		from := Place{b.VHost, b.Source}
		x.bindings[from] = append(x.bindings[from], b)
	}
	for _, c := range x.now.Consumers {
		p := Place{c.Queue.VHost, c.Queue.Name}
		x.consumers[p] = append(x.consumers[p], c)
	}
	x.findNetworks()
	x.findDeadLetters()
}

func placeOf(q *rows.Queue) Place { return Place{q.VHost, q.Name} }

// work calls f for each queue that the checks are about, in order. These are the queues
// that are meant to last, without the levels of delay networks.
func (x *examination) work(f func(q *rows.Queue)) {
	for i := range x.now.Queues {
		q := &x.now.Queues[i]
		if lasting(q) && !x.network[placeOf(q)] && x.meant(q.Name) {
			f(q)
		}
	}
}

func (x *examination) meant(name string) bool {
	return len(x.o.Queues) == 0 || slices.Contains(x.o.Queues, name)
}

// delayedPrefix begins the names of the queues in which WarrenMQ's exchanges delay messages. Clients cannot use them.
const delayedPrefix = "amq.delayed."

// lasting reports whether a queue is meant to keep its messages.
func lasting(q *rows.Queue) bool {
	return q.Durable && !q.Exclusive && !q.AutoDelete && q.Type != "stream" && !strings.HasPrefix(q.Name, delayedPrefix)
}

// findDeadLetters follows every dead-letter exchange to the queues where dead letters
// stay. It skips queues with a time to live. Such a queue only delays messages, and its
// dead letters go to an ordinary queue.
func (x *examination) findDeadLetters() {
	x.deadLetters = map[Place]bool{}
	for p := range x.lost {
		x.deadLetters[p] = true
	}
	for _, vhost := range x.vhosts() { // these exist even if the work queue is gone
		for _, n := range x.o.Networks {
			for _, name := range n.Exchanges {
				x.follow(Place{vhost, name}, map[Place]bool{}, func(p Place) { x.deadLetters[p] = true })
			}
		}
	}
	for i := range x.now.Queues {
		q := &x.now.Queues[i]
		if parking, ok := q.Argument("x-parking-queue").(string); ok {
			x.deadLetters[Place{q.VHost, parking}] = true
		}
		exchange, has := q.Argument("x-dead-letter-exchange").(string)
		if !has || q.Argument("x-message-ttl") != nil {
			continue
		}
		if exchange == "" {
			x.deadLetters[Place{q.VHost, deadLetterKey(q)}] = true
			continue
		}
		x.follow(Place{q.VHost, exchange}, map[Place]bool{}, func(p Place) { x.deadLetters[p] = true })
	}
}

// deadLetterKey returns the routing key of q's dead letters. It is "" if they keep their
// own keys, of which there may be several.
func deadLetterKey(q *rows.Queue) string {
	key, _ := q.Argument("x-dead-letter-routing-key").(string)
	return key
}

// follow calls f for every queue that can be reached from an exchange.
func (x *examination) follow(from Place, seen map[Place]bool, f func(Place)) {
	if seen[from] {
		return
	}
	seen[from] = true
	for _, b := range x.bindings[from] {
		to := Place{b.VHost, b.Destination}
		if b.DestinationType == "exchange" {
			x.follow(to, seen, f)
		} else {
			f(to)
		}
	}
	if alternate := x.alternate(from); alternate != "" {
		x.follow(Place{from.VHost, alternate}, seen, f)
	}
}

// alternate returns an exchange's alternate exchange, which an argument or a policy can
// set.
func (x *examination) alternate(p Place) string {
	e := x.exchanges[p]
	if e == nil {
		return ""
	}
	if a := e.Arguments.Text("alternate-exchange"); a != "" {
		return a
	}
	return e.Policy.Text("alternate-exchange")
}

// warren reports whether the broker is a WarrenMQ.
func (x *examination) warren() bool { return x.now.Overview.Product == "WarrenMQ" }

// rabbitBefore reports whether the broker is a RabbitMQ older than that major version.
func (x *examination) rabbitBefore(major int) bool {
	text, _, _ := strings.Cut(x.now.Overview.Version, ".")
	have, err := strconv.Atoi(text)
	return !x.warren() && err == nil && have < major
}
