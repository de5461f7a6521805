package config

import (
	"bytes"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/warrenmq/warren/broker"
)

func loadRabbit(text string, env map[string]string) (*Config, error) {
	return Load(Sources{
		File: "rabbitmq.conf", Read: func(string) ([]byte, error) { return []byte(text), nil },
		Getenv: func(name string) (string, bool) { v, ok := env[name]; return v, ok },
	})
}

const usualRabbitConf = `
# a comment
listeners.tcp.local    = 127.0.0.1:5673
listeners.tcp.local_v6 = ::1:5673
listeners.ssl.default  = 5671
ssl_options.cacertfile = /etc/ca.pem
ssl_options.certfile   = /etc/cert.pem
ssl_options.keyfile    = /etc/key.pem
ssl_options.verify     = verify_peer
ssl_options.fail_if_no_peer_cert = true
ssl_options.versions.1 = tlsv1.3
ssl_options.honor_ecc_order = true
ssl_cert_login_from = common_name
prometheus.tcp.port = 15692
prometheus.path = /metrics
management.ssl.port = 15671
management.ssl.certfile = /etc/other.pem
management.ssl.keyfile = /etc/other.key

default_user = app
default_pass = 'se#cret' # quoted, because of the #
default_vhost = /shop
default_user_tags.monitoring = true
default_permissions.configure = ^$
loopback_users.app = false
loopback_users.admin = true
vm_memory_high_watermark.relative = 0.4
disk_free_limit.absolute = 2GB
heartbeat = 30
frame_max = 0
channel_max = 0
max_message_size = 1048576
handshake_timeout = 20000
consumer_timeout = 3600000
log.console.level = warning
log.file = /var/log/rabbit.log
cluster_formation.peer_discovery_backend = classic_config
load_definitions = /etc/definitions.json
proxy_protocol = true
`

func TestRabbitConf(t *testing.T) {
	c, err := loadRabbit(usualRabbitConf, nil)
	if err != nil {
		t.Fatal(err)
	}
	want := Defaults()
	want.Listen = []string{"127.0.0.1:5673", "[::1]:5673"}
	want.Management = "" // with TLS only
	want.Metrics = ":15692"
	want.TLS = TLS{
		Listen: []string{":5671"}, Management: ":15671", Cert: "/etc/cert.pem", Key: "/etc/key.pem", ClientCA: "/etc/ca.pem",
		Clients: "required", HTTPS: "none", MinVersion: "1.3", MaxVersion: "1.3", LoginFrom: "common_name", SANType: "dns",
	}
	want.ManagementTLS.Cert, want.ManagementTLS.Key = "/etc/other.pem", "/etc/other.key"
	want.ManagementTLS.Ciphers = rabbitSuites()
	want.Mechanisms = []string{"PLAIN", "AMQPLAIN"}
	want.Users = []User{{Name: "app", Password: "se#cret", Vhosts: []string{"/shop"}, Tags: []string{"monitoring"},
		Permissions: broker.Permissions{Configure: "^$", Write: ".*", Read: ".*"}}}
	want.Vhosts, want.LoopbackUsers = []string{"/", "/shop"}, []string{"admin"}
	want.Limits.Memory, want.Limits.DiskFreeBytes = Size{Percent: 40}, 2e9
	want.Limits.Heartbeat, want.Limits.HandshakeTimeout = 30*time.Second, 20*time.Second
	want.Limits.ConsumerTimeout = time.Hour
	want.Limits.FrameMaxBytes, want.Limits.ChannelMax, want.Limits.MaxMessageBytes = 16<<20, 65535, 1<<20
	want.Definitions, want.ProxyProtocol = "/etc/definitions.json", true
	want.Log.Level = 4
	var got, expected bytes.Buffer
	ignored := c.Ignored
	c.Ignored, c.origin, want.origin = nil, nil, nil
	if err := c.Print(&got); err != nil {
		t.Fatal(err)
	}
	if err := want.Print(&expected); err != nil {
		t.Fatal(err)
	}
	if got.String() != expected.String() || c.Users[0].Password != "se#cret" {
		t.Errorf("got\n%s\nwant\n%s", got.String(), expected.String())
	}
	var keys []string
	for _, i := range ignored {
		if i.Reason == "" || !strings.HasPrefix(i.Place, "rabbitmq.conf") {
			t.Errorf("%+v", i)
		}
		keys = append(keys, i.Key)
	}
	if want := []string{"ssl_options.honor_ecc_order", "log.file", "cluster_formation.peer_discovery_backend", "default_user"}; !slices.Equal(keys, want) {
		t.Errorf("ignored %v, want %v", keys, want)
	}
}

