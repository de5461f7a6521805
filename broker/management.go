package broker

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/warrenmq/warren/internal/auth"
	"github.com/warrenmq/warren/internal/auth/rights"
	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/engine/admin"
	"github.com/warrenmq/warren/internal/engine/queues"
	"github.com/warrenmq/warren/internal/mgmt"
	"github.com/warrenmq/warren/internal/mgmt/desk"
	"github.com/warrenmq/warren/internal/mgmt/desk/jobfile"
	"github.com/warrenmq/warren/internal/mgmt/history"
	"github.com/warrenmq/warren/internal/mgmt/httpapi"
	"github.com/warrenmq/warren/internal/mgmt/metrics"
	"github.com/warrenmq/warren/internal/mgmt/ui"
	"github.com/warrenmq/warren/internal/mgmt/watch"
	"github.com/warrenmq/warren/internal/platform/clock"
	"github.com/warrenmq/warren/internal/server"
)

// These are the timeouts and bounds of ServeManagement.
const (
	httpHeaderTimeout  = 10 * time.Second
	httpReadTimeout    = 60 * time.Second
	httpIdleTimeout    = 2 * time.Minute
	maxHTTPHeaderBytes = 16 << 10
)

// httpListener is the address and the protocol of an HTTP server.
type httpListener struct {
	addr     net.Addr
	protocol string // http or https, alone or before /prometheus
}

// management is the HTTP side of a broker.
type management struct {
	api    *mgmt.API
	desk   *desk.Desk
	bounds httpapi.Bounds
	// history takes readings as soon as the API is used for the first time.
	history  history.History
	remember sync.Once
	readings history.Readings
	now      func() time.Time
	ctx      context.Context // ends when the broker is closed
	stop     context.CancelFunc
	readers  sync.WaitGroup

	mu      sync.Mutex
	servers map[*http.Server]httpListener
	closed  bool
}

func newManagement(b *Broker, c *Config, users *auth.Users, provider httpapi.Provider) *management {
	m := &management{servers: make(map[*http.Server]httpListener), bounds: httpapi.Bounds{
		Connections: c.ManagementConnections, PerAddress: c.ManagementConnectionsPerAddress}}
	if b.budget.Limit > 0 {
		if n := m.bounds.Connections; n == 0 || n > b.budget.HTTP {
			m.bounds.Connections = b.budget.HTTP
		}
		if c.MaxConnections == 0 {
			c.MaxConnections = b.budget.AMQP // for the API, which shows the limit
		}
	}
	m.ctx, m.stop = context.WithCancel(context.Background())

	var clock Clock = clock.Machine{}
	if c.Clock != nil {
		clock = c.Clock
	}
	asUser := admin.Admin{Engine: b.engine}
	m.api = mgmt.New(mgmt.Config{
		Site:     ui.New(),
		Topology: b.engine, Lookup: b.engine, Clients: b.engine, Sums: b.engine, Messages: asUser, Changes: asUser, Settings: settings{b}, Policies: b.engine,
		History:         &m.history,
		LogTail:         b.logTail,
		Definitions:     mgmt.Definitions{Source: b.engine, Edit: b.edit},
		CloseConnection: b.server.CloseConnection, Maintenance: b.server, Limits: b.engine, Process: c.process, Sync: b.engine.Sync, EffectiveConfig: c.EffectiveConfig,
		Users: users, Certified: b.certified, Provider: provider, Listeners: b.listeners, Certificates: b.certificateStatus, Now: clock.Now, Logger: c.Logger, Identity: c.identity(), NodeName: nodeName(), DefaultQueueType: c.DefaultQueueType,
		MaxMessageBytes: c.MaxMessageBytes, MaxConnections: c.MaxConnections, Hosts: c.ManagementHosts, Rules: httpapi.Rules(c.HTTPRules),
		DescriptorsLow: b.budget.Low, DescriptorLimit: b.budget.Limit, Cluster: c.cluster, Shovels: b.shovels,
	})
	var jobs *desk.Jobs
	if c.Dir != "" {
		jobs = desk.OpenJobs(c.files(), filepath.Join(c.Dir, jobfile.Name), c.Logger)
	}
	m.desk = desk.New(m.api.Router, desk.Config{
		Jobs:   jobs,
		Broker: b.engine, Start: queues.BrowseStart, Now: clock.Now, Logger: c.Logger,
		Announce: b.engine.Announce,
		NewMover: func(vhost string, user rights.User) (desk.Mover, error) { return asUser.NewMover(vhost, user) },
	})
	m.readings, m.now = b.engine.Readings, clock.Now
	watch.New(m.api.Router, watch.Config{Broker: b.engine, Done: m.ctx.Done(), Now: clock.Now})
	return m
}

