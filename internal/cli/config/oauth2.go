package config

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/warrenmq/warren/broker"
)

func oauth2Settings() []Setting {
	text := func(name, arg, usage string, field func(*broker.AuthOAuth2) *string) Setting {
		return textSetting("auth_oauth2."+name, arg, usage, func(c *Config) *string { return field(&c.AuthOAuth2) })
	}
	list := func(name, usage string, field func(*broker.AuthOAuth2) *[]string) Setting {
		return listSetting("auth_oauth2."+name, "NAME", usage+"; repeat for more", func(c *Config) *[]string { return field(&c.AuthOAuth2) }, nil)
	}
	audience := boolSetting("auth_oauth2.verify_aud", "whether the audience of a token has to contain the broker", func(c *Config) *bool { return &c.verifyAudience })
	return append([]Setting{
		text("resource_server_id", "NAME", "the broker's name in the audience of tokens; required for the backend oauth2", func(o *broker.AuthOAuth2) *string { return &o.ResourceServerID }),
		text("scope_prefix", "TEXT", "prefix of scopes for the broker, instead of resource_server_id and a dot", func(o *broker.AuthOAuth2) *string { return &o.ScopePrefix }),
		boolSetting("auth_oauth2.no_scope_prefix", "scopes have no prefix", func(c *Config) *bool { return &c.AuthOAuth2.NoScopePrefix }),
		text("issuer", "URL", "URL of the token provider, from which the broker gets the keys (OpenID Connect)", func(o *broker.AuthOAuth2) *string { return &o.Issuer }),
		text("discovery_endpoint_path", "PATH", "where the provider's description is, below the issuer, instead of .well-known/openid-configuration", func(o *broker.AuthOAuth2) *string { return &o.DiscoveryPath }),
		params("auth_oauth2.discovery_endpoint_params", "parameter of the request for that description", func(o *broker.AuthOAuth2) *map[string]string { return &o.DiscoveryParams }),
		text("jwks_uri", "URL", "URL of the keys, if the broker should not ask the issuer for it", func(o *broker.AuthOAuth2) *string { return &o.JWKSURL }),
		pairs("auth_oauth2.signing_keys", "ID=FILE", "additional key (PEM) for tokens with the key id ID", func(c *Config, all map[string]string) error {
			c.AuthOAuth2.KeyFiles = all
			return nil
		}, func(c *Config) map[string]string { return c.AuthOAuth2.KeyFiles }),
		text("default_key", "ID", "id of the key for tokens without a key id", func(o *broker.AuthOAuth2) *string { return &o.DefaultKey }),
		list("algorithms", "allowed signature algorithm, such as RS256; by default all that use a public key", func(o *broker.AuthOAuth2) *[]string { return &o.Algorithms }),
		audience,
		list("preferred_username_claims", "claim with the user's name, to use instead of sub and client_id", func(o *broker.AuthOAuth2) *[]string { return &o.UsernameClaims }),
		wordsSetting("auth_oauth2.additional_scopes_key", "CLAIMS", "additional claims that contain scopes, separated by spaces; a dot selects a member of a claim",
			func(c *Config) *[]string { return &c.AuthOAuth2.ScopeClaims }),
		pairs("auth_oauth2.scope_aliases", "ALIAS=SCOPES", "scope that stands for others, which are separated by spaces", func(c *Config, all map[string]string) error {
			c.AuthOAuth2.ScopeAliases = nil
			for alias, scopes := range all {
				if c.AuthOAuth2.ScopeAliases == nil {
					c.AuthOAuth2.ScopeAliases = map[string][]string{}
				}
				c.AuthOAuth2.ScopeAliases[alias] = strings.Fields(scopes)
			}
			return nil
		}, func(c *Config) map[string]string {
			all := map[string]string{}
			for alias, scopes := range c.AuthOAuth2.ScopeAliases {
				all[alias] = strings.Join(scopes, " ")
			}
			return all
		}),
		text("ca", "FILE", "certificates (PEM) of the authorities to trust for connections to the provider, instead of the system's", func(o *broker.AuthOAuth2) *string { return &o.CAFile }),
	}, backendTLSSettings("auth_oauth2", func(c *Config) *broker.AuthTLS { return &c.AuthOAuth2.TLS })...)
}

