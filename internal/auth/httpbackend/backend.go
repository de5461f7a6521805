// Package httpbackend asks an HTTP server who may log in and what they may do. It sends
// the same requests as RabbitMQ's plugin rabbitmq_auth_backend_http, so a server written
// for that plugin works here too. The goroutines of clients call it and wait for the
// answer. Decisions are cached for a while.
package httpbackend

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"github.com/warrenmq/warren/internal/auth"
	"github.com/warrenmq/warren/internal/auth/rights"
)

// Config says which server to ask, and how. Each path is a complete URL.
type Config struct {
	UserPath     string // name and password
	VhostPath    string // opening a virtual host
	ResourcePath string // a permission on a queue or an exchange
	TopicPath    string // a permission on a routing key at a topic exchange

	Post           bool          // ask with POST instead of GET
	Timeout        time.Duration // for a complete answer; 0 means DefaultTimeout
	ConnectTimeout time.Duration // for the connection alone; 0 means Timeout

	CacheTTL      time.Duration // how long a decision is cached; 0 means not at all
	CacheRefusals bool          // cache refusals too
	TLS           *tls.Config   // for https; nil: the authorities that the system trusts
	Logger        *slog.Logger  // nil discards the log
	Now           func() time.Time
}

const (
	// DefaultTimeout is RabbitMQ's.
	DefaultTimeout = 15 * time.Second
	// DefaultCacheTTL is the default of RabbitMQ's plugin rabbitmq_auth_backend_cache.
	DefaultCacheTTL = 15 * time.Second

	maxAnswerBytes = 64 << 10
	// maxRequests limits the number of simultaneous requests. Further ones wait, which
	// counts towards their time-out.
	maxRequests = 64
	// pause is how long the server is not asked about one login after a time-out. Otherwise a
	// caller with many questions, such as which virtual hosts a user may open, would wait for
	// each of them. Other logins go on: one slow answer says nothing about theirs.
	pause = time.Second
	// maxRetries is how often a request is repeated if the server closes the connection
	// instead of answering, as in RabbitMQ.
	maxRetries = 3
)

// Backend is an auth.Source. Make it with New.
type Backend struct {
	c     Config
	http  *http.Client
	cache *auth.Cache[question, answer]
	down  atomic.Bool // the last request got no answer; logged once
}

// answer is the server's answer.
type answer struct {
	allowed bool
	tags    string // the user's tags, separated by spaces
}

