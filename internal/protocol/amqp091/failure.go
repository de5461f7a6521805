package amqp091

import (
	"context"
	"log/slog"
	"time"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/wire"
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
			c.srv.logger.Log(context.Background(), level, "channel closed", "peer", c.peer, "channel", channelID, "error", e)
			c.closeChannel(ch)
			c.eng.Out.Send(channelID, &wire.ChannelClose{
				ReplyCode: e.Code, ReplyText: e.ReplyText(), ClassID: wire.MethodID(e.Method).Class(), MethodID: wire.MethodID(e.Method).Method()})
			return false
		}
	}
	if c.closing {
		return true
	}
	c.srv.logger.Info("connection closed", "peer", c.peer, "error", e)
	c.closing = true
	for _, ch := range c.busy { // the rest of their content will not be read
		ch.content.Abandon()
	}
	_ = c.eng.Reading(0, 0) // giving memory back cannot fail
	// Close the channels before telling the client, as in an orderly close: their
	// unacknowledged messages are then already back in the queues.
	c.aboutToWait() // this may delete exclusive queues with many messages
	c.eng.CloseChannels()
	c.eng.Out.Send(0, closeMethod(e))
	c.nc.SetReadDeadline(time.Now().Add(c.answerWait(e)))
	return false
}

// answerWait returns how long the client has to answer a connection.close with this error.
func (c *conn) answerWait(e *amqp.Error) time.Duration {
	// A client inside the process that answers late would get an error for that, instead of the reason.
	if _, inProcess := c.socket.(interface{ HungUp() bool }); e.Code == amqp.ConnectionForced && !inProcess {
		return forcedWait
	}
	return closeWait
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
	if c.closing {
		switch {
		case f.Type != wire.FrameMethod || f.Channel != 0:
			return false
		case id == wire.IDConnectionClose: // both closed at once
			c.eng.Out.Send(0, &wire.ConnectionCloseOk{})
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
		c.eng.Flush()
		c.aboutToWait() // this may delete exclusive queues with many messages
		c.eng.CloseChannels()
		c.closing, c.deaf = true, true // nothing more is handled
		c.eng.Out.Send(0, &wire.ConnectionCloseOk{})
		c.nc.SetReadDeadline(time.Now().Add(closeWait)) // closing the socket is up to the client
		return false
	case *wire.ConnectionUpdateSecret:
		if err := c.updateSecret(m.NewSecret); err != nil {
			return c.fail(0, err.On(uint32(m.ID())))
		}
		c.eng.Out.Send(0, &wire.ConnectionUpdateSecretOk{})
		return false
	default:
		return c.fail(0, amqp.ConnectionError(amqp.ChannelErrorCode,
			"unexpected method in connection state running").On(uint32(m.ID())))
	}
}
