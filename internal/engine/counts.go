package engine

import (
	"sync"
	"sync/atomic"

	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/core/topology"
)

// These are the counters that goroutines share. On the hot path, counting only adds to memory that belongs to the
// counting goroutine (sessionCounters), or that is guarded by a lock which it holds anyway. Once per batch these counts
// are added to the counters here. None takes a lock to count.

type sharedCounts [status.Kinds]atomic.Uint64

func (s *sharedCounts) add(c *status.Counts) {
	for i, n := range c {
		if n > 0 {
			s[i].Add(n)
		}
	}
}

func loadAll(to []uint64, from []atomic.Uint64) {
	for i := range from {
		to[i] = from[i].Load()
	}
}

// protocolCounts counts what the clients of one protocol do in a virtual host; see status.ProtocolTotals.
type protocolCounts struct {
	published                sharedCounts
	byType                   [topology.QueueTypes]sharedCounts
	routed, toConfirm, bytes atomic.Uint64
	sizes                    [status.SizeClasses]atomic.Uint64
}

func (c *protocolCounts) totals() (t status.ProtocolTotals) {
	t.Inflow = status.Inflow{Routed: c.routed.Load(), ToConfirm: c.toConfirm.Load(), Bytes: c.bytes.Load()}
	loadAll(t.Inflow.Sizes[:], c.sizes[:])
	loadAll(t.Published[:], c.published[:])
	for i := range c.byType {
		loadAll(t.ByType[i][:], c.byType[i][:])
	}
	return t
}

// churn counts connections, channels and queues that come and go.
type churn struct {
	ConnectionsOpened, ConnectionsClosed         atomic.Uint64
	ChannelsOpened, ChannelsClosed               atomic.Uint64
	QueuesDeclared, QueuesCreated, QueuesDeleted atomic.Uint64
	DecoderPanics                                [status.Protocols]atomic.Uint64
}

func (c *churn) addTo(s *status.Churn) {
	s.ConnectionsOpened, s.ConnectionsClosed = c.ConnectionsOpened.Load(), c.ConnectionsClosed.Load()
	s.ChannelsOpened, s.ChannelsClosed = c.ChannelsOpened.Load(), c.ChannelsClosed.Load()
	s.QueuesDeclared, s.QueuesCreated, s.QueuesDeleted = c.QueuesDeclared.Load(), c.QueuesCreated.Load(), c.QueuesDeleted.Load()
	loadAll(s.DecoderPanics[:], c.DecoderPanics[:])
}

// CountDecoderPanic counts a connection that was ended by a panic while its bytes were decoded.
func (e *Engine) CountDecoderPanic(p status.Protocol) { e.churn.DecoderPanics[p].Add(1) }

// sharedMeter is a status.Meter for any number of readers.
type sharedMeter struct {
	mu    sync.Mutex
	meter status.Meter
}

func (m *sharedMeter) read(now int64, values []int64, rates []float64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.meter.Read(now, values, rates)
}

// exchangeCounts counts the messages that publishers have sent to an exchange, and the queues that they have reached.
type exchangeCounts struct {
	in, out atomic.Uint64
	meter   sharedMeter
}

// countsOf returns the counts of an exchange, and makes them if there are none.
func (vh *VHost) countsOf(x *topology.Exchange) *exchangeCounts {
	c, ok := vh.byExchange.Load(x)
	if !ok {
		c, _ = vh.byExchange.LoadOrStore(x, &exchangeCounts{})
	}
	return c.(*exchangeCounts)
}

// ExchangeCounts returns how much has been published to an exchange since the start.
func (e *Engine) ExchangeCounts(vhost string, x *topology.Exchange) (s status.ExchangeCounts) {
	vh := e.vhost(vhost)
	if vh == nil {
		return s
	}
	if v, ok := vh.byExchange.Load(x); ok {
		c := v.(*exchangeCounts)
		s.In, s.Out = c.in.Load(), c.out.Load()
		var rates [2]float64
		c.meter.read(int64(e.rt.Now()), []int64{int64(s.In), int64(s.Out)}, rates[:])
		s.InRate, s.OutRate = rates[0], rates[1]
	}
	return s
}
