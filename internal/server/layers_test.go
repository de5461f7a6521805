package server

import (
	"crypto/tls"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/warrenmq/warren/internal/platform/certificate/certtest"
	"github.com/warrenmq/warren/internal/platform/layers"
)

// framed stands in for a library for WebSocket: it has messages, and gives up after any error.
type framed struct {
	net.Conn
	rest []byte
	err  error
}

func (f *framed) Read(b []byte) (int, error) {
	if len(f.rest) == 0 && f.err == nil {
		var n uint32
		if f.err = binary.Read(f.Conn, binary.BigEndian, &n); f.err == nil {
			f.rest = make([]byte, n)
			_, f.err = io.ReadFull(f.Conn, f.rest)
		}
	}
	if f.err != nil {
		return 0, f.err
	}
	n := copy(b, f.rest)
	f.rest = f.rest[n:]
	return n, nil
}

func (f *framed) Write(b []byte) (int, error) {
	_, err := f.Conn.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(b))), b...))
	return len(b), err
}

// passedOn is a listener whose connections are like those that another node of a cluster has passed on.
type passedOn struct {
	net.Listener
	config *tls.Config // between the nodes; may be nil
}

type wrapped struct{ net.Conn }

func (w wrapped) NetConn() net.Conn { return w.Conn }
func (w wrapped) CloseWrite() error { return layers.CloseWrite(w.Conn) }

func (l passedOn) Accept() (net.Conn, error) {
	nc, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	if nc = layers.NewCarrier(nc); l.config != nil {
		nc = tls.Server(nc, l.config)
	}
	return wrapped{nc}, nil
}

// eachTransport runs a test on both paths with each stack of layers, the lowest first. connect logs a client in.
func eachTransport(t *testing.T, test func(t *testing.T, r *rig, connect func() (c *client, socket net.Conn))) {
	authority := certtest.NewAuthority(t, "test")
	serves, trusts := &tls.Config{Certificates: []tls.Certificate{authority.Server(t).TLS(t)}}, authority.Trusting()
	trusts.ServerName = "localhost"
	for _, name := range []string{"plain", "proxy", "tls", "proxy+tls", "upgrade", "tls+upgrade", "node", "node+nodetls", "node+nodetls+tls"} {
		has := func(layer string) bool { return slices.Contains(strings.Split(name, "+"), layer) }
		t.Run(name, func(t *testing.T) {
			bothPaths(t, func(t *testing.T, loops int) {
				tr := Transport{Proxy: has("proxy")}
				if has("tls") {
					tr.TLS = serves
				}
				if has("upgrade") {
					tr.Upgrade = func(nc net.Conn) (net.Conn, error) { return &framed{Conn: nc}, nil }
				}
				r := newUnservedRig(t, loops)
				l := r.listen(t)
				if has("nodetls") {
					l = passedOn{l, serves}
				} else if has("node") {
					l = passedOn{l, nil}
				}
				go func() { _ = r.Serve(l, tr, lines{}) }() // until Shutdown
				test(t, r, func() (*client, net.Conn) {
					socket := r.dial(t)
					nc := socket
					for layer := range strings.SplitSeq(name, "+") {
						switch layer {
						case "proxy":
							send(t, nc, "PROXY TCP4 127.0.0.9 127.0.0.1 1 2\r\n")
						case "tls", "nodetls":
							nc = tls.Client(nc, trusts)
						case "upgrade":
							nc = &framed{Conn: nc}
						}
					}
					return login(t, nc), socket
				})
			})
		})
	}
}

// Every transport is served by the event loop, is woken by Post, keeps all bytes in order for a client that lets
// its socket fill up, and brings the last words to the client.
func TestTransports(t *testing.T) {
	long := strings.Repeat("0123456789abcdef", 6000)
	eachTransport(t, func(t *testing.T, r *rig, connect func() (*client, net.Conn)) {
		c, _ := connect()
		c.call("post woken", "woken")
		if loops := r.cfg.Loops > 0 && runtime.GOOS == "linux"; loops != (r.LoopCalls().Reads > 0) {
			t.Errorf("with %d event loops: %+v", r.cfg.Loops, r.LoopCalls())
		}
		c.call("sub\necho ready", "ready")
		publisher, _ := connect()
		sent := 0
		for ; sent < 3 || !slices.ContainsFunc(Probe{r.Server}.Conns(), func(s ConnState) bool { return s.Writing }) ||
			r.cfg.Engine.Queue("/", "q").Status().Ready == 0; sent++ {
			publisher.call(fmt.Sprintf("pub %d%s\necho done", sent, long), "done")
		}
		for i := range sent {
			c.want(strconv.Itoa(i) + long)
		}
		c.call("bye\necho too late", "closed: bye")
		wantEnd(t, c.in)
	})
}

// What a client has sent before it hangs up counts, and its connection ends. That is so whether it closes
// its highest layer or only its socket.
func TestHangUp(t *testing.T) {
	eachTransport(t, func(t *testing.T, r *rig, connect func() (*client, net.Conn)) {
		stays, _ := connect()
		stays.call("sub\necho ready", "ready")
		for _, orderly := range []bool{true, false} {
			c, socket := connect()
			for i := range 100 {
				send(t, c, fmt.Sprintf("pub %d\n", i))
			}
			if !orderly || layers.CloseWrite(c.Conn) != nil {
				must(t, layers.CloseWrite(socket))
			}
			for i := range 100 {
				stays.want(strconv.Itoa(i))
			}
			eventually(t, "the connection has ended", func() bool { return r.ConnCount() == 1 })
		}
	})
}
