package channel

import (
	"strings"
	"testing"

	"github.com/warrenmq/warren/internal/core/catalog"
	"github.com/warrenmq/warren/internal/core/exchange"
	"github.com/warrenmq/warren/internal/core/message"
	"github.com/warrenmq/warren/internal/core/topology"
	"github.com/warrenmq/warren/internal/core/wire"
	"github.com/warrenmq/warren/internal/engine"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

func setTracing(t *testing.T, e *engine.Engine, on bool) {
	t.Helper()
	if err := e.ChangeCatalog(catalog.Change{Entry: catalog.VHost{Tracing: on}.Entry("/")}); err != nil {
		t.Fatal(err)
	}
}

func tap(t *testing.T, ch *Channel, queue string) {
	t.Helper()
	must(t, ch.BindQueue(&wire.QueueBind{Queue: queue, Exchange: message.TraceExchange, RoutingKey: "#"}))
}

// keysOf are the routing keys of the copies that a client has received, in order.
func keysOf(list []received) string {
	var keys []string
	for _, r := range list {
		if d, ok := r.method.(*wire.BasicDeliver); ok && d.Exchange == message.TraceExchange {
			keys = append(keys, d.RoutingKey)
		}
	}
	return strings.Join(keys, " ")
}

func TestFirehose(t *testing.T) {
	e := newTestEngine(t, engine.Config{})
	watcher, w := open(t, e)
	declare(t, w, &wire.QueueDeclare{Queue: "tap"})
	tap(t, w, "tap")
	consume(t, w, Consume{Queue: "tap", NoAck: true})
	client, ch := open(t, e)
	declare(t, ch, &wire.QueueDeclare{Queue: "a"})
	consume(t, ch, Consume{Queue: "a", NoAck: true})

	for _, step := range []struct {
		name string
		do   func()
		want string
	}{
		{"off", func() {}, ""},
		{"on", func() { setTracing(t, e, true) }, "publish. deliver.a publish.amq.direct"},
		{"unbound", func() {
			must(t, w.conn.Unbind(topology.Binding{Kind: exchange.Queue, Source: message.TraceExchange, Dest: "tap", Key: "#"}))
		}, ""},
		{"bound again", func() { tap(t, w, "tap") }, "publish. deliver.a publish.amq.direct"},
		{"off again", func() { setTracing(t, e, false) }, ""},
	} {
		step.do()
		must(t, send(ch, publishing{key: "a", id: 1}))
		client.Flush()
		must(t, send(ch, publishing{exchange: "amq.direct", key: "nowhere", id: 2}))
		client.Flush()
		if n := countOf[*wire.BasicDeliver](drain(t, client)); n != 1 {
			t.Errorf("%s: the consumer got %d messages, want 1", step.name, n)
		}
		if got := keysOf(drain(t, watcher)); got != step.want {
			t.Errorf("%s: the firehose had %q, want %q", step.name, got, step.want)
		}
	}
}

// A copy that causes another one must not do so without end: here every copy is dropped from
// its queue at once, and goes from there to a queue whose deliveries are traced.
func TestFirehoseOfItself(t *testing.T) {
	e := newTestEngine(t, engine.Config{})
	setTracing(t, e, true)
	client, ch := open(t, e)
	declare(t, ch, &wire.QueueDeclare{Queue: "dead"})
	declare(t, ch, &wire.QueueDeclare{Queue: "tap", Arguments: arguments("x-max-length", int32(0), "x-dead-letter-exchange", "", "x-dead-letter-routing-key", "dead")})
	tap(t, ch, "tap")
	consume(t, ch, Consume{Queue: "dead", NoAck: true})
	must(t, send(ch, publishing{exchange: "amq.direct", key: "nowhere", id: 1}))
	client.Flush()
	if n := countOf[*wire.BasicDeliver](drain(t, client)); n != 1 {
		t.Errorf("%d deliveries, want 1: that of the copy", n)
	}
}

// The setting survives a restart, and bodies that are kept in files are copied, too.
func TestFirehoseWithDisk(t *testing.T) {
	fsys := vfs.NewMem()
	e := openDurable(t, fsys)
	setTracing(t, e, true)
	c, ch := open(t, e)
	declare(t, ch, &wire.QueueDeclare{Queue: "tap", Durable: true})
	tap(t, ch, "tap")
	c.Close()
	if err := e.Close(); err != nil {
		t.Fatal(err)
	}
	e = openDurable(t, fsys)
	c, ch = open(t, e)
	p := large("nobody", 7)
	must(t, send(ch, p))
	c.Flush()
	if n := blobsOf(t, fsys); n != 1 {
		t.Errorf("%d files for one body", n)
	}
	consume(t, ch, Consume{Queue: "tap", NoAck: true})
	whole(t, p, contentsOf(t, c)[7])
	c.Close()
	if err := e.Close(); err != nil {
		t.Fatal(err)
	}
}
