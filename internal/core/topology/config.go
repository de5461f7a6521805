package topology

import (
	"math"
	"strconv"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/exchange"
	"github.com/warrenmq/warren/internal/core/queue"
)

// QueueType is the type of a queue, from x-queue-type.
type QueueType uint8

const (
	// Classic is the default type.
	Classic QueueType = iota
	// Quorum queues are durable and count deliveries.
	Quorum
	// Stream queues keep their messages after these have been consumed.
	Stream

	QueueTypes = iota // number of types
)

// String returns the type's name in x-queue-type.
func (t QueueType) String() string {
	return [QueueTypes]string{"classic", "quorum", "stream"}[t]
}

// None is the value of a limit that is not set.
const None = -1

// defaultDeliveryLimit is the limit of a quorum queue without x-delivery-limit, as in
// RabbitMQ since 4.0.
const defaultDeliveryLimit = 20

// QueueConfig is the decoded form of a queue's arguments, either as declared or together
// with the policies that apply.
type QueueConfig struct {
	Type QueueType
	// Settings are the part that policies can change. A limit that is not set is None.
	queue.Settings

	DLX             string // x-dead-letter-exchange, if HasDLX is set; "" is the default exchange
	DLRoutingKey    string // x-dead-letter-routing-key
	HasDLRoutingKey bool
	// AtLeastOnceDLX says that x-dead-letter-strategy is at-least-once. As in RabbitMQ,
	// this takes effect (Settings.AtLeastOnce) only in a queue that refuses messages beyond
	// its limits. Other queues dead-letter at most once.
	AtLeastOnceDLX bool

	// MaxAgeMs and SegmentBytes are for streams. A stream drops whole segments that are
	// older than MaxAgeMs or exceed MaxLengthBytes. A segment ends when it has reached
	// SegmentBytes.
	MaxAgeMs     int64
	SegmentBytes int64

	// ConsumerTimeoutMs is x-consumer-timeout: how long a consumer may take to settle a delivery. 0
	// means for ever.
	ConsumerTimeoutMs int64

	// ParkingQueue is x-parking-queue: the queue for messages that would otherwise be dropped in
	// silence, "" if there is none.
	ParkingQueue string

	MaxPriority          int // x-max-priority, 0 to 255, or None
	SingleActiveConsumer bool
	FairBy               string // x-fair-by: the header between whose values the queue takes turns
	Key                  string // x-key: messages with the same value of this header are delivered one at a time
}

// SubqueueHeader is the header whose values have subqueues, "" if there are none.
func (c *QueueConfig) SubqueueHeader() string { return c.FairBy + c.Key } // only one of them is set

// UseSubqueuesOf makes the queue fair or keyed as own is.
func (c *QueueConfig) UseSubqueuesOf(own *QueueConfig) {
	c.FairBy, c.Key, c.Fair, c.Keyed = own.FairBy, own.Key, own.Fair, own.Keyed
	if c.HoldKeysBy != "" {
		c.HoldKeysBy = c.Key
	}
}

// parseConfig reads arguments that checkQueueArgs has accepted.
func parseConfig(args amqp.Table) QueueConfig {
	c := QueueConfig{
		Type: queueTypeOf(args),
		Settings: queue.Settings{
			MessageTTLMs:   intArg(args, "x-message-ttl"),
			ExpiresMs:      intArg(args, "x-expires"),
			MaxLength:      intArg(args, "x-max-length"),
			MaxLengthBytes: intArg(args, "x-max-length-bytes"),
			DeliveryLimit:  None,
		},
		MaxPriority:       int(intArg(args, "x-max-priority")),
		ConsumerTimeoutMs: min(intArg(args, "x-consumer-timeout"), maxExpiryMs),
	}
	c.DLX, c.HasDLX = amqp.Lookup[string](args, "x-dead-letter-exchange")
	c.DLRoutingKey, c.HasDLRoutingKey = amqp.Lookup[string](args, "x-dead-letter-routing-key")
	switch mode, _ := amqp.Lookup[string](args, "x-overflow"); {
	case mode == "reject-publish":
		c.Overflow = queue.RejectPublish
	case mode == "reject-publish-dlx" && c.Type == Classic:
		// Quorum queues do not know this mode and drop the head instead.
		c.Overflow = queue.RejectPublishDLX
	}
	if v, ok := args.Get(ttlAnywhereArg); ok {
		c.ByDeadline, _ = v.(bool)
	}
	if c.MaxPriority == None { // else a policy has set them, and has no effect
		c.FairBy, _ = amqp.Lookup[string](args, fairByArg)
		c.Key, _ = amqp.Lookup[string](args, keyArg)
	}
	c.Fair, c.Keyed = c.FairBy != "", c.Key != ""
	c.FairUnacked, c.FairWeights = max(intArg(args, fairUnackedArg), 0), weightsOf(args)
	if what, _ := amqp.Lookup[string](args, onDeadArg); what == "hold" {
		c.HoldKeysBy = c.Key
	}
	c.ParkingQueue, c.KeepsDropped = amqp.Lookup[string](args, parkingArg)
	c.ParkingQueue = CleanName(c.ParkingQueue)
	dedup, _ := args.Get(exchange.DedupArg)
	c.Deduplicates = dedup == true || dedup == "true"
	strategy, _ := amqp.Lookup[string](args, "x-dead-letter-strategy")
	c.AtLeastOnceDLX = strategy == "at-least-once"
	c.AtLeastOnce = c.AtLeastOnceDLX && c.Type == Quorum && c.HasDLX && c.Overflow == queue.RejectPublish
	if v, ok := args.Get("x-single-active-consumer"); ok {
		c.SingleActiveConsumer, _ = v.(bool)
	}
	if c.Type == Quorum {
		c.DeliveryLimit = defaultDeliveryLimit
		if v, ok := args.Get("x-delivery-limit"); ok {
			if n, isInt := amqp.Int(v); isInt {
				c.DeliveryLimit = max(min(n, math.MaxInt32), None)
			}
		}
	}
	if c.Type != Stream {
		c.parseRetry(args)
	}
	if c.Type == Stream {
		c.parseStream(args)
	}
	return c
}