// begin starts to record the history of figures. Programs that never serve the API do without it.
func (m *management) begin() {
	m.remember.Do(func() {
		m.readers.Go(func() { m.history.Run(m.ctx, m.now, m.readings) })
	})
}

// nodeName returns the broker's name in RabbitMQ's form.
func nodeName() string {
	host, err := os.Hostname()
	if err != nil || host == "" {
		host = "localhost"
	}
	return "warren@" + host
}

// ManagementHandler returns a handler for RabbitMQ's management HTTP API (paths below /api), the
// web page, and Prometheus (/metrics). Users log in with their name and password (HTTP basic
// authentication), and their Tags say what they can see. GET /api/version, /metrics, /livez and
// /readyz work without a login. The handler bounds how much it reads and how long an answer takes.
// Your server has to set the timeouts for connections and headers; ServeManagement does so.
//
// The handler uses the request's RemoteAddr to recognize loopback connections. Behind a proxy on
// the same machine, every client therefore looks local, and users such as guest can log in from
// anywhere.
func (b *Broker) ManagementHandler() http.Handler {
	b.management.begin()
	return b.management.api
}

// ServeManagement serves ManagementHandler on l, with timeouts, until Shutdown, and then returns
// ErrClosed. Any other error comes from the listener. ServeManagement closes l. It closes idle
// connections to make room for new ones; see Config.ManagementConnections.
func (b *Broker) ServeManagement(l net.Listener) error {
	return b.serveHTTP(l, b.ManagementHandler(), "http", nil)
}

// ServeMetrics is like ServeManagement, but serves only the paths of Prometheus below /metrics,
// which need no login.
func (b *Broker) ServeMetrics(l net.Listener) error {
	return b.serveHTTP(l, http.HandlerFunc(b.metricsOnly), "http/prometheus", nil)
}

func (b *Broker) metricsOnly(w http.ResponseWriter, r *http.Request) {
	if !slices.Contains(metrics.Paths(), r.URL.Path) {
		http.Error(w, "only metrics are here: "+strings.Join(metrics.Paths(), ", "), http.StatusNotFound)
		return
	}
	b.management.api.ServeMetrics(w, r)
}

func (b *Broker) serveHTTP(l net.Listener, handler http.Handler, protocol string, config *tls.Config) error {
	s := &http.Server{
		Handler: handler, ReadHeaderTimeout: httpHeaderTimeout, ReadTimeout: httpReadTimeout,
		IdleTimeout: httpIdleTimeout, MaxHeaderBytes: maxHTTPHeaderBytes, ConnContext: httpapi.Context, ConnState: httpapi.State,
		ErrorLog: slog.NewLogLogger(b.logger.Handler(), slog.LevelDebug), // failed TLS handshakes
	}
	m := b.management
	m.mu.Lock()
	if m.closed {
		m.mu.Unlock()
		l.Close() // there is no broker to accept connections for
		return ErrClosed
	}
	m.servers[s] = httpListener{l.Addr(), protocol}
	m.mu.Unlock()
	l = httpapi.Listen(b.budget.HTTPListener(l), m.bounds)
	if config != nil {
		l = tls.NewListener(l, config)
	}
	err := s.Serve(l)
	m.mu.Lock()
	delete(m.servers, s)
	m.mu.Unlock()
	if errors.Is(err, http.ErrServerClosed) {
		return ErrClosed
	}
	return err
}

// close ends all jobs after the message that each is working on, and closes all HTTP servers at
// once: the API has only single requests, so there is no session to close properly.
func (m *management) close() {
	m.desk.Close()
	m.remember.Do(func() {}) // prevents begin from starting the history later
	m.stop()
	m.readers.Wait()
	m.mu.Lock()
	defer m.mu.Unlock()
	m.closed = true
	for s := range m.servers {
		s.Close() // the error only concerns closing the listener
	}
}

// listeners returns the addresses on which the broker accepts connections.
func (b *Broker) listeners() []status.Listener {
	var all []status.Listener
	add := func(protocol string, a net.Addr, tls bool) {
		l := status.Listener{Protocol: protocol, Host: a.String(), TLS: tls}
		if tcp, ok := a.(*net.TCPAddr); ok {
			l.Host, l.Port = tcp.IP.String(), tcp.Port
		}
		all = append(all, l)
	}
	b.server.Listeners(func(a net.Addr, t server.Transport, p server.Protocol) {
		add(p.ID().Listener(t.TLS != nil, t.Upgrade != nil), a, t.TLS != nil)
	})
	b.management.mu.Lock()
	defer b.management.mu.Unlock()
	for _, s := range b.management.servers {
		add(s.protocol, s.addr, strings.HasPrefix(s.protocol, "https"))
	}
	return all
}
