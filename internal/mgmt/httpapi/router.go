package httpapi

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/warrenmq/warren/internal/auth"
	"github.com/warrenmq/warren/internal/core/catalog"
	"github.com/warrenmq/warren/internal/mgmt/session"
	"github.com/warrenmq/warren/internal/platform/clock"
)

const (
	// maxInFlight limits how many requests are handled at the same time. Further ones
	// wait until their time is up.
	maxInFlight = 32
	// maxHeavy limits how many of them may have a large body or hold messages.
	maxHeavy = 4
	// maxBodyBytes limits the body of a request, as in RabbitMQ.
	maxBodyBytes = 20 << 20
	// answerWithin is how long an answer may take, from the request to its last byte.
	answerWithin = 60 * time.Second
	// maxPathBytes limits the path of a request.
	maxPathBytes = 8 << 10
)

// Config configures a Router.
type Config struct {
	Users *auth.Users
	// Certified returns the user that a certificate names. If it is nil, nobody can log
	// in with a certificate.
	Certified func(*tls.ConnectionState) auth.External
	Catalog   func() *catalog.Catalog
	Now       func() time.Time
	Logger    *slog.Logger // nil discards the log
	// Provider lets users log in on its own page. If it is nil, they cannot.
	Provider Provider
	// HoldMemory counts memory that a request uses. It waits for free memory until ctx
	// ends, and reports false if there is none by then.
	HoldMemory func(ctx context.Context, bytes int64) (release func(), ok bool)
	// Hosts are additional names that requests may use for this server, besides the names
	// of this machine. If there are any, all requests have to use an allowed name.
	// Otherwise only requests that arrive on a loopback address have to.
	Hosts []string
	// Site answers requests outside /api that are not for a page. If it is nil, they lead
	// to the index page.
	Site http.Handler
	// Title is the heading of the index page.
	Title string
	Rules Rules
}

// Handler answers a request, or returns an error to be sent instead.
type Handler func(*Request) error

// route is one path with its handlers. A segment "*" matches any text, which becomes a
// parameter.
type route struct {
	segments []string
	methods  map[string]endpoint // GET also serves HEAD
}

// endpoint is the handler of a path for one method, and the access that it requires.
type endpoint struct {
	access  Access
	handler Handler
	dryRun  bool // see AllowDryRun
}

// Page generates a page outside /api that needs no login. Its result is sent after the
// request has given up its place, so that a client that does not read it shuts nobody
// out.
type Page func(http.ResponseWriter, *http.Request) []byte

// Router is the http.Handler of the API. Make one with New.
type Router struct {
	Config
	routes   map[string][]route // by routeKey
	pages    map[string]page    // by path
	inFlight chan struct{}
	heavy    chan struct{}
	// uploads are the large bodies that are being received, and downloads the answers
	// that are being sent.
	uploads, downloads *transfers
	large              largePages
	// browsers refuses requests that pages of other sites make with the login that the
	// browser has stored.
	browsers *http.CrossOriginProtection
	hosts    hosts
	sessions *session.Table
}

// New returns a Router that has only the index page.
func New(c Config) *Router {
	c.Logger = cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	a := &Router{Config: c, routes: make(map[string][]route), pages: make(map[string]page), large: newLargePages(),
		inFlight: make(chan struct{}, maxInFlight), heavy: make(chan struct{}, maxHeavy),
		uploads: newTransfers(maxUploads), downloads: newTransfers(maxDownloads),
		browsers: http.NewCrossOriginProtection(), hosts: newHosts(c.Hosts), sessions: session.New(c.Users)}
	a.Get("index.html", Anybody, (*Request).index)
	a.Post("login", Anybody, (*Request).login)
	a.Delete("login", Anybody, (*Request).NoContent)
	a.Get("session", Anybody, (*Request).getSession)
	a.Post("session", Anybody, (*Request).startSession)
	a.Delete("session", Anybody, (*Request).endSession)
	a.Get("session/provider", Anybody, (*Request).toProvider)
	a.Get("session/callback", Anybody, (*Request).fromProvider)
	return a
}

// Handle adds a path, relative to /api/, for one method. If several paths match a
// request, the one that was added first is used.
func (a *Router) Handle(method, path string, need Access, h Handler) {
	segments := strings.Split(path, "/")
	key := routeKey(segments)
	for _, r := range a.routes[key] {
		if slices.Equal(r.segments, segments) {
			r.methods[method] = endpoint{access: need, handler: h}
			return
		}
	}
	a.routes[key] = append(a.routes[key], route{segments, map[string]endpoint{method: {access: need, handler: h}}})
}

// Get adds a path for GET.
func (a *Router) Get(path string, need Access, h Handler) { a.Handle(http.MethodGet, path, need, h) }

// Post adds a path for POST.
func (a *Router) Post(path string, need Access, h Handler) { a.Handle(http.MethodPost, path, need, h) }

// Delete adds a path for DELETE.
func (a *Router) Delete(path string, need Access, h Handler) {
	a.Handle(http.MethodDelete, path, need, h)
}

// HandlePage adds a path outside /api.
func (a *Router) HandlePage(path string, p Page) { a.pages[path] = page{serve: p} }

