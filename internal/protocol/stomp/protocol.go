package stomp

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/warrenmq/warren/internal/auth"
	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/engine"
	"github.com/warrenmq/warren/internal/server"
	"github.com/warrenmq/warren/internal/server/delivery"
	"github.com/warrenmq/warren/internal/server/websocket"
)

const (
	versions = "1.0,1.1,1.2"
	// minHeartbeat is the shortest interval that a client gets, as in RabbitMQ.
	minHeartbeat = time.Second
	// missedHeartbeats is after how many silent intervals a client counts as gone.
	missedHeartbeats = 3
)

// Subprotocols returns the names of STOMP for WebSocket, the preferred one first.
func Subprotocols() []string { return []string{"v12.stomp", "v11.stomp", "v10.stomp"} }

// Config configures a Protocol.
type Config struct {
	// DefaultUser and DefaultPassword log in a client that names no user.
	DefaultUser, DefaultPassword string
	DefaultVHost                 string
	TopicExchange                string // behind /topic
	ImplicitConnect              bool   // a client may leave out CONNECT, but not over WebSocket
	NackDiscards                 bool   // NACK without the header requeue does not requeue
	HTTPAuth                     bool   // the login of the request for a WebSocket replaces that of CONNECT
	// MaxFrameBytes bounds frames, MaxLoginFrameBytes those before the login.
	MaxFrameBytes, MaxLoginFrameBytes int
	Server                            string // name/version, "" to hide it
}

// Protocol implements server.Protocol.
type Protocol struct {
	cfg  Config
	pool sync.Pool // of *sendBuffers, so that an idle connection has none
}

// New returns the protocol for any number of listeners.
func New(c Config) *Protocol {
	return &Protocol{cfg: c, pool: sync.Pool{New: func() any { return new(sendBuffers) }}}
}

// ID implements server.Protocol.
func (*Protocol) ID() status.Protocol { return status.STOMP }

// Handshake implements server.Protocol. It reads CONNECT and logs the client in.
func (p *Protocol) Handshake(sc *server.Conn) server.Handler {
	f, err := p.readConnect(sc)
	var c *conn
	if f != nil {
		c, err = p.connect(sc, f)
	}
	if err != nil {
		sc.WriteNow(err.appendFrame(nil))
		sc.CloseWrite()
	}
	if c == nil {
		return nil
	}
	return c
}

// readConnect returns an empty frame for a client that may leave out CONNECT and has done so, and nothing if the client
// has gone. Anything else ends the connection: a web page can send an HTTP request with frames in its body.
func (p *Protocol) readConnect(sc *server.Conn) (*frame, *failure) {
	for in := (parser{maxBytes: p.cfg.MaxLoginFrameBytes}); ; {
		sc.Discard(gap(sc.Buffered()))
		buf := sc.Buffered()
		if bytes.IndexByte(buf, '\n') >= 0 || len(buf) > len("UNSUBSCRIBE\r") || len(buf) > 0 && (buf[0] < 'A' || buf[0] > 'Z') || bytes.HasPrefix(buf, []byte("AMQP")) {
			switch command, _ := cutLine(buf); {
			case string(command) == "CONNECT", string(command) == "STOMP":
			case p.cfg.ImplicitConnect && sc.Upgraded() == nil && handlerOf(command) != nil:
				return &frame{}, nil
			default:
				sc.Logger().Info("connection refused: it does not begin with STOMP's CONNECT", "peer", sc.Peer(), "start", string(command[:min(len(command), 12)]))
				return nil, fatal("Illegal command", "You must log in using CONNECT first")
			}
		}
		f, length, err := in.next(buf)
		if err != nil {
			return nil, fatal("Invalid frame", "%s\n", err)
		}
		if f != nil {
			sc.Discard(length)
			return f, nil
		}
		if sc.Fill() != nil {
			return nil, nil
		}
	}
}

