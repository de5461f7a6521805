package mover

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/broker"
	"github.com/warrenmq/warren/internal/platform/certificate/certtest"
)

// The library cannot move its read deadline while a write is blocked. Heartbeats have to keep the connection
// alive all the same, and their end has to be noticed.
func TestReadDeadlineMovesOn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		here, there := net.Pipe()
		conn := Tap(here)
		defer conn.Close()
		must(t, conn.SetReadDeadline(time.Now().Add(30*time.Second)))
		const heartbeat = "\x08\x00\x00\x00\x00\x00\x00\xce"
		for range 10 {
			time.AfterFunc(10*time.Second, func() { _, _ = there.Write([]byte(heartbeat)) })
			_, err := conn.Read(make([]byte, 64))
			must(t, err)
		}
		if _, err := conn.Read(make([]byte, 64)); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("after the last heartbeat: %v", err)
		}
	})
}

func TestDialWithTLS(t *testing.T) {
	dir := t.TempDir()
	ours, other := certtest.NewAuthority(t, "ours"), certtest.NewAuthority(t, "other")
	var c broker.Config
	c.TLS.CertificateFile, c.TLS.KeyFile = ours.Server(t).Write(t, dir, "server")
	b, err := broker.Open(c)
	must(t, err)
	defer func() { _ = b.Shutdown(t.Context()) }()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	go func() { _ = b.ServeTLS(l) }() // ends with the broker
	address := "amqps://guest:guest@" + l.Addr().String() + "/"
	certtest.WriteFile(t, filepath.Join(dir, "ca.pem"), ours.PEM)
	for uri, secure := range map[string]*tls.Config{address: ours.Trusting(), address + "?cacertfile=" + url.QueryEscape(filepath.Join(dir, "ca.pem")): nil} {
		conn, err := Dial(uri, amqp.Config{TLSClientConfig: secure})
		must(t, err)
		if !tapped(conn) || !conn.ConnectionState().HandshakeComplete {
			t.Errorf("%s: no tap, or no TLS", uri)
		}
		must(t, conn.Close())
	}
	var unknown x509.UnknownAuthorityError
	if _, err := Dial(address, amqp.Config{TLSClientConfig: other.Trusting()}); !errors.As(err, &unknown) {
		t.Errorf("with another authority: %v", err)
	}
}
