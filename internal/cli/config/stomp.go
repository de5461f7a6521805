package config

import (
	"errors"
	"math"

	"github.com/warrenmq/warren/broker"
)

// STOMP has the settings of STOMP, over TCP and over WebSocket. Without addresses it is off.
type STOMP struct {
	Listen, TLSListen, WebListen, WebTLSListen []string
	Clients                                    broker.STOMP
	Web                                        broker.WebSTOMP // without its TLS
	WebTLS                                     TLS
}

func defaultSTOMP() STOMP {
	return STOMP{
		Clients: broker.STOMP{DefaultUser: "guest", DefaultVHost: "/", TopicExchange: "amq.topic", MaxFrameBytes: 4 << 20, MaxLoginFrameBytes: 64 << 10},
		Web:     broker.WebSTOMP{Path: "/ws"},
		WebTLS:  defaultTLS(),
	}
}

func (s *STOMP) web() broker.WebSTOMP {
	web := s.Web
	web.TLS = s.WebTLS.broker()
	return web
}

// nameSetting is a text that must not be empty, because the broker would take that for its default.
func nameSetting(key, arg, usage string, field func(*Config) *string) Setting {
	s := textSetting(key, arg, usage, field)
	set := s.set
	s.set = func(c *Config, values []string) error {
		if values[0] == "" {
			return errors.New("the value is empty")
		}
		return set(c, values)
	}
	return s
}

func stompSettings() []Setting {
	password := nameSetting("stomp.default_pass", "TEXT", "password of that user, guest by default; not printed", func(c *Config) *string { return &c.STOMP.Clients.DefaultPassword })
	password.get = nil
	origins := listSetting("web_stomp.origins", "URL", "origin whose pages may connect, such as https://shop.example.com; without any, all may, but foreign ones only with a password and never as guest; repeat for more",
		func(c *Config) *[]string { return &c.STOMP.Web.Origins }, nil)
	origins.Flag = "web-stomp-origin"
	return append([]Setting{
		listenSetting("stomp.listen", "address for STOMP, such as :61613; repeat for more", func(c *Config) *[]string { return &c.STOMP.Listen }),
		listenSetting("stomp.tls_listen", "address for STOMP over TLS, such as :61614, with the settings of tls", func(c *Config) *[]string { return &c.STOMP.TLSListen }),
		nameSetting("stomp.default_user", "NAME", "user of STOMP clients that name none", func(c *Config) *string { return &c.STOMP.Clients.DefaultUser }),
		password,
		nameSetting("stomp.default_vhost", "NAME", "virtual host of STOMP clients that send no header host", func(c *Config) *string { return &c.STOMP.Clients.DefaultVHost }),
		nameSetting("stomp.topic_exchange", "NAME", "exchange behind the destinations /topic/KEY", func(c *Config) *string { return &c.STOMP.Clients.TopicExchange }),
		boolSetting("stomp.implicit_connect", "STOMP clients may leave out CONNECT", func(c *Config) *bool { return &c.STOMP.Clients.ImplicitConnect }),
		boolSetting("stomp.cert_login", "STOMP clients that name no user log in with their certificate", func(c *Config) *bool { return &c.STOMP.Clients.CertificateLogin }),
		boolSetting("stomp.nack_discards", "a NACK without the header requeue drops or dead-letters its messages", func(c *Config) *bool { return &c.STOMP.Clients.NackDiscards }),
		boolSetting("stomp.hide_server_info", "CONNECTED does not name the product and its version", func(c *Config) *bool { return &c.STOMP.Clients.HideServer }),
		boolSetting("stomp.proxy_protocol", "as proxy_protocol, for STOMP", func(c *Config) *bool { return &c.STOMP.Clients.ProxyProtocol }),
		amount("stomp.max_frame_size", "largest STOMP frame, with its headers", 1, 2*maxMessageCeiling, func(c *Config) *int64 { return &c.STOMP.Clients.MaxFrameBytes }),
		amount("stomp.max_login_frame_size", "the same before the login", 1, 2*maxMessageCeiling, func(c *Config) *int64 { return &c.STOMP.Clients.MaxLoginFrameBytes }),

		listenSetting("web_stomp.listen", "address for STOMP over WebSocket, such as :15674; repeat for more", func(c *Config) *[]string { return &c.STOMP.WebListen }),
		listenSetting("web_stomp.tls_listen", "the same with TLS, such as :15673", func(c *Config) *[]string { return &c.STOMP.WebTLSListen }),
		nameSetting("web_stomp.path", "PATH", "path of the WebSocket", func(c *Config) *string { return &c.STOMP.Web.Path }),
		origins,
		boolSetting("web_stomp.binary", "all messages to clients are binary, not only those that cannot be text", func(c *Config) *bool { return &c.STOMP.Web.Binary }),
		boolSetting("web_stomp.http_auth", "a login in the HTTP request replaces that in CONNECT", func(c *Config) *bool { return &c.STOMP.Web.HTTPAuth }),
		boolSetting("web_stomp.proxy_protocol", "as proxy_protocol, for WebSocket", func(c *Config) *bool { return &c.STOMP.Web.ProxyProtocol }),
		wholeSetting("web_stomp.max_connections", "maximum number of WebSockets; 0 for no limit of their own", 0, math.MaxInt32, func(c *Config) *int { return &c.STOMP.Web.MaxConnections }),
		amount("web_stomp.max_message_size", "largest message of a WebSocket's client; 0 for no limit besides stomp.max_frame_size", 0, maxBytes, func(c *Config) *int64 { return &c.STOMP.Web.MaxMessageBytes }),
		textSetting("web_stomp.hsts", "TEXT", "value of the header Strict-Transport-Security", func(c *Config) *string { return &c.STOMP.Web.HSTS }),
	}, ownTLSSettings("web_stomp_tls", "certificate (PEM) for web_stomp.tls_listen; with it, web_stomp_tls replaces the settings of tls there", func(c *Config) *TLS { return &c.STOMP.WebTLS })...)
}

func (s *STOMP) check(c *Config) error {
	switch {
	case len(s.TLSListen)+len(s.WebTLSListen) > 0 && !c.TLS.On():
		return errors.New("an address for STOMP over TLS needs a certificate: set tls.cert and tls.key to its files")
	case s.Clients.CertificateLogin && len(s.TLSListen)+len(s.WebTLSListen) == 0:
		s.Clients.CertificateLogin = false // no client could have one
	case s.Clients.CertificateLogin && c.TLS.Clients == string(broker.ClientNone):
		return errors.New("stomp.cert_login needs tls.client_certs, or clients are not asked for a certificate")
	}
	return s.WebTLS.checkOwn("web_stomp_tls", c)
}
