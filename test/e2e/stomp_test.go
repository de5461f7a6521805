package e2e

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/warrenmq/warren/internal/testkit/port"
)

// stompClient is enough of a client for bodies without NUL; test/stomp has the rest.
type stompClient struct {
	net.Conn
	in *bufio.Reader
}

// connectSTOMP returns nil if the broker does not answer CONNECT.
func connectSTOMP(t *testing.T, s *server) *stompClient {
	conn, err := net.Dial("tcp", regexp.MustCompile(`STOMP on ([\d.:]+)`).FindStringSubmatch(s.line)[1])
	if err != nil {
		return nil
	}
	t.Cleanup(func() { conn.Close() })
	_ = conn.SetDeadline(time.Now().Add(patience))
	c := &stompClient{conn, bufio.NewReader(conn)}
	if c.send("CONNECT\naccept-version:1.2", ""); !strings.HasPrefix(c.next(), "CONNECTED") {
		return nil
	}
	return c
}

// send ignores an error, which the next read shows.
func (c *stompClient) send(head, body string) { _, _ = io.WriteString(c, head+"\n\n"+body+"\x00") }

// next returns "" at the end of the connection.
func (c *stompClient) next() string {
	frame, err := c.in.ReadString(0)
	if err != nil {
		return ""
	}
	return strings.TrimLeft(strings.TrimSuffix(frame, "\x00"), "\n")
}

// killAt is the number of the RECEIPT at which a broker is killed.
const killAt = 100

// sendUntil sends messages without waiting, calls kill at killAt, and returns how many got a RECEIPT.
func (c *stompClient) sendUntil(queue string, kill func()) (safe int) {
	const all = 5000
	go func() {
		for i := range all {
			c.send(fmt.Sprintf("SEND\ndestination:/queue/%s\npersistent:true\nreceipt:%d", queue, i), fmt.Sprint(i))
		}
	}()
	for ; safe < all && c.next() == fmt.Sprintf("RECEIPT\nreceipt-id:%d\n\n", safe); safe++ {
		if safe == killAt {
			kill()
		}
	}
	return safe
}

// receives reports whether the first n messages arrive. If not, the broker has ended the connection. It leaves them in the queue.
func (c *stompClient) receives(t *testing.T, queue string, n int) bool {
	t.Helper()
	c.send("SUBSCRIBE\nid:1\nack:client\ndestination:/amq/queue/"+queue, "")
	for i := range n {
		switch frame := c.next(); {
		case frame == "" || strings.Contains(frame, "connection_forced"):
			return false
		case !strings.HasSuffix(frame, fmt.Sprintf("\n\n%d", i)):
			t.Fatalf("message %d of %d is %q", i, n, frame)
		}
	}
	return true
}

// TestSTOMPReceiptsSurviveKill also has the listener come back after stop_app.
func TestSTOMPReceiptsSurviveKill(t *testing.T) {
	t.Parallel()
	args := []string{"--listen", "127.0.0.1:0", "--management", port.Reserve(t), "--data", t.TempDir(), "--stomp-listen", port.Reserve(t)}
	first := serve(t, args...)
	safe := connectSTOMP(t, first).sendUntil("q", func() { _ = first.cmd.Process.Kill() })
	if safe <= killAt {
		t.Fatalf("only %d messages got a RECEIPT", safe)
	}
	<-first.ended
	s := serve(t, args...)
	c := connectSTOMP(t, s)
	if !c.receives(t, "q", safe) {
		t.Fatal("the connection has ended")
	}
	ctl := func(code int, text string, args ...string) {
		t.Helper()
		got := run(t, append([]string{"ctl", "--script-name=rabbitmqctl", "--api", "http://" + managementLine.FindStringSubmatch(s.line)[1]}, args...)...)
		if min(got.code, 1) != code || !strings.Contains(got.stdout+got.stderr, text) {
			t.Fatalf("%v: %+v", args, got)
		}
	}
	ctl(0, c.LocalAddr().String(), "list_stomp_connections")
	ctl(0, "", "plugins", "enable", "rabbitmq_stomp")
	ctl(0, "", "plugins", "is_enabled", "rabbitmq_stomp")
	ctl(0, "[E*] rabbitmq_stomp\n", "plugins", "list")
	ctl(1, "not enabled", "plugins", "is_enabled", "rabbitmq_web_stomp")
	ctl(1, "WARREN_WEB_STOMP_LISTEN", "plugins", "enable", "rabbitmq_web_stomp")
	ctl(1, "stays enabled", "plugins", "disable", "rabbitmq_stomp")
	ctl(0, "", "stop_app")
	if connectSTOMP(t, s) != nil {
		t.Error("a client can connect after stop_app")
	}
	ctl(0, "", "start_app")
	if !connectSTOMP(t, s).receives(t, "q", safe) {
		t.Fatal("the connection has ended")
	}
}

// TestSTOMPThroughAFollower: what got a RECEIPT through a follower survives the death of the leader.
func TestSTOMPThroughAFollower(t *testing.T) {
	t.Parallel()
	c := &trio{t: t, heartbeat: "300ms", dirs: map[string]string{}, up: map[string]*server{}, command: map[string][]string{}}
	var nodes []string
	for _, name := range []string{"a", "b", "c"} {
		nodes, c.dirs[name] = append(nodes, name+"="+port.Reserve(t)), t.TempDir()
		c.command[name] = []string{"env", "WARREN_STOMP_LISTEN=127.0.0.1:0", binary()}
	}
	c.nodes = strings.Join(nodes, ",")
	for name := range c.dirs {
		c.start(name)
	}
	c.whole("a", "b", "c")
	leader := c.leader()
	follower := c.up[map[string]string{"a": "b", "b": "c", "c": "a"}[leader]]
	// On a busy machine the leader may change at any time, which ends connections.
	queue, safe := "", 0
	leisurely(t, "messages get their RECEIPTs", func() bool {
		if client := connectSTOMP(t, follower); client != nil {
			queue += "q"
			safe = client.sendUntil(queue, func() { c.kill(leader) })
		}
		return safe > killAt
	})
	leisurely(t, "they arrive", func() bool {
		client := connectSTOMP(t, follower)
		return client != nil && client.receives(t, queue, safe)
	})
}
