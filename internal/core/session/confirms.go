package session

import "github.com/warrenmq/warren/internal/core/status"

// Position is a position in the log. The durable position only grows.
type Position uint64

// Confirms tracks a channel's publishes until they may be confirmed.
//
// Publishes are numbered from 1 in the order in which they were received. Each batch of
// publishes waits for one position. These positions never decrease from batch to batch, so
// confirms are sent in order. An ack with multiple covers exactly the publishes that are
// still open and whose position is durable.
type Confirms struct {
	last     uint64  // number of the last publish received
	open     []batch // a slice is enough: batches leave from the front in bulk
	first    int
	acked    uint64 // everything up to this publish has been answered
	lastWait Position
	// missed are the open publishes that were not accepted, ascending.
	missed []Outcome
}

type batch struct {
	to  uint64 // last publish of the batch
	pos Position
}

// Next returns the number of a new publish.
func (c *Confirms) Next() uint64 {
	c.last++
	return c.last
}

// Last returns the number of the last publish received.
func (c *Confirms) Last() uint64 { return c.last }

// Open returns the number of publishes that have not been answered yet.
func (c *Confirms) Open() uint64 { return c.last - c.acked }

// Settled returns the number of publishes that have been answered. Unlike Open, neither
// Settled nor Awaiting depends on what is just being received.
func (c *Confirms) Settled() uint64 { return c.acked }

// Awaiting returns the number of publishes that wait for a position.
func (c *Confirms) Awaiting() uint64 {
	if !c.Waiting() {
		return 0
	}
	return c.open[len(c.open)-1].to - c.acked
}

// Wait closes a batch: everything numbered since the last Wait is answered once pos is
// durable. missed are those of its publishes that were not accepted, ascending. pos is zero if
// nothing had to be written. The batch then waits for the same position as the batch before it,
// so it neither forces a sync nor overtakes others.
func (c *Confirms) Wait(pos Position, missed []Outcome) {
	if pos < c.lastWait {
		pos = c.lastWait
	}
	c.lastWait = pos
	for _, o := range missed {
		c.missed = AppendOutcome(c.missed, o)
	}
	if n := len(c.open); n > c.first && c.open[n-1].pos == pos {
		c.open[n-1].to = c.last
		return
	}
	if c.first > 0 && c.first*2 >= len(c.open) {
		n := copy(c.open, c.open[c.first:])
		c.open, c.first = c.open[:n], 0
	}
	c.open = append(c.open, batch{to: c.last, pos: pos})
}

// Waiting reports whether any publish waits for a position.
func (c *Confirms) Waiting() bool { return c.first < len(c.open) }

// Outcome says what has become of the publishes from First to Last.
type Outcome struct {
	First, Last uint64
	Result      status.Result
}

// AppendOutcome appends o, or extends the last outcome if o continues it.
func AppendOutcome(list []Outcome, o Outcome) []Outcome {
	if n := len(list) - 1; n >= 0 && list[n].Result == o.Result && list[n].Last+1 == o.First {
		list[n].Last = o.Last
		return list
	}
	return append(list, o)
}

// Release appends the outcomes that may be told now that everything up to durable is on
// disk. They follow each other without a gap.
func (c *Confirms) Release(dst []Outcome, durable Position) []Outcome {
	to := c.acked
	for ; c.first < len(c.open) && c.open[c.first].pos <= durable; c.first++ {
		to = c.open[c.first].to
	}
	if c.first == len(c.open) {
		c.open, c.first = c.open[:0], 0
	}
	told := 0
	for c.acked < to {
		o := Outcome{First: c.acked + 1, Last: to}
		if told < len(c.missed) {
			if m := c.missed[told]; m.First > o.First {
				o.Last = min(to, m.First-1)
			} else if o.Last, o.Result = min(to, m.Last), m.Result; m.Last <= to {
				told++
			}
		}
		dst, c.acked = append(dst, o), o.Last
	}
	if told > 0 {
		c.missed = c.missed[:copy(c.missed, c.missed[told:])]
	}
	return dst
}

// Confirm is one basic.ack or basic.nack.
type Confirm struct {
	Seq      uint64
	Multiple bool
	Nack     bool
}

// NextConfirm returns the confirm that answers the first of some outcomes, and those that it leaves. The protocol
// tells only refusals from everything else.
func NextConfirm(list []Outcome) (c Confirm, rest []Outcome) {
	c.Nack = list[0].Result == status.Refused
	n := 1
	for n < len(list) && (list[n].Result == status.Refused) == c.Nack {
		n++
	}
	c.Seq = list[n-1].Last
	// Everything before has been answered, so multiple is correct even for a single nack, and RabbitMQ sets it too.
	c.Multiple = c.Nack || c.Seq > list[0].First
	return c, list[n:]
}
