package policy

import (
	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/topology"
)

// Effects is what a change of policies would do in a virtual host. It lists only the
// queues and exchanges for which something changes.
type Effects struct {
	Queues    []QueueEffect
	Exchanges []ExchangeEffect
}

// QueueEffect is what a change would do to a queue.
type QueueEffect struct {
	Name          string
	Type          Type
	Before, After Applied
	Settings      []Setting
	// Dropped is how many messages exceed a new length limit and leave the queue at once,
	// and DroppedBytes the size of their bodies. DeadLettered reports whether they go to a
	// dead-letter exchange.
	Dropped      int
	DroppedBytes int64
	DeadLettered bool
	// Expires reports whether the queue has been unused for longer than a new limit, and so
	// will be deleted if it stays unused for that long again. Lost is how many messages it
	// contains; they are not dead-lettered.
	Expires bool
	Lost    int
}

// ExchangeEffect is what a change would do to an exchange.
type ExchangeEffect struct {
	Name          string
	Before, After Applied
	Settings      []Setting
}

// Setting is a value that changes, with the name of the queue's or exchange's argument.
// Nil means that there is no value.
type Setting struct {
	Name          string
	Before, After any
}

// QueueSettings returns the settings of a queue that differ between two sets of policies.
func QueueSettings(q *topology.Queue, before, after Applied) []Setting {
	args := func(a Applied) amqp.Table {
		user, operator := a.Definitions()
		return topology.EffectiveArgs(q.Config.Type, q.ArgsInEffect(), user, operator)
	}
	var list []Setting
	was, will := args(before), args(after)
	for _, a := range topology.Arguments() {
		list = compare(list, a.Name, was, will)
	}
	return list
}

// ExchangeSettings is QueueSettings for an exchange.
func ExchangeSettings(x *topology.Exchange, before, after Applied) (list []Setting) {
	was, _ := before.Definitions()
	will, _ := after.Definitions()
	was, _ = topology.EffectiveExchangeArgs(x.ArgsInEffect(), was)
	will, _ = topology.EffectiveExchangeArgs(x.ArgsInEffect(), will)
	for _, k := range topology.ExchangeKeys {
		list = compare(list, k.Argument, was, will)
	}
	return list
}

func compare(list []Setting, name string, before, after amqp.Table) []Setting {
	was, _ := before.Get(name)
	will, _ := after.Get(name)
	a, aInt := amqp.Int(was)
	b, bInt := amqp.Int(will)
	if aInt && bInt && a == b || !aInt && !bInt && amqp.EqualValues(was, will) {
		return list
	}
	return append(list, Setting{name, was, will})
}
