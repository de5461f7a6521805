package broker

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strings"

	"github.com/warrenmq/warren/internal/protocol/stomp"
	"github.com/warrenmq/warren/internal/server/websocket"
)

// STOMP configures clients that speak STOMP, over TCP and over WebSocket. The zero value has RabbitMQ's defaults.
type STOMP struct {
	// DefaultUser and DefaultPassword log in a client that names no user. Empty means guest. The login is checked like
	// any other, so guest works only from this machine.
	DefaultUser, DefaultPassword string
	// DefaultVHost is for clients that send no header host. Empty means "/".
	DefaultVHost string
	// TopicExchange is the exchange behind /topic. Empty means amq.topic.
	TopicExchange string
	// ImplicitConnect lets clients without WebSocket leave out CONNECT. They are the default user, or that of their certificate.
	ImplicitConnect bool
	// CertificateLogin logs in a client of ServeSTOMPTLS that names no user by its certificate; see TLS.LoginFrom.
	CertificateLogin bool
	// NackDiscards makes a NACK without the header requeue drop or dead-letter its messages.
	NackDiscards bool
	// HideServer leaves the header server out of CONNECTED.
	HideServer bool
	// ProxyProtocol is Config.ProxyProtocol for ServeSTOMP and ServeSTOMPTLS.
	ProxyProtocol bool
	// MaxFrameBytes bounds a client's frames, with their headers; 0 means 4 MiB. MaxLoginFrameBytes bounds CONNECT;
	// 0 means 64 KiB.
	MaxFrameBytes, MaxLoginFrameBytes int64
}

// WebSTOMP configures ServeWebSTOMP and ServeWebSTOMPTLS.
type WebSTOMP struct {
	// Path is that of the WebSocket's URL. Empty means /ws.
	Path string
	// Origins, such as https://shop.example.com, are the only ones whose pages may connect. With none, or with "*", all
	// may. A page whose origin is neither listed nor on this machine has to log in with a name and a password in CONNECT,
	// and not as one of Config.LoopbackUsers.
	Origins []string
	// Binary makes all messages to clients binary. Otherwise only those are that cannot be text.
	Binary bool
	// HTTPAuth makes a login in the HTTP request (Basic) replace that in CONNECT. A request without one names no user.
	HTTPAuth bool
	// ProxyProtocol is Config.ProxyProtocol for these listeners.
	ProxyProtocol bool
	// MaxConnections bounds the WebSockets of all these listeners together, MaxMessageBytes a client's messages. 0 means
	// no limit besides Config.MaxConnections and STOMP.MaxFrameBytes.
	MaxConnections  int
	MaxMessageBytes int64
	// HSTS is the value of the header Strict-Transport-Security. Empty means none.
	HSTS string
	// TLS, unless it is the zero value, is used instead of Config.TLS. A certificate then logs in nobody.
	TLS TLS
}

// stompListeners is what the listeners for STOMP share.
type stompListeners struct {
	protocol        *stomp.Protocol
	endpoint        *websocket.Endpoint
	proxy, webProxy bool
	certificates    bool // STOMP.CertificateLogin
}

