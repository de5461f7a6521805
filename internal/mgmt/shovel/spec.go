package shovel

import (
	"errors"
	"fmt"
	"math"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/exchange"
)

// Component is the component of the parameters that define shovels.
const Component = "shovel"

// Spec is what a parameter asks for.
type Spec struct {
	Source, Target End
	// Prefetch is the highest number of messages that are on their way at the same time.
	Prefetch int
	// Ack says when a message is removed from the source.
	Ack AckMode
	// ReconnectDelay is the pause before another attempt after a failure. 0 means that there is none.
	ReconnectDelay time.Duration
	// DeleteAfter is how many messages the shovel moves before it deletes itself: a number, Never, or
	// QueueLength.
	DeleteAfter int64
	// Lifetime is how long the shovel runs before it deletes itself, 0 for no limit.
	Lifetime time.Duration
	// ConsumerName and ConsumerArgs are the tag and the arguments with which the shovel consumes.
	ConsumerName string
	ConsumerArgs amqp.Table
	// ForwardHeaders adds the header x-shovelled, and TimestampHeader the header x-shovelled-timestamp.
	ForwardHeaders, TimestampHeader bool
	// Properties replaces properties of the messages. Numbers in it are int64.
	Properties amqp.Table
	// KeepRoute: the consumers of a target queue see the exchange and the routing key that a message had.
	KeepRoute bool
	// AllowMemory lets the shovel take messages from another broker into this one if that keeps nothing on disk.
	AllowMemory bool
}

// End is where messages come from or go to.
type End struct {
	URIs     []string // tried in order
	Protocol string
	// Queue or Exchange names the place. At the target there may be neither: then a message keeps its exchange.
	Queue, Exchange string
	HasExchange     bool   // "" is the default exchange
	Key             string // the binding key at the source, the new routing key at the target
	HasKey          bool
	QueueArgs       amqp.Table // for declaring the queue
	// Predeclared: the queue must exist already.
	Predeclared bool
}

// Values of Spec.DeleteAfter.
const (
	Never       = -1
	QueueLength = -2 // as many as the queue has when the shovel starts
)

// AckMode says when the source forgets a message.
type AckMode string

// The ack modes. OnPublish allows for losses that OnConfirm does not, but a shovel treats them alike.
const (
	OnConfirm AckMode = "on-confirm"
	OnPublish AckMode = "on-publish"
	NoAck     AckMode = "no-ack"
)

const (
	defaultPrefetch  = 1000
	defaultReconnect = 5 * time.Second
	maxReconnect     = 24 * time.Hour
	maxPrefetch      = 65535       // as in basic.qos
	minLifetime      = time.Minute // RabbitMQ raises shorter ones to this
	maxLifetime      = 100 * 365 * 24 * time.Hour
	maxShortString   = 255
)

// Parse reads the value of a new parameter with this name. The error lists everything that is wrong, one
// mistake per line.
func Parse(name string, value amqp.Table) (Spec, error) {
	return parse(name, &reader{fields: value, used: map[string]bool{}})
}

// ParseStored is like Parse, for a parameter that an earlier release may have accepted. It takes the text of a
// number for that number in the properties to publish.
func ParseStored(name string, value amqp.Table) (Spec, error) {
	return parse(name, &reader{fields: value, used: map[string]bool{}, stored: true})
}

