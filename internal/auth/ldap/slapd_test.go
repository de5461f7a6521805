package ldap

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/warrenmq/warren/internal/auth"
	"github.com/warrenmq/warren/internal/auth/rights"
	"github.com/warrenmq/warren/internal/core/exchange"
)

const (
	people = "uid=${username},ou=people,dc=test"
	admins = `{in_group, "cn=admins,ou=groups,dc=test"}`
	absent = `{in_group, "cn=absent,ou=groups,dc=test"}`
)

// slapd returns the URL that test/peers/slapd-debian.sh prints.
func slapd(t *testing.T) *url.URL {
	u, err := url.Parse(os.Getenv("WARREN_TEST_LDAP"))
	if err != nil || u.Host == "" {
		t.Skip("WARREN_TEST_LDAP is not set; test/peers/slapd-debian.sh start prints it")
	}
	return u
}

func open(t *testing.T, c Config) *Backend {
	t.Helper()
	if c.Servers == nil {
		c.Servers = []string{slapd(t).Host}
	}
	if c.Timeout == 0 {
		c.Timeout = time.Minute
	}
	b, err := New(c)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(b.Close)
	return b
}

func login(t *testing.T, b *Backend, name string) (auth.Identity, error) {
	return b.Login(t.Context(), auth.Attempt{Name: name, Password: name + "-secret"})
}

func outcome(err error) string {
	switch {
	case errors.Is(err, auth.ErrUnavailable):
		return "no answer"
	case err != nil:
		return "refused"
	}
	return "in"
}

func TestLogins(t *testing.T) {
	account, anonymous := Bind{DN: "uid=broker,dc=test", Password: "broker-secret"}, Bind{Anonymous: true}
	byPattern := Config{UserDNPattern: people}
	by := func(attribute string, as Bind) Config {
		return Config{LookupAttribute: attribute, LookupBase: "ou=people,dc=test", LookupBind: as}
	}
	after, withOther := by("uid", Bind{}), by("uid", Bind{})
	after.UserBindPattern, withOther.OtherBind = people, account
	const none = "(certificate)"
	for _, c := range []struct {
		config               Config
		name, password, want string
	}{
		{byPattern, "anna", "anna-secret", "in"}, {byPattern, "anna", "wrong", "refused"}, {byPattern, "anna", "", "refused"},
		{byPattern, "nobody", "x", "refused"}, {byPattern, "doe, j (x)", "doe, j (x)-secret", "in"},
		{byPattern, "carl,ou=former", "carl-secret", "refused"}, {byPattern, "anna", none, "refused"},
		{Config{}, "uid=anna,ou=people,dc=test", "anna-secret", "in"}, {Config{}, "anna", "anna-secret", "refused"},
		{Config{UserDNPattern: "uid=${ad_user},ou=${ad_domain},dc=test"}, `people\anna`, "anna-secret", "in"},
		{Config{UserDNPattern: "uid=${ad_user},ou=people,dc=test"}, "anna", "anna-secret", "refused"},
		{by("mail", account), "anna@test", "anna-secret", "in"}, {by("mail", account), "anna@test", "ben-secret", "refused"},
		{by("mail", account), "twins@test", "anna-secret", "refused"}, {by("mail", account), "ann*", "anna-secret", "refused"},
		{by("uid", account), "uid=broker,dc=test", "broker-secret", "refused"}, {by("uid", anonymous), "doe, j (x)", "doe, j (x)-secret", "in"},
		{by("uid", Bind{DN: account.DN, Password: "wrong"}), "anna", "anna-secret", "no answer"},
		{after, "anna", "anna-secret", "in"}, {after, "anna", "wrong", "refused"},
		{withOther, "anna", none, "in"}, {withOther, "nobody", none, "refused"},
	} {
		a := auth.Attempt{Name: c.name, Password: c.password}
		if c.password == none {
			a = auth.Attempt{Name: c.name, NoPassword: true}
		}
		who, err := open(t, c.config).Login(t.Context(), a)
		if outcome(err) != c.want || err == nil && (who.Name != c.name || who.Grants.In("/", nil) == nil) {
			t.Errorf("%q with %q: %v, want %s (%+v)", c.name, c.password, err, c.want, c.config)
		}
	}
}

