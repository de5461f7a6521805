package topology

import (
	"slices"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/exchange"
)

// RouteScratch is memory that Route reuses, so that it rarely allocates. The zero value is
// ready. Only one goroutine at a time may use it. It may be used for different virtual
// hosts.
type RouteScratch struct {
	// UsedHeaders says that the last Route went through an exchange that looks at headers.
	// Its result is then valid only for messages with these headers.
	UsedHeaders bool
	// Delays says that it went through an exchange that delays messages. Its result is then not valid for messages
	// that ask for a delay.
	Delays bool
	// Volatile says that the last RouteForCache met an exchange of a volatile type. Then
	// each message must be routed separately.
	Volatile bool
	// Delayed are the queues in which the message of the last Route must wait first.
	Delayed []*Queue
	// NoDelayQueue are the exchanges in which that message must wait, but which have no queue for
	// it yet. Route has treated them as if it did not have to.
	NoDelayQueue []*Exchange
	// Remember are the exchanges that must remember the message of the last Route.
	Remember []*Exchange
	// Dedup are the exchanges on the way of the last Route that remove duplicates.
	Dedup []*Exchange

	forCache bool
	queues   []*Queue
	dests    []exchange.Dest
	work     []*Exchange // exchanges to route through, in order of discovery
	seen     seenSet     // queue ids in queues
	seenX    seenSet     // exchange ids in work
}

// CheckPublish returns the exchange that a basic.publish names. The error is a 404 if there
// is none, and a 403 if it is internal.
func (v *VHost) CheckPublish(name string) (*Exchange, *amqp.Error) {
	x, err := v.FindExchange(name)
	if err != nil {
		return nil, err
	}
	if x.Internal {
		return nil, amqp.ChannelError(amqp.AccessRefused, "cannot publish to internal %s", v.describeExchange(x.Name))
	}
	return x, nil
}

// Message is the part of a message that routing uses.
type Message struct {
	Keys    []string // the routing key, then the keys in CC and BCC
	Headers []byte   // the raw header table without its length, nil if there is none
	Props   amqp.PropsView
	Random  uint64 // a different number for each message
	// Delay: the message asks for a delay, so it waits at exchanges that delay messages.
	Delay bool
	// Stop are exchanges that the message does not pass, because it is a duplicate there.
	Stop []*Exchange
}

// Route returns the queues for a message that is published to an exchange. It returns each
// queue once, in no particular order. It follows exchange-to-exchange bindings and visits
// each exchange once. If no binding of an exchange matches, it continues with the alternate
// exchange.
//
// The result is in s and is valid until the next Route with s. The only error is a 404.
// Route only reads, and it also accepts internal exchanges.
func (v *VHost) Route(exchangeName string, m Message, s *RouteScratch) ([]*Queue, *amqp.Error) {
	s.forCache = false
	return v.route(exchangeName, m, s)
}

// RouteForCache returns the route of all messages with this key and without headers. If it
// sets s.Volatile, there is no common route, and the returned queues are meaningless. If it sets neither that nor
// s.UsedHeaders, messages with headers take the same route, unless they ask for a delay and s.Delays is set.
func (v *VHost) RouteForCache(exchangeName, key string, s *RouteScratch) ([]*Queue, *amqp.Error) {
	s.forCache = true
	return v.route(exchangeName, Message{Keys: []string{key}}, s)
}

func (v *VHost) route(exchangeName string, m Message, s *RouteScratch) ([]*Queue, *amqp.Error) {
	s.queues, s.Delayed, s.Remember, s.Dedup = s.queues[:0], s.Delayed[:0], s.Remember[:0], s.Dedup[:0]
	s.NoDelayQueue = s.NoDelayQueue[:0]
	s.UsedHeaders, s.Delays, s.Volatile = false, false, false
	x := v.exchanges[exchangeName]
	if x == nil {
		return nil, v.NoExchange(exchangeName)
	}
	if x.Name == "" {
		if s.Delays = x.delays; v.waits(x, &m, s) {
			return nil, nil
		}
		return v.routeDefault(m.Keys, s), nil
	}
	s.seen.reset(len(v.queues))
	s.seenX.reset(len(v.exchanges))
	s.seenX.add(x.ID)
	s.work = append(s.work[:0], x)
	for i := 0; i < len(s.work); i++ {
		v.routeThrough(s.work[i], &m, s)
	}
	return s.queues, nil
}

