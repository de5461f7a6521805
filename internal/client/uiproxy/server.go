package uiproxy

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"net/http/httputil"
	"net/netip"
	"net/url"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	client "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/internal/auth"
	"github.com/warrenmq/warren/internal/client/mgmtclient"
	"github.com/warrenmq/warren/internal/mgmt/desk"
	"github.com/warrenmq/warren/internal/mgmt/desk/jobfile"
	"github.com/warrenmq/warren/internal/mgmt/httpapi"
	"github.com/warrenmq/warren/internal/mgmt/ui"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

const (
	// maxAccounts limits the number of logged-in users, and maxSessions that of their
	// browsers.
	maxAccounts = 100
	maxSessions = 1000
	// accountIdle is how long a login lasts without a request and without a job.
	accountIdle = 30 * time.Minute
	// tidyEvery is the time between two searches for messages that can be returned.
	tidyEvery = 5 * time.Second
	// maxLoginBytes limits the body of a login request.
	maxLoginBytes = 64 << 10
)

// Config says which RabbitMQ the page works with.
type Config struct {
	API  string // URL of its management API
	AMQP string // URL of the broker; a user and a virtual host in it are ignored
	// APITLS and AMQPTLS say which certificates to trust. With nil, the system decides.
	APITLS, AMQPTLS *tls.Config
	Hosts           []string // host names that browsers may use for this server, in addition to this machine's
	// JobsDir is a directory of the machine in which the progress of jobs survives a restart. Jobs of
	// different RabbitMQs have different files there. With "", a restart forgets the jobs.
	JobsDir string
	Now     func() time.Time
	Logger  *slog.Logger
}

// Server is the http.Handler. Make it with New.
type Server struct {
	Config
	api       *mgmtclient.Client
	amqp      client.URI
	inner     http.Handler
	page      http.Handler
	proxy     *httputil.ReverseProxy
	transport *http.Transport // of proxy
	jobs      *desk.Jobs
	lock      io.Closer // of the file of jobs, or nil
	done      chan struct{}
	wait      sync.WaitGroup

	mu       sync.Mutex
	accounts map[[sha256.Size]byte]*account // by name and password
	sessions map[[sha256.Size]byte]*account // by token
}

// New checks the addresses. It does not connect yet.
func New(c Config) (*Server, error) {
	api, err := mgmtclient.New(mgmtclient.Config{URL: c.API, TLS: c.APITLS})
	if err != nil {
		return nil, fmt.Errorf("--api is %w", err)
	}
	address, err := amqpAddress(c.AMQP)
	if err != nil {
		return nil, fmt.Errorf("--url is %w", err)
	}
	target, err := url.Parse(api.Address())
	if err != nil {
		return nil, err
	}
	s := &Server{Config: c, api: api, amqp: address, page: ui.New(), done: make(chan struct{}),
		accounts: make(map[[sha256.Size]byte]*account), sessions: make(map[[sha256.Size]byte]*account)}
	s.transport = &http.Transport{TLSClientConfig: c.APITLS, Proxy: http.ProxyFromEnvironment, MaxIdleConnsPerHost: 16, ResponseHeaderTimeout: time.Minute}
	s.proxy = &httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			r.SetURL(target)
			r.Out.Header.Del("Cookie")
			r.Out.Header.Del("Origin")
		},
		Transport: s.transport,
		ModifyResponse: func(r *http.Response) error {
			r.Header.Del("WWW-Authenticate") // otherwise the browser would show its own password dialog
			return nil
		},
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, err error) {
			answer(w, http.StatusBadGateway, map[string]any{"error": "bad_gateway", "reason": "RabbitMQ's management API does not answer: " + err.Error()})
		},
		ErrorLog: slog.NewLogLogger(c.Logger.Handler(), slog.LevelDebug),
	}
	s.openJobs()
	s.inner = httpapi.GuardHosts(c.Hosts, http.NewCrossOriginProtection().Handler(http.HandlerFunc(s.serve)))
	s.wait.Go(s.tidy)
	return s, nil
}

// openJobs reads what an earlier process has noted about its jobs. Without a file, they are only in memory.
func (s *Server) openJobs() {
	s.jobs = &desk.Jobs{}
	if s.JobsDir == "" {
		return
	}
	files := vfs.OS{}
	broker := sha256.Sum256([]byte(net.JoinHostPort(s.amqp.Host, strconv.Itoa(s.amqp.Port))))
	path := filepath.Join(s.JobsDir, fmt.Sprintf("%s-%x", jobfile.Name, broker[:8]))
	err := files.MkdirAll(s.JobsDir)
	if err == nil {
		s.lock, err = files.Lock(path + ".lock")
	}
	switch {
	case errors.Is(err, vfs.ErrLocked):
		s.Logger.Warn("another warren ui for this RabbitMQ is running; jobs of this one cannot be resumed after a restart", "file", path)
	case err != nil:
		s.Logger.Warn("jobs cannot be resumed after a restart, because their progress cannot be saved", "file", path, "error", err)
	default:
		s.jobs = desk.OpenJobs(files, path, s.Logger)
	}
}

