package topology

import (
	"cmp"
	"fmt"
	"maps"
	"strings"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/internal/core/deadletter"
)

// Kind is the type of a queue.
type Kind int

// These are the kinds of queues. Auto stands for the result of Server.Kind.
const (
	Auto Kind = iota
	Quorum
	Classic
)

func (k Kind) String() string {
	switch k {
	case Quorum:
		return "quorum"
	case Classic:
		return "classic"
	}
	return "auto"
}

// Queue is a work queue, with a dead-letter queue next to it.
type Queue struct {
	Name          string
	Kind          Kind
	DeliveryLimit int // 0 means 20, a negative value none
	Bind          []Bind
	Arguments     amqp.Table
	Existing      bool // somebody else declares it
	FairBy        string
	KeyedBy       string
}

// Bind is a binding of a Queue.
type Bind struct {
	Exchange  Exchange
	Key       string
	Arguments amqp.Table
}

// Exchange is a durable exchange. If Kind is empty, somebody else declares it.
type Exchange struct {
	Name      string
	Kind      string
	Arguments amqp.Table
}

// DeadLetterQueue returns the name of q's dead-letter queue.
func (q Queue) DeadLetterQueue() string { return q.Name + DeadLetterSuffix }

// DeadLetterSuffix is the suffix of the names of dead-letter queues.
const DeadLetterSuffix = deadletter.Suffix

// maxQueueName is the space that is left for a queue's name in a routing key of the delay network.
const maxQueueName = MaxShortString - 2*Levels

// MaxShortString is the largest size of a name, a key or another short string in AMQP, in bytes.
const MaxShortString = 255

func (q Queue) validate() error {
	switch {
	case q.Name == "":
		return fmt.Errorf("reliable: the queue has no name")
	case len(q.Name) > maxQueueName:
		return fmt.Errorf("reliable: the queue's name has %d bytes, at most %d are possible because its delays are encoded in front of it", len(q.Name), maxQueueName)
	case strings.HasPrefix(q.Name, "amq."):
		return fmt.Errorf("reliable: queue %q: names that begin with amq. belong to the server", q.Name)
	}
	for word := range strings.SplitSeq(q.Name, ".") {
		if word == "*" || word == "#" {
			return fmt.Errorf("reliable: queue %q: %q between dots is a wildcard, and would get other queues' delayed messages", q.Name, word)
		}
	}
	return nil
}

// Validate checks a queue of type t on server s. If the server is not known yet, t is Auto and s is
// zero. The server would refuse most of these queues, too, with a less helpful error.
func (q Queue) Validate(t Kind, s Server) error {
	if err := q.validate(); err != nil {
		return err
	}
	switch {
	case q.FairBy != "" && q.KeyedBy != "":
		return fmt.Errorf("reliable: queue %q has both FairBy and KeyedBy: set only KeyedBy, whose values take turns, too", q.Name)
	case q.Existing && q.FairBy+q.KeyedBy != "":
		return fmt.Errorf("reliable: queue %q is Existing, so FairBy and KeyedBy have no effect: who declares the queue has to set its arguments x-fair-by or x-key", q.Name)
	case q.Existing:
		return nil
	case q.KeyedBy != "" && t == Classic:
		return fmt.Errorf("reliable: queue %q has KeyedBy, which needs a quorum queue: set Queue.Type to Quorum", q.Name)
	case q.KeyedBy != "" && s != (Server{}) && !s.FairQueues():
		return fmt.Errorf("reliable: queue %q has KeyedBy, which this server (%v) does not support. To keep the order there, leave KeyedBy empty, set the argument x-single-active-consumer to true, and consume with PartitionBy and RetryPolicy.InProcess", q.Name, s)
	}
	if asked, ok := q.Arguments["x-queue-type"]; ok && t != Auto && asked != t.String() {
		return fmt.Errorf("reliable: queue %q has the argument x-queue-type %v and is of type %v: set Queue.Type instead of the argument, to Quorum or Classic", q.Name, asked, t)
	}
	if _, ok := q.Arguments["x-max-priority"]; ok && t == Quorum {
		return fmt.Errorf("reliable: queue %q has the argument x-max-priority, which quorum queues do not support: set Queue.Type to Classic", q.Name)
	}
	return nil
}

