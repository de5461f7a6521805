package amqp091

import (
	"bytes"
	"errors"
	"net"
	"os"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/warrenmq/warren/internal/auth"
	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/core/wire"
	"github.com/warrenmq/warren/internal/engine"
	"github.com/warrenmq/warren/internal/protocol/amqp091/channel"
)

// preAuthFrameMax bounds frames before tune-ok (RabbitMQ: initial_frame_max).
const preAuthFrameMax = 8192

// handshake runs from the protocol header to connection.open-ok. A client that makes a
// mistake before it is logged in gets no explanation: the socket closes, and the reason
// goes to the log. RabbitMQ does the same.
func (c *conn) handshake() bool {
	c.nc.SetDeadline(time.Now().Add(c.srv.cfg.HandshakeTimeout))
	if !c.protocolHeader() {
		return false
	}
	c.writeNow(0, &wire.ConnectionStart{
		VersionMajor: 0, VersionMinor: 9, ServerProperties: serverProperties(c.srv.cfg.Identity, c.srv.cfg.Engine.Catalog().ClusterName()),
		Mechanisms: strings.Join(c.mechanisms(), " "), Locales: "en_US",
	})
	startOk, ok := expect[*wire.ConnectionStartOk](c)
	if !ok {
		return false
	}
	c.caps, c.properties, c.mechanism = capabilitiesOf(startOk.ClientProperties), startOk.ClientProperties, startOk.Mechanism
	if c.who, ok = c.login(startOk); !ok {
		return false
	}
	cfg := &c.srv.cfg
	c.writeNow(0, &wire.ConnectionTune{ChannelMax: cfg.ChannelMax, FrameMax: cfg.FrameMax, Heartbeat: cfg.HeartbeatSeconds})
	tuneOk, ok := expect[*wire.ConnectionTuneOk](c)
	if !ok || !c.tune(tuneOk) {
		return false
	}
	open, ok := expect[*wire.ConnectionOpen](c)
	if !ok {
		return false
	}
	return c.open(open.VirtualHost)
}

