// Package oauth2 logs in clients that have a signed token (JWT) from an OAuth 2 or OpenID
// Connect provider. It works like RabbitMQ's plugin rabbitmq_auth_backend_oauth2: the
// client sends the token as its password, and the token's scopes are the permissions. The
// goroutines of clients call it. It asks the provider only for its keys.
package oauth2

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"

	"github.com/warrenmq/warren/internal/auth"
	"github.com/warrenmq/warren/internal/auth/rights"
)

// Config says which tokens are accepted, and how they are read.
type Config struct {
	// ResourceServer is the broker's name in the audience of its tokens.
	ResourceServer string
	// SkipAudience accepts tokens for any audience.
	SkipAudience bool
	// ScopePrefix is the prefix of the scopes that are for this broker. "" means
	// ResourceServer and a dot.
	ScopePrefix string
	// NoScopePrefix means that all scopes are for this broker.
	NoScopePrefix bool
	// Issuer is the URL of the provider. The URL of its keys is read from there, and only
	// its own tokens are accepted.
	Issuer string
	// DiscoveryPath is where the provider's description is, below Issuer; "" means
	// .well-known/openid-configuration. DiscoveryParams are the query of that request.
	DiscoveryPath   string
	DiscoveryParams map[string]string
	// JWKSURL is the URL of the keys. If it is set, Issuer is not used, and a token's issuer
	// is not checked.
	JWKSURL string
	// KeyFiles are additional keys: PEM files by the key IDs that tokens use. DefaultKey
	// is the ID for tokens that have none.
	KeyFiles   map[string]string
	DefaultKey string
	// Algorithms are the accepted signature algorithms. None means all that have a public
	// key.
	Algorithms []string
	// UsernameClaims are searched for the user's name, before sub and client_id.
	UsernameClaims []string
	// ScopeClaims are searched for scopes, in addition to the claim scope. A dot
	// separates the levels of nested claims.
	ScopeClaims []string
	// ScopeAliases maps a scope to the scopes that it stands for.
	ScopeAliases map[string][]string

	Web Web

	TLS    *tls.Config  // for requests to the provider; nil: the authorities that the system trusts
	Logger *slog.Logger // nil discards the log
	Now    func() time.Time
}

const (
	maxTokenBytes = 64 << 10
	// maxScopes limits the scopes of a token, as in RabbitMQ.
	maxScopes = 2048
	// leeway is how far the provider's clock may be ahead.
	leeway = time.Minute
)

// algorithms returns the algorithms that need no shared secret.
func algorithms() []jose.SignatureAlgorithm {
	return []jose.SignatureAlgorithm{
		jose.RS256, jose.RS384, jose.RS512, jose.PS256, jose.PS384, jose.PS512, jose.ES256, jose.ES384, jose.ES512, jose.EdDSA,
	}
}

// Backend is an auth.Source. Make it with New.
type Backend struct {
	c          Config
	algorithms []jose.SignatureAlgorithm
	keys       *keys
	endpoints  endpoints
}

// New checks the configuration and reads the key files. It does not ask the provider.
func New(c Config) (*Backend, error) {
	if c.ResourceServer == "" {
		return nil, errors.New("OAuth 2 needs a resource server: what the broker is called in the audience of its tokens")
	}
	if c.Web.ClientID != "" && c.Issuer == "" {
		return nil, errors.New("OAuth 2: users can log in with a browser only if the issuer is known")
	}
	c.ScopePrefix = cmp.Or(c.ScopePrefix, c.ResourceServer+".")
	if c.NoScopePrefix {
		c.ScopePrefix = ""
	}
	if err := c.Web.check(); err != nil {
		return nil, err
	}
	c.Logger = cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	if c.Now == nil {
		c.Now = time.Now
	}
	b := &Backend{c: c, algorithms: algorithms()}
	if len(c.Algorithms) > 0 {
		b.algorithms = nil
		for _, name := range c.Algorithms {
			if !slices.Contains(algorithms(), jose.SignatureAlgorithm(name)) {
				return nil, fmt.Errorf("OAuth 2: there is no algorithm %.40q with a public key; RS256 is the usual one", name)
			}
			b.algorithms = append(b.algorithms, jose.SignatureAlgorithm(name))
		}
	}
	var err error
	b.keys, err = newKeys(&b.c)
	return b, err
}

// Close implements auth.Source.
func (b *Backend) Close() { b.keys.http.CloseIdleConnections() }

// Recognizes implements auth.Source. A token begins with a JSON object in base64.
func (b *Backend) Recognizes(password string) bool {
	return strings.HasPrefix(password, "eyJ") && strings.Count(password, ".") == 2
}

