package amqp091

import (
	"net"
	"os"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/warrenmq/warren/internal/engine"
	"github.com/warrenmq/warren/internal/platform/descriptors"
	"github.com/warrenmq/warren/internal/server"
)

// gone waits until the server has closed a connection.
func (c *raw) gone() {
	c.t.Helper()
	c.SetReadDeadline(time.Now().Add(patience))
	for b := make([]byte, 512); ; {
		if _, err := c.Read(b); err != nil {
			if ne, ok := err.(net.Error); ok && ne.Timeout() {
				c.t.Fatal("the connection is still there")
			}
			return
		}
	}
}

// there reports whether the server still waits for a connection to log in.
func (r *rig) there() int {
	return r.count(func(s server.ConnState) bool { return s.Handshaking })
}

// crowdRig is a server whose connections give way after that time.
func crowdRig(t *testing.T, c Config, grace time.Duration) *rig {
	t.Helper()
	r := newUnservedRig(t, c, engine.Config{}, quietBeat)
	r.probe().Timing().Grace = grace
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	r.addr = l.Addr().String()
	r.dial = func() (net.Conn, error) { return net.Dial("tcp", r.addr) }
	go func() {
		r.Serve(l)
		close(r.served)
	}()
	return r
}

// TestSilentConnectionsGiveWay: who has not logged in makes room at the limit of
// connections, the oldest first; who has stays, and then nobody else gets in.
func TestSilentConnectionsGiveWay(t *testing.T) {
	r := crowdRig(t, Config{MaxConnections: 4}, 0)
	in := []*raw{r.login(t, tuning{}), r.login(t, tuning{})}
	first := r.connect(t)
	eventually(t, "it is accepted", func() bool { return r.there() == 1 })
	second := r.connect(t)
	eventually(t, "it is accepted", func() bool { return r.there() == 2 })
	in = append(in, r.login(t, tuning{}))
	first.gone()
	in = append(in, r.login(t, tuning{}))
	second.gone()
	r.connect(t).gone()
	if n := r.ConnCount(); n != len(in) {
		t.Errorf("%d connections, want the %d that have logged in", n, len(in))
	}
	in[0].Close()
	eventually(t, "it is gone", func() bool { return r.ConnCount() == len(in)-1 })
	r.login(t, tuning{})
}

// TestHalfMayBeSilent: those who have not logged in never take more than half of the
// places.
func TestHalfMayBeSilent(t *testing.T) {
	r := crowdRig(t, Config{MaxConnections: 10}, 0)
	for range 30 {
		r.connect(t)
	}
	eventually(t, "they are as many as may be", func() bool { return r.there() == 5 })
	for range 5 {
		r.login(t, tuning{})
	}
	if n := r.there(); n > 5 {
		t.Errorf("%d have not logged in", n)
	}
}

// TestNobodyIsPushedOut: clients that come at the same time do not push out each
// other; the one for which there is no place is refused.
func TestNobodyIsPushedOut(t *testing.T) {
	r := crowdRig(t, Config{MaxConnections: 2}, time.Hour)
	first := r.connect(t)
	eventually(t, "it is accepted", func() bool { return r.there() == 1 })
	r.connect(t).gone()
	first.write([]byte("AMQP\x00\x00\x09\x01"))
	if _, err := first.Read(make([]byte, 1)); err != nil {
		t.Errorf("it has been pushed out: %v", err)
	}
}

// TestOneAddressShutsOutNobody: connections from an address with many in the handshake
// give way to those from another at once.
func TestOneAddressShutsOutNobody(t *testing.T) {
	r := crowdRig(t, Config{MaxConnections: 4}, time.Hour)
	first := r.connect(t)
	eventually(t, "it is accepted", func() bool { return r.there() == 1 })
	r.connect(t)
	eventually(t, "it is accepted", func() bool { return r.there() == 2 })
	r.connect(t).gone() // half of the places, and they have time
	from := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 2)}}
	r.dial = func() (net.Conn, error) { return from.Dial("tcp", r.addr) }
	if c, err := r.dial(); err != nil {
		t.Skipf("NOT TESTED: this system has one loopback address only: %v", err)
	} else {
		c.Close()
	}
	first.gone()
	eventually(t, "there is one of them", func() bool { return r.there() == 1 })
	r.login(t, tuning{})
}

// TestNoDescriptorForClients: with none left for clients a silent connection gives
// way, and else the new one is closed; connections without one come in all the same.
func TestNoDescriptorForClients(t *testing.T) {
	if descriptors.OfProcess().Limit == 0 {
		t.Skip("there is no limit to be known here")
	}
	r := crowdRig(t, Config{Descriptors: descriptors.Budget{Limit: 1 << 20, AMQP: 1}}, 0)
	r.connect(t).gone()
	r.dial = func() (net.Conn, error) {
		client, server := net.Pipe()
		r.ServeConn(server)
		return client, nil
	}
	r.login(t, tuning{})
}

// shortListener finds no descriptor for the first connections.
type shortListener struct {
	net.Listener
	left atomic.Int32
}

func (l *shortListener) Accept() (net.Conn, error) {
	if l.left.Add(-1) >= 0 {
		return nil, &net.OpError{Op: "accept", Err: os.NewSyscallError("accept4", syscall.EMFILE)}
	}
	return l.Listener.Accept()
}

// TestAcceptFindsNoDescriptor: the listener goes on, and who has not logged in makes
// room at once, however short it has been there.
func TestAcceptFindsNoDescriptor(t *testing.T) {
	r := newUnservedRig(t, Config{}, engine.Config{}, quietBeat)
	r.probe().Timing().Grace = time.Hour
	inner, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	client, server := net.Pipe()
	defer client.Close()
	r.ServeConn(server)
	if r.there() != 1 {
		t.Fatal("it is not in the handshake")
	}
	l := &shortListener{Listener: inner}
	l.left.Store(4)
	r.dial = func() (net.Conn, error) { return net.Dial("tcp", inner.Addr().String()) }
	go func() {
		r.Serve(l)
		close(r.served)
	}()
	(&raw{Conn: client, t: t}).gone()
	r.login(t, tuning{})
}
