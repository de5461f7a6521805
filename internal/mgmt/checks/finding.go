package checks

import (
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Severity says how serious a finding is.
type Severity string

// The severities.
const (
	Loss      Severity = "loss"      // messages are being lost, or will be at the next failure, which is certain to come
	Risk      Severity = "risk"      // messages are lost or get stuck if something else goes wrong
	Suspicion Severity = "suspicion" // a sign of a mistake that the broker itself cannot show
)

func (s Severity) rank() int { return slices.Index([]Severity{Loss, Risk, Suspicion}, s) }

// Finding is one mistake in one place.
type Finding struct {
	Check    string   `json:"check"`
	Severity Severity `json:"severity"`
	VHost    string   `json:"vhost"`
	Object   string   `json:"object"` // "queue orders"
	Seen     string   `json:"seen"`
	Lost     string   `json:"lost"` // what can be lost, and when
	Mend     string   `json:"mend"` // a command, or a change in the program
}

// Report is the result of an examination.
type Report struct {
	Product  string    `json:"product"`
	Version  string    `json:"version"`
	Examined string    `json:"examined"` // what was examined, in words
	Summary  []Group   `json:"summary"`  // the number of findings of each kind, the worst kind first
	Findings []Finding `json:"findings"`
	// Unexamined says which checks could not be made, and why.
	Unexamined []string `json:"unexamined"`
}

func (r *Report) add(f Finding) { r.Findings = append(r.Findings, f) }

func (r *Report) skip(format string, args ...any) {
	r.Unexamined = append(r.Unexamined, fmt.Sprintf(format, args...))
}

// visible escapes characters that would affect a terminal. Names can contain any bytes
// that a client has chosen.
func visible(s string) string {
	if strings.IndexFunc(s, unicode.IsControl) < 0 && utf8.ValidString(s) {
		return s
	}
	var b strings.Builder
	for _, r := range s {
		if unicode.IsControl(r) || r == utf8.RuneError {
			fmt.Fprintf(&b, `\u%04x`, r)
			continue
		}
		b.WriteRune(r)
	}
	return b.String()
}

// The checks. Their names must not change, because programs filter by them.
const (
	AutoAck           = "auto-ack"
	UnlimitedPrefetch = "unlimited-prefetch"
	NoDeadLetters     = "no-dead-letter-exchange"
	DeadLettersLost   = "dead-letters-nowhere"
	AtMostOnce        = "at-least-once-without-reject-publish"
	NoDeliveryLimit   = "unlimited-redelivery"
	RedeliveryLoop    = "redelivery-loop"
	TransientMessages = "transient-messages"
	TransientQueue    = "transient-queue"
	TransientExchange = "transient-exchange"
	DeadLettersStuck  = "dead-letters-stuck"
	NetworkDamaged    = "delay-network-damaged"
	ClassicNetwork    = "delay-network-classic"
	LostAndFound      = "lost-messages"
	ConsumerTimeout   = "consumer-timeout"
	NoConsumer        = "no-consumer"
	DeadLettersWait   = "dead-letters-waiting"
	GrowingBacklog    = "growing-backlog"
	KeysHeld          = "held-keys"
	Unconfirmed       = "unconfirmed-publisher"
	Unroutable        = "unroutable-dropped"
	NoMessageID       = "no-message-id"
)

// Check describes a kind of finding.
type Check struct {
	Name  string
	Finds string   // in a few words
	When  string   // the condition for a finding
	Worst Severity // the worst severity of its findings
}

// Checks returns all checks in the order of the documentation.
func Checks() []Check {
	return []Check{
		{AutoAck, "consumers that acknowledge messages before handling them", "a consumer with automatic acknowledgement (`ack_required` false) on any queue but an exclusive one (a suspicion if the queue is deleted with its last consumer); a risk if the consumer is no longer there but messages were sent to it (`deliver_no_ack`); a suspicion if they were taken by `basic.get` (`get_no_ack`)", Loss},
		{UnlimitedPrefetch, "consumers that get the whole queue at once", "a consumer with prefetch 0, on a channel without a global limit", Risk},
		{Unconfirmed, "publishers that do not use confirms", "a channel that has published without confirm mode or transactions", Loss},
		{Unroutable, "messages that reached no queue", "a channel whose messages were dropped as unroutable (`drop_unroutable`)", Loss},
		{TransientMessages, "transient messages in a durable queue", "`messages_persistent` below `messages` (RabbitMQ), transient messages counted (WarrenMQ), or sampled ones; not in quorum queues, which keep them", Loss},
		{TransientQueue, "a queue that does not survive a restart", "a queue that is neither durable nor exclusive and has had messages; a suspicion if it is deleted with its last consumer", Loss},
		{TransientExchange, "an exchange that does not survive a restart", "an exchange that is not durable, with a durable queue bound to it; a suspicion if it only has been published to", Risk},
		{NoDeadLetters, "a queue without a dead-letter exchange", "no argument or policy names one, and the queue is not a dead-letter queue itself and has no parking queue; a risk, or a loss if it has dropped messages (WarrenMQ)", Loss},
		{DeadLettersLost, "a dead-letter exchange that leads nowhere", "the exchange or the queue behind the default exchange does not exist, or no binding can take the dead letters, and there is no alternate exchange", Loss},
		{AtMostOnce, "at-least-once dead-lettering that has no effect", "`x-dead-letter-strategy: at-least-once` without `x-overflow: reject-publish`, without a dead-letter exchange, or on a classic queue", Risk},
		{NoDeliveryLimit, "a queue that redelivers messages forever", "a quorum queue whose delivery limit is -1, or not set on RabbitMQ before 4.0", Risk},
		{RedeliveryLoop, "messages that are redelivered again and again", "at least 10 redeliveries between two looks, and more of them than acknowledgements", Risk},
		{DeadLettersStuck, "dead letters or delayed messages that are stuck", "`messages_dlx` is not 0 in both readings", Loss},
		{NetworkDamaged, "a delay network that was changed after it was declared", "`warren topology verify` would find it", Loss},
		{ClassicNetwork, "a delay network of classic queues", "the queues of its levels are classic queues", Risk},
		{LostAndFound, "messages whose queue was deleted", "the queue `wrn.v1.lost` is not empty", Risk},
		{ConsumerTimeout, "handlers that may take longer than the server waits", "the time that you give with `--handler-timeout` is not below the timeout of the consumer, the queue or its policy; 30 minutes if none is set", Risk},
		{NoConsumer, "messages that nobody consumes", "messages are ready, and there is no consumer; not if the queue has a time to live", Risk},
		{GrowingBacklog, "a queue that grows although it has consumers", "more messages ready than at the first look, and `--backlog` or more", Risk},
		{KeysHeld, "messages that wait for dead letters", "dead letters hold keys (`x-key-on-dead: hold`), and messages with these keys wait (WarrenMQ)", Risk},
		{DeadLettersWait, "dead letters that nobody has looked at", "a dead-letter queue that is not empty and has no consumer", Suspicion},
		{NoMessageID, "messages that cannot be distinguished from their duplicates", "messages that were looked at (`--sample`) have no `message_id`", Suspicion},
	}
}

func nameOf(check string) string {
	for _, c := range Checks() {
		if c.Name == check {
			return c.Finds
		}
	}
	return check
}

func count(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}