// Login implements auth.Source. The user's name comes from the token, whatever name the
// client sends.
func (b *Backend) Login(ctx context.Context, a auth.Attempt) (auth.Identity, error) {
	if !b.Recognizes(a.Password) {
		return auth.Identity{}, errors.New("the password is not a token")
	}
	claims, err := b.verify(ctx, a.Password)
	if err != nil {
		return auth.Identity{}, fmt.Errorf("the token is refused: %w", err)
	}
	return b.identify(claims)
}

// Authorize implements auth.Source.
func (b *Backend) Authorize(ctx context.Context, who auth.Identity, a auth.Attempt) (rights.Grants, error) {
	of, err := b.Login(ctx, a)
	if err == nil && of.Name != who.Name {
		err = errors.New("the token is somebody else's")
	}
	return of.Grants, err
}

// identify returns the owner of a valid token.
func (b *Backend) identify(claims map[string]any) (auth.Identity, error) {
	who := auth.Identity{Token: true, Expires: expiry(claims)}
	for _, claim := range slices.Concat(b.c.UsernameClaims, []string{"sub", "client_id"}) {
		if name, ok := claims[claim].(string); ok && name != "" {
			who.Name = name
			break
		}
	}
	if who.Name == "" {
		return who, errors.New("the token names no user: it has neither sub nor client_id")
	}
	scopes, err := b.scopes(claims)
	if err != nil {
		return who, err
	}
	g := &grants{claims: claims}
	who.Tags = []string{}
	for _, s := range scopes {
		if tag, ok := strings.CutPrefix(s, "tag:"); ok {
			who.Tags = append(who.Tags, tag)
		} else if p, ok := parseScope(s); ok {
			g.scopes = append(g.scopes, p)
		}
	}
	g.impersonator = rights.Impersonates(who.Tags)
	who.Grants = g
	return who, nil
}

// verify checks the signature, the token's period of validity, and that it is for this
// broker.
func (b *Backend) verify(ctx context.Context, token string) (map[string]any, error) {
	if len(token) > maxTokenBytes {
		return nil, fmt.Errorf("it is longer than %d bytes", maxTokenBytes)
	}
	t, err := jwt.ParseSigned(token, b.algorithms)
	if err != nil {
		return nil, err
	}
	key, issuer, err := b.keys.find(ctx, cmp.Or(t.Headers[0].KeyID, b.c.DefaultKey))
	if err != nil {
		return nil, err
	}
	var claims map[string]any
	if err := t.Claims(key, &claims); err != nil {
		return nil, err
	}
	now := b.c.Now()
	ends, _ := claims["exp"].(float64)
	begins, _ := claims["nbf"].(float64)
	from, _ := claims["iss"].(string)
	switch {
	case ends <= 0:
		return nil, errors.New("it has no end (exp)")
	case !now.Before(expiry(claims)):
		return nil, fmt.Errorf("it has expired at %s", expiry(claims).UTC().Format(time.RFC3339))
	case begins > float64(now.Add(leeway).Unix()):
		return nil, errors.New("it is not valid yet (nbf); compare the clocks")
	case issuer != "" && from != issuer && !sameEntraTenant(issuer, from):
		return nil, fmt.Errorf("its issuer is %.200q, want %q", from, issuer)
	case !b.c.SkipAudience && !slices.Contains(words(claims["aud"]), b.c.ResourceServer):
		return nil, fmt.Errorf("it is not for %q (aud)", b.c.ResourceServer)
	}
	return claims, nil
}

// sameEntraTenant reports whether two issuers are the names of one tenant of Microsoft Entra ID
// for its tokens of version 1 and 2. The application's registration decides which version a client
// gets, whichever endpoint it asks. All tenants share their keys, so the tenant has to be compared.
func sameEntraTenant(a, b string) bool {
	tenant := func(issuer string) string {
		for _, form := range [][2]string{{"https://sts.windows.net/", "/"}, {"https://login.microsoftonline.com/", "/v2.0"}} {
			rest, begins := strings.CutPrefix(issuer, form[0])
			if id, ends := strings.CutSuffix(rest, form[1]); begins && ends {
				return id
			}
		}
		return ""
	}
	return tenant(a) != "" && tenant(a) == tenant(b)
}

// expiry returns when a token expires. A time in the far future is cut to one that is as
// good as never.
func expiry(claims map[string]any) time.Time {
	seconds, _ := claims["exp"].(float64)
	return time.Unix(int64(min(seconds, 1<<33)), 0)
}

// words returns the elements of a claim, which is a list or a text with spaces between
// the words.
func words(claim any) (all []string) {
	switch c := claim.(type) {
	case string:
		return strings.Fields(c)
	case []any:
		for _, x := range c {
			if s, ok := x.(string); ok {
				all = append(all, s)
			}
		}
	}
	return all
}
