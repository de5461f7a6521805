package topology

import (
	"slices"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/exchange"
)

// Merge says which of two values applies.
type Merge uint8

const (
	// Unmerged: there are never two values, because only one of them can be set.
	Unmerged Merge = iota
	// First: the first value, which is the queue's own argument, or the operator's policy.
	First
	// Second: the second value, which is the policy, or the user's policy.
	Second
	// Lower: the smaller number.
	Lower
	// Higher: the larger number.
	Higher
	// Stricter: the smaller number. A negative number means no limit.
	Stricter
)

// Argument describes one argument of queue.declare. Declarations, policies, the management
// API and the documentation all use this description.
type Argument struct {
	Name   string // as in queue.declare
	Policy string // the policy key with the same effect, "" if there is none
	// Compared has an entry for each queue type. It is the argument's place, counted from
	// 1, in the order in which RabbitMQ compares arguments when a queue is declared again.
	// 0 means that the type does not know the argument, and then declaring a queue with it
	// is a 406.
	Compared [QueueTypes]uint8
	Values   string // the accepted values, for the documentation
	Effect   string // its effect in this broker, for the documentation
	// Names says what the value names. Whoever declares the queue needs permissions for that; see Targets.
	Names Object

	// WithPolicy says which value applies to a queue that has both the argument (First) and
	// a policy with the key Policy (Second).
	WithPolicy [QueueTypes]Merge
	// WithOperator says which value applies if an operator policy (First) and a user's
	// policy (Second) both set the key. Unmerged means that operator policies cannot set
	// it.
	WithOperator Merge

	check argCheck // nil accepts every value
}

// Known reports whether queues of type t know the argument.
func (a Argument) Known(t QueueType) bool { return a.Compared[t] > 0 }

// classicOnly, quorumOnly, streamOnly, both and all return values for Compared.
func classicOnly(place uint8) [QueueTypes]uint8 { return [QueueTypes]uint8{Classic: place} }
func quorumOnly(place uint8) [QueueTypes]uint8  { return [QueueTypes]uint8{Quorum: place} }
func streamOnly(place uint8) [QueueTypes]uint8  { return [QueueTypes]uint8{Stream: place} }
func both(classic, quorum uint8) [QueueTypes]uint8 {
	return [QueueTypes]uint8{Classic: classic, Quorum: quorum}
}
func all(classic, quorum, stream uint8) [QueueTypes]uint8 {
	return [QueueTypes]uint8{Classic: classic, Quorum: quorum, Stream: stream}
}

// everywhere returns a WithPolicy that is the same for classic and quorum queues. For
// streams, the policy applies.
func everywhere(m Merge) [QueueTypes]Merge {
	return [QueueTypes]Merge{Classic: m, Quorum: m, Stream: Second}
}