// EffectiveConfig returns the configuration of the queue while these policies apply to it;
// see EffectiveArgs.
func (q *Queue) EffectiveConfig(policy, operator amqp.Table) QueueConfig {
	if len(policy) == 0 && len(operator) == 0 {
		return q.Config
	}
	c := parseConfig(EffectiveArgs(q.Config.Type, q.ArgsInEffect(), policy, operator))
	if q.Config.SubqueueHeader() != "" {
		c.UseSubqueuesOf(&q.Config) // a policy may set the other one of the two
	}
	return c
}

// defaultSegmentBytes is the size of a stream's segment in RabbitMQ.
const defaultSegmentBytes = 500_000_000

func (c *QueueConfig) parseStream(args amqp.Table) {
	c.MaxAgeMs, c.SegmentBytes = None, defaultSegmentBytes
	if age, ok := amqp.Lookup[string](args, "x-max-age"); ok {
		c.MaxAgeMs, _ = ParseAge(age)
	}
	if n := intArg(args, "x-stream-max-segment-size-bytes"); n >= 0 {
		c.SegmentBytes = n
	}
}

// ParseAge reads a duration as streams use it: a number followed by Y, M, D, h, m or s. ok
// is false for anything else.
func ParseAge(s string) (ms int64, ok bool) {
	if len(s) < 2 || s[0] < '0' || s[0] > '9' {
		return None, false
	}
	seconds, known := map[byte]int64{'Y': 365 * 86400, 'M': 30 * 86400, 'D': 86400, 'h': 3600, 'm': 60, 's': 1}[s[len(s)-1]]
	n, err := strconv.ParseInt(s[:len(s)-1], 10, 64)
	if !known || err != nil {
		return None, false
	}
	return min(n, maxExpiryMs/1000/seconds) * seconds * 1000, true
}

func (c *QueueConfig) parseRetry(args amqp.Table) {
	if limit := intArg(args, retryLimitArg); c.Type == Classic {
		c.DeliveryLimit = min(limit, math.MaxInt32)
	}
	least, most := intArg(args, "x-delayed-retry-min"), intArg(args, "x-delayed-retry-max")
	if _, ok := args.Get("x-delayed-retry-max"); !ok {
		most = least
	}
	if least <= 0 || most <= 0 {
		return
	}
	kind, _ := amqp.Lookup[string](args, "x-delayed-retry-type")
	c.Retry = queue.RetryDelay{
		Failed: kind == "failed" || kind == "all", Requeue: kind == "returned" || kind == "all",
		MinMs: min(least, maxExpiryMs), MaxMs: min(most, maxExpiryMs), JitterPercent: max(intArg(args, retryJitterArg), 0),
	}
	growth, _ := amqp.Lookup[string](args, retryGrowthArg)
	c.Retry.Exponential = growth == "exponential"
}

// weightsOf returns the weights of x-fair-weights. Its keys are text, but a header's value may be a number.
func weightsOf(args amqp.Table) queue.Weights {
	table, _ := amqp.Lookup[amqp.Table](args, fairWeightsArg)
	var list []byte
	for _, f := range table {
		n, _ := amqp.Int(f.Value)
		list = queue.AppendWeight(list, exchange.ShortHash(f.Key), uint8(n))
		if number, err := strconv.ParseInt(f.Key, 10, 64); err == nil {
			list = queue.AppendWeight(list, exchange.ShortHash(number), uint8(n))
		}
	}
	return queue.Weights(list)
}

func intArg(args amqp.Table, key string) int64 {
	if v, ok := args.Get(key); ok {
		if n, isInt := amqp.Int(v); isInt {
			return n
		}
	}
	return None
}
