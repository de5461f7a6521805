package reliable

import (
	"context"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/reliable/internal/topology"
)

// QueueType is the type with which queues are declared.
type QueueType int

// These are the types of queues. Auto means Quorum if the server's quorum queues can do all that
// this package needs (WarrenMQ, and RabbitMQ from 3.10 on). Otherwise it means Classic, and the
// client logs a warning.
const (
	Auto QueueType = iota
	Quorum
	Classic
)

func (t QueueType) String() string { return topology.Kind(t).String() }

// Queue is a durable work queue with a dead-letter queue next to it. The dead-letter queue has the
// same name with the suffix ".dlq". Programs that publish to a Queue and programs that consume from
// it must declare it in the same way, so define it in one place.
type Queue struct {
	// Name has at most 215 bytes. It cannot begin with "amq.", and neither "*" nor "#" can stand
	// alone between its dots.
	Name string
	// Type is the queue's type. Auto, the default, means Config.Queues.
	Type QueueType
	// DeliveryLimit is how often the broker delivers the same message from a quorum queue, if
	// consumers keep dying before they settle it. After that it becomes a dead letter. 0 means 20;
	// a negative value means no limit. Retries do not count, because each retry is a new message.
	DeliveryLimit int
	// Bind are bindings to exchanges. Messages that are published to the queue by its name need no
	// binding.
	Bind []Bind
	// Arguments are further arguments of the queue, such as x-max-length. They override the
	// arguments that this package sets, except for x-queue-type. Some arguments need a certain
	// Type: x-max-priority needs Classic.
	Arguments amqp.Table
	// FairBy is the name of a header, for example "tenant". The queue delivers messages with
	// different values of it in turn, so that nobody waits behind the many messages of somebody
	// else. Only WarrenMQ can do that. On other servers the queue keeps the order in which the
	// messages were published, and its consumers log a warning.
	FairBy string
	// KeyedBy is the name of a header, for example "order-id". Messages with the same value of it
	// are handled one after the other, in their order, by whichever consumer. This includes retries:
	// the next message waits until the one before is done or a dead letter. Only WarrenMQ can do
	// that; on other servers, consumers and publishers return an error that says what to do instead.
	//
	// A message that fails keeps its place, and the queue delays it: 1 s after the first attempt,
	// and twice as long after each further one, up to 1 h. To change that, set x-delayed-retry-min
	// and x-delayed-retry-max (in milliseconds) in Arguments; RetryPolicy.Backoff has to be nil.
	// RetryAfter and Snooze wait for at most 1 minute more. A delivery that was lost with its
	// connection counts as an attempt, and a dead letter has only the last error.
	//
	// With x-key-on-dead set to "hold" in Arguments, the next message also waits while the one before
	// is a dead letter. Such a dead letter has no error; the consumer logs it.
	KeyedBy string
	// Existing means that somebody else declares the queue. Its consumer still declares the
	// dead-letter queue, and binds the queue to the delay network. Messages that the server removes
	// from the queue (because they expired, or because of a limit) only become dead letters if the
	// queue's own arguments say so.
	Existing bool
}

// Bind is a binding of a Queue.
type Bind struct {
	Exchange  Exchange
	Key       string
	Arguments amqp.Table
}

// Exchange is a durable exchange.
type Exchange struct {
	Name string
	// Kind is "direct", "fanout", "topic", "headers", or another type that the server supports.
	// Empty means that somebody else declares the exchange.
	Kind      string
	Arguments amqp.Table
}

// DeadLetterQueue returns the name of q's dead-letter queue.
func (q Queue) DeadLetterQueue() string { return q.Name + topology.DeadLetterSuffix }

// plan converts the queue to the type of package topology.
func (q Queue) plan() topology.Queue {
	p := topology.Queue{Name: q.Name, Kind: topology.Kind(q.Type), DeliveryLimit: q.DeliveryLimit, Arguments: q.Arguments, Existing: q.Existing,
		FairBy: q.FairBy, KeyedBy: q.KeyedBy}
	for _, b := range q.Bind {
		p.Bind = append(p.Bind, topology.Bind{Exchange: topology.Exchange(b.Exchange), Key: b.Key, Arguments: b.Arguments})
	}
	return p
}

// Topology is a list of exchanges, queues and bindings, in an order in which they can be declared.
// Its JSON form is that of a RabbitMQ definitions file.
type Topology struct {
	Exchanges []ExchangeSpec `json:"exchanges"`
	Queues    []QueueSpec    `json:"queues"`
	Bindings  []BindingSpec  `json:"bindings"`
}

// ExchangeSpec is the declaration of a durable exchange.
type ExchangeSpec struct {
	Name       string     `json:"name"`
	Type       string     `json:"type"`
	Durable    bool       `json:"durable"`
	AutoDelete bool       `json:"auto_delete"`
	Internal   bool       `json:"internal"`
	Arguments  amqp.Table `json:"arguments"`
}

// QueueSpec is the declaration of a durable queue.
type QueueSpec struct {
	Name       string     `json:"name"`
	Durable    bool       `json:"durable"`
	AutoDelete bool       `json:"auto_delete"`
	Arguments  amqp.Table `json:"arguments"`
}

// BindingSpec is a binding of a queue or an exchange to an exchange.
type BindingSpec struct {
	Source          string     `json:"source"`
	Destination     string     `json:"destination"`
	DestinationType string     `json:"destination_type"` // "queue" or "exchange"
	RoutingKey      string     `json:"routing_key"`
	Arguments       amqp.Table `json:"arguments"`
}

// Add appends everything from u that t does not contain yet.
func (t *Topology) Add(u Topology) {
	p := t.plan()
	p.Add(u.plan())
	added := topologyOf(topology.Topology{
		Exchanges: p.Exchanges[len(t.Exchanges):], Queues: p.Queues[len(t.Queues):], Bindings: p.Bindings[len(t.Bindings):],
	})
	t.Exchanges = append(t.Exchanges, added.Exchanges...)
	t.Queues = append(t.Queues, added.Queues...)
	t.Bindings = append(t.Bindings, added.Bindings...)
}

// plan converts the topology to the type of package topology.
func (t *Topology) plan() (p topology.Topology) {
	for _, e := range t.Exchanges {
		p.Exchanges = append(p.Exchanges, topology.ExchangeSpec(e))
	}
	for _, q := range t.Queues {
		p.Queues = append(p.Queues, topology.QueueSpec(q))
	}
	for _, b := range t.Bindings {
		p.Bindings = append(p.Bindings, topology.BindingSpec(b))
	}
	return p
}

// topologyOf is the inverse of plan.
func topologyOf(p topology.Topology) (t Topology) {
	for _, e := range p.Exchanges {
		t.Exchanges = append(t.Exchanges, ExchangeSpec(e))
	}
	for _, q := range p.Queues {
		t.Queues = append(t.Queues, QueueSpec(q))
	}
	for _, b := range p.Bindings {
		t.Bindings = append(t.Bindings, BindingSpec(b))
	}
	return t
}

// Declare declares a topology now, and again after each reconnect. If an exchange or queue already
// exists with other arguments, the error wraps the server's *amqp.Error. With Config.Passive,
// Declare only checks that exchanges and queues exist.
func (c *Client) Declare(ctx context.Context, t Topology) error {
	return c.declarer.declare(ctx, c.publish, t.plan())
}

// Topology returns everything that the client declares for the given queues, including what their
// retries and dead letters need on this server.
func (c *Client) Topology(queues ...Queue) (Topology, error) {
	t, err := topology.For(c.server, c.config.Namespace, c.queues, plansOf(queues))
	return topologyOf(t), err
}
