package engine

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/warrenmq/warren/internal/auth/rights"
	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/catalog"
	"github.com/warrenmq/warren/internal/core/exchange"
	"github.com/warrenmq/warren/internal/core/message"
	"github.com/warrenmq/warren/internal/core/queue"
	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/core/topology"
	"github.com/warrenmq/warren/internal/engine/queues"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

// The tests of this package are a protocol of their own, without frames. A message is a word, and a client hears a line for each
// thing that the engine tells it: "1 accepted", "return 2 unroutable b", "deliver a".

// patience only has to catch a hang.
const patience = 5 * time.Minute

// configFor returns the configuration of an engine with the user guest. With a nil fsys it has no data directory.
func configFor(fsys vfs.FS) Config {
	c := Config{Configured: func(LastConfigured) []catalog.Entry {
		return []catalog.Entry{catalog.VHost{}.Entry("/"), catalog.User{Hashing: catalog.SHA256, AllVHosts: true}.Entry("guest")}
	}}
	if fsys != nil {
		c.Disk = &DiskConfig{FS: fsys, Dir: "/data", FileBytes: 1 << 20, HandJanitor: true}
	}
	return c
}

// start starts an engine. stop closes it before the end of the test.
func start(t *testing.T, c Config) (e *Engine, stop func()) {
	t.Helper()
	e, err := New(c)
	if err != nil {
		t.Fatal(err)
	}
	stop = sync.OnceFunc(func() {
		if err := e.Close(); err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(stop)
	return e, stop
}

// begin returns a client of a new engine.
func begin(t *testing.T, fsys vfs.FS) *client {
	t.Helper()
	e, _ := start(t, configFor(fsys))
	return connect(t, e, status.AMQP091)
}

// afterPowerLoss returns a client of an engine that starts with what has been synced by now.
func afterPowerLoss(t *testing.T, disk *vfs.MemFS) *client {
	t.Helper()
	return begin(t, disk.CrashClone(vfs.KeepNone, nil))
}

// hold makes the next operation of these kinds wait until release.
func hold(t *testing.T, disk *vfs.Fault, kinds vfs.OpKind) (reached <-chan struct{}, release func()) {
	waiting, released := make(chan struct{}), make(chan struct{})
	disk.Add(vfs.Rule{Kinds: kinds, Nth: 1, Before: func(vfs.Op) {
		close(waiting)
		<-released
	}})
	release = sync.OnceFunc(func() { close(released) })
	t.Cleanup(release)
	return waiting, release
}

func await[T any](t *testing.T, what string, c <-chan T) (v T) {
	t.Helper()
	select {
	case v = <-c:
	case <-time.After(patience):
		t.Fatalf("waited in vain for %s", what)
	}
	return v
}

func table(pairs ...any) (t amqp.Table) {
	for i := 0; i < len(pairs); i += 2 {
		t = append(t, amqp.Field{Key: pairs[i].(string), Value: pairs[i+1]})
	}
	return t
}

// client is a session with one publisher.
type client struct {
	*Session
	t        *testing.T
	p        *Publisher
	protocol status.Protocol
	heard    chan string
	waiting  atomic.Bool // between Connection.Waits and goOn

	mu      sync.Mutex
	unacked []queues.Out
}

type connection struct {
	unconnected
	c *client
}

func (n connection) Waits() (goOn func()) {
	n.c.waiting.Store(true)
	return func() { n.c.waiting.Store(false) }
}

func connect(t *testing.T, e *Engine, protocol status.Protocol) *client {
	t.Helper()
	s, err := e.NewSession("/", rights.User{Name: "guest"})
	if err != nil {
		t.Fatal(err)
	}
	c := &client{Session: s, t: t, protocol: protocol, heard: make(chan string, 1024)}
	s.Enter(connection{unconnected{c}, c})
	c.p = s.NewPublisher(c, 1)
	return c
}

func (c *client) Client() status.Client {
	return status.Client{ID: c.ID, User: "guest", VHost: "/", Protocol: c.protocol}
}

func (c *client) AppendUnacked(list []status.Unacked, _ *queues.Queue, _ int) []status.Unacked {
	return list
}

func (c *client) Returned(seq uint64, why status.Result, m queues.Message) {
	c.heard <- fmt.Sprintf("return %d %s %s", seq, why, wordOf(m.Record))
}

func (c *client) Confirmed(list []Outcome) (open bool) {
	for _, o := range list {
		for seq := o.First; seq <= o.Last; seq++ {
			c.heard <- fmt.Sprintf("%d %s", seq, o.Result)
		}
	}
	return true
}

func (c *client) Reply(m queues.Message) { c.heard <- "reply " + wordOf(m.Record) }

func (c *client) Got(w *queues.Worker, q *queues.Queue, d *queue.Delivery, rec message.Record, _ int) {
	c.heard <- "got " + wordOf(rec)
	w.SentPolled(q, d)
}

func wordOf(rec message.Record) string { return strings.TrimRight(string(rec.AppendBody(nil)), " ") }

// hears waits for the next lines.
func (c *client) hears(lines ...string) {
	c.t.Helper()
	for _, want := range lines {
		if got := await(c.t, want, c.heard); got != want {
			c.t.Fatalf("the client hears %q, want %q", got, want)
		}
	}
}

func (c *client) hasHeardNothing() {
	c.t.Helper()
	if len(c.heard) > 0 {
		c.t.Fatalf("the client has heard %q", <-c.heard)
	}
}

func (c *client) must(err *amqp.Error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *client) fails(err *amqp.Error, code int, text string) {
	c.t.Helper()
	if err == nil || int(err.Code) != code || !strings.Contains(err.Error(), text) {
		c.t.Fatalf("the error is %v, want %d with %q", err, code, text)
	}
}

// queue declares a durable queue.
func (c *client) queue(name string, args ...any) {
	c.t.Helper()
	_, err := c.DeclareQueue(topology.DeclareQueue{Name: name, Durable: true, Args: table(args...)})
	c.must(err)
}

// exchange declares a durable fanout exchange that leads to some queues.
func (c *client) exchange(name string, args amqp.Table, to ...string) {
	c.t.Helper()
	c.must(c.DeclareExchange(topology.DeclareExchange{Name: name, Type: "fanout", Durable: true, Args: args}))
	for _, q := range to {
		c.must(c.Bind(topology.Binding{Source: name, Kind: exchange.Queue, Dest: q}))
	}
}

// msg is a message, which is persistent unless it says otherwise.
type msg struct {
	exchange, key, word  string
	bodyBytes            int // spaces follow the word up to this size
	mandatory, transient bool
	headers              amqp.Table
	replyTo, expiration  string
}

func (m msg) publishWith(p *Publisher) *amqp.Error {
	props := amqp.Properties{Flags: amqp.FlagDeliveryMode, DeliveryMode: 2, Headers: m.headers, ReplyTo: m.replyTo, Expiration: m.expiration}
	if m.transient {
		props.DeliveryMode = 1
	}
	for flag, set := range map[uint16]bool{amqp.FlagHeaders: m.headers != nil, amqp.FlagReplyTo: m.replyTo != "", amqp.FlagExpiration: m.expiration != ""} {
		if set {
			props.Flags |= flag
		}
	}
	body := m.word + strings.Repeat(" ", max(m.bodyBytes-len(m.word), 0))
	rec := message.Build(nil, m.exchange, m.key, props.AppendTo(nil), []byte(body), 128<<10)
	view, err := amqp.ScanProps(rec.Props())
	if err != nil {
		panic(err)
	}
	return p.Publish(rec, &view, m.mandatory)
}

// publish publishes without a flush, and send with one.
func (c *client) publish(list ...msg) {
	c.t.Helper()
	for _, m := range list {
		c.must(m.publishWith(c.p))
	}
}

func (c *client) send(list ...msg) {
	c.t.Helper()
	c.publish(list...)
	c.Flush()
}

func (c *client) commit(p *Publisher) *amqp.Error {
	return p.CommitTx(func([]queues.Out) {}, func() { c.heard <- "committed" })
}

// holds checks the messages of a queue, whether they are ready or not.
func (c *client) holds(name string, words ...string) {
	c.t.Helper()
	var got []string
	if _, _, err := c.e.Browse("/", name, queues.BrowseStart, 32, func(m *status.Browsed) bool {
		got = append(got, strings.TrimRight(string(m.Body), " "))
		return true
	}); err != nil {
		c.t.Fatal(err)
	}
	if !slices.Equal(got, words) {
		c.t.Fatalf("%s holds %q, want %q", name, got, words)
	}
}

// get polls a queue without acknowledgement.
func (c *client) get(name string) *amqp.Error {
	q, err := c.FindQueue(name)
	if err != nil {
		return err
	}
	c.Worker.Begin()
	defer c.Worker.Finish()
	_, err = q.Get(&c.Worker, true, c)
	return err
}

// consumer takes every message.
type consumer struct {
	c      *client
	args   amqp.Table
	noAck  bool
	onTake func() // may be nil
	source queues.Source
}

func (c *client) consume(name string, k consumer) {
	c.t.Helper()
	q, err := c.FindQueue(name)
	c.must(err)
	k.c, k.source = c, queues.Source{Queue: q, Consumer: &queue.Consumer{Gate: &k, NoAck: k.noAck}}
	c.Worker.Begin()
	defer c.Worker.Finish()
	c.must(q.Subscribe(&c.Worker, k.source.Consumer, func() {}))
}

// received returns the deliveries since the last call.
func (c *client) received() (list []queues.Out) {
	c.mu.Lock()
	defer c.mu.Unlock()
	list, c.unacked = c.unacked, nil
	return list
}

func (k *consumer) Take(int) bool {
	if k.onTake != nil {
		k.onTake()
	}
	return true
}

func (k *consumer) Held() int       { return 0 }
func (k *consumer) Credit(int) bool { return false }
func (k *consumer) Cancelled()      {}

func (k *consumer) Describe() status.Consumer {
	return status.Consumer{Client: k.c.Client(), Args: k.args, Prefetch: 1000}
}

func (k *consumer) Deliver(w *queues.Worker, q *queues.Queue, ds []queue.Delivery, from queues.Records) int {
	k.c.mu.Lock()
	defer k.c.mu.Unlock()
	k.c.unacked = append(k.c.unacked, queues.Out{From: &k.source, Seq: ds[0].Seq})
	k.c.heard <- "deliver " + wordOf(w.Record(q, &ds[0], from))
	w.Sent(q, &ds[0])
	return 1
}
