package queues

import (
	"github.com/warrenmq/warren/internal/core/queue"
	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/core/topology"
)

// Status returns the queue's current status.
func (q *Queue) Status() status.Queue {
	now := int64(q.rt.Now())
	q.mu.Lock()
	defer q.mu.Unlock()
	s := q.numbers()
	if q.meter == nil {
		if s.Ready+s.Unacked == 0 && s.Counts == (status.Counts{}) {
			return s // nothing has ever happened, so there are no rates to remember
		}
		q.meter = &status.Meter{}
	}
	var values [status.Kinds + 2]int64
	var rates [status.Kinds + 2]float64
	q.meter.Read(now, Readings(values[:0], &s.Counts, int64(s.Ready), int64(s.Unacked)), rates[:])
	s.Rates = status.Rates(rates[:status.Kinds])
	s.ReadyRate, s.UnackedRate = rates[status.Kinds], rates[status.Kinds+1]
	return s
}

// numbers returns the status without rates. Called with q.mu held.
func (q *Queue) numbers() status.Queue {
	s := status.Queue{Def: q.def, VHost: q.vh.Name(), Consumers: len(q.contents.Consumers())}
	policies := q.InEffect(q.policies)
	names := policies.Names()
	s.Policy, s.OperatorPolicy = names.User, names.Operator
	s.PolicyDefinition, s.OperatorDefinition = policies.Definitions()
	s.DeliveryLimit = q.config.DeliveryLimit
	q.contents.Describe(&s)
	for _, qc := range q.contents.Consumers() {
		s.Willing = s.Willing || !qc.Blocked()
		if qc.Exclusive {
			s.ExclusiveTag = qc.Gate.(Consumer).Describe().Tag
		}
	}
	return s
}

// Reading returns the numbers that are counted for the queue. room is overwritten; callers with
// many queues reuse it.
func (q *Queue) Reading(room *status.Queue) status.Reading {
	*room = status.Queue{}
	q.mu.Lock()
	defer q.mu.Unlock()
	q.contents.Describe(room)
	return status.Reading{Ready: room.Ready, Unacked: room.Unacked, Others: room.DeadLettering + room.Delayed, Counts: room.Counts}
}

// SetPaused stops or resumes deliveries to the queue's consumers. It does nothing to a queue
// without a Machine.
func (q *Queue) SetPaused(w *Worker, paused bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if !q.deleted && q.m != nil && q.m.Paused != paused {
		q.m.Paused = paused
		q.contents.Dispatch(w)
	}
}

func countsOf(t queue.Totals) (c status.Counts) {
	c[status.Publish] = t.Published
	c[status.Deliver], c[status.DeliverNoAck] = t.Delivered, t.DeliveredNoAck
	c[status.Get], c[status.GetNoAck], c[status.GetEmpty] = t.Got, t.GotNoAck, t.GotEmpty
	c[status.Redeliver], c[status.Ack] = t.Redelivered, t.Acked
	return c
}

// Readings appends counts and other numbers to v, for a meter.
func Readings(v []int64, c *status.Counts, more ...int64) []int64 {
	for _, n := range c {
		v = append(v, int64(n))
	}
	return append(v, more...)
}

// AppendConsumers appends the queue's consumers in order of subscription.
func (q *Queue) AppendConsumers(list []status.Consumer) []status.Consumer {
	q.mu.Lock()
	defer q.mu.Unlock()
	var active *queue.Consumer
	if q.m != nil {
		active = q.m.Active()
	}
	for _, qc := range q.contents.Consumers() {
		c := qc.Gate.(Consumer).Describe()
		c.Queue, c.NoAck, c.Exclusive = q.def.Name, qc.NoAck, qc.Exclusive
		c.Single, c.Active = active != nil, active == nil || active == qc && !q.m.ActiveLeaves()
		list = append(list, c)
	}
	return list
}

// AddTo adds the queue's messages and consumers to those of its virtual host.
func (q *Queue) AddTo(s *status.VHost) {
	q.mu.Lock()
	defer q.mu.Unlock()
	s.Queues++
	s.Consumers += len(q.contents.Consumers())
	for _, c := range q.contents.Consumers() {
		s.ByProtocol[c.Protocol].Consumers++
	}
	q.contents.AddTo(s)
}

// workerCounts counts what a worker has handed out during a batch, for one virtual host, queue type and protocol at a time.
type workerCounts struct {
	q        *Queue // the last queue counted
	protocol status.Protocol
	counts   status.Counts // of queues of the same type as q
}

func (t *workerCounts) settle() {
	if t.q != nil {
		t.q.vh.Count(t.protocol, t.q.Type(), &t.counts)
		*t = workerCounts{}
	}
}

// of returns the counts for what q hands out to clients of a protocol. They are valid until the next call.
func (t *workerCounts) of(q *Queue, p status.Protocol) *status.Counts {
	if t.q != q || t.protocol != p {
		t.switchTo(q, p)
	}
	return &t.counts
}

func (t *workerCounts) switchTo(q *Queue, p status.Protocol) {
	if t.q != nil && (t.protocol != p || t.q.vh != q.vh || t.q.Type() != q.Type()) {
		t.settle()
	}
	t.q, t.protocol = q, p
}

// Type returns the queue's type.
func (q *Queue) Type() topology.QueueType { return q.def.Config.Type }
