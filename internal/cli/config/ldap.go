package config

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/warrenmq/warren/broker"
)

func ldapSettings() []Setting {
	type ldap = broker.AuthLDAP
	text := func(name, arg, usage string, field func(*ldap) *string) Setting {
		return textSetting("auth_ldap."+name, arg, usage, func(c *Config) *string { return field(&c.AuthLDAP) })
	}
	servers := listSetting("auth_ldap.servers", "HOST", "LDAP server; repeat for more, which are tried in turn",
		func(c *Config) *[]string { return &c.AuthLDAP.Servers }, nil)
	return slices.Concat([]Setting{
		servers,
		wholeSetting("auth_ldap.port", "port of the LDAP servers; 0 for 389", 0, 65535, func(c *Config) *int { return &c.AuthLDAP.Port }),
		span("auth_ldap.timeout", "time in which LDAP has to decide; otherwise the broker refuses the request; 0 for 15s", 0, time.Hour, func(c *Config) *time.Duration { return &c.AuthLDAP.Timeout }),
		span("auth_ldap.idle_timeout", "time after which an unused connection to it is closed; 0 for 5m", 0, 365*24*time.Hour, func(c *Config) *time.Duration { return &c.AuthLDAP.IdleTimeout }),
		wholeSetting("auth_ldap.connection_pool_size", "most connections to it; 0 for 64", 0, 65535, func(c *Config) *int { return &c.AuthLDAP.MaxConnections }),
		text("user_dn_pattern", "PATTERN", "a user's DN, or the value of dn_lookup_attribute; ${username} by default", func(l *ldap) *string { return &l.UserDNPattern }),
		text("user_bind_pattern", "PATTERN", "name with which a user binds, instead of user_dn_pattern", func(l *ldap) *string { return &l.UserBindPattern }),
		text("dn_lookup_attribute", "NAME", "attribute by which a user's entry is found", func(l *ldap) *string { return &l.LookupAttribute }),
		text("dn_lookup_base", "DN", "where the entries of users are", func(l *ldap) *string { return &l.LookupBase }),
		text("group_lookup_base", "DN", "where nested groups are, instead of dn_lookup_base", func(l *ldap) *string { return &l.GroupBase }),
	},
		ldapBindSettings("dn_lookup_bind", "search for a user's entry", func(c *Config) *broker.LDAPBind { return &c.AuthLDAP.LookupBind }),
		ldapBindSettings("other_bind", "run the queries", func(c *Config) *broker.LDAPBind { return &c.AuthLDAP.OtherBind }),
		[]Setting{
			text("vhost_access_query", "QUERY", "who may open a virtual host; everybody by default", func(l *ldap) *string { return &l.VHostQuery }),
			text("resource_access_query", "QUERY", "who may use a queue or an exchange; everybody by default", func(l *ldap) *string { return &l.ResourceQuery }),
			text("topic_access_query", "QUERY", "who may use a routing key at a topic exchange; everybody by default", func(l *ldap) *string { return &l.TopicQuery }),
			text("tag_queries", "QUERIES", "who has which tags; nobody by default", func(l *ldap) *string { return &l.TagQueries }),
			boolSetting("auth_ldap.use_ssl", "connect to the LDAP server with TLS (LDAPS)", func(c *Config) *bool { return &c.AuthLDAP.UseTLS }),
			boolSetting("auth_ldap.use_starttls", "change to TLS after connecting to it", func(c *Config) *bool { return &c.AuthLDAP.UseStartTLS }),
			text("ca", "FILE", "certificates (PEM) of the authorities to trust for it, instead of the system's", func(l *ldap) *string { return &l.CAFile }),
			text("cert", "FILE", "client certificate (PEM) that the broker presents to it", func(l *ldap) *string { return &l.CertificateFile }),
			text("key", "FILE", "key (PEM, without a password) of that certificate", func(l *ldap) *string { return &l.KeyFile }),
			boolSetting("auth_ldap.skip_verify", "accept any certificate of the LDAP server", func(c *Config) *bool { return &c.AuthLDAP.SkipVerify }),
		},
		backendTLSSettings("auth_ldap", func(c *Config) *broker.AuthTLS { return &c.AuthLDAP.TLS }))
}

func ldapBindSettings(name, task string, field func(*Config) *broker.LDAPBind) []Setting {
	key := "auth_ldap." + name
	password := textSetting(key+"_password", "TEXT", "password of that account; not printed", func(c *Config) *string { return &field(c).Password })
	password.get = nil
	return []Setting{
		boolSetting(key+"_anonymous", task+" anonymously, not as the user", func(c *Config) *bool { return &field(c).Anonymous }),
		textSetting(key+"_user_dn", "DN", "account with which to "+task+", not as the user", func(c *Config) *string { return &field(c).DN }),
		password,
	}
}