// params makes a setting for the parameters of a request to the provider.
func params(key, usage string, field func(*broker.AuthOAuth2) *map[string]string) Setting {
	return pairs(key, "NAME=VALUE", usage, func(c *Config, all map[string]string) error {
		*field(&c.AuthOAuth2) = all
		return nil
	}, func(c *Config) map[string]string { return *field(&c.AuthOAuth2) })
}

// wordsSetting is a list that is written as one text with spaces.
func wordsSetting(key, arg, usage string, field func(*Config) *[]string) Setting {
	s := setting(key, arg, usage)
	s.set = func(c *Config, values []string) error {
		*field(c) = append([]string(nil), strings.Fields(values[0])...)
		return nil
	}
	s.get = func(c *Config) any { return strings.Join(*field(c), " ") }
	return s
}

// pageSettings are for the login of the web page. They are top-level keys, which come before the
// tables of the file.
func pageSettings() []Setting {
	scopes := wordsSetting("management_oauth_scopes", "SCOPES", "scopes that the login with a browser asks for, separated by spaces; openid if none are set",
		func(c *Config) *[]string { return &c.AuthOAuth2.LoginScopes })
	secret := textSetting("management_oauth_client_secret", "TEXT", "the broker's secret at the token provider, if it has one; not printed", func(c *Config) *string { return &c.AuthOAuth2.ClientSecret })
	secret.get = nil
	return []Setting{
		textSetting("management_oauth_client_id", "NAME", "the broker's name as a client of the token provider; with it, users of the web page can log in there", func(c *Config) *string { return &c.AuthOAuth2.ClientID }),
		secret, scopes,
		params("management_oauth_authorization_endpoint_params", "further parameter for the provider's login page, such as audience=mq", func(o *broker.AuthOAuth2) *map[string]string { return &o.AuthorizationParams }),
		params("management_oauth_token_endpoint_params", "further parameter of that login's request for the token", func(o *broker.AuthOAuth2) *map[string]string { return &o.TokenParams }),
	}
}

// pairs makes a setting for a list of NAME=VALUE.
func pairs(key, arg, usage string, set func(*Config, map[string]string) error, get func(*Config) map[string]string) Setting {
	s := setting(key, arg, usage+"; repeat for more")
	s.List = true
	s.set = func(c *Config, values []string) error {
		var all map[string]string
		for _, v := range values {
			name, value, ok := strings.Cut(v, "=")
			if !ok || name == "" || strings.TrimSpace(value) == "" {
				return fmt.Errorf("%.100q is not of the form %s", v, arg)
			}
			if all == nil {
				all = map[string]string{}
			}
			all[name] = value
		}
		return set(c, all)
	}
	s.get = func(c *Config) any {
		var all []string
		for name, value := range get(c) {
			all = append(all, name+"="+value)
		}
		slices.Sort(all)
		return all
	}
	return s
}

// authOAuth2 returns the settings in the form that the broker takes.
func (c *Config) authOAuth2() broker.AuthOAuth2 {
	o := c.AuthOAuth2
	o.SkipAudience = !c.verifyAudience
	return o
}

