package server

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"log/slog"
	"net"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/warrenmq/warren/internal/auth"
	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/catalog"
	"github.com/warrenmq/warren/internal/core/message"
	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/core/topology"
	"github.com/warrenmq/warren/internal/engine"
	"github.com/warrenmq/warren/internal/engine/queues"
	"github.com/warrenmq/warren/internal/server/delivery"
	"github.com/warrenmq/warren/internal/server/output"
)

// patience bounds every wait for something that has to happen.
const patience = 5 * time.Minute

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// lines is a protocol of lines. The first line is the password of guest. Then each line is a command:
// "echo TEXT", "post TEXT", "bye", "pub BODY" and "sub" for queue q, "panic", and "panic locked".
type lines struct{}

func (lines) ID() status.Protocol { return status.STOMP }

func (lines) Handshake(c *Conn) Handler {
	for !bytes.Contains(c.Buffered(), []byte("\n")) {
		if c.Fill() != nil {
			return nil
		}
	}
	password, _, _ := strings.Cut(string(c.Buffered()), "\n")
	c.Discard(len(password) + 1)
	if password == "panic" {
		panic("in the handshake")
	}
	who, f := c.Authenticate(auth.STOMP, "PLAIN", []byte("\x00guest\x00"+password))
	if f != nil {
		return nil
	}
	s, err := c.Open("/", who, delivery.Info{CancelNotify: true})
	if err != nil {
		return nil
	}
	c.KeepAlive(0, 0, []byte("\n"))
	h := &liner{c: c, s: s}
	h.Group = s.NewGroup(1, h)
	h.say("open")
	return h
}

type liner struct {
	*delivery.Group
	c *Conn
	s *delivery.Session
}

func (h *liner) say(text string) { h.s.Out.Send([]byte(text + "\n")) }

func (h *liner) Handle(buf []byte) (used, need int, err error) {
	for !h.c.IgnoresInput() {
		line, _, whole := bytes.Cut(buf[used:], []byte("\n"))
		if !whole {
			break
		}
		verb, text, _ := strings.Cut(string(line), " ")
		if verb == "pub" && h.s.PublishersBlocked() {
			return used, 0, ErrBlocked
		}
		used += len(line) + 1
		if err := h.do(verb, text); err != nil {
			h.Shutdown(err)
		}
	}
	return used, 0, nil
}

func (h *liner) do(verb, text string) *amqp.Error {
	switch verb {
	case "echo":
		h.s.Flush()
		h.say(text)
		h.s.Out.WaitRoom()
	case "post":
		go h.c.Post(func() { h.say(text) })
	case "bye":
		return amqp.ConnectionError(amqp.ConnectionForced, "bye")
	case "pub":
		rec := message.Build(nil, "", "q", (&amqp.Properties{}).AppendTo(nil), []byte(text), 131072)
		props, _ := amqp.ScanProps(rec.Props())
		return h.Publish(rec, &props, false)
	case "sub":
		return h.subscribe(nil)
	case "panic":
		if text == "locked" {
			return h.subscribe(func() { panic("under the lock of a queue") })
		}
		panic("in the decoder")
	}
	return nil
}

func (h *liner) subscribe(onOk func()) *amqp.Error {
	h.c.WillBlock()
	if _, err := h.s.DeclareQueue(topology.DeclareQueue{Name: "q", Durable: true}); err != nil {
		return err
	}
	q, err := h.s.FindQueue("q")
	if err != nil {
		return err
	}
	return h.Subscribe(q, delivery.Options{Tag: "t", NoAck: true, OnOk: onOk}, h)
}

func (h *liner) Shutdown(why *amqp.Error) {
	h.c.BeginClose(patience)
	h.say("closed: " + why.Text)
	h.c.EndOutput()
}

func (h *liner) AppendMessage(dst []byte, m delivery.Message) []byte {
	return append(m.Record.AppendBody(dst), '\n')
}

