package deadletter

import (
	"crypto/sha256"
	"slices"
	"strings"

	"github.com/warrenmq/warren/internal/core/amqp"
)

// RedriveOptions say how a letter is sent back.
type RedriveOptions struct {
	// KeepAttempts continues to count the earlier attempts. Otherwise they start at 1.
	KeepAttempts bool
	// KeepsRoute means that the broker shows the consumer the letter's Exchange and Key, however the
	// copy is routed, and that CC routes nothing again. With another broker, headers say what the
	// route was, and CC is removed.
	KeepsRoute bool
}

// Redriven returns the properties with which a letter is sent back: its own, without the record of
// its death, and with the next generation. An expiration that the message lost when it died stays
// lost, or else it could expire before its consumer is repaired.
func (l *Letter) Redriven(o RedriveOptions) amqp.Properties {
	h := Select(l.Properties.Headers, func(name string) bool { return o.KeepsRoute || name != "CC" })
	h = h.Set(HeaderGeneration, int64(l.Generation+1))
	// A letter of the toolkit always gets its route: it may be sent to an exchange with another key.
	if !o.KeepsRoute || l.Attempts > 0 {
		h = h.Set(HeaderExchange, l.Exchange).Set(HeaderKey, l.Key)
	}
	if o.KeepAttempts {
		h = h.Set(HeaderAttempt, int64(max(l.Attempts, 1)))
	}
	if l.User != "" {
		h = h.Set(HeaderUserID, l.User)
	}
	return withHeaders(l.Properties, h)
}

// Stored returns the properties with which a letter from a file is put into a queue of dead letters,
// so that Read finds what the file said. The caller removes CC if its broker would route by it.
func (l *Letter) Stored() amqp.Properties {
	h := Select(l.Properties.Headers, func(name string) bool { return name != "BCC" })
	h = h.Set(HeaderExchange, l.Exchange).Set(HeaderKey, l.Key).Set(HeaderQueue, l.Queue)
	add := func(given bool, name string, value any) {
		if given {
			h = h.Set(name, value)
		}
	}
	add(l.Reason != "", HeaderReason, l.Reason)
	add(l.Error != "", HeaderError, l.Error)
	add(l.User != "", HeaderUserID, l.User)
	add(l.Attempts > 0, HeaderAttempt, int64(l.Attempts))
	add(l.Generation > 0, HeaderGeneration, int64(l.Generation))
	add(!l.FirstFailed.IsZero(), HeaderFirstFailed, stamp(l.FirstFailed))
	add(!l.Died.IsZero(), HeaderDied, stamp(l.Died))
	var history amqp.Array
	for _, a := range l.History {
		history = append(history, amqp.Table{{Key: "at", Value: stamp(a.At)}, {Key: "attempt", Value: int64(a.Number)}, {Key: "error", Value: a.Error}})
	}
	add(history != nil, HeaderHistory, history)
	return withHeaders(l.Properties, h)
}

// Identity is what the copies of one dead letter have in common.
type Identity [sha256.Size]byte

// Identity returns the same for letters that are copies of each other, as a lost confirm leaves
// them. They agree in everything that the publisher has chosen, in their queue, and in generation
// and attempt; only when and why they died may differ. The letter must have its whole body. ok is
// false for a message without an id: equal content alone does not make it a copy.
func (l *Letter) Identity() (id Identity, ok bool) {
	if l.Properties.MessageID == "" {
		return id, false
	}
	p := l.Properties
	p.Headers = sorted(p.Headers).(amqp.Table)
	body := sha256.Sum256(l.Body)
	b := amqp.AppendTable(body[:], amqp.Table{{Value: l.Queue}, {Value: l.Exchange}, {Value: l.Key}, {Value: l.User},
		{Value: int64(l.Generation)}, {Value: int64(l.Attempts)}})
	return sha256.Sum256(p.AppendTo(b)), true
}

// sorted returns a value whose tables are in the order of their names, because clients write them in any order.
func sorted(v any) any {
	switch v := v.(type) {
	case amqp.Table:
		t := make(amqp.Table, len(v))
		for i, f := range v {
			t[i] = amqp.Field{Key: f.Key, Value: sorted(f.Value)}
		}
		slices.SortStableFunc(t, func(a, b amqp.Field) int { return strings.Compare(a.Key, b.Key) })
		return t
	case amqp.Array:
		list := make(amqp.Array, len(v))
		for i := range v {
			list[i] = sorted(v[i])
		}
		return list
	}
	return v
}
