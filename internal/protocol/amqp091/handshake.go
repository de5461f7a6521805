package amqp091

import (
	"bytes"
	"runtime"
	"strings"
	"time"

	"github.com/warrenmq/warren/internal/auth"
	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/core/wire"
	"github.com/warrenmq/warren/internal/protocol/amqp091/channel"
	"github.com/warrenmq/warren/internal/server/delivery"
)

// preAuthFrameMax bounds frames before tune-ok (RabbitMQ: initial_frame_max).
const preAuthFrameMax = 8192

// handshake runs from the protocol header to connection.open-ok. A client that makes a
// mistake before it is logged in gets no explanation: the socket closes, and the reason
// goes to the log. RabbitMQ does the same.
func (c *conn) handshake() bool {
	if !c.protocolHeader() {
		return false
	}
	c.writeNow(0, &wire.ConnectionStart{
		VersionMajor: 0, VersionMinor: 9, ServerProperties: serverProperties(c.cfg.Identity, c.cfg.Engine.Catalog().ClusterName()),
		Mechanisms: strings.Join(c.Mechanisms(), " "), Locales: "en_US",
	})
	startOk, ok := expect[*wire.ConnectionStartOk](c)
	if !ok {
		return false
	}
	c.caps = capabilitiesOf(startOk.ClientProperties)
	who, ok := c.login(startOk)
	if !ok {
		return false
	}
	cfg := c.cfg
	c.writeNow(0, &wire.ConnectionTune{ChannelMax: cfg.ChannelMax, FrameMax: cfg.FrameMax, Heartbeat: cfg.HeartbeatSeconds})
	tuneOk, ok := expect[*wire.ConnectionTuneOk](c)
	if !ok || !c.tune(tuneOk) {
		return false
	}
	open, ok := expect[*wire.ConnectionOpen](c)
	if !ok {
		return false
	}
	session, err := c.Open(open.VirtualHost, who, delivery.Info{
		CancelNotify: c.caps.cancelNotify, Properties: startOk.ClientProperties, Mechanism: startOk.Mechanism,
		FrameMax: c.frameMax, ChannelMax: c.channelMax, HeartbeatSeconds: tuneOk.Heartbeat,
	})
	if err != nil {
		c.refuse(err.On(uint32(wire.IDConnectionOpen)))
		return false
	}
	c.eng = &channel.Conn{Session: session, FrameMax: c.frameMax, CloseChannel: c.askChannel}
	c.eng.Send(0, &wire.ConnectionOpenOk{})
	return true
}

// protocolHeader reads the 8 octets that a client begins with (specification 4.2.2). It
// accepts AMQP 0-9-1, and 0-9 as old clients write it. It answers anything else with the
// header of 0-9-1.
func (c *conn) protocolHeader() bool {
	for len(c.Buffered()) < len(wire.ProtocolHeader) {
		// Answer as soon as an octet does not fit the header: a client of another
		// protocol may wait for the server before it sends eight octets.
		if b := c.Buffered(); !bytes.HasPrefix([]byte("AMQP"), b[:min(len(b), 4)]) {
			break
		}
		if c.Fill() != nil {
			return false
		}
	}
	head := c.Buffered()[:min(len(c.Buffered()), 8)]
	if bytes.Equal(head, []byte(wire.ProtocolHeader)) || bytes.Equal(head, []byte("AMQP\x01\x01\x00\x09")) {
		c.Discard(8)
		return true
	}
	if head[0] == 0x16 { // TLS: the first byte of a handshake
		c.Logger().Info("connection refused: the client speaks TLS on a port without TLS", "peer", c.Peer())
	} else {
		c.Logger().Info("connection refused: not AMQP 0-9-1", "peer", c.Peer(), "header", string(head))
	}
	c.WriteNow([]byte(wire.ProtocolHeader))
	return false
}

func serverProperties(is status.Identity, cluster string) amqp.Table {
	caps := amqp.Table{}
	for _, name := range []string{
		"publisher_confirms", "exchange_exchange_bindings", "basic.nack", "consumer_cancel_notify",
		"connection.blocked", "consumer_priorities", "authentication_failure_close", "per_consumer_qos",
		"direct_reply_to", "warren.move",
	} {
		caps = append(caps, amqp.Field{Key: name, Value: true})
	}
	return amqp.Table{
		{Key: "capabilities", Value: caps},
		{Key: "cluster_name", Value: cluster},
		{Key: "copyright", Value: "Copyright the WarrenMQ authors"},
		{Key: "information", Value: "Licensed under the Apache License 2.0"},
		{Key: "platform", Value: runtime.Version()},
		{Key: "product", Value: is.Product},
		{Key: "version", Value: is.Version},
		{Key: "warren_version", Value: is.Warren},
	}
}