func (c *Config) stompListeners() (*stompListeners, error) {
	s, web := &c.STOMP, &c.WebSTOMP
	path := cmp.Or(web.Path, "/ws")
	switch {
	case min(s.MaxFrameBytes, s.MaxLoginFrameBytes) < 0 || max(s.MaxFrameBytes, s.MaxLoginFrameBytes) > 2*maxMessageMax:
		return nil, fmt.Errorf("broker: STOMP.MaxFrameBytes and MaxLoginFrameBytes have to be 0 (the default) to %d", 2*maxMessageMax)
	case len(s.TopicExchange) > 255:
		return nil, errors.New("broker: STOMP.TopicExchange is longer than 255 bytes")
	case s.CertificateLogin && cmp.Or(c.TLS.ClientCertificates, ClientNone) == ClientNone:
		return nil, errors.New("broker: STOMP.CertificateLogin needs TLS.ClientCertificates")
	case web.MaxConnections < 0 || web.MaxMessageBytes < 0:
		return nil, errors.New("broker: WebSTOMP.MaxConnections and MaxMessageBytes have to be 0 (no limit) or more")
	case path[0] != '/':
		return nil, fmt.Errorf("broker: WebSTOMP.Path is %.40q, it has to begin with /", path)
	}
	for _, origin := range web.Origins {
		if u, err := url.Parse(origin); origin != "*" && (err != nil || u.Host == "" || strings.Contains(origin, "*") || !strings.EqualFold(origin, u.Scheme+"://"+u.Host)) {
			return nil, fmt.Errorf("broker: %.60q in WebSTOMP.Origins is not an origin, such as https://shop.example.com (without a path and patterns)", origin)
		}
	}
	name := c.Product + "/" + c.RabbitMQVersion
	if s.HideServer {
		name = ""
	}
	return &stompListeners{
		protocol: stomp.New(stomp.Config{
			DefaultUser: cmp.Or(s.DefaultUser, "guest"), DefaultPassword: cmp.Or(s.DefaultPassword, "guest"), DefaultVHost: cmp.Or(s.DefaultVHost, "/"),
			TopicExchange: cmp.Or(s.TopicExchange, "amq.topic"), ImplicitConnect: s.ImplicitConnect, NackDiscards: s.NackDiscards, HTTPAuth: web.HTTPAuth,
			MaxFrameBytes: int(cmp.Or(s.MaxFrameBytes, 4<<20)), MaxLoginFrameBytes: int(cmp.Or(s.MaxLoginFrameBytes, 64<<10)), Server: name,
		}),
		endpoint: &websocket.Endpoint{Config: websocket.Config{
			Path: path, Subprotocols: stomp.Subprotocols(), FrameBytes: stomp.FrameBytes, Origins: slices.Clone(web.Origins), Binary: web.Binary,
			MaxMessageBytes: web.MaxMessageBytes, MaxConnections: web.MaxConnections, HSTS: web.HSTS,
		}},
		proxy: s.ProxyProtocol, webProxy: web.ProxyProtocol, certificates: s.CertificateLogin,
	}, nil
}

// ServeSTOMP is like Serve, for clients that speak STOMP 1.0, 1.1 or 1.2. Config.Mechanisms does not apply to them.
func (b *Broker) ServeSTOMP(l net.Listener) error { return b.serveSTOMP(l, nil, false) }

// ServeSTOMPTLS is like ServeSTOMP, with TLS. Without a certificate in Config.TLS it closes l and returns ErrNoTLS.
func (b *Broker) ServeSTOMPTLS(l net.Listener) error {
	return b.serveSTOMP(l, &b.certificates.amqp, false)
}

// ServeWebSTOMP is like ServeSTOMP, over WebSocket (ws://).
func (b *Broker) ServeWebSTOMP(l net.Listener) error { return b.serveSTOMP(l, nil, true) }

// ServeWebSTOMPTLS is like ServeWebSTOMP, with TLS (wss://). Without a certificate in Config.WebSTOMP.TLS or Config.TLS
// it closes l and returns ErrNoTLS.
func (b *Broker) ServeWebSTOMPTLS(l net.Listener) error {
	if b.certificates.webSTOMP.Keeper != nil {
		return b.serveSTOMP(l, &b.certificates.webSTOMP, true)
	}
	return b.serveSTOMP(l, &b.certificates.amqp, true)
}

// serveSTOMP serves without TLS if with is nil.
func (b *Broker) serveSTOMP(l net.Listener, with *secured, web bool) error {
	var config *tls.Config
	if with != nil {
		if with.Keeper == nil {
			l.Close()
			return ErrNoTLS
		}
		config = with.config()
	}
	t := b.transport(config)
	t.Proxy, t.Mechanisms = b.stomp.proxy, []string{"PLAIN"}
	if b.stomp.certificates && with == &b.certificates.amqp { // other authorities do not vouch for users
		t.Mechanisms = nil
	}
	if web {
		t.Proxy, t.Upgrade = b.stomp.webProxy, b.stomp.endpoint.Upgrade
	}
	return b.serveProtocol(l, t, b.stomp.protocol)
}
