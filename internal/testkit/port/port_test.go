//go:build linux

package port

import (
	"errors"
	"net"
	"syscall"
	"testing"
)

func TestListenersComeAndGo(t *testing.T) {
	address := Reserve(t)
	for range 3 {
		if _, err := net.Dial("tcp", address); !errors.Is(err, syscall.ECONNREFUSED) {
			t.Fatalf("without a listener: %v", err)
		}
		l, err := net.Listen("tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		c, err := net.Dial("tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		c.Close()
		l.Close()
	}
}

// If the ports were only free, some of these listeners would get one of them.
func TestNobodyElseGetsIt(t *testing.T) {
	reserved := map[string]bool{}
	for range 200 {
		reserved[Reserve(t)] = true
	}
	for range 1000 {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		if l.Close(); reserved[l.Addr().String()] {
			t.Fatalf("a listener has got %s", l.Addr())
		}
	}
}