// IgnoresPriority returns the reason why the queue ignores the priority of messages. It returns an
// empty string if the queue honours it, or if that is unknown.
func (q Queue) IgnoresPriority(t Kind, s Server) (reason string) {
	_, has := q.Arguments["x-max-priority"]
	switch {
	case q.FairBy+q.KeyedBy != "" && s.FairQueues():
		return "a queue with FairBy or KeyedBy has no priorities"
	case q.Existing || t == Classic && has || t == Quorum && s.quorumPriorities():
		return ""
	case t == Quorum:
		return fmt.Sprintf("the quorum queues of this server (%v) have no priorities: set Queue.Type to Classic, with the argument x-max-priority", s)
	}
	return "the queue is declared without the argument x-max-priority"
}

// Limit returns how often the queue delivers a message that comes back, or a negative value if there is no limit.
func (q Queue) Limit() int { return cmp.Or(q.DeliveryLimit, defaultDeliveryLimit) }

// kindArguments returns the arguments that FairBy and KeyedBy stand for.
func (q Queue) kindArguments() amqp.Table {
	switch {
	case q.FairBy != "":
		return amqp.Table{"x-fair-by": q.FairBy}
	case q.KeyedBy != "": // the delays are those that package reliable has by default for other queues
		return amqp.Table{"x-key": q.KeyedBy, "x-delayed-retry-type": "failed", "x-delayed-retry-growth": "exponential", "x-delayed-retry-jitter": int64(25),
			"x-delayed-retry-min": time.Second.Milliseconds(), "x-delayed-retry-max": time.Hour.Milliseconds()}
	}
	return nil
}

// Topology returns what q needs besides Base and the network: the queue itself, its dead-letter
// queue, and their bindings. It does not declare an Existing queue itself.
func (q Queue) Topology(n Network, s Server) (topo Topology) {
	topo.queue(q.DeadLetterQueue(), keepForever(n.kind, s))
	topo.bindQueue(n.DLX(), q.Name, q.DeadLetterQueue(), nil)
	if !q.Existing {
		args := atLeastOnce(n.kind, amqp.Table{"x-dead-letter-exchange": n.DLX(), "x-dead-letter-routing-key": q.Name})
		if n.kind == Quorum {
			switch limit := q.Limit(); {
			case limit > 0:
				args["x-delivery-limit"] = int64(limit)
			case s.unlimitedArgument():
				args["x-delivery-limit"] = int64(-1)
			}
		}
		maps.Copy(args, q.kindArguments())
		maps.Copy(args, q.Arguments)
		topo.queue(q.Name, args)
	}
	for _, b := range q.Bind {
		if b.Exchange.Kind != "" {
			topo.AddExchange(b.Exchange.Name, b.Exchange.Kind, b.Exchange.Arguments)
		}
		topo.bindQueue(b.Exchange.Name, b.Key, q.Name, b.Arguments)
	}
	return topo
}

// Limited reports whether q is declared with a length limit.
func (q Queue) Limited() bool {
	return q.Arguments["x-max-length"] != nil || q.Arguments["x-max-length-bytes"] != nil
}

// Delays returns what q needs to get delayed messages, besides the network.
func (q Queue) Delays(n Network, s Server) (topo Topology) {
	topo.bindQueue(n.out(), strings.Repeat("*.", Levels)+q.Name, q.Name, nil)
	if s.delaysMessages() {
		topo.AddExchange(n.delayed(), delayedType, amqp.Table{"x-delayed-type": amqp.ExchangeDirect, "alternate-exchange": n.Lost()})
		topo.bindQueue(n.delayed(), q.Name, q.Name, nil)
	}
	return topo
}