func (*liner) Detach() int64                                  { return 0 }
func (*liner) Blocked(string)                                 {}
func (*liner) Body() output.Framer                            { return nil }
func (*liner) AppendCancel(dst []byte, _ *amqp.Error) []byte  { return dst }
func (*liner) Confirmed([]engine.Outcome) bool                { return true }
func (*liner) Returned(uint64, status.Result, queues.Message) {}
func (*liner) TimedOut(*amqp.Error)                           {}

// rig is a server for lines, with its engine and its log.
type rig struct {
	*Server
	addr string

	logMu sync.Mutex
	log   bytes.Buffer
}

func (r *rig) Write(b []byte) (int, error) {
	r.logMu.Lock()
	defer r.logMu.Unlock()
	return r.log.Write(b)
}

func (r *rig) logged() string {
	r.logMu.Lock()
	defer r.logMu.Unlock()
	return r.log.String()
}

func newUnservedRig(t *testing.T, loops int) *rig {
	t.Helper()
	e, err := engine.New(engine.Config{Configured: func(engine.LastConfigured) []catalog.Entry {
		return []catalog.Entry{catalog.VHost{}.Entry("/"), auth.Guest()}
	}})
	must(t, err)
	r := &rig{}
	r.Server = New(Config{
		Engine: e, Users: auth.New(e.Catalog), Logger: slog.New(slog.NewTextHandler(r, nil)),
		MaxMessageBytes: 16 << 20, HandshakeTimeout: patience, Loops: loops,
	})
	t.Cleanup(func() {
		_ = r.Shutdown(t.Context()) // which has ended, so clients are cut
		must(t, e.Close())
	})
	return r
}

func newRig(t *testing.T, loops int, tr Transport) *rig {
	t.Helper()
	r := newUnservedRig(t, loops)
	l := r.listen(t)
	go func() { _ = r.Serve(l, tr, lines{}) }() // until Shutdown
	return r
}

func (r *rig) listen(t *testing.T) net.Listener {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	r.addr = l.Addr().String()
	return l
}

// bothPaths runs a test with goroutines and with an event loop.
func bothPaths(t *testing.T, test func(t *testing.T, loops int)) {
	for loops, name := range []string{"goroutines", "loop"} {
		t.Run(name, func(t *testing.T) { test(t, loops) })
	}
}

// client speaks lines.
type client struct {
	net.Conn
	t  *testing.T
	in *bufio.Reader
}

func (r *rig) dial(t *testing.T) net.Conn {
	t.Helper()
	nc, err := net.Dial("tcp", r.addr)
	must(t, err)
	t.Cleanup(func() { nc.Close() })
	must(t, nc.SetDeadline(time.Now().Add(patience)))
	return nc
}

func login(t *testing.T, nc net.Conn) *client {
	t.Helper()
	c := &client{nc, t, bufio.NewReader(nc)}
	c.call("guest", "open")
	return c
}

func (c *client) call(line, want string) {
	c.t.Helper()
	send(c.t, c, line+"\n")
	c.want(want)
}

func (c *client) want(want string) {
	c.t.Helper()
	if got, err := c.in.ReadString('\n'); got != want+"\n" {
		c.t.Fatalf("%d bytes %.40q, %v; want %d bytes %.40q", len(got), got, err, len(want)+1, want)
	}
}

// wantEnd wants the end of the connection, and nothing before it.
func wantEnd(t *testing.T, in io.Reader) {
	t.Helper()
	if rest, err := io.ReadAll(in); len(rest) > 0 || errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatalf("%.40q, %v; want the end", rest, err)
	}
}

func send(t *testing.T, w io.Writer, text string) {
	t.Helper()
	_, err := io.WriteString(w, text)
	must(t, err)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// eventually polls until the condition holds.
func eventually(t testing.TB, what string, holds func() bool) {
	t.Helper()
	tick := time.NewTicker(2 * time.Millisecond)
	defer tick.Stop()
	for end := time.Now().Add(patience); !holds(); <-tick.C {
		if time.Now().After(end) {
			t.Fatalf("still not so after %s: %s", patience, what)
		}
	}
}
