package checks

import (
	"fmt"
	"slices"
	"strings"

	"github.com/warrenmq/warren/internal/mgmt/rows"
)

// Network is a delay network of package reliable. Its names are the same in every virtual
// host.
type Network struct {
	Kind      string   // "quorum" or "classic"
	Levels    []string // the queues in which messages wait
	Lost      string   // the queue for messages whose own queue is gone
	Exchanges []string // the direct exchanges, through which dead letters go
	// Damage says what is different in a virtual host, and whether objects are missing and
	// nothing else is wrong. Nil means that the network is not compared.
	Damage func(l *Look, vhost string) (notes []string, missing bool)
}

// networkName is in the names of all objects of a delay network, after the namespace if
// there is one. Networks of classic queues have a "c" behind it.
const networkName = "wrn.v1"

// NetworksIn recognizes the delay networks of a broker by their names.
func NetworksIn(l *Look) (list []Network) {
	at := map[string]int{}
	of := func(name string) (n *Network, object string) {
		i := strings.Index(name, networkName)
		if i < 0 || i > 0 && name[i-1] != '.' {
			return nil, ""
		}
		end := i + len(networkName)
		kind := "quorum"
		if strings.HasPrefix(name[end:], "c.") {
			kind, end = "classic", end+1
		}
		prefix := name[:end]
		if _, known := at[prefix]; !known {
			at[prefix] = len(list)
			list = append(list, Network{Kind: kind, Lost: prefix + ".lost", Exchanges: []string{prefix + ".dlx"}})
		}
		return &list[at[prefix]], name[end:]
	}
	for i := range l.Queues {
		name := l.Queues[i].Name
		if n, object := of(name); n != nil && strings.HasPrefix(object, ".d") && !slices.Contains(n.Levels, name) {
			n.Levels = append(n.Levels, name)
		}
	}
	return list
}

func (x *examination) findNetworks() {
	for _, vhost := range x.vhosts() {
		for _, n := range x.o.Networks {
			for _, name := range n.Levels {
				x.network[Place{vhost, name}] = true
			}
			x.lost[Place{vhost, n.Lost}] = true
		}
	}
}

func (x *examination) vhosts() (list []string) {
	for _, e := range x.now.Exchanges { // every virtual host has exchanges
		if !slices.Contains(list, e.VHost) {
			list = append(list, e.VHost)
		}
	}
	for i := range x.now.Queues { // over AMQP only queues are known
		if v := x.now.Queues[i].VHost; !slices.Contains(list, v) {
			list = append(list, v)
		}
	}
	return list
}

// networks examines the delay networks that exist.
func (x *examination) networks() {
	for _, vhost := range x.vhosts() {
		for i := range x.o.Networks {
			x.inspect(vhost, &x.o.Networks[i])
		}
	}
}

func (x *examination) inspect(vhost string, n *Network) {
	there := 0
	for _, name := range n.Levels {
		if x.queues[Place{vhost, name}] != nil {
			there++
		}
	}
	if q := x.queues[Place{vhost, n.Lost}]; q != nil && q.Messages > 0 {
		x.add(Finding{LostAndFound, Risk, vhost, "queue " + q.Name,
			fmt.Sprintf("%s whose work queue or dead-letter queue was not there", count(q.Messages, "message")),
			"nothing is lost yet, but nobody handles these messages: they are retries, delayed messages or dead letters of a queue that somebody deleted",
			fmt.Sprintf("look at them: %s ; create the queue again: %s ; and send them to it: %s ; or delete them: %s",
				x.suggest(vhost, "dlq ls", q.Name), x.suggest(vhost, "topology apply", "QUEUE"),
				x.suggest(vhost, "dlq redrive", q.Name, "--from-queue=QUEUE"), x.suggest(vhost, "dlq purge", q.Name, "--all"))})
	}
	if there == 0 {
		return // the network is not in use here
	}
	if n.Kind == "classic" {
		x.add(Finding{ClassicNetwork, Risk, vhost, "delay network of classic queues",
			fmt.Sprintf("%d of its %d levels are declared", there, len(n.Levels)),
			"classic queues dead-letter at most once: delayed messages and dead letters can be lost when a node stops",
			"with RabbitMQ 3.10 or newer, or WarrenMQ: do not set reliable.Classic, and delete the levels once they are empty"})
	}
	if n.Damage == nil {
		return
	}
	if notes, missing := n.Damage(x.now, vhost); len(notes) > 0 {
		mend := ApplyTopology(x.o.Broker, vhost)
		if !missing {
			mend = "remove what differs (warren unbind, or warren delete once it is empty), then " + mend
		}
		x.add(Damaged(vhost, n, notes, mend))
	}
}

// Damaged is the finding that a delay network is not as it should be.
func Damaged(vhost string, n *Network, notes []string, mend string) Finding {
	return Finding{NetworkDamaged, Loss, vhost, "delay network of " + n.Kind + " queues", some(notes),
		"delayed messages and retries get stuck, arrive too early, or go to the wrong queue", mend}
}

// ExamineLengths makes the checks for which the lengths and consumers of queues are enough.
// The findings that were made elsewhere are added to the report.
func ExamineLengths(first, second *Look, o Options, others []Finding) *Report {
	x := newExamination(first, second, o)
	for p := range x.queues {
		if strings.HasSuffix(p.Name, ".dlq") { // package reliable uses such names
			x.deadLetters[p] = true
		}
	}
	x.waiting()
	x.transient()
	x.ids()
	x.Findings = append(x.Findings, others...)
	x.Examined = count(len(x.now.Queues), "queue")
	x.finish()
	return x.Report
}

// Lasting returns the queues that the checks are about: those that are meant to keep their
// messages, without the levels of delay networks.
func Lasting(l *Look, o Options) (list []*rows.Queue) {
	newExamination(l, nil, o).work(func(q *rows.Queue) { list = append(list, q) })
	return list
}
