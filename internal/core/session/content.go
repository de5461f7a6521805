package session

import (
	"encoding/binary"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/wire"
)

// mergeBelow is the payload size below which a body frame is merged with its neighbour,
// unless it is the only one. Without this, a publisher that splits its bodies into tiny
// frames would make the broker store eight bytes of framing for each of them, and every
// consumer read them.
const mergeBelow = 4096

// Content assembles a publish from its frames: basic.publish, content header, bodies. The
// result is the received frames, one after the other. Messages are stored and delivered in
// the same form.
//
// While the frames are adjacent in the read buffer, Content only points to them. It copies
// them when a frame is not adjacent, or when Detach is called because the buffer is about
// to be reused.
type Content struct {
	phase    phase
	owned    bool
	discard  bool   // the body is over the limit: count its bytes but keep nothing
	diverted bool   // the caller takes the body
	raw      []byte // the frames so far
	own      []byte // memory for raw when owned is set; kept for the next message
	left     uint64 // body bytes still to come
	size     uint64
	lastBody int // offset in raw of the last body frame's header, 0 for none; only set when owned is
	maxFrame uint32
}

type phase uint8

const (
	idle phase = iota
	wantHeader
	wantBody
)

// maxKeptBytes limits the memory that a channel keeps between messages.
const maxKeptBytes = 64 << 10

// Busy reports whether a publish is being assembled. Then the next frame on the channel
// must be its header or body.
func (c *Content) Busy() bool { return c.phase != idle }

// Begin begins a publish with a complete basic.publish frame. maxFrame is the negotiated
// frame_max, which merged body frames must not exceed.
func (c *Content) Begin(frame []byte, maxFrame uint32) {
	c.phase, c.owned, c.discard, c.diverted, c.raw, c.lastBody = wantHeader, false, false, false, frame, 0
	c.maxFrame = maxFrame
}

// bodyCeiling is the largest body size that any configuration allows (512 MiB, as in
// RabbitMQ). A larger body is refused as soon as its header announces it.
const bodyCeiling = 512 << 20

// Header adds the content header frame. A body that is announced as larger than maxBody is
// read and dropped, and TooLarge returns the error once the content is complete, as in
// RabbitMQ. done means that the content is complete.
func (c *Content) Header(frame []byte, h *wire.HeaderView, maxBody uint64) (done bool, err *amqp.Error) {
	if h.Weight != 0 {
		return false, c.WrongFrame()
	}
	if h.Class != 60 {
		return false, amqp.ConnectionError(amqp.UnexpectedFrame,
			"expected content header for class 60, got one for class %d instead", h.Class).On(uint32(wire.IDBasicPublish))
	}
	if h.BodySize > bodyCeiling {
		return false, amqp.ConnectionError(amqp.FrameErrorCode,
			"content body size %d exceeds maximum allowed size %d", h.BodySize, bodyCeiling).On(uint32(wire.IDBasicPublish))
	}
	c.size, c.left = h.BodySize, h.BodySize
	c.discard = h.BodySize > maxBody
	c.add(frame)
	if c.left == 0 {
		c.phase = idle
		return true, nil
	}
	c.phase = wantBody
	return false, nil
}

// WrongFrame returns the error for a frame that does not fit the state of the content.
func (c *Content) WrongFrame() *amqp.Error {
	if c.phase == wantHeader {
		return amqp.ConnectionError(amqp.UnexpectedFrame,
			"expected content header for class 60, got non content header frame instead").On(uint32(wire.IDBasicPublish))
	}
	return amqp.ConnectionError(amqp.UnexpectedFrame,
		"expected content body, got non content body frame instead").On(uint32(wire.IDBasicPublish))
}

// WantsHeader reports whether the next frame must be the content header.
func (c *Content) WantsHeader() bool { return c.phase == wantHeader }

// Body adds a body frame. done means that the message is complete.
func (c *Content) Body(frame []byte) (done bool, err *amqp.Error) {
	payload := len(frame) - wire.FrameOverhead
	if uint64(payload) > c.left {
		return false, amqp.ConnectionError(amqp.FrameErrorCode, "content body frame exceeds remaining content size").On(uint32(wire.IDBasicPublish))
	}
	if payload == 0 {
		return false, nil
	}
	c.left -= uint64(payload)
	if c.discard || c.diverted {
		return c.finish(), nil
	}
	if payload < mergeBelow && (c.left > 0 || c.lastBody > 0) && !c.owned {
		c.Detach()
	}
	if c.owned && c.lastBody > 0 && c.merge(frame) {
		return c.finish(), nil
	}
	if c.owned {
		c.lastBody = len(c.raw)
	}
	c.add(frame)
	return c.finish(), nil
}

