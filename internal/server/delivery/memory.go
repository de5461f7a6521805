package delivery

import "github.com/warrenmq/warren/internal/core/amqp"

// Channels and consumers count against the memory budget, too: each is small, but a
// client may make any number of them, with arguments as large as a frame.

const (
	// The estimated memory of a channel, and of a consumer without its arguments.
	channelTakesBytes  = 2 << 10
	consumerTakesBytes = 1 << 10
	// consumerArgsTimes is how many times a consumer's arguments count. A closed connection gives
	// back the budget of all its consumers at once, and others can use that budget before the
	// memory has been garbage collected.
	consumerArgsTimes = 3
)

// RefusesGroup returns why the connection may not open one more group, or nil.
func (c *Session) RefusesGroup() *amqp.Error {
	if err := c.ChannelLimit(); err != nil {
		return err
	}
	return c.refuses(channelTakesBytes)
}

// refuses returns why a channel or consumer of that size may not be opened, or nil.
// It counts nothing.
func (c *Session) refuses(bytes int64) *amqp.Error {
	b := &c.Alarm().Budget
	if now := b.Channels.Load() + bytes; b.RefusesChannels(now) {
		return amqp.ConnectionError(amqp.ResourceError, "channels and consumers hold %d bytes of the broker's memory, which is too much", now)
	}
	return nil
}

func (c *Subscription) memoryBytes() int64 {
	return consumerTakesBytes + int64(len(c.tag)) + consumerArgsTimes*c.args.MemoryBytes()
}

// Reading counts the bytes that the connection holds of what it has read: its buffer, and contents
// that are not complete. If that has grown, and all connections together hold too much and more
// than leastBytes, Reading returns an error, which closes the connection.
func (c *Session) Reading(bytes, leastBytes int64) *amqp.Error {
	grown := bytes - c.reading
	if grown == 0 {
		return nil
	}
	b := &c.Alarm().Budget
	c.reading = bytes
	now := b.Reading.Add(grown)
	if grown < 0 {
		return nil
	}
	if b.Refuses(now, leastBytes) {
		return amqp.ConnectionError(amqp.ResourceError,
			"frames and bodies that are not complete hold %d bytes of the broker's memory, which is too much", now)
	}
	c.Alarm().Check()
	return nil
}

// MemoryTight reports whether clients use so much memory that buffers should grow only if they have
// to.
func (c *Session) MemoryTight() bool { return c.Alarm().Budget.Tight() }
