package stomp

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/broker"
	"github.com/warrenmq/warren/brokertest"
)

// everyWay runs a test over TCP and over WebSocket, with and without event loops.
func everyWay(t *testing.T, c broker.Config, test func(t *testing.T, b embedded, connect func(headers ...string) *client)) {
	t.Parallel()
	for _, name := range []string{"tcp", "tcp-loop", "ws", "ws-loop"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := c
			if c.Dir = t.TempDir(); strings.HasSuffix(name, "loop") {
				c.EventLoops = 1
			}
			b := start(t, c)
			test(t, b, func(headers ...string) *client {
				t.Helper()
				if strings.HasPrefix(name, "tcp") {
					return b.connect(t, headers...)
				}
				web, _, err := dialWeb(t, "ws://"+b.web+"/ws", nil)
				must(t, err)
				web.login(headers...).expect("CONNECTED")
				return web
			})
		})
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (b target) connect(t *testing.T, headers ...string) *client {
	t.Helper()
	c := dial(t, b.tcp).login(headers...)
	c.expect("CONNECTED")
	return c
}

func (b target) channel(t *testing.T) *amqp.Channel {
	t.Helper()
	conn, err := amqp.DialConfig("amqp://guest:guest@"+b.amqp+"/", amqp.Config{Dial: amqp.DefaultDial(patience), Heartbeat: patience})
	must(t, err)
	t.Cleanup(func() { conn.Close() })
	ch, err := conn.Channel()
	must(t, err)
	return ch
}

func (b target) change(t *testing.T, method, path, body string) {
	t.Helper()
	if status, answer := api(t, b.api, method, path, body); status >= 300 {
		t.Fatalf("%s %s: %d %s", method, path, status, answer)
	}
}

// shows waits until an answer of the management API has all the texts.
func (b target) shows(t *testing.T, path string, texts ...string) {
	t.Helper()
	for _, text := range texts {
		eventually(t, path+" has "+text, func() bool { _, answer := api(t, b.api, "GET", path, ""); return strings.Contains(answer, text) })
	}
}

func next(t *testing.T, deliveries <-chan amqp.Delivery) amqp.Delivery {
	t.Helper()
	select {
	case d := <-deliveries:
		return d
	case <-time.After(patience):
		t.Fatal("no delivery")
		return amqp.Delivery{}
	}
}

// TestBesideAMQP: consumers of both protocols take turns at one queue, and each gets what the other leaves.
func TestBesideAMQP(t *testing.T) {
	everyWay(t, broker.Config{}, func(t *testing.T, b embedded, connect func(...string) *client) {
		c, ch := connect(), b.channel(t)
		c.call("SUBSCRIBE destination:/queue/q id:1 ack:client-individual prefetch-count:1", "")
		must(t, ch.Qos(1, 0, false))
		deliveries, err := ch.Consume("q", "", false, false, false, false, nil)
		must(t, err)
		must(t, ch.Publish("", "q", false, false, amqp.Publishing{Body: []byte("first"), Headers: amqp.Table{"n": int8(-3), "nul": "a\x00\n\nMESSAGE"}}))
		c.expect("MESSAGE", `"first"`, "n:-3", "nul:a\ufffd")
		c.call("SEND destination:/queue/q persistent:true correlation-id:c own:x", "second")
		if d := next(t, deliveries); string(d.Body) != "second" || d.DeliveryMode != 2 || d.CorrelationId != "c" || d.Headers["own"] != "x" {
			t.Fatalf("AMQP got %+v", d)
		}
		must(t, ch.Ack(1, false))
		c.conn.Close()
		if d := next(t, deliveries); string(d.Body) != "first" || !d.Redelivered {
			t.Fatalf("AMQP got %+v", d)
		}

		// A STOMP service answers a client that uses direct reply-to.
		service := connect()
		service.call("SUBSCRIBE destination:/queue/service id:1", "")
		replies, err := ch.Consume("amq.rabbitmq.reply-to", "", true, false, false, false, nil)
		must(t, err)
		must(t, ch.Publish("", "service", false, false, amqp.Publishing{ReplyTo: "amq.rabbitmq.reply-to"}))
		service.call("SEND destination:"+service.expect("MESSAGE").get("reply-to"), "answer")
		if d := next(t, replies); string(d.Body) != "answer" {
			t.Fatalf("the reply is %q", d.Body)
		}
	})
}

