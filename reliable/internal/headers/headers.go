package headers

import (
	"strings"
	"time"
	"unicode/utf8"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/internal/core/deadletter"
)

// These are the headers that the toolkit adds to a message. Package deadletter describes them.
const (
	Attempt     = deadletter.HeaderAttempt
	Generation  = deadletter.HeaderGeneration
	Exchange    = deadletter.HeaderExchange
	Key         = deadletter.HeaderKey
	UserID      = deadletter.HeaderUserID
	FirstFailed = deadletter.HeaderFirstFailed
	Error       = deadletter.HeaderError
	History     = deadletter.HeaderHistory
	Queue       = deadletter.HeaderQueue
	Reason      = deadletter.HeaderReason
	Died        = deadletter.HeaderDied
)

// Deduplication is the header by which brokers recognize duplicates.
const Deduplication = "x-deduplication-header"

const (
	maxErrorBytes   = 4 << 10
	maxHistory      = 10
	maxHistoryBytes = 256 // for the error in an entry
)

// prefix is the prefix of the toolkit's headers.
const prefix = deadletter.Prefix

// Progress is what the headers say about a message that is to be handled.
type Progress struct {
	Attempt, Generation int
	Exchange, Key       string // with which it was first published
	LastError           string
	FirstFailed         time.Time // zero if it has not failed yet
}

// Read reads the headers of a message from a queue. p has the values for a message without these
// headers, with the exchange and the key of the delivery.
func Read(h amqp.Table, p Progress, queue string) Progress {
	if n, ok := h[Attempt].(int64); ok && n > 0 {
		p.Attempt = int(min(n, 1<<30))
	}
	if n, ok := h[Generation].(int64); ok && n > 0 {
		p.Generation = int(min(n, 1<<30))
	}
	if exchange, ok := h[Exchange].(string); ok {
		p.Exchange = exchange
	}
	if key, ok := h[Key].(string); ok {
		p.Key = key
	} else if deadletter.InDelayNetwork(p.Exchange) {
		// It was published to this queue with a delay.
		p.Exchange, p.Key = "", queue
	}
	p.LastError, _ = h[Error].(string)
	p.FirstFailed = Time(h, FirstFailed)
	return p
}

// Failures returns how often a quorum queue has got the message back from a consumer that had failed.
func Failures(h amqp.Table) int {
	n, _ := h["x-delivery-count"].(int64)
	return int(min(max(n, 0), 1<<30))
}

// Time reads the time in a header. It returns the zero time if there is none.
func Time(h amqp.Table, name string) time.Time {
	text, _ := h[name].(string)
	t, err := time.Parse(time.RFC3339Nano, text)
	if err != nil {
		return time.Time{}
	}
	return t
}

// Stamp writes a time in the form that Time reads.
func Stamp(t time.Time) string { return t.UTC().Format(time.RFC3339Nano) }

// steers reports whether the server makes a header, or would route or delay a copy by it.
func steers(name string) bool {
	return deadletter.ServerHeader(name) || name == "CC" || name == "x-delay"
}

// Copy returns a message with the same id, body and properties as m, to be published in its place.
// exchange and key are those with which m was published. The copy is safe on any way: it is
// persistent, and has no expiration, user id or CC.
func Copy(m *amqp.Delivery, exchange, key string) amqp.Publishing {
	headers := make(amqp.Table, len(m.Headers)+6)
	for name, value := range m.Headers {
		if !steers(name) {
			headers[name] = value
		}
	}
	if _, known := headers[Key]; !known {
		headers[Exchange], headers[Key] = exchange, key
	}
	return amqp.Publishing{
		Headers: headers, ContentType: m.ContentType, ContentEncoding: m.ContentEncoding, DeliveryMode: amqp.Persistent,
		Priority: m.Priority, CorrelationId: m.CorrelationId, ReplyTo: m.ReplyTo, MessageId: m.MessageId,
		Timestamp: m.Timestamp, Type: m.Type, AppId: m.AppId, Body: m.Body,
	}
}

// RecordFailure writes the error of an attempt into the headers of a copy. firstFailed is zero if
// this is the first failure.
func RecordFailure(headers amqp.Table, attempt int, firstFailed time.Time, err error, now time.Time) {
	stamp := Stamp(now)
	if firstFailed.IsZero() {
		headers[FirstFailed] = stamp
	}
	text := strings.ToValidUTF8(err.Error(), "\uFFFD")
	headers[Error] = clip(text, maxErrorBytes)
	history, _ := headers[History].([]any)
	history = append(history[:len(history):len(history)], amqp.Table{
		"attempt": int64(attempt), "at": stamp, "error": clip(text, maxHistoryBytes),
	})
	headers[History] = history[max(0, len(history)-maxHistory):]
	fit(headers)
}

// fit removes the least important headers until the rest fits into a frame.
func fit(headers amqp.Table) {
	if tableBytes(headers) <= maxHeaderBytes {
		return
	}
	delete(headers, History)
	if text, ok := headers[Error].(string); ok && tableBytes(headers) > maxHeaderBytes {
		headers[Error] = clip(text, maxHistoryBytes)
	}
}

// clip shortens a text to at most limit bytes, without cutting a character.
func clip(text string, limit int) string {
	if len(text) <= limit {
		return text
	}
	const mark = "…"
	cut := limit - len(mark)
	for cut > 0 && !utf8.RuneStart(text[cut]) {
		cut--
	}
	return text[:cut] + mark
}
