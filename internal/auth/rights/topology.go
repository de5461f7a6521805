package rights

import (
	"strings"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/catalog"
	"github.com/warrenmq/warren/internal/core/exchange"
	"github.com/warrenmq/warren/internal/core/topology"
)

// DeclareQueue adds to a queue.declare what the user may not do, and the settings of the
// virtual host.
func (r *Rights) DeclareQueue(q topology.DeclareQueue) topology.DeclareQueue {
	q = r.queues.Apply(q)
	q.Denied = r.deniedQueue(&q)
	return q
}

// VHostSettings are a virtual host's settings for new queues.
type VHostSettings struct {
	defaultType string
	limited     bool
	maxQueues   int64
}

// SettingsOf returns a virtual host's settings from the catalogue.
func SettingsOf(c *catalog.Catalog, vhost string) (s VHostSettings) {
	v, _ := c.Get(catalog.Key{Kind: catalog.VHosts, Name: vhost})
	s.defaultType = catalog.VHostOf(v).DefaultQueueType
	s.maxQueues, s.limited = c.Limit(catalog.VHostLimits, vhost, MaxQueues)
	return s
}

// Apply adds the settings to a queue.declare.
func (s VHostSettings) Apply(q topology.DeclareQueue) topology.DeclareQueue {
	q.DefaultType, q.Limited, q.MaxQueues = s.defaultType, s.limited, s.maxQueues
	return q
}

func (r *Rights) deniedQueue(q *topology.DeclareQueue) topology.Denied {
	name := topology.CleanName(q.Name)
	if q.Passive {
		return topology.Denied{Declare: r.look(exchange.Queue, name)}
	}
	if name == "" {
		name = q.GeneratedName
	}
	denied := topology.Denied{Declare: r.Configure(exchange.Queue, name)}
	for _, to := range topology.Targets(q.Args) {
		if denied.Create = r.forward(exchange.Queue, name, to); denied.Create != nil {
			break
		}
		if to.Kind == exchange.Queue {
			if denied.Targets == nil {
				denied.Targets = make(map[string]*amqp.Error)
			}
			denied.Targets[to.Name] = r.Configure(to.Kind, to.Name)
		}
	}
	return denied
}

// ParkIn checks a policy that names a parking queue. The broker creates that queue if it does not exist.
func (r *Rights) ParkIn(name string, exists bool) *amqp.Error {
	if err := r.Write(exchange.Queue, name); err != nil || exists {
		return err
	}
	return r.Configure(exchange.Queue, name)
}

// DeclareExchange returns which parts of an exchange.declare the user is denied.
func (r *Rights) DeclareExchange(x topology.DeclareExchange) topology.Denied {
	name := topology.CleanName(x.Name)
	if x.Passive {
		return topology.Denied{Declare: r.look(exchange.Exchange, name)}
	}
	denied := topology.Denied{Declare: r.Configure(exchange.Exchange, name)}
	v, _ := x.Args.Get("alternate-exchange")
	if to, ok := v.(string); ok {
		denied.Create = r.forward(exchange.Exchange, name, topology.Target{Kind: exchange.Exchange, Name: to})
	}
	return denied
}

// look checks a passive declare, for which any of the three permissions is enough.
func (r *Rights) look(kind exchange.DestKind, name string) *amqp.Error {
	if r.Read(kind, name) == nil || r.Write(kind, name) == nil {
		return nil
	}
	return r.Configure(kind, name)
}

// forward checks an argument that names where messages are forwarded to. The
// user needs to read from the new queue or exchange, and to write to the named one.
func (r *Rights) forward(kind exchange.DestKind, name string, to topology.Target) *amqp.Error {
	if err := r.Read(kind, name); err != nil {
		return err
	}
	return r.Write(to.Kind, to.Name)
}

// DeleteQueue checks queue.delete.
func (r *Rights) DeleteQueue(name string) *amqp.Error {
	return r.Configure(exchange.Queue, topology.CleanName(name))
}

// DeleteExchange checks exchange.delete. It allows deleting the predeclared exchanges,
// because the topology refuses that with a different text.
func (r *Rights) DeleteExchange(name string) *amqp.Error {
	name = topology.CleanName(name)
	if topology.Predeclared(name) {
		return nil
	}
	return r.Configure(exchange.Exchange, name)
}

// Bind checks adding or removing a binding, and its key if the source is a topic
// exchange. Some bindings are refused to everybody by the topology. If RabbitMQ checks
// that first, they are allowed here.
func (r *Rights) Bind(b topology.Binding, topic bool) *amqp.Error {
	if b.Kind == exchange.Queue && strings.HasPrefix(b.Dest, topology.ReplyPrefix) {
		return nil
	}
	if err := r.Write(b.Kind, b.Dest); err != nil {
		return err
	}
	if b.Source == "" || b.Kind == exchange.Exchange && b.Dest == "" {
		return nil
	}
	if err := r.Read(exchange.Exchange, b.Source); err != nil || !topic {
		return err
	}
	return r.ReadTopic(b.Source, b.Key)
}