func parse(name string, r *reader) (Spec, error) {
	s := Spec{Prefetch: defaultPrefetch, Ack: OnConfirm, ReconnectDelay: defaultReconnect, DeleteAfter: Never}
	s.Source, s.Target = r.end("src-"), r.end("dest-")
	if s.Source.Queue == "" && s.Source.Exchange == "" && s.Source.Protocol != amqp10 && !r.has("src-queue") && !r.has("src-exchange") {
		r.errs = slices.Insert(r.errs, 0, errors.New("Must specify 'src-exchange' or 'src-queue'")) //nolint:staticcheck // RabbitMQ's text
	}
	if v, _ := r.fields.Get("src-queue"); v == "" {
		r.fail("src-queue should not be empty")
	}
	for _, key := range []string{"prefetch-count", "src-prefetch-count"} { // the first one is old
		s.Prefetch = int(min(max(r.number(key, float64(s.Prefetch)), 0), maxPrefetch))
	}
	if s.Prefetch == 0 { // no limit, but a shovel needs one
		s.Prefetch = defaultPrefetch
	}
	for _, key := range []string{"delete-after", "src-delete-after"} {
		r.deleteAfter(key, &s.DeleteAfter)
	}
	s.Lifetime = r.lifetime("src-delete-after-duration")
	s.ConsumerName, s.ConsumerArgs = r.name("src-consumer-name"), r.table("src-consumer-args")
	s.KeepRoute, s.AllowMemory = r.boolean("dest-keep-route"), r.boolean("dest-allow-memory")
	if s.KeepRoute && s.Target.Queue == "" {
		r.fail("dest-keep-route needs a dest-queue")
	}
	s.KeepRoute = s.KeepRoute || s.Target.Protocol == local // as in RabbitMQ
	if r.boolean("internal") {
		r.fail("internal shovels, which are protected from deletion, are not supported by this broker")
	}
	for _, prefix := range []string{"", "dest-"} {
		s.ForwardHeaders = r.boolean(prefix+"add-forward-headers") || s.ForwardHeaders
		s.TimestampHeader = r.boolean(prefix+"add-timestamp-header") || s.TimestampHeader
		if p := r.properties(prefix + "publish-properties"); p != nil {
			s.Properties = p
		}
	}
	r.ackMode(&s.Ack)
	seconds := min(max(r.number("reconnect-delay", defaultReconnect.Seconds()), 0), maxReconnect.Seconds())
	s.ReconnectDelay = time.Duration(seconds * float64(time.Second))
	r.unrecognised(name)
	r.missing(name, "dest-uri", "src-uri")
	return s, errors.Join(r.errs...)
}

// reader reads the fields of a value.
type reader struct {
	fields amqp.Table
	used   map[string]bool
	errs   []error
	stored bool // see ParseStored
}

func (r *reader) fail(format string, args ...any) {
	r.errs = append(r.errs, fmt.Errorf(format, args...))
}

func (r *reader) has(key string) bool {
	_, ok := r.fields.Get(key)
	return ok
}

func (r *reader) get(key string) (any, bool) {
	r.used[key] = true
	return r.fields.Get(key)
}

func (r *reader) text(key string) string {
	v, ok := r.get(key)
	if s, isText := v.(string); !ok || isText {
		return s
	}
	r.fail("%s should be binary, actually was %s", key, exchange.Term(v))
	return ""
}

// name reads a text that has to fit into a short string.
func (r *reader) name(key string) string {
	s := r.text(key)
	if len(s) > maxShortString {
		r.fail("%s should have at most %d bytes", key, maxShortString)
	}
	return s
}

func (r *reader) boolean(key string) bool {
	v, ok := r.get(key)
	if b, isBool := v.(bool); !ok || isBool {
		return b
	}
	r.fail("%s should be boolean, actually was %s", key, exchange.Term(v))
	return false
}

func (r *reader) number(key string, usual float64) float64 {
	v, ok := r.get(key)
	if !ok {
		return usual
	}
	if n, isNumber := number(v); isNumber {
		return n
	}
	r.fail("%s should be a number, actually was %s", key, exchange.Term(v))
	return usual
}

func number(v any) (float64, bool) {
	switch n := v.(type) {
	case int32:
		return float64(n), true
	case int64:
		return float64(n), true
	case float64:
		return n, true
	}
	return 0, false
}

func (r *reader) table(key string) amqp.Table {
	v, ok := r.get(key)
	if t, isTable := object(v); !ok || isTable {
		return t
	}
	r.fail("%s should be an object, actually was %s", key, exchange.Term(v))
	return nil
}

// object returns v as a table. RabbitMQ exports an empty one as [].
func object(v any) (amqp.Table, bool) {
	if list, isList := v.(amqp.Array); isList && len(list) == 0 {
		return nil, true
	}
	t, ok := v.(amqp.Table)
	return t, ok
}

