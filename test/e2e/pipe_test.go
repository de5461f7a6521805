//go:build unix

package e2e

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

// piped is how "warren … | reader" ended.
type piped struct {
	outcome        // of warren; stdout is that of the reader
	took    string // of the whole, for the log
}

// pipe runs warren with its stdout, or with its stderr, in a pipe to another program,
// and waits for both. Both ends are descriptors of the two processes only.
func pipe(t *testing.T, fd int, args []string, reader ...string) piped {
	t.Helper()
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	var said, read bytes.Buffer
	warren := exec.CommandContext(ctx, binary(), args...)
	warren.Env = environment()
	if fd == 1 {
		warren.Stdout, warren.Stderr = w, &said
	} else {
		warren.Stderr = w
	}
	end := exec.CommandContext(ctx, reader[0], reader[1:]...)
	end.Stdin, end.Stdout = r, &read
	began := time.Now()
	err = errors.Join(end.Start(), warren.Start())
	r.Close()
	w.Close()
	if err != nil {
		t.Fatal(err)
	}
	_ = end.Wait()
	_ = warren.Wait() // the status says it
	if ctx.Err() != nil {
		t.Fatalf("warren %s | %s does not end: %s", strings.Join(args, " "), strings.Join(reader, " "), said.String())
	}
	return piped{outcome{read.String(), said.String(), warren.ProcessState.ExitCode()}, time.Since(began).String()}
}

// gone checks that warren ended without a word since its reader has gone.
func (p piped) gone(t *testing.T, read string) {
	t.Helper()
	if p.code != 1 || p.stderr != "" || p.stdout != read {
		t.Errorf("status %d, stderr %q, read %q; want 1, nothing, %q", p.code, p.stderr, p.stdout, read)
	}
}

// queues is a connection to a server with queues to fill and to look at.
type queues struct {
	t   *testing.T
	ch  *amqp.Channel
	url string
}

func queuesOf(t *testing.T, s *server) *queues {
	t.Helper()
	url := s.url("guest:guest", "")
	conn, err := amqp.Dial(url)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	ch, err := conn.Channel()
	if err != nil {
		t.Fatal(err)
	}
	return &queues{t, ch, url}
}

// make declares a queue with n messages of size bytes, which begin with their number.
func (q *queues) make(name string, n, size int, args amqp.Table) {
	q.t.Helper()
	if _, err := q.ch.QueueDeclare(name, true, false, false, false, args); err != nil {
		q.t.Fatal(err)
	}
	for i := range n {
		body := fmt.Sprint(i+1, " ")
		body += strings.Repeat("x", max(0, size-len(body)))
		if err := q.ch.Publish("", name, false, false, amqp.Publishing{Body: []byte(body), MessageId: strconv.Itoa(i + 1), DeliveryMode: amqp.Persistent}); err != nil {
			q.t.Fatal(err)
		}
	}
	q.has(name, n)
}

// has waits until so many messages are ready, and nobody consumes.
func (q *queues) has(name string, n int) {
	q.t.Helper()
	var is amqp.Queue
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	for end := time.Now().Add(patience); ; <-tick.C {
		var err error
		if is, err = q.ch.QueueDeclarePassive(name, true, false, false, false, nil); err != nil {
			q.t.Fatal(err)
		}
		if is.Messages == n && is.Consumers == 0 {
			return
		}
		if time.Now().After(end) {
			q.t.Fatalf("queue %s has %d messages and %d consumers, want %d and none", name, is.Messages, is.Consumers, n)
		}
	}
}

// first takes the next message.
func (q *queues) first(name string) string {
	q.t.Helper()
	d, ok, err := q.ch.Get(name, true)
	if err != nil || !ok {
		q.t.Fatal(ok, err)
	}
	return d.MessageId
}

