package config

import (
	"cmp"
	"math"
	"net"
	"slices"
	"strconv"
	"strings"
)

// rabbitHTTPListeners returns the keys of the listeners of the management API and of Prometheus.
func rabbitHTTPListeners() []rabbitSetting {
	const fixed = "warren's listeners for HTTP have fixed timeouts and buffers"
	all := slices.Concat(
		rabbitTLSOptions("management.ssl", func(r *rabbitConf) *rabbitTLS { return &r.https }),
		rabbitTLSOptions("management.listener.ssl_opts", func(r *rabbitConf) *rabbitTLS { return &r.legacyTLS }),
		rabbitTLSOptions("prometheus.ssl", func(r *rabbitConf) *rabbitTLS { return &r.metricsTLS }))
	for _, l := range []struct {
		prefix string
		of     func(*rabbitConf) *rabbitAddress
	}{
		{"management.tcp", func(r *rabbitConf) *rabbitAddress { return &r.http }},
		{"management.ssl", func(r *rabbitConf) *rabbitAddress { return &r.httpsAddress }},
		{"management.listener", func(r *rabbitConf) *rabbitAddress { return &r.legacy }},
		{"prometheus.tcp", func(r *rabbitConf) *rabbitAddress { return &r.prometheus }},
		{"prometheus.ssl", func(r *rabbitConf) *rabbitAddress { return &r.metricsAddress }},
	} {
		all = append(all,
			rabbitSetting{key: l.prefix + ".port", set: func(r *rabbitConf, _, v string) error { l.of(r).port = v; return nil }},
			rabbitSetting{key: l.prefix + ".ip", set: func(r *rabbitConf, _, v string) error { l.of(r).ip = v; return nil }},
			rabbitSetting{key: l.prefix + ".max_connections", set: (*rabbitConf).boundHTTP})
		for name := range strings.FieldsSeq("backlog compress idle_timeout inactivity_timeout request_timeout shutdown_timeout max_keepalive") {
			all = append(all, rabbitSetting{key: l.prefix + "." + name, why: fixed})
		}
	}
	return append(all,
		rabbitSetting{key: "management.listener.server.*", why: fixed},
		rabbitSetting{key: "management.listener.ssl", set: func(r *rabbitConf, _, v string) error { return setTruth(&r.legacySecure, v) }},
		rabbitSetting{key: "management.listener.ssl_opts", set: none},
		rabbitSetting{key: "prometheus.tcp.listener", set: func(r *rabbitConf, _, value string) error {
			if r.noMetrics = value == "none"; r.noMetrics {
				return nil
			}
			var address []string
			if err := addListener(&address, value); err != nil {
				return err
			}
			r.prometheus.ip, r.prometheus.port, _ = net.SplitHostPort(address[0])
			return nil
		}})
}

// boundHTTP applies the lowest bound, because one setting bounds each listener for HTTP.
func (r *rabbitConf) boundHTTP(_, value string) error {
	if value == "infinity" {
		return noEffect("management_connections bounds each listener")
	}
	n, err := parseInt(value, 1, math.MaxInt64)
	if err != nil || r.c.Named("limits.management_connections") && n > int64(r.c.Limits.ManagementConnections) {
		return err
	}
	return r.put("limits.management_connections", strconv.FormatInt(min(n, 65536), 10))
}

// rabbitHTTPRules returns the keys that say what these listeners serve, and to whom.
func rabbitHTTPRules() []rabbitSetting {
	header := func(name string) setRabbit {
		return func(r *rabbitConf, _, value string) error {
			r.headers = append(r.headers, name+":"+value)
			return r.put("management_headers", r.headers...)
		}
	}
	missing := func(what string) setRabbit { return only("false", refusal(what)) }
	return []rabbitSetting{
		{key: "management.path_prefix", set: to("management_path_prefix")},
		{key: "management.disable_basic_auth", set: toTruth("management_no_passwords")},
		{key: "management.oauth_disable_basic_auth", set: toTruth("management_no_page_passwords")},
		{key: "prometheus.authentication.enabled", set: toTruth("metrics_login")},
		{key: "management.login_session_timeout", set: func(r *rabbitConf, _, value string) error {
			minutes, err := parseInt(value, 1, math.MaxInt64)
			if err != nil {
				return err
			}
			return r.put("management_session_age", strconv.FormatInt(min(minutes, 12*60), 10)+"m")
		}},
		{key: "management.csp.policy", set: header("Content-Security-Policy")},
		{key: "management.hsts.policy", set: header("Strict-Transport-Security")},
		{key: "management.headers.content_type_options", set: header("X-Content-Type-Options")},
		{key: "management.headers.xss_protection", set: header("X-XSS-Protection")},
		{key: "management.headers.frame_options", set: header("X-Frame-Options")},
		{key: "management.headers.referrer_policy", set: header("Referrer-Policy")},
		{key: "management.cors.allow_origins", set: none},
		{key: "management.cors.*", why: "warren gives pages of other sites no access"},
		{key: "management.http.max_body_size", set: func(_ *rabbitConf, _, value string) error {
			const ours = 20 << 20
			n, err := parseInt(value, 0, math.MaxInt64)
			switch {
			case err != nil:
				return err
			case n < ours:
				return refusal("warren's limit is 20 MiB and cannot be lowered: set it in a proxy")
			}
			return noEffect("warren's limit is 20 MiB, which is no higher")
		}},
		{key: "management.http.hide_allow_header", set: missing("warren always sends the header Allow: remove it in a proxy")},
		{key: "management.definitions.require_json_extension", set: missing("warren checks the content of an upload, not its name: remove this line")},
		{key: "management.require_auth_for_api_reference", set: missing("warren's list of paths needs no login: guard it in a proxy")},
		{key: "management.restrictions.*", set: missing("warren cannot forbid this to administrators: take that tag from those who must not do it")},
		{key: "management.credential_encryption_secret", refuse: "the page keeps no password in the browser, but POST /api/login answers with an unencrypted token: remove this line"},
		{key: "management.oauth_*", refuse: "the page logs users in at auth_oauth2.issuer, as the client management.oauth_client_id: remove this line"},
		{key: "http_dispatch.auth_backends.*", refuse: "the management API has the same backends as AMQP: name them in auth_backends"},
		{key: "prometheus.path", set: func(_ *rabbitConf, _, value string) error {
			if value == "/metrics" {
				return nil
			}
			return noEffect("metrics are at /metrics")
		}},
	}
}

// putHTTP sets up the listeners for HTTP without TLS.
func (r *rabbitConf) putHTTP() (err error) {
	switch {
	case r.http.given():
		err = r.put("management", r.http.or("15672"))
	case r.legacy.given() && !r.legacySecure:
		err = r.put("management", r.legacy.or("15672"))
	case r.legacySecure, r.httpsAddress.given(), r.https.given:
		err = r.put("management", off) // the management API has only a TLS listener
	}
	switch {
	case r.noMetrics:
		err = cmp.Or(err, r.put("metrics", off))
	case r.prometheus.given():
		err = cmp.Or(err, r.put("metrics", r.prometheus.or("15692")))
	}
	// Who narrows the way to the metrics does not expect them at the management API.
	if r.noMetrics || r.metricsAddress.given() || r.metricsTLS.given || r.prometheus.ip != "" && !net.ParseIP(r.prometheus.ip).IsUnspecified() {
		err = cmp.Or(err, r.put("metrics_apart", "true"))
	}
	return err
}
