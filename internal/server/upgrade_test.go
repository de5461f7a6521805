package server

import (
	"crypto/tls"
	"net"
	"testing"

	"github.com/warrenmq/warren/internal/platform/certificate/certtest"
)

// A program may bring a listener that does TLS itself. Then there is no carrier, and other goroutines still
// close only the socket: the upgraded connection is the reader's.
func TestUpgradeOnAListenerWithTLS(t *testing.T) {
	authority := certtest.NewAuthority(t, "test")
	serves, trusts := &tls.Config{Certificates: []tls.Certificate{authority.Server(t).TLS(t)}}, authority.Trusting()
	trusts.ServerName = "localhost"
	bothPaths(t, func(t *testing.T, loops int) {
		r := newUnservedRig(t, loops)
		l := tls.NewListener(r.listen(t), serves)
		tr := Transport{Upgrade: func(nc net.Conn) (net.Conn, error) { return &framed{Conn: nc}, nil }}
		go func() { _ = r.Serve(l, tr, lines{}) }() // until Shutdown
		c := login(t, &framed{Conn: tls.Client(r.dial(t), trusts)})
		c.call("post woken", "woken")
		r.CutAll()
		wantEnd(t, c.in)
		eventually(t, "the connection has ended", func() bool { return r.ConnCount() == 0 })
	})
}
