package httpapi

import (
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
)

// A caller who asks for a dry run, or for a deletion only if a queue is empty, relies on it. So such a wish is carried out
// or refused. It is never overlooked, whatever its spelling and whatever the path.

// dryRunParameter asks what a request would do.
const dryRunParameter = "dry-run"

// AllowDryRun says that the handlers of a path, which was added before, look at Request.DryRun.
func (a *Router) AllowDryRun(path string, methods ...string) {
	segments := strings.Split(path, "/")
	for _, r := range a.routes[routeKey(segments)] {
		if slices.Equal(r.segments, segments) {
			for _, m := range methods {
				do := r.methods[m]
				do.dryRun = true
				r.methods[m] = do
			}
		}
	}
}

// DryRun reports whether the caller only wants to know what the request would do.
func (q *Request) DryRun() bool {
	yes, _ := strconv.ParseBool(q.HTTP.URL.Query().Get(dryRunParameter)) // checkSafeguards has refused other values
	return yes
}

// RefuseDryRunIn refuses a body that asks for a dry run, for a path that takes this from the query.
func RefuseDryRunIn(body map[string]any) error {
	for name, value := range body {
		if spelling(name) == spelling(dryRunParameter) && value != false {
			return BadRequest("a dry run is asked for with ?dry-run=true, not in the body; nothing was changed")
		}
	}
	return nil
}

func spelling(name string) string {
	return strings.ToLower(strings.NewReplacer("-", "", "_", "").Replace(name))
}

// checkSafeguards refuses a request that changes something if a safeguard in its query would have no effect.
func checkSafeguards(r *http.Request, do endpoint) error {
	if r.Method == http.MethodGet || r.Method == http.MethodHead {
		return nil
	}
	// Not URL.Query, which leaves out a pair with a semicolon or a wrong escape.
	for _, pair := range strings.FieldsFunc(r.URL.RawQuery, func(c rune) bool { return c == '&' || c == ';' || c == '?' }) {
		name, value, _ := strings.Cut(pair, "=")
		if plain, err := url.QueryUnescape(name); err == nil {
			name = plain
		}
		yes, err := strconv.ParseBool(value)
		for _, known := range []string{dryRunParameter, "if-empty", "if-unused"} {
			switch {
			case spelling(name) != spelling(known), err == nil && !yes:
			case known == dryRunParameter && !do.dryRun:
				return BadRequest("this request has no parameter dry-run; nothing was changed")
			case r.URL.Query().Get(known) != value || !yes || known != dryRunParameter && value != "true":
				return BadRequest(fmt.Sprintf("write %[1]s=true or %[1]s=false; nothing was changed", known))
			}
		}
	}
	return nil
}
