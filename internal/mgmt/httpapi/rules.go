package httpapi

import (
	"context"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"
)

// Rules are an operator's choices about what the router serves, and to whom. They do not apply
// to requests on a Unix socket, whose file decides who gets in.
type Rules struct {
	// PathPrefix, such as /mq, comes before the paths of the API and of the web page. Pages,
	// which probes and Prometheus read, are also served without it.
	PathPrefix string
	// NoPasswords admits tokens only. NoPagePasswords does so for the login of the web page, if
	// there is a Provider.
	NoPasswords, NoPagePasswords bool
	// SessionAge limits the length of a browser's session further. 0 does not.
	SessionAge time.Duration
	// Headers are added to every answer.
	Headers map[string]string
	// MetricsLogin requires the tag monitoring for metrics.
	MetricsLogin bool
	// MetricsApart serves metrics only through ServeMetrics.
	MetricsApart bool
}

// rulesFor returns the rules that apply to a request.
func (a *Router) rulesFor(r *http.Request) Rules {
	if _, local := r.Context().Value(http.LocalAddrContextKey).(*net.UnixAddr); local {
		return Rules{}
	}
	rules := a.Rules
	if r.Context().Value(onMetricsListener{}) != nil {
		rules.NoPasswords = false // as in RabbitMQ, it is a rule of the management API alone
	}
	return rules
}

// SessionAge returns the rule of that name.
func (q *Request) SessionAge() time.Duration { return q.router.rulesFor(q.HTTP).SessionAge }

type onMetricsListener struct{}

// ServeMetrics is ServeHTTP for a request that has arrived on the listener for metrics.
func (a *Router) ServeMetrics(w http.ResponseWriter, r *http.Request) {
	a.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), onMetricsListener{}, true)))
}

// withoutPrefix returns the request as it would be without a prefix. If it returns nil, it has
// answered the request.
func (a *Router) withoutPrefix(w http.ResponseWriter, r *http.Request) *http.Request {
	prefix := a.rulesFor(r).PathPrefix
	if prefix == "" || a.pages[r.URL.Path].serve != nil {
		return r
	}
	rest, below := strings.CutPrefix(r.URL.EscapedPath(), prefix+"/")
	path, err := url.PathUnescape(rest)
	switch {
	case below && err == nil:
		r = r.Clone(r.Context())
		r.URL.Path, r.URL.RawPath = "/"+path, "/"+rest
		return r
	case r.URL.Path == prefix, r.URL.Path == "/":
		http.Redirect(w, r, prefix+"/", http.StatusFound) // the links of the page are relative
	default:
		http.NotFound(w, r)
	}
	return nil
}

// prefixed returns a path of the router as the client has to write it.
func (q *Request) prefixed(path string) string { return q.router.rulesFor(q.HTTP).PathPrefix + path }

// admitToPage checks the caller of a page outside /api.
func (q *Request) admitToPage() error {
	rules := q.router.rulesFor(q.HTTP)
	switch {
	case !strings.HasPrefix(q.HTTP.URL.Path, "/metrics"):
		return nil
	case rules.MetricsApart && q.HTTP.Context().Value(onMetricsListener{}) == nil:
		return ErrNotFound()
	case rules.MetricsLogin:
		return q.inPlaces(func() error { return q.authorize(Monitor) }, q.router.inFlight)
	}
	return nil
}

// beginSession logs a browser in, and reports whether the caller may do that.
func (q *Request) beginSession(c Caller) bool {
	now, age := q.router.Now(), q.SessionAge()
	if end := now.Add(age); age > 0 && (c.Expires.IsZero() || c.Expires.After(end)) {
		c.Expires = end
	}
	return c.manages() && q.router.sessions.Begin(q.W, q.HTTP, c.Identity, now)
}

func errNoPasswords() *Failure { return NotAuthorised("HTTP access denied: basic auth disabled") }