// TestQueries asks who may read the queue "orders.eu" in the virtual host "shop".
func TestQueries(t *testing.T) {
	const anna, ben, doe = "anna", "ben", "doe, j (x)"
	all := []string{anna, ben, doe}
	for query, want := range map[string][]string{
		`{constant, false}`:                                nil,
		`{exists, "cn=${vhost},ou=groups,dc=test"}`:        all,
		`{exists, "cn=${name},ou=groups,dc=test"}`:         nil,
		`{in_group, "cn=${vhost},ou=groups,dc=test"}`:      all,
		`{in_group, "cn=shop,ou=groups,dc=test", "owner"}`: nil,
		admins:                    {anna},
		`{'not', ` + admins + `}`: {ben, doe},
		`{'not', ` + absent + `}`: nil,
		`{'or', [` + absent + `,` + admins + `]}`:                                           {anna},
		`{'and', [{constant, true},` + admins + `]}`:                                        {anna},
		`{in_group, "cn=staff,ou=groups,dc=test"}`:                                          nil,
		`{in_group_nested, "CN=Staff,ou=groups,dc=test"}`:                                   {ben},
		`{in_group_nested, "cn=admins,ou=groups,dc=test"}`:                                  {anna}, // ben's groups form a cycle
		`{in_group_nested, "cn=staff,ou=groups,dc=test", "member", single_level}`:           nil,
		`{for, [{permission, write, {constant, true}}, {resource, queue, ` + admins + `}]}`: {anna},
		`{for, [{username, <<"ben">>, {constant, true}}]}`:                                  {ben},
		`{'not', {for, []}}`: nil,
		`{equals, "${username}@test", {attribute, "${user_dn}", "mail"}}`:        {anna, ben},
		`{match, {string, "${name}"}, {attribute, "${user_dn}", "description"}}`: {anna},
		`{match, {attribute, "${user_dn}", "MAIL"}, "^b"}`:                       {ben},
		`{match, "${username}", "^${username}$"}`:                                all,
		`{match, "ordersXeu", "${name}"}`:                                        nil,
		`{'not', {equals, "${routing_key}", "x"}}`:                               nil,
	} {
		b := open(t, Config{UserDNPattern: people, GroupBase: "dc=test", ResourceQuery: query})
		for _, name := range all {
			who, err := login(t, b, name)
			if err != nil {
				t.Fatal(err)
			}
			if got := who.Grants.In("shop", nil).Allows(rights.Read, exchange.Queue, "orders.eu"); got != slices.Contains(want, name) || b.down.Load() {
				t.Errorf("%s for %s: %v, down %v", query, name, got, b.down.Load())
			}
		}
	}
}

// TestTagsTopicsAndOtherBind: anonymous connections cannot see the groups, even if a user had the connection before.
func TestTagsTopicsAndOtherBind(t *testing.T) {
	c := Config{
		UserDNPattern: people, TagQueries: `[{administrator, ` + admins + `}, {monitoring, ` + absent + `}].`,
		TopicQuery: `{match, "${routing_key}", "^${username}[.]"}`, CacheTTL: time.Hour,
	}
	who, err := login(t, open(t, c), "anna")
	if err != nil || !slices.Equal(who.Tags, []string{"administrator"}) {
		t.Fatal(who.Tags, err)
	}
	if a := who.Grants.In("/", nil); !a.AllowsTopic(rights.Write, "x", "anna.1") || a.AllowsTopic(rights.Write, "x", "ben.1") {
		t.Error("routing keys are not told apart")
	}
	c.OtherBind.Anonymous = true
	if who, _ := login(t, open(t, c), "anna"); len(who.Tags) > 0 {
		t.Errorf("the query ran as the user: %v", who.Tags)
	}
}

// TestCacheAndOutage: an answer counts for its time and its password. Then a directory that is down allows nothing.
func TestCacheAndOutage(t *testing.T) {
	now := time.Unix(1e9, 0)
	b := open(t, Config{UserDNPattern: people, VhostQuery: `{'not', ` + admins + `}`, CacheTTL: time.Minute, Now: func() time.Time { return now }})
	who, err := login(t, b, "ben")
	if err != nil || who.Grants.In("/", nil) == nil {
		t.Fatal(err)
	}
	up := b.c.Servers
	b.c.Servers = []string{fakeServer(t, func(net.Conn) {})}
	b.pool.idle[0].socket.Close()
	if _, err := login(t, b, "ben"); err != nil || who.Grants.In("/", nil) == nil {
		t.Errorf("not cached: %v", err)
	}
	if _, err := b.Login(t.Context(), auth.Attempt{Name: "ben", Password: "wrong"}); err == nil {
		t.Error("cached for another password")
	}
	now = now.Add(time.Minute)
	if _, err := login(t, b, "ben"); outcome(err) != "no answer" || who.Grants.In("/", nil) != nil {
		t.Errorf("allowed without a directory: %v", err)
	}
	b.c.Servers = up
	if who.Grants.In("/", nil) == nil {
		t.Fatal("refused after the outage")
	}
	b.pool.idle[0].socket.Close()
	if _, err := login(t, b, "anna"); err != nil {
		t.Errorf("after an idle connection was closed: %v", err)
	}
}

func TestTLS(t *testing.T) {
	u, trusted := slapd(t), x509.NewCertPool()
	if ca, err := os.ReadFile(u.Query().Get("ca")); err != nil || !trusted.AppendCertsFromPEM(ca) {
		t.Fatal("no certificate: ", err)
	}
	dir := filepath.Dir(u.Query().Get("ca"))
	pair, err := tls.LoadX509KeyPair(filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem"))
	if err != nil {
		t.Fatal(err)
	}
	own := []tls.Certificate{pair}
	port, _ := strconv.Atoi(u.Port())
	for _, c := range []Config{
		{StartTLS: true, Servers: []string{u.Host}},
		{LDAPS: true, Servers: []string{fakeServer(t, func(net.Conn) {}), net.JoinHostPort(u.Hostname(), strconv.Itoa(port+1))}},
	} {
		for trust, want := range map[*tls.Config]string{
			{RootCAs: trusted, Certificates: own}: "in", {RootCAs: trusted}: "no answer",
			{RootCAs: x509.NewCertPool(), Certificates: own}: "no answer", {RootCAs: trusted, Certificates: own, ServerName: "other"}: "no answer",
		} {
			c.UserDNPattern, c.TLS = people, trust
			if _, err := login(t, open(t, c), "anna"); outcome(err) != want {
				t.Errorf("StartTLS %v, name %q: %v, want %s", c.StartTLS, trust.ServerName, err, want)
			}
		}
	}
}
