package cluster

import (
	"context"
	"crypto/tls"
	"io"
	"log/slog"
	"net"
	"path/filepath"
	"testing"
	"time"

	"github.com/warrenmq/warren/internal/cluster/replica"
	"github.com/warrenmq/warren/internal/platform/certificate/certtest"
	"github.com/warrenmq/warren/internal/platform/layers"
)

// trio are three nodes in this process, with TLS between them.
type trio struct {
	t         *testing.T
	ctx       context.Context
	server    *tls.Config
	client    *tls.Config
	ports     map[string]*port
	addresses map[string]string
	dirs      map[string]string
	nodes     map[string]*Node
	leads     chan led
}

// port stays open while its node is down, so that nobody else takes it.
type port struct{ net.Listener }

func (p *port) Close() error { return p.Listener.(*net.TCPListener).SetDeadline(time.Now()) }

type led struct {
	name string
	*Lead
}

// startTrio starts them. v has the versions that nodes speak, if they are not the usual ones.
func startTrio(ctx context.Context, t *testing.T, v map[string]versions) *trio {
	c := &trio{t: t, ctx: ctx, ports: map[string]*port{}, addresses: map[string]string{}, dirs: map[string]string{}, nodes: map[string]*Node{}, leads: make(chan led, 10)}
	authority := certtest.NewAuthority(t, "nodes")
	c.client = authority.Trusting(authority.Server(t).TLS(t))
	c.server = &tls.Config{Certificates: c.client.Certificates, ClientCAs: c.client.RootCAs, ClientAuth: tls.RequireAndVerifyClientCert}
	for _, name := range []string{"a", "b", "c"} {
		c.ports[name], c.dirs[name] = &port{listen(t)}, t.TempDir()
		c.addresses[name] = c.ports[name].Addr().String()
	}
	_, number, _ := net.SplitHostPort(c.addresses["b"])
	c.addresses["b"] = "localhost:" + number // a node can have a name of the DNS
	for name := range c.ports {
		c.start(name, v[name], nil)
	}
	return c
}

func (c *trio) start(name string, v versions, logger *slog.Logger) {
	c.t.Helper()
	l := c.ports[name]
	if err := l.Listener.(*net.TCPListener).SetDeadline(time.Time{}); err != nil {
		c.t.Fatal(err)
	}
	n, err := Start(Config{Name: name, Nodes: c.addresses, Dir: c.dirs[name], Listener: l, Server: c.server, Client: func() *tls.Config { return c.client },
		Tick: 500 * time.Millisecond, Logger: logger, speaks: v}) // so that a busy machine does not change the leader
	if err != nil {
		c.t.Fatal(err)
	}
	c.nodes[name] = n
	go func() {
		for {
			l, err := n.Lead(c.ctx)
			if err != nil {
				return
			}
			c.leads <- led{name, l}
		}
	}()
}

func listen(t *testing.T) net.Listener {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	return l
}

// complete waits until the leader has three members.
func (c *trio) complete(ctx context.Context, leader string) {
	c.t.Helper()
	for {
		s, err := c.nodes[leader].Status(ctx)
		if err != nil {
			c.t.Fatal(err)
		}
		votes := 0
		for _, m := range s.Members {
			if m.Votes {
				votes++
			}
		}
		if votes == 3 {
			return
		}
		<-time.After(time.Millisecond)
	}
}

// TestTakeover: clients reach the leader over any node, and the next leader finds the files of the one
// before.
func TestTakeover(t *testing.T) {
	if testing.Short() {
		t.Skip("waits for two elections")
	}
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	c := startTrio(ctx, t, map[string]versions{"a": {oldestVersion, oldestVersion}}) // a sends all files to the others
	first := <-c.leads
	c.complete(ctx, first.name)
	files, err := first.Files()
	if err != nil {
		t.Fatal(err)
	}
	h, err := files.Create(filepath.Join(c.dirs[first.name], "message"))
	if err == nil {
		_, err = h.WriteAt([]byte("confirmed"), 0)
	}
	if err == nil {
		err = h.Sync()
	}
	if err != nil {
		t.Fatal(err)
	}

	broker := first.Listener("amqp0", listen(t).Addr())
	go func() { // answers with the address that the client seems to have
		for {
			nc, err := broker.Accept()
			if err != nil {
				return
			}
			if _, own := nc.(*net.TCPConn); !own && layers.CarrierOf(nc) == nil {
				t.Error("no event loop could serve a client that was passed on")
			}
			io.WriteString(nc, nc.RemoteAddr().String()+"\n")
			nc.Close()
		}
	}()
	for _, n := range c.nodes {
		port := listen(t)
		n.Listen("amqp0", port)
		nc, err := net.Dial("tcp", port.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		got, err := io.ReadAll(nc)
		if want := nc.LocalAddr().String() + "\n"; err != nil || string(got) != want {
			t.Errorf("the broker answers %q, %v, want %q", got, err, want)
		}
		nc.Close()
	}
	broker.Close()

	chosen := "a"
	if first.name == chosen {
		chosen = "b"
	}
	go func() {
		select {
		case <-first.Leaving(): // here a broker would end
			c.nodes[first.name].Retire(ctx)
		case <-first.Done():
		}
	}()
	transfer := func(name string) error {
		_, err := AskChange(ctx, c.addresses[first.name], c.client, replica.Change{Verb: replica.Transfer, Name: name})
		return err
	}
	if err := transfer("z"); err == nil {
		t.Error("a node that does not exist leads")
	}
	for err = transfer(chosen); err != nil && !first.ended(); err = transfer(chosen) { // on a busy machine it may seem to be down
		wait(ctx, t, err.Error())
	}
	<-first.Done()
	if _, err := h.WriteAt([]byte("too late"), 0); err == nil {
		t.Error("the old leader can still write")
	}
	next := <-c.leads
	for files, err = next.Files(); err != nil; files, err = next.Files() {
		next = <-c.leads // the old leader may have been the next one for a moment
	}
	if h, err = files.OpenRead(filepath.Join(c.dirs[next.name], "message")); err != nil {
		t.Fatal(err)
	}
	got := make([]byte, 20)
	if n, err := h.ReadAt(got, 0); err != io.EOF || string(got[:n]) != "confirmed" {
		t.Errorf("the next leader reads %q, %v", got[:n], err)
	}
	for name, n := range c.nodes {
		if err := n.Close(); err != nil {
			t.Errorf("node %s: %v", name, err)
		}
	}
}
