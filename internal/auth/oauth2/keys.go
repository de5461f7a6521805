package oauth2

import (
	"context"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"sync"
	"time"

	"github.com/go-jose/go-jose/v4"

	"github.com/warrenmq/warren/internal/auth"
)

const (
	// refreshAfter is how long the provider's keys are used before they are fetched
	// again.
	refreshAfter = time.Hour
	// askAgainAfter is the least time between two requests to the provider. Without it,
	// anybody could cause a request with a key ID that does not exist.
	askAgainAfter = 10 * time.Second
	askTimeout    = 5 * time.Second
	maxKeysBytes  = 1 << 20
)

// keys holds the keys that sign tokens. It is safe for concurrent use.
type keys struct {
	c     *Config
	http  *http.Client
	fixed map[string]any // from files, by ID

	asking sync.Mutex // held while the provider is asked; taken before mu

	mu        sync.Mutex
	fetched   map[string]any
	issuer    string    // whose tokens they sign, "" if unknown
	at, asked time.Time // times of the last answer, and of the end of the last request
	err       error     // of the last request
}

func newKeys(c *Config) (*keys, error) {
	k := &keys{c: c, fixed: map[string]any{}, http: &http.Client{
		Timeout: askTimeout, Transport: &http.Transport{TLSClientConfig: c.TLS, IdleConnTimeout: time.Minute, Proxy: http.ProxyFromEnvironment},
	}}
	for id, file := range c.KeyFiles {
		key, err := readKey(file)
		if err != nil {
			return nil, fmt.Errorf("OAuth 2: the key %q: %w", id, err)
		}
		k.fixed[id] = key
	}
	for _, address := range []string{c.Issuer, c.JWKSURL} {
		if u, err := url.Parse(address); address != "" && (err != nil || u.Host == "" || u.Scheme != "https" && u.Scheme != "http") {
			return nil, fmt.Errorf("OAuth 2: %.200q is not a URL such as https://id.example.com", address)
		}
	}
	if c.Issuer == "" && c.JWKSURL == "" && len(k.fixed) == 0 {
		return nil, errors.New("OAuth 2 needs keys to check tokens with: an issuer, a JWKS URL or files")
	}
	return k, nil
}

// readKey reads a public key (PKIX or PKCS #1), or the public key of a certificate.
func readKey(file string) (any, error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	block, _ := pem.Decode(text)
	if block == nil {
		return nil, fmt.Errorf("%s has nothing in PEM form", file)
	}
	if c, err := x509.ParseCertificate(block.Bytes); err == nil {
		return c.PublicKey, nil
	}
	if key, err := x509.ParsePKCS1PublicKey(block.Bytes); err == nil {
		return key, nil
	}
	key, err := x509.ParsePKIXPublicKey(block.Bytes)
	if err != nil {
		return nil, fmt.Errorf("%s has neither a public key nor a certificate", file)
	}
	return key, nil
}

// find returns the key with that ID, and the issuer whose tokens it signs. It asks the
// provider if the key is not known, or was last fetched more than an hour ago. A caller
// with a known key does not wait while another one asks. Otherwise a provider that hangs
// would keep everybody out.
func (k *keys) find(ctx context.Context, id string) (key any, issuer string, err error) {
	if key, ok := k.fixed[id]; ok {
		return key, "", nil
	}
	key, issuer, due, err := k.look(id)
	if !due {
		return key, issuer, err
	}
	if err != nil {
		k.asking.Lock()
	} else if !k.asking.TryLock() {
		return key, issuer, nil
	}
	defer k.asking.Unlock()
	if _, _, due, _ := k.look(id); due { // nobody has asked meanwhile
		k.ask(ctx)
	}
	key, issuer, _, err = k.look(id)
	return key, issuer, err
}

// look returns a key if it is known. due reports whether the provider has to be asked.
func (k *keys) look(id string) (key any, issuer string, due bool, err error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	now := k.c.Now()
	key, known := k.fetched[id]
	due = (!known || now.Sub(k.at) > refreshAfter) && now.Sub(k.asked) >= askAgainAfter && (k.c.Issuer != "" || k.c.JWKSURL != "")
	switch {
	case known:
		return key, k.issuer, due, nil
	case k.err != nil:
		return nil, "", due, fmt.Errorf("%w from the provider: %w", auth.ErrUnavailable, k.err)
	}
	return nil, "", due, fmt.Errorf("no key is called %.100q", id)
}

// ask replaces the keys with the provider's current ones. Called with asking held.
func (k *keys) ask(ctx context.Context) {
	found, issuer, err := k.fetch(ctx)
	k.mu.Lock()
	defer k.mu.Unlock()
	k.asked, k.err = k.c.Now(), err
	if err != nil {
		k.c.Logger.Error("cannot get the keys of the OAuth 2 provider, still using the old ones", "error", err)
		return
	}
	k.at, k.fetched, k.issuer = k.asked, found, issuer
}

// fetch asks the provider for its keys and its issuer name.
func (k *keys) fetch(ctx context.Context) (found map[string]any, issuer string, err error) {
	at := k.c.JWKSURL
	if at == "" {
		where, about, err := k.describe(ctx)
		if err != nil {
			return nil, "", err
		}
		if at, issuer = about.JWKSURI, about.Issuer; at == "" || issuer == "" {
			return nil, "", fmt.Errorf("%s: there is no jwks_uri, or no issuer", where)
		}
	}
	var set struct {
		Keys []json.RawMessage `json:"keys"`
	}
	if err := k.get(ctx, at, &set); err != nil {
		return nil, "", err
	}
	found = map[string]any{}
	for _, raw := range set.Keys {
		var key jose.JSONWebKey
		// Skip keys of unknown kinds, and accept the others.
		if key.UnmarshalJSON(raw) == nil && key.Valid() && key.IsPublic() && key.Use != "enc" {
			found[key.KeyID] = key.Key
		}
	}
	if len(found) == 0 {
		return nil, "", fmt.Errorf("%s: there are no public keys", at)
	}
	return found, issuer, nil
}

func (k *keys) get(ctx context.Context, address string, into any) error {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return err
	}
	resp, err := k.http.Do(r)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: status %d, want 200", address, resp.StatusCode)
	}
	if err := json.NewDecoder(io.LimitReader(resp.Body, maxKeysBytes)).Decode(into); err != nil {
		return fmt.Errorf("%s: %w", address, err)
	}
	return nil
}
