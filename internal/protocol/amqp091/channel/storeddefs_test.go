package channel

import (
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/catalog"
	"github.com/warrenmq/warren/internal/core/topology"
	"github.com/warrenmq/warren/internal/core/wire"
	"github.com/warrenmq/warren/internal/engine"
	"github.com/warrenmq/warren/internal/engine/policy"
	"github.com/warrenmq/warren/internal/storage/inspect"
	"github.com/warrenmq/warren/internal/storage/store"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

// storedAs returns a data directory with definitions that nothing has checked, as another version
// may have written them.
func storedAs(t *testing.T, defs ...store.Definition) *vfs.MemFS {
	t.Helper()
	fsys := vfs.NewMem()
	e := openDurable(t, fsys)
	defer e.Abandon()
	probe(e).Log().Define(defs...)
	must(t, settled(e))
	return fsys
}

// passesCheck reports what 'warren check' says about a directory.
func passesCheck(t *testing.T, fsys vfs.FS) bool {
	t.Helper()
	in, err := inspect.Dir(fsys, "/data")
	if err != nil {
		t.Fatal(err)
	}
	defer in.Close()
	return !in.Damaged()
}

// warnings keeps what an engine logs as warnings and errors.
type warnings struct {
	mu   sync.Mutex
	text strings.Builder
}

func (w *warnings) Write(b []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.text.Write(b)
}

// take returns the lines since the last call.
func (w *warnings) take() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	defer w.text.Reset()
	return w.text.String()
}

func openWarning(t *testing.T, fsys vfs.FS) (*engine.Engine, *warnings) {
	t.Helper()
	config, said := durableConfig(fsys, newHandClock()), &warnings{}
	config.Logger = slog.New(slog.NewTextHandler(said, &slog.HandlerOptions{Level: slog.LevelWarn}))
	e, err := engine.New(config)
	if err != nil {
		t.Fatal(err)
	}
	return e, said
}

func oddValues() []any {
	return []any{int32(5), int32(-1), "", "amq.x", true, nil, amqp.Table{{Key: "a", Value: "b"}}}
}

// Whatever value any argument of any type of queue was stored with: the broker starts, from the log
// and from a checkpoint, and the client declares its queue as it always did. What a new queue is
// refused for has no effect, and the log says so.
func TestStoredQueueArguments(t *testing.T) {
	var defs []store.Definition
	for typ := range topology.QueueType(topology.QueueTypes) {
		for _, a := range topology.Arguments()[1:] { // the first one is the type
			for _, v := range oddValues() {
				defs = append(defs, store.Definition{Kind: store.QueueDeclared, ID: uint64(100 + len(defs)), VHost: "/",
					Name: fmt.Sprint("q", len(defs)), Args: arguments("x-queue-type", typ.String(), a.Name, v)})
			}
		}
	}
	fsys := storedAs(t, defs...)
	for range 2 {
		if !passesCheck(t, fsys) {
			t.Error("check finds damage")
		}
		e, said := openWarning(t, fsys)
		logged, fresh := said.take(), topology.NewVHost("/")
		_, ch := open(t, e)
		for _, d := range defs {
			declare(t, ch, &wire.QueueDeclare{Queue: d.Name, Durable: true, Arguments: d.Args})
			_, _, refusal := fresh.DeclareQueue(topology.DeclareQueue{Name: d.Name, Durable: true, Args: d.Args})
			if refusal == nil || !strings.Contains(refusal.Text, "arg '") {
				continue
			}
			plain, _, _ := fresh.DeclareQueue(topology.DeclareQueue{Name: d.Name, Durable: true, Args: d.Args[:1]})
			if got := e.Queue("/", d.Name).Status().Def; got.Config != plain.Config || !amqp.EqualTables(got.Args, d.Args) {
				t.Errorf("%v has the arguments %v and the configuration %+v", d.Args, got.Args, got.Config)
			}
			if !strings.Contains(logged, fmt.Sprintf("queue=%s vhost=/ argument=%s ", d.Name, d.Args[1].Key)) {
				t.Errorf("the log says nothing about %v", d.Args)
			}
		}
		if err := probe(e).Janitor().Checkpoint(never); err != nil {
			t.Fatal(err)
		}
		e.Abandon()
	}
}

// An argument without effect need not be repeated, and does not keep a policy from applying. A client
// that asks for its effect is refused.
func TestIgnoredArgument(t *testing.T) {
	e := openDurable(t, storedAs(t, store.Definition{Kind: store.QueueDeclared, ID: 100, VHost: "/", Name: "q", Args: arguments("x-key", 5)}))
	defer e.Abandon()
	c, ch := open(t, e)
	declare(t, ch, &wire.QueueDeclare{Queue: "q", Durable: true})
	setPolicy(t, e, catalog.Policies, "p", "", arguments("key", "order"))
	for id := range uint64(2) {
		must(t, send(ch, publishing{key: "q", id: id + 1, headers: arguments("order", "a")}))
	}
	c.Flush()
	for _, want := range []bool{true, false} {
		if ok, err := ch.Get("q", false); ok != want || err != nil {
			t.Errorf("a message: %t, %v; want %t", ok, err, want)
		}
	}
	if _, err := ch.DeclareQueue(&wire.QueueDeclare{Queue: "q", Durable: true, Arguments: arguments("x-key", "order")}); err == nil {
		t.Error("the queue passes for one that was declared with a key")
	}
}

