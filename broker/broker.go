package broker

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"

	"github.com/warrenmq/warren/internal/auth"
	"github.com/warrenmq/warren/internal/core/catalog"
	"github.com/warrenmq/warren/internal/engine"
	"github.com/warrenmq/warren/internal/mgmt/definitions"
	"github.com/warrenmq/warren/internal/mgmt/logtail"
	"github.com/warrenmq/warren/internal/mgmt/shovel"
	"github.com/warrenmq/warren/internal/platform/descriptors"
	"github.com/warrenmq/warren/internal/protocol/amqp091"
	"github.com/warrenmq/warren/internal/server"
)

// ErrClosed is returned by Serve, Dial and their variants after Shutdown.
var ErrClosed = errors.New("broker: closed")

// Broker is a running broker. Open starts one, and Shutdown stops it.
type Broker struct {
	engine     *engine.Engine
	server     *server.Server
	amqp091    *amqp091.Protocol
	stomp      *stompListeners
	users      *auth.Users
	management *management
	shovels    shovel.Shovels // nil without shovels
	budget     descriptors.Budget
	logger     *slog.Logger
	logTail    *logtail.Tail // for the management API
	proxy      bool          // Config.ProxyProtocol
	// defaultQueueType is Config.DefaultQueueType.
	defaultQueueType string
	tls              TLS
	mechanisms       *[]string // Config.Mechanisms; a pointer, so that Broker stays comparable
	// certificates hold the files of all listeners with TLS. unwatch stops the goroutine that
	// checks them for changes; watching is closed when it has returned.
	certificates certificates
	unwatch      *context.CancelFunc // a pointer, like mechanisms
	watching     chan struct{}

	once   sync.Once
	done   chan struct{}
	failed chan struct{} // closed when the data directory has failed
}

var _ map[Broker]bool // programs may rely on Broker being comparable

// Open starts a broker. If the Config is invalid, the error says which field is wrong. Other errors
// come from opening the data directory or from importing the definitions file.
func Open(c Config) (*Broker, error) {
	c, err := c.withDefaults()
	if err != nil {
		return nil, err
	}
	if err := c.checkUsers(); err != nil {
		return nil, err
	}
	certificates, err := c.openCertificates()
	if err != nil {
		return nil, err
	}
	stomp, err := c.stompListeners()
	if err != nil {
		return nil, err
	}
	backends, err := c.authBackends()
	if err != nil {
		return nil, err
	}
	tail := &logtail.Tail{}
	if c.Logger != nil {
		c.Logger = tail.Copy(c.Logger)
	}
	ec := engine.Config{Configured: c.configured, MemoryLimitBytes: c.MemoryLimitBytes, Logger: c.Logger, NodeName: nodeName(), ConsumerTimeout: max(c.ConsumerTimeout, 0)}
	if c.Clock != nil {
		ec.Clock = c.Clock
	}
	b := &Broker{done: make(chan struct{}), failed: make(chan struct{}), logger: c.Logger, logTail: tail, defaultQueueType: c.DefaultQueueType, tls: c.TLS, mechanisms: &c.Mechanisms, certificates: certificates, stomp: stomp}
	if b.logger == nil {
		b.logger = slog.New(slog.DiscardHandler)
	}
	ready := make(chan struct{})
	ec.OnRights = func(changed, gone []catalog.Key) {
		select {
		case <-ready:
			b.rightsChanged(changed, gone)
		default: // nobody is connected yet
		}
	}
	budget := descriptors.OfProcess()
	ec.Disk = c.disk(budget, func(error) {
		// Nothing more can be confirmed. Clients notice because their connections are cut.
		close(b.failed)
		go func() {
			<-ready
			b.server.CutAll()
		}()
	})
	if b.engine, err = engine.New(ec); err != nil {
		return nil, fmt.Errorf("broker: %w", err)
	}
	if err = b.loadDefinitions(&c); err != nil {
		return nil, errors.Join(fmt.Errorf("broker: %w", &definitions.FileError{File: c.DefinitionsFile, Err: err}), b.engine.Close())
	}
	users := auth.New(b.engine.Catalog)
	b.users, b.proxy = users, c.ProxyProtocol
	users.LimitToLoopback(c.LoopbackUsers...)
	users.SetBackends(backends...)
	b.amqp091 = &amqp091.Protocol{
		Engine: b.engine, Identity: c.identity(), FrameMax: c.FrameMax, ChannelMax: c.ChannelMax, HeartbeatSeconds: c.heartbeatSeconds(),
	}
	b.server = server.New(server.Config{
		Engine: b.engine, Users: users, Logger: c.Logger,
		MaxMessageBytes: uint64(c.MaxMessageBytes), MaxConnections: c.MaxConnections,
		HandshakeTimeout: c.HandshakeTimeout, ConnectionRate: c.ConnectionRate, Loops: c.EventLoops, Descriptors: budget,
	})
	if most := c.MaxConnections; budget.Limit > 0 && most > budget.AMQP && c.Logger != nil {
		c.Logger.Warn("max_connections is higher than the limit of open files allows",
			"max_connections", most, "allowed", budget.AMQP, "open_files", budget.Limit)
	}
	b.budget = budget
	b.startShovels(&c)
	b.management = newManagement(b, &c, users, loginProvider(&c, backends))
	b.startWatching()
	close(ready)
	return b, nil
}

