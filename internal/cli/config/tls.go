package config

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/warrenmq/warren/broker"
	"github.com/warrenmq/warren/internal/platform/certificate"
)

// TLS has the settings of the listeners with TLS. These listeners exist if there is a
// certificate.
type TLS struct {
	Listen     []string // for AMQP, like Config.Listen; none: off
	Management string   // for the management API; "": off
	Cert, Key  string   // files
	ClientCA   string   // a file; "": none
	Clients    string   // none, optional or required
	HTTPS      string   // the same for the management API
	MinVersion string   // 1.2 or 1.3
	LoginFrom  string   // the part of a client's certificate that is the user's name
	SANType    string   // the type of the alternative name that is the user's name
	SANIndex   int      // and its place among those of that type
	Metrics    string   // the address for metrics; "": off

	MaxVersion   string   // 1.2 or 1.3
	Ciphers      []string // of TLS 1.2; none: Go's choice
	MaxChain     int      // certificates of a client below the root; 0: no limit
	NoResumption bool
}

// On reports whether there are listeners with TLS.
func (t *TLS) On() bool { return t.Cert != "" }

func (t *TLS) broker() broker.TLS {
	if !t.On() {
		return broker.TLS{}
	}
	b := broker.TLS{
		CertificateFile: t.Cert, KeyFile: t.Key, ClientCAFile: t.ClientCA, LoginFrom: t.LoginFrom,
		ClientCertificates:           broker.ClientCertificates(t.Clients),
		ManagementClientCertificates: broker.ClientCertificates(t.HTTPS), MinVersion: tls.VersionTLS12,
		LoginSANIndex: t.SANIndex, Ciphers: strings.Join(t.Ciphers, " "), MaxChain: t.MaxChain, NoResumption: t.NoResumption,
	}
	if t.SANType != "dns" {
		b.LoginSANType = t.SANType
	}
	if t.MaxVersion == "1.2" {
		b.MaxVersion = tls.VersionTLS12
	}
	if t.MinVersion == "1.3" {
		b.MinVersion = tls.VersionTLS13
	}
	return b
}

func defaultTLS() TLS {
	return TLS{
		Listen: []string{":5671"}, Management: ":15671", Clients: string(broker.ClientNone), HTTPS: string(broker.ClientNone),
		MinVersion: "1.2", MaxVersion: "1.3", SANType: "dns", LoginFrom: string(certificate.FromSubject),
	}
}

func tlsSettings() []Setting {
	listen := listenSetting("tls.listen", "address to listen on for AMQP over TLS, if there is a certificate; repeat for more",
		func(c *Config) *[]string { return &c.TLS.Listen })

	management := addressSetting("tls.management", "address of the management HTTP API over TLS, if there is a certificate",
		func(c *Config) *string { return &c.TLS.Management })

	metrics := addressSetting("tls.metrics", "address that serves only /metrics, over TLS, with the settings of metrics_tls",
		func(c *Config) *string { return &c.TLS.Metrics })

	return slices.Concat([]Setting{
		listen, management, metrics,
		textSetting("tls.cert", "FILE", "the broker's certificate (PEM), followed by intermediate certificates; reloaded when it changes",
			func(c *Config) *string { return &c.TLS.Cert }),
		textSetting("tls.key", "FILE", "the key (PEM, without a password) of the certificate",
			func(c *Config) *string { return &c.TLS.Key }),
		textSetting("tls.client_ca", "FILE", "certificates (PEM) of the authorities whose clients are trusted",
			func(c *Config) *string { return &c.TLS.ClientCA }),
		choiceSetting("tls.client_certs", "whether AMQP clients need a certificate: none, optional or required",
			func(c *Config) *string { return &c.TLS.Clients }, clientChoices()...),
		choiceSetting("tls.management_client_certs", "the same for clients of the management API",
			func(c *Config) *string { return &c.TLS.HTTPS }, clientChoices()...),
		choiceSetting("tls.min_version", "oldest version of TLS that clients may speak: 1.2 or 1.3",
			func(c *Config) *string { return &c.TLS.MinVersion }, "1.2", "1.3"),
		choiceSetting("tls.login_from", "part of a client's certificate that is the user's name for SASL EXTERNAL: distinguished_name, common_name or subject_alternative_name",
			func(c *Config) *string { return &c.TLS.LoginFrom },
			string(certificate.FromSubject), string(certificate.FromCommonName), string(certificate.FromDNSName)),
		choiceSetting("tls.login_san_type", "type of that alternative name: dns, email or uri", func(c *Config) *string { return &c.TLS.SANType }, "dns", "email", "uri"),
		wholeSetting("tls.login_san_index", "which of the alternative names of that type, from 0", 0, 1000, func(c *Config) *int { return &c.TLS.SANIndex }),
	}, handshakeSettings("tls", func(c *Config) *TLS { return &c.TLS }),
		ownTLSSettings("management_tls", "certificate (PEM) of the management API; with it, management_tls replaces the settings of tls there", func(c *Config) *TLS { return &c.ManagementTLS }),
		ownTLSSettings("metrics_tls", "certificate (PEM) of the listener at tls.metrics", func(c *Config) *TLS { return &c.MetricsTLS }))
}

