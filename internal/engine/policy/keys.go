package policy

import (
	"regexp"
	"slices"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/catalog"
	"github.com/warrenmq/warren/internal/core/exchange"
	"github.com/warrenmq/warren/internal/core/topology"
)

// Type is a type of object that a policy can apply to.
type Type uint8

const (
	ClassicQueue Type = iota
	QuorumQueue
	Stream
	Exchange

	types = iota
)

// TypeOf returns the Type for a type of queue.
func TypeOf(t topology.QueueType) Type {
	switch t {
	case topology.Quorum:
		return QuorumQueue
	case topology.Stream:
		return Stream
	}
	return ClassicQueue
}

// String returns the type of a queue as in x-queue-type, or "exchange".
func (t Type) String() string { return [types]string{"classic", "quorum", "stream", "exchange"}[t] }

// phrase returns the type as part of a sentence.
func (t Type) phrase() string {
	return [types]string{"a classic queue", "a quorum queue", "a stream", "an exchange"}[t]
}

// targets returns the types that an apply-to includes.
func targets(applyTo string) (list []Type, ok bool) {
	switch applyTo {
	case "all":
		return []Type{ClassicQueue, QuorumQueue, Stream, Exchange}, true
	case "queues":
		return []Type{ClassicQueue, QuorumQueue, Stream}, true
	case "classic_queues":
		return []Type{ClassicQueue}, true
	case "quorum_queues":
		return []Type{QuorumQueue}, true
	case "streams":
		return []Type{Stream}, true
	case "exchanges":
		return []Type{Exchange}, true
	}
	return nil, false
}

// key describes one key of a policy's definition.
type key struct {
	name string
	// valid accepts a value. wrong is what RabbitMQ says about a value that is not valid.
	valid func(v any) bool
	wrong string
	// merge is the result of withOperator for a key that no queue argument has.
	merge topology.Merge
	// own: only this broker has the key.
	own bool
	// bars are the queue types to which a policy with this key never applies, not even
	// with its other keys.
	bars []Type
}

var (
	notForStreams = []Type{Stream}
	classicOnly   = []Type{QuorumQueue, Stream}
	quorumOnly    = []Type{ClassicQueue, Stream}
	streamOnly    = []Type{ClassicQueue, QuorumQueue}
)

// keys are the policy keys of RabbitMQ 4.3, some of this broker's own, and queue-master-locator, which 4.3 no longer
// permits but many definitions still contain. The keys of plugins are missing, and so are
// those of mirrored queues (ha-mode ...), which ended with 3.13.
var keys = []key{
	{name: "alternate-exchange", valid: isText, wrong: "is not a valid alternate exchange name"},
	{name: "consumer-disconnected-timeout", valid: from(0), wrong: "is not a valid consumer disconnected timeout"},
	{name: "consumer-timeout", valid: from(0), wrong: "is not a valid consumer timeout"},
	{name: "dead-letter-exchange", valid: isText, wrong: "is not a valid dead letter exchange name", bars: notForStreams},
	{name: "dead-letter-routing-key", valid: isText, wrong: "is not a valid dead letter routing key", bars: notForStreams},
	{name: "dead-letter-strategy", valid: word("at-most-once", "at-least-once"), wrong: "is not a valid dead letter strategy", bars: quorumOnly},
	{name: exchange.DelayedPolicy, valid: isBool, wrong: "is not true or false", own: true},
	{name: "delayed-retry-growth", valid: word("linear", "exponential"), wrong: "is not a valid delayed retry growth. Must be one of: linear, exponential", own: true, bars: notForStreams},
	{name: "delayed-retry-jitter", valid: between(0, 100), wrong: "is not a valid delayed retry jitter. Valid range is 0-100", own: true, bars: notForStreams},
	{name: "delayed-retry-limit", valid: from(0), wrong: "is not a valid delayed retry limit", own: true, bars: notForStreams},
	{name: "delayed-retry-max", valid: from(1), wrong: "is not a valid delayed retry maximum delay. Must be a positive integer"},
	{name: "delayed-retry-min", valid: from(1), wrong: "is not a valid delayed retry minimum delay. Must be a positive integer"},
	{name: "delayed-retry-type", valid: word("all", "failed", "returned", "disabled"), wrong: "is not a valid delayed retry type. Must be one of: all, failed, returned, disabled"},
	{name: "delivery-limit", valid: isInt, wrong: "is not a valid delivery limit", bars: quorumOnly},
	{name: "expires", valid: from(1), wrong: "is not a valid queue expiry", bars: notForStreams},
	{name: "fair-by", valid: isHeader, wrong: "is not the name of a header", own: true, bars: notForStreams},
	{name: "fair-max-unacked", valid: from(1), wrong: "is not a valid number of unacknowledged messages. Must be a positive integer", own: true, bars: notForStreams},
	{name: "fair-weights", valid: topology.ValidWeights, wrong: "is not an object with a number from 1 to 100 for each value", own: true, bars: notForStreams},
	{name: "initial-cluster-size", valid: from(0), wrong: "is not a valid cluster size", bars: streamOnly},
	{name: "key", valid: isHeader, wrong: "is not the name of a header", own: true, bars: notForStreams},
	{name: "key-on-dead", valid: word("release", "hold"), wrong: "is not a valid key-on-dead value. Must be one of: release, hold", own: true, bars: notForStreams},
	{name: "max-age", valid: isAge, wrong: "is not a valid max age", bars: streamOnly},
	{name: "max-in-memory-bytes", valid: from(0), wrong: "is not a valid maximum memory in bytes", bars: quorumOnly},
	{name: "max-in-memory-length", valid: from(0), wrong: "is not a valid maximum memory in bytes", bars: quorumOnly},
	{name: "max-length", valid: from(0), wrong: "is not a valid maximum length", bars: notForStreams},
	{name: "max-length-bytes", valid: from(0), wrong: "is not a valid maximum length in bytes"},
	{name: "message-ttl", valid: from(0), wrong: "is not a valid message TTL", bars: notForStreams},
	{name: "message-ttl-anywhere", valid: isBool, wrong: "is not true or false", own: true, bars: notForStreams},
	{name: "overflow", valid: word("drop-head", "reject-publish", "reject-publish-dlx"), wrong: "is not a valid overflow value", bars: notForStreams},
	{name: "parking-queue", valid: isParking, wrong: "is not the name of a queue for dropped messages. It must not begin with amq.", own: true, bars: notForStreams},
	{name: "queue-leader-locator", valid: word("client-local", "balanced", "random", "least-leaders"), wrong: "is not a valid queue leader locator value"},
	{name: "queue-master-locator", valid: word("min-masters", "client-local", "random"), wrong: "invalid queue-master-locator value", bars: classicOnly},
	{name: "queue-mode", valid: word("default", "lazy"), wrong: "is not a valid queue-mode value", bars: classicOnly},
	{name: "queue-version", valid: between(1, 2), wrong: "is not a valid queue-version value"},
	{name: "stream-filter-size-bytes", valid: between(16, 255), wrong: "is not a valid filter size. Valid range is 16-255"},
	{name: "stream-max-segment-size-bytes", valid: between(0, 3_000_000_000), wrong: "is not a valid segment size", bars: streamOnly},
	{name: "target-group-size", valid: from(1), wrong: "is not a valid qq target count value", merge: topology.Higher, bars: quorumOnly},
	{name: exchange.CacheSizeArg, valid: from(1), wrong: "is not an integer greater than 0", own: true},
	{name: exchange.CacheTTLArg, valid: from(1), wrong: "is not an integer greater than 0", own: true},
	{name: exchange.DedupArg, valid: isBool, wrong: "is not true or false", own: true, bars: notForStreams},
}