// New checks the configuration. It does not ask the server.
func New(c Config) (*Backend, error) {
	for _, p := range []struct{ name, url string }{
		{"user_path", c.UserPath}, {"vhost_path", c.VhostPath}, {"resource_path", c.ResourcePath}, {"topic_path", c.TopicPath},
	} {
		u, err := url.Parse(p.url)
		if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || u.RawQuery != "" {
			return nil, fmt.Errorf("the %s of the HTTP backend has to be a URL such as http://127.0.0.1:8000/auth, without a query", p.name)
		}
	}
	c.Timeout = cmp.Or(c.Timeout, DefaultTimeout)
	c.Logger = cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	if c.Now == nil {
		c.Now = time.Now
	}
	dialer := &net.Dialer{Timeout: cmp.Or(c.ConnectTimeout, c.Timeout)}
	b := &Backend{c: c, cache: auth.NewCache[question, answer](), http: &http.Client{
		Transport: &http.Transport{DialContext: dialer.DialContext, TLSClientConfig: c.TLS, MaxConnsPerHost: maxRequests, MaxIdleConnsPerHost: maxRequests, IdleConnTimeout: time.Minute},
		// Do not follow redirects: a password is only for the server that the
		// configuration names.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}
	return b, nil
}

// Close implements auth.Source.
func (b *Backend) Close() { b.http.CloseIdleConnections() }

// Recognizes implements auth.Source. This backend has only passwords.
func (b *Backend) Recognizes(string) bool { return false }

// Login implements auth.Source.
func (b *Backend) Login(ctx context.Context, a auth.Attempt) (auth.Identity, error) {
	if len(a.Name) > auth.MaxNameBytes { // nobody has such a name, and the cache would store it
		return auth.Identity{}, errors.New("the user's name is too long")
	}
	q := question{about: aboutUser, user: a.Name}
	if !a.NoPassword {
		q.secret = b.cache.Seal(a.Password)
	}
	said, err := b.ask(ctx, q, a.Password, nil, new(atomic.Int64))
	if err != nil {
		return auth.Identity{}, err
	}
	if !said.allowed {
		return auth.Identity{}, errors.New("refused by the HTTP backend")
	}
	who := auth.Identity{User: rights.User{Name: a.Name}, Tags: strings.Fields(said.tags)}
	who.Grants = b.grants(who, a)
	return who, nil
}

// Authorize implements auth.Source. The server has to accept the user's login too, as in
// RabbitMQ.
func (b *Backend) Authorize(ctx context.Context, who auth.Identity, a auth.Attempt) (rights.Grants, error) {
	a.Name = who.Name
	if _, err := b.Login(ctx, a); err != nil {
		return nil, err
	}
	return b.grants(who, a), nil
}

func (b *Backend) grants(who auth.Identity, a auth.Attempt) *grants {
	return &grants{b: b, user: who.Name, tags: strings.Join(who.Tags, " "), peer: a.Peer, impersonator: rights.Impersonates(who.Tags)}
}

// ask returns the answer to a question, from the cache if it is there. It calls waits
// before it asks the server. again is the end of the login's pause, in Unix nanoseconds.
func (b *Backend) ask(ctx context.Context, q question, password string, waits rights.Waits, again *atomic.Int64) (answer, error) {
	now := b.c.Now()
	if said, ok := b.cache.Get(q, now); ok {
		return said, nil
	}
	if now.UnixNano() < again.Load() {
		return answer{}, fmt.Errorf("%w from the HTTP backend a moment ago", auth.ErrUnavailable)
	}
	if waits != nil {
		defer waits()()
	}
	ctx, cancel := context.WithTimeout(ctx, b.c.Timeout)
	defer cancel()
	said, err := b.request(ctx, &q, password)
	for retries := 0; retries < maxRetries && closedEarly(err); retries++ {
		b.http.CloseIdleConnections() // a server that restarts has closed the others, too
		said, err = b.request(ctx, &q, password)
	}
	if err != nil {
		if late, ok := errors.AsType[net.Error](err); ok && late.Timeout() {
			again.Store(b.c.Now().Add(pause).UnixNano())
		}
		if !b.down.Swap(true) {
			b.c.Logger.Error("the HTTP backend for logins and permissions does not answer properly; the broker refuses logins and permissions until it does", "error", err)
		}
		return said, fmt.Errorf("%w from the HTTP backend: %w", auth.ErrUnavailable, err)
	}
	if b.down.Swap(false) {
		b.c.Logger.Info("the HTTP backend for logins and permissions answers again")
	}
	if b.c.CacheTTL > 0 && (said.allowed || b.c.CacheRefusals) {
		b.cache.Put(q, said, now, b.c.CacheTTL)
	}
	return said, nil
}

// closedEarly reports whether the server closed or reset the connection before its answer was
// complete.
func closedEarly(err error) bool {
	op, ok := errors.AsType[*net.OpError](err)
	return ok && op.Op != "dial" && !op.Timeout() || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)
}

// request asks the server. The error never contains the password.
func (b *Backend) request(ctx context.Context, q *question, password string) (said answer, err error) {
	path := [...]string{aboutUser: b.c.UserPath, aboutVhost: b.c.VhostPath, aboutResource: b.c.ResourcePath, aboutTopic: b.c.TopicPath}[q.about]
	form := q.form(password).Encode()
	method, target, body := http.MethodGet, path+"?"+form, io.Reader(nil)
	if b.c.Post {
		method, target, body = http.MethodPost, path, strings.NewReader(form)
	}
	r, err := http.NewRequestWithContext(ctx, method, target, body)
	if err != nil {
		return said, errors.New("the request cannot be made") // err contains the URL, and the password with it
	}
	if b.c.Post {
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		// A question changes nothing. The empty entry tells net/http so, and is not sent.
		r.Header["Idempotency-Key"] = nil
	}
	resp, err := b.http.Do(r)
	if err != nil {
		if u, ok := errors.AsType[*url.Error](err); ok {
			err = u.Err // without the URL
		}
		return said, fmt.Errorf("%s: %w", path, err)
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(io.LimitReader(resp.Body, maxAnswerBytes))
	if err != nil {
		return said, fmt.Errorf("%s: %w", path, err)
	}
	if resp.StatusCode != http.StatusOK && resp.StatusCode != http.StatusCreated {
		return said, fmt.Errorf("%s: status %d, want 200", path, resp.StatusCode)
	}
	verdict, rest, _ := strings.Cut(strings.ToLower(strings.TrimSpace(string(text))), " ")
	switch {
	case verdict == "deny":
		return answer{}, nil
	case verdict == "allow" && (rest == "" || q.about == aboutUser):
		return answer{allowed: true, tags: rest}, nil
	}
	return said, fmt.Errorf("%s: the answer is neither allow nor deny", path)
}
