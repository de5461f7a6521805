package config

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/warrenmq/warren/broker"
	"github.com/warrenmq/warren/internal/platform/certificate"
)

// rabbitTLS has the options of TLS below one prefix, such as ssl_options.
type rabbitTLS struct {
	given             bool
	cert, key, ca     string
	verify            bool
	required          *bool // nil: whenever certificates are verified, as in Erlang
	versions, ciphers []string
	maxChain          int
	noResumption      bool
}

// rabbitAddress is the address of a listener for HTTP.
type rabbitAddress struct{ ip, port string }

func (a rabbitAddress) given() bool { return a != rabbitAddress{} }

func (a rabbitAddress) or(port string) string { return net.JoinHostPort(a.ip, cmp.Or(a.port, port)) }

// rabbitTLSOptions returns the classes of the options of TLS below a prefix.
func rabbitTLSOptions(prefix string, of func(*rabbitConf) *rabbitTLS) []rabbitSetting {
	set := func(f func(t *rabbitTLS, value string) error) setRabbit {
		return func(r *rabbitConf, _, value string) error { of(r).given = true; return f(of(r), value) }
	}
	const (
		inFiles = "warren reads certificates and keys from files only: name them with certfile and keyfile"
		noDHE   = "warren has no cipher suites that use these parameters"
	)
	never := only("false", noEffect("warren never renegotiates"))
	all := []rabbitSetting{
		{key: "certfile", set: set(func(t *rabbitTLS, v string) error { t.cert = v; return nil })},
		{key: "keyfile", set: set(func(t *rabbitTLS, v string) error { t.key = v; return nil })},
		{key: "cacertfile", set: set(func(t *rabbitTLS, v string) error { t.ca = v; return nil })},
		{key: "verify", set: set(func(t *rabbitTLS, v string) error {
			t.verify = v == "verify_peer"
			return oneOf(v, "verify_peer", "verify_none")
		})},
		{key: "fail_if_no_peer_cert", set: set(func(t *rabbitTLS, v string) error { t.required = new(bool); return setTruth(t.required, v) })},
		{key: "versions.*", set: set(func(t *rabbitTLS, v string) error {
			t.versions = append(t.versions, v)
			return oneOf(v, "tlsv1.3", "tlsv1.2", "tlsv1.1", "tlsv1")
		})},
		{key: "ciphers.*", set: set(func(t *rabbitTLS, v string) error { t.ciphers = append(t.ciphers, v); return nil })},
		{key: "depth", set: set(func(t *rabbitTLS, v string) error {
			n, err := parseInt(v, 0, 255)
			t.maxChain = int(n) + 1
			return err
		})},
		{key: "reuse_sessions", set: set(func(t *rabbitTLS, v string) error {
			reuse := false
			err := setTruth(&reuse, v)
			t.noResumption = !reuse
			return err
		})},
		{key: "crl_check", set: func(_ *rabbitConf, _, v string) error {
			if err := oneOf(v, "false", "true", "peer", "best_effort"); err != nil || v == "false" {
				return err
			}
			return refusal("warren does not check revocation lists: end TLS at a proxy that does, or delete the users of revoked certificates")
		}},
		{key: "client_renegotiation", set: never},
		{key: "secure_renegotiate", set: only("true", noEffect("warren never renegotiates"))},
		{key: "password", set: func(*rabbitConf, string, string) error {
			return noEffect("warren reads only keys without a password, and does not start with another one")
		}},
		{key: "cert", refuse: inFiles}, {key: "key.*", refuse: inFiles},
		{key: "psk_identity", refuse: "warren has no pre-shared keys: use client certificates"},
		{key: "honor_cipher_order", why: "warren chooses among the allowed suites in an order of its own"},
		{key: "honor_ecc_order", why: "warren chooses among the curves in an order of its own"},
		{key: "dh", why: noDHE}, {key: "dhfile", why: noDHE},
		{key: "log_alert", why: "failed handshakes are logged at a fixed level"},
	}
	for i := range all {
		all[i].key = prefix + "." + all[i].key
	}
	return all
}

