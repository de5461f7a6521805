package topology

import (
	"fmt"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/exchange"
)

// Object says what the value of an argument is the name of.
type Object uint8

const (
	NoObject Object = iota
	// AnExchange gets messages from the queue.
	AnExchange
	// AQueue gets messages from the queue, and the broker creates it if it is missing.
	AQueue
)

// Target is a queue or an exchange to which a queue's arguments send messages.
type Target struct {
	Kind exchange.DestKind
	Name string
}

// Targets returns all that the arguments of a queue name.
func Targets(args amqp.Table) (list []Target) {
	for _, a := range arguments {
		if a.Names == NoObject {
			continue
		}
		if name, ok := amqp.Lookup[string](args, a.Name); ok && a.Names == AQueue {
			list = append(list, Target{exchange.Queue, CleanName(name)})
		} else if ok {
			list = append(list, Target{exchange.Exchange, name})
		}
	}
	return list
}

// checkTargets returns why a new queue may not name the queues that are missing.
func (v *VHost) checkTargets(name string, r *DeclareQueue) *amqp.Error {
	var missing []string
	for _, t := range Targets(r.Args) {
		if t.Kind == exchange.Queue && t.Name != name && v.queues[t.Name] == nil {
			if err := r.Targets[t.Name]; err != nil {
				return err
			}
			missing = append(missing, t.Name)
		}
	}
	if r.Limited && !v.HasRoom(r.MaxQueues, r.Reserved, append(missing, name)) {
		return precondition(fmt.Sprintf("cannot declare queue '%s': queue limit in vhost '%s' (%d) is reached, "+
			"if the parking queues count that the broker may have to create", name, v.name, r.MaxQueues))
	}
	return nil
}

// HasRoom reports whether a limit on the number of queues allows more with these names. A parking queue that does not exist yet
// has its place, or else its messages would be dropped. reserved are the parking queues that policies name.
func (v *VHost) HasRoom(maxQueues int64, reserved, names []string) bool {
	if int64(2*len(v.queues)+len(reserved)+len(names)) <= maxQueues {
		return true
	}
	missing := make(map[string]bool)
	add := func(names ...string) {
		for _, name := range names {
			if name != "" && v.queues[name] == nil {
				missing[name] = true
			}
		}
	}
	add(reserved...)
	for _, q := range v.queues {
		add(q.Config.ParkingQueue)
	}
	before := len(missing)
	add(names...)
	return len(missing) == before || int64(len(v.queues)+len(missing)) <= maxQueues
}
