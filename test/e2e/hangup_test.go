//go:build unix

package e2e

import (
	"bufio"
	"os/exec"
	"os/signal"
	"strings"
	"syscall"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"
)

// skipUnderNohup: what is started with SIGHUP ignored never hears of it, as nohup wants.
func skipUnderNohup(t *testing.T) {
	if signal.Ignored(syscall.SIGHUP) {
		t.Skip("SIGHUP is ignored in this process, and so in those that it starts")
	}
}

// TestHangupOfServe: a broker goes on, and says that it does, however often.
func TestHangupOfServe(t *testing.T) {
	t.Parallel()
	skipUnderNohup(t)
	s := serve(t, "--listen", "127.0.0.1:0")
	for i := range 3 {
		if err := s.cmd.Process.Signal(syscall.SIGHUP); err != nil {
			t.Fatal(err)
		}
		eventually(t, "it says that SIGHUP is ignored", func() bool {
			return strings.Count(s.stderr.String(), "SIGHUP: there are no certificates to reload") > i
		})
	}
	queuesOf(t, s).make("q", 1, 0, amqp.Table{})
	if code := s.terminate(); code != 0 {
		t.Errorf("status %d on SIGTERM", code)
	}
}

// TestHangupOfOthers: another command ends in order.
func TestHangupOfOthers(t *testing.T) {
	t.Parallel()
	skipUnderNohup(t)
	s := serve(t, "--listen", "127.0.0.1:0")
	q := queuesOf(t, s)
	q.make("q", 1, 0, nil)
	cmd := exec.Command(binary(), "consume", "q", "--url", q.url)
	cmd.Env = environment()
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	defer cmd.Process.Kill()
	if _, err := bufio.NewReader(out).ReadString('\n'); err != nil {
		t.Fatal(err)
	}
	if err := cmd.Process.Signal(syscall.SIGHUP); err != nil {
		t.Fatal(err)
	}
	if err := cmd.Wait(); err != nil {
		t.Errorf("it ended with %v", err)
	}
	q.has("q", 0)
}