// TestReceiptWaitsForTheDisk: while the disk does not answer, deliveries go on and no answer overtakes the RECEIPT.
func TestReceiptWaitsForTheDisk(t *testing.T) {
	everyWay(t, broker.Config{}, func(t *testing.T, b embedded, connect func(...string) *client) {
		c, watcher := connect(), connect()
		c.call("SUBSCRIBE destination:/queue/q id:1", "")
		watcher.call("SUBSCRIBE destination:/queue/seen id:1", "")
		b.Faults().HoldConfirms()
		c.send("SEND destination:/queue/q persistent:true receipt:1", "one")
		c.send("WHAT", "")
		c.expect("MESSAGE", `"one"`)
		c.send("SEND destination:/queue/q persistent:true", "two")
		c.expect("MESSAGE", `"two"`)
		c.write("SEND\ndestination:/amq/queue/seen\n\n\x00DISCONNECT\nreceipt:2\n\n\x00SEND\ndestination:/queue/never\n\n\x00")
		watcher.expect("MESSAGE")
		b.shows(t, "queues/%2F/q", `"consumers":0`)
		b.shows(t, "connections", "STOMP 1.2")
		b.Faults().ReleaseConfirms()
		c.expect("RECEIPT", "receipt-id:1")
		c.expect("ERROR", "Bad command")
		c.expect("RECEIPT", "receipt-id:2")
		c.expect("closed")
		b.shows(t, "queues/%2F/never", "Not Found")
	})
}

// TestFullQueue: of many messages in one write, exactly those that are stored get a RECEIPT. A transaction that meets a
// full queue does not acknowledge.
func TestFullQueue(t *testing.T) {
	everyWay(t, broker.Config{}, func(t *testing.T, b embedded, connect func(...string) *client) {
		c := connect()
		var all strings.Builder
		for i := range 20 {
			fmt.Fprintf(&all, "SEND\ndestination:/queue/q%d\nx-max-length:3\nx-overflow:reject-publish\npersistent:%t\nreceipt:%d\n\n\x00", i%2, i%3 == 0, i)
		}
		c.write(all.String())
		for i := range 20 {
			answer := "RECEIPT"
			if i >= 6 {
				answer = "ERROR"
			}
			if f := c.expect(answer); f.get("receipt-id") != strconv.Itoa(i) {
				t.Fatalf("answer %d is %s", i, f)
			}
		}
		for queue, text := range map[string]string{"/queue/q1": "partial tx completion", "/amq/queue/missing": "does not exist", "/topic/a/b": "was refused"} {
			c = connect()
			c.call("SUBSCRIBE destination:/amq/queue/q0 id:1 ack:client prefetch-count:1", "")
			c.send("BEGIN transaction:t", "")
			c.send("ACK transaction:t id:"+c.expect("MESSAGE").get("ack"), "")
			c.send("SEND transaction:t receipt:never x-max-length:3 x-overflow:reject-publish destination:"+queue, "")
			c.send("COMMIT transaction:t receipt:commit", "")
			if text == "was refused" {
				c.expect("ERROR", "Invalid destination")
			}
			c.expect("ERROR", "receipt-id:commit", text)
			c.expect("closed")
		}
		if q, err := b.channel(t).QueueDeclarePassive("q0", true, false, false, false, nil); err != nil || q.Messages != 3 {
			t.Fatalf("q0 has %d messages: %v", q.Messages, err)
		}
	})
}

