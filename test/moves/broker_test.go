//go:build unix

package moves

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/cookiejar"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/internal/testkit/port"
)

// patience bounds every wait for something that has to happen.
const patience = 5 * time.Minute

const binaryEnv = "WARREN_MOVES_BINARY"

func TestMain(m *testing.M) { os.Exit(withBinary(m)) }

func withBinary(m *testing.M) int {
	if os.Getenv(binaryEnv) != "" {
		return m.Run()
	}
	dir, err := os.MkdirTemp("", "warren-moves-")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	defer os.RemoveAll(dir)
	path := filepath.Join(dir, "warren")
	cmd := exec.Command("go", "build", "-ldflags=-s -w", "-o", path, "github.com/warrenmq/warren/cmd/warren")
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := cmd.CombinedOutput(); err != nil {
		fmt.Fprintf(os.Stderr, "go build: %v\n%s", err, out)
		return 1
	}
	os.Setenv(binaryEnv, path)
	return m.Run()
}

// warren returns a command that ignores the environment's brokers.
func warren(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, os.Getenv(binaryEnv), args...)
	cmd.Env = slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "WARREN_") || strings.HasPrefix(v, "AMQP_") })
	return cmd
}

// process is a warren that serves until it is killed.
type process struct {
	cmd  *exec.Cmd
	line string // the first that it has printed
}

func start(t *testing.T, args ...string) *process {
	t.Helper()
	p := &process{cmd: warren(context.Background(), args...)}
	var stderr bytes.Buffer
	p.cmd.Stderr = &stderr
	stdout, err := p.cmd.StdoutPipe()
	must(t, err)
	must(t, p.cmd.Start())
	t.Cleanup(func() {
		if p.kill(); t.Failed() {
			t.Logf("warren %s said:\n%s", args[0], stderr.Bytes()[max(0, stderr.Len()-3000):])
		}
	})
	timer := time.AfterFunc(patience, func() { _ = p.cmd.Process.Kill() })
	defer timer.Stop()
	p.line, err = bufio.NewReader(stdout).ReadString('\n')
	must(t, err)
	return p
}

// kill does nothing if the process has ended.
func (p *process) kill() {
	_ = p.cmd.Process.Kill()
	_ = p.cmd.Wait()
}

// api is a management API, or the page of warren ui.
type api struct {
	address, vhost string
	client         http.Client
}

// ask sends a request. VHOST in the path stands for the virtual host.
func (a *api) ask(ctx context.Context, method, path string, body, answer any) error {
	var text []byte
	if body != nil {
		text, _ = json.Marshal(body)
	}
	r, err := http.NewRequestWithContext(ctx, method, a.address+"/api/"+strings.Replace(path, "VHOST", a.vhost, 1), bytes.NewReader(text))
	if err != nil {
		return err
	}
	if r.Close = true; a.client.Jar == nil {
		r.SetBasicAuth("guest", "guest")
	}
	r.Header.Set("Content-Type", "application/json")
	got, err := a.client.Do(r)
	if err != nil {
		return err
	}
	defer got.Body.Close()
	if text, err = io.ReadAll(got.Body); err != nil || got.StatusCode/100 != 2 {
		return cmp.Or(err, fmt.Errorf("%s %s: %s %s", method, path, got.Status, text))
	}
	if answer == nil {
		return nil
	}
	return json.Unmarshal(text, answer)
}

type object = map[string]any

// broker is a virtual host on a warren serve, or on a RabbitMQ, which has no process.
type broker struct {
	api
	*process
	t    *testing.T
	url  string
	args []string
	conn *amqp.Connection
}

// rabbitMQ returns a new virtual host on the RabbitMQ of the environment.
func rabbitMQ(t *testing.T) *broker {
	b := &broker{t: t, api: api{address: os.Getenv("WARREN_TEST_API_URL"), vhost: "moves" + rand.Text()[:10]}}
	b.url = strings.TrimSuffix(os.Getenv("WARREN_TEST_AMQP_URL"), "/") + "/" + b.vhost
	b.do("PUT", "vhosts/VHOST", object{})
	t.Cleanup(func() { must(t, b.ask(context.Background(), "DELETE", "vhosts/VHOST", nil, nil)) })
	b.do("PUT", "permissions/VHOST/guest", object{"configure": ".*", "write": ".*", "read": ".*"})
	return b
}

func serve(t *testing.T, vhost string) *broker {
	address, management := port.Reserve(t), port.Reserve(t)
	b := &broker{t: t, api: api{address: "http://" + management, vhost: vhost}, url: "amqp://guest:guest@" + address + "/" + vhost,
		args: []string{"serve", "--listen", address, "--management", management, "--data", t.TempDir(), "--vhost", vhost}}
	b.process = start(t, b.args...)
	return b
}

// crash kills the broker and starts it again.
func (b *broker) crash() {
	b.kill()
	b.process, b.conn = start(b.t, b.args...), nil
}

func (b *broker) do(method, path string, body any) {
	b.t.Helper()
	must(b.t, b.ask(b.t.Context(), method, path, body, nil))
}

// with calls f with a new channel.
func (b *broker) with(f func(ch *amqp.Channel)) {
	b.t.Helper()
	if b.conn == nil || b.conn.IsClosed() {
		conn, err := amqp.Dial(b.url)
		must(b.t, err)
		b.t.Cleanup(func() { _ = conn.CloseDeadline(time.Now()) })
		b.conn = conn
	}
	ch, err := b.conn.Channel()
	must(b.t, err)
	defer ch.Close()
	f(ch)
}

func (b *broker) declare(queue string, args amqp.Table) {
	b.with(func(ch *amqp.Channel) {
		_, err := ch.QueueDeclare(queue, true, false, false, false, args)
		must(b.t, err)
	})
}

// ready returns how many ready messages a queue has, 0 if it does not exist.
func (b *broker) ready(queue string) (n int) {
	b.with(func(ch *amqp.Channel) {
		q, _ := ch.QueueDeclarePassive(queue, true, false, false, false, nil)
		n = q.Messages
	})
	return n
}

// empty reports whether it is certain that no queue has a message, ready or not.
func (b *broker) empty() bool {
	var queues []struct{ Messages int }
	return b.process != nil && b.ask(b.t.Context(), "GET", "queues/VHOST", nil, &queues) == nil &&
		!slices.ContainsFunc(queues, func(q struct{ Messages int }) bool { return q.Messages > 0 })
}

// page starts warren ui for the broker, and logs in.
func (b *broker) page() (*api, *process) {
	p := start(b.t, "ui", "--url", b.url, "--api", b.address, "--listen", "127.0.0.1:0", "--jobs-dir", "")
	a := &api{address: strings.TrimSpace(p.line[strings.LastIndex(p.line, "http://"):]), vhost: b.vhost}
	a.client.Jar, _ = cookiejar.New(nil)
	must(b.t, a.ask(b.t.Context(), "POST", "session", object{"username": "guest", "password": "guest"}, nil))
	return a, p
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// poll calls done until it says yes, or until ctx ends.
func poll(ctx context.Context, done func() bool) bool {
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for !done() {
		select {
		case <-ctx.Done():
			return false
		case <-tick.C:
		}
	}
	return true
}
