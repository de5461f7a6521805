package server

import (
	"net"
	"runtime"
	"testing"
)

// TestHasUnread: a socket reports whether data waits in it.
func TestHasUnread(t *testing.T) {
	client, server := socketPair(t)
	if hasUnread(server) {
		t.Error("data waits although nothing was sent")
	}
	if runtime.GOOS != "linux" {
		return // unknown there
	}
	send(t, client, "1")
	eventually(t, "data waits", func() bool { return hasUnread(server) })
}

// socketPair returns the two ends of a TCP connection.
func socketPair(t testing.TB) (client, server net.Conn) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	if client, err = net.Dial("tcp", l.Addr().String()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close() })
	if server, err = l.Accept(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { server.Close() })
	return client, server
}
