package engine

import (
	"maps"
	"slices"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/core/topology"
	"github.com/warrenmq/warren/internal/engine/queues"
)

// These methods report the engine's status. Each is safe for concurrent use. It holds one lock at a
// time, only for as long as it takes to copy pointers or one object's numbers. Nothing is sorted or
// formatted under a lock.

// VHosts returns the names of the virtual hosts, sorted.
func (e *Engine) VHosts() []string {
	e.mu.RLock()
	defer e.mu.RUnlock()
	return slices.Sorted(maps.Keys(e.vhosts))
}

// Exchanges returns the exchanges of a virtual host, in no particular order.
func (e *Engine) Exchanges(vhost string) []*topology.Exchange {
	vh := e.vhost(vhost)
	if vh == nil {
		return nil
	}
	vh.mu.RLock()
	defer vh.mu.RUnlock()
	return vh.top.AppendExchanges(nil)
}

// Exchange returns the exchange of that name, nil if there is none.
func (e *Engine) Exchange(vhost, name string) *topology.Exchange {
	vh := e.vhost(vhost)
	if vh == nil {
		return nil
	}
	vh.mu.RLock()
	defer vh.mu.RUnlock()
	return vh.top.Exchange(name)
}

// Queues returns the queues of a virtual host, in no particular order.
func (e *Engine) Queues(vhost string) []status.Handle[status.Queue] {
	qs := e.queues(vhost)
	handles := make([]status.Handle[status.Queue], len(qs))
	for i, q := range qs {
		handles[i] = q
	}
	return handles
}

func (e *Engine) queues(vhost string) []*queues.Queue {
	vh := e.vhost(vhost)
	if vh == nil {
		return nil
	}
	vh.mu.RLock()
	defs := vh.top.AppendQueues(nil)
	vh.mu.RUnlock()
	qs := make([]*queues.Queue, 0, len(defs))
	for _, d := range defs {
		qs = append(qs, d.Runtime.(*queues.Queue))
	}
	return qs
}

// Queue returns the queue of that name, nil if there is none.
func (e *Engine) Queue(vhost, name string) status.Handle[status.Queue] {
	vh := e.vhost(vhost)
	if vh == nil {
		return nil
	}
	vh.mu.RLock()
	defer vh.mu.RUnlock()
	if def := vh.top.Queue(name); def != nil {
		return def.Runtime.(*queues.Queue)
	}
	return nil
}

// Bindings returns the bindings that b selects, in no particular order.
func (e *Engine) Bindings(vhost string, b status.Bindings) []topology.Binding {
	vh := e.vhost(vhost)
	if vh == nil {
		return nil
	}
	vh.mu.RLock()
	defer vh.mu.RUnlock()
	if b.ToAll && b.FromAll {
		return vh.top.AppendBindings(nil)
	}
	var list []topology.Binding
	if b.ToAll {
		return vh.top.AppendBindingsFrom(list, b.From)
	}
	list = vh.top.AppendBindingsTo(list, b.ToKind, b.To)
	if !b.FromAll {
		list = slices.DeleteFunc(list, func(x topology.Binding) bool { return x.Source != b.From })
	}
	return list
}

// Consumers returns the consumers of a virtual host. The queues come in no particular order, and
// the consumers of one queue in order of subscription.
func (e *Engine) Consumers(vhost string) []status.Consumer {
	var list []status.Consumer
	for _, q := range e.queues(vhost) {
		list = q.AppendConsumers(list)
	}
	return list
}

// QueueConsumers returns the consumers of one queue in order of subscription.
func (e *Engine) QueueConsumers(vhost, name string) []status.Consumer {
	q, _ := e.Queue(vhost, name).(*queues.Queue)
	if q == nil {
		return nil
	}
	return q.AppendConsumers(nil)
}

// Unacked returns unacked messages of a queue, no more than most, in no particular order.
func (e *Engine) Unacked(vhost, name string, most int) (list []status.Unacked) {
	q, _ := e.Queue(vhost, name).(*queues.Queue)
	if q == nil {
		return nil
	}
	e.mu.RLock()
	sessions := slices.Collect(maps.Keys(e.sessions)) // hidden ones, too: jobs hold messages
	e.mu.RUnlock()
	for _, c := range sessions {
		if c.vh.name == vhost {
			list = c.conn.AppendUnacked(list, q, most)
		}
	}
	return list
}

