package promises

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/internal/cli"
	"github.com/warrenmq/warren/internal/cli/clitest"
)

// The releases, by their commits.
const (
	firstRelease  = "d60ccc5"
	latestRelease = "151f8119"
)

var releases = []string{firstRelease, latestRelease}

var (
	// history is where run.sh has put a folder for each commit, with its files and its binary.
	history   = os.Getenv("WARREN_PROMISES_HISTORY")
	recording = os.Getenv("WARREN_PROMISES_RECORD") != ""
	apidiff   = os.Getenv("WARREN_PROMISES_APIDIFF")
)

func TestMain(m *testing.M) {
	for _, v := range os.Environ() {
		name, _, _ := strings.Cut(v, "=")
		if strings.HasPrefix(name, "WARREN_") || strings.HasPrefix(name, "RABBITMQ_") || strings.HasPrefix(name, "AMQP_") {
			_ = os.Unsetenv(name) // the name is valid: it comes from the environment
		}
	}
	m.Run()
}

// toRecord reports whether a recording is to be made now.
func toRecord(path string) bool {
	_, err := os.Stat(path)
	return recording && err != nil
}

// program is the binary of a commit, or today's code, which runs in this process.
type program string

const today program = ""

func builtFrom(commit string) program { return program(filepath.Join(history, commit, "warren")) }

// errCrash is the cause of a context that ends a binary as a crash does.
var errCrash = errors.New("crash")

func (p program) exec(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	if p == today {
		return cli.Run(ctx, args, strings.NewReader(""), stdout, stderr)
	}
	cmd := exec.CommandContext(ctx, string(p), args...)
	cmd.Stdout, cmd.Stderr = stdout, stderr
	cmd.Cancel = func() error {
		if context.Cause(ctx) == errCrash {
			return cmd.Process.Kill()
		}
		return cmd.Process.Signal(syscall.SIGTERM)
	}
	if err := cmd.Run(); cmd.ProcessState == nil {
		panic(err)
	}
	return cmd.ProcessState.ExitCode()
}

func (p program) run(t *testing.T, args ...string) clitest.Result {
	var stdout, stderr bytes.Buffer
	code := p.exec(t.Context(), args, &stdout, &stderr)
	return clitest.Result{Stdout: stdout.String(), Stderr: stderr.String(), Code: code}
}

// succeed runs a command that must not fail, and returns its output.
func (p program) succeed(t *testing.T, args ...string) string {
	t.Helper()
	r := p.run(t, args...)
	if r.Code != 0 {
		t.Fatalf("warren %s: status %d\n%s%s", strings.Join(args, " "), r.Code, r.Stdout, r.Stderr)
	}
	return r.Stdout
}

// server is a "warren serve" that runs.
type server struct {
	t              *testing.T
	address, api   string
	stdout, stderr clitest.WatchedBuffer
	cancel         context.CancelCauseFunc
	ended          chan struct{}
	code           int // once ended is closed
}

var startLine = regexp.MustCompile(`listening on (\S+) .*management API on (http://[^\s,/]+)[\s,/]`)

// serve starts a broker on free ports, and waits until it listens.
func (p program) serve(t *testing.T, args ...string) *server {
	t.Helper()
	ctx, cancel := context.WithCancelCause(context.Background())
	s := &server{t: t, cancel: cancel, ended: make(chan struct{})}
	args = append([]string{"serve", "--listen", "127.0.0.1:0", "--management", "127.0.0.1:0"}, args...)
	go func() {
		defer close(s.ended)
		s.code = p.exec(ctx, args, &s.stdout, &s.stderr)
	}()
	t.Cleanup(func() { s.end(nil) })
	clitest.Eventually(t, func() bool {
		select {
		case <-s.ended:
			t.Fatalf("warren %s: status %d\n%s", strings.Join(args, " "), s.code, s.stderr.String())
		default:
		}
		return startLine.MatchString(s.stdout.String())
	}, func() string { return "no start line: " + s.stdout.String() + s.stderr.String() })
	m := startLine.FindStringSubmatch(s.stdout.String())
	s.address, s.api = m[1], m[2]
	return s
}

func (s *server) end(cause error) {
	s.cancel(cause)
	<-s.ended
}

// stop shuts the broker down, which must succeed.
func (s *server) stop() {
	s.t.Helper()
	if s.end(nil); s.code != 0 {
		s.t.Fatalf("the broker ends with status %d\n%s", s.code, s.stderr.String())
	}
}

func (s *server) url() string { return "amqp://guest:guest@" + s.address + "/" }

// aimCommands makes commands use this broker, and no usual port. The test cannot be parallel then.
func (s *server) aimCommands() {
	s.t.Setenv("AMQP_URL", s.url())
	s.t.Setenv("WARREN_API", s.api)
}

// request asks the management API as guest.
func (s *server) request(method, path, body string) (status int, answer string, err error) {
	req, err := http.NewRequest(method, s.api+path, strings.NewReader(body))
	if err != nil {
		return 0, "", err
	}
	req.SetBasicAuth("guest", "guest")
	req.Header.Set("Content-Type", "application/json")
	req.Close = true
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		return 0, "", err
	}
	defer res.Body.Close()
	text, err := io.ReadAll(res.Body)
	return res.StatusCode, string(text), err
}

// ask is request for what must succeed.
func (s *server) ask(method, path, body string) string {
	s.t.Helper()
	status, answer, err := s.request(method, path, body)
	if err != nil || status >= 300 {
		s.t.Fatalf("%s %s: %d %s %v", method, path, status, answer, err)
	}
	return answer
}

// channel is in confirm mode. Its connection ends with the test, or by a call of hangUp.
func (s *server) channel(vhost string) (ch *amqp.Channel, hangUp func()) {
	s.t.Helper()
	conn := must(amqp.DialConfig(s.url()+vhost, amqp.Config{Properties: amqp.Table{"connection_name": "promises"}, Heartbeat: time.Minute}))
	hangUp = sync.OnceFunc(func() { conn.Close() })
	s.t.Cleanup(hangUp)
	ch = must(conn.Channel())
	check(ch.Confirm(false))
	return ch, hangUp
}

func publish(t *testing.T, ch *amqp.Channel, exchange, key string, m amqp.Publishing) {
	t.Helper()
	if !must(ch.PublishWithDeferredConfirm(exchange, key, false, false, m)).Wait() {
		t.Fatalf("a message for %q is refused", key)
	}
}

// retry calls try until it returns true or the deadline has passed.
func retry(deadline time.Time, try func() bool) {
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for !try() && time.Now().Before(deadline) {
		<-tick.C
	}
}
