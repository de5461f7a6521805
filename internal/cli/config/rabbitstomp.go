package config

import (
	"cmp"
	"math"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"
)

// rabbitSTOMP collects the keys below stomp and web_stomp that have to be combined.
type rabbitSTOMP struct {
	tcp, tls           []string
	noTCP, noTLS       bool
	web, secureWeb     rabbitAddress
	noWeb, noSecureWeb bool
	webTLS             rabbitTLS
	origins            []string
	loginTime          time.Duration // 0: not given
	loginPlace         string
}

func rabbitSTOMPKeys() []rabbitSetting {
	const itself = "warren does this by itself"
	size := func(key string) setRabbit {
		return func(r *rabbitConf, _, value string) error { return r.put(key, rabbitSize(value)) }
	}
	return slices.Concat(rabbitWebSTOMPKeys(), []rabbitSetting{
		{key: "stomp.listeners.tcp", set: func(r *rabbitConf, _, v string) error { return r.noListeners(v, &r.stomp.noTCP) }},
		{key: "stomp.listeners.ssl", set: func(r *rabbitConf, _, v string) error { return r.noListeners(v, &r.stomp.noTLS) }},
		{key: "stomp.listeners.tcp.*", set: func(r *rabbitConf, _, v string) error { return addListener(&r.stomp.tcp, v) }},
		{key: "stomp.listeners.ssl.*", set: func(r *rabbitConf, _, v string) error { return addListener(&r.stomp.tls, v) }},
		{key: "stomp.default_user", set: to("stomp.default_user"), ours: true},
		{key: "stomp.default_pass", set: to("stomp.default_pass"), ours: true},
		{key: "stomp.default_vhost", set: to("stomp.default_vhost"), ours: true},
		{key: "stomp.default_topic_exchange", set: to("stomp.topic_exchange")},
		{key: "stomp.implicit_connect", set: toTruth("stomp.implicit_connect"), ours: true},
		{key: "stomp.ssl_cert_login", set: toTruth("stomp.cert_login")},
		{key: "stomp.hide_server_info", set: toTruth("stomp.hide_server_info"), ours: true},
		{key: "stomp.proxy_protocol", set: toTruth("stomp.proxy_protocol"), ours: true},
		{key: "stomp.max_frame_size", set: size("stomp.max_frame_size"), ours: true},
		{key: "stomp.max_frame_size_unauthenticated", set: size("stomp.max_login_frame_size")},
		{key: "stomp.default_nack_requeue", set: func(r *rabbitConf, _, v string) error {
			requeue := false
			if err := setTruth(&requeue, v); err != nil {
				return err
			}
			return r.put("stomp.nack_discards", strconv.FormatBool(!requeue))
		}},
		{key: "stomp.login_timeout", set: func(r *rabbitConf, _, v string) error {
			millis, err := parseInt(v, 0, math.MaxInt32)
			r.stomp.loginTime, r.stomp.loginPlace = time.Duration(max(millis, 100))*time.Millisecond, r.place
			return err
		}},
		{key: "stomp.num_acceptors.*", why: itself}, {key: "web_stomp.num_acceptors.*", why: itself},
		{key: "stomp.tcp_listen_options", why: itself}, {key: "stomp.tcp_listen_options.*", why: itself},
		{key: "web_stomp.tcp.backlog", why: itself}, {key: "web_stomp.ssl.backlog", why: itself}, {key: "web_stomp.use_file_handle_cache", why: itself},
	})
}

