package mgmtclient

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"
)

const (
	// maxAnswerBytes limits the size of an answer. A list of 100,000 bindings takes 30
	// MiB.
	maxAnswerBytes = 64 << 20
	// maxErrorBytes is how much of an error answer is read.
	maxErrorBytes = 1 << 20
	// pageItems is the size of a page. It is RabbitMQ's maximum.
	pageItems = 500
	// maxPages limits the length of a list, in case a server's pages never end.
	maxPages       = 2000
	defaultTimeout = 10 * time.Second
)

// Config says where an API is, and how to log in.
type Config struct {
	// URL is "http://host:15672" or "https://…", with or without user and password. It
	// may contain a path that comes before "/api".
	URL string
	// User and Password are used if the URL has none.
	User, Password string
	// Timeout limits each request including its answer; 0 means 10 s.
	Timeout time.Duration
	TLS     *tls.Config
	// Flag is the command's flag for the URL, for error messages; empty means "--api".
	Flag string
}

// Client talks to one API. Make it with New.
type Client struct {
	base           url.URL
	user, password string
	timeout        time.Duration
	http           *http.Client
	flag           string
	beforeChange   func() error
}

// New returns a client. It does not send a request yet. Its error says what is wrong with
// the URL, but does not quote it, because it may contain a password.
func New(c Config) (*Client, error) {
	u, err := url.Parse(c.URL)
	if err == nil && (u.Scheme == "amqp" || u.Scheme == "amqps") {
		return nil, errors.New("the URL for AMQP; use the URL of the management API, http://host:15672 (or https://)")
	}
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" {
		return nil, errors.New("not the URL of a management API; want http://user:password@host:15672 (or https://), with special characters percent-encoded")
	}
	cl := &Client{base: *u, user: c.User, password: c.Password, timeout: c.Timeout, flag: cmp.Or(c.Flag, "--api")}
	if u.User != nil {
		cl.user = u.User.Username()
		cl.password, _ = u.User.Password()
	}
	if cl.timeout <= 0 {
		cl.timeout = defaultTimeout
	}
	cl.base.User, cl.base.RawQuery, cl.base.Fragment = nil, "", ""
	cl.base.Path = strings.TrimSuffix(strings.TrimSuffix(u.Path, "/"), "/api")
	cl.http = &http.Client{Transport: &http.Transport{TLSClientConfig: c.TLS, Proxy: http.ProxyFromEnvironment, MaxIdleConns: 1}}
	return cl, nil
}

// Close closes idle connections.
func (c *Client) Close() { c.http.CloseIdleConnections() }

// Address returns the address of the API without the password, for messages.
func (c *Client) Address() string {
	if other, ok := c.http.Transport.(interface{ Address() string }); ok && other.Address() != "" { // see Through
		return other.Address()
	}
	return c.base.String()
}

// Host returns the host of the API.
func (c *Client) Host() string { return c.base.Hostname() }

// As returns a client of the same API for another user.
func (c *Client) As(user, password string) *Client {
	other := *c
	other.user, other.password = user, password
	return &other
}

// BeforeChange makes the client call check before its first request that may change something. If check fails, the
// request is not sent.
func (c *Client) BeforeChange(check func() error) { c.beforeChange = sync.OnceValue(check) }

// User returns the name with which the client logs in.
func (c *Client) User() string { return c.user }

// StatusError is an answer with a status that means failure.
type StatusError struct {
	Address string
	Path    string // the path of the request below /api
	Code    int
	Reason  string // the server's explanation
	Body    []byte // the beginning of the answer
	user    string
}

func (e *StatusError) Error() string {
	switch e.Code {
	case http.StatusUnauthorized:
		return fmt.Sprintf("%s refused the login of user %q: the password is wrong, or the user has no tag such as monitoring, or may not log in from here (%s)", e.Address, e.user, e.Reason)
	case http.StatusNotFound:
		return fmt.Sprintf("%s has no /api%s: the queue or virtual host is not there (%s)", e.Address, e.Path, e.Reason)
	}
	return fmt.Sprintf("%s answers %d: %s", e.Address, e.Code, e.Reason)
}

