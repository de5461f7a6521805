package topology

import (
	"cmp"
	"slices"

	amqp "github.com/rabbitmq/amqp091-go"
)

// Topology is a list of exchanges, queues and bindings, in an order in which they can be declared.
type Topology struct {
	Exchanges []ExchangeSpec
	Queues    []QueueSpec
	Bindings  []BindingSpec
}

// ExchangeSpec is the declaration of a durable exchange.
type ExchangeSpec struct {
	Name       string
	Type       string
	Durable    bool
	AutoDelete bool
	Internal   bool
	Arguments  amqp.Table
}

// QueueSpec is the declaration of a durable queue.
type QueueSpec struct {
	Name       string
	Durable    bool
	AutoDelete bool
	Arguments  amqp.Table
}

// BindingSpec is a binding of a queue or an exchange to an exchange.
type BindingSpec struct {
	Source          string
	Destination     string
	DestinationType string // "queue" or "exchange"
	RoutingKey      string
	Arguments       amqp.Table
}

// For returns everything that queues need on a server, including their delay networks. auto is the
// kind of queues whose own Kind is Auto.
func For(s Server, namespace string, auto Kind, queues []Queue) (Topology, error) {
	var t Topology
	for _, q := range queues {
		kind := cmp.Or(q.Kind, auto)
		if err := q.Validate(kind, s); err != nil {
			return t, err
		}
		n := NetworkIn(namespace, kind)
		t.Add(n.Base(s))
		t.Add(n.Topology())
		t.Add(q.Topology(n, s))
		t.Add(q.Delays(n, s))
	}
	return t, nil
}

// For returns what it takes to delay messages for q, which has to exist.
func (n Network) For(q Queue, s Server) Topology {
	t := n.Base(s)
	t.Add(n.Topology())
	t.Add(q.Delays(n, s))
	return t
}

// ToPublish returns what has to exist before a message can be published to a queue without a delay.
// Only consumers and delayed messages need the delay network.
func ToPublish(s Server, n Network, q Queue) Topology {
	t := n.Base(s)
	if !q.Existing {
		t.Add(q.Topology(n, s))
	}
	return t
}

// Add appends everything from u that t does not contain yet.
func (t *Topology) Add(u Topology) {
	for _, e := range u.Exchanges {
		if !slices.ContainsFunc(t.Exchanges, func(have ExchangeSpec) bool { return have.Name == e.Name }) {
			t.Exchanges = append(t.Exchanges, e)
		}
	}
	for _, q := range u.Queues {
		if !slices.ContainsFunc(t.Queues, func(have QueueSpec) bool { return have.Name == q.Name }) {
			t.Queues = append(t.Queues, q)
		}
	}
	for _, b := range u.Bindings {
		if !slices.ContainsFunc(t.Bindings, b.same) {
			t.Bindings = append(t.Bindings, b)
		}
	}
}

func (b BindingSpec) same(c BindingSpec) bool {
	return b.Source == c.Source && b.Destination == c.Destination && b.DestinationType == c.DestinationType &&
		b.RoutingKey == c.RoutingKey && len(b.Arguments) == 0 && len(c.Arguments) == 0
}

// AddExchange appends a durable exchange.
func (t *Topology) AddExchange(name, kind string, args amqp.Table) {
	t.Exchanges = append(t.Exchanges, ExchangeSpec{Name: name, Type: kind, Durable: true, Arguments: args})
}

func (t *Topology) queue(name string, args amqp.Table) {
	t.Queues = append(t.Queues, QueueSpec{Name: name, Durable: true, Arguments: args})
}

func (t *Topology) bindQueue(source, key, queue string, args amqp.Table) {
	t.Bindings = append(t.Bindings, BindingSpec{Source: source, Destination: queue, DestinationType: "queue", RoutingKey: key, Arguments: args})
}

func (t *Topology) bindExchange(source, key, exchange string) {
	t.Bindings = append(t.Bindings, BindingSpec{Source: source, Destination: exchange, DestinationType: "exchange", RoutingKey: key})
}
