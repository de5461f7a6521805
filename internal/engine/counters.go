package engine

import (
	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/core/topology"
	"github.com/warrenmq/warren/internal/engine/queues"
)

// sessionCounters is what a connection's reader counts during a batch.
type sessionCounters struct {
	publisher *Publisher // whose publishes are in published
	published uint64
	sizes     [status.SizeClasses]uint32 // body sizes of those publishes
	bytes     uint64                     // sum of those sizes
	routed    uint64
	exchange  *exchangeCounts // where the publishes in in and out went
	in, out   uint64
	acked     [topology.QueueTypes]uint64
}

// publish counts one publish of p.
func (t *sessionCounters) publish(p *Publisher, bodyBytes uint64) {
	if t.publisher != p {
		t.settle(p.c.shared)
		t.publisher = p
	}
	t.published++
	t.sizes[status.SizeClass(bodyBytes)]++
	t.bytes += bodyBytes
}

// CountAcked counts messages that were acknowledged.
func (c *Session) CountAcked(list []queues.Out) {
	var last *queues.Source
	var of topology.QueueType
	for i := range list {
		if from := list[i].From; from != last {
			last, of = from, from.Queue.Type()
		}
		c.counters.acked[of]++
	}
}

// settle adds the counts to the shared counters.
func (t *sessionCounters) settle(to *protocolCounts) {
	if t.published > 0 {
		t.publisher.published.Add(t.published)
		to.published[status.Publish].Add(t.published)
		if t.publisher.confirming.Load() || t.publisher.tx != nil {
			to.toConfirm.Add(t.published)
		}
		to.bytes.Add(t.bytes)
		for i, n := range t.sizes {
			if n > 0 {
				to.sizes[i].Add(uint64(n))
			}
		}
	}
	t.settleExchange()
	if t.routed > 0 {
		to.routed.Add(t.routed)
	}
	for of, n := range t.acked {
		if n > 0 {
			to.byType[of][status.Ack].Add(n)
		}
	}
	*t = sessionCounters{}
}

// countUnroutable counts a publish that was routed to no queue.
func (p *Publisher) countUnroutable(mandatory bool) {
	if mandatory {
		p.returned.Add(1)
		p.c.shared.published[status.ReturnUnroutable].Add(1)
		return
	}
	p.dropped.Add(1)
	p.c.shared.published[status.DropUnroutable].Add(1)
}

// through counts one publish that an exchange has passed on to some queues. x may be nil.
func (t *sessionCounters) through(x *exchangeCounts, queues int) {
	if t.exchange != x {
		t.settleExchange()
		t.exchange = x
	}
	t.in++
	t.out += uint64(queues)
}

func (t *sessionCounters) settleExchange() {
	if t.exchange != nil {
		t.exchange.in.Add(t.in)
		t.exchange.out.Add(t.out)
	}
	t.in, t.out = 0, 0
}