// TestReaderGoesAway: what the reader of a pipe did not take is in the queue when the
// command has ended, which does not wait for another message.
func TestReaderGoesAway(t *testing.T) {
	t.Parallel()
	s := serve(t, "--listen", "127.0.0.1:0")
	q := queuesOf(t, s)
	if runtime.GOOS != "linux" {
		t.Skip("only Linux tells what of a pipe was read")
	}
	long := "1 " + strings.Repeat("x", 99_998) + "\n"
	for _, x := range []struct {
		name       string
		size, have int
		args       []string
		reader     []string
		read       string
		left       int
	}{
		{"consume", 0, 10, []string{"consume"}, []string{"head", "-2"}, "1 \n2 \n", 8},
		{"consume, then idle", 0, 2, []string{"consume"}, []string{"head", "-2"}, "1 \n2 \n", 0},
		{"consume of an empty queue", 0, 0, []string{"consume"}, []string{"true"}, "", 0},
		{"consume with nobody to read", 0, 3, []string{"consume"}, []string{"true"}, "", 3},
		{"consume one by one", 0, 5, []string{"consume", "--prefetch", "1"}, []string{"head", "-2"}, "1 \n2 \n", 3},
		{"consume up to a count", 0, 10, []string{"consume", "-n", "5"}, []string{"head", "-2"}, "1 \n2 \n", 8},
		{"consume, longer than a pipe", 100_000, 5, []string{"consume"}, []string{"head", "-1"}, long, 4},
		{"consume, a part of a line", 100_000, 5, []string{"consume"}, []string{"head", "-c", "5"}, long[:5], 5},
		{"consume and reject", 0, 10, []string{"consume", "--no-requeue"}, []string{"head", "-2"}, "1 \n2 \n", 8},
		{"get", 0, 10, []string{"get", "-n", "10"}, []string{"head", "-2"}, "1 \n2 \n", 8},
		{"get with nobody to read", 0, 1, []string{"get"}, []string{"true"}, "", 1},
		{"get only to look", 0, 10, []string{"get", "-n", "10", "--requeue"}, []string{"head", "-2"}, "1 \n2 \n", 10},
	} {
		t.Run(x.name, func(t *testing.T) {
			q := &queues{t, q.ch, q.url}
			q.make(x.name, x.have, x.size, nil)
			pipe(t, 1, append(x.args, x.name, "--url", q.url), x.reader...).gone(t, x.read)
			q.has(x.name, x.left)
			if next := x.have - x.left + 1; x.left > 0 && q.first(x.name) != strconv.Itoa(next) {
				t.Errorf("the next message is not %d", next)
			}
		})
	}
}

// TestReaderStays: a reader that takes its time gets everything, and all of it is
// acknowledged, not only what came before the last line.
func TestReaderStays(t *testing.T) {
	t.Parallel()
	q := queuesOf(t, serve(t, "--listen", "127.0.0.1:0"))
	q.make("q", 200, 0, nil)
	got := pipe(t, 1, []string{"consume", "q", "-n", "200", "--url", q.url}, "sh", "-c", "n=0; while read line; do n=$((n+1)); done; echo $n")
	if got.code != 0 || got.stdout != "200\n" || got.stderr != "" {
		t.Errorf("%+v", got)
	}
	q.has("q", 0)
}

// TestReaderOfDeadLettersGoesAway: an export that nobody reads ends, and removes
// nothing.
func TestReaderOfDeadLettersGoesAway(t *testing.T) {
	t.Parallel()
	q := queuesOf(t, serve(t, "--listen", "127.0.0.1:0"))
	q.make("dead", 500, 4000, nil)
	for _, args := range [][]string{{"export"}, {"ls", "--json"}, {"show", "--limit", "0"}} {
		got := pipe(t, 1, append([]string{"dlq", args[0], "dead", "--url", q.url}, args[1:]...), "head", "-c", "1")
		if got.code != 1 || len(got.stdout) != 1 || strings.Contains(got.stderr, "warren:") {
			t.Errorf("dlq %s: %+v", args[0], got)
		}
		q.has("dead", 500)
	}
}

