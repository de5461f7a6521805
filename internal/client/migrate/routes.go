package migrate

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/internal/core/exchange"
)

// A broker without WarrenMQ's extension gives a message the exchange that it was published to. So a copy goes through its
// own exchange if that leads to its queue and nowhere else, and through a stand-in otherwise.

// Routes knows where the exchanges of one virtual host send a key. The zero value knows no exchange.
type Routes struct {
	tables map[string]exchange.Table
	queues map[string]uint64 // the ids in the tables
}

// AddExchange adds an exchange, unless its type decides by more than the key.
func (r *Routes) AddExchange(name, kind string) {
	if t := exchange.Type(kind); t == exchange.Direct || t == exchange.Fanout || t == exchange.Topic {
		if r.tables == nil {
			r.tables, r.queues = map[string]exchange.Table{}, map[string]uint64{}
		}
		r.tables[name] = exchange.For(t, nil).New(nil, nil)
	}
}

// AddBinding adds a binding of an exchange that was added before, and ignores others.
func (r *Routes) AddBinding(source, key, destination string, toQueue bool) {
	table := r.tables[source]
	if table == nil {
		return
	}
	to := exchange.Dest{Kind: exchange.Exchange}
	if toQueue {
		if r.queues[destination] == 0 {
			r.queues[destination] = uint64(len(r.queues) + 1)
		}
		to = exchange.Dest{Kind: exchange.Queue, ID: r.queues[destination]}
	}
	table.Bind(key, nil, to)
}

// onlyTo reports whether a message would reach this queue and no other if it were published again.
func (r *Routes) onlyTo(queue string, d *amqp.Delivery) bool {
	table := r.tables[d.Exchange]
	if table == nil || d.Headers["CC"] != nil || d.Headers["BCC"] != nil {
		return false
	}
	if d.Exchange == "" {
		return d.RoutingKey == queue
	}
	reached := table.Route(nil, exchange.Message{Key: d.RoutingKey})
	own := exchange.Dest{Kind: exchange.Queue, ID: r.queues[queue]}
	return len(reached) > 0 && !slices.ContainsFunc(reached, func(to exchange.Dest) bool { return to != own })
}

// StandIn returns the name of the fanout exchange that leads to a queue.
func StandIn(queue string) string {
	const prefix, maxNameBytes = "warren.moved.", 255
	if len(prefix+queue) > maxNameBytes {
		return fmt.Sprintf("%s%x", prefix, sha256.Sum256([]byte(queue)))
	}
	return prefix + queue
}

// declareStandIn makes that exchange. It is durable and never deleted: consumers publish retries to the exchange that a
// message came with.
func declareStandIn(target *amqp.Connection, queue string) error {
	ch, err := target.Channel()
	if err != nil {
		return err
	}
	defer ch.Close()
	if err := ch.ExchangeDeclare(StandIn(queue), "fanout", true, false, false, false, nil); err != nil {
		return err
	}
	return ch.QueueBind(queue, "", StandIn(queue), false, nil)
}

// DelayingExchange returns the exchange whose delayed messages wait in this queue of a WarrenMQ.
func DelayingExchange(queue string) (name string, ok bool) {
	name, ok = strings.CutPrefix(queue, "amq.delayed.")
	if name == "amq.default" {
		name = ""
	}
	return name, ok
}