const (
	amqp10 = "amqp10" // the protocol that this broker does not speak
	local  = "local"  // the protocol that stays inside this broker
)

// end reads the fields of one end, which begin with a prefix.
func (r *reader) end(prefix string) (e End) {
	e.Protocol = "amqp091"
	if v, ok := r.get(prefix + "protocol"); ok {
		switch v {
		case "amqp091", local:
			e.Protocol = v.(string)
		case amqp10:
			e.Protocol = amqp10
			r.fail(`%sprotocol amqp10 (AMQP 1.0) is not supported by this broker: use "amqp091"`, prefix)
			for _, f := range r.fields {
				if strings.HasPrefix(f.Key, prefix) {
					r.used[f.Key] = true // it belongs to the other protocol
				}
			}
			return e
		default:
			r.fail(`%sprotocol should be one of [<<"local">>,<<"amqp10">>,<<"amqp091">>], actually was %s`, prefix, exchange.Term(v))
		}
	}
	e.URIs = r.uris(prefix + "uri")
	for i := range e.URIs {
		if e.Protocol == local {
			e.URIs[i] = withoutHost(e.URIs[i])
		}
	}
	e.Queue, e.Exchange, e.Key = r.name(prefix+"queue"), r.name(prefix+"exchange"), r.name(prefix+"exchange-key")
	if r.has(prefix+"queue") && r.has(prefix+"exchange") {
		r.errs = slices.Insert(r.errs, 0, fmt.Errorf("Cannot specify '%sexchange' and '%[1]squeue'", prefix)) //nolint:staticcheck // RabbitMQ's text
	}
	e.HasExchange, e.HasKey = r.has(prefix+"exchange"), r.has(prefix+"exchange-key")
	e.QueueArgs, e.Predeclared = r.table(prefix+"queue-args"), r.boolean(prefix+"predeclared")
	return e
}

// withoutHost returns a valid URI as one that leads to this broker. If it names a host, it keeps the login that
// it would have there, and does not gain the rights of a URI without a user.
func withoutHost(uri string) string {
	u, _ := url.Parse(uri)
	if u.Host == "" {
		return uri
	}
	if u.Host = ""; u.User == nil {
		u.User = url.UserPassword("guest", "guest")
	}
	return u.String()
}

// uris reads one URI or a list of them.
func (r *reader) uris(key string) (uris []string) {
	v, ok := r.get(key)
	if !ok {
		return nil
	}
	list, isList := v.(amqp.Array)
	if s, isText := v.(string); isText {
		list, isList = amqp.Array{s}, true
	}
	if !isList {
		r.fail("%s should be list, actually was %s", key, exchange.Term(v))
		return nil
	}
	if len(list) == 0 {
		r.fail("%s should name at least one URI", key)
	}
	for _, x := range list {
		text, isText := x.(string)
		if !isText {
			r.fail("%s should be list, actually was %s", key, exchange.Term(v))
			continue
		}
		u, err := url.Parse(text)
		switch {
		case err != nil: // the error may contain a password
			r.fail("%s is not a valid URI: percent-encode special characters in names and passwords", key)
		case u.Scheme != "amqp" && u.Scheme != "amqps":
			r.fail("%q not a valid URI: {{unexpected_uri_scheme,%q},%[1]q}", u.Redacted(), u.Scheme)
		default:
			uris = append(uris, text)
		}
	}
	return uris
}

func (r *reader) ackMode(mode *AckMode) {
	v, ok := r.get("ack-mode")
	if !ok {
		return
	}
	if s, _ := v.(string); slices.Contains([]AckMode{NoAck, OnPublish, OnConfirm}, AckMode(s)) {
		*mode = AckMode(s)
		return
	}
	r.fail(`ack-mode should be one of [<<"no-ack">>,<<"on-publish">>,<<"on-confirm">>], actually was %s`, exchange.Term(v))
}

func (r *reader) deleteAfter(key string, after *int64) {
	v, ok := r.get(key)
	if !ok {
		return
	}
	n, isNumber := number(v)
	switch {
	case v == "never":
		*after = Never
	case v == "queue-length":
		*after = QueueLength
	case isNumber && n >= 0 && n == float64(int64(n)):
		*after = int64(n)
	default:
		r.fail(`%s should be a number greater than or equal to 0, "never" or "queue-length", actually was %s`, key, exchange.Term(v))
	}
}