func rabbitOAuth2() []rabbitSetting {
	const oneProvider = "warren has one provider and one resource server; set auth_oauth2.issuer and auth_oauth2.resource_server_id instead"
	const described = "the provider's description names its endpoints"
	all := []rabbitSetting{
		{key: "management.oauth_client_id", set: to("management_oauth_client_id")},
		{key: "management.oauth_client_secret", set: to("management_oauth_client_secret")},
		{key: "management.oauth_scopes", set: to("management_oauth_scopes")},
		{key: "management.oauth_enabled", why: "the page offers the login if there is a management.oauth_client_id"},
		{key: "management.oauth_provider_url", why: "users log in at auth_oauth2.issuer"},
		{key: "auth_oauth2.jwks_url", set: to("auth_oauth2.jwks_uri")},
		{key: "management.oauth_authorization_endpoint_params.*", set: addPair("management_oauth_authorization_endpoint_params")},
		{key: "management.oauth_token_endpoint_params.*", set: addPair("management_oauth_token_endpoint_params")},
		{key: "management.oauth_response_type", why: "the login uses the authorization code flow"},
		{key: "management.oauth_initiated_logon_type", why: "the login begins on the broker's page"},
		{key: "management.oauth_metadata_url", why: "the provider's description is at auth_oauth2.issuer and auth_oauth2.discovery_endpoint_path"},
		{key: "management.oauth_resource_servers.*", refuse: oneProvider},
		{key: "auth_oauth2.signing_keys.*", set: addPair("auth_oauth2.signing_keys")},
		{key: "auth_oauth2.discovery_endpoint_params.*", set: addPair("auth_oauth2.discovery_endpoint_params")},
		{key: "auth_oauth2.scope_prefix", ours: true, set: func(r *rabbitConf, _, value string) error {
			if value == "" || value == "''" || value == `""` {
				return r.put("auth_oauth2.no_scope_prefix", "true")
			}
			return r.put("auth_oauth2.scope_prefix", value)
		}},
		{key: "auth_oauth2.algorithms.*", set: addTo("auth_oauth2.algorithms")},
		{key: "auth_oauth2.preferred_username_claims.*", set: addTo("auth_oauth2.preferred_username_claims")},
		{key: "auth_oauth2.scope_aliases.*", set: (*rabbitConf).addAlias},
	}
	for _, name := range []string{"resource_server_id", "discovery_endpoint_path", "issuer", "jwks_uri", "default_key", "verify_aud", "additional_scopes_key"} {
		all = append(all, rabbitSetting{key: "auth_oauth2." + name, set: to("auth_oauth2." + name), ours: true})
	}
	return slices.Concat(all, rabbitBackendTLS("auth_oauth2.https.", "auth_oauth2"), []rabbitSetting{
		{key: "auth_oauth2.https.peer_verification", set: alwaysVerified},
		{key: "auth_oauth2.require_exp", why: "a token always needs an expiry time"},
		{key: "auth_oauth2.resource_server_type", why: "permissions come from scopes alone, not from authorization_details"},
		{key: "auth_oauth2.token_endpoint", why: described}, {key: "auth_oauth2.authorization_endpoint", why: described},
		{key: "auth_oauth2.end_session_endpoint", why: "logging out ends the login at the broker, not at the provider"},
		{key: "auth_oauth2.resource_servers.*", refuse: oneProvider}, {key: "auth_oauth2.oauth_providers.*", refuse: oneProvider},
		{key: "auth_oauth2.default_oauth_provider", refuse: oneProvider},
		{key: "auth_oauth2.*", refuse: "the OAuth 2 backend has no such setting; remove it"},
	})
}

// addTo makes the function for a key that gives one element of a list of ours.
func addTo(ours string) func(*rabbitConf, string, string) error {
	return func(r *rabbitConf, _, value string) error { r.lists[ours] = append(r.lists[ours], value); return nil }
}

// addPair is addTo for a list of NAME=VALUE, where the name is the end of the key.
func addPair(ours string) func(*rabbitConf, string, string) error {
	return func(r *rabbitConf, name, value string) error { return addTo(ours)(r, "", name+"="+value) }
}

// addAlias reads ALIAS = SCOPES, or N.alias and N.scope for names that cannot be part of
// a key.
func (r *rabbitConf) addAlias(rest, value string) error {
	number, part, two := strings.Cut(rest, ".")
	if !two || part != "alias" && part != "scope" {
		r.lists["auth_oauth2.scope_aliases"] = append(r.lists["auth_oauth2.scope_aliases"], rest+"="+value)
		return nil
	}
	a := r.aliases[number]
	if part == "alias" {
		a.name = value
	} else {
		a.scopes = value
	}
	r.aliases[number] = a
	return nil
}

type rabbitAlias struct{ name, scopes string }

// putOAuth2 applies the settings that are spread over several lines.
func (r *rabbitConf) putOAuth2() error {
	for _, number := range slices.Sorted(maps.Keys(r.aliases)) {
		a := r.aliases[number]
		if a.name == "" || a.scopes == "" {
			return errors.New("auth_oauth2.scope_aliases." + number + " needs both alias and scope")
		}
		r.lists["auth_oauth2.scope_aliases"] = append(r.lists["auth_oauth2.scope_aliases"], a.name+"="+a.scopes)
	}
	for _, key := range slices.Sorted(maps.Keys(r.lists)) {
		if err := r.put(key, r.lists[key]...); err != nil {
			return err
		}
	}
	return nil
}
