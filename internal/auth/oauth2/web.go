package oauth2

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"sync"
	"time"

	client "golang.org/x/oauth2"
)

// Web lets users log in on the provider's web page: the authorization code flow of OpenID
// Connect, with PKCE. The broker is a client of the provider.
type Web struct {
	ClientID     string   // "" if users cannot log in like this
	ClientSecret string   // "" for a public client
	Scopes       []string // for which the token is; none means openid
	// AuthorizationParams and TokenParams are added to the requests for the login page and for
	// the token. Auth0 needs audience, or its tokens are not for the broker.
	AuthorizationParams, TokenParams map[string]string
}

// check refuses parameters that would replace those which make the login safe.
func (w *Web) check() error {
	for _, name := range []string{"state", "code", "code_challenge", "code_challenge_method", "code_verifier", "redirect_uri", "response_type", "grant_type", "client_id"} {
		_, page := w.AuthorizationParams[name]
		if _, token := w.TokenParams[name]; page || token {
			return fmt.Errorf("OAuth 2: the broker sets the parameter %s of a login itself", name)
		}
	}
	return nil
}

func withParams(params map[string]string, options ...client.AuthCodeOption) []client.AuthCodeOption {
	for name, value := range params {
		options = append(options, client.SetAuthURLParam(name, value))
	}
	return options
}

// endpoints remembers where the provider's pages are.
type endpoints struct {
	mu    sync.Mutex // held while the provider is asked, which takes no longer than askTimeout
	at    time.Time  // of the last answer or error
	found client.Endpoint
	err   error
}

// description is the part of an OpenID Connect provider's description that is used here.
type description struct {
	Issuer        string `json:"issuer"`
	JWKSURI       string `json:"jwks_uri"`
	Authorization string `json:"authorization_endpoint"`
	Token         string `json:"token_endpoint"`
}

// describe asks the provider for its description.
func (k *keys) describe(ctx context.Context) (where string, d description, err error) {
	where = strings.TrimSuffix(k.c.Issuer, "/") + "/" + strings.TrimPrefix(cmp.Or(k.c.DiscoveryPath, ".well-known/openid-configuration"), "/")
	query := url.Values{}
	for name, value := range k.c.DiscoveryParams {
		query.Set(name, value)
	}
	if len(query) > 0 {
		where += "?" + query.Encode()
	}
	err = k.get(ctx, where, &d)
	return where, d, err
}

// Page returns the address of the provider's login page for one login. From there, the
// browser goes to callback, with state and a code. The caller keeps verifier secret until
// it exchanges the code.
func (b *Backend) Page(ctx context.Context, callback, state, verifier string) (string, error) {
	c, err := b.client(ctx, callback)
	if err != nil {
		return "", err
	}
	return c.AuthCodeURL(state, withParams(b.c.Web.AuthorizationParams, client.S256ChallengeOption(verifier))...), nil
}

// Exchange returns the access token for a code. Login checks it.
func (b *Backend) Exchange(ctx context.Context, callback, code, verifier string) (string, error) {
	c, err := b.client(ctx, callback)
	if err != nil {
		return "", err
	}
	t, err := c.Exchange(context.WithValue(ctx, client.HTTPClient, b.keys.http), code, withParams(b.c.Web.TokenParams, client.VerifierOption(verifier))...)
	if err != nil {
		return "", err
	}
	return t.AccessToken, nil
}

func (b *Backend) client(ctx context.Context, callback string) (*client.Config, error) {
	e := &b.endpoints
	e.mu.Lock()
	defer e.mu.Unlock()
	if age := b.c.Now().Sub(e.at); age > refreshAfter || e.err != nil && age > askAgainAfter {
		_, d, err := b.keys.describe(context.WithoutCancel(ctx)) // others wait for the answer, too
		if err == nil && (d.Authorization == "" || d.Token == "") {
			err = errors.New("its description lacks authorization_endpoint or token_endpoint")
		}
		e.at, e.err = b.c.Now(), err
		e.found = client.Endpoint{AuthURL: d.Authorization, TokenURL: d.Token}
	}
	if e.err != nil {
		return nil, fmt.Errorf("the login page of the OAuth 2 provider is not known: %w", e.err)
	}
	c := &client.Config{ClientID: b.c.Web.ClientID, ClientSecret: b.c.Web.ClientSecret, Endpoint: e.found, RedirectURL: callback, Scopes: b.c.Web.Scopes}
	if c.ClientSecret == "" {
		c.Endpoint.AuthStyle = client.AuthStyleInParams
	}
	if len(c.Scopes) == 0 {
		c.Scopes = []string{"openid"}
	}
	return c, nil
}
