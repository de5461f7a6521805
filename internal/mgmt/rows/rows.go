package rows

import (
	"encoding/json"
	"slices"
	"strconv"
	"strings"
)

// Overview describes the broker as a whole.
type Overview struct {
	Product  string `json:"product_name"`    // "RabbitMQ", "WarrenMQ"
	Version  string `json:"product_version"` // of the product
	RabbitMQ string `json:"rabbitmq_version"`
	// Warren is the version of WarrenMQ, if the broker is one. It then replaces Product
	// and Version, which can be configured to other values.
	Warren string `json:"warren_version"`
	// DisableStats: the server has no counts and rates.
	DisableStats bool `json:"disable_stats"`
}

// Whoami is the user and the user's tags.
type Whoami struct {
	Name string `json:"name"`
	Tags tags   `json:"tags"`
}

// Monitors reports whether the user can see all connections.
func (w Whoami) Monitors() bool {
	return slices.Contains(w.Tags, "monitoring") || slices.Contains(w.Tags, "administrator")
}

// tags are a list, or before RabbitMQ 3.9 a text with commas.
type tags []string

// UnmarshalJSON implements json.Unmarshaler.
func (t *tags) UnmarshalJSON(b []byte) error {
	text := strings.Trim(string(b), `[]"`)
	*t = strings.FieldsFunc(text, func(r rune) bool { return r == ',' || r == '"' || r == ' ' })
	return nil
}

// Table is a field table as the API returns it. Numbers are float64.
type Table map[string]any

// UnmarshalJSON implements json.Unmarshaler.
func (t *Table) UnmarshalJSON(b []byte) error {
	*t = nil
	return nested(b, (*map[string]any)(t))
}

// nested reads an object inside another one. RabbitMQ returns one without members as [],
// for example the channel of a consumer whose channel has just closed.
func nested[T any](b []byte, into *T) error {
	if len(b) > 0 && b[0] == '[' {
		var none T
		*into = none
		return nil
	}
	return json.Unmarshal(b, into)
}

// Text returns a string from the table, or "" if there is none.
func (t Table) Text(key string) string {
	s, _ := t[key].(string)
	return s
}

// Number returns a number from the table.
func (t Table) Number(key string) (int64, bool) {
	f, ok := t[key].(float64)
	return int64(f), ok
}

// Rate is the rate at which a count changes.
type Rate struct {
	PerSecond float64 `json:"rate"`
}

// UnmarshalJSON implements json.Unmarshaler.
func (r *Rate) UnmarshalJSON(b []byte) error {
	type members Rate
	return nested(b, (*members)(r))
}

// Stats are the counts of a queue or channel.
type Stats struct {
	Publish          uint64 `json:"publish"`
	Confirm          uint64 `json:"confirm"`
	ReturnUnroutable uint64 `json:"return_unroutable"`
	DropUnroutable   uint64 `json:"drop_unroutable"`
	DeliverGet       uint64 `json:"deliver_get"`
	DeliverNoAck     uint64 `json:"deliver_no_ack"` // to consumers with automatic acknowledgement
	GetNoAck         uint64 `json:"get_no_ack"`     // the same with basic.get
	PublishIn        uint64 `json:"publish_in"`     // of an exchange
	Redeliver        uint64 `json:"redeliver"`
	Ack              uint64 `json:"ack"`
	PublishRate      Rate   `json:"publish_details"`
	AckRate          Rate   `json:"ack_details"`
}

// UnmarshalJSON implements json.Unmarshaler.
func (s *Stats) UnmarshalJSON(b []byte) error {
	type members Stats
	return nested(b, (*members)(s))
}

// Queue is a queue. Pointers are nil if the server does not give the value.
type Queue struct {
	VHost      string `json:"vhost"`
	Name       string `json:"name"`
	Type       string `json:"type"` // "classic", "quorum", "stream"
	Durable    bool   `json:"durable"`
	AutoDelete bool   `json:"auto_delete"`
	Exclusive  bool   `json:"exclusive"`
	State      string `json:"state"`
	Arguments  Table  `json:"arguments"`
	Policy     Table  `json:"effective_policy_definition"`

	Messages        int    `json:"messages"`
	Ready           int    `json:"messages_ready"`
	Unacked         int    `json:"messages_unacknowledged"`
	Persistent      *int   `json:"messages_persistent"`
	Bytes           *int   `json:"message_bytes"`                // without properties
	PersistentBytes *int   `json:"message_bytes_persistent"`     // likewise, of persistent messages
	Transient       uint64 `json:"messages_transient_published"` // only from WarrenMQ
	Dropped         uint64 `json:"messages_dropped"`             // only from WarrenMQ: what no dead-letter exchange has taken
	HeldKeys        int    `json:"held_keys"`                    // only from WarrenMQ: keys that dead letters hold
	DeadLettering   int    `json:"messages_dlx"`                 // dead letters that have not yet arrived at their target
	Consumers       int    `json:"consumers"`
	Stats           Stats  `json:"message_stats"`
}

