package stomp

import (
	"bufio"
	"context"
	"io"
	"net"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/coder/websocket"
)

// patience only has to catch a hang.
const patience = 5 * time.Minute

// frame is what the server has sent. Its headers are as on the wire, with their escapes.
type frame struct {
	command string // "closed" once the connection has ended
	headers []string
	body    string
}

func (f frame) get(name string) string {
	for _, h := range f.headers {
		if value, ok := strings.CutPrefix(h, name+":"); ok {
			return value
		}
	}
	return ""
}

func (f frame) String() string {
	words := []string{f.command}
	for _, h := range slices.Sorted(slices.Values(f.headers)) {
		if quoted := strconv.Quote(h); strings.Contains(h, " ") || quoted[1:len(quoted)-1] != h {
			h = quoted
		}
		words = append(words, h)
	}
	if f.body != "" {
		words = append(words, "body", strconv.Quote(f.body))
	}
	return strings.Join(words, " ")
}

// client shares no code with the broker. It reads only as far as the test has asked, and one frame more.
type client struct {
	t        *testing.T
	conn     net.Conn
	frames   chan frame
	messages []frame
	ended    bool
}

func newClient(t *testing.T, conn net.Conn) *client {
	c := &client{t: t, conn: conn, frames: make(chan frame)}
	over := make(chan struct{})
	t.Cleanup(func() { close(over); conn.Close() })
	go func() {
		for r := bufio.NewReader(conn); ; {
			f, err := readFrame(r)
			if err != nil {
				f = frame{command: "closed"}
			}
			select {
			case c.frames <- f:
			case <-over:
				return
			}
			if err != nil {
				return
			}
		}
	}()
	return c
}

func dial(t *testing.T, address string) *client {
	t.Helper()
	conn, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	return newClient(t, conn)
}

func dialWeb(t *testing.T, url string, o *websocket.DialOptions) (c *client, subprotocol string, err error) {
	ws, _, err := websocket.Dial(context.Background(), url, o)
	if err != nil {
		return nil, "", err
	}
	return newClient(t, webConn{websocket.NetConn(context.Background(), ws, websocket.MessageText), ws, new(io.Reader)}), ws.Subprotocol(), nil
}

// webConn reads messages of both types.
type webConn struct {
	net.Conn
	ws      *websocket.Conn
	message *io.Reader
}

func (c webConn) Close() error { return c.ws.CloseNow() }

func (c webConn) Read(b []byte) (n int, err error) {
	for n == 0 && err == nil {
		if *c.message == nil {
			if _, *c.message, err = c.ws.Reader(context.Background()); err != nil {
				return 0, err
			}
		}
		if n, err = (*c.message).Read(b); err == io.EOF {
			*c.message, err = nil, nil
		}
	}
	return n, err
}

func readFrame(r *bufio.Reader) (f frame, err error) {
	for {
		line, err := r.ReadString('\n')
		switch line = strings.TrimSuffix(line, "\n"); {
		case err != nil:
			return f, err
		case f.command == "":
			f.command = line
		case line != "":
			f.headers = append(f.headers, line)
		default:
			n, _ := strconv.Atoi(f.get("content-length"))
			body := make([]byte, n)
			if _, err := io.ReadFull(r, body); err != nil {
				return f, err
			}
			rest, err := r.ReadString(0)
			f.body = string(body) + strings.TrimSuffix(rest, "\x00")
			return f, err
		}
	}
}

// write ignores an error: the next read shows that the connection has ended.
func (c *client) write(text string) { _, _ = io.WriteString(c.conn, text) }

// send sends a frame: a command and its headers, separated by spaces.
func (c *client) send(head, body string) {
	c.write(strings.ReplaceAll(head, " ", "\n") + "\n\n" + body + "\x00")
}

func (c *client) nextWithin(d time.Duration) (f frame, ok bool) {
	if c.ended {
		return frame{command: "closed"}, false
	}
	select {
	case f = <-c.frames:
	case <-time.After(d):
		return frame{command: "silent"}, false
	}
	if c.ended = f.command == "closed"; f.command == "MESSAGE" {
		c.messages = append(c.messages, f)
	}
	return f, true
}

// expect returns the next frame, which has to have the command, and to contain the texts.
func (c *client) expect(command string, texts ...string) frame {
	c.t.Helper()
	f, _ := c.nextWithin(patience)
	if f.command != command || slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(f.String(), text) }) {
		c.t.Fatalf("got %.600s, want %s %q", f, command, texts)
	}
	return f
}

// login sends CONNECT. The first of two headers with one name counts, so those of the caller come first.
func (c *client) login(headers ...string) *client {
	c.send(strings.Join(slices.Concat([]string{"CONNECT"}, headers, []string{"accept-version:1.2"}), " "), "")
	return c
}

// call sends a frame and waits for its receipt.
func (c *client) call(head, body string) {
	c.t.Helper()
	c.send(head+" receipt:r", body)
	c.expect("RECEIPT", "receipt-id:r")
}
