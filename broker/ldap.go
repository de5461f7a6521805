package broker

import (
	"cmp"
	"errors"
	"net"
	"strconv"
	"time"

	"github.com/warrenmq/warren/internal/auth"
	"github.com/warrenmq/warren/internal/auth/httpbackend"
	"github.com/warrenmq/warren/internal/auth/ldap"
	"github.com/warrenmq/warren/internal/platform/certificate"
)

// AuthLDAP configures the backend "ldap": a directory that checks passwords and decides what users
// may do. The settings are those of RabbitMQ's plugin rabbitmq_auth_backend_ldap, and
// docs/run/logins.md explains them.
type AuthLDAP struct {
	// Servers are host names or addresses. The next one is tried if one cannot be reached. Port is
	// the port of all of them; 0 means 389.
	Servers []string
	Port    int
	// UseTLS connects with TLS (LDAPS). UseStartTLS changes to TLS before anything else is sent.
	UseTLS, UseStartTLS bool
	// CAFile contains the certificates (PEM) of the authorities to trust instead of the system's.
	// CertificateFile and KeyFile are the certificate and key (PEM) that the broker presents.
	CAFile, CertificateFile, KeyFile string
	// SkipVerify accepts any certificate of a server.
	SkipVerify bool
	TLS        AuthTLS
	// Timeout bounds a login or a decision; 0 means 15 s. If no answer comes in time, access is
	// refused. IdleTimeout is how long an unused connection stays open; 0 means 5 min.
	Timeout, IdleTimeout time.Duration
	// MaxConnections limits the connections to the directory; 0 means 64.
	MaxConnections int
	// UserDNPattern makes a user's DN of the name; empty means ${username}. With LookupAttribute it
	// makes the value to search for. UserBindPattern, if set, makes the name for the bind.
	UserDNPattern, UserBindPattern string
	// LookupAttribute makes the broker search for a user's entry below LookupBase. GroupBase is
	// where nested groups are; empty means LookupBase.
	LookupAttribute, LookupBase, GroupBase string
	// LookupBind is who searches for a user's entry, and OtherBind who runs the queries.
	LookupBind, OtherBind LDAPBind
	// The queries are Erlang terms. An empty one allows everything, or gives no tags.
	VHostQuery, ResourceQuery, TopicQuery, TagQueries string
	// CacheTTL and CacheRefusals are as in AuthHTTP.
	CacheTTL      time.Duration
	CacheRefusals bool
}

// LDAPBind says as whom the broker asks a directory: anonymously, as an account of its own, or,
// with the zero value, as the user who logs in.
type LDAPBind struct {
	Anonymous    bool
	DN, Password string
}

func (l AuthLDAP) open(c *Config) (auth.Source, error) {
	trust, err := l.TLS.config(certificate.Client{CAFile: l.CAFile, CertFile: l.CertificateFile, KeyFile: l.KeyFile, Insecure: l.SkipVerify})
	if err != nil {
		return nil, err
	}
	b := ldap.Config{
		LDAPS: l.UseTLS, StartTLS: l.UseStartTLS, TLS: trust, Timeout: l.Timeout, IdleTimeout: l.IdleTimeout, MaxConnections: l.MaxConnections,
		UserDNPattern: l.UserDNPattern, UserBindPattern: l.UserBindPattern,
		LookupAttribute: l.LookupAttribute, LookupBase: l.LookupBase, GroupBase: l.GroupBase,
		LookupBind: ldap.Bind(l.LookupBind), OtherBind: ldap.Bind(l.OtherBind),
		VhostQuery: l.VHostQuery, ResourceQuery: l.ResourceQuery, TopicQuery: l.TopicQuery, TagQueries: l.TagQueries,
		CacheTTL: max(cmp.Or(l.CacheTTL, httpbackend.DefaultCacheTTL), 0), CacheRefusals: l.CacheRefusals, Logger: c.Logger,
	}
	for _, host := range l.Servers {
		if _, _, err := net.SplitHostPort(host); err == nil || host == "" {
			return nil, errors.New("LDAP: a server is a host name or an address, without a scheme or a port")
		}
		b.Servers = append(b.Servers, net.JoinHostPort(host, strconv.Itoa(cmp.Or(l.Port, 389))))
	}
	if c.Clock != nil {
		b.Now = c.Clock.Now
	}
	return ldap.New(b)
}
