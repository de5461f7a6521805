package e2e

import (
	be "encoding/binary"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/internal/testkit/effort"
	"github.com/warrenmq/warren/internal/testkit/port"
)

// trio is a cluster of three processes.
type trio struct {
	t     *testing.T
	nodes string            // for --cluster
	lists map[string]string // for --cluster of single nodes, if they have other lists
	// These are for nodes with a network of their own: what runs the program, the address for clients, and flags.
	command      map[string][]string
	listen       map[string]string
	certificates []string
	// heartbeat is the interval. A longer one keeps the leader on a machine that stands still for a moment.
	heartbeat string
	dirs      map[string]string
	mu        sync.Mutex
	up        map[string]*server
}

// startTrio starts a cluster that begins with the data of a single broker, a queue with one message. dir returns the data
// directory of a node, and b has the data.
func startTrio(t *testing.T, heartbeat string, dir func(name string) string) *trio {
	c := &trio{t: t, heartbeat: heartbeat, dirs: map[string]string{}, lists: map[string]string{}, up: map[string]*server{}}
	var nodes []string
	for _, name := range []string{"a", "b", "c"} {
		nodes = append(nodes, name+"="+port.Reserve(t))
		c.dirs[name] = dir(name)
	}
	c.nodes = strings.Join(nodes, ",")
	before := serve(t, "--listen", "127.0.0.1:0", "--management", "off", "--data", c.dirs["b"])
	for _, args := range [][]string{{"declare", "queue", "before"}, {"publish", "-q", "before", "--body", "kept"}} {
		if got := run(t, append(args, "--url", before.url("guest:guest", ""))...); got.code != 0 {
			t.Fatalf("%v: %s", args, got.stderr)
		}
	}
	if code := before.terminate(); code != 0 {
		t.Fatalf("the broker without a cluster ended with status %d", code)
	}
	for name := range c.dirs {
		c.start(name)
	}
	return c
}

func (c *trio) start(name string) {
	c.t.Helper()
	nodes := c.nodes
	if own := c.lists[name]; own != "" {
		nodes = own
	}
	at := "127.0.0.1:0"
	if own := c.listen[name]; own != "" {
		at = own + ":0"
	}
	program := c.command[name]
	if program == nil {
		program = []string{binary()}
	}
	s := serveBy(c.t, program, append([]string{"--listen", at, "--management", at, "--loopback-user", "", "--data", c.dirs[name],
		"--cluster", nodes, "--cluster-node", name, "--cluster-heartbeat-interval", c.heartbeat}, c.certificates...)...)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.up[name] = s
}

// addresses are those of the nodes that run.
func (c *trio) addresses() (all []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, s := range c.up {
		all = append(all, s.addr)
	}
	return all
}

// leader returns the node that leads. It waits until there is one.
func (c *trio) leader() (name string) {
	c.t.Helper()
	leisurely(c.t, "a node leads", func() bool {
		newest := 0
		for line := range strings.Lines(c.cluster("status").stdout) {
			// name, address, role, leader, term
			if f := strings.Fields(line); len(f) > 4 && f[2] == "leader" {
				if term, _ := strconv.Atoi(f[4]); term > newest {
					newest, name = term, f[0]
				}
			}
		}
		return name != ""
	})
	return name
}

// joined returns how many nodes have joined b, which founded the cluster because it has data.
func (c *trio) joined() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return strings.Count(c.up["b"].stderr.String(), "change=ConfChangeAddNode")
}

// kill ends a node as a power cut would end its process.
func (c *trio) kill(name string) {
	c.mu.Lock()
	s := c.up[name]
	delete(c.up, name)
	c.mu.Unlock()
	s.cmd.Process.Kill()
	<-s.ended
}

