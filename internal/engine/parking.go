package engine

import (
	"fmt"

	"github.com/warrenmq/warren/internal/auth/rights"
	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/catalog"
	"github.com/warrenmq/warren/internal/core/topology"
	"github.com/warrenmq/warren/internal/engine/events"
	"github.com/warrenmq/warren/internal/engine/policy"
	"github.com/warrenmq/warren/internal/engine/queues"
)

// ParkingQueue implements queues.VHost.
func (vh *VHost) ParkingQueue(name string) *queues.Queue {
	vh.mu.RLock()
	def := vh.top.Queue(name)
	vh.mu.RUnlock()
	if def == nil {
		def = vh.makeParkingQueue(name)
	}
	if def == nil || def.Exclusive {
		return nil
	}
	return def.Runtime.(*queues.Queue)
}

func (vh *VHost) makeParkingQueue(name string) *topology.Queue {
	r := topology.DeclareQueue{Name: name, Durable: true, ID: vh.e.lastQueueID.Add(1), Args: amqp.Table{
		{Key: "x-max-length", Value: int64(queues.ParkingMessages)}, {Key: "x-max-length-bytes", Value: int64(queues.ParkingBytes)}}}
	r.MaxQueues, r.Limited = vh.e.Catalog().Limit(catalog.VHostLimits, vh.name, rights.MaxQueues)
	vh.mu.Lock()
	defer vh.mu.Unlock()
	if def := vh.top.Queue(name); def != nil || vh.deleted {
		return def
	}
	r.Reserved = vh.policies.ParkingQueues()
	def, _, err := vh.top.DeclareQueue(r)
	if err != nil {
		vh.e.rt.Logger.Error("cannot make the parking queue, so dropped messages are lost", "queue", name, "vhost", vh.name, "error", err)
		return nil
	}
	vh.addQueue(def, events.InternalUser)
	return def
}

// addQueue puts a queue into operation that has just been declared. Called with vh.mu held.
func (vh *VHost) addQueue(def *topology.Queue, by string) {
	e := vh.e
	def.Runtime = e.rt.NewQueue(vh, def, vh.policies.ToQueue(def), e.rt.Now())
	if def.Durable {
		e.define(e.queueDefinition(vh, def))
	}
	vh.changed()
	e.churn.QueuesCreated.Add(1)
	e.events.Queue(vh.name, def, true, by)
}

// ParkingOf implements queues.VHost.
func (vh *VHost) ParkingOf(exchange string) string {
	vh.mu.RLock()
	defer vh.mu.RUnlock()
	user, _ := vh.policies.To(policy.Exchange, exchange).Definitions()
	return policy.ParkingOf(user)
}

// CheckParkingRoom returns an error if a policy cannot name a parking queue, because the virtual host's limit would not
// let the broker create it.
func (e *Engine) CheckParkingRoom(vhost, name string) error {
	vh := e.vhost(vhost)
	most, limited := e.Catalog().Limit(catalog.VHostLimits, vhost, rights.MaxQueues)
	if vh == nil || !limited {
		return nil
	}
	vh.mu.RLock()
	defer vh.mu.RUnlock()
	if vh.top.HasRoom(most, vh.policies.ParkingQueues(), []string{name}) {
		return nil
	}
	return fmt.Errorf("there is no room for the parking queue '%s': queue limit in vhost '%s' (%d) is reached", name, vhost, most)
}
