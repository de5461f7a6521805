// Package brokertest starts a WarrenMQ broker for a test, as net/http/httptest starts a web server.
// The broker starts within milliseconds and stops when the test ends. The test can move the
// broker's clock and cause failures.
//
//	func TestOrders(t *testing.T) {
//		b := brokertest.New(t)
//		conn, err := amqp.DialConfig(b.URL(), amqp.Config{Dial: b.Dial})
//		…
//		b.Clock.Advance(time.Hour) // every TTL below an hour has passed
//	}
package brokertest

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/warrenmq/warren/broker"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

// Broker is a broker that runs as long as a test. Its methods can be called from any goroutine.
type Broker struct {
	// Clock is the broker's clock. It follows the machine's clock until the test moves or freezes
	// it.
	Clock *Clock

	t      testing.TB
	config broker.Config
	memory *vfs.MemFS // disk of a broker from NewDurable

	mu    sync.Mutex
	inner *broker.Broker
	disk  *vfs.Fault // nil without a data directory
	full  bool       // set by FillDisk
	port  *listener  // nil until Addr is called
}

// New starts a broker, which stops when the test ends. If it cannot start, the test fails. You can
// pass one Config; New replaces its Clock. Without a ConsumerTimeout there, consumers have no time
// limit: otherwise they would be late whenever the test moves the clock.
func New(t testing.TB, config ...broker.Config) *Broker {
	t.Helper()
	b := &Broker{t: t}
	if len(config) > 0 {
		b.config = config[0]
	}
	b.begin()
	return b
}

func (b *Broker) begin() {
	b.t.Helper()
	b.Clock = NewClock()
	b.config.Clock = b.Clock
	b.config.ConsumerTimeout = cmp.Or(b.config.ConsumerTimeout, -1)
	b.mu.Lock()
	defer b.mu.Unlock()
	b.start()
	b.t.Cleanup(b.stop)
}

// start opens a broker and connects it to the port. The caller holds b.mu.
func (b *Broker) start() {
	b.t.Helper()
	if b.config.Dir != "" {
		b.mount()
	}
	inner, err := broker.Open(b.config)
	if err != nil {
		b.t.Fatalf("brokertest: %v", err)
	}
	b.inner = inner
	if b.port != nil {
		go inner.Serve(b.port.next()) // ends with Shutdown
	}
}

// current returns the broker that is running now.
func (b *Broker) current() *broker.Broker {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.inner
}

// stop ends the broker. It cuts clients that the test left open, without waiting for them.
func (b *Broker) stop() {
	ctx, cancel := context.WithTimeout(context.Background(), 100*time.Millisecond)
	defer cancel()
	if b.ConnectionCount() > 0 {
		cancel()
	}
	b.Shutdown(ctx) // an error only says that clients were cut
}

// URL returns the broker's AMQP URL, with user and password. The first call of URL or Addr starts a
// TCP listener on a free loopback port. Clients that connect with Dial do not need it: any URL
// works for them.
func (b *Broker) URL() string { return fmt.Sprintf("amqp://guest:guest@%s/", b.Addr()) }

// Addr returns the host and port in URL, and starts the listener like URL does.
func (b *Broker) Addr() string {
	b.t.Helper()
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.port == nil {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			b.t.Fatalf("brokertest: %v", err)
		}
		b.port = &listener{Listener: l}
		go b.inner.Serve(b.port.next()) // ends with Shutdown
		go b.port.run()                 // ends with stop
	}
	return b.port.Listener.Addr().String()
}

// Dial connects to the broker inside the process. It ignores its arguments; see broker.Broker.
func (b *Broker) Dial(network, addr string) (net.Conn, error) {
	return b.current().Dial(network, addr)
}

// DialContext is Dial with a context. Ending ctx later does not close the connection.
func (b *Broker) DialContext(ctx context.Context, network, addr string) (net.Conn, error) {
	return b.current().DialContext(ctx, network, addr)
}

// Serve accepts connections from a listener of the test until Shutdown or a crash. See
// broker.Broker.
func (b *Broker) Serve(l net.Listener) error { return b.current().Serve(l) }

// Shutdown ends the broker before the test ends. See broker.Broker.
func (b *Broker) Shutdown(ctx context.Context) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.port != nil {
		b.port.Listener.Close() // there is no broker left to accept connections for
	}
	return b.inner.Shutdown(ctx)
}

// ManagementHandler returns a handler for RabbitMQ's management HTTP API; see broker.Broker. After
// CrashAndRestart it leads to the new broker.
func (b *Broker) ManagementHandler() http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		b.current().ManagementHandler().ServeHTTP(w, r)
	})
}

// Err returns why the broker has stopped confirming messages, or nil if it has not.
func (b *Broker) Err() error { return b.current().Err() }

// ConnectionCount returns the number of open client connections.
func (b *Broker) ConnectionCount() int { return b.current().ConnectionCount() }

// CutConnections drops every connection without closing it properly, as a network failure would.
func (b *Broker) CutConnections() { b.current().Faults().CutConnections() }

// HoldConfirms holds back all publisher confirms until ReleaseConfirms.
func (b *Broker) HoldConfirms() { b.current().Faults().HoldConfirms() }

// ReleaseConfirms ends HoldConfirms and sends the confirms that were held back.
func (b *Broker) ReleaseConfirms() { b.current().Faults().ReleaseConfirms() }
