package server

import (
	"bytes"
	"io"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"

	"github.com/warrenmq/warren/internal/core/status"
)

// What the client had sent before is applied, and other clients notice nothing.
func TestPanicEndsOneConnection(t *testing.T) {
	bothPaths(t, func(t *testing.T, loops int) {
		r := newRig(t, loops, Transport{})
		other := login(t, r.dial(t))
		other.call("sub\necho ready", "ready")

		c := login(t, r.dial(t))
		send(t, c, "pub before\npanic\npub after\n")
		wantEnd(t, c.in)
		other.want("before")

		early := r.dial(t)
		send(t, early, "panic\n")
		wantEnd(t, early)

		first := r.dial(t) // before a loop has taken the connection over
		send(t, first, "guest\npanic\n")
		_, _ = io.Copy(io.Discard, first)

		other.call("echo alive", "alive")
		eventually(t, "only one connection is left", func() bool { return r.ConnCount() == 1 })
		if n := r.cfg.Engine.NodeStatus().Churn.DecoderPanics[status.STOMP]; n != 3 {
			t.Errorf("%d panics are counted, want 3", n)
		}
		if log := r.logged(); !strings.Contains(log, `panic="in the decoder"`) || !strings.Contains(log, "(*liner).do") {
			t.Errorf("the log lacks the panic or its stack:\n%s", log)
		}
	})
}

func TestPanicInTheEngineEndsTheProcess(t *testing.T) {
	const variable = "WARREN_TEST_PANIC_LOOPS"
	if loops, err := strconv.Atoi(os.Getenv(variable)); err == nil {
		c := login(t, newRig(t, loops, Transport{}).dial(t))
		c.call("panic locked", "nothing")
		return
	}
	bothPaths(t, func(t *testing.T, loops int) {
		broker := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestPanicInTheEngineEndsTheProcess$")
		broker.Env = append(os.Environ(), variable+"="+strconv.Itoa(loops))
		out, err := broker.CombinedOutput()
		if broker.ProcessState.ExitCode() != 2 || !bytes.Contains(out, []byte("panic: under the lock of a queue")) {
			t.Errorf("%v\n%s", err, out)
		}
	})
}