// rabbitCertificateLogin returns the keys that say who may log in with what.
func rabbitCertificateLogin() []rabbitSetting {
	return []rabbitSetting{
		{key: "ssl_cert_login_from", set: func(r *rabbitConf, _, value string) error {
			if value == "subject_alt_name" {
				value = "subject_alternative_name"
			}
			return r.put("tls.login_from", value)
		}},
		{key: "ssl_cert_login_san_type", set: func(r *rabbitConf, _, value string) error {
			if value == "ip" || value == "other_name" { // ignoring this would log clients in as other users
				return errors.New("warren takes user names from alternative names of the types dns, email and uri only")
			}
			return r.put("tls.login_san_type", value)
		}},
		{key: "ssl_cert_login_san_index", set: to("tls.login_san_index")},
		{key: "auth_mechanisms.*", set: func(r *rabbitConf, _, value string) error {
			r.mechanismsGiven = true
			if value == "ANONYMOUS" || value == "RABBIT-CR-DEMO" {
				return noEffect("warren does not offer " + value)
			}
			r.mechanisms = append(r.mechanisms, value)
			return oneOf(value, "PLAIN", "AMQPLAIN", "EXTERNAL")
		}},
	}
}

func (r *rabbitConf) putMechanisms() error {
	switch {
	case len(r.mechanisms) > 0:
		return r.put("auth_mechanisms", r.mechanisms...)
	case r.mechanismsGiven:
		return errors.New("auth_mechanisms names none that warren has: add PLAIN, AMQPLAIN or EXTERNAL")
	case r.amqp.verify: // RabbitMQ takes no certificate for a login unless it is told to
		return r.put("auth_mechanisms", "PLAIN", "AMQPLAIN")
	}
	return nil
}

// putTLS sets up the listeners with TLS. Those for AMQP and STOMP, for the management API, for
// Prometheus and for WebSocket each have options of their own.
func (r *rabbitConf) putTLS() error {
	if r.noTLS {
		r.tls = nil
	}
	management, options, prefix, err := r.managementTLS()
	if err != nil {
		return err
	}
	metrics := off
	if r.metricsAddress.given() || r.metricsTLS.given {
		metrics = r.metricsAddress.or("15691")
	}
	var first *rabbitTLS
	for _, l := range []struct {
		on            bool
		table, prefix string
		options       *rabbitTLS
	}{
		{len(r.tls)+len(r.stomp.tls) > 0, "tls", "ssl_options", &r.amqp},
		{management != off, "management_tls", prefix, &options},
		{metrics != off, "metrics_tls", "prometheus.ssl", &r.metricsTLS},
		{r.stomp.servesSecureWeb(), "web_stomp_tls", "web_stomp.ssl", &r.stomp.webTLS},
	} {
		t := l.options
		if l.on && t.cert == "" && t.key == "" {
			t.cert, t.key = r.amqp.cert, r.amqp.key
		}
		if l.on && (t.cert == "" || t.key == "") {
			return fmt.Errorf("listeners with TLS need %[1]s.certfile and %[1]s.keyfile", l.prefix)
		}
		// ssl_options also hold for a listener that a flag or a variable adds.
		if l.on || l.table == "tls" && t.given && (t.ca != "" || !t.verify) {
			if err := r.putTLSOptions(l.table, l.prefix, t); err != nil {
				return err
			}
		}
		if l.on {
			first = cmp.Or(first, t)
			err = cmp.Or(err, r.put(l.table+".cert", t.cert), r.put(l.table+".key", t.key))
		}
	}
	if first == nil {
		return nil
	}
	// tls.cert is what turns TLS on, even if AMQP does not use it.
	return cmp.Or(err, r.put("tls.cert", first.cert), r.put("tls.key", first.key),
		r.put("tls.listen", orOff(r.tls)...), r.put("tls.management", management), r.put("tls.metrics", metrics))
}

