package restrictions

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"

	"github.com/warrenmq/warren/internal/platform/certificate/certtest"
)

func must[T any](v T, err error) func(*testing.T) T {
	return func(t *testing.T) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return v
	}
}

// addDirectory gives a file with LDAP the server of test/peers/slapd-debian.sh, and its people.
func (s *site) addDirectory(t *testing.T) {
	if !s.has("auth_ldap.") {
		return
	}
	u, err := url.Parse(os.Getenv("WARREN_TEST_LDAP"))
	if err != nil || u.Host == "" {
		t.Skip("WARREN_TEST_LDAP is not set; test/peers/slapd-debian.sh start prints it")
	}
	s.fill = append(s.fill, "{ldap}", u.Port(), "{ldaps}", strconv.Itoa(must(strconv.Atoi(u.Port()))(t)+1))
	for _, name := range []string{"ca.pem", "cert.pem", "key.pem"} {
		certtest.WriteFile(t, filepath.Join(s.dir, "ldap-"+name), must(os.ReadFile(filepath.Join(filepath.Dir(u.Query().Get("ca")), name)))(t))
	}
	maps.Copy(s.accounts, map[string]account{
		"anna": {"anna", "anna-secret"}, "ben": {"ben", "ben-secret"}, "carl": {"carl", "carl-secret"},
		"anna by mail": {"anna@test", "anna-secret"}, "ben by mail": {"ben@test", "ben-secret"}, "twins by mail": {"twins@test", "anna-secret"},
		"ben with a wrong password": {"ben", "wrong"}, "ben by mail with a wrong password": {"ben@test", "wrong"}, "otto": {"otto", "secret"},
	})
}

// addWebServer starts what a file names as {web}: an HTTP backend, and a provider of tokens.
func (s *site) addWebServer(t *testing.T, clients *certtest.Authority) {
	if !s.has("{web}") {
		return
	}
	routes := http.NewServeMux()
	server := httptest.NewUnstartedServer(routes)
	server.TLS = &tls.Config{Certificates: []tls.Certificate{s.servers.Server(t).TLS(t)},
		ClientAuth: tls.VerifyClientCertIfGiven, ClientCAs: clients.Trusting().RootCAs}
	server.StartTLS()
	t.Cleanup(server.Close)
	web := strings.Replace(server.URL, "127.0.0.1", "localhost", 1)
	s.fill = append(s.fill, "{web}", web)
	if s.has("auth_http.") {
		routes.HandleFunc("POST /auth/{question}", decide)
		maps.Copy(s.accounts, map[string]account{"hanna": {"hanna", "secret"}, "hanna with a wrong password": {"hanna", "wrong"}, "otto": {"otto", "secret"}})
	}
	if s.has("auth_oauth2.") {
		s.addProvider(t, routes, web)
	}
}

// decide is the HTTP backend. It answers only a broker with a certificate.
func decide(w http.ResponseWriter, r *http.Request) {
	allowed := map[string]bool{
		"user": r.FormValue("password") == "secret", "vhost": r.FormValue("vhost") == "shop",
		"resource": r.FormValue("name") != "forbidden", "topic": r.FormValue("routing_key") == "allowed",
	}
	switch question := r.PathValue("question"); {
	case len(r.TLS.PeerCertificates) == 0 || r.FormValue("username") != "hanna" || !allowed[question]:
		fmt.Fprint(w, "deny")
	case question == "user":
		fmt.Fprint(w, "allow monitoring")
	default:
		fmt.Fprint(w, "allow")
	}
}

// addProvider serves keys, and makes tokens that differ from a usual one in one thing each.
func (s *site) addProvider(t *testing.T, routes *http.ServeMux, web string) {
	keys := map[string]*ecdsa.PrivateKey{}
	for id, curve := range map[string]elliptic.Curve{"served": elliptic.P256(), "long": elliptic.P384(), "file": elliptic.P256(), "unknown": elliptic.P256()} {
		keys[id] = must(ecdsa.GenerateKey(curve, rand.Reader))(t)
	}
	certtest.WriteFile(t, filepath.Join(s.dir, "signing.pem"),
		pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: must(x509.MarshalPKIXPublicKey(keys["file"].Public()))(t)}))
	served := must(json.Marshal(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{
		{KeyID: "served", Key: keys["served"].Public()}, {KeyID: "long", Key: keys["long"].Public()}}}))(t)
	routes.HandleFunc("GET /keys", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(w, "%s", served)
	})
	routes.HandleFunc("GET /realm/described", func(w http.ResponseWriter, r *http.Request) {
		if r.FormValue("appid") != "mq" {
			http.NotFound(w, r)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(w, `{"issuer": "%s/realm", "jwks_uri": "%[1]s/keys", "authorization_endpoint": "%[1]s/authorize", "token_endpoint": "%[1]s/token"}`, web)
	})
	type claims = map[string]any
	scopes := func(prefix string) string {
		return fmt.Sprintf("%[1]stag:management %[1]sconfigure:shop/allowed %[1]swrite:shop/amq.topic/allowed", prefix)
	}
	usual, other := "mq.", "api://"
	if s.has("scope_prefix") {
		usual, other = other, usual
	}
	for title, token := range map[string]struct {
		key, id string
		claims  claims
	}{
		"usual": {"served", "served", nil}, "of another algorithm": {"long", "long", nil}, "of a forger": {"unknown", "served", nil},
		"of the key in a file": {"file", "file", nil}, "without a key id": {"file", "", nil},
		"expired":                {"served", "served", claims{"exp": time.Now().Add(-time.Hour).Unix()}},
		"for another audience":   {"served", "served", claims{"aud": "other"}},
		"with another prefix":    {"served", "served", claims{"scope": scopes(other)}},
		"with an alias":          {"served", "served", claims{"scope": "clerk"}},
		"with scopes elsewhere":  {"served", "served", claims{"scope": "none", "roles": scopes(usual)}},
		"with a name of its own": {"served", "served", claims{"email": "tom@example.com"}},
	} {
		all := claims{"iss": web + "/realm", "sub": "tom", "aud": "mq", "exp": time.Now().Add(time.Hour).Unix(), "scope": scopes(usual)}
		maps.Copy(all, token.claims)
		algorithm := map[bool]jose.SignatureAlgorithm{false: jose.ES256, true: jose.ES384}[token.key == "long"]
		signer := must(jose.NewSigner(jose.SigningKey{Algorithm: algorithm, Key: jose.JSONWebKey{Key: keys[token.key], KeyID: token.id}}, nil))(t)
		s.accounts["a token "+title] = account{secret: must(must(signer.Sign(must(json.Marshal(all))(t)))(t).CompactSerialize())(t)}
	}
}