// alsoForLDAP makes a setting of the HTTP backend's cache hold for the LDAP backend, too.
func alsoForLDAP(s Setting) Setting {
	set := s.set
	s.set = func(c *Config, values []string) error {
		err := set(c, values)
		h := c.authHTTP()
		c.AuthLDAP.CacheTTL, c.AuthLDAP.CacheRefusals = h.CacheTTL, h.CacheRefusals
		if h.CacheTTL == defaultAuthHTTP().CacheTTL {
			c.AuthLDAP.CacheTTL = 0 // as if it were not set
		}
		return err
	}
	return s
}

func rabbitLDAP() []rabbitSetting {
	const p = "auth_ldap."
	all := []rabbitSetting{
		{key: p + "servers", ours: true, set: func(_ *rabbitConf, _, value string) error {
			if value != "none" {
				return errors.New("want none, or a server with a number, such as auth_ldap.servers.1 = ldap.example.com")
			}
			return nil
		}},
		{key: p + "servers.*", set: addTo(p + "servers")},
		{key: p + "timeout", set: ldapTimeout(p+"timeout", "a login or a decision may take 15 s"), ours: true},
		{key: p + "idle_timeout", set: ldapTimeout(p+"idle_timeout", "an unused connection is closed after 5 min"), ours: true},
		{key: p + "log", why: "the log says why a login is refused, and never shows the traffic"},
		{key: p + "anon_auth", why: "an empty password is always refused"},
		{key: p + "queries.vhost_access", set: ldapQuery(p + "vhost_access_query")}, {key: p + "queries.resource_access", set: ldapQuery(p + "resource_access_query")},
		{key: p + "queries.topic_access", set: ldapQuery(p + "topic_access_query")}, {key: p + "queries.tags", set: ldapQuery(p + "tag_queries")},
		{key: p + "ssl_options", why: "it sets no options"},
		{key: p + "ssl_options.certfile", set: to(p + "cert")}, {key: p + "ssl_options.keyfile", set: to(p + "key")},
		{key: p + "ssl_options.verify", set: func(r *rabbitConf, _, value string) error {
			if value != "verify_none" && value != "verify_peer" {
				return fmt.Errorf("%.40q is neither verify_peer nor verify_none", value)
			}
			return r.put(p+"skip_verify", strconv.FormatBool(value == "verify_none"))
		}},
		{key: p + "*", refuse: "the LDAP backend has no such setting; remove it"},
	}
	for _, name := range []string{"port", "connection_pool_size", "user_dn_pattern"} {
		all = append(all, rabbitSetting{key: p + name, set: to(p + name), ours: true})
	}
	for _, name := range []string{"use_ssl", "use_starttls"} {
		all = append(all, rabbitSetting{key: p + name, set: toTruth(p + name), ours: true})
	}
	for _, name := range []string{"user_bind_pattern", "dn_lookup_attribute", "dn_lookup_base", "group_lookup_base"} {
		all = append(all, rabbitSetting{key: p + name, set: unlessNone(p + name), ours: true})
	}
	for _, key := range []string{p + "dn_lookup_bind", p + "other_bind"} {
		all = append(all,
			rabbitSetting{key: key, set: func(r *rabbitConf, _, value string) error {
				if value != "as_user" && value != "anon" {
					return errors.New("want as_user or anon, or the keys user_dn and password below this one")
				}
				return r.put(key+"_anonymous", strconv.FormatBool(value == "anon"))
			}},
			rabbitSetting{key: key + ".user_dn", set: to(key + "_user_dn")}, rabbitSetting{key: key + ".password", set: to(key + "_password")})
	}
	return append(all, rabbitBackendTLS(p+"ssl_options.", "auth_ldap")...) // the first entry for verify wins
}

func ldapTimeout(key, instead string) func(*rabbitConf, string, string) error {
	return func(r *rabbitConf, rest, value string) error {
		switch value {
		case "infinity":
			return noEffect(instead)
		case "0": // at once; our 0 is the default
			value = "1"
		}
		return milliseconds(key)(r, rest, value)
	}
}

// ldapQuery refuses an empty query, which would allow everything.
func ldapQuery(key string) func(*rabbitConf, string, string) error {
	return func(r *rabbitConf, _, value string) error {
		if value == "" {
			return errors.New("the query is empty")
		}
		return r.put(key, value)
	}
}
