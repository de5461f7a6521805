package httpapi

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"fmt"
	"net/http"
	"strings"
	"time"
)

// Provider has a web page on which users log in, and gives tokens for codes.
type Provider interface {
	// Page returns the address of that page for one login. From there, the browser goes to
	// callback, with state and a code.
	Page(ctx context.Context, callback, state, verifier string) (string, error)
	// Exchange returns a token for the code. The token is valid as a password.
	Exchange(ctx context.Context, callback, code, verifier string) (token string, err error)
}

const (
	providerPath = "/api/session/provider"
	callbackPath = "/api/session/callback"
	// providerCookie holds state, verifier and scheme while a user is on the provider's
	// page. So only the browser that has begun a login can end it.
	providerCookie = "warren-provider"
	providerAge    = 10 * time.Minute
)

func (q *Request) callback(scheme string) string {
	return scheme + "://" + q.HTTP.Host + q.prefixed(callbackPath)
}

func (q *Request) keepForCallback(value string, maxAge int) {
	http.SetCookie(q.W, &http.Cookie{Name: providerCookie, Value: value, MaxAge: maxAge, Path: q.prefixed(callbackPath),
		HttpOnly: true, Secure: q.HTTP.TLS != nil, SameSite: http.SameSiteLaxMode}) // not strict: the provider leads back
}

// toProvider sends the browser to the provider's page. The parameter secure tells whether
// the browser uses https, which may end at a proxy.
func (q *Request) toProvider() error {
	if q.router.Provider == nil {
		return ErrNotFound()
	}
	scheme := "http"
	if q.HTTP.TLS != nil || q.HTTP.URL.Query().Get("secure") == "true" {
		scheme = "https"
	}
	state, verifier := rand.Text(), rand.Text()+rand.Text() // a verifier has at least 43 characters (RFC 7636, 4.1)
	page, err := q.router.Provider.Page(q.HTTP.Context(), q.callback(scheme), state, verifier)
	if err != nil {
		return q.noLogin(loginNoAnswer, err.Error())
	}
	q.keepForCallback(state+"."+verifier+"."+scheme, int(providerAge.Seconds()))
	return q.seeOther(page)
}

// fromProvider logs in the user who comes back from the provider's page.
func (q *Request) fromProvider() error {
	if q.router.Provider == nil {
		return ErrNotFound()
	}
	var kept []string
	if c, err := q.HTTP.Cookie(providerCookie); err == nil {
		kept = strings.Split(c.Value, ".")
	}
	q.keepForCallback("", -1)
	given := q.HTTP.URL.Query()
	if len(kept) != 3 || subtle.ConstantTimeCompare([]byte(given.Get("state")), []byte(kept[0])) != 1 {
		return q.noLogin(loginNotBegun, "the browser has no cookie for it")
	}
	if given.Get("code") == "" {
		// Anybody can send this text as often as they like, so the log gets only its beginning.
		return q.noLogin(loginRefused, fmt.Sprintf("%.500s", given.Get("error")+" "+given.Get("error_description")))
	}
	token, err := q.router.Provider.Exchange(q.HTTP.Context(), q.callback(kept[2]), given.Get("code"), kept[1])
	if err != nil {
		return q.noLogin(loginNoAnswer, err.Error())
	}
	c, err := q.router.loginWith(q.HTTP, "", token)
	if err != nil {
		return q.noLogin(loginBadToken, "the broker does not accept the token")
	}
	if !q.beginSession(c) {
		return q.noLogin(loginNoTag, "the token of "+c.Name+" has no scope for a tag such as management")
	}
	return q.seeOther(q.prefixed("/"))
}

func (q *Request) seeOther(address string) error {
	q.W.Header().Set("Location", address)
	return &Failure{Status: http.StatusSeeOther}
}

// These words say why a login failed, and the page explains them. It does not get any other text,
// because anybody could send a user a link with a misleading one.
const (
	loginNotBegun = "not-begun"
	loginRefused  = "refused"
	loginNoAnswer = "no-answer"
	loginBadToken = "bad-token"
	loginNoTag    = "no-tag"
)

// noLogin leads the browser back to the page, which says why the login failed. The log says more.
func (q *Request) noLogin(why, more string) error {
	q.router.Logger.Warn("a login with the OAuth 2 provider failed", "peer", q.HTTP.RemoteAddr, "why", why, "error", strings.TrimSpace(more))
	return q.seeOther(q.prefixed("/?login=" + why))
}