// Readings calls each with the counts of every queue of a virtual host, and then with those of the
// virtual host, for which queue is empty. deleted has the counts of virtual hosts that have been
// deleted.
func (e *Engine) Readings(each func(vhost, queue string, r status.Reading)) (deleted status.Reading) {
	var room status.Queue
	for _, vhost := range e.VHosts() {
		sum := status.Reading{}
		for _, q := range e.queues(vhost) {
			r := q.Reading(&room)
			sum.Add(r)
			each(vhost, q.Name(), r)
		}
		if vh := e.vhost(vhost); vh != nil {
			sum.Counts = vh.counted().Counts
			each(vhost, "", sum)
		}
	}
	e.mu.RLock()
	defer e.mu.RUnlock()
	return status.Reading{Counts: e.deleted.Counts}
}

// VHostStatus sums up a virtual host. It asks every queue in turn. If there is no virtual host of
// that name, it returns the zero VHost.
func (e *Engine) VHostStatus(name string) status.VHost {
	vh := e.vhost(name)
	if vh == nil {
		return status.VHost{}
	}
	s := status.VHost{Name: name}
	vh.mu.RLock()
	s.Exchanges, s.Bindings = vh.top.ExchangeCount(), vh.top.BindingCount()+vh.top.QueueCount()
	vh.mu.RUnlock()
	for _, q := range e.queues(name) {
		q.AddTo(&s)
	}
	for _, c := range e.listed() {
		if c.vh == vh {
			share, publishers := &s.ByProtocol[c.Worker.Protocol], s.Publishers
			c.conn.SumChannels(&s)
			s.Connections++
			share.Connections++
			share.Publishers += s.Publishers - publishers
		}
	}
	s.Add(vh.counted())
	var rates [status.Kinds + 4]float64
	vh.meter.read(int64(e.rt.Now()),
		queues.Readings(nil, &s.Counts, int64(s.Ready), int64(s.Unacked), int64(s.ReadBytes), int64(s.WrittenBytes)), rates[:])
	s.Rates = status.Rates(rates[:status.Kinds])
	s.ReadyRate, s.UnackedRate = rates[status.Kinds], rates[status.Kinds+1]
	s.ReadBytesRate, s.WrittenBytesRate = rates[status.Kinds+2], rates[status.Kinds+3]
	return s
}

// Count implements queues.VHost.
func (vh *VHost) Count(p status.Protocol, t topology.QueueType, c *status.Counts) {
	vh.byProtocol[p].byType[t].add(c)
}

// CountDiscarded implements queues.VHost.
func (vh *VHost) CountDiscarded(why status.Discard, messages int) {
	vh.discarded[why].Add(uint64(messages))
}

// counted returns the part of a virtual host's status that only grows.
func (vh *VHost) counted() (s status.VHost) {
	loadAll(s.Discarded[:], vh.discarded[:])
	for p := range vh.byProtocol {
		t := vh.byProtocol[p].totals()
		s.ByProtocol[p] = t
		s.Counts.Add(&t.Published)
		for i := range t.ByType {
			s.Counts.Add(&t.ByType[i])
		}
	}
	s.ReadBytes, s.WrittenBytes = vh.readBytes.Load(), vh.writtenBytes.Load()
	return s
}

// NodeStatus returns the status of the engine as a whole.
func (e *Engine) NodeStatus() status.Node {
	n := status.Node{
		Started: e.rt.Started(), MemoryAlarm: e.rt.Alarm.Memory(), DiskAlarm: e.rt.Alarm.Disk(),
		BodyBytes: e.rt.Arena.Used(), Memory: e.rt.Alarm.Budget.Parts(), MemoryLimitBytes: e.rt.Alarm.LimitBytes(), Failed: e.Err(),
		Churn: status.Churn{
			DeadLetters: e.rt.DeadLetters(), Parked: e.rt.Parked(), EventsLost: e.events.CutOff(),
			TimedOut: e.timeouts.count.Load(), Deduplicated: e.rt.Deduplicated.Load(),
		},
	}
	e.churn.addTo(&n.Churn)
	e.mu.RLock()
	n.Deleted = e.deleted
	e.mu.RUnlock()
	e.directory.Space(&n)
	return n
}

// Browse shows the messages of a queue and leaves them in their place; see queues.Queue.Browse.
func (e *Engine) Browse(vhost, name string, from status.MessageID, bodyBytes int, each func(*status.Browsed) bool) (next status.MessageID, more bool, err error) {
	q, _ := e.Queue(vhost, name).(*queues.Queue)
	if q == nil {
		return 0, false, amqp.ChannelError(amqp.NotFound, "no queue '%s' in vhost '%s'", name, vhost)
	}
	return q.Browse(from, bodyBytes, each)
}