// Divert says that the caller takes the body itself, from every frame that Body accepts. It
// is called after Header. Raw then returns only the publish and its header.
func (c *Content) Divert() { c.diverted = c.phase == wantBody && !c.discard }

// Diverted reports whether the caller takes the body.
func (c *Content) Diverted() bool { return c.diverted }

// Kept reports whether more of the body will come and be kept.
func (c *Content) Kept() bool { return c.phase == wantBody && !c.discard }

// TooLarge returns the error for a complete content whose body was over the limit, and nil
// for all others.
func (c *Content) TooLarge(maxBody uint64) *amqp.Error {
	if !c.discard {
		return nil
	}
	return amqp.ChannelError(amqp.PreconditionFailed,
		"message size %d is larger than configured max size %d", c.size, maxBody)
}

func (c *Content) finish() bool {
	if c.left == 0 {
		c.phase = idle
		return true
	}
	return false
}

// merge appends frame's payload to the last body frame if either of them is small and the
// result fits in one frame.
func (c *Content) merge(frame []byte) bool {
	payload := frame[wire.FrameHeaderSize : len(frame)-1]
	head := c.raw[c.lastBody:]
	have := int(binary.BigEndian.Uint32(head[3:]))
	if have >= mergeBelow && len(payload) >= mergeBelow ||
		c.maxFrame > 0 && have+len(payload)+wire.FrameOverhead > int(c.maxFrame) {
		return false
	}
	binary.BigEndian.PutUint32(head[3:], uint32(have+len(payload)))
	c.raw = append(c.raw[:len(c.raw)-1], payload...)
	c.raw = append(c.raw, wire.FrameEnd)
	c.own = c.raw
	return true
}

// add appends a complete frame. It does not copy while the frames are adjacent.
func (c *Content) add(frame []byte) {
	if !c.owned {
		n := len(c.raw)
		if n+len(frame) <= cap(c.raw) && &c.raw[:n+1][n] == &frame[0] {
			c.raw = c.raw[:n+len(frame)]
			return
		}
		c.Detach()
	}
	c.reserve(len(frame))
	c.raw = append(c.raw, frame...)
	c.own = c.raw
}

// reserve makes room for n more bytes in the channel's own memory. It doubles the memory,
// but does not exceed what the rest of the body will need.
func (c *Content) reserve(n int) {
	need := len(c.raw) + n
	if need <= cap(c.raw) {
		return
	}
	rest := c.left + c.left/framingShare
	grown := make([]byte, len(c.raw), need+int(min(uint64(len(c.raw)), rest)))
	copy(grown, c.raw)
	c.raw = grown
}

// framingShare: the framing of body frames is estimated at one byte in this many.
const framingShare = 256

// Detach copies the frames out of the read buffer, because the buffer is about to be
// reused.
func (c *Content) Detach() {
	if c.phase == idle || c.owned {
		return
	}
	c.own = append(c.own[:0], c.raw...)
	c.raw = c.own
	c.owned = true
}

// Raw returns the frames of the complete message. They are valid until the next Begin, or
// until the read buffer is reused.
func (c *Content) Raw() []byte { return c.raw }

// Owned reports whether Raw is in the channel's own memory, which the next Begin
// overwrites, and not in the read buffer.
func (c *Content) Owned() bool { return c.owned }

// Abandon drops an incomplete publish because the channel closes.
func (c *Content) Abandon() {
	*c = Content{own: c.own[:0]}
	if cap(c.own) > maxKeptBytes {
		c.own = nil
	}
}

// Trim releases memory after a large message.
func (c *Content) Trim() {
	if c.phase == idle && cap(c.own) > maxKeptBytes {
		c.own, c.raw = nil, nil
	}
}

// HeldBytes returns the memory that an incomplete content uses.
func (c *Content) HeldBytes() int {
	if c.phase == idle || !c.owned {
		return 0
	}
	return cap(c.own)
}