func capabilitiesOf(props amqp.Table) (caps capabilities) {
	v, _ := props.Get("capabilities")
	t, _ := v.(amqp.Table)
	has := func(name string) bool {
		v, _ := t.Get(name)
		b, _ := v.(bool)
		return b
	}
	caps.authFailureClose = has("authentication_failure_close")
	caps.cancelNotify = has("consumer_cancel_notify")
	caps.blocked = has("connection.blocked")
	return caps
}

func (c *conn) login(m *wire.ConnectionStartOk) (who auth.Identity, ok bool) {
	who, f := c.Authenticate(auth.AMQP, m.Mechanism, []byte(m.Response))
	if f == nil {
		return who, true
	}
	if f.Announced && c.caps.authFailureClose {
		if f.Delay == 0 || c.Linger(f.Delay) {
			c.refuse(f.Err)
		}
		return who, false
	}
	c.Linger(auth.SilentCloseDelay)
	return who, false
}

// tune applies the client's choice. The client's heartbeat is used as it is. A frame_max
// of 4096 or more is accepted, as in the specification and in RabbitMQ before 4.1. A
// frame_max of 0 means no limit and is refused, because this server always has a limit.
func (c *conn) tune(m *wire.ConnectionTuneOk) bool {
	cfg := c.cfg
	switch {
	case m.FrameMax < wire.FrameMinSize:
		c.Logger().Warn("connection refused: negotiated frame_max is lower than the minimum allowed value",
			"peer", c.Peer(), "frame_max", m.FrameMax, "minimum", wire.FrameMinSize)
		return false
	case m.FrameMax > cfg.FrameMax:
		c.Logger().Warn("connection refused: negotiated frame_max is higher than the maximum allowed value",
			"peer", c.Peer(), "frame_max", m.FrameMax, "maximum", cfg.FrameMax)
		return false
	case m.ChannelMax == 0 || m.ChannelMax > cfg.ChannelMax:
		c.Logger().Warn("connection refused: negotiated channel_max is higher than the maximum allowed value",
			"peer", c.Peer(), "channel_max", m.ChannelMax, "maximum", cfg.ChannelMax)
		return false
	}
	c.frameMax, c.channelMax = m.FrameMax, m.ChannelMax
	interval := time.Duration(m.Heartbeat) * time.Second
	c.KeepAlive(interval/2, 2*interval, wire.AppendHeartbeat(nil))
	return true
}

// refuse sends connection.close during the handshake and waits a moment for the
// client to read it.
func (c *conn) refuse(e *amqp.Error) {
	c.writeNow(0, closeMethod(e))
	c.AwaitAnswer()
	for {
		f, err := c.nextFrame()
		if err != nil || f.Type == wire.FrameMethod && wire.PeekMethod(f.Payload) == wire.IDConnectionCloseOk {
			return
		}
	}
}

func (c *conn) writeNow(channel uint16, m wire.Method) {
	c.WriteNow(wire.AppendMethodFrame(nil, channel, m))
}

// nextFrame reads one frame during the handshake.
func (c *conn) nextFrame() (wire.Frame, error) {
	for {
		f, n, err := wire.ParseFrame(c.Buffered(), c.frameMax)
		if err != nil || n > 0 {
			c.Discard(n)
			return f, err
		}
		if err := c.Fill(); err != nil {
			return wire.Frame{}, err
		}
	}
}

// expect reads the one method that may come next, and skips heartbeats. Any other frame
// ends the handshake.
func expect[M wire.Method](c *conn) (m M, ok bool) {
	for {
		f, err := c.nextFrame()
		if err != nil {
			c.Logger().Info("connection ended in the handshake", "peer", c.Peer(), "error", err)
			return m, false
		}
		if f.Type == wire.FrameHeartbeat {
			continue
		}
		if f.Type != wire.FrameMethod || f.Channel != 0 {
			c.refuseUnexpected(f)
			return m, false
		}
		got, err := wire.DecodeMethod(f.Payload)
		if err != nil {
			c.Logger().Info("connection ended in the handshake", "peer", c.Peer(), "error", err)
			return m, false
		}
		if m, ok = got.(M); ok {
			return m, true
		}
		c.refuseUnexpected(f)
		return m, false
	}
}

// refuseUnexpected ends a handshake after an unexpected frame. A client that is already
// logged in and tuned gets an error.
func (c *conn) refuseUnexpected(f wire.Frame) {
	c.Logger().Info("unexpected frame in the handshake", "peer", c.Peer(), "frame", wire.FrameText(f.Type, f.Payload))
	if c.channelMax == 0 {
		return
	}
	if f.Channel == 0 && f.Type == wire.FrameMethod {
		c.refuse(amqp.ConnectionError(amqp.ChannelErrorCode, "unexpected method in connection state opening").On(uint32(wire.PeekMethod(f.Payload))))
		return
	}
	c.refuse(amqp.ConnectionError(amqp.UnexpectedFrame, "%s", wire.FrameText(f.Type, f.Payload)))
}