// Argument returns the value of an argument, or of the policy key with the same effect,
// whose name lacks the "x-". If both are set, the argument takes precedence, except that
// for numbers the smaller one applies.
func (q *Queue) Argument(name string) any {
	policy := q.Policy[strings.TrimPrefix(name, "x-")]
	argument, ok := q.Arguments[name]
	if !ok {
		return policy
	}
	a, isNumber := argument.(float64)
	if p, both := policy.(float64); isNumber && both {
		if a < 0 || p < 0 { // a negative limit means no limit
			return max(a, p)
		}
		return min(a, p)
	}
	return argument
}

// Exchange is an exchange.
type Exchange struct {
	VHost      string `json:"vhost"`
	Name       string `json:"name"`
	Type       string `json:"type"`
	Durable    bool   `json:"durable"`
	AutoDelete bool   `json:"auto_delete"`
	Internal   bool   `json:"internal"`
	Arguments  Table  `json:"arguments"`
	Policy     Table  `json:"effective_policy_definition"`
	Stats      Stats  `json:"message_stats"`
}

// Binding is a binding.
type Binding struct {
	VHost           string `json:"vhost"`
	Source          string `json:"source"`
	Destination     string `json:"destination"`
	DestinationType string `json:"destination_type"`
	Key             string `json:"routing_key"`
	Arguments       Table  `json:"arguments"`
}

// Consumer is a subscription.
type Consumer struct {
	Tag   string `json:"consumer_tag"`
	Queue struct {
		VHost string `json:"vhost"`
		Name  string `json:"name"`
	} `json:"queue"`
	// Channel has no members if it has just closed, or if the server has no statistics.
	Channel     Client `json:"channel_details"`
	AckRequired bool   `json:"ack_required"`
	Prefetch    int    `json:"prefetch_count"` // 0 for no limit
	Arguments   Table  `json:"arguments"`
	// TimeoutMillis is how long an acknowledgement may take, or 0 if the server does not
	// say.
	TimeoutMillis optionalNumber `json:"consumer_timeout"`
}

// Client is the channel or connection that something belongs to.
type Client struct {
	Name       string `json:"name"`
	Connection string `json:"connection_name"` // only of a channel
	User       string `json:"user"`            // only of a channel
}

// UnmarshalJSON implements json.Unmarshaler.
func (c *Client) UnmarshalJSON(b []byte) error {
	type members Client
	return nested(b, (*members)(c))
}

// optionalNumber is 0 if the value is not a number ("undefined").
type optionalNumber int64

// UnmarshalJSON implements json.Unmarshaler.
func (n *optionalNumber) UnmarshalJSON(b []byte) error {
	f, err := strconv.ParseFloat(string(b), 64)
	*n = optionalNumber(f) // 0 after an error
	if err != nil {
		*n = 0
	}
	return nil
}

// Channel is a channel.
type Channel struct {
	VHost          string `json:"vhost"`
	Name           string `json:"name"`
	User           string `json:"user"`
	Confirm        *bool  `json:"confirm"` // nil if the server does not say it yet
	Transactional  bool   `json:"transactional"`
	GlobalPrefetch int    `json:"global_prefetch_count"` // 0 for no limit
	Stats          Stats  `json:"message_stats"`
	Connection     Client `json:"connection_details"`
}

// Connection is a connection.
type Connection struct {
	VHost        string `json:"vhost"`
	Name         string `json:"name"`
	User         string `json:"user"`
	UserProvided string `json:"user_provided_name"`
}

// Message is a message that was read and requeued.
type Message struct {
	Redelivered bool  `json:"redelivered"`
	Properties  Table `json:"properties"`
}
