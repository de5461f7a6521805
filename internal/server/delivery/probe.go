package delivery

import (
	"github.com/warrenmq/warren/internal/core/queue"
	"github.com/warrenmq/warren/internal/engine/queues"
)

// Probe lets tests look into a group. Its methods are safe for concurrent use.
type Probe struct{ *Group }

// Counts returns how many deliveries count against the group's prefetch and how many have a tag, how many
// subscriptions wait because of that prefetch, and how many polled queues the group remembers.
func (p Probe) Counts() (held, unacked, waiting, polled int) {
	p.session.Out.Lock()
	defer p.session.Out.Unlock()
	return int(p.held.Load()), p.unacked.Len(), len(p.line), len(p.gets)
}

// Unacked returns the delivery with that tag, if it is not settled.
func (p Probe) Unacked(tag uint64) (queues.Out, bool) {
	p.session.Out.Lock()
	defer p.session.Out.Unlock()
	list, ok := p.unacked.Settle(nil, tag, false)
	if !ok {
		return queues.Out{}, false
	}
	p.unacked.Restore(tag, list[0])
	return list[0], true
}

// Consumers returns the subscriptions as their queues know them, by tag.
func (p Probe) Consumers() map[string]*queue.Consumer {
	p.session.Out.Lock()
	defer p.session.Out.Unlock()
	all := map[string]*queue.Consumer{}
	for tag, c := range p.consumers {
		all[tag] = &c.qc
	}
	return all
}

// Writer returns the worker that Session.Refill uses.
func (p Probe) Writer() *queues.Worker { return &p.session.writer }