// Close ends the jobs, returns all held messages, and disconnects.
func (s *Server) Close() {
	close(s.done)
	s.wait.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	for key, a := range s.accounts {
		a.close()
		delete(s.accounts, key)
	}
	clear(s.sessions)
	s.api.Close()
	s.transport.CloseIdleConnections()
	if s.lock != nil {
		_ = s.lock.Close() // the process ends anyway
	}
}

// tidy returns messages that nobody looks at, and closes the accounts of users who have
// gone.
func (s *Server) tidy() {
	ticker := time.NewTicker(tidyEvery)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
		case <-s.done:
			return
		}
		for _, a := range s.idleAccounts() {
			a.close()
		}
	}
}

func (s *Server) idleAccounts() (gone []*account) {
	s.mu.Lock()
	all := slices.Collect(maps.Values(s.accounts))
	s.mu.Unlock()
	for _, a := range all { // without the lock, because RabbitMQ may take a long time to answer
		a.tidy(false)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for key, a := range s.accounts {
		if !a.idleSince(s.Now().Add(-accountIdle)) {
			continue
		}
		delete(s.accounts, key)
		for token, of := range s.sessions {
			if of == a {
				delete(s.sessions, token)
			}
		}
		gone = append(gone, a)
	}
	return gone
}

func (a *account) idleSince(t time.Time) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.used.Before(t)
}

// ServeHTTP implements http.Handler.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) { s.inner.ServeHTTP(w, r) }

func (s *Server) serve(w http.ResponseWriter, r *http.Request) {
	path := r.URL.EscapedPath()
	if !strings.HasPrefix(path, "/api/") {
		s.page.ServeHTTP(w, r)
		return
	}
	a := s.caller(r)
	switch {
	case path == "/api/session":
		s.session(w, r, a)
		return
	case a == nil:
		answer(w, http.StatusUnauthorized, map[string]any{"error": "not_authorized", "reason": "Not_Authorized"})
		return
	}
	a.mu.Lock()
	a.used = s.Now()
	outdated := a.used.Sub(a.asked) > vhostsFor
	a.mu.Unlock()
	r.SetBasicAuth(a.name, a.password)
	switch {
	case path == "/api/dead-letters":
		a.listDeadLetterQueues(w, r)
	case path == "/api/doctor":
		a.examine(w, r)
	case path == "/api/held":
		a.heldMessages(w, r)
	case ownPath(path):
		if outdated {
			if err := a.refresh(r.Context()); err != nil {
				s.Logger.Warn("RabbitMQ does not list its virtual hosts", "error", err)
			}
		}
		a.router.ServeHTTP(w, r)
	default:
		s.forward(w, r, a)
	}
}

// ownPath reports whether the desk handles a path, because RabbitMQ does not have it.
func ownPath(path string) bool {
	parts := strings.Split(strings.TrimPrefix(path, "/api/"), "/")
	if parts[0] == "jobs" {
		return true
	}
	return parts[0] == "queues" && len(parts) >= 4 && (parts[3] == "messages" || parts[3] == "dead-letters" || parts[3] == "jobs")
}

func answer(w http.ResponseWriter, status int, v any) {
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "no-store")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(v) // the client may have gone
}

// cookieName contains the port, because browsers share cookies between the ports of a
// host.
func cookieName(r *http.Request) string {
	_, port, _ := net.SplitHostPort(r.Host) // without a port it is the default one
	return "warren-ui-" + port
}