// Path joins the segments of a path and escapes them.
func Path(segments ...string) string {
	var b strings.Builder
	for _, s := range segments {
		b.WriteByte('/')
		b.WriteString(url.PathEscape(s))
	}
	return b.String()
}

// Request is one request to the API.
type Request struct {
	Method string
	Path   string // below /api, escaped: see Path
	Query  url.Values
	Header http.Header
	Body   any // sent as JSON; nil for an empty body

	// Outside is for a page of the server outside /api, such as /livez. It needs no
	// login, so no credentials are sent.
	Outside bool
}

// Send sends a request. It decodes the answer into out, or copies it there if out is a
// *[]byte. If out is nil, it ignores the answer, since many successful answers are empty.
func (c *Client) Send(ctx context.Context, in Request, out any) error {
	if in.Method != http.MethodGet && c.beforeChange != nil {
		if err := c.beforeChange(); err != nil {
			return &NotSentError{err}
		}
	}
	if in.Query.Has("dry-run") {
		if err := c.knowsDryRuns(ctx); err != nil {
			return &NotSentError{err}
		}
	}
	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	answer, err := c.ask(ctx, in)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	if out == nil {
		return nil
	}
	limited := &io.LimitedReader{R: answer.Body, N: maxAnswerBytes + 1}
	if text, asIs := out.(*[]byte); asIs {
		if *text, err = io.ReadAll(limited); err != nil {
			return c.explain(err)
		}
		return nil
	}
	d := json.NewDecoder(limited)
	if err := d.Decode(out); err != nil {
		var syntax *json.SyntaxError
		switch {
		case limited.N <= 0:
			return fmt.Errorf("%s: the answer to %s is longer than %d MiB", c.Address(), in.Path, maxAnswerBytes>>20)
		case errors.As(err, &syntax):
			return fmt.Errorf("%s is not a management API: its answer to /api%s is not JSON", c.Address(), in.Path)
		}
		return c.explain(fmt.Errorf("the answer to /api%s cannot be read: %w", in.Path, err))
	}
	return nil
}

// NotSentError says why a request was not sent. The broker is unchanged.
type NotSentError struct{ error }

func (e *NotSentError) Unwrap() error { return e.error }

// ErrNoDryRun is the reason for not sending a dry run to a RabbitMQ, which ignores the parameter.
var ErrNoDryRun = errors.New("RabbitMQ has no dry run, and would make the change: nothing was sent")

func (c *Client) knowsDryRuns(ctx context.Context) error {
	about, err := c.Overview(ctx)
	if err == nil && about.Warren == "" {
		return ErrNoDryRun
	}
	return err
}

// ask sends a request. The caller has to close the body of the answer.
func (c *Client) ask(ctx context.Context, in Request) (*http.Response, error) {
	var body io.Reader
	if in.Body != nil {
		text, err := json.Marshal(in.Body)
		if err != nil {
			return nil, fmt.Errorf("the request cannot be written: %w", err)
		}
		body = bytes.NewReader(text)
	}
	address := c.base.String() + "/api" + in.Path
	if in.Outside {
		address = c.base.String() + in.Path
	}
	if len(in.Query) > 0 {
		address += "?" + in.Query.Encode()
	}
	r, err := http.NewRequestWithContext(ctx, in.Method, address, body)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", c.Address(), err)
	}
	maps.Copy(r.Header, in.Header)
	if !in.Outside {
		r.SetBasicAuth(c.user, c.password)
	}
	r.Header.Set("Content-Type", "application/json")
	answer, err := c.http.Do(r)
	if err != nil {
		return nil, c.explain(err)
	}
	if answer.StatusCode/100 != 2 {
		defer answer.Body.Close()
		return nil, c.failure(in.Path, answer)
	}
	return answer, nil
}

// failure reads the reason why a request failed.
func (c *Client) failure(path string, answer *http.Response) error {
	e := &StatusError{Address: c.Address(), Path: path, Code: answer.StatusCode, Reason: http.StatusText(answer.StatusCode), user: c.user}
	text, _ := io.ReadAll(io.LimitReader(answer.Body, maxErrorBytes)) // use what has arrived
	e.Body = text
	var said struct {
		Reason any `json:"reason"`
	}
	switch err := json.Unmarshal(text, &said); {
	case bytes.Contains(text, []byte("HTTP request to an HTTPS server")):
		return fmt.Errorf("%s requires TLS; use an https:// URL", c.Address())
	case err == nil && said.Reason != nil:
		e.Reason = fmt.Sprint(said.Reason)
	case err != nil && answer.StatusCode == http.StatusNotFound:
		return fmt.Errorf("%s is not a management API: it has no /api. Is the port that of AMQP or of something else, or is the plugin rabbitmq_management off?", c.Address())
	}
	return e
}

