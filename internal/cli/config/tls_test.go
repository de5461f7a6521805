package config

import (
	"bytes"
	"crypto/tls"
	"testing"

	"github.com/warrenmq/warren/broker"
)

func TestTLS(t *testing.T) {
	type flags = map[string][]string
	if b := mustLoad(t, "", nil, nil).Broker(nil, ""); b.TLS != (broker.TLS{}) {
		t.Errorf("without a certificate there is TLS: %+v", b.TLS)
	}
	c := mustLoad(t, "[tls]\ncert = 'c'\nkey = 'k'\nclient_ca = 'a'\nclient_certs = 'required'\n", map[string]string{"WARREN_TLS_MIN_VERSION": "1.3"},
		flags{"listen": {"off"}, "tls-login-from": {"common_name"}})
	want := broker.TLS{
		CertificateFile: "c", KeyFile: "k", ClientCAFile: "a", ClientCertificates: broker.ClientRequired,
		ManagementClientCertificates: broker.ClientNone, MinVersion: tls.VersionTLS13, LoginFrom: "common_name",
	}
	if got := c.Broker(nil, "").TLS; got != want || len(c.Listen) != 0 || len(c.TLS.Listen) != 1 {
		t.Errorf("%+v, listens on %v and %v", got, c.Listen, c.TLS.Listen)
	}
	for _, x := range []struct {
		flags flags
		want  string
	}{
		{flags{"tls-cert": {"c"}}, "tls.cert is set, but there is no key: set tls.key to its file"},
		{flags{"tls-key": {"c"}}, "tls.key is set, but there is no certificate: set tls.cert to its file"},
		{flags{"tls-listen": {":1"}}, "an address for TLS needs a certificate: set tls.cert and tls.key to its files"},
		{flags{"tls-management": {":1"}}, "an address for TLS needs a certificate: set tls.cert and tls.key to its files"},
		{flags{"tls-client-certs": {"optional"}}, "to check the certificates of clients, set tls.client_ca to the file with the certificate of their authority"},
		{flags{"tls-client-certs": {"maybe"}}, `--tls-client-certs: "maybe" is none of none, optional and required`},
		{flags{"listen": {"off"}}, "there is no address for AMQP clients: both listen and TLS are off"},
		{flags{"listen": {"off", ":1"}}, `--listen: "off" is not an address such as :5672 or 127.0.0.1:5672`},
	} {
		if _, err := load("", nil, x.flags); err == nil || err.Error() != x.want {
			t.Errorf("%v: %v\nwant %s", x.flags, err, x.want)
		}
	}
}

// TestUserWithoutPassword and with permissions: both are written in the file as RabbitMQ
// writes them.
func TestUserWithoutPassword(t *testing.T) {
	const file = "vhosts = ['shop']\n[[users]]\nname = 'anna'\npassword_hash = ''\nvhosts = ['shop']\nwrite = '^orders$'\nread = ''\n"
	c := mustLoad(t, file, nil, nil)
	for range 2 {
		u := c.Broker(nil, "").Users[0]
		if !u.NoPassword || u.Permissions != (broker.Permissions{Configure: ".*", Write: "^orders$", Read: "^$"}) {
			t.Errorf("%+v", u)
		}
		var out bytes.Buffer
		if err := c.Print(&out); err != nil {
			t.Fatal(err)
		}
		c = mustLoad(t, out.String(), nil, nil)
	}
	for file, want := range map[string]string{
		"[[users]]\nname = 'anna'\n":                                   "w.toml: users[0]: user 'anna' needs either password or password_hash",
		"[[users]]\nname = 'anna'\npassword = 'x'\nconfigure = '^a'\n": "w.toml: users[0]: user 'anna': configure limits what the user may do in its vhosts, so it needs vhosts",
	} {
		if _, err := load(file, nil, nil); err == nil || err.Error() != want {
			t.Errorf("%v, want %s", err, want)
		}
	}
}
