package store

import (
	"fmt"
	"strconv"

	"github.com/warrenmq/warren/internal/core/queue"
	"github.com/warrenmq/warren/internal/storage/seglog"
)

// Facts is a decoded settled, delivered, returned or died record.
type Facts struct {
	Type   uint8
	Queue  queue.ID
	Ranges []FactRange
}

// FactRange is a range of messages, both ends included. In a returned record it is one message and how
// often it has come back. In a died record it is one message and the reason, or a note.
type FactRange struct {
	From, To     queue.Seq
	ReturnCounts queue.ReturnCounts
	Died         queue.Reason
	Note         uint64
}

// Death returns an item of a died record as the fact that it was made of.
func (r FactRange) Death() queue.Fact {
	return queue.Fact{Kind: queue.Died, Seq: r.From, To: r.To, Reason: r.Died, Note: r.Note}
}

// Name says what happened to the messages.
func (f *Facts) Name() string { return TypeName(f.Type) }

// TypeName returns the name of a record type, as the documentation uses it.
func TypeName(typ uint8) string {
	names := map[uint8]string{recPublish: "publish", recSettled: "settled", recDelivered: "delivered", recReturned: "returned", recDied: "died", recPublishLarge: "publish-large",
		recQueue: "queue", recQueueGone: "queue-gone", recExchange: "exchange", recExchangeGone: "exchange-gone",
		recBinding: "binding", recBindingGone: "binding-gone", recCounters: "counters", recEntry: "entry", recEntryGone: "entry-gone",
		recSeen: "seen"}
	if n := names[typ]; n != "" {
		return n
	}
	return strconv.Itoa(int(typ))
}

// Decode decodes a record into a *Published, a *Facts or a *Definition. The result aliases the record.
func Decode(e seglog.Entry) (any, error) {
	if e.Version != 0 {
		return nil, fmt.Errorf("%w: type %d, version %d", ErrFormat, e.Type, e.Version)
	}
	switch e.Type {
	case recPublish, recPublishLarge:
		p, err := parsePublish(e.Type, e.Payload)
		return &p, err
	case recSettled, recDelivered, recReturned, recDied:
		f := &Facts{Type: e.Type}
		err := parseFacts(e.Payload, func(q queue.ID, a, b uint64) error {
			r := FactRange{From: queue.Seq(a), To: queue.Seq(b)}
			switch e.Type {
			case recReturned:
				r.To, r.ReturnCounts = r.From, triesOf(b)
			case recDied:
				r.To, r.Died, r.Note = r.From, queue.Reason(b), b>>8
			}
			f.Queue, f.Ranges = q, append(f.Ranges, r)
			return nil
		})
		return f, err
	}
	d, err := parseDefinition(e.Type, e.Payload)
	return &d, err
}
