package broker

import (
	"github.com/warrenmq/warren/internal/auth"
	"github.com/warrenmq/warren/internal/auth/oauth2"
	"github.com/warrenmq/warren/internal/mgmt/httpapi"
	"github.com/warrenmq/warren/internal/platform/certificate"
)

// AuthOAuth2 configures the backend "oauth2", which accepts signed tokens (JWT). The settings are
// those of RabbitMQ's plugin rabbitmq_auth_backend_oauth2. Clients send the token as their
// password, and its scopes are the user's permissions. docs/run/logins.md explains them.
type AuthOAuth2 struct {
	// ResourceServerID is the broker's name in the audience (aud) of its tokens.
	ResourceServerID string
	// SkipAudience accepts tokens whatever their audience is.
	SkipAudience bool
	// ScopePrefix is the prefix of scopes that concern this broker; other scopes are ignored. Empty
	// means ResourceServerID and a dot.
	ScopePrefix string
	// NoScopePrefix means that scopes have no prefix, whatever ScopePrefix is.
	NoScopePrefix bool
	// Issuer is the URL of the OpenID Connect provider. The broker asks it where its keys are, and
	// accepts only tokens that it has issued. JWKSURL is the URL of the keys. With it, the provider
	// is not asked for the URL, and the issuer of a token is not checked.
	Issuer, JWKSURL string
	// DiscoveryPath is where the provider's description is, below Issuer; empty means
	// .well-known/openid-configuration. DiscoveryParams are the query of that request.
	DiscoveryPath   string
	DiscoveryParams map[string]string
	// KeyFiles are files (PEM) with further keys, by the key ID that tokens contain. DefaultKey is
	// the key ID for tokens that contain none.
	KeyFiles   map[string]string
	DefaultKey string
	// Algorithms are the signature algorithms to accept, such as RS256. Empty means all that use a
	// public key.
	Algorithms []string
	// UsernameClaims are the claims that can contain the user's name. They are tried in order,
	// before sub and client_id.
	UsernameClaims []string
	// ScopeClaims are claims that contain scopes, in addition to the claim scope. A dot leads into
	// a claim, as in realm_access.roles.
	ScopeClaims []string
	// ScopeAliases maps a scope to the scopes that it stands for.
	ScopeAliases map[string][]string
	// CAFile contains the certificates (PEM) of the authorities to trust, instead of the system's,
	// for requests to the provider.
	CAFile string
	TLS    AuthTLS
	// ClientID makes the web page offer a login on the page of Issuer. It is the broker's name as a
	// client of the provider, and ClientSecret is its secret, if it has one. LoginScopes are the
	// scopes to ask for; none means openid.
	ClientID, ClientSecret string
	LoginScopes            []string
	// AuthorizationParams and TokenParams are further parameters of that login's requests for the
	// provider's page and for the token, such as audience for Auth0.
	AuthorizationParams, TokenParams map[string]string
}

func (o AuthOAuth2) open(c *Config) (auth.Source, error) {
	trust, err := o.TLS.config(certificate.Client{CAFile: o.CAFile})
	if err != nil {
		return nil, err
	}
	b := oauth2.Config{
		ResourceServer: o.ResourceServerID, SkipAudience: o.SkipAudience, ScopePrefix: o.ScopePrefix, Issuer: o.Issuer, JWKSURL: o.JWKSURL,
		KeyFiles: o.KeyFiles, DefaultKey: o.DefaultKey, Algorithms: o.Algorithms, UsernameClaims: o.UsernameClaims, ScopeClaims: o.ScopeClaims,
		ScopeAliases: o.ScopeAliases, TLS: trust, Logger: c.Logger,
		Web:           oauth2.Web{ClientID: o.ClientID, ClientSecret: o.ClientSecret, Scopes: o.LoginScopes, AuthorizationParams: o.AuthorizationParams, TokenParams: o.TokenParams},
		NoScopePrefix: o.NoScopePrefix, DiscoveryPath: o.DiscoveryPath, DiscoveryParams: o.DiscoveryParams,
	}
	if c.Clock != nil {
		b.Now = c.Clock.Now
	}
	return oauth2.New(b)
}

// loginProvider returns the backend with whose provider users can log in with a browser, or nil if
// there is none.
func loginProvider(c *Config, backends []auth.Backend) httpapi.Provider {
	for _, b := range backends {
		if p, ok := b.Login.(*oauth2.Backend); ok && c.AuthOAuth2.ClientID != "" {
			return p
		}
	}
	return nil
}
