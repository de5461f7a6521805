package config

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/warrenmq/warren/broker"
)

// backendTLSSettings are the rules for TLS that each backend with a server has, in its table.
func backendTLSSettings(table string, field func(*Config) *broker.AuthTLS) []Setting {
	versions := setting(table+".tls_versions", "VERSION", "version of TLS to allow for it, tlsv1.2 or tlsv1.3; both by default")
	versions.List = true
	versions.set = func(c *Config, values []string) error {
		for _, v := range values {
			if !slices.Contains([]string{"tlsv1", "tlsv1.1", "tlsv1.2", "tlsv1.3"}, v) {
				return fmt.Errorf("%.40q is neither tlsv1.2 nor tlsv1.3", v)
			}
		}
		field(c).OnlyTLS13 = slices.Contains(values, "tlsv1.3") && !slices.Contains(values, "tlsv1.2")
		return nil
	}
	versions.get = func(c *Config) any {
		if field(c).OnlyTLS13 {
			return []string{"tlsv1.3"}
		}
		return []string(nil)
	}
	return []Setting{
		textSetting(table+".server_name", "NAME", "name to expect in its certificate, instead of the host", func(c *Config) *string { return &field(c).ServerName }),
		wholeSetting(table+".max_chain", "most certificates in its chain, with its own and the root; 0 for no limit", 0, 257, func(c *Config) *int { return &field(c).MaxChain }),
		versions,
	}
}

func wholeSetting[T int | uint16 | uint32](key, usage string, low, high int64, field func(*Config) *T) Setting {
	s := setting(key, "N", usage)
	s.set = func(c *Config, values []string) error {
		n, err := parseInt(values[0], low, high)
		if err == nil {
			*field(c) = T(n)
		}
		return err
	}
	s.get = func(c *Config) any { return int64(*field(c)) }
	return s
}

// rabbitBackendTLS classes the TLS options with that prefix, for the backend of a table of ours.
// Those that it does not list are left to the backend's last entry, which refuses them.
func rabbitBackendTLS(prefix, table string) []rabbitSetting {
	all := []rabbitSetting{
		{key: prefix + "cacertfile", set: to(table + ".ca")},
		{key: prefix + "verify", set: alwaysVerified},
		{key: prefix + "versions.*", set: addTo(table + ".tls_versions")},
		{key: prefix + "sni", set: unlessNone(table + ".server_name")},
		{key: prefix + "depth", set: func(r *rabbitConf, _, value string) error {
			between, err := parseInt(value, 0, 255)
			if err != nil {
				return err
			}
			return r.put(table+".max_chain", strconv.FormatInt(between+2, 10))
		}},
		{key: prefix + "crl_check", set: func(_ *rabbitConf, _, value string) error {
			if strings.EqualFold(value, "false") {
				return nil
			}
			return refusal("warren checks no revocation lists for this server; trust only its current certificate with cacertfile")
		}},
		{key: prefix + "hostname_verification", why: "the name in a certificate is checked with the certificate, and may have a wildcard"},
		{key: prefix + "log_alert", why: "a failed handshake is in the log"}, {key: prefix + "log_level", why: "a failed handshake is in the log"},
		{key: prefix + "secure_renegotiate", why: "warren never renegotiates"}, {key: prefix + "reuse_sessions", why: "warren resumes no sessions here"},
	}
	for _, name := range []string{"fail_if_no_peer_cert", "honor_cipher_order", "honor_ecc_order", "client_renegotiation", "dhfile"} {
		all = append(all, rabbitSetting{key: prefix + name, why: "it is an option of servers, and here the broker is the client"})
	}
	return all
}

func alwaysVerified(_ *rabbitConf, _, value string) error {
	switch value {
	case "verify_peer":
		return nil
	case "verify_none":
		return noEffect("certificates are always checked")
	}
	return fmt.Errorf("%.40q is neither verify_peer nor verify_none", value)
}

// unlessNone is to for a key where none means that there is no value.
func unlessNone(key string) func(*rabbitConf, string, string) error {
	return func(r *rabbitConf, _, value string) error {
		if value == "none" {
			value = ""
		}
		return r.put(key, value)
	}
}