// TestRabbitConfBackends: the order is that of the numbers, and the cache stands for what it caches.
func TestRabbitConfBackends(t *testing.T) {
	c, err := loadRabbit(`
auth_backends.10 = internal
auth_backends.1 = cache
auth_backends.2 = ldap
auth_backends.3.authn = rabbit_auth_backend_internal
auth_backends.3.authz = rabbit_auth_backend_http
auth_cache.cached_backend = http
auth_cache.cache_ttl = 5000
auth_http.http_method = post
auth_http.user_path = http://auth/user
auth_http.request_timeout = 2000
`, nil)
	if err != nil {
		t.Fatal(err)
	}
	want := []broker.AuthBackend{{Login: "http", Permissions: "http"}, {Login: "ldap", Permissions: "ldap"}, {Login: "internal", Permissions: "http"}, {Login: "internal", Permissions: "internal"}}
	if !slices.Equal(c.AuthBackends, want) {
		t.Errorf("got %v, want %v", c.AuthBackends, want)
	}
	if h := c.AuthHTTP; h.CacheTTL != 5*time.Second || !h.Post || h.UserPath != "http://auth/user" || h.Timeout != 2*time.Second || h.TopicPath == "" {
		t.Errorf("%+v", h)
	}
	if len(c.Ignored) != 0 {
		t.Errorf("ignored: %+v", c.Ignored)
	}
}

// TestRabbitConfOAuth2: the settings that have several lines.
func TestRabbitConfOAuth2(t *testing.T) {
	c, err := loadRabbit(`
auth_backends.1 = rabbit_auth_backend_oauth2
auth_oauth2.resource_server_id = mq
auth_oauth2.issuer = https://id.example.com/realms/mq
auth_oauth2.signing_keys.key-1 = /etc/key.pem
auth_oauth2.preferred_username_claims.1 = email
auth_oauth2.preferred_username_claims.2 = user_name
auth_oauth2.additional_scopes_key = roles realm_access.roles
auth_oauth2.scope_aliases.admin = mq.tag:administrator mq.read:*/*
auth_oauth2.scope_aliases.1.alias = api://reader
auth_oauth2.scope_aliases.1.scope = mq.read:*/*
auth_oauth2.verify_aud = false
auth_oauth2.https.peer_verification = verify_none
`, nil)
	if err != nil {
		t.Fatal(err)
	}
	want := broker.AuthOAuth2{
		ResourceServerID: "mq", SkipAudience: true, Issuer: "https://id.example.com/realms/mq", KeyFiles: map[string]string{"key-1": "/etc/key.pem"},
		UsernameClaims: []string{"email", "user_name"}, ScopeClaims: []string{"roles", "realm_access.roles"},
		ScopeAliases: map[string][]string{"admin": {"mq.tag:administrator", "mq.read:*/*"}, "api://reader": {"mq.read:*/*"}},
	}
	if got := c.authOAuth2(); !reflect.DeepEqual(got, want) {
		t.Errorf("got  %+v\nwant %+v", got, want)
	}
	if !slices.Equal(c.AuthBackends, []broker.AuthBackend{{Login: "oauth2", Permissions: "oauth2"}}) || len(c.Ignored) != 1 {
		t.Errorf("%v, ignored %v", c.AuthBackends, c.Ignored)
	}
}

