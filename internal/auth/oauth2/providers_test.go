package oauth2

import (
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"

	"github.com/warrenmq/warren/internal/auth"
)

func open(t *testing.T, c Config) *Backend {
	t.Helper()
	c.ResourceServer = "mq"
	b, err := New(c)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(b.Close)
	return b
}

func (p *provider) login(t *testing.T, b *Backend, issuer, scope string) (auth.Identity, error) {
	claims := map[string]any{"iss": issuer, "aud": "mq", "sub": "anna", "exp": time.Now().Add(time.Hour).Unix(), "scope": scope}
	return b.Login(t.Context(), auth.Attempt{Password: sign(t, jose.RS256, p.keys["first"], "first", claims)})
}

// TestEntra: the description needs a query, and a tenant has two names. Other tenants have the same keys.
func TestEntra(t *testing.T) {
	const v2 = "https://login.microsoftonline.com/ours/v2.0"
	p := newProvider(t)
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.RequestURI() == "/ours/v2.0/about?appid=a+b" {
			_ = json.NewEncoder(w).Encode(description{Issuer: v2, JWKSURI: p.URL + "/keys"})
		}
	}))
	defer s.Close()
	b := open(t, Config{Issuer: s.URL + "/ours/v2.0", DiscoveryPath: "/about", DiscoveryParams: map[string]string{"appid": "a b"}})
	for issuer, want := range map[string]bool{
		v2: true, "https://sts.windows.net/ours/": true,
		"https://sts.windows.net/theirs/": false, "https://login.microsoftonline.com/theirs/v2.0": false, "https://sts.windows.net.test/ours/": false, "": false,
	} {
		if _, err := p.login(t, b, issuer, ""); (err == nil) != want {
			t.Errorf("issuer %q: %v", issuer, err)
		}
	}
}

func TestPKCS1KeyAndScopesWithoutPrefix(t *testing.T) {
	p, file := newProvider(t), filepath.Join(t.TempDir(), "key.pem")
	block := &pem.Block{Type: "RSA PUBLIC KEY", Bytes: x509.MarshalPKCS1PublicKey(&p.keys["first"].PublicKey)}
	if err := os.WriteFile(file, pem.EncodeToMemory(block), 0o600); err != nil {
		t.Fatal(err)
	}
	b := open(t, Config{KeyFiles: map[string]string{"first": file}, NoScopePrefix: true})
	who, err := p.login(t, b, "", "tag:management read:a/* mq.tag:administrator mq.read:b/*")
	if err != nil || !slices.Equal(who.Tags, []string{"management"}) || who.Grants.In("a", nil) == nil || who.Grants.In("b", nil) != nil {
		t.Errorf("%+v, %v", who, err)
	}
}

// TestLoginParameters: Auth0 needs the audience at its login page.
func TestLoginParameters(t *testing.T) {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		at := "http://" + r.Host
		_ = json.NewEncoder(w).Encode(map[string]string{"authorization_endpoint": at + "/page", "token_endpoint": at + "/token", "access_token": "for " + r.FormValue("resource")})
	}))
	defer s.Close()
	web := Web{ClientID: "page", AuthorizationParams: map[string]string{"audience": "mq"}, TokenParams: map[string]string{"resource": "mq"}}
	b := open(t, Config{Issuer: s.URL, Web: web})
	page, err := b.Page(t.Context(), s.URL, "state", "verifier")
	if u, _ := url.Parse(page); err != nil || u.Query().Get("audience") != "mq" || u.Query().Get("code_challenge") == "" {
		t.Errorf("%s, %v", page, err)
	}
	if token, err := b.Exchange(t.Context(), s.URL, "code", "verifier"); token != "for mq" {
		t.Errorf("%q, %v", token, err)
	}
	web.AuthorizationParams["state"] = "fixed"
	if _, err := New(Config{ResourceServer: "mq", Issuer: s.URL, Web: web}); err == nil {
		t.Error("a parameter replaces the state")
	}
}
