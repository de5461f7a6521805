package broker

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/warrenmq/warren/internal/auth"
	"github.com/warrenmq/warren/internal/auth/httpbackend"
	"github.com/warrenmq/warren/internal/platform/certificate"
)

// AuthBackend is one entry of Config.AuthBackends. Each field names a backend: "internal" (the
// broker's own users), "http" (the server of Config.AuthHTTP), "ldap" (the directory of
// Config.AuthLDAP) or "oauth2" (tokens that Config.AuthOAuth2 accepts).
type AuthBackend struct {
	Login       string // checks who the user is
	Permissions string // decides what the user may do; empty means the backend in Login
}

// AuthHTTP configures the backend "http": an HTTP server that decides who may log in and what they
// may do. It is asked in the way of RabbitMQ's plugin rabbitmq_auth_backend_http, so a server
// written for that plugin works here. Each path is a whole URL. An empty path means the plugin's
// default: http://localhost:8000/auth/user, …/vhost, …/resource and …/topic.
type AuthHTTP struct {
	UserPath, VHostPath, ResourcePath, TopicPath string
	// Post sends requests with POST instead of GET, which keeps passwords out of the logs of
	// proxies.
	Post bool
	// Timeout bounds a whole request, and ConnectTimeout the time to connect. 0 means 15 s for
	// Timeout, and the value of Timeout for ConnectTimeout. If no answer comes in time, access is
	// refused.
	Timeout, ConnectTimeout time.Duration
	// CacheTTL is how long the broker reuses an answer. 0 means 15 s; a negative value disables the
	// cache, so the server is asked for every login and every decision.
	CacheTTL time.Duration
	// CacheRefusals caches refusals, too. Otherwise only positive answers are cached.
	CacheRefusals bool
	// CAFile contains the certificates (PEM) of the authorities to trust instead of the system's.
	// CertificateFile and KeyFile are the certificate and key (PEM) that the broker presents to the
	// server.
	CAFile, CertificateFile, KeyFile string
	TLS                              AuthTLS
}

// authBackends opens the backends that the configuration names; it returns none if there are none.
func (c *Config) authBackends() (all []auth.Backend, err error) {
	sources := map[string]auth.Source{"internal": nil}
	for _, b := range c.AuthBackends {
		for _, name := range []string{b.Login, cmp.Or(b.Permissions, b.Login)} {
			if _, open := sources[name]; open {
				continue
			}
			if sources[name], err = c.authSource(name); err != nil {
				return nil, fmt.Errorf("broker: AuthBackends: %w", err)
			}
		}
		all = append(all, auth.Backend{Login: sources[b.Login], Rights: sources[cmp.Or(b.Permissions, b.Login)]})
	}
	if c.AuthOAuth2.ClientID != "" && loginProvider(c, all) == nil {
		return nil, errors.New("broker: AuthOAuth2.ClientID needs the backend oauth2 in AuthBackends")
	}
	return all, nil
}

func (c *Config) authSource(name string) (auth.Source, error) {
	switch name {
	case "http":
		return c.AuthHTTP.open(c)
	case "ldap":
		return c.AuthLDAP.open(c)
	case "oauth2":
		return c.AuthOAuth2.open(c)
	}
	return nil, fmt.Errorf("there is no backend %.40q, but internal, http, ldap and oauth2", name)
}

func (h AuthHTTP) open(c *Config) (auth.Source, error) {
	const usual = "http://localhost:8000/auth/"
	trust, err := h.TLS.config(certificate.Client{CAFile: h.CAFile, CertFile: h.CertificateFile, KeyFile: h.KeyFile})
	if err != nil {
		return nil, err
	}
	b := httpbackend.Config{
		UserPath: cmp.Or(h.UserPath, usual+"user"), VhostPath: cmp.Or(h.VHostPath, usual+"vhost"),
		ResourcePath: cmp.Or(h.ResourcePath, usual+"resource"), TopicPath: cmp.Or(h.TopicPath, usual+"topic"),
		Post: h.Post, Timeout: h.Timeout, ConnectTimeout: h.ConnectTimeout,
		CacheTTL: max(cmp.Or(h.CacheTTL, httpbackend.DefaultCacheTTL), 0), CacheRefusals: h.CacheRefusals,
		TLS: trust, Logger: c.Logger,
	}
	if c.Clock != nil {
		b.Now = c.Clock.Now
	}
	return httpbackend.New(b)
}

// AuthTLS narrows which servers a backend accepts over TLS. The zero value adds no rule.
type AuthTLS struct {
	// ServerName is the name to expect in the certificate, instead of the host.
	ServerName string
	// OnlyTLS13 refuses TLS 1.2.
	OnlyTLS13 bool
	// MaxChain limits the certificates of a chain, with the server's and the root; 0 means no limit.
	MaxChain int
}

func (t AuthTLS) config(files certificate.Client) (*tls.Config, error) {
	files.ServerName = t.ServerName
	c, err := files.Config()
	if err != nil {
		return nil, err
	}
	if t.OnlyTLS13 {
		c.MinVersion = tls.VersionTLS13
	}
	if t.MaxChain > 0 && !files.Insecure {
		c.VerifyConnection = func(s tls.ConnectionState) error {
			if !slices.ContainsFunc(s.VerifiedChains, func(chain []*x509.Certificate) bool { return len(chain) <= t.MaxChain }) {
				return fmt.Errorf("the server's chain has more than %d certificates", t.MaxChain)
			}
			return nil
		}
	}
	return c, nil
}
