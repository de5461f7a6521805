package local

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"strings"
)

// What is spoken on the socket is the management API, without a login and with these additions.
const (
	// UserHeader names a user to act as, if the broker has such an administrator.
	UserHeader = "Warren-User"
	// StoppedHeader is in the answers of a process whose broker is stopped.
	StoppedHeader = "Warren-Stopped"
	// StopPath and StartPath, below /api, stop and start the broker inside its process.
	StopPath, StartPath = "/warren/stop-app", "/warren/start-app"
)

// Transport sends requests to the socket of a broker, or to the network as long as there is none. It looks again for
// each request, because a client may wait for a broker that is starting. It is for one goroutine.
type Transport struct {
	Places Places
	// Port is that of the management API on localhost.
	Port int
	// OrOnly takes the only broker of the machine if none has Port.
	OrOnly bool
	// User is sent in UserHeader.
	User    string
	Network http.RoundTripper

	used      bool
	notAtPort bool
}

// Used reports whether a request went to a socket.
func (t *Transport) Used() bool { return t.used }

// Address names the broker in messages if the address of its API would mislead: nothing listens there, because the broker has
// another port or is stopped. Otherwise it returns "".
func (t *Transport) Address() string {
	if t.notAtPort {
		return "the broker on this machine"
	}
	return ""
}

type loginKey struct{}

// WithLogin marks a request whose user and password are to be checked, also on the socket.
func WithLogin(ctx context.Context) context.Context { return context.WithValue(ctx, loginKey{}, true) }

// RoundTrip implements http.RoundTripper.
func (t *Transport) RoundTrip(r *http.Request) (*http.Response, error) {
	found, elsewhere := t.Places.dial(r.Context(), portPrefix(t.Port)), false
	if len(found) == 0 && t.OrOnly {
		found, elsewhere = t.Places.dial(r.Context(), networkPrefix()), true
	}
	if len(found) == 0 {
		return t.Network.RoundTrip(r)
	}
	if len(found) > 1 {
		for _, nc := range found {
			nc.Close()
		}
		return nil, fmt.Errorf("%d brokers run on this machine: choose one with --api", len(found))
	}
	t.used, t.notAtPort = true, elsewhere
	r = r.Clone(r.Context())
	if at := strings.Index(r.URL.EscapedPath(), "/api/"); at > 0 { // a prefix of the API is for the network only
		if plain, err := r.URL.Parse(r.URL.EscapedPath()[at:]); err == nil {
			r.URL.Path, r.URL.RawPath = plain.Path, plain.RawPath
		}
	}
	if r.Context().Value(loginKey{}) == nil {
		r.Header.Del("Authorization")
		r.Header.Set(UserHeader, t.User)
	}
	once := &http.Transport{DisableKeepAlives: true, DialContext: func(context.Context, string, string) (net.Conn, error) { return found[0], nil }}
	answer, err := once.RoundTrip(r)
	if err != nil {
		found[0].Close()
		return nil, err
	}
	t.notAtPort = t.notAtPort || answer.Header.Get(StoppedHeader) != ""
	return answer, nil
}

// CloseIdleConnections is what http.Client calls by this name.
func (t *Transport) CloseIdleConnections() {
	(&http.Client{Transport: t.Network}).CloseIdleConnections()
}

// BrokerRuns reports whether a broker in this network has a socket.
func (p Places) BrokerRuns(ctx context.Context) bool {
	found := p.dial(ctx, networkPrefix())
	for _, nc := range found {
		nc.Close()
	}
	return len(found) > 0
}

// dial connects to all trusted sockets whose names begin with prefix.
func (p Places) dial(ctx context.Context, prefix string) (found []net.Conn) {
	var dialer net.Dialer
	for _, f := range p.folders(p.Trusted...) {
		if f.check() != nil {
			continue
		}
		for _, path := range f.sockets(prefix) {
			nc, err := dialer.DialContext(ctx, "unix", path)
			switch {
			case err != nil: // its broker was killed
			case peerIs(nc.(*net.UnixConn), f.user):
				found = append(found, nc)
			default:
				nc.Close()
			}
		}
	}
	return found
}
