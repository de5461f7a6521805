package channel

import (
	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/exchange"
	"github.com/warrenmq/warren/internal/core/topology"
	"github.com/warrenmq/warren/internal/core/wire"
	"github.com/warrenmq/warren/internal/engine"
	"github.com/warrenmq/warren/internal/engine/queues"
)

// This file turns the methods of the classes queue and exchange into requests to the engine.

// findQueue returns the queue that a method names, if this connection may take its messages. The
// empty name means the queue that the channel has declared last.
func (ch *Channel) findQueue(name string) (*queues.Queue, *amqp.Error) {
	name, err := ch.queueName(name)
	if err != nil {
		return nil, err
	}
	return ch.conn.FindQueue(name)
}

func (ch *Channel) queueName(name string) (string, *amqp.Error) {
	if name != "" {
		return name, nil
	}
	if ch.lastQueue == "" {
		return "", amqp.ChannelError(amqp.NotFound, "no previously declared queue")
	}
	return ch.lastQueue, nil
}

// DeclareQueue declares a queue or, if m is passive, looks for it (queue.declare).
func (ch *Channel) DeclareQueue(m *wire.QueueDeclare) (engine.Declared, *amqp.Error) {
	if isReplyAddress(m.Queue) {
		return ch.probeReply(m.Queue)
	}
	d, err := ch.conn.DeclareQueue(topology.DeclareQueue{
		Name: m.Queue, Passive: m.Passive, Durable: m.Durable, Exclusive: m.Exclusive,
		AutoDelete: m.AutoDelete, Args: m.Arguments,
	})
	if err == nil {
		ch.lastQueue = d.Name
	}
	return d, err
}

// DeleteQueue deletes a queue (queue.delete). onOk is called with the number of ready messages that
// the queue held, before its consumers are told that it is gone. If there is no such queue, that is
// no error.
func (ch *Channel) DeleteQueue(m *wire.QueueDelete, onOk func(ready uint32)) *amqp.Error {
	name, err := ch.queueName(m.Queue)
	if err != nil {
		return err
	}
	return ch.conn.DeleteQueue(name, m.IfUnused, m.IfEmpty, onOk)
}

// Purge drops a queue's ready messages and returns how many there were (queue.purge).
func (ch *Channel) Purge(name string) (uint32, *amqp.Error) {
	name, err := ch.queueName(name)
	if err != nil {
		return 0, err
	}
	return ch.conn.PurgeQueue(name)
}

// DeclareExchange is exchange.declare.
func (ch *Channel) DeclareExchange(m *wire.ExchangeDeclare) *amqp.Error {
	return ch.conn.DeclareExchange(topology.DeclareExchange{
		Name: m.Exchange, Type: m.Type, Passive: m.Passive, Durable: m.Durable,
		AutoDelete: m.AutoDelete, Internal: m.Internal, Args: m.Arguments,
	})
}

// DeleteExchange is exchange.delete.
func (ch *Channel) DeleteExchange(m *wire.ExchangeDelete) *amqp.Error {
	return ch.conn.DeleteExchange(m.Exchange, m.IfUnused)
}

// BindExchange is exchange.bind.
func (ch *Channel) BindExchange(m *wire.ExchangeBind) *amqp.Error {
	return ch.conn.Bind(topology.Binding{Source: m.Source, Kind: exchange.Exchange, Dest: m.Destination, Key: m.RoutingKey, Args: m.Arguments})
}

// UnbindExchange is exchange.unbind.
func (ch *Channel) UnbindExchange(m *wire.ExchangeUnbind) *amqp.Error {
	return ch.conn.Unbind(topology.Binding{Source: m.Source, Kind: exchange.Exchange, Dest: m.Destination, Key: m.RoutingKey, Args: m.Arguments})
}

// bindingNames resolves the empty queue name to the queue that was declared last. If both names are
// empty, the queue's name is also the routing key (specification, queue.bind).
func (ch *Channel) bindingNames(name, key string) (string, string, *amqp.Error) {
	if name != "" {
		return name, key, nil
	}
	name, err := ch.queueName(name)
	if key == "" {
		key = name
	}
	return name, key, err
}

// BindQueue is queue.bind.
func (ch *Channel) BindQueue(m *wire.QueueBind) *amqp.Error {
	name, key, err := ch.bindingNames(m.Queue, m.RoutingKey)
	if err != nil {
		return err
	}
	return ch.conn.Bind(topology.Binding{Source: m.Exchange, Kind: exchange.Queue, Dest: name, Key: key, Args: m.Arguments})
}

// UnbindQueue is queue.unbind.
func (ch *Channel) UnbindQueue(m *wire.QueueUnbind) *amqp.Error {
	name, key, err := ch.bindingNames(m.Queue, m.RoutingKey)
	if err != nil {
		return err
	}
	return ch.conn.Unbind(topology.Binding{Source: m.Exchange, Kind: exchange.Queue, Dest: name, Key: key, Args: m.Arguments})
}