// protocolHeader reads the 8 octets that a client begins with (specification 4.2.2). It
// accepts AMQP 0-9-1, and 0-9 as old clients write it. It answers anything else with the
// header of 0-9-1.
func (c *conn) protocolHeader() bool {
	for c.w < len(wire.ProtocolHeader) {
		// Answer as soon as an octet does not fit the header: a client of another
		// protocol may wait for the server before it sends eight octets.
		if c.w > 0 && !bytes.HasPrefix([]byte("AMQP"), c.buf[:min(c.w, 4)]) {
			break
		}
		n, err := c.nc.Read(c.buf[c.w:])
		c.w += n
		if err != nil && n == 0 {
			return false
		}
	}
	head := c.buf[:min(c.w, 8)]
	if bytes.Equal(head, []byte(wire.ProtocolHeader)) || bytes.Equal(head, []byte("AMQP\x01\x01\x00\x09")) {
		c.r = 8
		return true
	}
	if head[0] == 0x16 { // TLS: the first byte of a handshake
		c.srv.logger.Info("connection refused: the client speaks TLS on a port without TLS", "peer", c.peer)
	} else {
		c.srv.logger.Info("connection refused: not AMQP 0-9-1", "peer", c.peer, "header", string(head))
	}
	c.nc.Write([]byte(wire.ProtocolHeader))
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

// mechanisms returns those that this client may log in with.
func (c *conn) mechanisms() []string {
	all := auth.Mechanisms
	if c.external().Offered {
		all = auth.MechanismsWithTLS
	}
	return slices.DeleteFunc(strings.Fields(all), func(m string) bool {
		return len(c.transport.Mechanisms) > 0 && !slices.Contains(c.transport.Mechanisms, m)
	})
}

func (c *conn) authenticate(m *wire.ConnectionStartOk) (auth.Identity, *auth.Failure) {
	if !slices.Contains(c.mechanisms(), m.Mechanism) {
		return auth.Identity{}, auth.NoSuchMechanism(m.Mechanism)
	}
	return c.srv.cfg.Users.Authenticate(m.Mechanism, []byte(m.Response), c.client())
}

func (c *conn) login(m *wire.ConnectionStartOk) (who auth.Identity, ok bool) {
	who, f := c.authenticate(m)
	if f == nil {
		return who, true
	}
	if !f.Unread {
		c.srv.logger.Warn("login refused", "peer", c.peer, "error", f)
	} else if n, ok := c.srv.said.now("login refused"); ok { // a client that guesses passwords would fill the disk
		c.srv.logger.Warn("login refused", "peer", c.peer, "error", f, "times", n)
	}
	if f.Announced && c.caps.authFailureClose {
		if f.Delay == 0 || c.linger(f.Delay) {
			c.refuse(f.Err)
		}
		return who, false
	}
	c.linger(auth.SilentCloseDelay)
	return who, false
}

// client describes the client for the check of its login.
func (c *conn) client() auth.From {
	return auth.From{Protocol: auth.AMQP, Peer: c.address(), Loopback: c.loopback(), Now: time.Now(), External: c.external()}
}

// linger delays an answer, to slow down guessing, and ignores what the client sends
// meanwhile. It reports false if the client has gone, which ends the wait.
func (c *conn) linger(d time.Duration) bool {
	c.nc.SetReadDeadline(time.Now().Add(d))
	for {
		if _, err := c.nc.Read(c.buf); err != nil {
			return errors.Is(err, os.ErrDeadlineExceeded)
		}
	}
}

// tune applies the client's choice. The client's heartbeat is used as it is. A frame_max
// of 4096 or more is accepted, as in the specification and in RabbitMQ before 4.1. A
// frame_max of 0 means no limit and is refused, because this server always has a limit.
func (c *conn) tune(m *wire.ConnectionTuneOk) bool {
	cfg := &c.srv.cfg
	switch {
	case m.FrameMax < wire.FrameMinSize:
		c.srv.logger.Warn("connection refused: negotiated frame_max is lower than the minimum allowed value",
			"peer", c.peer, "frame_max", m.FrameMax, "minimum", wire.FrameMinSize)
		return false
	case m.FrameMax > cfg.FrameMax:
		c.srv.logger.Warn("connection refused: negotiated frame_max is higher than the maximum allowed value",
			"peer", c.peer, "frame_max", m.FrameMax, "maximum", cfg.FrameMax)
		return false
	case m.ChannelMax == 0 || m.ChannelMax > cfg.ChannelMax:
		c.srv.logger.Warn("connection refused: negotiated channel_max is higher than the maximum allowed value",
			"peer", c.peer, "channel_max", m.ChannelMax, "maximum", cfg.ChannelMax)
		return false
	}
	c.frameMax, c.channelMax = m.FrameMax, m.ChannelMax
	c.heartbeat.seconds = m.Heartbeat
	return true
}

func (c *conn) open(vhost string) bool {
	if !c.srv.cfg.Engine.HasVHost(vhost) {
		c.refuse(engine.ErrNoVHost(vhost).On(uint32(wire.IDConnectionOpen)))
		return false
	}
	err := c.srv.cfg.Engine.ConnectionLimit(vhost, c.who.Name)
	if err == nil {
		err = c.srv.cfg.Users.CheckVhost(c.who.User, vhost)
	}
	if err != nil {
		c.refuse(err.On(uint32(wire.IDConnectionOpen)))
		return false
	}
	if c.srv.cfg.Engine.Err() != nil {
		// Nothing could be confirmed any more, and new messages would only fill the
		// memory.
		c.refuse(amqp.ConnectionError(amqp.InternalError, "the broker's disk has failed").On(uint32(wire.IDConnectionOpen)))
		return false
	}
	if !c.srv.welcome(c) {
		return false
	}
	eng, err := channel.Open(c.srv.cfg.Engine, vhost, channel.Info{
		User: c.who.Name, Grants: c.who.Grants, FrameMax: c.frameMax, CancelNotify: c.caps.cancelNotify, BlockedNotify: c.caps.blocked,
		Peer: endpoint(c.peerAddr), Local: endpoint(c.localAddr), Properties: c.properties,
		Mechanism: c.mechanism, ChannelMax: c.channelMax, HeartbeatSeconds: c.heartbeat.seconds, TLS: c.tlsStatus(),
		CloseChannel: c.askChannel,
	})
	if err != nil {
		c.refuse(err.On(uint32(wire.IDConnectionOpen)))
		return false
	}
	c.eng = eng
	c.nc.SetDeadline(time.Time{})
	c.ready.Store(true)
	// To delete a virtual host or a user, the broker first removes it and then closes the
	// connections that are ready: see CloseConnections. So if it still exists at this
	// point, a later deletion will also close this connection.
	if !eng.FromElsewhere() {
		err = c.srv.cfg.Users.CheckVhost(c.who.User, vhost)
	}
	if eng.VHostDeleted() {
		err = engine.ErrNoVHost(vhost)
	}
	if c.srv.Draining() {
		err = amqp.ConnectionError(amqp.ConnectionForced, draining).On(uint32(wire.IDConnectionOpen))
	}
	if err != nil {
		eng.Close()
		c.refuse(err.On(uint32(wire.IDConnectionOpen)))
		return false
	}
	c.expire()
	eng.Out.Send(0, &wire.ConnectionOpenOk{})
	return true
}

// endpoint converts an address for package connection.
func endpoint(a net.Addr) channel.Endpoint {
	if tcp, ok := a.(*net.TCPAddr); ok {
		return channel.Endpoint{Host: tcp.IP.String(), Port: tcp.Port}
	}
	return channel.Endpoint{Host: a.String()}
}

// refuse sends connection.close during the handshake and waits a moment for the
// client to read it.
func (c *conn) refuse(e *amqp.Error) {
	c.writeNow(0, closeMethod(e))
	c.nc.SetReadDeadline(time.Now().Add(closeWait))
	for {
		f, err := c.nextFrame()
		if err != nil || f.Type == wire.FrameMethod && wire.PeekMethod(f.Payload) == wire.IDConnectionCloseOk {
			return
		}
	}
}

func (c *conn) writeNow(channel uint16, m wire.Method) {
	c.nc.Write(wire.AppendMethodFrame(nil, channel, m)) // a failure shows at the next read
}

// nextFrame reads one frame during the handshake.
func (c *conn) nextFrame() (wire.Frame, error) {
	for {
		f, n, err := wire.ParseFrame(c.buf[c.r:c.w], c.frameMax)
		if err != nil || n > 0 {
			c.r += n
			return f, err
		}
		c.settle()
		n, err = c.nc.Read(c.buf[c.w:])
		c.w += n
		if err != nil && n == 0 {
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
			c.srv.logger.Info("connection ended in the handshake", "peer", c.peer, "error", err)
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
			c.srv.logger.Info("connection ended in the handshake", "peer", c.peer, "error", err)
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
	c.srv.logger.Info("unexpected frame in the handshake", "peer", c.peer, "frame", wire.FrameText(f.Type, f.Payload))
	if c.channelMax == 0 {
		return
	}
	if f.Channel == 0 && f.Type == wire.FrameMethod {
		c.refuse(amqp.ConnectionError(amqp.ChannelErrorCode, "unexpected method in connection state opening").On(uint32(wire.PeekMethod(f.Payload))))
		return
	}
	c.refuse(amqp.ConnectionError(amqp.UnexpectedFrame, "%s", wire.FrameText(f.Type, f.Payload)))
}