func (r *reader) lifetime(key string) time.Duration {
	v, ok := r.get(key)
	seconds, isNumber := number(v)
	switch {
	case !ok:
	case !isNumber || seconds < 1 || seconds != math.Trunc(seconds):
		r.fail("%s should be a positive integer (seconds), actually was %s", key, exchange.Term(v))
	case seconds > maxLifetime.Seconds():
		r.fail("%s is %s seconds, which exceeds the maximum supported duration", key, exchange.Term(v))
	default:
		return max(time.Duration(seconds)*time.Second, minLifetime)
	}
	return 0
}

// properties reads the properties that a shovel replaces.
func (r *reader) properties(key string) (checked amqp.Table) {
	v, ok := r.get(key)
	if !ok {
		return nil
	}
	t, isTable := object(v)
	if !isTable {
		r.fail("%s not a list %s", key, exchange.Term(v))
		return nil
	}
	inner := &reader{fields: t, used: map[string]bool{}, stored: r.stored}
	for _, f := range t {
		switch f.Key {
		case "content_type", "content_encoding", "correlation_id", "reply_to", "expiration", "message_id", "type", "user_id", "app_id", "cluster_id":
			f.Value = inner.name(f.Key)
		case "headers":
			f.Value = inner.table(f.Key)
		case "delivery_mode":
			f.Value = inner.integer(f.Key, 1, 2)
		case "priority":
			f.Value = inner.integer(f.Key, 0, math.MaxUint8)
		case "timestamp":
			f.Value = inner.integer(f.Key, 0, 1<<53)
		}
		checked = append(checked, f)
	}
	inner.unrecognised(key)
	r.errs = append(r.errs, inner.errs...)
	return checked
}

func (r *reader) integer(key string, least, most int64) int64 {
	v, _ := r.get(key)
	n, isNumber := number(v)
	if text, isText := v.(string); isText && r.stored {
		whole, err := strconv.ParseInt(text, 10, 64)
		n, isNumber = float64(whole), err == nil
	}
	switch {
	case !isNumber:
		r.fail("%s should be a number, actually was %s", key, exchange.Term(v))
	case n < float64(least) || n > float64(most) || n != math.Trunc(n):
		r.fail("%s should be an integer from %d to %d, actually was %s", key, least, most, exchange.Term(v))
	}
	return int64(n)
}

// unrecognised reports all fields that nobody has read.
func (r *reader) unrecognised(name string) {
	var terms []string
	for _, f := range r.fields {
		if !r.used[f.Key] {
			terms = append(terms, fmt.Sprintf("{%s,%s}", exchange.Term(f.Key), exchange.Term(f.Value)))
		}
	}
	if len(terms) > 0 {
		slices.Sort(terms)
		r.fail("Unrecognised terms [%s] in %s", strings.Join(terms, ","), name)
	}
}

func (r *reader) missing(name string, keys ...string) {
	for _, key := range keys {
		if !r.has(key) {
			r.fail("Key %q not found in %s", key, name)
		}
	}
}

// IsLocal reports whether a URI without a host leads to the broker that runs the shovel.
func IsLocal(uri string) bool {
	u, err := url.Parse(uri)
	return err == nil && u.Host == ""
}

// VHost returns the virtual host that a URI names. As in RabbitMQ, that is / if it names none, and not
// the virtual host of the shovel.
func VHost(uri string) string {
	u, err := url.Parse(uri)
	if err != nil || u.Path == "" || u.Path == "/" {
		return "/"
	}
	return strings.TrimPrefix(u.Path, "/")
}

// Redact removes the user, the password and the query from a URI, for those who look at the status.
func Redact(uri string) string {
	u, err := url.Parse(uri)
	if err != nil {
		return ""
	}
	u.User, u.RawQuery = nil, ""
	if s := u.String(); s != "amqp:" && s != "amqps:" {
		return s
	}
	return u.Scheme + "://"
}