// freeze stops a node's process with SIGSTOP, and returns what lets it go on.
func (c *trio) freeze(name string) (thaw func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := c.up[name]
	delete(c.up, name)            // clients do not try it
	signal := func(what string) { // Windows has no such signals
		if out, err := exec.Command("kill", what, strconv.Itoa(s.cmd.Process.Pid)).CombinedOutput(); err != nil {
			c.t.Fatalf("kill %s: %v: %s", what, err, out)
		}
	}
	signal("-STOP")
	eventually(c.t, "the process stands still", func() bool { // it may have to finish a write first
		stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", s.cmd.Process.Pid))
		return err != nil || strings.Contains(string(stat), ") T ")
	})
	return func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.up[name] = s
		signal("-CONT")
	}
}

// load publishes numbers over any node, and keeps what was confirmed.
type load struct {
	c         *trio
	stop      atomic.Bool
	next      atomic.Uint64
	turn      time.Time // of the next window, under mu
	mu        sync.Mutex
	confirmed map[uint64]bool
	count     atomic.Int64
}

// These are intervals of heartbeats: for tests whose clients try again, for those that hardly mind another leader, and for those
// that need the same leader until they end it. The next one then takes 10 to 20 s.
const quick, steady, still = "100ms", "300ms", "1s"

const (
	loadWindow = 200
	// loadRate is how many messages all publishers of a load send in a second, at most. They go on while a test waits for
	// something else, and all that they send has to be read back.
	loadRate = 2000
	// dialPatience is how long a node may take to bring a client to the leader. Then the client tries another one.
	dialPatience = 10 * time.Second
)

// awaitTurn keeps the publishers to loadRate.
func (l *load) awaitTurn() {
	l.mu.Lock()
	wait := max(0, time.Until(l.turn))
	l.turn = time.Now().Add(wait + loadWindow*time.Second/loadRate)
	l.mu.Unlock()
	<-time.After(wait)
}

// publish publishes over one connection until that fails.
func (l *load) publish(address string) error {
	// Only heartbeats tell that a node has stopped.
	conn, err := amqp.DialConfig("amqp://guest:guest@"+address, amqp.Config{Heartbeat: 2 * time.Second, Dial: amqp.DefaultDial(dialPatience)})
	if err != nil {
		return err
	}
	defer conn.Close()
	ch, err := conn.Channel()
	if err == nil {
		_, err = ch.QueueDeclare("numbers", true, false, false, false, nil)
	}
	if err == nil {
		err = ch.Confirm(false)
	}
	if err != nil {
		return err
	}
	confirms := ch.NotifyPublish(make(chan amqp.Confirmation, loadWindow))
	for !l.stop.Load() {
		l.awaitTurn()
		first := l.next.Add(loadWindow) - loadWindow
		tag := ch.GetNextPublishSeqNo()
		for i := range uint64(loadWindow) {
			body := be.BigEndian.AppendUint64(make([]byte, 0, 300), first+i)
			if err := ch.Publish("", "numbers", false, false, amqp.Publishing{DeliveryMode: amqp.Persistent, Body: body[:8+(first+i)%290]}); err != nil {
				return err
			}
		}
		for range loadWindow {
			c, open := <-confirms
			if !open {
				return amqp.ErrClosed
			}
			if c.Ack {
				l.mu.Lock()
				l.confirmed[first+c.DeliveryTag-tag] = true
				l.mu.Unlock()
				l.count.Add(1)
			}
		}
	}
	return nil
}

func (l *load) run() {
	for n := 0; !l.stop.Load(); n++ {
		if all := l.c.addresses(); len(all) > 0 {
			_ = l.publish(all[n%len(all)]) // whatever it is, another node may be better
		}
		<-time.After(50 * time.Millisecond)
	}
}