// Paths lists the paths that can be read, relative to the server, with "*" for
// parameters.
func (a *Router) Paths() []string {
	var all []string
	for _, routes := range a.routes {
		for _, r := range routes {
			if r.has(http.MethodGet) {
				all = append(all, "/api/"+strings.Join(r.segments, "/"))
			}
		}
	}
	all = slices.AppendSeq(all, maps.Keys(a.pages))
	slices.Sort(all)
	return all
}

// Operation is a kind of request that the router answers.
type Operation struct {
	Method string
	Path   string // relative to /api/, or to the server if it begins with a slash; "*" stands for a parameter
	Access Access
}

// Requests lists what the router answers, besides HEAD and OPTIONS, in the order of the paths.
func (a *Router) Requests() []Operation {
	var all []Operation
	for _, routes := range a.routes {
		for _, r := range routes {
			for method, do := range r.methods {
				all = append(all, Operation{method, strings.Join(r.segments, "/"), do.access})
			}
		}
	}
	for path := range a.pages {
		all = append(all, Operation{http.MethodGet, path, Anybody})
	}
	slices.SortFunc(all, func(a, b Operation) int {
		return cmp.Or(strings.Compare(a.Path, b.Path), strings.Compare(a.Method, b.Method))
	})
	return all
}

func routeKey(segments []string) string { return strconv.Itoa(len(segments)) + segments[0] }

func (a *Router) find(segments []string) (*route, []string) {
	routes := a.routes[routeKey(segments)]
	for i := range routes {
		if params, ok := routes[i].match(segments); ok {
			return &routes[i], params
		}
	}
	return nil, nil
}

func (r *route) match(segments []string) (params []string, ok bool) {
	for i, s := range r.segments {
		if s == "*" {
			params = append(params, segments[i])
		} else if s != segments[i] {
			return nil, false
		}
	}
	return params, true
}

func (r *route) has(method string) bool { return r.methods[method].handler != nil }

// allowed returns the Allow header of a path.
func (r *route) allowed() string {
	var names []string
	if r.has(http.MethodGet) {
		names = append(names, "HEAD", "GET")
	}
	for _, m := range []string{http.MethodPost, http.MethodPut, http.MethodDelete} {
		if r.has(m) {
			names = append(names, m)
		}
	}
	return strings.Join(append(names, "OPTIONS"), ", ")
}

// splitPath splits the path below /api into its segments. It unescapes them after
// splitting, because names may contain slashes. Browsers and proxies resolve the segments
// "." and "..", even if they are escaped, so for objects of these names the path has ".;"
// or "..;".
func splitPath(escaped string) ([]string, bool) {
	if len(escaped) > maxPathBytes {
		return nil, false
	}
	rest, ok := strings.CutPrefix(escaped, "/api/")
	if !ok {
		return nil, false
	}
	segments := strings.Split(rest, "/")
	if last := len(segments) - 1; last > 0 && segments[last] == "" {
		segments = segments[:last]
	}
	for i, s := range segments {
		if s == ".;" || s == "..;" {
			segments[i] = strings.TrimSuffix(s, ";")
			continue
		}
		text, err := url.PathUnescape(s)
		if err != nil {
			return nil, false
		}
		segments[i] = text
	}
	return segments, true
}

// ServeHTTP implements http.Handler.
func (a *Router) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r = a.withoutPrefix(w, r); r == nil {
		return
	}
	q := &Request{router: a, HTTP: r}
	out := &answerWriter{ResponseWriter: w, q: q}
	defer out.close()
	q.W = out
	unread := q.readAnonymous() // before the connection counts as at work, so that it can still be closed to make room
	q.rest = atWork(r)
	q.allowAnswer()
	h := w.Header()
	h.Set("Cache-Control", "no-cache")
	h.Set("Content-Security-Policy", "script-src 'self'; object-src 'self'")
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Vary", "accept, accept-encoding, origin")
	for name, value := range a.Rules.Headers {
		h.Set(name, value)
	}
	if f := a.hosts.check(r); f != nil {
		q.fail(f)
		return
	}
	if unread != nil {
		q.fail(unread)
		return
	}
	page := a.pages[r.URL.Path]
	if a.Site != nil && page.serve == nil && r.URL.Path != "/api" && !strings.HasPrefix(r.URL.Path, "/api/") {
		a.Site.ServeHTTP(w, r)
		return
	}
	var err error
	if page.serve == nil {
		err = q.handle()
	} else if err = q.admitToPage(); err == nil {
		q.servePage(page, w)
	}
	if err == nil {
		return
	}
	var f *Failure
	if errors.As(err, &f) && f.Delay > 0 && !holdBack(r.Context(), f.Delay, q.rest) {
		return
	}
	q.fail(err)
}

// allowAnswer gives the client answerWithin, from now on, to read its answer. Without
// this limit it could hold the connection for ever. Test servers have no deadlines and
// return an error.
func (q *Request) allowAnswer() {
	_ = http.NewResponseController(q.W).SetWriteDeadline(time.Now().Add(answerWithin))
}

