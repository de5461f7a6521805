package loadgen

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"time"

	"github.com/warrenmq/warren/internal/core/amqp"
)

// Limits of a Config.
const (
	maxWorkers   = 20_000
	maxWindow    = 1_000_000
	maxBodyBytes = 512 << 20
	writeBytes   = 64 << 10 // of one write in batched mode
	// maxDelayMillis is a day. Messages of Prefill wait that long.
	maxDelayMillis = 24 * 3600 * 1000
)

// stampBytes is how long a body must be to measure latency: 8 bytes for the time, and 4
// for the run.
const stampBytes = 12

// Broker is the broker that gets the load.
type Broker struct {
	Dial  func(ctx context.Context) (net.Conn, error)
	Login Login
	PID   int // of the broker, for its processor time and memory; 0 if it is not known
	// LoginTimeout limits the time between Dial and the open channel; 0 means 10 s. It is
	// needed because the system accepts connections even if the broker has no descriptors
	// left for them.
	LoginTimeout time.Duration
	// OwnThreads gives a lone publisher and a lone consumer a thread each, if the system
	// and the type of connection allow it. These threads never return their processors to
	// the runtime. So the process needs MaxLoops more processors (GOMAXPROCS) than
	// everything else in it.
	OwnThreads bool
}

// MaxLoops is how many threads of its own a load can have: one per role.
const MaxLoops = 2

// ValueHeader is the name of the header that Config.Values is about.
const ValueHeader = "value"

const defaultLoginTimeout = 10 * time.Second

// Config describes a load. For most fields, the zero value switches something off.
type Config struct {
	Producers int `json:"producers"`
	Consumers int `json:"consumers"`

	// Queues are declared durable, unless they already exist. Publishers and consumers
	// are distributed over them in turn.
	Queues      []string   `json:"queues"`
	QueueArgs   amqp.Table `json:"queue_arguments,omitempty"`
	AutoDelete  bool       `json:"auto_delete,omitempty"`
	Predeclared bool       `json:"predeclared,omitempty"` // do not declare, bind or delete anything

	// Exchange "" is the default exchange, with the name of the queue as the routing key.
	// All queues are bound to any other exchange, with RoutingKey or, if that is "", with
	// their names.
	Exchange     string `json:"exchange,omitempty"`
	ExchangeType string `json:"exchange_type,omitempty"`
	RoutingKey   string `json:"routing_key,omitempty"`
	// Keys is for loads that are spread over the queues: the routing keys of messages cycle through N values.
	// An exchange of type x-consistent-hash distributes them itself. For others, each queue is bound with its
	// share of the keys.
	Keys int `json:"routing_keys,omitempty"`

	BodyBytes  int    `json:"body_bytes"`
	Persistent bool   `json:"persistent"`
	Mandatory  bool   `json:"mandatory,omitempty"`
	Priorities int    `json:"priorities,omitempty"`    // the priorities of messages cycle through 0 to N-1
	Values     int    `json:"header_values,omitempty"` // messages have the header ValueHeader, whose values cycle through 0 to N-1
	Expiration string `json:"expiration_ms,omitempty"`
	// DelayMillis is how long messages wait in the exchange, which is then of the type
	// x-delayed-message, and routes like one of ExchangeType. Those of Prefill wait for a day.
	DelayMillis int64 `json:"delay_ms,omitempty"`

	Batched bool    `json:"batched"`           // many messages in one write
	Confirm int     `json:"confirm,omitempty"` // how many unconfirmed publishes each publisher may have, 0 for no confirms
	TxSize  int     `json:"tx_size,omitempty"` // publishes per transaction
	Rate    float64 `json:"rate,omitempty"`    // publishes per second and publisher, 0 for no limit

	AutoAck      bool       `json:"auto_ack,omitempty"`
	AckEvery     int        `json:"ack_every,omitempty"` // deliveries per ack
	Prefetch     int        `json:"prefetch,omitempty"`  // 0 for no limit
	Polling      bool       `json:"polling,omitempty"`   // basic.get instead of basic.consume
	ConsumerRate float64    `json:"consumer_rate,omitempty"`
	Deaf         int        `json:"deaf_consumers,omitempty"` // additional consumers that never read
	ConsumeArgs  amqp.Table `json:"consume_arguments,omitempty"`

	Prefill      int           `json:"prefill,omitempty"` // total number of messages that are put into the queues beforehand
	Warmup       time.Duration `json:"warmup_ns,omitempty"`
	Duration     time.Duration `json:"duration_ns,omitempty"`   // 0 for no limit
	PublishCount int64         `json:"publish_count,omitempty"` // per publisher, 0 for no limit
	ConsumeCount int64         `json:"consume_count,omitempty"` // per consumer, 0 for no limit

	// Settle is how long to wait before the broker's memory is measured again, while the
	// messages are still there.
	Settle time.Duration `json:"settle_ns,omitempty"`

	Interval time.Duration `json:"-"` // between calls of Progress; 1 s if 0
	Progress func(Sample)  `json:"-"`

	stallEvery time.Duration // for tests: what counts as a second; 1 s if 0
}

