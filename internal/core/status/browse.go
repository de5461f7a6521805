package status

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/queue"
)

// MessageID identifies a message as long as it is in its queue.
type MessageID = queue.Seq

// FormatMessageID formats an id as priority and position, such as 0-1234.
func FormatMessageID(id MessageID) string {
	level, pos := id.Split()
	return fmt.Sprintf("%d-%d", level, pos)
}

// ParseMessageID reads the output of FormatMessageID.
func ParseMessageID(s string) (id MessageID, ok bool) {
	level, pos, _ := strings.Cut(s, "-")
	l, lerr := strconv.ParseUint(level, 10, 8)
	p, perr := strconv.ParseUint(pos, 10, 56)
	return MessageID(l<<56 | p), lerr == nil && perr == nil
}

// Browsed is a message that was read without taking it from its queue. It is valid until the call that
// returned it ends.
type Browsed struct {
	ID            MessageID
	State         queue.State
	Exchange, Key string
	Properties    amqp.Properties
	BodyBytes     int64
	// Body is the beginning of the body, up to the requested length.
	Body        []byte
	Redelivered bool
	Returned    int       // how often it has come back from a consumer
	Priority    int       // its priority in a queue with priorities
	Expires     time.Time // zero: never
	// Unreadable says why the message cannot be read from the disk. Then only ID, State and BodyBytes
	// are set.
	Unreadable string
}

// HeldKey is a key that a dead letter of a queue holds.
type HeldKey = queue.HeldKey

// KeyHolder is implemented by handles of queues.
type KeyHolder interface {
	// HeldKeys lists the keys that dead letters of the queue hold (x-key-on-dead).
	HeldKeys() []HeldKey
	// ReleaseKeys releases the held keys with this name, or all. The change is durable when it returns. It returns how
	// many there were.
	ReleaseKeys(name string, all bool) (int, error)
}
