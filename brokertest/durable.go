package brokertest

import (
	"net"
	"sync"
	"testing"

	"github.com/warrenmq/warren/broker"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

// memoryDir is the data directory of NewDurable, in the in-memory file system.
const memoryDir = "/data"

// memoryLogBytes is the size of the log files there.
const memoryLogBytes = 1 << 20

// NewDurable is like New, but the broker has a data directory, so the test can use CrashAndRestart,
// FillDisk and FreeDisk. The directory is in an in-memory file system that is as strict as a real
// disk: a crash loses everything that was not synced. If the Config has a Dir, the broker uses that
// directory on the machine's file system instead; New does the same.
func NewDurable(t testing.TB, config ...broker.Config) *Broker {
	t.Helper()
	var c broker.Config
	if len(config) > 0 {
		c = config[0]
	}
	b := &Broker{t: t, config: c}
	if c.Dir == "" {
		b.config.Dir = memoryDir
		b.memory = vfs.NewMem()
	}
	b.begin()
	return b
}

// mount puts the data directory on a file system that FillDisk can fill.
func (b *Broker) mount() {
	var inner vfs.FS = vfs.OS{}
	logBytes := int64(0)
	if b.memory != nil {
		inner, logBytes = b.memory, memoryLogBytes
	}
	b.disk = vfs.NewFault(inner)
	b.disk.SetFree(b.freeBytes())
	b.config = broker.OnFileSystem(b.config, b.disk, logBytes)
}

// freeBytes returns the free space that the disk reports after FillDisk, or -1 for the real free
// space.
func (b *Broker) freeBytes() int64 {
	if !b.full {
		return -1
	}
	limit := b.config.MinFreeDiskBytes
	switch {
	case limit < 0:
		return 0
	case limit == 0:
		limit = defaultMinFreeDisk
	}
	return limit / 2
}

// defaultMinFreeDisk is the default of broker.Config.MinFreeDiskBytes.
const defaultMinFreeDisk = 50_000_000

// CrashAndRestart ends the broker as a power loss would, without closing connections properly, and
// starts another broker from what is on the disk: durable exchanges, queues and bindings, and
// persistent messages in durable queues. Messages that were not confirmed may be lost. Messages
// that were not acknowledged are delivered again, marked as redelivered. URL, Addr and Dial lead to
// the new broker. The broker needs a data directory: use NewDurable, or New with a Dir.
func (b *Broker) CrashAndRestart() {
	b.t.Helper()
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.config.Dir == "" {
		b.t.Fatal("brokertest: CrashAndRestart needs a broker with a data directory: NewDurable, or New with a Dir")
	}
	b.inner.Faults().Crash()
	if b.memory != nil {
		b.memory = b.memory.CrashClone(vfs.KeepNone, nil)
	}
	b.start()
}

// FillDisk makes the disk report less free space than the broker wants. Until FreeDisk, connections
// that publish are blocked (connection.blocked, "low on disk"), while consumers continue. It needs
// a data directory, like CrashAndRestart.
func (b *Broker) FillDisk() { b.setFull(true) }

// FreeDisk ends FillDisk, so publishers can continue.
func (b *Broker) FreeDisk() { b.setFull(false) }

func (b *Broker) setFull(full bool) {
	b.t.Helper()
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.disk == nil {
		b.t.Fatal("brokertest: FillDisk and FreeDisk need a broker with a data directory: NewDurable, or New with a Dir")
	}
	b.full = full
	b.disk.SetFree(b.freeBytes())
	b.inner.Faults().LookAtDisk()
}

// listener is the test's listener. It stays open while brokers are restarted, and passes each
// connection to the broker that is running.
type listener struct {
	net.Listener
	mu     sync.Mutex
	outlet *outlet
}

// outlet is the net.Listener through which one broker gets its connections.
type outlet struct {
	of    *listener
	conns chan net.Conn
	end   chan struct{}
	once  sync.Once
}

// next returns the outlet for the next broker.
func (l *listener) next() *outlet {
	o := &outlet{of: l, conns: make(chan net.Conn), end: make(chan struct{})}
	l.mu.Lock()
	l.outlet = o
	l.mu.Unlock()
	return o
}

// run accepts connections until the listener is closed.
func (l *listener) run() {
	for {
		c, err := l.Listener.Accept()
		if err != nil {
			return
		}
		l.mu.Lock()
		o := l.outlet
		l.mu.Unlock()
		select {
		case o.conns <- c:
		case <-o.end:
			c.Close() // no broker is running; to the client it looks like a refused connection
		}
	}
}

// Accept implements net.Listener.
func (o *outlet) Accept() (net.Conn, error) {
	select {
	case c := <-o.conns:
		return c, nil
	case <-o.end:
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener. It does not close the port.
func (o *outlet) Close() error {
	o.once.Do(func() { close(o.end) })
	return nil
}

// Addr implements net.Listener.
func (o *outlet) Addr() net.Addr { return o.of.Listener.Addr() }