// Check returns what is wrong with a Config, and what to do about it.
func (c *Config) Check() error {
	limits := []struct {
		name     string
		got      int
		min, max int
	}{
		{"publishers", c.Producers, 0, maxWorkers},
		{"consumers", c.Consumers, 0, maxWorkers},
		{"consumers that never read", c.Deaf, 0, maxWorkers},
		{"bytes of a message", c.BodyBytes, 0, maxBodyBytes},
		{"unconfirmed publishes", c.Confirm, 0, maxWindow},
		{"publishes of a transaction", c.TxSize, 0, maxWindow},
		{"deliveries of one ack", c.AckEvery, 0, maxWindow},
		{"prefetch", c.Prefetch, 0, 65535},
		{"priorities", c.Priorities, 0, 256},
		{"values of a header", c.Values, 0, 10_000},
		{"routing keys", c.Keys, 0, 10_000},
		{"messages put in beforehand", c.Prefill, 0, 1_000_000_000},
	}
	for _, l := range limits {
		if l.got < l.min || l.got > l.max {
			return fmt.Errorf("%d %s: it must be %d to %d", l.got, l.name, l.min, l.max)
		}
	}
	acked := !c.AutoAck && c.Consumers > 0
	switch {
	case c.Producers+c.Consumers == 0:
		return fmt.Errorf("there is nothing to do: give at least one publisher or consumer")
	case len(c.Queues) == 0:
		return fmt.Errorf("give at least one queue")
	case c.Rate < 0 || c.ConsumerRate < 0:
		return fmt.Errorf("a rate cannot be negative")
	case c.Duration < 0 || c.Warmup < 0 || c.PublishCount < 0 || c.ConsumeCount < 0:
		return fmt.Errorf("a duration or a count cannot be negative")
	case c.DelayMillis != 0 && (c.DelayMillis < 0 || c.DelayMillis > maxDelayMillis || c.Exchange == ""):
		return fmt.Errorf("a delay needs an exchange, and is at most %d ms", maxDelayMillis)
	case c.DelayMillis > 0 && c.Values > 0:
		return fmt.Errorf("messages have either a delay or values of a header; give one of them")
	case c.Priorities > 0 && c.Values > 0:
		return fmt.Errorf("messages have either priorities or values of a header; give one of them")
	case c.Keys > 0 && (c.Priorities+c.Values > 0 || c.Exchange == "" || c.RoutingKey != ""):
		return fmt.Errorf("several routing keys need an exchange, and messages without priorities or values of a header")
	case c.Confirm > 0 && c.TxSize > 0:
		return fmt.Errorf("a channel has either confirms or transactions; give one of them")
	case acked && !c.Polling && c.Prefetch > 0 && c.AckEvery > c.Prefetch:
		return fmt.Errorf("a prefetch of %d is too small to acknowledge %d deliveries at once; raise the prefetch", c.Prefetch, c.AckEvery)
	case c.Producers == 0 && c.Prefill == 0 && c.Duration == 0 && c.ConsumeCount == 0 && !c.Predeclared && c.Deaf > 0:
		return fmt.Errorf("consumers that never read need publishers")
	}
	return nil
}

// exchangeType returns ExchangeType, or direct if it is empty.
func (c *Config) exchangeType() string {
	return cmp.Or(c.ExchangeType, "direct")
}

// key returns the routing key of messages for a queue.
func (c *Config) key(queue string) string {
	if c.Exchange != "" && c.RoutingKey != "" {
		return c.RoutingKey
	}
	return queue
}

// keyOf returns one of several routing keys. They all have the same length.
func keyOf(i int) string { return fmt.Sprintf("k%04d", i) }

// bindingKeys returns the keys with which the queue at this index is bound to the exchange.
func (c *Config) bindingKeys(index int) (keys []string) {
	switch {
	case c.Keys == 0:
		return []string{c.key(c.Queues[index])}
	case c.ExchangeType == "x-consistent-hash":
		return []string{"1"} // its weight
	}
	for i := index; i < c.Keys; i += len(c.Queues) {
		keys = append(keys, keyOf(i))
	}
	return keys
}

// ready returns how many messages of Prefill can be consumed.
func (c *Config) ready() int64 {
	if c.DelayMillis > 0 {
		return 0
	}
	return int64(c.Prefill)
}

// copies returns how many queues each publish reaches, as far as Run has set that up.
func (c *Config) copies() int64 {
	if c.Exchange == "" {
		return 1
	}
	if c.exchangeType() == "fanout" || c.RoutingKey != "" {
		return int64(len(c.Queues))
	}
	return 1
}