// explain shortens an error below HTTP to the part that helps the user.
func (c *Client) explain(err error) error {
	var errno syscall.Errno
	var dns *net.DNSError
	var timeout net.Error
	var record tls.RecordHeaderError
	text := err.Error()
	var in *url.Error
	if errors.As(err, &in) {
		text = in.Err.Error()
	}
	switch {
	case errors.Is(err, context.Canceled):
		return errors.New("interrupted")
	case errors.Is(err, context.DeadlineExceeded), errors.As(err, &timeout) && timeout.Timeout():
		return fmt.Errorf("%s: no answer within %v", c.Address(), c.timeout)
	case errors.Is(err, syscall.ECONNREFUSED):
		return fmt.Errorf("cannot connect to %s: connection refused. On RabbitMQ, enable the management plugin (rabbitmq-plugins enable rabbitmq_management). If the API has another address, give it with %s", c.Address(), c.flag)
	case errors.As(err, &dns):
		return fmt.Errorf("cannot connect to %s: %s", c.Address(), dns.Err)
	case errors.As(err, &errno):
		return fmt.Errorf("cannot connect to %s: %w", c.Address(), errno)
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return fmt.Errorf("%s ended the connection without an answer: is it a management API?", c.Address())
	case strings.Contains(text, "server gave HTTP response to HTTPS client"):
		return fmt.Errorf("%s does not speak TLS; use an http:// URL", c.Address())
	case errors.As(err, &record):
		return fmt.Errorf("%s does not speak TLS: is it the port of AMQP? 15671 is the usual one of a management API with TLS", c.Address())
	case strings.Contains(text, `malformed HTTP response "\x15\x03`): // a TLS alert
		return fmt.Errorf("%s requires TLS; use an https:// URL", c.Address())
	case strings.Contains(text, "malformed HTTP"):
		return fmt.Errorf("%s is not a management API: it does not speak HTTP (15672 is its usual port, not that of AMQP)", c.Address())
	}
	return fmt.Errorf("%s: %s", c.Address(), text)
}

func (c *Client) get(ctx context.Context, path string, out any) error {
	return c.Send(ctx, Request{Method: http.MethodGet, Path: path}, out)
}

// paged reads a list page by page. A server that does not support pages for this list
// answers with the whole list.
func paged[T any](ctx context.Context, c *Client, path string, more url.Values) ([]T, error) {
	var all []T
	for page := 1; page <= maxPages; page++ {
		var answer json.RawMessage
		query := url.Values{"page": {strconv.Itoa(page)}, "page_size": {strconv.Itoa(pageItems)}}
		maps.Copy(query, more)
		if err := c.Send(ctx, Request{Method: http.MethodGet, Path: path, Query: query}, &answer); err != nil {
			var status *StatusError
			if page > 1 && errors.As(err, &status) && status.Code == http.StatusBadRequest {
				return all, nil // the list has become shorter in the meantime
			}
			return nil, err
		}
		if bytes.HasPrefix(answer, []byte("[")) {
			return all, decode(c, path, answer, &all)
		}
		var one struct {
			Items []T `json:"items"`
			Pages int `json:"page_count"`
		}
		if err := decode(c, path, answer, &one); err != nil {
			return nil, err
		}
		all = append(all, one.Items...)
		if page >= one.Pages {
			return all, nil
		}
	}
	return nil, fmt.Errorf("%s: the list at /api%s has more than %d items", c.Address(), path, maxPages*pageItems)
}

func decode(c *Client, path string, answer json.RawMessage, out any) error {
	if err := json.Unmarshal(answer, out); err != nil {
		return fmt.Errorf("%s: what it answers to /api%s is not what a management API answers: %w", c.Address(), path, err)
	}
	return nil
}
