package amqp091

import (
	"net"
	"os"
	"os/exec"
	"testing"

	"github.com/warrenmq/warren/internal/core/wire"
)

// TestOnEventLoops runs the tests whose clients have sockets once more, in a process whose servers
// have event loops.
func TestOnEventLoops(t *testing.T) {
	if os.Getenv(loopsVariable) != "" {
		t.Skip("this is that process")
	}
	if testing.Short() {
		t.Skip("takes seconds")
	}
	t.Parallel()
	args := []string{"-test.timeout=35m", "-test.short",
		"-test.run=Chaos|Flood|Gone|Blocked|Cut|BadFrames|Refused|Deaf|Halves|Crumbs|AllChannels|Large|StalledWrite|UploadIsCut|Garbage|ConnectAndGo|EmptyFrames|EventLoop"}
	again := exec.CommandContext(t.Context(), os.Args[0], args...)
	again.Env = append(os.Environ(), loopsVariable+"=2")
	if out, err := again.CombinedOutput(); err != nil {
		t.Errorf("with event loops: %v\n%s", err, out)
	}
}

// TestEventLoopServes: it is a loop that reads the connection, and it forgets it after its end.
func TestEventLoopServes(t *testing.T) {
	r := newRig(t, Config{Loops: 1}, 0)
	served := func() int {
		l := r.eventLoops().all[0]
		l.mu.Lock()
		defer l.mu.Unlock()
		return len(l.socks)
	}
	c := r.open(t, tuning{})
	if n := served(); n != 1 {
		t.Fatalf("the loop serves %d connections, want 1", n)
	}
	c.call(0, &wire.ConnectionClose{ReplyCode: 200}, wire.IDConnectionCloseOk)
	c.Close()
	eventually(t, "the loop has forgotten the connection", func() bool { return served() == 0 })
}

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