// TestCluster kills or stops the leader of three nodes again and again while clients publish over all of them. What
// was confirmed has to be there in the end, once, and nothing else: in the cluster, and in what is extracted
// from a leader's directory. The cluster begins with the data of a broker.
func TestCluster(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("takes seconds")
	}
	c := startTrio(t, quick, func(string) string { return evidence(t) })
	l := &load{c: c, confirmed: map[uint64]bool{}}
	var running sync.WaitGroup
	for range 3 {
		running.Go(l.run)
	}
	defer running.Wait()
	defer l.stop.Store(true)
	more := func(what string) {
		t.Helper()
		before := l.count.Load()
		eventually(t, what, func() bool { return l.count.Load() >= before+5*loadWindow })
	}
	more("confirms of a new cluster")
	eventually(t, "three members", func() bool { return c.joined() == 2 })
	for n := range effort.Of(t, 1, 2) {
		name := c.leader()
		began := time.Now()
		what, back := "killed", func() { c.start(name) }
		if n%2 == 0 {
			c.kill(name)
		} else { // it does not notice that it has stood still, and that another node leads
			what, back = "stopped", c.freeze(name)
		}
		before := l.count.Load()
		eventually(t, "confirms of the next leader", func() bool { return l.count.Load() > before+5*loadWindow }) // more than were on their way
		t.Logf("node %s was %s, confirms again after %v", name, what, time.Since(began).Round(time.Millisecond))
		back()
		more("confirms with all nodes")
	}
	l.stop.Store(true)
	running.Wait()
	c.whole("a", "b", "c")
	last := c.leader()
	c.kill(last)
	c.check(l)
	extracted := evidence(t)
	if got := run(t, "cluster", "extract", "--data", c.dirs[last], "--out", extracted); got.code != 0 {
		t.Fatalf("status %d: %s", got.code, got.stderr)
	}
	alone := serve(t, "--listen", "127.0.0.1:0", "--management", "off", "--data", extracted)
	c.mu.Lock()
	c.up = map[string]*server{"alone": alone}
	c.mu.Unlock()
	c.check(l)
	if got := run(t, "get", "before", "--url", alone.url("guest:guest", "")); !strings.Contains(got.stdout, "kept") {
		t.Errorf("the message from before the cluster: %s%s", got.stdout, got.stderr)
	}
}

// check takes everything out of the queue and compares. On a busy machine the leader may change meanwhile,
// and then what was not acknowledged comes again.
func (c *trio) check(l *load) {
	t := c.t
	seen := map[uint64]int{} // number to the connection that has got it
	missing := func() (n int) {
		for number := range l.confirmed {
			if seen[number] == 0 {
				n++
			}
		}
		return n
	}
	end := time.Now().Add(patience)
	for connection := 1; ; connection++ {
		err := c.drain(seen, connection, l.next.Load())
		if err == nil && missing() == 0 || time.Now().After(end) {
			t.Logf("sent %d, confirmed %d, received %d, lost %d, %d connections, %v", l.next.Load(), len(l.confirmed), len(seen), missing(), connection, err)
			break
		}
		<-time.After(10 * time.Millisecond)
	}
	if n := missing(); n > 0 {
		t.Errorf("%d confirmed messages are lost", n)
	}
}

// drain empties the queue over one connection.
func (c *trio) drain(seen map[uint64]int, connection int, next uint64) error {
	conn, err := amqp.Dial("amqp://guest:guest@" + c.addresses()[0])
	if err != nil {
		return err
	}
	defer conn.Close()
	ch, err := conn.Channel()
	if err != nil {
		return err
	}
	take := func(d amqp.Delivery) error {
		number := uint64(0)
		if len(d.Body) >= 8 {
			number = be.BigEndian.Uint64(d.Body)
		}
		if len(d.Body) < 8 || len(d.Body) != int(8+number%290) || number >= next {
			c.t.Errorf("invented: %q", d.Body)
		}
		if seen[number] == connection {
			c.t.Errorf("number %d is there twice", number)
		}
		seen[number] = connection
		return d.Ack(false)
	}
	deliveries, err := ch.Consume("numbers", "drain", false, false, false, false, nil)
	if err != nil {
		return err
	}
	for ready := 1; ready > 0; <-time.After(10 * time.Millisecond) {
		q, err := ch.QueueDeclarePassive("numbers", true, false, false, false, nil)
		if err != nil {
			return err
		}
		ready = q.Messages
	}
	if err := ch.Cancel("drain", false); err != nil {
		return err
	}
	for d := range deliveries { // the library has kept them
		if err := take(d); err != nil {
			return err
		}
	}
	return nil
}