// Exchanges and bindings that would be refused today route as they did.
func TestStoredExchangesAndBindings(t *testing.T) {
	long := strings.Repeat("x", 255)
	exchanges := []store.Definition{
		{Name: "cache", Type: "fanout", Args: arguments("x-message-deduplication", true, "x-cache-size", -1)},
		{Name: "alternate", Type: "fanout", Args: arguments("alternate-exchange", 5)},
		{Name: long, Type: "fanout", Args: arguments("x-delayed-exchange", true)},
		{Name: "history", Type: "x-recent-history", Args: arguments("x-recent-history-length", "many")},
		{Name: "hash", Type: "x-consistent-hash", Args: arguments("hash-header", 5)},
		{Name: "headers", Type: "headers"},
	}
	defs := []store.Definition{{Kind: store.QueueDeclared, ID: 100, VHost: "/", Name: "q"}}
	for _, x := range exchanges {
		x.Kind, x.VHost = store.ExchangeDeclared, "/"
		defs = append(defs, x, store.Definition{Kind: store.Bound, VHost: "/", Source: x.Name, Name: "q", Key: "no number", Args: arguments("x-match", 5)})
	}
	e, said := openWarning(t, storedAs(t, defs...))
	defer e.Abandon()
	if logged := said.take(); strings.Count(logged, "a stored argument has no effect") != 3 {
		t.Errorf("the log: %s", logged)
	}
	setPolicy(t, e, catalog.Policies, "p", "", arguments("x-cache-ttl", 1000)) // the arguments are read again
	c, ch := open(t, e)
	for _, x := range exchanges {
		must(t, ch.DeclareExchange(&wire.ExchangeDeclare{Exchange: x.Name, Type: x.Type, Durable: true, Arguments: x.Args}))
		for id := range uint64(2) {
			must(t, send(ch, publishing{exchange: x.Name, id: id + 1, headers: arguments("x-deduplication-header", "same", "x-delay", 1000)}))
		}
		c.Flush()
		sameIDs(t, x.Name, idsIn(t, e, "q"), 1, 2)
	}
}

// The broker starts exactly if check passes.
func TestCheckAgreesWithStart(t *testing.T) {
	entry := func(e catalog.Entry) store.Definition { return store.Definition{Kind: store.EntryPut, Entry: e} }
	queue := func(id uint64, vhost string, args amqp.Table) store.Definition {
		return store.Definition{Kind: store.QueueDeclared, ID: id, VHost: vhost, Name: "q", Args: args}
	}
	var policies []store.Definition
	for _, k := range policy.Keys() {
		for _, v := range oddValues() {
			name := fmt.Sprint("p", len(policies))
			p := catalog.Policy{Pattern: "^" + name + "$", ApplyTo: "all", Definition: arguments(k.Name, v)}
			policies = append(policies, entry(p.Entry(catalog.Policies, "/", name)),
				store.Definition{Kind: store.QueueDeclared, ID: uint64(100 + len(policies)), VHost: "/", Name: name})
		}
	}
	for _, c := range []struct {
		name   string
		defs   []store.Definition
		queues []string // that the broker has then, as vhost:name
		starts bool
	}{
		{name: "any value of any policy key", defs: policies, queues: []string{"/:p0"}, starts: true},
		{name: "a policy without a definition", defs: []store.Definition{entry(catalog.Policy{Pattern: "("}.Entry(catalog.Policies, "/", "p"))}, starts: true},
		{name: "a parameter without a value", starts: true,
			defs: []store.Definition{entry(catalog.Entry{Key: catalog.Key{Kind: catalog.Parameters, VHost: "/", Name: "s", Part: "shovel"}})}},
		{name: "a permission without its user", defs: []store.Definition{entry(catalog.Permission{}.Entry("/", "nobody"))}, starts: true},
		{name: "a queue without its virtual host", defs: []store.Definition{queue(100, "lost", nil)}, queues: []string{"lost:q"}, starts: true},
		{name: "two queues with one name", defs: []store.Definition{queue(101, "/", nil), queue(100, "/", arguments("x-max-length", 5))},
			queues: []string{"/:q", "/:salvaged-queue-100"}, starts: true},
		{name: "a newer type of queue", defs: []store.Definition{queue(100, "/", arguments("x-queue-type", "newer"))}},
		{name: "a newer type of exchange", defs: []store.Definition{{Kind: store.ExchangeDeclared, VHost: "/", Name: "x", Type: "x-newer"}}},
		{name: "a newer kind of entry", defs: []store.Definition{entry(catalog.Entry{Key: catalog.Key{Kind: 200, Name: "e"}})}},
	} {
		t.Run(c.name, func(t *testing.T) {
			fsys := storedAs(t, c.defs...)
			passes := passesCheck(t, fsys)
			e, err := engine.New(durableConfig(fsys, newHandClock()))
			if passes != c.starts || (err == nil) != c.starts {
				t.Errorf("check passes: %t; the start: %v", passes, err)
			}
			if err != nil {
				return
			}
			defer e.Abandon()
			for _, q := range c.queues {
				if vhost, name, _ := strings.Cut(q, ":"); e.Queue(vhost, name) == nil {
					t.Errorf("there is no queue %s", q)
				}
			}
		})
	}
}