// servePage generates a page while the request holds a place, and sends the page
// afterwards.
func (q *Request) servePage(p page, w http.ResponseWriter) {
	if p.large {
		answer, err := q.largePage(p.serve)
		if err != nil {
			q.fail(err)
			return
		}
		w.Write(answer) // the client may have gone
		q.router.large.read(int64(len(answer)))
		return
	}
	var answer []byte
	err := q.inPlaces(func() error {
		answer = p.serve(w, q.HTTP)
		return nil
	}, q.router.inFlight)
	if err != nil {
		q.fail(err)
		return
	}
	w.Write(answer) // the client may have gone
}

// inPlaces calls f while the request holds a place of each kind.
func (q *Request) inPlaces(f func() error, kinds ...chan struct{}) error {
	if !q.takePlaces(kinds) {
		return &Failure{Status: http.StatusServiceUnavailable, Err: "service_unavailable", Reason: "too many requests at the same time"}
	}
	defer q.giveUpPlaces()
	return f()
}

// holdBack waits before a wrong password is answered. Meanwhile the request holds no
// place, and its connection may be closed to make room for another one. It reports false
// if the client has gone.
func holdBack(ctx context.Context, d time.Duration, done func()) bool {
	done()
	return clock.Sleep(ctx, d) == nil
}

// enter waits for a free place, but no longer than half of answerWithin. If it reports
// true, leave has to follow.
func enter(places chan struct{}, r *http.Request) bool {
	timer := time.NewTimer(answerWithin / 2)
	defer timer.Stop()
	select {
	case places <- struct{}{}:
		return true
	case <-r.Context().Done():
	case <-timer.C:
	}
	return false
}

func leave(places chan struct{}) { <-places }

// route finds the route of the request's path, and sets the Allow header. For a path that
// does not exist, GET still gets a 404.
func (q *Request) route() (*route, error) {
	segments, ok := splitPath(q.HTTP.URL.EscapedPath())
	var found *route
	if ok {
		found, q.Params = q.router.find(segments)
	}
	allowed := "HEAD, GET, OPTIONS"
	if found != nil {
		allowed = found.allowed()
	}
	q.W.Header().Set("Allow", allowed)
	switch method := q.HTTP.Method; {
	case !slices.Contains(knownMethods(), method):
		return nil, &Failure{Status: http.StatusNotImplemented}
	case found != nil:
		return found, nil
	case !slices.Contains([]string{http.MethodGet, http.MethodHead, http.MethodOptions}, method):
		return nil, notAllowed(method, allowed)
	}
	return nil, ErrNotFound()
}

func knownMethods() []string {
	return []string{http.MethodGet, http.MethodHead, http.MethodOptions, http.MethodPost, http.MethodPut, http.MethodDelete, http.MethodPatch}
}

// notAllowed answers a method that a path does not support. RabbitMQ sends no body here;
// ours lists the methods that are supported.
func notAllowed(method, allowed string) *Failure {
	return &Failure{Status: http.StatusMethodNotAllowed, Err: "method_not_allowed",
		Reason: fmt.Sprintf("%s is not supported here, only %s", method, allowed)}
}

// indexPath is the page that lists all paths.
const indexPath = "/api/index.html"

// handle answers a request below /api. It takes a place to check whether the caller is
// allowed to do this, and another one to do it. In between it reads the body, which may
// take as long as the client needs.
func (q *Request) handle() error {
	var do endpoint
	err := q.inPlaces(func() (err error) {
		do, err = q.admit()
		return err
	}, q.router.inFlight)
	if err != nil || do.handler == nil {
		return err
	}
	release, err := q.receive()
	if err != nil {
		return err
	}
	defer release()
	kinds := []chan struct{}{q.router.inFlight}
	if q.HTTP.Method == http.MethodPost && do.access != Anybody {
		kinds = []chan struct{}{q.router.heavy, q.router.inFlight} // a request that waits for the first place does not hold the second
	}
	return q.inPlaces(func() error { return do.handler(q) }, kinds...)
}

// admit finds the handler of the request, and checks the caller. If it returns no
// handler, the request has already been answered.
func (q *Request) admit() (do endpoint, err error) {
	switch q.HTTP.URL.Path {
	case "/", "/api", "/api/":
		q.W.Header().Set("Location", q.prefixed(indexPath))
		q.W.WriteHeader(http.StatusMovedPermanently)
		return do, nil
	}
	found, err := q.route()
	if err != nil {
		return do, err
	}
	method := q.HTTP.Method
	if method == http.MethodHead {
		method = http.MethodGet
	}
	if method == http.MethodOptions {
		return do, nil
	}
	do = found.methods[method]
	if do.handler == nil {
		return do, notAllowed(method, found.allowed())
	}
	if err := q.router.browsers.Check(q.HTTP); err != nil {
		return do, &Failure{Status: http.StatusForbidden, Err: "not_authorised", Reason: err.Error()}
	}
	if err := q.identify(do.access); err != nil {
		return do, err
	}
	if err := checkSafeguards(q.HTTP, do); err != nil {
		return do, err
	}
	q.List, err = parseQuery(q.HTTP.URL.Query())
	return do, err
}
