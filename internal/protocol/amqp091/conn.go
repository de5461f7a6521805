package amqp091

import (
	"encoding/binary"
	"io"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/core/wire"
	"github.com/warrenmq/warren/internal/engine"
	"github.com/warrenmq/warren/internal/protocol/amqp091/channel"
	"github.com/warrenmq/warren/internal/server"
)

// Protocol implements server.Protocol. All fields are required.
type Protocol struct {
	Engine *engine.Engine
	// Identity is shown to clients in the server properties.
	Identity status.Identity

	FrameMax         uint32 // bytes, at least wire.FrameMinSize
	ChannelMax       uint16 // open channels per connection
	HeartbeatSeconds uint16 // proposed to clients, 0 for none
}

// ID implements server.Protocol.
func (*Protocol) ID() status.Protocol { return status.AMQP091 }

// Handshake implements server.Protocol.
func (p *Protocol) Handshake(sc *server.Conn) server.Handler {
	c := &conn{Conn: sc, cfg: p, frameMax: preAuthFrameMax, channels: channelSet{byID: make(map[uint16]*channelState)}}
	if !c.handshake() {
		return nil
	}
	return c
}

// conn is the server.Handler of one client.
type conn struct {
	*server.Conn
	cfg        *Protocol
	frameMax   uint32
	channelMax uint16
	caps       capabilities

	eng      *channel.Conn // nil until connection.open
	channels channelSet
	busy     []*channelState // channels whose content has to be detached at the end of the read
}

// capabilities are the ones that the client has declared.
type capabilities struct {
	authFailureClose bool
	cancelNotify     bool
	blocked          bool
}

// Handle implements server.Handler.
func (c *conn) Handle(buf []byte) (used, need int, err error) {
	alarm := c.eng.PublishersBlocked()
	for used < len(buf) && !c.IgnoresInput() {
		rest := buf[used:]
		f, n, err := wire.ParseFrame(rest, c.frameMax)
		switch {
		case err != nil && c.Closing():
			return used, 0, err
		case err != nil:
			c.fail(0, amqp.ConnectionError(amqp.FrameErrorCode, "%s", err.(*wire.FrameError).Text()))
			c.EndOutput()
		case n == 0 && len(rest) < wire.FrameHeaderSize:
			return used, 0, nil
		case n == 0 && alarm && rest[0] == wire.FrameBody && !c.Closing():
			// Do not read the rest of a body either, because it would have to be kept in memory.
			return used, 0, server.ErrBlocked
		case n == 0:
			return used, wire.FrameOverhead + int(binary.BigEndian.Uint32(rest[3:])), nil
		case alarm && c.publishes(f):
			return used, 0, server.ErrBlocked
		case c.handleFrame(f, rest[:n]):
			return used + n, 0, io.EOF
		}
		used += n
	}
	return used, 0, nil
}

// Detach implements server.Handler. It copies out content that is still being assembled.
func (c *conn) Detach() (heldBytes int64) {
	keep := c.busy[:0]
	for _, ch := range c.busy {
		if ch.content.Busy() {
			ch.content.Detach()
			heldBytes += int64(ch.content.HeldBytes())
			keep = append(keep, ch)
		} else {
			ch.listed = false
			ch.content.Trim()
		}
	}
	clear(c.busy[len(keep):])
	c.busy = keep
	return heldBytes
}

// Blocked implements server.Handler.
func (c *conn) Blocked(reason string) {
	switch {
	case !c.caps.blocked:
	case reason != "":
		c.eng.Send(0, &wire.ConnectionBlocked{Reason: reason})
	default:
		c.eng.Send(0, &wire.ConnectionUnblocked{})
	}
}

// Shutdown implements server.Handler.
func (c *conn) Shutdown(why *amqp.Error) { c.fail(0, why) }

// askChannel makes the connection's own reader close a channel with an error. Safe for concurrent use.
func (c *conn) askChannel(eng *channel.Channel, e *amqp.Error) {
	c.Post(func() {
		if ch := c.channels.get(eng.Number()); !c.Closing() && ch != nil && ch.eng == eng { // closing has closed the channels
			c.fail(ch.id, e)
		}
	})
}
