package exchange

import "github.com/warrenmq/warren/internal/core/amqp"

// Type is the name of an exchange type, as in exchange.declare.
type Type string

// Names of the types in Types.
const (
	Direct         Type = "direct"
	Fanout         Type = "fanout"
	Topic          Type = "topic"
	Headers        Type = "headers"
	ConsistentHash Type = "x-consistent-hash"
	Deduplication  Type = "x-message-deduplication"
	Delayed        Type = "x-delayed-message"
	LocalRandom    Type = "x-local-random"
	ModulusHash    Type = "x-modulus-hash"
	Random         Type = "x-random"
	RecentHistory  Type = "x-recent-history"
)

// Spec is everything that the broker knows about an exchange type. To add a type, write its
// Table in a file of its own and add its Spec to Types.
type Spec struct {
	Type        Type
	Description string // shown in the management API

	// New creates the empty table of an exchange that was declared with args, which
	// CheckArgs has accepted. The table may keep args but must not change them. During a
	// call of Bind, names knows all bound destinations.
	New func(args amqp.Table, names Names) Table
	// With returns the Spec for an exchange that was declared with args. Nil means that the
	// arguments change nothing in the Spec.
	With func(s Spec, args amqp.Table) Spec
	// CheckArgs returns RabbitMQ's explanation of what is wrong with the arguments of
	// exchange.declare, or "" if they are valid. Nil accepts all arguments.
	CheckArgs func(args amqp.Table) string
	// CheckBinding does the same for a new binding from such an exchange.
	CheckBinding func(b NewBinding) string

	// OneKey: for a message with several keys, Route is called only once, with the first
	// key. This is for types that ignore the key, or that choose one destination for all
	// keys.
	OneKey bool
	// ReadsHeaders: Route looks at the headers, so its result is valid only for messages
	// with the same headers.
	ReadsHeaders bool
	// Volatile: Route may return different results for messages with the same key and
	// headers, so its result must not be cached.
	Volatile bool
	// Delays: messages that ask for a delay wait before they are routed.
	Delays bool
	// Remembers is how many of its last messages the exchange gives to a destination that
	// is newly bound.
	Remembers int64
	// Dedup, if set, makes the exchange remove duplicates.
	Dedup *Dedup
}

// NewBinding is a binding that a client wants to create.
type NewBinding struct {
	Key  string
	Args amqp.Table
	Kind DestKind
	// QueueType is the x-queue-type of the destination, "" for an exchange.
	QueueType string
}

// Types lists the exchange types, sorted by name.
func Types() []Spec {
	return []Spec{
		{Type: Direct, Description: "AMQP direct exchange, as per the AMQP specification", New: newDirect},
		{Type: Fanout, Description: "AMQP fanout exchange, as per the AMQP specification", New: newFanout, OneKey: true},
		{
			Type: Headers, Description: "AMQP headers exchange, as per the AMQP specification", New: newHeaders,
			CheckBinding: checkHeadersBinding, OneKey: true, ReadsHeaders: true,
		},
		{Type: Topic, Description: "AMQP topic exchange, as per the AMQP specification", New: newTopic},
		{
			Type: ConsistentHash, Description: "Consistent Hashing Exchange", New: newConsistent, With: consistentSpec,
			CheckArgs: checkConsistentArgs, CheckBinding: checkConsistentBinding, OneKey: true,
		},
		{
			Type: Delayed, Description: "Delayed Message Exchange.", New: newDirect, With: delayedSpec,
			CheckArgs: checkDelayedArgs,
		},
		{
			Type: Deduplication, Description: "Message Deduplication Exchange.", New: newFanout, With: withDedup,
			CheckArgs: checkDedupArgs, OneKey: true,
		},
		{
			Type: LocalRandom, Description: "Picks one random local binding (queue) to route via (to).", New: newRandom,
			CheckBinding: checkLocalRandomBinding, OneKey: true, Volatile: true,
		},
		{Type: ModulusHash, Description: "Modulus Hashing Exchange", New: newModulus, OneKey: true},
		{
			Type: Random, Description: "Randomly picks a binding (queue) to route via (to).", New: newRandom,
			OneKey: true, Volatile: true,
		},
		{
			Type: RecentHistory, Description: "Recent History Exchange.", New: newFanout, With: recentSpec,
			CheckArgs: checkRecentArgs, OneKey: true,
		},
	}
}

// For returns the Spec of an exchange that was declared with type t and args. The type must
// exist.
func For(t Type, args amqp.Table) Spec {
	spec, _ := Find(t)
	if spec.With != nil {
		spec = spec.With(spec, args)
	}
	if RemovesDuplicates(args) {
		spec = withDedup(spec, args)
	}
	spec.Delays = spec.Delays || delaysByArg(args)
	return spec
}

// Find returns the Spec of the type with this name.
func Find(t Type) (spec Spec, ok bool) {
	if t == lavinDelayed {
		t = Delayed
	}
	for _, s := range Types() {
		if s.Type == t {
			return s, true
		}
	}
	return Spec{}, false
}