// arguments describes all arguments, in the order in which RabbitMQ checks them for a new
// queue. x-queue-type is checked before all others, because it decides what they mean.
// Sources: RabbitMQ's rabbit_amqqueue (checks), the capabilities of its queue types (types
// and order of comparison), rabbit_policies (merging).
var arguments = [...]Argument{
	{
		Name: typeArg, Compared: all(12, 11, 2), check: checkQueueType, Values: "`classic`, `quorum`, `stream`",
		Effect: "the type of the queue; `classic` if it is not set",
	},
	{
		Name: "x-expires", Policy: "expires", Compared: both(1, 4), check: checkExpires, Values: "1 to 315360000000 (ms)",
		WithPolicy: everywhere(Lower), WithOperator: Lower,
		Effect: "deletes the queue if it has had no consumer, `basic.get` or declaration for that long",
	},
	{
		Name: "x-message-ttl", Policy: "message-ttl", Compared: both(2, 14), check: checkMessageTTL, Values: "0 to 315360000000 (ms)",
		WithPolicy: everywhere(Lower), WithOperator: Lower,
		Effect: "how long messages live; an older one expires when it is at the head of the queue",
	},
	{
		Name: ttlAnywhereArg, Policy: "message-ttl-anywhere", Compared: both(16, 22), check: checkBool, Values: "true, false",
		WithPolicy: everywhere(First),
		Effect:     "messages expire on time, even behind others that live longer",
	},
	{
		Name: "x-dead-letter-exchange", Policy: "dead-letter-exchange", Compared: both(3, 1), check: checkString, Values: "a name",
		WithPolicy: everywhere(First), Names: AnExchange,
		Effect: "the exchange that gets rejected and expired messages, and those over a limit; it need not exist yet",
	},
	{
		Name: "x-dead-letter-routing-key", Policy: "dead-letter-routing-key", Compared: both(4, 2), check: checkDLRoutingKey, Values: "a key",
		WithPolicy: everywhere(First),
		Effect:     "the routing key of dead letters, instead of the one they were published with; needs `x-dead-letter-exchange`",
	},
	{
		Name: "x-dead-letter-strategy", Policy: "dead-letter-strategy", Compared: quorumOnly(3),
		check:  oneOf("invalid_dlx_strategy", "at-most-once", "at-least-once"),
		Values: "`at-most-once`, `at-least-once`", WithPolicy: everywhere(Second),
		Effect: "`at-least-once`, together with `x-overflow: reject-publish`, keeps a dead letter until every target queue has it",
	},
	{
		Name: parkingArg, Policy: "parking-queue", Compared: both(18, 24), check: checkParking, Values: "the name of a queue",
		WithPolicy: everywhere(First), WithOperator: First, Names: AQueue,
		Effect: "the queue that gets messages which would otherwise be dropped without notice",
	},
	{
		Name: "x-max-length", Policy: "max-length", Compared: both(5, 5), check: checkNotNegative, Values: "0 or more",
		WithPolicy: everywhere(Lower), WithOperator: Lower,
		Effect: "how many ready messages the queue can have",
	},
	{
		Name: "x-max-length-bytes", Policy: "max-length-bytes", Compared: all(6, 6, 1), check: checkNotNegative, Values: "0 or more (bytes)",
		WithPolicy: everywhere(Lower), WithOperator: Lower,
		Effect: "how many bytes the bodies of ready messages can have together; for a stream, how large its files can be",
	},
	{
		Name: "x-max-in-memory-length", Policy: "max-in-memory-length", Compared: quorumOnly(7), check: checkNotNegative, Values: "0 or more",
		WithPolicy: everywhere(Lower), WithOperator: Lower,
		Effect: "no effect, as in RabbitMQ since 3.10",
	},
	{
		Name: "x-max-in-memory-bytes", Policy: "max-in-memory-bytes", Compared: quorumOnly(8), check: checkNotNegative, Values: "0 or more (bytes)",
		WithPolicy: everywhere(Lower), WithOperator: Lower,
		Effect: "no effect, as in RabbitMQ since 3.10",
	},
	{
		Name: "x-max-priority", Compared: classicOnly(7), check: checkMaxPriority, Values: "0 to 255",
		Effect: "the highest priority of messages in the queue",
	},
	{
		Name: fairByArg, Policy: "fair-by", Compared: both(15, 21), check: checkHeaderName, Values: "the name of a header",
		WithPolicy: everywhere(First),
		Effect:     "messages with different values of this header take turns",
	},
	{
		Name: fairUnackedArg, Policy: "fair-max-unacked", Compared: both(28, 29), check: checkPositive, Values: "1 or more",
		WithPolicy: everywhere(Lower),
		Effect:     "how many messages with the same value of the header in `x-fair-by` consumers can have at a time",
	},
	{
		Name: fairWeightsArg, Policy: "fair-weights", Compared: both(29, 30), check: checkWeights, Values: "a table with numbers from 1 to 100",
		WithPolicy: everywhere(First),
		Effect:     "how many messages each value of that header gets in its turn; 1 if it is not in the table",
	},
	{
		Name: keyArg, Policy: "key", Compared: both(17, 23), check: checkHeaderName, Values: "the name of a header",
		WithPolicy: everywhere(First),
		Effect:     "messages with the same value of this header are delivered one after the other",
	},
	{
		Name: onDeadArg, Policy: "key-on-dead", Compared: both(27, 28), check: oneOf("invalid_key_on_dead", "release", "hold"),
		Values: "`release`, `hold`", WithPolicy: everywhere(First),
		Effect: "with `hold`, messages wait while one with the same `x-key` is a dead letter",
	},
	{
		Name: exchange.DedupArg, Policy: exchange.DedupArg, Compared: both(19, 25), check: checkSwitch, Values: "true, false",
		WithPolicy: everywhere(First),
		Effect:     "ignores a message if another one in the queue has the same value in `x-deduplication-header`",
	},
	{
		Name: "x-overflow", Policy: "overflow", Compared: both(8, 9),
		check:  oneOf("invalid_overflow", "drop-head", "reject-publish", "reject-publish-dlx"),
		Values: "`drop-head`, `reject-publish`, `reject-publish-dlx`", WithOperator: First,
		WithPolicy: [QueueTypes]Merge{Classic: First, Quorum: Second, Stream: Second},
		Effect:     "what a full queue does; quorum queues treat `reject-publish-dlx` like `drop-head`",
	},
	{
		Name: "x-queue-mode", Policy: "queue-mode", Compared: classicOnly(9), Values: "anything",
		WithPolicy: everywhere(First),
		Effect:     "no effect: every queue keeps in memory what fits there",
	},
	{
		Name: "x-queue-version", Policy: "queue-version", Compared: classicOnly(10), check: checkQueueVersion, Values: "1, 2",
		WithPolicy: everywhere(First), WithOperator: First,
		Effect: "no effect: it names a layout of RabbitMQ's files",
	},
	{
		Name: "x-single-active-consumer", Compared: both(11, 10), check: checkBool, Values: "true, false",
		Effect: "only one consumer at a time gets messages; when it leaves, the next one takes over",
	},
	{
		Name: "x-consumer-timeout", Policy: "consumer-timeout", Compared: both(26, 17), check: checkNotNegative, Values: "0 or more (ms)",
		WithPolicy: everywhere(Lower),
		Effect:     "a message that a consumer does not acknowledge in that time goes back to the queue, and the consumer is cancelled; 0 for no limit",
	},
	{
		Name: "x-consumer-disconnected-timeout", Policy: "consumer-disconnected-timeout", Compared: quorumOnly(16), check: checkNotNegative, Values: "0 or more (ms)",
		WithPolicy: everywhere(Lower),
		Effect:     "no effect: there are no other nodes that could be lost",
	},
	{
		Name: "x-quorum-initial-group-size", Compared: quorumOnly(12), check: checkPositive, Values: "1 or more",
		Effect: "no effect: all nodes of a cluster have all queues",
	},
	{
		Name: "x-queue-leader-locator", Policy: "queue-leader-locator", Compared: all(14, 15, 7),
		check:  oneOf("invalid_queue_locator_arg", "client-local", "balanced", "random", "least-leaders"),
		Values: "`client-local`, `balanced`, `random`, `least-leaders`", WithPolicy: everywhere(First),
		Effect: "no effect: all nodes of a cluster have all queues",
	},
	{
		Name: "x-queue-master-locator", Policy: "queue-master-locator", Compared: classicOnly(13), Values: "anything",
		WithPolicy: everywhere(First), WithOperator: First,
		Effect: "no effect: all nodes of a cluster have all queues",
	},
	{
		Name: "x-delivery-limit", Policy: "delivery-limit", Compared: quorumOnly(13), Values: "an integer, below 0 for no limit",
		WithPolicy: everywhere(Stricter), WithOperator: Stricter,
		Effect: "dead-letters or drops a message after more failed deliveries than that; 20 if it is not set",
	},
	{
		Name: "x-delayed-retry-type", Policy: "delayed-retry-type", Compared: both(20, 18), Values: "`all`, `failed`, `returned`, `disabled`",
		WithPolicy: everywhere(Second), WithOperator: First,
		Effect: "which messages wait before they are delivered again: those from failed deliveries, those that a consumer has returned, or both",
	},
	{
		Name: "x-delayed-retry-min", Policy: "delayed-retry-min", Compared: both(21, 19), Values: "1 or more (ms)",
		WithPolicy: everywhere(Second), WithOperator: Higher,
		Effect: "the delay after the first failed delivery; it grows by the same amount with each further one",
	},
	{
		Name: "x-delayed-retry-max", Policy: "delayed-retry-max", Compared: both(22, 20), Values: "1 or more (ms)",
		WithPolicy: everywhere(Second), WithOperator: Lower,
		Effect: "the longest delay; `x-delayed-retry-min` if it is not set",
	},
	{
		Name: retryGrowthArg, Policy: "delayed-retry-growth", Compared: both(23, 26), check: oneOf("invalid_delayed_retry_growth", "linear", "exponential"),
		Values: "`linear`, `exponential`", WithPolicy: everywhere(First),
		Effect: "with `exponential`, the delay doubles with each failed delivery",
	},
	{
		Name: retryJitterArg, Policy: "delayed-retry-jitter", Compared: both(24, 27), check: checkPercent, Values: "0 to 100 (%)",
		WithPolicy: everywhere(First),
		Effect:     "shortens each delay by a random part, at most by this percentage",
	},
	{
		Name: retryLimitArg, Policy: "delayed-retry-limit", Compared: classicOnly(25), check: checkNotNegative, Values: "0 or more",
		WithPolicy: everywhere(First),
		Effect:     "dead-letters or drops a message after more failed deliveries than that; quorum queues have `x-delivery-limit`",
	},
	{
		Name: "x-max-age", Policy: "max-age", Compared: streamOnly(3), check: checkMaxAge, Values: "a number and `Y`, `M`, `D`, `h`, `m` or `s`",
		WithPolicy: everywhere(Second),
		Effect:     "deletes segments of the stream in which all messages are older",
	},
	{
		Name: "x-stream-max-segment-size-bytes", Policy: "stream-max-segment-size-bytes", Compared: streamOnly(4), check: checkNotNegative,
		Values: "0 to 3000000000 (bytes)", WithPolicy: everywhere(Second),
		Effect: "the size at which the stream begins a new segment; 500000000 if it is not set",
	},
	{
		Name: "x-stream-filter-size-bytes", Policy: "stream-filter-size-bytes", Compared: streamOnly(5), check: checkNotNegative,
		Values: "16 to 255", WithPolicy: everywhere(Second),
		Effect: "no effect: filters look at each message",
	},
	{
		Name: "x-initial-cluster-size", Policy: "initial-cluster-size", Compared: streamOnly(6), check: checkPositive,
		Values: "1 or more", WithPolicy: everywhere(Second),
		Effect: "no effect: all nodes of a cluster have all queues",
	},
}