// handshakeSettings narrow what a kind of listeners accepts.
func handshakeSettings(table string, of func(*Config) *TLS) []Setting {
	ciphers := listSetting(table+".ciphers", "NAME", "cipher suite of TLS 1.2 to accept, instead of all that are safe; repeat for more",
		func(c *Config) *[]string { return &of(c).Ciphers }, func(v string) error {
			if s := certificate.Suite(v); s == nil || !certificate.InTLS12(s) {
				return fmt.Errorf("%.60q is not a safe cipher suite of TLS 1.2, such as TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384", v)
			}
			return nil
		})
	return []Setting{
		choiceSetting(table+".max_version", "newest version of TLS that clients may speak: 1.2 or 1.3", func(c *Config) *string { return &of(c).MaxVersion }, "1.2", "1.3"),
		ciphers,
		wholeSetting(table+".max_chain", "most certificates in a client's chain below its root; 0 for no limit", 0, 1000, func(c *Config) *int { return &of(c).MaxChain }),
		boolSetting(table+".no_resumption", "clients cannot resume sessions of TLS", func(c *Config) *bool { return &of(c).NoResumption }),
	}
}

// ownTLSSettings are those of a listener for HTTP that does not share the settings of AMQP.
func ownTLSSettings(table, usage string, of func(*Config) *TLS) []Setting {
	return append([]Setting{
		textSetting(table+".cert", "FILE", usage, func(c *Config) *string { return &of(c).Cert }),
		textSetting(table+".key", "FILE", "the key of that certificate", func(c *Config) *string { return &of(c).Key }),
		textSetting(table+".client_ca", "FILE", "certificates (PEM) of the authorities whose clients may connect there", func(c *Config) *string { return &of(c).ClientCA }),
		choiceSetting(table+".client_certs", "whether clients need a certificate there: none, optional or required", func(c *Config) *string { return &of(c).Clients }, clientChoices()...),
		choiceSetting(table+".min_version", "oldest version of TLS that clients may speak: 1.2 or 1.3", func(c *Config) *string { return &of(c).MinVersion }, "1.2", "1.3"),
	}, handshakeSettings(table, of)...)
}

// checkOwn checks a table of ownTLSSettings. Without a certificate the table is not used, so it
// must not restrict anything.
func (t *TLS) checkOwn(table string, c *Config) error {
	d := defaultTLS()
	switch {
	case t.Cert == "" && !reflect.DeepEqual(*t, d), t.Cert != "" && t.Key == "":
		return fmt.Errorf("the settings of %[1]s need %[1]s.cert and %[1]s.key", table)
	case t.Cert != "" && !c.TLS.On():
		return fmt.Errorf("%s needs tls.cert and tls.key as well, which turn TLS on", table)
	case t.ClientCA == "" && t.Clients != d.Clients:
		return fmt.Errorf("%[1]s.client_certs needs %[1]s.client_ca", table)
	}
	return nil
}

func clientChoices() []string {
	return []string{string(broker.ClientNone), string(broker.ClientOptional), string(broker.ClientRequired)}
}

func textSetting(key, arg, usage string, field func(*Config) *string) Setting {
	s := setting(key, arg, usage)
	s.set = func(c *Config, values []string) error {
		*field(c) = values[0]
		return nil
	}
	s.get = func(c *Config) any { return *field(c) }
	return s
}

func choiceSetting(key, usage string, field func(*Config) *string, choices ...string) Setting {
	s := setting(key, "WORD", usage)
	s.set = func(c *Config, values []string) error {
		err := oneOf(values[0], choices...)
		if err == nil {
			*field(c) = values[0]
		}
		return err
	}
	s.get = func(c *Config) any { return *field(c) }
	return s
}

func inSentence(words []string) string {
	last := len(words) - 1
	if last == 0 {
		return words[0]
	}
	return strings.Join(words[:last], ", ") + " and " + words[last]
}

// addressed reports whether a source asks for listeners with TLS. The default listeners
// exist only if there is a certificate.
func (t *TLS) addressed() bool {
	d := defaultTLS()
	return len(t.Listen) > 0 && !slices.Equal(t.Listen, d.Listen) || t.Management != "" && t.Management != d.Management
}

// check checks the settings that depend on each other.
func (t *TLS) check(c *Config) error {
	switch {
	case t.Cert == "" && t.Key != "":
		return errors.New("tls.key is set, but there is no certificate: set tls.cert to its file")
	case t.Cert != "" && t.Key == "":
		return errors.New("tls.cert is set, but there is no key: set tls.key to its file")
	case t.Cert == "" && t.addressed():
		return errors.New("an address for TLS needs a certificate: set tls.cert and tls.key to its files")
	case t.ClientCA == "" && (t.Clients != string(broker.ClientNone) || t.HTTPS != string(broker.ClientNone)):
		return errors.New("to check the certificates of clients, set tls.client_ca to the file with the certificate of their authority")
	case len(c.Listen) == 0 && (!t.On() || len(t.Listen) == 0):
		return errors.New("there is no address for AMQP clients: both listen and TLS are off")
	case t.Metrics != "" && !c.MetricsTLS.On():
		return errors.New("tls.metrics needs a certificate: set metrics_tls.cert and metrics_tls.key to its files")
	case c.ManagementTLS.On() && t.HTTPS != string(broker.ClientNone):
		return errors.New("the management API has settings of its own: set management_tls.client_certs instead of tls.management_client_certs")
	}
	return cmp.Or(c.ManagementTLS.checkOwn("management_tls", c), c.MetricsTLS.checkOwn("metrics_tls", c))
}
