package engine

import (
	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/exchange"
	"github.com/warrenmq/warren/internal/core/message"
	"github.com/warrenmq/warren/internal/core/topology"
	"github.com/warrenmq/warren/internal/engine/queues"
)

// An exchange of type x-recent-history remembers its last messages, and gives them to each queue
// that is newly bound to it. The queue gets a message either this way or through the new binding,
// but never both: a message is remembered only if no binding has changed since it was routed.

// remember makes the exchanges of a route remember a message. It returns the route that the
// bindings give at that instant.
func (p *Publisher) remember(it *queues.Publish, r *route) (*route, *amqp.Error) {
	if p.upload != nil {
		return r, nil // Histories takes no message whose body is in a blob
	}
	for r.err == nil && !p.c.vh.rememberAt(r, it) {
		r = p.routeAnew(&p.c.Worker, it)
	}
	return r, r.err
}

// rememberAt does nothing and returns false if the topology has changed since r was resolved.
func (vh *VHost) rememberAt(r *route, it *queues.Publish) bool {
	vh.mu.RLock()
	defer vh.mu.RUnlock()
	if vh.top.Epoch() != r.epoch {
		return false
	}
	vh.histories.Add(&vh.e.rt.Alarm.Budget, r.remember, it)
	return true
}

// Remember implements queues.VHost.
func (vh *VHost) Remember(exchanges []*topology.Exchange, it *queues.Publish) {
	vh.mu.RLock()
	defer vh.mu.RUnlock()
	for _, x := range exchanges {
		if vh.top.Exchange(x.Name) == x { // it may have been deleted since
			vh.histories.Add(&vh.e.rt.Alarm.Budget, []*topology.Exchange{x}, it)
		}
	}
}

// replay delivers the messages that an exchange remembers to the queue or exchange that has just
// been bound to it. Called with vh.mu held for writing, and without the lock of any queue.
func (vh *VHost) replay(w *queues.Worker, b topology.Binding) {
	for _, it := range vh.histories.Of(vh.top.Exchange(b.Source)) {
		var targets []*queues.Queue
		if b.Kind == exchange.Queue {
			targets = []*queues.Queue{vh.top.Queue(b.Dest).Runtime.(*queues.Queue)}
		} else if props, err := amqp.ScanProps(it.Rec.Props()); err == nil {
			headers, _ := props.Headers()
			keys, _, _ := message.ExtraKeys([]string{string(it.Rec.Key())}, headers)
			targets = vh.routeLocked(w, b.Dest, keys, props)
			vh.histories.Add(&vh.e.rt.Alarm.Budget, w.Route.Remember, &it)
		}
		w.Replay(targets, it)
	}
}
