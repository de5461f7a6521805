package httpapi

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/catalog"
)

// Request is one request and its answer.
type Request struct {
	W      http.ResponseWriter
	HTTP   *http.Request
	Caller Caller
	Params []string // the segments of the path that match "*"
	List   Query
	router *Router
	body   []byte          // once it is read
	begun  bool            // something of the answer has been sent
	rest   func()          // records that the request is no longer being handled; see atWork
	places []chan struct{} // that the request holds
}

// Failure is an answer that reports an error in RabbitMQ's form.
type Failure struct {
	Status int
	Err    string // if it is empty, the answer has no body
	Reason any
	Delay  time.Duration // before it is sent
}

// Error implements error.
func (f *Failure) Error() string { return f.Err }

// BadRequest is a 400.
func BadRequest(reason any) *Failure {
	return &Failure{Status: http.StatusBadRequest, Err: "bad_request", Reason: reason}
}

// ErrNotFound is the 404 for an object that does not exist and that the path names.
func ErrNotFound() *Failure {
	return &Failure{Status: http.StatusNotFound, Err: "Object Not Found", Reason: "Not Found"}
}

// NotFound is the 404 for anything else that a request needs.
func NotFound(reason string) *Failure {
	return &Failure{Status: http.StatusNotFound, Err: "not_found", Reason: reason}
}

// ProtocolFailure converts an AMQP error to the answer that RabbitMQ gives over HTTP.
// Other errors stay as they are.
func ProtocolFailure(err error) error {
	var e *amqp.Error
	if !errors.As(err, &e) {
		return err
	}
	if e.Code == amqp.NotFound {
		return ErrNotFound()
	}
	return BadRequest(fmt.Sprintf("%d %s", e.Code, e.Error()))
}

// fail answers with an error, unless the answer has already begun.
func (q *Request) fail(err error) {
	if q.begun {
		return
	}
	var f *Failure
	if !errors.As(err, &f) {
		q.router.Logger.Error("management request failed", "method", q.HTTP.Method, "path", q.HTTP.URL.Path, "error", err)
		f = &Failure{Status: http.StatusInternalServerError, Err: "internal_server_error", Reason: err.Error()}
	}
	if f.Status == http.StatusUnauthorized && q.HTTP.Header.Get(pageHeader) == "" {
		// Clients that choose a password by its realm, such as the Nagios plugins for RabbitMQ, know only this one.
		q.W.Header().Set("WWW-Authenticate", `Basic realm="RabbitMQ Management"`)
	}
	if f.Err == "" {
		q.W.WriteHeader(f.Status)
		return
	}
	q.Send(f.Status, Object{{"error", f.Err}, {"reason", f.Reason}})
}

func (q *Request) begin(status int, contentType string) {
	q.begun = true
	q.W.Header().Set("Content-Type", contentType)
	q.W.WriteHeader(status)
}

// Send answers with one value, and ignores the parameter columns.
func (q *Request) Send(status int, v any) { q.SendJSON(status, AppendJSON(nil, v)) }

// SendJSON answers with a JSON text.
func (q *Request) SendJSON(status int, b []byte) {
	q.W.Header().Set("Content-Length", strconv.Itoa(len(b)))
	q.begin(status, "application/json")
	q.W.Write(b) // the client may have gone
}

// Reply answers 200 with the part of an object or a list that the parameter columns
// selects.
func (q *Request) Reply(v any) error {
	q.Send(http.StatusOK, q.List.Columns.of(v))
	return nil
}

// SendText answers with plain text.
func (q *Request) SendText(text string) {
	q.begin(http.StatusOK, "text/plain; charset=utf-8")
	q.W.Write([]byte(text)) // the client may have gone
}

// NoContent answers 204.
func (q *Request) NoContent() error {
	q.begun = true
	q.W.WriteHeader(http.StatusNoContent)
	return nil
}

// Done answers a change: 201 if it created something, otherwise 204.
func (q *Request) Done(created bool) error {
	if !created {
		return q.NoContent()
	}
	q.begun = true
	q.W.Header().Set("Content-Length", "0")
	q.W.WriteHeader(http.StatusCreated)
	return nil
}

// VHosts lists all virtual hosts, sorted.
func (q *Request) VHosts() []string { return q.router.VHosts() }

// VHosts lists all virtual hosts, sorted.
func (a *Router) VHosts() []string {
	names := []string{}
	for _, e := range a.Catalog().Of(catalog.VHosts) {
		names = append(names, e.Name)
	}
	return names
}

// Visible lists the virtual hosts that the caller may open.
func (q *Request) Visible() []string {
	return slices.DeleteFunc(q.VHosts(), func(name string) bool { return !q.Caller.Opens(name) })
}

// TargetVHost is VHost for a request that creates something in the virtual host.
// RabbitMQ's error has a different reason then.
func (q *Request) TargetVHost(param int) (string, error) {
	vhost, err := q.VHost(param)
	if f := (*Failure)(nil); errors.As(err, &f) && f.Err == ErrNotFound().Err {
		return "", NotFound("vhost_not_found")
	}
	return vhost, err
}

// VHost returns the virtual host that a parameter of the path names. It must exist, and
// the caller must be allowed to open it.
func (q *Request) VHost(param int) (string, error) {
	name := q.Params[param]
	if _, ok := q.router.Catalog().Get(catalog.Key{Kind: catalog.VHosts, Name: name}); !ok {
		return "", ErrNotFound()
	}
	if !q.Caller.Opens(name) {
		return "", NotFound("Not Found")
	}
	return name, nil
}
