package config

import (
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/warrenmq/warren/broker"
)

func TestSTOMPListeners(t *testing.T) {
	const both, files = "[rabbitmq_management,rabbitmq_web_stomp].", "ssl_options.certfile = c\nssl_options.keyfile = k\n"
	for _, c := range []struct {
		files folder
		want  string // the addresses for TCP, TLS, WebSocket and both; or an error
	}{
		{folder{}, "[] [] [] []"},
		{folder{"rabbitmq.conf": "stomp.default_user = a\nstomp.ssl_cert_login = true\nweb_stomp.ws_frame = binary"}, "[] [] [] []"},
		{folder{"enabled_plugins": "[rabbitmq_stomp]."}, "[:61613] [] [] []"},
		{folder{"enabled_plugins": both}, "[:61613] [] [:15674] []"},
		{folder{"enabled_plugins": both, "$WARREN_STOMP_LISTEN": "off"}, "[] [] [:15674] []"},
		{folder{"enabled_plugins": both, "rabbitmq.conf": "stomp.listeners.tcp = none\nweb_stomp.tcp.listener = none"}, "[] [] [] []"},
		{folder{"enabled_plugins": both, "rabbitmq.conf": "stomp.listeners.tcp.1 = ::1:1\nweb_stomp.tcp.ip = 127.0.0.1"}, "[[::1]:1] [] [127.0.0.1:15674] []"},
		{folder{"enabled_plugins": both, "advanced.config": `[{rabbitmq_stomp, [{tcp_listeners, []}]}, {rabbitmq_web_stomp, [{tcp_config, []}, {ssl_config, []}]}].`}, "[] [] [] []"},
		{folder{"advanced.config": `[{rabbitmq_stomp, [{tcp_listeners, [{"127.0.0.1", 1}]}]}, {rabbitmq_web_stomp, [{tcp_config, [{ip, "127.0.0.1"}, {port, 2}]}]}].`}, "[127.0.0.1:1] [] [127.0.0.1:2] []"},
		{folder{"rabbitmq.conf": files + "stomp.listeners.ssl.1 = 1\nweb_stomp.ssl.port = 2"}, "[] [:1] [] [:2]"},
		{folder{"rabbitmq.conf": "stomp.listeners.ssl.1 = 1"}, "need ssl_options.certfile"},
		{folder{"rabbitmq.conf": files + "stomp.listeners.ssl.1 = 1\nstomp.ssl_cert_login = true"}, "needs tls.client_certs"},
		{folder{"rabbitmq.conf": files + "web_stomp.ssl.port = 1\nweb_stomp.ssl.crl_check = true"}, "revocation lists"},
		{folder{"rabbitmq.conf": "web_stomp.max_connections = 0"}, "no limit here"},
		{folder{"rabbitmq.conf": "stomp.default_pass = ''"}, "empty"},
		{folder{"advanced.config": `[{rabbitmq_stomp, [{tcp_listen_options, [{ip, {127,0,0,1}}]}]}].`}, "takes no address"},
		{folder{"$WARREN_WEB_STOMP_TLS_LISTEN": ":1"}, "needs a certificate"},
	} {
		loaded, err := c.files.load(t, Sources{RabbitDir: "."})
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprint(loaded.STOMP.Listen, loaded.STOMP.TLSListen, loaded.STOMP.WebListen, loaded.STOMP.WebTLSListen)
			if noted := strings.Join(notedKeys(loaded), " "); strings.Contains(noted, "stomp") {
				t.Errorf("%v: without effect: %s", c.files, noted)
			}
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("%v: got %s, want %s", c.files, got, c.want)
		}
	}
}

func TestSTOMPKeys(t *testing.T) {
	c := folder{"advanced.config": `[{rabbitmq_stomp, [{default_user, [{login, <<"anna">>}, {passcode, <<"secret">>}]}]}].`, "rabbitmq.conf": `
stomp.default_vhost = shop
stomp.default_topic_exchange = x
stomp.default_nack_requeue = false
stomp.implicit_connect = true
stomp.ssl_cert_login = true
stomp.hide_server_info = true
stomp.proxy_protocol = true
stomp.max_frame_size = 2000
stomp.max_frame_size_unauthenticated = 1000
stomp.login_timeout = 500
stomp.listeners.ssl.1 = 1
ssl_options.certfile = c
ssl_options.keyfile = k
ssl_options.cacertfile = ca
ssl_options.verify = verify_peer
web_stomp.ws_path = /s
web_stomp.allow_origins.1 = https://a.example
web_stomp.allow_origins.2 = https://b.example
web_stomp.ws_frame = binary
web_stomp.use_http_auth = true
web_stomp.proxy_protocol = true
web_stomp.max_connections = 5
web_stomp.ws_opts.max_frame_size = 3000
web_stomp.hsts.policy = max-age=1
web_stomp.ssl.certfile = wc
web_stomp.ssl.keyfile = wk
web_stomp.ssl.versions.1 = tlsv1.3
`}.inImage(t)
	b := c.Broker(nil, "")
	want := broker.STOMP{DefaultUser: "anna", DefaultPassword: "secret", DefaultVHost: "shop", TopicExchange: "x", ImplicitConnect: true,
		CertificateLogin: true, NackDiscards: true, HideServer: true, ProxyProtocol: true, MaxFrameBytes: 2000, MaxLoginFrameBytes: 1000}
	if b.STOMP != want || b.HandshakeTimeout != 500*time.Millisecond || b.TLS.ClientCertificates != broker.ClientRequired {
		t.Errorf("got %+v, %s, %+v", b.STOMP, b.HandshakeTimeout, b.TLS)
	}
	web := broker.WebSTOMP{Path: "/s", Origins: []string{"https://a.example", "https://b.example"}, Binary: true, HTTPAuth: true, ProxyProtocol: true,
		MaxConnections: 5, MaxMessageBytes: 3000, HSTS: "max-age=1", TLS: b.WebSTOMP.TLS}
	if !reflect.DeepEqual(b.WebSTOMP, web) || web.TLS.CertificateFile != "wc" || c.STOMP.WebTLS.MinVersion != "1.3" {
		t.Errorf("got %+v", b.WebSTOMP)
	}
	if strings.Contains(b.EffectiveConfig, `"secret"`) {
		t.Error("the password is printed")
	}
}
