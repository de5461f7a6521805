package config

import (
	"slices"
	"strings"
	"testing"
)

const withTLS = "listeners.ssl.1 = 5671\nssl_options.certfile = c\nssl_options.keyfile = k\nssl_options.cacertfile = a\n"

// TestRestrictionsThatCannotHoldStopTheStart, unless ignore_keys names them.
func TestRestrictionsThatCannotHoldStopTheStart(t *testing.T) {
	for text, key := range map[string]string{
		"ssl_options.verfy = verify_peer":                          "ssl_options.verfy",
		"mqtt.alow_anonymous = false":                              "mqtt.alow_anonymous",
		withTLS + "ssl_options.crl_check = peer":                   "ssl_options.crl_check",
		withTLS + "ssl_options.fail_if_no_peer_cert = true":        "ssl_options.fail_if_no_peer_cert",
		withTLS + "ssl_options.ciphers.1 = TLS_AES_256_GCM_SHA384": "ssl_options.ciphers",
		"management.listener.ssl_opts.certfile = c":                "management.listener.ssl_opts",
		"credential_validator.min_length = 30":                     "credential_validator.min_length",
		"password_hashing_module = rabbit_password_hashing_sha512": "password_hashing_module",
		"default_limits.vhosts.a.max_queues = 5":                   "default_limits.vhosts.a.max_queues",
		"consumer_max_per_channel = 10":                            "consumer_max_per_channel",
		"queue_types.stream.enabled = FALSE":                       "queue_types.stream.enabled",
		"trust_store.directory = /trusted":                         "trust_store.directory",
		"http_dispatch.auth_backends.1 = http":                     "http_dispatch.auth_backends.1",
		"management.http.max_body_size = 1000":                     "management.http.max_body_size",
		"cluster_formation.target_cluster_size_hint = 3":           "cluster_formation.target_cluster_size_hint",
	} {
		if _, err := loadRabbit(text, nil); err == nil || !strings.HasSuffix(err.Error(), "WARREN_IGNORE_KEYS="+key) {
			t.Errorf("%q: %v", text, err)
		}
		if _, err := loadRabbit(text, map[string]string{"WARREN_IGNORE_KEYS": "heartbeat"}); err == nil {
			t.Errorf("%q starts when another key is ignored", text)
		}
		c, err := loadRabbit(text, map[string]string{"WARREN_IGNORE_KEYS": "heartbeat," + key})
		if err != nil || !slices.ContainsFunc(c.Ignored, func(i Ignored) bool { return i.Key == key }) {
			t.Errorf("%q is not ignored and logged: %v", text, err)
		}
	}
}

// TestWrongValuesStopTheStart even if ignore_keys names them, because no default is safe.
func TestWrongValuesStopTheStart(t *testing.T) {
	env := map[string]string{"WARREN_IGNORE_KEYS": "ssl_options.*,default_pass,auth_mechanisms.*,management.*"}
	for text, want := range map[string]string{
		"ssl_options.verify = verify-peer":                 `"verify-peer" is none of verify_peer and verify_none`,
		"management.ssl.verify = peer":                     `"peer" is none of`,
		"ssl_options.versions.1 = tls1.3":                  `"tls1.3" is none of`,
		"ssl_options.crl_check = yes":                      `"yes" is none of`,
		"auth_mechanisms.1 = external":                     `"external" is none of`,
		"auth_mechanisms.1 = ANONYMOUS":                    "names none that warren has",
		"ssl_cert_login_san_type = other_name":             "dns, email and uri only",
		"default_pass = encrypted:AAAA":                    "does not decrypt",
		"default_pass = ''":                                "the value is empty",
		"management.disable_basic_auth = yes":              "neither true nor false",
		"management.listener.ssl = true":                   "need management.listener.ssl_opts.certfile",
		withTLS + "management.ssl.verify = verify_peer":    "needs management.ssl.cacertfile",
		withTLS + "ssl_options.versions.1 = tlsv1.1":       "tlsv1.2 and tlsv1.3 only",
		withTLS + "ssl_options.ciphers.1 = DHE-RSA-AES128": "none of these suites",
	} {
		if _, err := loadRabbit(text, env); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v\nwant %s", text, err, want)
		}
	}
}

func TestValuesThatAskForNothingStart(t *testing.T) {
	c, err := loadRabbit(withTLS+`ssl_options.crl_check = false
ssl_options.client_renegotiation = false
ssl_options.secure_renegotiate = true
anonymous_login_user = none
vhost_max = infinity
queue_types.stream.enabled = true
deprecated_features.permit.transient_nonexcl_queues = true
vm_memory_high_watermark.absolute = 2Gi
log.console.level = debug
log.file.level = error
default_permissions.configure = ''
`, nil)
	if err != nil {
		t.Fatal(err)
	}
	if len(c.Ignored) > 0 || c.Limits.Memory.Bytes != 2<<30 || c.Log.Level.String() != "DEBUG" || c.Users[0].Permissions.Configure != "^$" {
		t.Errorf("ignored %v, memory %v, level %v, users %+v", c.Ignored, c.Limits.Memory, c.Log.Level, c.Users)
	}
}
