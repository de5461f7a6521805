package broker

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/warrenmq/warren/internal/auth"
	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/platform/certificate"
	"github.com/warrenmq/warren/internal/server"
)

// TLS configures ServeTLS and ServeManagementTLS: which certificate the broker presents, and
// whether clients have to present one. The zero value disables TLS.
type TLS struct {
	// CertificateFile and KeyFile are the broker's certificate and its key (PEM). The certificate
	// comes first in its file, followed by those of the authorities between it and the root. The
	// broker reads all files of this struct again when they change, and when ReloadCertificates is
	// called. Open connections are not affected. If a file is invalid, the previous certificates
	// stay in use.
	CertificateFile, KeyFile string
	// ClientCAFile contains the certificates (PEM) of the authorities that sign client
	// certificates.
	ClientCAFile string
	// ClientCertificates says whether AMQP clients have to present a certificate, and
	// ManagementClientCertificates says the same for HTTP clients. Empty means ClientNone. The
	// other values need ClientCAFile.
	ClientCertificates, ManagementClientCertificates ClientCertificates
	// MinVersion is the oldest TLS version to accept: tls.VersionTLS12 or tls.VersionTLS13. 0 means
	// TLS 1.2.
	MinVersion uint16
	// LoginFrom says which part of a client's certificate is the user name when the client logs in
	// with it (SASL EXTERNAL): "distinguished_name", "common_name" or "subject_alternative_name"
	// (the first DNS name). Empty means distinguished_name.
	LoginFrom string
	// LoginSANType and LoginSANIndex choose another alternative name than the first DNS name. The
	// type is "dns", "email" or "uri"; the index counts names of that type from 0.
	LoginSANType  string
	LoginSANIndex int
	// MaxVersion is the newest TLS version to accept. 0 means TLS 1.3.
	MaxVersion uint16
	// Ciphers names the cipher suites of TLS 1.2 to accept, separated by spaces, such as
	// TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384. Empty means those that Go considers safe. The suites
	// of TLS 1.3 cannot be chosen.
	Ciphers string
	// MaxChain is how many certificates a client's chain may have below its root: 1 admits no
	// intermediate authority. 0 means no limit.
	MaxChain int
	// NoResumption makes every connection do a full handshake.
	NoResumption bool
}

// ClientCertificates says whether clients have to present a certificate.
type ClientCertificates string

const (
	ClientNone     ClientCertificates = "none"     // clients are not asked for a certificate
	ClientOptional ClientCertificates = "optional" // clients can present a certificate; an invalid one is refused
	ClientRequired ClientCertificates = "required" // clients without a valid certificate are refused
)

const (
	// lookForCertificates is how often the broker checks the files for changes.
	lookForCertificates = 10 * time.Second
	// expiresSoon is how long before a certificate expires the broker starts to log a daily
	// warning.
	expiresSoon = 14 * 24 * time.Hour
)

// ErrNoTLS is returned by methods that need Config.TLS when it is not set.
var ErrNoTLS = errors.New("broker: Config.TLS has no certificate")

// certificates has the files of Config.TLS, ManagementTLS, MetricsTLS and WebSTOMP.TLS.
type certificates struct{ amqp, management, metrics, webSTOMP secured }

// secured is what a kind of listeners needs for TLS. Without TLS, the Keeper is nil.
type secured struct {
	*certificate.Keeper
	clients ClientCertificates
}

func (c *Config) openCertificates() (all certificates, err error) {
	for _, x := range []struct {
		settings *TLS
		opened   *secured
	}{{&c.TLS, &all.amqp}, {&c.ManagementTLS, &all.management}, {&c.MetricsTLS, &all.metrics}, {&c.WebSTOMP.TLS, &all.webSTOMP}} {
		if x.opened.Keeper, err = x.settings.open(); err != nil {
			return all, err
		}
		x.opened.clients = x.settings.ClientCertificates
	}
	if all.management.Keeper == nil {
		all.management = secured{all.amqp.Keeper, c.TLS.ManagementClientCertificates}
	}
	return all, nil
}

// keepers returns each Keeper once.
func (c *certificates) keepers() []*certificate.Keeper {
	all := slices.Compact([]*certificate.Keeper{c.amqp.Keeper, c.management.Keeper, c.metrics.Keeper, c.webSTOMP.Keeper})
	return slices.DeleteFunc(all, func(k *certificate.Keeper) bool { return k == nil })
}

// soonest returns the Keeper whose certificate expires first, nil without TLS.
func (c *certificates) soonest() *certificate.Keeper {
	all := c.keepers()
	if len(all) == 0 {
		return nil
	}
	return slices.MinFunc(all, func(a, b *certificate.Keeper) int { return a.Expires().Compare(b.Expires()) })
}

func (s secured) config() *tls.Config { return s.Config(s.clients.auth()) }

func (t *TLS) login() certificate.Login {
	return certificate.Login{From: certificate.LoginFrom(t.LoginFrom), Kind: t.LoginSANType, Index: t.LoginSANIndex}
}