func (p *Protocol) connect(sc *server.Conn, f *frame) (*conn, *failure) {
	version := negotiate(f)
	if version == "" {
		return nil, fatal("Version mismatch", "Supported versions are %s\n", versions)
	}
	send, expect, err := heartbeats(f)
	if err != nil {
		return nil, err
	}
	vhost := p.cfg.DefaultVHost
	if host, ok := f.get("host"); ok {
		vhost = string(host)
	}
	who, mechanism, err := p.login(sc, f) // f is no longer valid after a refusal
	if err != nil {
		return nil, err
	}
	session, refused := sc.Open(vhost, who, delivery.Info{
		ProtocolVersion: version, Mechanism: mechanism, Properties: amqp.Table{{Key: "product", Value: "STOMP client"}},
		FrameMax: uint32(p.cfg.MaxFrameBytes), ChannelMax: 1, HeartbeatSeconds: uint16(min(max(send, expect)/time.Second, math.MaxUint16)),
		CancelNotify: true,
	})
	if refused != nil {
		return nil, fatal("Bad CONNECT", "Virtual host '%s' access denied: %s", vhost, refused.Text)
	}
	c := &conn{
		Protocol: p, socket: sc, session: session, id: engine.ServerName("session-"), version: version,
		in: parser{maxBytes: p.cfg.MaxFrameBytes, strict: version != "1.0"},
	}
	refused = session.RefusesGroup()
	c.group = session.NewGroup(channel, c)
	c.replies.group, c.replies.end = c.group, func(last []byte) { sc.Post(func() { c.close(last) }) }
	_ = c.group.SelectConfirm() // fails only in a transaction
	sc.KeepAlive(send, missedHeartbeats*expect, []byte{'\n'})
	switch {
	case refused != nil:
		c.end(fromEngine(refused).appendFrame(nil))
	case f.command != nil:
		connected := appendHeader([]byte("CONNECTED\n"), "session", c.id)
		if p.cfg.Server != "" {
			connected = appendHeader(connected, "server", p.cfg.Server)
		}
		session.Out.Send(fmt.Appendf(connected, "heart-beat:%d,%d\nversion:%s\n\n%s", send.Milliseconds(), expect.Milliseconds(), version, frameEnd))
	}
	return c, nil
}

// negotiate returns the newest version that both speak, or "".
func negotiate(f *frame) (version string) {
	offered, ok := f.get("accept-version")
	if !ok {
		return "1.0"
	}
	for v := range strings.SplitSeq(string(offered), ",") {
		if v = strings.TrimSpace(v); slices.Contains(strings.Split(versions, ","), v) {
			version = max(version, v)
		}
	}
	return version
}

// heartbeats returns the intervals at which the server sends them and expects them, 0 for never.
func heartbeats(f *frame) (send, expect time.Duration, err *failure) {
	text, ok := f.get("heart-beat")
	if !ok {
		return 0, 0, nil
	}
	interval := func(millis string) (time.Duration, error) {
		n, err := strconv.ParseUint(strings.TrimSpace(millis), 10, 32)
		if n == 0 {
			return 0, err
		}
		return max(time.Duration(n)*time.Millisecond, minHeartbeat), err
	}
	sends, wants, _ := strings.Cut(string(text), ",")
	expect, first := interval(sends)
	send, second := interval(wants)
	if errors.Join(first, second) != nil {
		return 0, 0, invalidHeader("heart-beat", text, "two numbers of milliseconds, such as 10000,10000")
	}
	return send, expect, nil
}

// login finds out who the client is. A web page of a foreign origin has to name a user and a password itself. It gets
// nothing that the browser or the broker would add for it: a certificate, HTTP's login, the default user.
func (p *Protocol) login(sc *server.Conn, f *frame) (who auth.Identity, mechanism string, err *failure) {
	login, named := f.get("login")
	passcode, hasPasscode := f.get("passcode")
	name, password, mechanism, hint := string(login), string(passcode), "PLAIN", ""
	web, _ := sc.Upgraded().(*websocket.Conn)
	foreign := web != nil && web.Foreign()
	if web != nil && p.cfg.HTTPAuth && !foreign {
		name, password, named = web.BasicAuth() // as in RabbitMQ, that of CONNECT does not count even if there is none
		hasPasscode = named
	}
	switch {
	case foreign:
		hint = ". This page's origin is not in web_stomp.origins, so it needs the login and passcode of a user who may connect from other machines"
		if !named {
			return who, "", fatal("Bad CONNECT", "Access refused%s", hint)
		}
	case !named && slices.Contains(sc.Mechanisms(), "EXTERNAL"):
		mechanism = "EXTERNAL"
	case !named || !hasPasscode && name == p.cfg.DefaultUser:
		if name = p.cfg.DefaultUser; !hasPasscode {
			password = p.cfg.DefaultPassword
		}
	}
	who, refusal := sc.Authenticate(auth.STOMP, mechanism, []byte("\x00"+name+"\x00"+password))
	if refusal == nil {
		return who, mechanism, nil
	}
	if refusal.Delay > 0 {
		sc.Linger(refusal.Delay)
	}
	if mechanism == "EXTERNAL" {
		return who, "", fatal("Bad CONNECT", "Access refused: there is no login, and no certificate that names a user")
	}
	return who, "", fatal("Bad CONNECT", "Access refused for user '%s'%s", name, hint)
}