// TestAlarm: SEND and COMMIT wait for the end of an alarm, and consumers do not.
func TestAlarm(t *testing.T) {
	everyWay(t, broker.Config{}, func(t *testing.T, b embedded, connect func(...string) *client) {
		sender, committer, consumer := connect(), connect(), connect()
		sender.call("SEND destination:/queue/q", "before")
		committer.send("BEGIN transaction:t", "")
		committer.send("SEND destination:/queue/q transaction:t", "during")
		committer.call("BEGIN transaction:empty", "")
		b.change(t, "PUT", "warren/runtime", `{"disk_free_limit":1000000000000000000}`)
		b.shows(t, "nodes", `"disk_free_alarm":true`)
		committer.call("COMMIT transaction:empty", "")
		sender.send("SEND destination:/queue/q receipt:1", "during")
		committer.send("COMMIT transaction:t receipt:1", "")
		eventually(t, "both are blocked", func() bool {
			_, answer := api(t, b.api, "GET", "connections", "")
			return strings.Count(answer, `"state":"blocked"`) == 2
		})
		consumer.call("SUBSCRIBE destination:/queue/q id:1 ack:client", "")
		consumer.call("ACK id:"+consumer.expect("MESSAGE", `"before"`).get("ack"), "")
		b.change(t, "PUT", "warren/runtime", `{"disk_free_limit":0}`)
		for _, c := range []*client{sender, committer} {
			c.expect("RECEIPT")
			consumer.expect("MESSAGE", `"during"`)
		}
	})
}

// TestSlowReader: a client that does not read holds only a part of a long queue, and then gets all in order.
func TestSlowReader(t *testing.T) {
	t.Parallel()
	b := start(t, broker.Config{EventLoops: 1})
	const messages = 1000
	body := strings.Repeat("x", 32<<10)
	slow, sender := b.connect(t), b.connect(t)
	must(t, slow.conn.(*net.TCPConn).SetReadBuffer(256<<10))
	slow.call("SUBSCRIBE destination:/queue/q id:1", "")
	for i := range messages {
		sender.send(fmt.Sprintf("SEND destination:/queue/q n:%d", i), body)
	}
	sender.call("DISCONNECT", "")
	if q, err := b.channel(t).QueueDeclarePassive("q", true, false, false, false, nil); err != nil || q.Messages < messages/4 {
		t.Fatalf("only %d messages have stayed in the queue: %v", q.Messages, err)
	}
	for i := range messages {
		if f := slow.expect("MESSAGE"); f.get("n") != strconv.Itoa(i) || f.body != body {
			t.Fatalf("message %d has the number %s and %d bytes", i, f.get("n"), len(f.body))
		}
	}
}

// TestLargeBodies has bodies in several parts and in files, with all bytes, also in a transaction and from AMQP.
func TestLargeBodies(t *testing.T) {
	everyWay(t, broker.Config{MaxMessageBytes: 3 << 20}, func(t *testing.T, b embedded, connect func(...string) *client) {
		body := make([]byte, 2<<20+1)
		rand.Read(body)
		c, ch := connect(), b.channel(t)
		send := func(headers string, body []byte) {
			c.send(fmt.Sprintf("SEND destination:/queue/q content-length:%d %s", len(body), headers), string(body))
		}
		send("persistent:true", body)
		c.send("BEGIN transaction:t", "")
		send("persistent:true transaction:t", body)
		c.send("COMMIT transaction:t", "")
		send("persistent:false receipt:1", body[:200_000])
		c.expect("RECEIPT")
		if d, _, err := ch.Get("q", true); err != nil || !bytes.Equal(d.Body, body) {
			t.Fatalf("AMQP got %d bytes: %v", len(d.Body), err)
		}
		must(t, ch.Publish("", "q", false, false, amqp.Publishing{Body: body, DeliveryMode: 2}))
		c.call("SUBSCRIBE destination:/queue/q id:1", "")
		for i, want := range [][]byte{body, body[:200_000], body} {
			if got := c.expect("MESSAGE").body; got != string(want) {
				t.Fatalf("message %d has %d other bytes", i, len(got))
			}
		}
		send("receipt:2", make([]byte, 3<<20+1))
		c.expect("ERROR", "receipt-id:2", "larger than configured max size")
		c.expect("closed")
	})
}