// routeDefault returns the queues whose names are the keys.
func (v *VHost) routeDefault(keys []string, s *RouteScratch) []*Queue {
	if len(keys) == 1 {
		if q := v.queues[keys[0]]; q != nil && !q.Delaying {
			s.queues = append(s.queues, q)
		}
		return s.queues
	}
	s.seen.reset(len(v.queues))
	for _, key := range keys {
		if q := v.queues[key]; q != nil && !q.Delaying && s.seen.add(q.ID) {
			s.queues = append(s.queues, q)
		}
	}
	return s.queues
}

// routeThrough collects the destinations of x. Queues go to the result, and exchanges to
// the list of exchanges to visit.
func (v *VHost) routeThrough(x *Exchange, m *Message, s *RouteScratch) {
	s.dests = s.dests[:0]
	s.UsedHeaders = s.UsedHeaders || x.spec.ReadsHeaders || x.dedup != nil
	s.Delays = s.Delays || x.delays
	if x.spec.Volatile && s.forCache {
		s.Volatile = true
		return
	}
	if x.dedup != nil {
		if slices.Contains(m.Stop, x) {
			return
		}
		s.Dedup = append(s.Dedup, x)
	}
	if v.waits(x, m, s) {
		return
	}
	if x.spec.Remembers > 0 {
		s.Remember = append(s.Remember, x)
	}
	keys := m.Keys
	if x.spec.OneKey {
		keys = keys[:1]
	}
	for _, key := range keys {
		s.dests = x.table.Route(s.dests, exchange.Message{Key: key, Headers: m.Headers, Props: m.Props, Random: m.Random})
	}
	if len(s.dests) == 0 && x.hasAlternate {
		if alt := v.exchanges[x.alternate]; alt != nil && s.seenX.add(alt.ID) {
			s.work = append(s.work, alt)
		}
		return
	}
	for _, d := range s.dests {
		if d.Kind == exchange.Exchange {
			if to := v.exchangesByID[d.ID]; to != nil && s.seenX.add(d.ID) {
				s.work = append(s.work, to)
			}
		} else if q := v.queuesByID[d.ID]; q != nil && s.seen.add(d.ID) {
			s.queues = append(s.queues, q)
		}
	}
}

// waits reports whether a message has to wait at x, and adds the queue in which it does.
func (v *VHost) waits(x *Exchange, m *Message, s *RouteScratch) bool {
	if !m.Delay || !x.delays {
		return false
	}
	if q := v.queues[x.DelaysIn()]; q != nil {
		s.Delayed = append(s.Delayed, q)
		return true
	}
	s.NoDelayQueue = append(s.NoDelayQueue, x)
	return false
}

// seenSet is a set of ids that can be emptied in O(1): an id is in the set if it was added
// in the current round. A small set is a list, which is faster.
type seenSet struct {
	few   [16]uint64
	n     int
	many  map[uint64]uint64 // id -> the last round in which it was added
	round uint64
}

// reset empties the set. live is the number of existing ids. If there are many more entries
// than that, reset drops them, because most belong to deleted objects.
func (s *seenSet) reset(live int) {
	s.n = 0
	s.round++
	if len(s.many) > 2*live+1024 {
		s.many = nil
	}
}

// add adds id and returns true if it was not in the set.
func (s *seenSet) add(id uint64) bool {
	if s.n <= len(s.few) {
		for _, x := range s.few[:s.n] {
			if x == id {
				return false
			}
		}
		if s.n < len(s.few) {
			s.few[s.n] = id
			s.n++
			return true
		}
		if s.many == nil {
			s.many = make(map[uint64]uint64)
		}
		for _, x := range s.few {
			s.many[x] = s.round
		}
		s.n++ // from now on, the map contains all ids
	}
	if s.many[id] == s.round {
		return false
	}
	s.many[id] = s.round
	return true
}
