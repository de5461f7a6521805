package topology

import (
	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/exchange"
)

// Exchange is a declared exchange. Its description never changes, but what a policy can set
// may; see ApplyPolicy.
type Exchange struct {
	ID         uint64 // unique in the virtual host, never reused
	VHost      string
	Name       string
	Type       exchange.Type
	Durable    bool
	AutoDelete bool
	Internal   bool
	Args       amqp.Table // as declared
	// Ignored are the arguments without effect of an exchange that an older version has stored.
	Ignored []IgnoredArg

	alternate    string // from the argument, otherwise from the policy
	hasAlternate bool
	delays       bool            // messages can wait; see Delays
	dedup        *exchange.Dedup // see Dedup
	byPolicy     bool            // a policy has set some of these
	spec         exchange.Spec
	table        exchange.Table
	out          bindingList // bindings with this exchange as their source
	in           bindingList // bindings with this exchange as their destination

	lostBinding bool // while rebuilding: it had a binding that the restart has ended
}

// BindingCount returns the number of bindings that have the exchange as their source. The
// caller must hold the virtual host's lock, at least for reading.
func (x *Exchange) BindingCount() int { return x.out.n }

// Routing returns the type that routes the messages. This is the exchange's own type,
// except for an exchange that delays messages: its declaration names another type.
func (x *Exchange) Routing() exchange.Type { return x.spec.Type }

// Remembers returns how many of its last messages the exchange gives to a destination that
// is newly bound.
func (x *Exchange) Remembers() int64 { return x.spec.Remembers }

// Dedup says how the exchange recognises duplicates, nil if it does not remove them. The caller must
// hold the virtual host's lock, at least for reading. What Dedup returns never changes.
func (x *Exchange) Dedup() *exchange.Dedup { return x.dedup }

// Queue is a declared queue. Its description never changes.
type Queue struct {
	ID         uint64 // chosen by the caller, never reused
	Name       string
	Durable    bool
	Exclusive  bool
	AutoDelete bool
	Owner      uint64     // the connection that owns an exclusive queue, 0 if there is none
	Args       amqp.Table // as declared, with x-queue-type added if it was missing
	Config     QueueConfig
	User       string // who declared it; "" if it is not known
	// Ignored are the arguments without effect of a queue that an older version has stored.
	Ignored []IgnoredArg
	// Delaying: the messages that the exchange Delays delays wait here. Delays is "" for the default
	// exchange.
	Delaying bool
	Delays   string

	// Runtime is the engine's handle for the queue machine. The engine sets it under the
	// lock under which it declared the queue. This package does not use it.
	Runtime any

	in bindingList
}

// BindingCount returns the number of bindings that lead to the queue, without that of the
// default exchange. The caller must hold the virtual host's lock, at least for reading.
func (q *Queue) BindingCount() int { return q.in.n }

// Binding describes one binding.
type Binding struct {
	Source string
	Kind   exchange.DestKind
	Dest   string
	Key    string
	Args   amqp.Table // as the client sent them
}

// binding is a Binding with its links. The bindings of the default exchange follow from the
// queues, so they have no such structure.
type binding struct {
	Binding
	source *Exchange
	target *bindingList // the destination's list
	id     bindingID
	out    bindingLink // in source.out
	in     bindingLink // in *target
}

// bindingID identifies a binding.
type bindingID struct {
	source uint64
	dest   exchange.Dest
	key    string
	args   string // encoded, empty for none
}

type bindingLink struct{ prev, next *binding }

// bindingList is an intrusive list. So a binding can be removed from both of its ends in
// O(1), and lists keep the order of binding.
type bindingList struct {
	first, last *binding
	n           int
	incoming    bool // says which of a binding's two links the list uses
}

func (l *bindingList) link(b *binding) *bindingLink {
	if l.incoming {
		return &b.in
	}
	return &b.out
}

func (l *bindingList) push(b *binding) {
	k := l.link(b)
	k.prev, k.next = l.last, nil
	if l.last != nil {
		l.link(l.last).next = b
	} else {
		l.first = b
	}
	l.last = b
	l.n++
}

func (l *bindingList) remove(b *binding) {
	k := l.link(b)
	if k.prev != nil {
		l.link(k.prev).next = k.next
	} else {
		l.first = k.next
	}
	if k.next != nil {
		l.link(k.next).prev = k.prev
	} else {
		l.last = k.prev
	}
	*k = bindingLink{}
	l.n--
}
