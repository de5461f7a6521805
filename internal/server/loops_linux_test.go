package server

import (
	"net"
	"testing"
)

// TestLateWake: once a loop has ended, the number of its eventfd may be that of a file, and nobody writes to it.
func TestLateWake(t *testing.T) {
	s, err := newLoops(1)
	if err != nil {
		t.Fatal(err)
	}
	s.close()
	if fd := s.all[0].waker; fd != -1 {
		t.Errorf("a late wake would write to descriptor %d", fd)
	}
}

// TestTransferAfterClose: a socket that another goroutine has closed brings nothing, whatever the
// last read brought. Otherwise the last data would be handled twice.
func TestTransferAfterClose(t *testing.T) {
	transfer := transfer{call: func(_ int, b []byte) (int, error) { return len(b), nil }}
	open := func(try func(uintptr) bool) error { try(0); return nil }
	closed := func(func(uintptr) bool) error { return net.ErrClosed }
	if n, err := transfer.now(open, make([]byte, 8)); n != 8 || err != nil {
		t.Errorf("%d bytes, %v; want 8", n, err)
	}
	if n, err := transfer.now(closed, make([]byte, 8)); n != 0 || err != net.ErrClosed {
		t.Errorf("%d bytes, %v; want none and an error", n, err)
	}
}
