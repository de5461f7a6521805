package serve

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"net/http/httputil"
	"strconv"
	"sync"
	"time"

	"github.com/warrenmq/warren/broker"
	"github.com/warrenmq/warren/internal/cli/local"
)

// serveSocket answers on the local socket until the returned function is called. A broker can do without that socket.
func (a *app) serveSocket(open *listeners) (end func()) {
	l, err := local.Usual().Listen(open.localhostPort())
	if err != nil {
		if !errors.Is(err, errors.ErrUnsupported) {
			a.logger.Warn("there is no local socket, so warren ctl and rabbitmqctl need a user and a password", "error", err)
		}
		return func() {}
	}
	quiet := slog.NewLogLogger(a.logger.Handler(), slog.LevelDebug)
	// In a cluster the broker may be on another node, so requests go on as connections do.
	toBroker := &httputil.ReverseProxy{
		Rewrite:       func(r *httputil.ProxyRequest) { r.Out.URL.Scheme, r.Out.URL.Host = "http", "localhost" },
		Transport:     &http.Transport{DisableKeepAlives: true, DialContext: a.dial},
		FlushInterval: -1, ErrorLog: quiet,
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, err error) {
			answerOrder(w, http.StatusServiceUnavailable, errors.New("the broker does not answer: "+err.Error()))
		},
	}
	// The leader of a cluster may be a version without local sockets. The image's health check has to pass during an upgrade.
	toPort := *toBroker
	if port := open.localhostPort(); a.c.Cluster.On() && port != 0 {
		toPort.Transport = &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "tcp", "127.0.0.1:"+strconv.Itoa(port))
		}}
	}
	s := &http.Server{ErrorLog: quiet, ReadHeaderTimeout: time.Minute, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch path := r.URL.Path; {
		case r.Method == http.MethodPost && (path == "/api"+local.StopPath || path == "/api"+local.StartPath):
			a.takeOrder(w, r, path == "/api"+local.StartPath)
		case a.door.Load() != nil && path == "/livez":
			toPort.ServeHTTP(w, r)
		case a.door.Load() != nil:
			toBroker.ServeHTTP(w, r)
		case path == "/livez": // the process is as it should be
			w.Header().Set(local.StoppedHeader, "true")
			w.WriteHeader(http.StatusNoContent)
		default:
			w.Header().Set(local.StoppedHeader, "true")
			answerOrder(w, http.StatusServiceUnavailable, errors.New("the broker is stopped: rabbitmqctl start_app starts it"))
		}
	})}
	return serveUntilEnd(s, l)
}

func serveUntilEnd(s *http.Server, l net.Listener) (end func()) {
	var serving sync.WaitGroup
	serving.Go(func() { _ = s.Serve(l) }) // it ends when it is closed
	return func() {
		s.Close()
		serving.Wait()
	}
}

func (a *app) takeOrder(w http.ResponseWriter, r *http.Request, start bool) {
	o := order{start: start, done: make(chan error, 1)}
	select {
	case a.orders <- o:
		answerOrder(w, http.StatusConflict, <-o.done)
	case <-r.Context().Done():
	}
}

// answerOrder answers as the management API does. status is for an error.
func answerOrder(w http.ResponseWriter, status int, err error) {
	if err == nil {
		w.WriteHeader(http.StatusNoContent)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(map[string]string{"reason": err.Error()}) // the client may have gone
}

// serveOperators lets the broker answer what comes from local sockets, until the returned function is called.
func (o *listeners) serveOperators(b *broker.Broker, logger *slog.Logger) (end func()) {
	return serveUntilEnd(&http.Server{
		ErrorLog: slog.NewLogLogger(logger.Handler(), slog.LevelDebug), ReadHeaderTimeout: time.Minute,
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			broker.ForOperator(b, r.Header.Get(local.UserHeader)).ServeHTTP(w, r)
		}),
	}, o.local[0])
}

// localhostPort returns the port of the management API on 127.0.0.1, or 0.
func (o *listeners) localhostPort() int {
	for _, l := range o.http {
		if at, ok := l.Addr().(*net.TCPAddr); ok && (at.IP.IsUnspecified() || at.IP.Equal(net.IPv4(127, 0, 0, 1))) {
			return at.Port
		}
	}
	return 0
}

// door is a listener inside the process. A connection waits until the broker has started.
type door struct {
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

func newDoor() *door { return &door{conns: make(chan net.Conn), closed: make(chan struct{})} }

func (a *app) dial(ctx context.Context, _, _ string) (net.Conn, error) {
	d := a.door.Load()
	if d == nil {
		return nil, net.ErrClosed
	}
	near, far := net.Pipe()
	select {
	case d.conns <- far:
		return near, nil
	case <-d.closed:
		return nil, net.ErrClosed
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// Accept implements net.Listener.
func (d *door) Accept() (net.Conn, error) {
	select {
	case nc := <-d.conns:
		return nc, nil
	case <-d.closed:
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener.
func (d *door) Close() error {
	d.once.Do(func() { close(d.closed) })
	return nil
}

// Addr implements net.Listener.
func (d *door) Addr() net.Addr { return &net.UnixAddr{Net: "unix", Name: "local"} }