// Serve accepts AMQP connections from l until Shutdown, and then returns ErrClosed. Any other error
// comes from the listener. Serve closes l. A broker can serve several listeners, each with its own
// call of Serve.
func (b *Broker) Serve(l net.Listener) error { return b.serve(l, nil) }

func (b *Broker) serve(l net.Listener, config *tls.Config) error {
	return b.serveProtocol(l, b.transport(config), b.amqp091)
}

func (b *Broker) serveProtocol(l net.Listener, t server.Transport, p server.Protocol) error {
	b.warnOfExposure(l.Addr(), t.TLS != nil)
	err := b.server.Serve(l, t, p)
	if errors.Is(err, server.ErrClosed) {
		return ErrClosed
	}
	return err
}

// Dial connects to the broker inside the process. It ignores its arguments, which are there so that
// it fits the Dial field of amqp091-go's Config: the connection leads to this broker, whatever host
// the URL names. Both ends report a loopback address. After Shutdown, Dial returns ErrClosed.
func (b *Broker) Dial(network, addr string) (net.Conn, error) {
	return b.DialContext(context.Background(), network, addr)
}

// DialContext is Dial with a context. It connects immediately, and ending ctx later does not close
// the connection.
func (b *Broker) DialContext(ctx context.Context, _, _ string) (net.Conn, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	select {
	case <-b.done:
		return nil, ErrClosed
	default:
	}
	client, ours := pipe()
	b.server.ServeConn(ours, b.amqp091)
	return client, nil
}

// Shutdown stops accepting connections, tells clients that the broker is shutting down
// (connection.close with code 320), and waits until they have disconnected or ctx ends. It then
// cuts the remaining connections and returns ctx's error. A second call returns nil immediately.
func (b *Broker) Shutdown(ctx context.Context) error {
	var err error
	b.once.Do(func() {
		b.closeShovels(ctx)
		close(b.done)
		b.stopWatching()
		b.management.close()
		if serr := b.server.Shutdown(ctx); serr != nil {
			err = fmt.Errorf("broker: some clients did not disconnect in time: %w", serr)
		}
		if cerr := b.engine.Close(); cerr != nil {
			err = errors.Join(err, fmt.Errorf("broker: closing the data directory: %w", cerr))
		}
		b.users.Close()
	})
	return err
}

// Err returns why the broker has stopped confirming messages, or nil if it has not. The cause is a
// failed write or sync in the data directory. The broker does not recover from that: call Shutdown,
// and then Open, which reads back what is on the disk.
func (b *Broker) Err() error { return b.engine.Err() }

// Failed returns a channel that is closed when the data directory fails. Err then says why, and the
// only thing left to do is to call Shutdown.
func (b *Broker) Failed() <-chan struct{} { return b.failed }

// Live returns why the process should be restarted, or nil if it need not be. The reason is that
// the data directory has failed, or that no sync has finished for 30 seconds. Live returns within a
// second. GET /livez of the management API gives the same answer.
func (b *Broker) Live(ctx context.Context) error { return b.management.api.Live(ctx) }

// ConnectionCount returns the number of open client connections.
func (b *Broker) ConnectionCount() int { return b.server.ConnCount() }

// Faults returns the failures that a test can cause. Package brokertest uses it.
func (b *Broker) Faults() Faults { return Faults{b} }

// Faults causes failures on purpose, for tests.
type Faults struct{ b *Broker }

// Crash ends the broker as killing its process would: it cuts all connections and writes nothing
// more. The next Open of the same Dir reads back what had been written.
func (f Faults) Crash() {
	f.b.once.Do(func() {
		ctx, cancel := context.WithCancel(context.Background())
		cancel()
		f.b.closeShovels(ctx)
		close(f.b.done)
		f.b.stopWatching()
		f.b.management.close()
		f.b.engine.Freeze()
		f.b.server.Shutdown(ctx) // the error says that clients were cut
		f.b.engine.Abandon()
	})
}

// CutConnections drops every connection without closing it properly, as a network failure would.
func (f Faults) CutConnections() { f.b.server.CutAll() }

// HoldConfirms holds back all publisher confirms until ReleaseConfirms, as a disk that does not
// respond would.
func (f Faults) HoldConfirms() { f.b.engine.HoldConfirms() }

// ReleaseConfirms ends HoldConfirms and sends the confirms that were held back.
func (f Faults) ReleaseConfirms() { f.b.engine.ReleaseConfirms() }