func TestRabbitConfErrors(t *testing.T) {
	for text, want := range map[string]string{
		"heartbeat 30":                  "rabbitmq.conf:1: this is not a line of the form key = value",
		"\ndefault_pass = 'secret":      "rabbitmq.conf:2: default_pass has no value, or one whose quote does not end the line",
		"default_pass = #secret":        "rabbitmq.conf:1: default_pass has no value, or one whose quote does not end the line",
		"heartbeat = often":             `rabbitmq.conf:1: heartbeat: "often" is not a duration such as 10s, 500ms or 90 (seconds)`,
		"listeners.ssl.default = 5671":  "rabbitmq.conf: listeners with TLS need ssl_options.certfile and ssl_options.keyfile",
		"auth_backends.x = http":        `rabbitmq.conf:1: auth_backends.x: "x" is not a number`,
		"auth_http.http_method = put":   `rabbitmq.conf:1: auth_http.http_method: "put" is neither get nor post`,
		"listeners.tcp = none":          "there is no address for AMQP clients: both listen and TLS are off",
		"listeners.tcp.default = x:y:z": `rabbitmq.conf:1: listeners.tcp.default: the port of "[x:y]:z" must be a number from 0 (any free port) to 65535`,
		"default_user_tags.king = true": "the default user of RabbitMQ's configuration: user 'guest': there is no tag 'king' (administrator, monitoring, policymaker or management)",
	} {
		if _, err := loadRabbit(text, nil); err == nil || err.Error() != want {
			t.Errorf("%q:\n got %v\nwant %s", text, err, want)
		}
	}
}

// TestRabbitEnvironment: the variables of RabbitMQ's image, alone and over a file.
func TestRabbitEnvironment(t *testing.T) {
	env := map[string]string{"RABBITMQ_DEFAULT_USER": "anna", "RABBITMQ_DEFAULT_PASS": "secret", "RABBITMQ_DEFAULT_VHOST": "shop"}
	for name, text := range map[string]string{"file": "default_user = otto\ndefault_pass = other\n", "none": "log.console = true"} {
		c, err := loadRabbit(text, env)
		if err != nil {
			t.Fatal(err)
		}
		if len(c.Users) != 1 || c.Users[0].Name != "anna" || c.Users[0].Password != "secret" || !slices.Equal(c.Users[0].Vhosts, []string{"shop"}) || !slices.Equal(c.Vhosts, []string{"/", "shop"}) {
			t.Errorf("%s: %+v, vhosts %v", name, c.Users, c.Vhosts)
		}
	}
}

// TestRabbitSettings: every setting that is applied leads to one that exists, and every other
// one has a reason.
func TestRabbitSettings(t *testing.T) {
	r := newRabbitConf(base(), "x")
	for _, s := range rabbitSettings() {
		if s.set != nil && s.why+s.refuse != "" || s.set == nil && (s.why == "") == (s.refuse == "") {
			t.Errorf("%s has no class, or several", s.key)
		}
		if s.set == nil {
			continue
		}
		for _, value := range []string{"none", "true", "1", "info", "/file", "1.0.0", "common_name", "local_filesystem"} {
			if err := s.set(r, "x", value); err != nil && strings.HasPrefix(err.Error(), "there is no setting") {
				t.Errorf("%s: %v", s.key, err)
			}
		}
	}
}

// FuzzRabbitConf: any text is a configuration that can be printed and read again, or an error
// of one line.
func FuzzRabbitConf(f *testing.F) {
	for line := range strings.Lines(usualRabbitConf) { // short ones: the fuzzer spends its time on making them shorter
		f.Add(line)
	}
	f.Add("a\\.b = 'c'#\r\nlisteners.tcp = none\nlisteners.ssl.1 = 1\nssl_options.certfile=a\nssl_options.keyfile=b")
	f.Add("vm_memory_high_watermark.relative = NaN\ndisk_free_limit.relative = 1e300")
	f.Fuzz(func(t *testing.T, text string) {
		c, err := loadRabbit(text, nil)
		if err != nil {
			if strings.Contains(err.Error(), "\n") {
				t.Errorf("an error of several lines: %q", err)
			}
			return
		}
		var printed bytes.Buffer
		if err := c.Print(&printed); err != nil {
			t.Fatal(err)
		}
		again := strings.ReplaceAll(printed.String(), `password_hash = "***"`, `password = "x"`)
		if _, err := load(again, nil, nil); err != nil {
			t.Errorf("%v\n%s", err, again)
		}
	})
}