// Arguments returns the arguments of queue.declare in the order in which they are checked.
func Arguments() []Argument {
	list := make([]Argument, 0, len(arguments))
	for _, a := range arguments {
		list = append(list, a)
	}
	return list
}

// argument returns the description of an argument. ok is false if no queue type knows it.
func argument(name string) (a Argument, ok bool) {
	for _, a := range arguments {
		if a.Name == name {
			return a, true
		}
	}
	return Argument{}, false
}

// compared returns the arguments that queues of type t know, in the order in which RabbitMQ
// compares them.
func compared(t QueueType) []string {
	var names [len(arguments) + 1]string
	n := 0
	for _, a := range arguments {
		if place := a.Compared[t]; place > 0 {
			names[place] = a.Name
			n++
		}
	}
	return slices.Clone(names[1 : 1+n])
}

// EffectiveArgs returns the arguments that apply to a queue of type t that was declared
// with args, while a user's policy and an operator's policy apply to it. These are args
// with the values that the policies set or change. Either policy may be nil. If both are,
// the result is args itself. The function changes none of the tables.
func EffectiveArgs(t QueueType, args, policy, operator amqp.Table) amqp.Table {
	if len(policy) == 0 && len(operator) == 0 {
		return args
	}
	out := slices.Clone(args)
	for _, a := range arguments {
		if a.Policy == "" || !a.Known(t) {
			continue
		}
		fromPolicy, set := policy.Get(a.Policy)
		if v, ok := operator.Get(a.Policy); ok && a.WithOperator != Unmerged {
			if set {
				v = a.WithOperator.Pick(v, fromPolicy)
			}
			fromPolicy, set = v, true
		}
		if !set {
			continue
		}
		if v, ok := args.Get(a.Name); ok {
			fromPolicy = a.WithPolicy[t].Pick(v, fromPolicy)
		}
		out = out.Set(a.Name, fromPolicy)
	}
	return out
}

// Pick returns the value that applies. If one of the values is not a number, they cannot be
// compared, and the first one applies.
func (m Merge) Pick(first, second any) any {
	if m == Second {
		return second
	}
	a, aOK := amqp.Int(first)
	b, bOK := amqp.Int(second)
	if m <= First || !aOK || !bOK {
		return first
	}
	takeSecond := b < a
	switch m {
	case Higher:
		takeSecond = b > a
	case Stricter:
		takeSecond = b >= 0 && (a < 0 || b < a)
	}
	if takeSecond {
		return second
	}
	return first
}
