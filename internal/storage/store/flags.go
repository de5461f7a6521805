package store

import "github.com/warrenmq/warren/internal/core/queue"

// Flags of queue entries that the queue machine stores but does not use.
const (
	// FlagBCC: the stored record has a BCC header, which receivers must not see.
	FlagBCC = queue.HostFlag << iota
	// FlagDead: the record's x-death header was written by this broker.
	FlagDead
	// FlagOneKey: a death replaced the routing key, so the CC header no longer adds routes.
	FlagOneKey
)

// Flags of a publish record.
const (
	logBCC = 1 << iota
	logDead
	logRedelivered
	logOneKey
	// logBack: in a queue where the message's place is taken, it replaces the dead letter that held its key there.
	// Without it, the record is a copy of the message in that place.
	logBack
)

// PutBack notes in a publish record that the message takes the place of a dead letter that held its key.
func PutBack(payload []byte) { payload[0] |= logBack }

// IsBack reports whether PutBack was called for the record.
func (p *Published) IsBack() bool { return p.Flags&logBack != 0 }

var flagPairs = [...]struct {
	entry queue.Flags
	log   uint8
}{{FlagBCC, logBCC}, {FlagDead, logDead}, {queue.Redelivered, logRedelivered}, {FlagOneKey, logOneKey}}

// RecordFlags returns the flags of an entry as a publish record stores them.
func RecordFlags(f queue.Flags) (b uint8) {
	for _, p := range flagPairs {
		if f&p.entry != 0 {
			b |= p.log
		}
	}
	return b
}

// EntryFlags is the inverse of RecordFlags. Every message in the log is persistent.
func EntryFlags(b uint8) queue.Flags {
	f := queue.Persistent
	for _, p := range flagPairs {
		if b&p.log != 0 {
			f |= p.entry
		}
	}
	return f
}