// TestReaderOfDumpGoesAway: a dump that nobody reads ends.
func TestReaderOfDumpGoesAway(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "data")
	s := serve(t, "--listen", "127.0.0.1:0", "--data", dir)
	queuesOf(t, s).make("q", 2000, 100, nil)
	if code := s.terminate(); code != 0 {
		t.Fatalf("status %d", code)
	}
	got := pipe(t, 1, []string{"dump", dir}, "head", "-c", "1")
	if got.code != 1 || len(got.stdout) != 1 || got.stderr != "" {
		t.Errorf("%+v", got)
	}
}

// TestReaderOfBenchGoesAway: without a reader there is nothing to measure, so it stops
// and leaves no queue behind, whichever of its outputs is closed.
func TestReaderOfBenchGoesAway(t *testing.T) {
	t.Parallel()
	q := queuesOf(t, serve(t, "--listen", "127.0.0.1:0"))
	for _, x := range []struct {
		name   string
		fd     int
		args   []string
		reader []string
	}{
		{"result", 1, []string{"--quiet"}, []string{"true"}},
		{"progress", 2, []string{"--interval", "100ms"}, []string{"head", "-2"}},
	} {
		t.Run(x.name, func(t *testing.T) {
			name := "bench " + x.name
			got := pipe(t, x.fd, append([]string{"bench", "--rate", "100", "-u", name, "--url", q.url}, x.args...), x.reader...)
			if got.code != 1 || got.stderr != "" {
				t.Errorf("%+v", got)
			}
			var missing *amqp.Error
			ch := queuesOf(t, &server{t: t, addr: addressOf(t, q.url)}).ch
			if _, err := ch.QueueDeclarePassive(name, true, false, false, false, nil); !errors.As(err, &missing) || missing.Code != amqp.NotFound {
				t.Errorf("its queue: %v, want 404", err)
			}
		})
	}
}

func addressOf(t *testing.T, url string) string {
	t.Helper()
	uri, err := amqp.ParseURI(url)
	if err != nil {
		t.Fatal(err)
	}
	return net.JoinHostPort(uri.Host, strconv.Itoa(uri.Port))
}

// TestReaderOfDemoGoesAway: the lesson ends early and deletes what it made.
func TestReaderOfDemoGoesAway(t *testing.T) {
	t.Parallel()
	got := pipe(t, 1, []string{"demo"}, "head", "-1")
	if got.code != 1 || strings.Count(got.stdout, "\n") != 1 || got.stderr != "" {
		t.Errorf("%+v", got)
	}
}

// TestReaderOfServeGoesAway: a broker goes on when nobody reads what it prints.
func TestReaderOfServeGoesAway(t *testing.T) {
	t.Parallel()
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(binary(), "serve", "--memory", "--management", "off", "--listen", "127.0.0.1:0", "--log-level", "debug")
	cmd.Env = environment()
	cmd.Stdout, cmd.Stderr = w, w
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()
	defer cmd.Process.Kill()
	w.Close()
	line := make([]byte, 4096)
	var addr string
	for text := ""; addr == ""; {
		n, err := r.Read(line)
		if err != nil {
			t.Fatal(err)
		}
		text += string(line[:n])
		for l := range strings.Lines(text) {
			if m := startLine.FindStringSubmatch(l); m != nil {
				addr = m[1]
			}
		}
	}
	r.Close()
	q := queuesOf(t, &server{t: t, addr: addr})
	q.make("q", 3, 0, nil) // whose connection is logged, into the closed pipe
	select {
	case err := <-ended:
		t.Fatalf("it ended: %v", err)
	default:
	}
	cmd.Process.Signal(syscall.SIGTERM)
	if err := <-ended; err != nil {
		t.Errorf("at the end: %v", err)
	}
}