func TestLimitsOfTransactions(t *testing.T) {
	t.Parallel()
	c := start(t, broker.Config{}).connect(t)
	body := strings.Repeat("x", 4_000_000)
	for i := range 9 {
		c.send(fmt.Sprintf("BEGIN transaction:%d", i), "")
		c.send(fmt.Sprintf("SEND destination:/topic/t transaction:%d", i), body)
	}
	c.expect("ERROR", "open transactions are larger")
	c.expect("closed")
}

// TestEndedByTheBroker has what ends a subscription, and what ends a connection.
func TestEndedByTheBroker(t *testing.T) {
	users := []broker.User{{Name: "guest", Password: "guest"}, {Name: "anna", Password: "secret"}}
	everyWay(t, broker.Config{Users: users}, func(t *testing.T, b embedded, connect func(...string) *client) {
		c := connect("login:anna", "passcode:secret")
		for _, end := range [][3]string{{"DELETE", "queues/%2F/q"}, {"PUT", "permissions/%2F/anna", `{"configure":".*","write":".*","read":"^$"}`}} {
			c.call("SUBSCRIBE destination:/queue/q id:1 ack:client", "")
			c.send("SEND destination:/queue/q", "")
			id := c.expect("MESSAGE").get("ack")
			b.change(t, end[0], end[1], end[2])
			c.expect("ERROR", "Server cancelled subscription", "subscription:1")
			c.call("ACK id:"+id, "")
		}
		b.change(t, "PUT", "permissions/%2F/anna", `{"configure":".*","write":"^$","read":"^$"}`)
		c.send("SEND destination:/queue/q receipt:1", "")
		c.expect("ERROR", "write access")
		c.expect("closed")

		b.change(t, "PUT", "user-limits/anna/max-channels", `{"value":0}`)
		dial(t, b.tcp).login("login:anna", "passcode:secret").expect("ERROR", "channels")

		c = connect()
		b.change(t, "POST", "warren/drain", "")
		c.expect("ERROR", "maintenance mode")
		c.expect("closed")
		dial(t, b.tcp).login().expect("ERROR", "maintenance mode")
		b.change(t, "POST", "warren/undrain", "")

		c = connect()
		go func() { _ = b.Shutdown(context.Background()) }() // the cleanup waits for it
		c.expect("ERROR", "shutdown")
		c.expect("closed")
	})
}

func TestAcknowledgementTimesOut(t *testing.T) {
	t.Parallel()
	clock := brokertest.NewClock()
	clock.Freeze()
	b := start(t, broker.Config{Clock: clock, ConsumerTimeout: time.Minute})
	c := b.connect(t)
	c.call("SUBSCRIBE destination:/queue/q id:1 ack:client x-queue-type:quorum", "")
	c.send("SEND destination:/queue/q", "")
	late := c.expect("MESSAGE").get("ack")
	eventually(t, "the subscription has ended", func() bool {
		clock.Advance(time.Minute)
		_, answer := api(t, b.api, "GET", "consumers", "")
		return !strings.Contains(answer, "T_1")
	})
	c.expect("ERROR", "Server cancelled subscription")
	c.call("SUBSCRIBE destination:/amq/queue/q id:1 ack:client", "")
	c.expect("MESSAGE", "redelivered:true")
	c.call("ACK id:"+late, "") // it must not cover the new delivery
	c.call("DISCONNECT", "")
	b.shows(t, "queues/%2F/q", `"messages_ready":1`)
}

// TestHeartbeats: a silent client gets heartbeats, and is dropped after three intervals at the earliest.
func TestHeartbeats(t *testing.T) {
	t.Parallel()
	b := start(t, broker.Config{EventLoops: 1})
	conn, err := net.Dial("tcp", b.tcp)
	must(t, err)
	defer conn.Close()
	began := time.Now()
	_, err = io.WriteString(conn, "CONNECT\naccept-version:1.2\nheart-beat:1,0\n\n\x00")
	must(t, err)

	listening, err := net.Dial("tcp", b.tcp)
	must(t, err)
	defer listening.Close()
	_, err = io.WriteString(listening, "CONNECT\naccept-version:1.2\nheart-beat:0,1\n\n\x00")
	must(t, err)
	must(t, listening.SetDeadline(began.Add(patience)))
	for got, one := "", make([]byte, 1); !strings.HasSuffix(got, "\x00\n\n\n"); got += string(one) {
		_, err := io.ReadFull(listening, one)
		must(t, err)
	}

	must(t, conn.SetDeadline(began.Add(patience)))
	got, err := io.ReadAll(conn)
	if must(t, err); !bytes.Contains(got, []byte("heart-beat:0,1000\n")) || time.Since(began) < 3*time.Second {
		t.Fatalf("after %s: %q", time.Since(began), got)
	}
}

