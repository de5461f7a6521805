package stomp

import (
	"context"
	"crypto/tls"
	"fmt"
	"strings"
	"testing"

	"github.com/warrenmq/warren/broker"
	"github.com/warrenmq/warren/internal/platform/certificate/certtest"
)

// TestSendAndLeaveDuringAnAlarm: what a client has sent before it left is stored after the alarm and not before, unless
// its connection has been closed or its right is gone. What it held is free during the alarm.
func TestSendAndLeaveDuringAnAlarm(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"tcp", "tcp-loop", "tls", "tls-loop", "ws", "ws-loop"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			ca, c := certtest.NewAuthority(t, "ca"), broker.Config{Dir: t.TempDir(), Users: threeUsers()}
			c.TLS.CertificateFile, c.TLS.KeyFile = ca.Server(t).Write(t, t.TempDir(), "server")
			if strings.HasSuffix(name, "loop") {
				c.EventLoops = 1
			}
			b := start(t, c)
			secure := listen(t, b.ServeSTOMPTLS)
			connect := func(headers ...string) (c *client) {
				switch name[:2] {
				case "tc":
					c = dial(t, b.tcp)
				case "tl":
					conn, err := tls.Dial("tcp", secure, ca.Trusting())
					must(t, err)
					c = newClient(t, conn)
				default:
					var err error
					c, _, err = dialWeb(t, "ws://"+b.web+"/ws", nil)
					must(t, err)
				}
				c.login(headers...).expect("CONNECTED")
				return c
			}
			sendAndLeave(t, b, connect)
		})
	}
}

func sendAndLeave(t *testing.T, b embedded, connect func(...string) *client) {
	const messages = 20 // more than one read takes
	blocked := func(n int) {
		eventually(t, fmt.Sprint(n, " are blocked"), func() bool {
			_, answer := api(t, b.api, "GET", "connections", "")
			return strings.Count(answer, `"state":"blocked"`) == n
		})
	}
	alarm := func() {
		b.change(t, "PUT", "warren/runtime", `{"disk_free_limit":1000000000000000000}`)
		b.shows(t, "nodes", `"disk_free_alarm":true`)
	}
	script, worker, closed, revoked, last := connect(), connect("heart-beat:0,1000"), connect(anna), connect("login:bert passcode:b"), connect()
	worker.call("SEND destination:/queue/work", "job")
	worker.send("SUBSCRIBE destination:/queue/work id:1 ack:client", "")
	job := worker.expect("MESSAGE").get("ack")
	ch := b.channel(t)
	_, err := ch.QueueDeclare("q", true, false, false, false, nil)
	must(t, err)
	alarm()
	for who, c := range map[string]*client{"script": script, "worker": worker, "closed": closed, "revoked": revoked} {
		for i := range messages {
			head := "SEND destination:/amq/queue/q who:" + who
			if c == worker {
				head += " receipt:unread"
			}
			if c.send(head, fmt.Sprint(i, strings.Repeat(" ", 1000))); c == worker && i == 0 {
				c.send("ACK id:"+job, "")
			}
		}
		c.send("DISCONNECT", "")
		c.conn.Close()
	}
	other := b.connect(t)
	other.send("SUBSCRIBE destination:/queue/work id:1", "")
	other.expect("MESSAGE", `"job"`, "redelivered:true")
	blocked(4)
	b.change(t, "DELETE", "connections/username/anna", "")
	blocked(3)
	b.change(t, "PUT", "permissions/%2F/bert", `{"configure":"","write":"^$","read":""}`)
	holds := func(want int) {
		if q, err := ch.QueueDeclarePassive("q", true, false, false, false, nil); err != nil || q.Messages != want {
			t.Fatalf("the queue has %d messages, want %d: %v", q.Messages, want, err)
		}
	}
	holds(0)
	b.change(t, "PUT", "warren/runtime", `{"disk_free_limit":0}`)
	eventually(t, "those that left have ended", func() bool {
		_, answer := api(t, b.api, "GET", "connections", "")
		return strings.Count(answer, `STOMP 1.2"`) == 2
	})
	holds(2 * messages)
	other.send("SUBSCRIBE destination:/amq/queue/q id:2", "")
	got := map[string]int{}
	for range 2 * messages {
		f := other.expect("MESSAGE")
		if who := f.get("who"); strings.TrimSpace(f.body) != fmt.Sprint(got[who]) || who != "script" && who != "worker" {
			t.Fatalf("after %v: %.200s", got, f)
		}
		got[f.get("who")]++
	}

	// One that waits does not hold up the shutdown.
	last.call("SUBSCRIBE destination:/queue/last id:1", "")
	alarm()
	last.send("SEND destination:/amq/queue/q", "")
	last.conn.Close()
	b.shows(t, "queues/%2F/last", `"consumers":0`)
	must(t, b.Shutdown(context.Background()))
}
