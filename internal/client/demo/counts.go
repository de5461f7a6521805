package demo

import (
	"fmt"
	"strings"
)

// Counts has the numbers of one step, or of the whole run.
type Counts struct {
	Published    int `json:"published"`    // messages sent, without the copies for retries and dead letters
	Confirmed    int `json:"confirmed"`    // confirms that arrived
	Returned     int `json:"returned"`     // unroutable messages that the broker returned
	Routed       int `json:"routed"`       // copies that the published messages should give, according to the bindings
	Delivered    int `json:"delivered"`    // all deliveries to consumers
	First        int `json:"first"`        // ... for the first time, from the queue they were routed to
	Redelivered  int `json:"redelivered"`  // ... again, marked redelivered
	Retried      int `json:"retried"`      // ... again, as a copy that has waited for its delay
	DeadLettered int `json:"deadLettered"` // messages found among the dead letters
	Handled      int `json:"handled"`      // messages whose work succeeded
	Deduplicated int `json:"deduplicated"` // dropped, because the id was handled before
	Acked        int `json:"acked"`        // done, or known to be a duplicate
	Moved        int `json:"moved"`        // the work failed: acked after a copy was confirmed, for a retry or as a dead letter
	CutOff       int `json:"cutOff"`       // unsettled when the consumer died
	Repaired     int `json:"repaired"`     // dead letters that were corrected and published again

	// Only if the broker is killed:
	Unconfirmed int `json:"unconfirmed,omitempty"` // sent, but the broker died before it confirmed them, so they are sent again
	Survived    int `json:"survived,omitempty"`    // ... of these, had reached the queue after all, so they are there twice
}

// counter is one number in Counts, with its name in tables and sentences.
type counter struct {
	name     string
	of       func(Counts) int
	optional bool // left out while it is zero
}

// counters returns the numbers in the order of the final table.
func counters() []counter {
	return []counter{
		{"published", func(t Counts) int { return t.Published }, false},
		{"confirmed", func(t Counts) int { return t.Confirmed }, false},
		{"returned as unroutable", func(t Counts) int { return t.Returned }, false},
		{"copies due in queues", func(t Counts) int { return t.Routed }, false},
		{"delivered", func(t Counts) int { return t.Delivered }, false},
		{"  for the first time", func(t Counts) int { return t.First }, false},
		{"  redelivered", func(t Counts) int { return t.Redelivered }, false},
		{"  retried after a delay", func(t Counts) int { return t.Retried }, false},
		{"handled", func(t Counts) int { return t.Handled }, false},
		{"deduplicated", func(t Counts) int { return t.Deduplicated }, false},
		{"dead-lettered", func(t Counts) int { return t.DeadLettered }, false},
		{"repaired", func(t Counts) int { return t.Repaired }, false},
		{"acked", func(t Counts) int { return t.Acked }, false},
		{"moved on by a copy", func(t Counts) int { return t.Moved }, false},
		{"cut off with a consumer", func(t Counts) int { return t.CutOff }, false},
		{"unconfirmed at a kill", func(t Counts) int { return t.Unconfirmed }, true},
		{"  there all the same", func(t Counts) int { return t.Survived }, true},
	}
}

func (t *Counts) add(u Counts) {
	t.Published += u.Published
	t.Confirmed += u.Confirmed
	t.Returned += u.Returned
	t.Routed += u.Routed
	t.Delivered += u.Delivered
	t.First += u.First
	t.Redelivered += u.Redelivered
	t.Retried += u.Retried
	t.DeadLettered += u.DeadLettered
	t.Handled += u.Handled
	t.Deduplicated += u.Deduplicated
	t.Acked += u.Acked
	t.Moved += u.Moved
	t.CutOff += u.CutOff
	t.Repaired += u.Repaired
	t.Unconfirmed += u.Unconfirmed
	t.Survived += u.Survived
}

// balance is an equation between counts that is true in every step, and therefore in the
// whole run. Its two sides are counted independently.
type balance struct {
	meaning     string
	left, right []counter
}

// balances defines what "the numbers add up" means.
func balances() []balance {
	published := counter{"published", func(t Counts) int { return t.Published }, false}
	confirmed := counter{"confirmed", func(t Counts) int { return t.Confirmed }, false}
	routed := counter{"copies due", func(t Counts) int { return t.Routed }, false}
	first := counter{"first deliveries", func(t Counts) int { return t.First }, false}
	delivered := counter{"delivered", func(t Counts) int { return t.Delivered }, false}
	redelivered := counter{"redelivered", func(t Counts) int { return t.Redelivered }, false}
	retried := counter{"retried", func(t Counts) int { return t.Retried }, false}
	dead := counter{"dead-lettered", func(t Counts) int { return t.DeadLettered }, false}
	handled := counter{"handled", func(t Counts) int { return t.Handled }, false}
	dropped := counter{"deduplicated", func(t Counts) int { return t.Deduplicated }, false}
	acked := counter{"acked", func(t Counts) int { return t.Acked }, false}
	moved := counter{"moved on", func(t Counts) int { return t.Moved }, false}
	cutOff := counter{"cut off", func(t Counts) int { return t.CutOff }, false}
	survived := counter{"there all the same", func(t Counts) int { return t.Survived }, true}
	return []balance{
		{"every publish is confirmed", []counter{confirmed}, []counter{published}},
		{"every copy arrives", []counter{first}, []counter{routed, survived}},
		{"every message comes to an end", []counter{handled, dropped, dead}, []counter{first}},
		{"every delivery is settled", []counter{acked, moved, cutOff}, []counter{delivered}},
		{"what a dead consumer held comes back", []counter{redelivered}, []counter{cutOff}},
		{"what fails comes again or is a dead letter", []counter{retried, dead}, []counter{moved}},
	}
}

func sum(side []counter, t Counts) int {
	n := 0
	for _, c := range side {
		n += c.of(t)
	}
	return n
}

func (b balance) holds(t Counts) bool { return sum(b.left, t) == sum(b.right, t) }

// render returns the equation with its numbers, such as "9 confirmed = 9 published". If
// it does not hold, the text begins with its meaning.
func (b balance) render(t Counts) string {
	side := func(cs []counter) string {
		var parts []string
		for _, c := range cs {
			if !c.optional || c.of(t) != 0 {
				parts = append(parts, fmt.Sprintf("%d %s", c.of(t), c.name))
			}
		}
		return strings.Join(parts, " + ")
	}
	if !b.holds(t) {
		return fmt.Sprintf("it must be that %s: %s != %s", b.meaning, side(b.left), side(b.right))
	}
	return side(b.left) + " = " + side(b.right)
}
