package topology

import (
	"fmt"
	"slices"
	"strings"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/exchange"
)

// maxExpiryMs is RabbitMQ's limit for all durations: ten years.
const maxExpiryMs = 315360000000

// argCheck returns what is wrong with a value, as RabbitMQ prints it, or "".
type argCheck func(v any, args amqp.Table) string

// reason returns {what,value}.
func reason(what string, v any) string { return "{" + what + "," + exchange.Term(v) + "}" }

func unacceptable(v any) string { return "{unacceptable_type," + amqp.TypeName(v) + "}" }

// checkInt returns the number, or the reason why v is not one.
func checkInt(v any) (int64, string) {
	n, ok := amqp.Int(v)
	if !ok {
		return 0, exchange.QuoteTerm("expected integer, got " + amqp.TypeName(v))
	}
	return n, ""
}

func checkNotNegative(v any, _ amqp.Table) string {
	n, bad := checkInt(v)
	if bad == "" && n < 0 {
		return reason("value_negative", v)
	}
	return bad
}

func checkPositive(v any, args amqp.Table) string {
	if n, bad := checkInt(v); bad == "" && n == 0 {
		return reason("value_zero", v)
	}
	return checkNotNegative(v, args)
}

func checkMessageTTL(v any, args amqp.Table) string {
	if n, bad := checkInt(v); bad == "" && n > maxExpiryMs {
		return reason("value_too_large", v)
	}
	return checkNotNegative(v, args)
}

func checkExpires(v any, args amqp.Table) string {
	if n, bad := checkInt(v); bad == "" && n == 0 {
		return reason("value_zero", v)
	}
	return checkMessageTTL(v, args)
}

// These are arguments that only this broker has.
const (
	fairByArg      = "x-fair-by"
	fairUnackedArg = "x-fair-max-unacked"
	fairWeightsArg = "x-fair-weights"
	keyArg         = "x-key"
	onDeadArg      = "x-key-on-dead"
	ttlAnywhereArg = "x-message-ttl-anywhere"
	parkingArg     = "x-parking-queue"
	retryGrowthArg = "x-delayed-retry-growth"
	retryJitterArg = "x-delayed-retry-jitter"
	retryLimitArg  = "x-delayed-retry-limit"
)

// OwnArgs are the arguments of queues of type t that have an effect here and none in RabbitMQ.
func OwnArgs(t QueueType) []string {
	own := []string{fairByArg, fairUnackedArg, fairWeightsArg, keyArg, onDeadArg, ttlAnywhereArg, parkingArg, exchange.DedupArg, retryGrowthArg, retryJitterArg, retryLimitArg}
	if t == Classic { // there, RabbitMQ refuses what only its quorum queues know
		own = append(own, "x-consumer-timeout", "x-delayed-retry-type", "x-delayed-retry-min", "x-delayed-retry-max")
	}
	return own
}

func checkHeaderName(v any, args amqp.Table) string {
	name, ok := v.(string)
	if !ok {
		return unacceptable(v)
	}
	if name == "" {
		return exchange.QuoteTerm("needs the name of a header")
	}
	only := 0
	for _, arg := range []string{"x-max-priority", fairByArg, keyArg} {
		if _, has := args.Get(arg); has {
			only++
		}
	}
	if only > 1 {
		return exchange.QuoteTerm("a queue can have one of x-max-priority, " + fairByArg + " and " + keyArg)
	}
	return ""
}

// maxWeight is how many messages a value of a fair queue can get in its turn.
const maxWeight = 100

// ValidWeights reports whether v is a table of weights for a fair queue.
func ValidWeights(v any) bool {
	table, ok := v.(amqp.Table)
	for _, f := range table {
		n, isInt := amqp.Int(f.Value)
		ok = ok && isInt && n >= 1 && n <= maxWeight
	}
	return ok
}

func checkWeights(v any, _ amqp.Table) string {
	if !ValidWeights(v) {
		return exchange.QuoteTerm(fmt.Sprintf("needs a table with a number from 1 to %d for each value", maxWeight))
	}
	return ""
}

// ValidParking reports whether a queue of that name can be a parking queue. Clients must be able to
// declare it.
func ValidParking(name string) bool {
	return name != "" && len(name) <= maxNameBytes && !strings.HasPrefix(name, "amq.")
}

// checkSwitch accepts true and false, also as text.
func checkSwitch(v any, args amqp.Table) string {
	if v == "true" || v == "false" {
		return ""
	}
	return checkBool(v, args)
}

func checkParking(v any, _ amqp.Table) string {
	name, ok := v.(string)
	if !ok {
		return unacceptable(v)
	}
	if !ValidParking(name) {
		return exchange.QuoteTerm("needs the name of a queue, which does not begin with amq.")
	}
	return ""
}

func checkPercent(v any, args amqp.Table) string {
	if n, bad := checkInt(v); bad == "" && n > 100 {
		return reason("max_value_exceeded", v)
	}
	return checkNotNegative(v, args)
}

func checkMaxPriority(v any, args amqp.Table) string {
	if n, bad := checkInt(v); bad == "" && n > 255 {
		return reason("max_value_exceeded", v)
	}
	return checkNotNegative(v, args)
}

// checkQueueVersion accepts 2, and also 1, which RabbitMQ accepted before 4.3. The version
// has no effect here: it only names a layout of RabbitMQ's files.
func checkQueueVersion(v any, args amqp.Table) string {
	if n, bad := checkInt(v); bad == "" && n != 1 && n != 2 && n >= 0 {
		return exchange.QuoteTerm(fmt.Sprintf("unsupported queue version '%d'", n))
	}
	return checkNotNegative(v, args)
}

func checkMaxAge(v any, _ amqp.Table) string {
	s, ok := v.(string)
	if !ok {
		return unacceptable(v)
	}
	if _, ok := ParseAge(s); !ok {
		return "invalid_max_age"
	}
	return ""
}

// maxSegmentBytes is RabbitMQ's limit for the size of a stream's segments.
const maxSegmentBytes = 3_000_000_000

// checkStreamSizes makes the checks for which RabbitMQ has special error texts.
func checkStreamSizes(args amqp.Table) *amqp.Error {
	if intArg(args, "x-stream-max-segment-size-bytes") > maxSegmentBytes {
		return precondition("Exceeded max value for x-stream-max-segment-size-bytes")
	}
	if v, ok := args.Get("x-stream-filter-size-bytes"); ok {
		if n, isInt := amqp.Int(v); isInt && (n < 16 || n > 255) {
			return precondition("Invalid value for x-stream-filter-size-bytes")
		}
	}
	return nil
}

func checkBool(v any, _ amqp.Table) string {
	if _, ok := v.(bool); !ok {
		return unacceptable(v)
	}
	return ""
}

func checkString(v any, _ amqp.Table) string {
	if _, ok := v.(string); !ok {
		return unacceptable(v)
	}
	return ""
}

func checkDLRoutingKey(v any, args amqp.Table) string {
	if bad := checkString(v, args); bad != "" {
		return bad
	}
	if _, ok := args.Get("x-dead-letter-exchange"); !ok {
		return "routing_key_but_no_dlx_defined"
	}
	return ""
}

// oneOf returns the check for an argument that must be one of the words. what is the reason
// it reports otherwise.
func oneOf(what string, words ...string) argCheck {
	return func(v any, args amqp.Table) string {
		s, ok := v.(string)
		if !ok {
			return unacceptable(v)
		}
		if !slices.Contains(words, s) {
			return what
		}
		return ""
	}
}