func keyNamed(name string) (k key, ok bool) {
	at := slices.IndexFunc(keys, func(k key) bool { return k.name == name })
	if at < 0 {
		return key{}, false
	}
	return keys[at], true
}

// withOperator says how the values of a user's policy and an operator's policy are merged.
// Unmerged means that operator policies cannot have the key.
func (k key) withOperator() topology.Merge {
	for _, a := range topology.Arguments() {
		if a.Policy == k.name {
			return a.WithOperator
		}
	}
	return k.merge
}

// Known reports whether policies of that kind (Policies or OperatorPolicies) can have a
// key.
func Known(kind catalog.Kind, name string) bool {
	k, ok := keyNamed(name)
	return ok && (kind != catalog.OperatorPolicies || k.withOperator() != topology.Unmerged)
}

// InRabbitMQ is Known for RabbitMQ 4.3.
func InRabbitMQ(kind catalog.Kind, name string) bool {
	k, _ := keyNamed(name)
	return Known(kind, name) && !k.own
}

func isText(v any) bool { _, ok := v.(string); return ok }
func isParking(v any) bool {
	name, ok := v.(string)
	return ok && topology.ValidParking(name)
}
func isHeader(v any) bool {
	name, ok := v.(string)
	return ok && name != ""
}
func isBool(v any) bool { _, ok := v.(bool); return ok }
func isInt(v any) bool  { _, ok := amqp.Int(v); return ok }

func from(least int64) func(any) bool {
	return func(v any) bool { n, ok := amqp.Int(v); return ok && n >= least }
}

func between(least, most int64) func(any) bool {
	return func(v any) bool { n, ok := amqp.Int(v); return ok && n >= least && n <= most }
}

func word(list ...string) func(any) bool {
	return func(v any) bool { s, ok := v.(string); return ok && slices.Contains(list, s) }
}

var age = regexp.MustCompile(`^[0-9]+[YMDhms]$`)

func isAge(v any) bool { s, ok := v.(string); return ok && age.MatchString(s) }

// Key describes a policy key for documentation and lists.
type Key struct {
	Name     string
	Argument string // the argument of queue.declare with the same effect, "" if there is none
	Exchange string // the same for exchange.declare
	Operator bool   // operator policies may have it
	// Queues are the types of queues to which a policy with the key can apply.
	Queues []Type
}

// Keys lists the keys that policies can have, sorted.
func Keys() (list []Key) {
	for _, k := range keys {
		described := Key{Name: k.name, Operator: k.withOperator() != topology.Unmerged}
		for _, a := range topology.Arguments() {
			if a.Policy == k.name {
				described.Argument = a.Name
			}
		}
		for _, a := range topology.ExchangeKeys {
			if a.Policy == k.name {
				described.Exchange = a.Argument
			}
		}
		for _, t := range []Type{ClassicQueue, QuorumQueue, Stream} {
			if !slices.Contains(k.bars, t) {
				described.Queues = append(described.Queues, t)
			}
		}
		list = append(list, described)
	}
	return list
}
