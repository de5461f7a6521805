package queue

import "math"

// ID is a queue's number in its broker. It is never reused.
type ID uint64

// Time is a point in time in nanoseconds since the Unix epoch. The host passes it in once
// per batch.
type Time int64

// Never is the deadline of messages that do not expire.
const Never Time = math.MaxInt64

// Seq names one message of a queue. The top 8 bits are the priority level, the other bits
// the position within that level. Positions grow by one with each message of the level.
type Seq uint64

// maxLevels is how many levels a Seq can name.
const maxLevels = 256

func makeSeq(level int, pos uint64) Seq { return Seq(uint64(level)<<56 | pos) }

// SeqOf returns the Seq of the i-th message in a page of a level.
func SeqOf(level int, page uint64, i int) Seq { return makeSeq(level, page*pageLen+uint64(i)) }

func (s Seq) level() int  { return int(s >> 56) }
func (s Seq) pos() uint64 { return uint64(s) & (1<<56 - 1) }

// Split returns the priority level and the position in it.
func (s Seq) Split() (level int, pos uint64) { return s.level(), s.pos() }

// Entry is what the queue stores for each message: 16 bytes without pointers.
type Entry struct {
	Ref       uint64 // tells the host where the body is; the machine does not interpret it
	BodyBytes uint32
	Flags     Flags
}

// unkept reports whether a message prevents its page from becoming cold.
func (f Flags) unkept() bool { return f&(Persistent|Pinned) != Persistent }

// CameBack reports whether the message is a dead letter that has come back to its held key.
func (f Flags) CameBack() bool { return f&backFlag != 0 }

// Flags are bits that describe a message.
type Flags uint32

const (
	// Persistent messages on a durable queue survive a restart and are logged.
	Persistent Flags = 1 << iota
	// Redelivered messages were handed out before.
	Redelivered
	// Pinned messages stay in the index in memory, because the host must see the entry when
	// the message goes.
	Pinned
	// unsettled messages were out when the broker ended. Used only while a queue is
	// rebuilt.
	unsettled
	// postponedFlag marks a dead letter that waits for another attempt, or a delayed message.
	postponedFlag
	// asideFlag marks a message that counts as out although no consumer has it; see SetAside.
	asideFlag Flags = 1 << 31
	// backFlag marks a dead letter that has come back to its held key; see heldKeys.back.
	backFlag Flags = 1 << 30
	// HostFlag is the first of the bits that the machine stores for the host.
	HostFlag Flags = 1 << 8
)

// Message is the input of Enqueue.
type Message struct {
	Entry
	Priority uint8
	// TTLMillis is the message's own time to live, or -1 for none.
	TTLMillis int64
	// Back is the message's key if it comes back after its death, else nil; see heldkeys.go.
	Back *uint64
	// Value is the message's Value in a queue that deduplicates, nil if it has none.
	Value *Value
}

// Overflow says what a full queue does when another message arrives.
type Overflow uint8

const (
	// DropHead drops (or dead-letters) the oldest message.
	DropHead Overflow = iota
	// RejectPublish refuses the new message.
	RejectPublish
	// RejectPublishDLX refuses the new message and dead-letters it.
	RejectPublishDLX
)

// String returns the mode's name in x-overflow.
func (o Overflow) String() string {
	switch o {
	case RejectPublish:
		return "reject-publish"
	case RejectPublishDLX:
		return "reject-publish-dlx"
	}
	return "drop-head"
}

// Config is the configuration with which a queue was declared, as far as the machine needs
// it.
type Config struct {
	Settings // the part that Reconfigure can change

	Durable     bool
	AutoDelete  bool
	MaxPriority int // -1 for none, otherwise 0 to 255: levels 0 to MaxPriority
	// CountCrashes: messages that are out when the broker ends count as failed deliveries.
	// Quorum queues work like this, so Reconfigure treats such a queue as a quorum queue.
	CountCrashes bool
	// SingleActive: only one of several consumers gets messages. When it goes, the next one
	// is chosen: of those with the highest priority, the one that subscribed first.
	SingleActive bool
	// PriorityTakesOver: with SingleActive, a consumer with a higher priority than the
	// active one replaces it, as soon as the active one has settled its messages.
	PriorityTakesOver bool
}

// NoLimits returns the configuration of a plain transient queue.
func NoLimits() Config {
	return Config{MaxPriority: -1, Settings: Settings{MessageTTLMs: -1, ExpiresMs: -1, MaxLength: -1, MaxLengthBytes: -1, DeliveryLimit: -1}}
}