// managementTLS returns the address of the management API with TLS, or off, and its options.
func (r *rabbitConf) managementTLS() (address string, t rabbitTLS, prefix string, err error) {
	modern := r.httpsAddress.given() || r.https.given
	switch {
	case modern && r.legacySecure:
		err = errors.New("the management API has one listener with TLS: keep management.ssl.* or management.listener.ssl, not both")
	case modern:
		return r.httpsAddress.or("15671"), r.https, "management.ssl", nil
	case r.legacySecure && r.http.given():
		err = errors.New("management.listener.ssl does not go together with management.tcp.*: write management.ssl.* instead, or remove one of them")
	case r.legacySecure:
		if t = r.legacyTLS; !t.given { // it inherits, but does not ask for certificates
			t = r.amqp
			t.verify, t.required = false, nil
		}
		return r.legacy.or("15672"), t, "management.listener.ssl_opts", nil
	case r.legacyTLS.given:
		r.c.refuse(r.file, "management.listener.ssl_opts", "the listener has options for TLS, but no TLS: add management.listener.ssl = true, or remove them")
	}
	return off, t, "", err
}

// putTLSOptions applies everything but the certificate to one of our tables.
func (r *rabbitConf) putTLSOptions(table, prefix string, t *rabbitTLS) error {
	clients := broker.ClientNone
	switch {
	case t.verify && t.ca == "":
		return fmt.Errorf("%[1]s.verify = verify_peer needs %[1]s.cacertfile", prefix)
	case t.verify && (t.required == nil || *t.required):
		clients = broker.ClientRequired
	case t.verify:
		clients = broker.ClientOptional
	case t.required != nil && *t.required:
		key := prefix + ".fail_if_no_peer_cert"
		r.c.refuse(r.places[key], key, "clients are asked for a certificate only with "+prefix+".verify = verify_peer: add that")
	}
	oldest, newest, suites, err := r.protocol(prefix, t)
	if err != nil {
		return err
	}
	return cmp.Or(r.put(table+".client_ca", t.ca), r.put(table+".client_certs", string(clients)),
		r.put(table+".min_version", oldest), r.put(table+".max_version", newest), r.put(table+".ciphers", suites...),
		r.put(table+".max_chain", strconv.Itoa(t.maxChain)), r.put(table+".no_resumption", strconv.FormatBool(t.noResumption)))
}

// rabbitSuites returns Go's suites of TLS 1.2 without those with SHA-1, which RabbitMQ does not
// accept unless they are listed.
func rabbitSuites() (names []string) {
	for _, s := range tls.CipherSuites() {
		if certificate.InTLS12(s) && !strings.HasSuffix(s.Name, "_SHA") {
			names = append(names, s.Name)
		}
	}
	return names
}

// protocol returns the versions and the suites of TLS 1.2 that both the options and Go allow. Go
// cannot leave out a suite of TLS 1.3, so that version needs all of them to be allowed.
func (r *rabbitConf) protocol(prefix string, t *rabbitTLS) (oldest, newest string, suites []string, err error) {
	has12 := len(t.versions) == 0 || slices.Contains(t.versions, "tlsv1.2")
	has13 := len(t.versions) == 0 || slices.Contains(t.versions, "tlsv1.3")
	if !has12 && !has13 {
		return "", "", nil, fmt.Errorf("%s.versions: warren speaks tlsv1.2 and tlsv1.3 only: add one of them", prefix)
	}
	if len(t.ciphers) > 0 {
		var of13 []string
		for _, name := range t.ciphers {
			switch s := certificate.Suite(name); {
			case s == nil:
			case certificate.InTLS12(s):
				suites = append(suites, s.Name)
			case !slices.Contains(of13, s.Name):
				of13 = append(of13, s.Name)
			}
		}
		all13 := []string{"TLS_AES_128_GCM_SHA256", "TLS_AES_256_GCM_SHA384", "TLS_CHACHA20_POLY1305_SHA256"}
		if has13 && len(of13) > 0 && len(of13) < len(all13) {
			r.c.refuse(r.file, prefix+".ciphers", "warren cannot choose among the suites of TLS 1.3: list all of "+strings.Join(all13, ", ")+", or none of them")
		}
		has12, has13 = has12 && len(suites) > 0, has13 && len(of13) > 0
		if !has12 && !has13 {
			return "", "", nil, fmt.Errorf("%s.ciphers: warren has none of these suites for the allowed versions: add one such as ECDHE-RSA-AES256-GCM-SHA384", prefix)
		}
	}
	if has12 && len(suites) == 0 {
		suites = rabbitSuites()
	}
	oldest, newest = "1.3", "1.2"
	if has12 {
		oldest = "1.2"
	}
	if has13 {
		newest = "1.3"
	}
	return oldest, newest, suites, nil
}