// caller returns the account that is logged in with this browser, or nil.
func (s *Server) caller(r *http.Request) *account {
	c, err := r.Cookie(cookieName(r))
	if err != nil {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.sessions[sha256.Sum256([]byte(c.Value))]
}

// session works like the broker's own: GET says who is logged in, POST logs in, and
// DELETE logs out. The field "remote" tells the page that looking at messages holds them.
func (s *Server) session(w http.ResponseWriter, r *http.Request, a *account) {
	cookie := http.Cookie{Name: cookieName(r), Path: "/", HttpOnly: true, Secure: r.TLS != nil, SameSite: http.SameSiteStrictMode}
	switch r.Method {
	case http.MethodGet:
	case http.MethodDelete:
		if c, err := r.Cookie(cookie.Name); err == nil {
			s.mu.Lock()
			delete(s.sessions, sha256.Sum256([]byte(c.Value)))
			s.mu.Unlock()
		}
		cookie.MaxAge = -1
		http.SetCookie(w, &cookie)
		w.WriteHeader(http.StatusNoContent)
		return
	case http.MethodPost:
		var err error
		if a, cookie.Value, err = s.login(w, r); err != nil {
			refuse(w, err)
			return
		}
		http.SetCookie(w, &cookie)
	default:
		w.WriteHeader(http.StatusMethodNotAllowed)
		return
	}
	if a == nil {
		answer(w, http.StatusOK, nil)
		return
	}
	answer(w, http.StatusOK, map[string]any{"name": a.name, "tags": a.tags, "remote": true})
}

var (
	errFull  = errors.New("too many people are logged in")
	errGuest = errors.New("the user guest can only log in from the machine where RabbitMQ runs: use another user")
)

// refuse explains why a login failed.
func refuse(w http.ResponseWriter, err error) {
	var status *mgmtclient.StatusError
	switch {
	case errors.As(err, &status) && status.Code == http.StatusUnauthorized:
		answer(w, http.StatusUnauthorized, map[string]any{"error": "not_authorized", "reason": "Not_Authorized"})
	case errors.Is(err, errGuest):
		answer(w, http.StatusForbidden, map[string]any{"error": "access_refused", "reason": err.Error()})
	case errors.Is(err, errFull):
		answer(w, http.StatusServiceUnavailable, map[string]any{"error": "service_unavailable", "reason": err.Error()})
	default:
		answer(w, http.StatusBadGateway, map[string]any{"error": "bad_gateway", "reason": err.Error()})
	}
}

// isBesideRabbitMQ reports whether our connections reach RabbitMQ from its own machine.
// From there RabbitMQ accepts the user guest, whose password everybody knows, and it
// cannot see that the browser is on another machine.
func (s *Server) isBesideRabbitMQ(ctx context.Context) bool {
	u, err := url.Parse(s.api.Address())
	if err != nil {
		return false
	}
	list, err := net.DefaultResolver.LookupNetIP(ctx, "ip", u.Hostname())
	return err == nil && slices.ContainsFunc(list, func(a netip.Addr) bool { return a.Unmap().IsLoopback() })
}

func isLocal(peer string) bool {
	at, err := netip.ParseAddrPort(peer)
	return err == nil && at.Addr().Unmap().IsLoopback()
}

// login finds or creates the account of a user, and adds a session to it.
func (s *Server) login(w http.ResponseWriter, r *http.Request) (a *account, token string, err error) {
	var given struct{ Username, Password string }
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxLoginBytes)).Decode(&given); err != nil {
		return nil, "", errors.New("the login is not JSON with username and password")
	}
	ctx, cancel := context.WithTimeout(r.Context(), askWithin)
	defer cancel()
	if given.Username == auth.GuestName && !isLocal(r.RemoteAddr) && s.isBesideRabbitMQ(ctx) {
		return nil, "", errGuest
	}
	fresh, err := s.newAccount(ctx, given.Username, given.Password) // always log in anew, because the password may have changed
	if err != nil {
		return nil, "", err
	}
	defer func() {
		if a != fresh {
			fresh.close()
		}
	}()
	token = rand.Text()
	key := sha256.Sum256([]byte(given.Username + "\x00" + given.Password))
	s.mu.Lock()
	defer s.mu.Unlock()
	if a = s.accounts[key]; a == nil {
		if len(s.accounts) >= maxAccounts {
			return nil, "", errFull
		}
		a = fresh
		s.accounts[key] = a
	}
	if len(s.sessions) >= maxSessions {
		return nil, "", errFull
	}
	s.sessions[sha256.Sum256([]byte(token))] = a
	return a, token, nil
}

// listDeadLetterQueues finds the queues to which dead-letter exchanges lead. It takes no
// messages.
func (a *account) listDeadLetterQueues(w http.ResponseWriter, r *http.Request) {
	found, err := a.api.DeadLetterQueues(r.Context(), "")
	if err != nil {
		answer(w, http.StatusBadGateway, map[string]any{"error": "bad_gateway", "reason": err.Error()})
		return
	}
	rows := []any{}
	for _, q := range found {
		if q.Messages > 0 {
			rows = append(rows, map[string]any{"vhost": q.VHost, "name": q.Name, "messages": q.Messages, "messages_ready": q.Ready,
				"origins": q.From, "oldest": nil})
		}
	}
	answer(w, http.StatusOK, rows)
}

// heldMessages says how many messages this user withholds from consumers by looking at
// them. DELETE returns them to their queues.
func (a *account) heldMessages(w http.ResponseWriter, r *http.Request) {
	switch r.Method {
	case http.MethodGet:
		answer(w, http.StatusOK, map[string]any{"messages": a.tidy(false)})
	case http.MethodDelete:
		a.tidy(true)
		w.WriteHeader(http.StatusNoContent)
	default:
		w.WriteHeader(http.StatusMethodNotAllowed)
	}
}
