package config

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/warrenmq/warren/broker"
)

// authBackendNames returns the names that auth_backends may contain.
func authBackendNames() []string { return []string{"internal", "http", "ldap", "oauth2"} }

// backendsSetting is separate from authSettings, because the backends have their own
// tables in the file.
func backendsSetting() Setting {
	s := setting("auth_backends", "NAME", "backends that check logins, in this order: internal (the broker's users), http, ldap or oauth2; to check logins and permissions with different backends, write LOGIN/PERMISSIONS, such as http/internal")
	s.Flag, s.List = "auth-backend", true
	s.set = func(c *Config, values []string) error {
		var all []broker.AuthBackend
		for _, v := range values {
			login, permissions, two := strings.Cut(v, "/")
			if !two {
				permissions = login
			}
			for _, name := range []string{login, permissions} {
				if !slices.Contains(authBackendNames(), name) {
					return fmt.Errorf("there is no backend %.40q, but %s", name, inSentence(authBackendNames()))
				}
			}
			all = append(all, broker.AuthBackend{Login: login, Permissions: permissions})
		}
		if len(all) == 0 {
			return errors.New("names no backend; give at least one, such as internal")
		}
		c.AuthBackends = all
		return nil
	}
	s.get = func(c *Config) any {
		var all []string
		for _, b := range c.AuthBackends {
			if b.Login != b.Permissions {
				b.Login += "/" + b.Permissions
			}
			all = append(all, b.Login)
		}
		return all
	}
	return s
}

func defaultAuthHTTP() broker.AuthHTTP {
	const at = "http://localhost:8000/auth/"
	return broker.AuthHTTP{
		UserPath: at + "user", VHostPath: at + "vhost", ResourcePath: at + "resource", TopicPath: at + "topic",
		Timeout: 15 * time.Second, ConnectTimeout: 15 * time.Second, CacheTTL: 15 * time.Second,
	}
}

func authSettings() []Setting {
	path := func(name, usage string, field func(*broker.AuthHTTP) *string) Setting {
		return textSetting("auth_http."+name, "URL", usage, func(c *Config) *string { return field(&c.AuthHTTP) })
	}
	method := setting("auth_http.http_method", "WORD", "HTTP method of requests to the HTTP backend: get or post")
	method.set = func(c *Config, values []string) error {
		if values[0] != "get" && values[0] != "post" {
			return fmt.Errorf("%.40q is neither get nor post", values[0])
		}
		c.AuthHTTP.Post = values[0] == "post"
		return nil
	}
	method.get = func(c *Config) any {
		if c.AuthHTTP.Post {
			return "post"
		}
		return "get"
	}
	return slices.Concat([]Setting{
		path("user_path", "URL at which the HTTP backend checks a name and a password", func(h *broker.AuthHTTP) *string { return &h.UserPath }),
		path("vhost_path", "URL at which it checks whether a user may open a virtual host", func(h *broker.AuthHTTP) *string { return &h.VHostPath }),
		path("resource_path", "URL at which it checks a permission on a queue or an exchange", func(h *broker.AuthHTTP) *string { return &h.ResourcePath }),
		path("topic_path", "URL at which it checks a permission on a routing key at a topic exchange", func(h *broker.AuthHTTP) *string { return &h.TopicPath }),
		method,
		span("auth_http.request_timeout", "time in which the HTTP backend has to answer; otherwise the broker refuses the request", 100*time.Millisecond, time.Hour,
			func(c *Config) *time.Duration { return &c.AuthHTTP.Timeout }),
		span("auth_http.connection_timeout", "time in which a connection to it has to be established", 100*time.Millisecond, time.Hour,
			func(c *Config) *time.Duration { return &c.AuthHTTP.ConnectTimeout }),
		textSetting("auth_http.ca", "FILE", "certificates (PEM) of the authorities to trust for TLS connections to it, instead of the system's",
			func(c *Config) *string { return &c.AuthHTTP.CAFile }),
		textSetting("auth_http.cert", "FILE", "client certificate (PEM) that the broker presents to it", func(c *Config) *string { return &c.AuthHTTP.CertificateFile }),
		textSetting("auth_http.key", "FILE", "key (PEM, without a password) of that certificate", func(c *Config) *string { return &c.AuthHTTP.KeyFile }),
	}, backendTLSSettings("auth_http", func(c *Config) *broker.AuthTLS { return &c.AuthHTTP.TLS }), ldapSettings(), []Setting{
		alsoForLDAP(span("auth_cache.cache_ttl", "how long to cache answers of the HTTP and LDAP backends; 0 to ask each time", 0, 24*time.Hour,
			func(c *Config) *time.Duration { return &c.AuthHTTP.CacheTTL })),
		alsoForLDAP(boolSetting("auth_cache.cache_refusals", "cache refusals of these backends, too", func(c *Config) *bool { return &c.AuthHTTP.CacheRefusals })),
	})
}

// authHTTP returns the settings in the form that the broker takes. There, 0 means the
// default.
func (c *Config) authHTTP() broker.AuthHTTP {
	h := c.AuthHTTP
	h.CacheTTL = cmp.Or(h.CacheTTL, -1)
	return h
}
