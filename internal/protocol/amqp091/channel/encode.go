package channel

import (
	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/message"
	"github.com/warrenmq/warren/internal/core/wire"
	"github.com/warrenmq/warren/internal/server/delivery"
	"github.com/warrenmq/warren/internal/server/output"
)

// consumer is the delivery.Encoder of basic.consume.
type consumer struct {
	to  message.Target
	tag string
}

func (c *consumer) AppendMessage(dst []byte, m delivery.Message) []byte {
	return m.Record.AppendDeliver(dst, c.to, c.tag, m.Tag, m.Redelivered)
}

func (c *consumer) Body() output.Framer { return bodyFrames(c.to) }

func (c *consumer) AppendCancel(dst []byte, _ *amqp.Error) []byte {
	return wire.AppendMethodFrame(dst, c.to.Channel, &wire.BasicCancel{ConsumerTag: c.tag, NoWait: true})
}

// These encode basic.get-ok and basic.return. Each is only a pointer, so that using it allocates nothing.
type (
	polled     struct{ *Channel }
	unroutable struct{ *Channel }
	duplicate  struct{ *Channel }
)

func (e polled) AppendMessage(dst []byte, m delivery.Message) []byte {
	return m.Record.AppendGetOk(dst, e.target, m.Tag, m.Redelivered, uint32(m.Ready))
}

func (e unroutable) AppendMessage(dst []byte, m delivery.Message) []byte {
	return m.Record.AppendReturn(dst, e.target, amqp.NoRoute, "NO_ROUTE")
}

func (e duplicate) AppendMessage(dst []byte, m delivery.Message) []byte {
	return m.Record.AppendReturn(dst, e.target, amqp.NoRoute, "DUPLICATE")
}

// Body frames the streamed bodies of the channel.
func (ch *Channel) Body() output.Framer { return bodyFrames(ch.target) }

type bodyFrames message.Target

func (to bodyFrames) AppendPart(dst, part []byte, _ bool) []byte {
	return wire.AppendBodyFrames(dst, to.Channel, part, evenFrames(len(part), to.FrameMax))
}

// evenFrames returns the frame size that splits a number of bytes into frames of about equal size,
// as few as frameMax allows.
func evenFrames(bytes int, frameMax uint32) uint32 {
	most := int(frameMax) - wire.FrameOverhead
	if frameMax == 0 || bytes <= most {
		return frameMax
	}
	frames := (bytes + most - 1) / most
	return uint32((bytes+frames-1)/frames + wire.FrameOverhead)
}
