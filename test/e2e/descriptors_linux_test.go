package e2e

import (
	"context"
	endian "encoding/binary"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/internal/testkit/effort"
)

// serveWithFiles runs a broker that may have so many files open.
func serveWithFiles(t *testing.T, files int, dir string, args ...string) *server {
	t.Helper()
	shell := []string{"sh", "-c", fmt.Sprintf(`ulimit -n %d && exec "$0" "$@"`, files), binary()}
	return serveBy(t, shell, append([]string{"--listen", "127.0.0.1:0", "--management", "127.0.0.1:0", "--data", dir, "--log-level", "warn"}, args...)...)
}

// crowd holds many connections, and makes new ones for those that are closed.
type crowd struct {
	mu     sync.Mutex
	conns  map[net.Conn]bool
	over   bool
	ending sync.WaitGroup
}

// silent connects n times and says nothing.
func (c *crowd) silent(t *testing.T, addr string, n int) {
	c.mu.Lock()
	c.conns = map[net.Conn]bool{}
	c.mu.Unlock()
	for range n {
		c.ending.Go(func() {
			for {
				conn, err := net.DialTimeout("tcp", addr, time.Second)
				c.mu.Lock()
				if c.over {
					c.mu.Unlock()
					if err == nil {
						conn.Close()
					}
					return
				}
				if err == nil {
					c.conns[conn] = true
				}
				c.mu.Unlock()
				if err == nil {
					io.Copy(io.Discard, conn) // until the broker closes it, or we
					conn.Close()
					c.mu.Lock()
					delete(c.conns, conn)
					c.mu.Unlock()
				}
				<-time.After(50 * time.Millisecond) // the listener's queue may be full
			}
		})
	}
}

func (c *crowd) leave() {
	c.mu.Lock()
	c.over = true
	for conn := range c.conns {
		conn.Close()
	}
	c.mu.Unlock()
	c.ending.Wait()
}

// idle logs in until the broker takes no more, and returns the connections.
func idle(s *server, most int) (conns []*amqp.Connection) {
	for range most {
		c, err := amqp.DialConfig(s.url("guest:guest", ""), amqp.Config{Heartbeat: -1, Dial: amqp.DefaultDial(patience)})
		if err != nil {
			return conns
		}
		conns = append(conns, c)
	}
	return conns
}

// TestDescriptorsRunOut lets connections that say nothing, and then some that log in
// and do nothing, take all descriptors of a broker, while a client publishes enough
// for several log files. The broker lives and keeps everything, says what is the
// matter, and takes new clients once there is room.
func TestDescriptorsRunOut(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds")
	}
	limits := []int{128}
	if effort.Raised(t) {
		limits = append(limits, 768)
	}
	for _, files := range limits {
		t.Run(fmt.Sprint(files), func(t *testing.T) { descriptorsRunOut(t, files) })
	}
}

func descriptorsRunOut(t *testing.T, files int) {
	dir := t.TempDir()
	s := serveWithFiles(t, files, dir)
	p := newRoller(t, s)
	if code, body, err := s.ask("/api/health/checks/alarms"); err != nil || code != 200 {
		t.Fatalf("before: %d %s %v", code, body, err)
	}
	var silent crowd
	silent.silent(t, s.addr, files+200)
	p.publish(t, 100)
	// Those who log in get in past those who do not.
	var in []*amqp.Connection
	eventually(t, "a client gets in", func() bool {
		in = append(in, idle(s, 1)...)
		return len(in) > 0
	})
	in = append(in, idle(s, files)...)
	t.Logf("%d logged in beside %d that say nothing", len(in), files+200)
	if len(in) >= files-40 {
		t.Error("nothing was kept for the data directory")
	}
	p.publish(t, 300)
	silent.leave()
	// The broker needs a moment to notice that they have gone.
	eventually(t, "a quarter of the descriptors are for clients", func() bool {
		in = append(in, idle(s, files)...)
		return len(in) >= files/4
	})
	t.Logf("%d logged in without those", len(in))
	if len(in) >= files-40 {
		t.Errorf("%d of %d descriptors are for clients", len(in), files)
	}
	p.publish(t, 400)
	code, body, err := s.ask("/api/health/checks/alarms")
	if err != nil || code != 503 || !strings.Contains(body, "file_descriptor_limit") {
		t.Errorf("no alarm: %d %s %v", code, body, err)
	}
	if _, body, err := s.ask("/metrics"); err != nil || !strings.Contains(body, "\nrabbitmq_alarms_file_descriptor_limit 1\n") {
		t.Errorf("no metric: %v", err)
	}
	if said := s.stderr.String(); strings.Count(said, "file descriptor limit alarm") == 0 || strings.Count(said, "\n") > 100 {
		t.Errorf("the log says too little or too much: %d lines", strings.Count(said, "\n"))
	}
	for _, c := range in {
		c.CloseDeadline(time.Now().Add(patience))
	}
	eventually(t, "a new client gets in", func() bool {
		c := idle(s, 1)
		for _, c := range c {
			c.Close()
		}
		return len(c) == 1
	})
	eventually(t, "the alarm is over", func() bool {
		code, _, err := s.ask("/api/health/checks/alarms")
		return err == nil && code == 200
	})
	s.cmd.Process.Kill()
	<-s.ended
	p.judge(t, serveWithFiles(t, files, dir))
}

// roller publishes messages, some in the log, some in files of their own, and waits
// for each to be confirmed.
type roller struct {
	ch   *amqp.Channel
	sent uint64
}

func newRoller(t *testing.T, s *server) *roller {
	t.Helper()
	conn, err := amqp.Dial(s.url("guest:guest", ""))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	ch, err := conn.Channel()
	if err == nil {
		err = ch.Confirm(false)
	}
	if err == nil {
		_, err = ch.QueueDeclare("rolling", true, false, false, false, nil)
	}
	if err != nil {
		t.Fatal(err)
	}
	return &roller{ch: ch}
}

// publish sends so many messages of a quarter of a megabyte.
func (p *roller) publish(t *testing.T, n int) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	var confirms []*amqp.DeferredConfirmation
	for range n {
		body := make([]byte, 200<<10+p.sent%2*(100<<10))
		endian.BigEndian.PutUint64(body, p.sent)
		p.sent++
		c, err := p.ch.PublishWithDeferredConfirmWithContext(ctx, "", "rolling", false, false, amqp.Publishing{DeliveryMode: amqp.Persistent, Body: body})
		if err != nil {
			t.Fatal(err)
		}
		confirms = append(confirms, c)
	}
	for i, c := range confirms {
		if ok, err := c.WaitContext(ctx); err != nil || !ok {
			t.Fatalf("publish %d of %d: confirmed %t, %v", i, n, ok, err)
		}
	}
}

// judge takes everything from a broker.
func (p *roller) judge(t *testing.T, s *server) {
	t.Helper()
	conn, err := amqp.Dial(s.url("guest:guest", ""))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	ch, err := conn.Channel()
	if err != nil {
		t.Fatal(err)
	}
	list, err := ch.Consume("rolling", "", true, false, false, false, nil)
	if err != nil {
		t.Fatal(err)
	}
	timeout := time.NewTimer(patience)
	defer timeout.Stop()
	for want := range p.sent {
		select {
		case d := <-list:
			if got := endian.BigEndian.Uint64(d.Body); got != want {
				t.Fatalf("message %d comes where %d should", got, want)
			}
		case <-timeout.C:
			t.Fatalf("%d of %d messages came", want, p.sent)
		}
	}
}
