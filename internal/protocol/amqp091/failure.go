package amqp091

import (
	"context"
	"log/slog"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/wire"
	"github.com/warrenmq/warren/internal/server"
)

// fail closes the channel or the connection, depending on the error's scope. Everything
// that was handled before the error still counts, so it is applied and confirmed first.
// It reports true when the connection is over.
func (c *conn) fail(channelID uint16, e *amqp.Error) (over bool) {
	c.eng.Flush()
	if e.Scope == amqp.ScopeChannel {
		if ch := c.channels.get(channelID); ch != nil && ch.eng != nil {
			level := slog.LevelInfo
			if isProbe(e) {
				level = slog.LevelDebug
			}
			c.Logger().Log(context.Background(), level, "channel closed", "peer", c.Peer(), "channel", channelID, "error", e)
			c.closeChannel(ch)
			c.eng.Send(channelID, &wire.ChannelClose{
				ReplyCode: e.Code, ReplyText: e.ReplyText(), ClassID: wire.MethodID(e.Method).Class(), MethodID: wire.MethodID(e.Method).Method()})
			return false
		}
	}
	if c.Closing() {
		return true
	}
	c.Logger().Info("connection closed", "peer", c.Peer(), "error", e)
	for _, ch := range c.busy { // the rest of their content will not be read
		ch.content.Abandon()
	}
	c.BeginClose(c.AnswerWait(e))
	c.eng.Send(0, closeMethod(e))
	return false
}

// isProbe reports whether e answers a passive declare of something that does not exist.
// Such a client asks a question and has made no mistake. No other declare gets this
// answer.
func isProbe(e *amqp.Error) bool {
	return e.Code == amqp.NotFound && (e.Method == uint32(wire.IDQueueDeclare) || e.Method == uint32(wire.IDExchangeDeclare))
}

// failDecode closes the connection for a method that cannot be decoded.
func (c *conn) failDecode(err error) (over bool) { return c.fail(0, decodeError(err)) }

// closeChannel ends the engine's side of a channel. Its number stays in use until the
// client has answered.
func (c *conn) closeChannel(ch *channelState) {
	ch.eng.Close()
	ch.eng = nil
	ch.content.Abandon()
}

func closeMethod(e *amqp.Error) *wire.ConnectionClose {
	return &wire.ConnectionClose{
		ReplyCode: e.Code, ReplyText: e.ReplyText(), ClassID: wire.MethodID(e.Method).Class(), MethodID: wire.MethodID(e.Method).Method()}
}

// handleChannelZero handles connection methods and heartbeats, and everything
// that still comes after we have sent connection.close.
func (c *conn) handleChannelZero(f wire.Frame) (over bool) {
	id := wire.PeekMethod(f.Payload)
	if c.Closing() {
		switch {
		case f.Type != wire.FrameMethod || f.Channel != 0:
			return false
		case id == wire.IDConnectionClose: // both closed at once
			c.eng.Send(0, &wire.ConnectionCloseOk{})
			return true
		}
		return id == wire.IDConnectionCloseOk
	}
	switch f.Type {
	case wire.FrameHeartbeat:
		if len(f.Payload) > 0 {
			return c.fail(0, unknownFrame(f))
		}
		return false
	case wire.FrameMethod:
		if len(f.Payload) < 4 {
			return c.fail(0, unknownFrame(f))
		}
	case wire.FrameHeader, wire.FrameBody:
		return c.fail(0, amqp.ConnectionError(amqp.UnexpectedFrame, "%s", wire.FrameText(f.Type, f.Payload)))
	default:
		return c.fail(0, unknownFrame(f))
	}
	m, err := wire.DecodeMethod(f.Payload)
	if err != nil {
		return c.failDecode(err)
	}
	switch m := m.(type) {
	case *wire.ConnectionClose:
		c.BeginClose(server.CloseWait) // closing the socket is up to the client
		c.IgnoreInput()
		c.eng.Send(0, &wire.ConnectionCloseOk{})
		return false
	case *wire.ConnectionUpdateSecret:
		if err := c.Renew(m.NewSecret); err != nil {
			return c.fail(0, err.On(uint32(m.ID())))
		}
		c.eng.Send(0, &wire.ConnectionUpdateSecretOk{})
		return false
	default:
		return c.fail(0, amqp.ConnectionError(amqp.ChannelErrorCode,
			"unexpected method in connection state running").On(uint32(m.ID())))
	}
}
