package clitest

import (
	"context"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/warrenmq/warren/internal/cli"
	"github.com/warrenmq/warren/internal/cli/command"
	"github.com/warrenmq/warren/internal/platform/version"
)

// Server is a running `warren serve`.
type Server struct {
	Addresses      []string
	Where          string // from the start line
	Management     string // likewise
	Stdout, Stderr *WatchedBuffer
	Stop           context.CancelFunc
	Code           chan int
}

var startLine = regexp.MustCompile(`^WarrenMQ (\S+) listening on (.*) \((memory only: nothing survives a restart|data in [^)]*)\)(.*)\nServer startup complete; clients can connect\.\n$`)

// StartServer runs a Server until the test ends. Unless args say otherwise, it keeps its data in memory, and its
// management API stays off the default port, where the commands of other tests would find it. StartServer returns once
// the start line has been printed.
func StartServer(t *testing.T, args ...string) *Server {
	t.Helper()
	if !slices.Contains(args, "--management") {
		args = append(args, "--management", "127.0.0.1:0")
	}
	return StartServerAtDefault(t, args...)
}

// StartServerAtDefault is StartServer that leaves the address of the management API to args and the defaults.
func StartServerAtDefault(t *testing.T, args ...string) *Server {
	t.Helper()
	if !slices.Contains(args, "--data") {
		args = append(args, "--memory")
	}
	ctx, stop := context.WithCancel(t.Context())
	s := &Server{Stdout: &WatchedBuffer{}, Stderr: &WatchedBuffer{}, Stop: stop, Code: make(chan int, 1)}
	ended := make(chan struct{})
	t.Cleanup(func() { stop(); <-ended }) // until then it writes to a directory that the test is about to remove
	go func() {
		defer close(ended)
		s.Code <- cli.Run(ctx, append([]string{"serve"}, args...), strings.NewReader(""), s.Stdout, s.Stderr)
	}()
	Eventually(t, func() bool { return strings.HasSuffix(s.Stdout.String(), "\n") }, func() string { return "no start line; " + s.Stderr.String() })
	m := startLine.FindStringSubmatch(s.Stdout.String())
	if m == nil || m[1] != version.Number() {
		t.Fatalf("start line %q", s.Stdout.String())
	}
	s.Addresses, s.Where, s.Management = strings.Split(m[2], ", "), m[3], m[4]
	return s
}

// End stops a server properly, and fails the test if its exit status is not 0.
func (s *Server) End(t *testing.T) {
	t.Helper()
	s.Stop()
	if code := <-s.Code; code != command.ExitOK {
		t.Fatalf("status %d: %s", code, s.Stderr.String())
	}
}
