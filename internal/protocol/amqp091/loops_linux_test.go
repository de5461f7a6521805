package amqp091

import (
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

// TestOverTLS does the same with TLS for alarms, bodies in files, hang-ups and clients that do not read.
func TestOverTLS(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds")
	}
	t.Parallel()
	for _, loops := range []string{"0", "2"} {
		again := exec.CommandContext(t.Context(), os.Args[0], "-test.timeout=35m", "-test.short",
			"-test.run=IsBlocked|HangsUp|CutWhileHeld|BadFrames$|LargeBodies|UploadIsCut|StalledWrite|EventLoopServes")
		again.Env = append(os.Environ(), loopsVariable+"="+loops, tlsVariable+"=1")
		if out, err := again.CombinedOutput(); err != nil {
			t.Errorf("with %s event loops: %v\n%s", loops, err, out)
		}
	}
}

// TestEventLoopServes: it is a loop that reads the connection, and it forgets it after its end.
func TestEventLoopServes(t *testing.T) {
	r := newRig(t, Config{Loops: 1}, 0)
	served := r.probe().LoopSockets
	c := r.open(t, tuning{})
	if n := served(); n != 1 {
		t.Fatalf("the loop serves %d connections, want 1", n)
	}
	c.call(0, &wire.ConnectionClose{ReplyCode: 200}, wire.IDConnectionCloseOk)
	c.Close()
	eventually(t, "the loop has forgotten the connection", func() bool { return served() == 0 })
}
