package config

import (
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/warrenmq/warren/broker"
)

func TestRabbitConfLDAP(t *testing.T) {
	c, err := loadRabbit(`
auth_backends.1 = rabbit_auth_backend_ldap
auth_cache.cache_ttl = 0
auth_ldap.servers.1 = one
auth_ldap.servers.2 = two
auth_ldap.port = 636
auth_ldap.timeout = 2000
auth_ldap.use_ssl = true
auth_ldap.ssl_options.verify = verify_none
auth_ldap.ssl_options.depth = 1
auth_ldap.ssl_options.sni = ldap
auth_ldap.ssl_options.versions.1 = tlsv1.3
auth_ldap.dn_lookup_attribute = mail
auth_ldap.dn_lookup_base = dc=test
auth_ldap.group_lookup_base = none
auth_ldap.dn_lookup_bind.user_dn = uid=broker
auth_ldap.dn_lookup_bind.password = hush
auth_ldap.other_bind = anon
auth_ldap.queries.vhost_access = {exists, "ou=${vhost}"}
`, nil)
	if err != nil {
		t.Fatal(err)
	}
	want := broker.AuthLDAP{
		Servers: []string{"one", "two"}, Port: 636, Timeout: 2 * time.Second, UseTLS: true, SkipVerify: true, CacheTTL: -1,
		TLS: broker.AuthTLS{ServerName: "ldap", OnlyTLS13: true, MaxChain: 3}, LookupAttribute: "mail", LookupBase: "dc=test",
		LookupBind: broker.LDAPBind{DN: "uid=broker", Password: "hush"}, OtherBind: broker.LDAPBind{Anonymous: true}, VHostQuery: `{exists, "ou=${vhost}"}`,
	}
	b := c.Broker(nil, "")
	if !reflect.DeepEqual(b.AuthLDAP, want) || strings.Contains(b.EffectiveConfig, "hush") {
		t.Errorf("got  %+v\nwant %+v\n%s", b.AuthLDAP, want, b.EffectiveConfig)
	}
}

func TestRabbitConfProviders(t *testing.T) {
	c, err := loadRabbit(`
auth_oauth2.scope_prefix = ''
auth_oauth2.discovery_endpoint_params.appid = 12
management.oauth_authorization_endpoint_params.audience = mq
management.oauth_token_endpoint_params.resource = api
`, nil)
	if err != nil {
		t.Fatal(err)
	}
	if o := c.AuthOAuth2; !o.NoScopePrefix || o.DiscoveryParams["appid"] != "12" || o.AuthorizationParams["audience"] != "mq" || o.TokenParams["resource"] != "api" {
		t.Errorf("%+v", o)
	}
}

func TestBackendKeysThatStopTheStart(t *testing.T) {
	for _, line := range []string{
		"auth_backends.1 = rabbit_auth_backend_amqp", "auth_ldap.ssl_options.crl_check = true", "auth_ldap.ssl_options.verify = verify-peer",
		"auth_ldap.queries.vhost = {constant, false}", "auth_ldap.other_bind = nobody", "auth_http.ssl_options.crl_check = peer",
		"auth_oauth2.https.crl_check = true", "auth_oauth2.resource_servers.a.id = a",
	} {
		key, _, _ := strings.Cut(line, " ")
		if _, err := loadRabbit(line, nil); err == nil || !strings.Contains(err.Error(), key) {
			t.Errorf("%s: %v", line, err)
		}
	}
}
