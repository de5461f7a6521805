package descriptors

import (
	"net"
	"os"
	"testing"
)

// TestDivide: whatever the limit, there is something for clients, the parts fit, and
// with a usual limit most of it is for clients.
func TestDivide(t *testing.T) {
	for _, limit := range []int{64, 100, 256, 1024, 4096, 65536, 1 << 20} {
		b := Divide(limit)
		rest := limit - b.AMQP - b.HTTP
		t.Logf("%7d: AMQP %d, HTTP %d, read %d, uploads %d, else %d", limit, b.AMQP, b.HTTP, b.ReadFiles, b.Uploads, rest-b.ReadFiles-b.Uploads)
		if b.AMQP < limit/4 {
			t.Errorf("%d: only %d for clients", limit, b.AMQP)
		}
		if rest < limit/4 && rest < 160 {
			t.Errorf("%d: only %d for the data directory", limit, rest)
		}
		if limit >= 256 && rest < fixedFiles+b.ReadFiles+b.Uploads {
			t.Errorf("%d: %d for the data directory, which needs %d", limit, rest, fixedFiles+b.ReadFiles+b.Uploads)
		}
		if limit >= 1024 && b.AMQP < limit*7/10 {
			t.Errorf("%d: only %d for clients", limit, b.AMQP)
		}
	}
	if b := Divide(0); !b.AllowsAMQP(1<<20) || b.Low() {
		t.Error("without a limit something is refused")
	}
}

// TestNumbers: a budget goes by the number of a descriptor.
func TestNumbers(t *testing.T) {
	b := Divide(1024)
	if last := uintptr(b.AMQP) - 1; !b.AllowsAMQP(last) || b.AllowsAMQP(last+1) {
		t.Errorf("the last one for clients is not %d", last)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	client, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	n, ok := number(client)
	if !ok || !HasDescriptor(client) {
		t.Fatal("a socket has no number")
	}
	if limit() == 0 {
		t.Skip("there is no limit to be known here")
	}
	small := Budget{Limit: 4 * int(n), AMQP: int(n), HTTP: 1}
	if small.AllowsConn(client) || !small.AllowsHTTP(client) {
		t.Errorf("with %d for AMQP and one more for HTTP, number %d: AMQP %t, HTTP %t", n, n, small.AllowsConn(client), small.AllowsHTTP(client))
	}
	if small.AMQP++; !small.AllowsConn(client) {
		t.Errorf("with %d for AMQP, number %d is refused", small.AMQP, n)
	}
	pipe, other := net.Pipe()
	defer other.Close()
	defer pipe.Close()
	if !small.AllowsConn(pipe) || HasDescriptor(pipe) {
		t.Error("a connection without a descriptor is counted")
	}
}

// TestLow opens files until none is left for clients. One that is closed again does
// not change that, although its number is free then.
func TestLow(t *testing.T) {
	if limit() == 0 {
		t.Skip("there is no limit to be known here")
	}
	b := Budget{Limit: 1 << 20, AMQP: 100}
	if b.Low() {
		t.Fatal("100 descriptors are in use before anything is done")
	}
	var first *os.File
	for range 100 {
		f, err := os.Open(os.DevNull)
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		if first == nil {
			first = f
		}
	}
	if !b.Low() {
		t.Error("more than 100 are in use, and Low does not say so")
	}
	first.Close()
	if !b.Low() {
		t.Error("one of more than 100 is closed, and Low says that there are enough")
	}
}