func TestVisible(t *testing.T) {
	t.Parallel()
	b := start(t, broker.Config{})
	web, _, err := dialWeb(t, "ws://"+b.web+"/ws", nil)
	must(t, err)
	web.login("accept-version:1.1").expect("CONNECTED")
	web.call("SUBSCRIBE destination:/queue/q id:s ack:client", "")
	b.connect(t).call("SEND destination:/queue/q", "")
	web.expect("MESSAGE")
	b.shows(t, "connections", `"protocol":"STOMP 1.2"`, `"protocol":"Web STOMP 1.1"`, `"channels":1`)
	b.shows(t, "consumers", `"consumer_tag":"T_s"`)
	b.shows(t, "overview", `"protocol":"stomp"`, `"protocol":"http/web-stomp"`)
	b.shows(t, "nodes", `"rabbitmq_stomp","rabbitmq_web_stomp"`)
	b.shows(t, "health/checks/protocol-listener/stomp", `"ok"`)
	w, err := http.Get("http://" + b.api + "/metrics")
	must(t, err)
	defer w.Body.Close()
	text, err := io.ReadAll(w.Body)
	must(t, err)
	for _, line := range []string{`global_messages_received_total{protocol="stomp"} 1`, `global_consumers{protocol="stomp"} 1`, `auth_attempts_succeeded_total{protocol="stomp"} 2`} {
		if !bytes.Contains(text, []byte(line)) {
			t.Errorf("the metrics lack %s", line)
		}
	}
	b.change(t, "DELETE", "connections/username/guest", "")
	web.expect("ERROR", "connection_forced")
}

func TestSettings(t *testing.T) {
	t.Parallel()
	b := start(t, broker.Config{
		VHosts: []string{"/", "shop"}, Users: []broker.User{{Name: "guest", Password: "guest"}, {Name: "anna", Password: "secret"}},
		STOMP: broker.STOMP{DefaultUser: "anna", DefaultPassword: "secret", DefaultVHost: "shop", TopicExchange: "amq.direct",
			ImplicitConnect: true, NackDiscards: true, HideServer: true, MaxFrameBytes: 300, MaxLoginFrameBytes: 100},
	})
	c := dial(t, b.tcp)
	c.call("SUBSCRIBE destination:/queue/q", "")
	c.call("SUBSCRIBE destination:/topic/k id:1 ack:client", "")
	c.send("SEND destination:/exchange/amq.direct/k user-id:anna", strings.Repeat("x", 200))
	c.call("NACK message-id:"+c.expect("MESSAGE", "destination:/topic/k").get("message-id"), "")
	c.call("BEGIN transaction:t", "") // the message has not come again
	b.shows(t, "queues/shop/q", `"consumers":1`)
	c.send("SEND destination:/queue/q", strings.Repeat("x", 300))
	c.expect("ERROR", "larger than 300")
	if f := dial(t, b.tcp).login().expect("CONNECTED"); f.get("server") != "" {
		t.Errorf("got %s", f)
	}
	dial(t, b.tcp).login("long:"+strings.Repeat("x", 100)).expect("ERROR", "longer than 100")

	// What a web page can send to any port is no implicit CONNECT.
	c = dial(t, b.tcp)
	c.write("POST / HTTP/1.1\r\nHost: x\r\n\r\n\x00SEND\ndestination:/queue/q\nreceipt:1\n\n\x00")
	c.expect("ERROR", "Illegal command")
	c.expect("closed")
}