func (t *TLS) rules() (*certificate.Rules, error) {
	if t.MaxVersion != 0 && (t.MaxVersion < t.MinVersion || t.MaxVersion > tls.VersionTLS13) {
		return nil, errors.New("broker: TLS.MaxVersion has to be from MinVersion to tls.VersionTLS13")
	}
	if t.MaxChain < 0 {
		return nil, errors.New("broker: TLS.MaxChain has to be 0 (no limit) or more")
	}
	r := &certificate.Rules{MaxVersion: t.MaxVersion, MaxChain: t.MaxChain, NoResumption: t.NoResumption}
	for name := range strings.FieldsSeq(t.Ciphers) {
		s := certificate.Suite(name)
		if s == nil || !certificate.InTLS12(s) {
			return nil, fmt.Errorf("broker: TLS.Ciphers: %.60q is not a safe cipher suite of TLS 1.2", name)
		}
		r.Suites = append(r.Suites, s.ID)
	}
	return r, nil
}

func (t *TLS) open() (*certificate.Keeper, error) {
	if *t == (TLS{}) {
		return nil, nil
	}
	setDefault(&t.MinVersion, tls.VersionTLS12)
	setDefault(&t.ClientCertificates, ClientNone)
	setDefault(&t.ManagementClientCertificates, ClientNone)
	setDefault(&t.LoginFrom, string(certificate.FromSubject))
	switch {
	case t.CertificateFile == "" || t.KeyFile == "":
		return nil, errors.New("broker: TLS needs CertificateFile and KeyFile")
	case t.MinVersion != tls.VersionTLS12 && t.MinVersion != tls.VersionTLS13:
		return nil, errors.New("broker: TLS.MinVersion has to be tls.VersionTLS12 or tls.VersionTLS13")
	}
	if err := t.login().Check(); err != nil {
		return nil, fmt.Errorf("broker: TLS.LoginFrom: %w", err)
	}
	for _, c := range []ClientCertificates{t.ClientCertificates, t.ManagementClientCertificates} {
		switch c {
		case ClientNone:
		case ClientOptional, ClientRequired:
			if t.ClientCAFile == "" {
				return nil, errors.New("broker: to check clients' certificates TLS needs ClientCAFile")
			}
		default:
			return nil, fmt.Errorf("broker: clients' certificates can be %q, %q or %q, not %q", ClientNone, ClientOptional, ClientRequired, c)
		}
	}
	rules, err := t.rules()
	if err != nil {
		return nil, err
	}
	k, err := certificate.Open(certificate.Files{
		Certificate: t.CertificateFile, Key: t.KeyFile, ClientCA: t.ClientCAFile, MinVersion: t.MinVersion, Rules: rules})
	if err != nil {
		return nil, fmt.Errorf("broker: TLS: %w", err)
	}
	return k, nil
}

func (c ClientCertificates) auth() tls.ClientAuthType {
	switch c {
	case ClientOptional:
		return tls.VerifyClientCertIfGiven
	case ClientRequired:
		return tls.RequireAndVerifyClientCert
	}
	return tls.NoClientCert
}

// ReloadCertificates reads the files of Config.TLS again. The broker also does so by itself, within
// seconds after they have changed. After an error, the previous certificates stay in use. Without
// Config.TLS the error is ErrNoTLS.
func (b *Broker) ReloadCertificates() error {
	all := b.certificates.keepers()
	if len(all) == 0 {
		return ErrNoTLS
	}
	var errs []error
	for _, k := range all {
		changed, err := k.Reload()
		if err != nil {
			errs = append(errs, fmt.Errorf("broker: TLS: %w", err))
		}
		if changed {
			b.logger.Info("certificates loaded", "file", k.Files().Certificate, "expires", k.Expires())
		}
	}
	return errors.Join(errs...)
}

func (b *Broker) startWatching() {
	b.watching = make(chan struct{})
	if b.certificates.soonest() == nil {
		close(b.watching)
		b.unwatch = new(context.CancelFunc(func() {}))
		return
	}
	if b.tls.ClientCAFile != "" && b.tls.ClientCertificates == ClientNone && b.tls.ManagementClientCertificates == ClientNone {
		b.logger.Info("the authority for clients' certificates is not used: clients are not asked for a certificate", "file", b.tls.ClientCAFile)
	}
	ctx, cancel := context.WithCancel(context.Background())
	b.unwatch = &cancel
	go func() {
		defer close(b.watching)
		b.watchCertificates(ctx)
	}()
}

func (b *Broker) stopWatching() {
	(*b.unwatch)()
	<-b.watching
}

