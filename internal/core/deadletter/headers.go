package deadletter

import (
	"strings"
	"time"

	"github.com/warrenmq/warren/internal/core/amqp"
)

// These are the headers in which package reliable records what has happened to a message. None
// begins with "x-", because those belong to the server.
const (
	Prefix            = "wrn-"
	HeaderAttempt     = "wrn-attempt"      // int64, number of this copy's attempt
	HeaderGeneration  = "wrn-generation"   // int64, how often the message was redriven
	HeaderExchange    = "wrn-exchange"     // exchange to which it was first published
	HeaderKey         = "wrn-key"          // routing key with which it was first published
	HeaderUserID      = "wrn-user-id"      // user id with which it was first published; no broker has checked it
	HeaderFirstFailed = "wrn-first-failed" // RFC 3339
	HeaderError       = "wrn-error"        // of the latest attempt
	HeaderHistory     = "wrn-history"      // the last attempts that failed, a list of tables
	HeaderQueue       = "wrn-queue"        // the work queue
	HeaderReason      = "wrn-reason"
	HeaderDied        = "wrn-died" // RFC 3339
)

// A job of the management API adds these headers to what it redrives, so that it can be undone.
const (
	HeaderJob    = "warren-job"    // the id of the job
	HeaderBefore = "warren-before" // a table with the headers that the redrive has removed
)

const (
	// Suffix turns the name of a work queue into that of its queue of dead letters.
	Suffix = ".dlq"
	// ReasonNoQueue is the reason of a message whose work queue did not exist.
	ReasonNoQueue = "no-queue"
	// DelayLevels is how many bits of a delay a routing key in the delay network begins with.
	DelayLevels = 20

	// delayNetwork is part of the names of the exchanges and queues in which package reliable
	// keeps messages until their next attempt.
	delayNetwork = "wrn.v1"
	lostSuffix   = ".lost"
	headerDelay  = "x-delay"
)

// InDelayNetwork reports whether an exchange or a queue belongs to the delay network of package
// reliable, in any namespace.
func InDelayNetwork(name string) bool {
	return strings.HasPrefix(name, delayNetwork) || strings.Contains(name, "."+delayNetwork)
}

// IsDelayQueue reports whether messages wait in a queue for their next attempt. A message that
// expires there has not died.
func IsDelayQueue(name string) bool {
	return InDelayNetwork(name) && !strings.HasSuffix(name, lostSuffix)
}

// EncodesDelay reports whether routing keys in an exchange of the delay network begin with a delay.
func EncodesDelay(exchange string) bool {
	return !strings.HasSuffix(exchange, ".dlx") && !strings.HasSuffix(exchange, ".delayed")
}

// ServerHeader reports whether a header is the server's, so that a message that starts anew must not
// have it. A server that finds its own x-death in a message can take it for a cycle and drop it.
func ServerHeader(name string) bool {
	switch name {
	case "x-death", "x-delivery-count", "x-acquired-count", "x-parked-reason", "x-warren-move", "BCC":
		return true
	}
	return strings.HasPrefix(name, "x-first-death-") || strings.HasPrefix(name, "x-last-death-")
}

// FromPublisher reports whether a header is the publisher's: not the server's, the toolkit's or a job's.
func FromPublisher(name string) bool {
	return !ServerHeader(name) && !strings.HasPrefix(name, Prefix) && name != HeaderJob && name != HeaderBefore
}

// Select returns a new table with the headers whose names keep accepts, or nil if there is none.
func Select(h amqp.Table, keep func(name string) bool) (kept amqp.Table) {
	for _, f := range h {
		if keep(f.Key) {
			kept = append(kept, f)
		}
	}
	return kept
}

// fieldOrZero is field for callers to whom a missing value is the same as an empty one.
func fieldOrZero[T any](t amqp.Table, name string) T {
	v, _ := amqp.Lookup[T](t, name)
	return v
}

// maxCount bounds the counts that headers claim, so that adding to them cannot overflow.
const maxCount = 1 << 30

// count reads an integer of any type: a message may have passed through a client that chooses the smallest.
func count(t amqp.Table, name string) int {
	v, _ := t.Get(name)
	n, _ := amqp.Int(v)
	return int(min(max(n, 0), maxCount))
}

// timeOf reads a time in the form of RFC 3339. It is zero if there is none.
func timeOf(t amqp.Table, name string) time.Time {
	s, ok := amqp.Lookup[string](t, name)
	if !ok {
		return time.Time{}
	}
	at, err := time.Parse(time.RFC3339Nano, s)
	if err != nil {
		return time.Time{}
	}
	return at
}

func stamp(t time.Time) string { return t.UTC().Format(time.RFC3339Nano) }