func rabbitWebSTOMPKeys() []rabbitSetting {
	port := func(r *rabbitConf, _, v string) error { r.stomp.web.port = v; return nil }
	listener := func(a *rabbitAddress, none *bool, value string) error {
		if *none = value == "none"; *none {
			return nil
		}
		var address []string
		if err := addListener(&address, value); err != nil {
			return err
		}
		a.ip, a.port, _ = net.SplitHostPort(address[0])
		return nil
	}
	return append(rabbitTLSOptions("web_stomp.ssl", func(r *rabbitConf) *rabbitTLS { return &r.stomp.webTLS }), []rabbitSetting{
		{key: "web_stomp.port", set: port}, {key: "web_stomp.tcp.port", set: port},
		{key: "web_stomp.tcp.ip", set: func(r *rabbitConf, _, v string) error { r.stomp.web.ip = v; return nil }},
		{key: "web_stomp.tcp.listener", set: func(r *rabbitConf, _, v string) error { return listener(&r.stomp.web, &r.stomp.noWeb, v) }},
		{key: "web_stomp.ssl.port", set: func(r *rabbitConf, _, v string) error { r.stomp.secureWeb.port = v; return nil }},
		{key: "web_stomp.ssl.ip", set: func(r *rabbitConf, _, v string) error { r.stomp.secureWeb.ip = v; return nil }},
		{key: "web_stomp.ssl.listener", set: func(r *rabbitConf, _, v string) error {
			return listener(&r.stomp.secureWeb, &r.stomp.noSecureWeb, v)
		}},
		{key: "web_stomp.ws_path", set: to("web_stomp.path")},
		{key: "web_stomp.use_http_auth", set: toTruth("web_stomp.http_auth")},
		{key: "web_stomp.proxy_protocol", set: toTruth("web_stomp.proxy_protocol"), ours: true},
		{key: "web_stomp.hsts.policy", set: to("web_stomp.hsts")},
		{key: "web_stomp.ws_opts.max_frame_size", set: to("web_stomp.max_message_size")},
		{key: "web_stomp.allow_origins", set: none},
		{key: "web_stomp.allow_origins.*", set: func(r *rabbitConf, _, v string) error {
			r.stomp.origins = append(r.stomp.origins, v)
			return r.put("web_stomp.origins", r.stomp.origins...)
		}},
		{key: "web_stomp.ws_frame", set: func(r *rabbitConf, _, v string) error {
			return cmp.Or(oneOf(v, "text", "binary"), r.put("web_stomp.binary", strconv.FormatBool(v == "binary")))
		}},
		{key: "web_stomp.max_connections", ours: true, set: func(r *rabbitConf, _, v string) error {
			if strings.Trim(v, "0") == "" {
				return refusal("0 would mean no limit here: turn the listener off with web_stomp.tcp.listener = none")
			}
			return r.put("web_stomp.max_connections", strings.Replace(v, "infinity", "0", 1))
		}},
		{key: "web_stomp.ws_opts.compress", set: only("false", noEffect("warren does not compress WebSockets"))},
		{key: "web_stomp.ws_opts.idle_timeout", why: "STOMP's heartbeats end a connection that is silent"},
		{key: "web_stomp.cowboy_opts.*", why: "a connection has one HTTP request, of at most 64 KiB and within handshake_timeout"},
	}...)
}

// putSTOMP sets up the listeners without TLS. A plugin has already opened its default port.
func (r *rabbitConf) putSTOMP() (err error) {
	s := &r.stomp
	if s.noTCP {
		s.tcp = []string{off}
	}
	if len(s.tcp) > 0 {
		err = r.put("stomp.listen", s.tcp...)
	}
	switch {
	case s.noWeb:
		err = cmp.Or(err, r.put("web_stomp.listen", off))
	case s.web.given():
		err = cmp.Or(err, r.put("web_stomp.listen", s.web.or("15674")))
	}
	if s.noTLS {
		s.tls = nil
	}
	if len(s.tls) > 0 {
		err = cmp.Or(err, r.put("stomp.tls_listen", s.tls...))
	}
	if s.servesSecureWeb() {
		err = cmp.Or(err, r.put("web_stomp.tls_listen", s.secureWeb.or("15673")))
	}
	// One setting bounds the logins of all protocols, so it gets the lowest bound.
	if s.loginTime > 0 && s.loginTime < r.c.Limits.HandshakeTimeout {
		err = cmp.Or(err, r.c.apply(r.ours["limits.handshake_timeout"], []string{s.loginTime.String()}, s.loginPlace))
	}
	return err
}

func (s *rabbitSTOMP) servesSecureWeb() bool {
	return !s.noSecureWeb && (s.secureWeb.given() || s.webTLS.given)
}

// pluginListeners returns the settings that a plugin of RabbitMQ turns on, with their default addresses. As there, the
// plugin for WebSocket brings the other one along.
func pluginListeners(plugin string) map[string]string {
	switch plugin {
	case "rabbitmq_stomp":
		return map[string]string{"stomp.listen": ":61613"}
	case "rabbitmq_web_stomp", "rabbitmq_web_stomp_examples":
		return map[string]string{"stomp.listen": ":61613", "web_stomp.listen": ":15674"}
	}
	return nil
}