// watchCertificates reloads changed files, and warns of certificates that expire soon, until ctx
// ends.
func (b *Broker) watchCertificates(ctx context.Context) {
	tick := time.NewTicker(lookForCertificates)
	defer tick.Stop()
	said := time.Time{}
	failed, times := "", 0
	for {
		k := b.certificates.soonest()
		if left := time.Until(k.Expires()); left < expiresSoon && time.Since(said) >= 24*time.Hour {
			said = time.Now()
			level, text := slog.LevelWarn, "the certificate expires soon"
			if left <= 0 {
				level, text = slog.LevelError, "the certificate has expired: clients refuse it"
			}
			b.logger.Log(ctx, level, text, "file", k.Files().Certificate, "expires", k.Expires())
		}
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		// A certificate and its key are usually replaced one after the other, so for a moment they
		// may not match. Only an error that is still there at the next check is logged.
		err := b.ReloadCertificates()
		if err == nil {
			failed = ""
			continue
		}
		if err.Error() != failed {
			failed, times = err.Error(), 0
		}
		if times++; times == 2 {
			b.logger.Warn("cannot use the changed certificates, still using the old ones", "error", err)
		}
	}
}

// transport says how AMQP connections of a listener begin. config is nil without TLS.
func (b *Broker) transport(config *tls.Config) server.Transport {
	t := server.Transport{Proxy: b.proxy, TLS: config, Mechanisms: *b.mechanisms}
	if config != nil && b.tls.ClientCertificates != ClientNone {
		t.Login, t.LoginKind, t.LoginIndex = certificate.LoginFrom(b.tls.LoginFrom), b.tls.LoginSANType, b.tls.LoginSANIndex
	}
	return t
}

// certified returns who an HTTP client is according to its certificate, if it has presented a valid
// one.
func (b *Broker) certified(s *tls.ConnectionState) auth.External {
	if b.tls.ManagementClientCertificates == ClientNone || b.tls.LoginFrom == "" || len(s.VerifiedChains) == 0 {
		return auth.External{}
	}
	// Listeners with settings of their own trust other authorities, which do not vouch for users.
	if b.certificates.management.Keeper != b.certificates.amqp.Keeper || b.certificates.metrics.Keeper != nil {
		return auth.External{}
	}
	name, err := b.tls.login().Name(s.PeerCertificates[0])
	if err != nil {
		return auth.External{Offered: true, Reason: err.Error()}
	}
	return auth.External{Offered: true, User: name}
}

// warnOfExposure logs a warning if other machines can reach a listener and log in with a well-known
// password, or send passwords without encryption.
func (b *Broker) warnOfExposure(a net.Addr, hasTLS bool) {
	tcp, ok := a.(*net.TCPAddr)
	if !ok || tcp.IP.IsLoopback() {
		return
	}
	names, guessable := b.users.Remote()
	if len(guessable) > 0 {
		b.logger.Warn("ANYBODY CAN LOG IN: users with access from other machines have a password that attackers try first",
			"address", a.String(), "users", guessable[:min(len(guessable), 10)])
	}
	if len(names) > 0 && !hasTLS {
		b.logger.Warn("PASSWORDS AND MESSAGES CROSS THE NETWORK UNENCRYPTED: other machines can connect without TLS", "address", a.String())
	}
}

// ServeTLS is like Serve, for clients that use TLS (amqps://). It presents the certificate of
// Config.TLS; without one it closes l and returns ErrNoTLS.
func (b *Broker) ServeTLS(l net.Listener) error {
	if b.certificates.amqp.Keeper == nil {
		l.Close()
		return ErrNoTLS
	}
	return b.serve(l, b.certificates.amqp.config())
}

// ServeManagementTLS is like ServeManagement, with TLS (https://). Without a certificate in
// Config.ManagementTLS or Config.TLS it closes l and returns ErrNoTLS.
func (b *Broker) ServeManagementTLS(l net.Listener) error {
	if b.certificates.management.Keeper == nil {
		l.Close()
		return ErrNoTLS
	}
	return b.serveHTTP(l, b.ManagementHandler(), "https", b.certificates.management.config())
}

// ServeMetricsTLS is like ServeMetrics, with TLS. Without a certificate in Config.MetricsTLS it
// closes l and returns ErrNoTLS.
func (b *Broker) ServeMetricsTLS(l net.Listener) error {
	if b.certificates.metrics.Keeper == nil {
		l.Close()
		return ErrNoTLS
	}
	return b.serveHTTP(l, http.HandlerFunc(b.metricsOnly), "https/prometheus", b.certificates.metrics.config())
}

// certificateStatus describes the certificates for the management API: of several sets, the one
// that expires first.
func (b *Broker) certificateStatus() *status.Certificates {
	k := b.certificates.soonest()
	if k == nil {
		return nil
	}
	files := k.Files()
	server, ca := k.Validity()
	return &status.Certificates{
		File: files.Certificate, CAFile: files.ClientCA, Server: validities(server), CA: validities(ca)}
}

func validities(all []certificate.Period) []status.Validity {
	out := make([]status.Validity, len(all))
	for i, p := range all {
		out[i] = status.Validity{From: p.NotBefore, To: p.NotAfter}
	}
	return out
}
