package channel

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/warrenmq/warren/internal/core/catalog"
	"github.com/warrenmq/warren/internal/core/exchange"
	"github.com/warrenmq/warren/internal/core/topology"
	"github.com/warrenmq/warren/internal/core/wire"
	"github.com/warrenmq/warren/internal/engine"
)

// everything is everything that is defined, as text.
func everything(e *engine.Engine) string {
	var b strings.Builder
	for _, entry := range e.Catalog().Entries() {
		fmt.Fprintln(&b, entry.Key, entry.Value)
	}
	probe(e).Look(func(name string, top *topology.VHost) {
		for _, x := range top.Exchanges() {
			fmt.Fprintln(&b, name, "exchange", x.Name, x.Type, x.Args)
		}
		for _, q := range top.Queues() {
			fmt.Fprintln(&b, name, "queue", q.Name, q.Args, q.Runtime != nil)
		}
		for _, x := range top.Bindings() {
			fmt.Fprintln(&b, name, "binding", x)
		}
	})
	return b.String()
}

// fill makes some of everything in an old and in a new virtual host, n queues in each.
func fill(x *engine.Edit, n int) error {
	if err := x.Put(catalog.VHost{}.Entry("new")); err != nil {
		return err
	}
	for _, vhost := range []string{"/", "new"} {
		if _, err := x.DeclareExchange(vhost, topology.DeclareExchange{Name: "x", Type: "topic", Durable: true, AutoDelete: true}); err != nil {
			return err
		}
		for i := range n {
			q := fmt.Sprint("q", i)
			if _, err := x.DeclareQueue(vhost, topology.DeclareQueue{Name: q, Durable: true}); err != nil {
				return err
			}
			for _, source := range []string{"x", "amq.topic"} {
				if _, err := x.Bind(vhost, topology.Binding{Source: source, Dest: q, Key: "k"}); err != nil {
					return err
				}
			}
		}
		if _, err := x.Bind(vhost, topology.Binding{Source: "amq.fanout", Dest: "x", Kind: exchange.Exchange}); err != nil {
			return err
		}
	}
	return nil
}

// An edit that fails, by its own function or by a rule of the topology, leaves
// everything as it was, what counts against the memory limit included.
func TestEditUndone(t *testing.T) {
	e := newTestEngine(t, engine.Config{MemoryLimitBytes: 64 << 20})
	_, ch := open(t, e)
	must(t, ch.DeclareExchange(&wire.ExchangeDeclare{Exchange: "old", Type: "fanout", AutoDelete: true}))
	declare(t, ch, &wire.QueueDeclare{Queue: "mine"})
	must(t, ch.BindQueue(&wire.QueueBind{Queue: "mine", Exchange: "amq.topic", RoutingKey: "k"}))
	before, bytes := everything(e), probe(e).Alarm().Budget.Definitions.Load()
	enough := errors.New("enough")
	for name, f := range map[string]func(*engine.Edit) error{
		"its own error": func(x *engine.Edit) error {
			if _, err := x.Bind("/", topology.Binding{Source: "old", Dest: "mine"}); err != nil {
				return err
			}
			return errors.Join(fill(x, 3), enough)
		},
		"a rule": func(x *engine.Edit) error {
			if err := fill(x, 3); err != nil {
				return err
			}
			_, err := x.Bind("new", topology.Binding{Source: "x", Dest: "nowhere"})
			return err
		},
	} {
		if err := e.Edit(f); err == nil {
			t.Errorf("%s: no error", name)
		}
		if after := everything(e); after != before {
			t.Errorf("%s: now there is\n%sbefore there was\n%s", name, after, before)
		}
		if now := probe(e).Alarm().Budget.Definitions.Load(); now != bytes {
			t.Errorf("%s: definitions count %d bytes, before %d", name, now, bytes)
		}
	}
	if err := e.Edit(func(x *engine.Edit) error { return fill(x, 3) }); err != nil {
		t.Fatal(err)
	}
	must(t, send(ch, publishing{exchange: "amq.topic", key: "k", id: 1}))
	ch.conn.Flush()
	if n := e.Queue("/", "q1").Status().Ready; n != 1 {
		t.Errorf("q1 has %d messages after a publish, want 1", n)
	}
}

// Wherever the machine stops during an edit, a start finds all of it or nothing.
func TestEditIsAtomic(t *testing.T) {
	const queues = 2000 // more than one block of the log
	var before, after string
	nothing := 0
	crashesDuring(t, func(e *engine.Engine) {
		before = everything(e)
	}, func(e *engine.Engine) {
		if err := e.Edit(func(x *engine.Edit) error { return fill(x, queues) }); err != nil {
			t.Fatal(err)
		}
		after = everything(e)
	}, func(e *engine.Engine, crash string, returned bool) {
		switch got := everything(e); {
		case got == before && !returned:
			nothing++
		case got != after:
			t.Errorf("%s: %d bytes of definitions, want %d or %d", crash, len(got), len(before), len(after))
		}
	})
	if nothing == 0 {
		t.Error("no crash came before the edit was on the disk")
	}
}

// Clients declare, bind and publish while edits come and fail. None of them sees a queue
// that is not complete, and no edit that failed leaves anything behind.
func TestEditBesideClients(t *testing.T) {
	e := newTestEngine(t, engine.Config{})
	var clients sync.WaitGroup
	stop := make(chan struct{})
	for i := range 2 {
		c, ch := open(t, e)
		clients.Go(func() {
			for id := uint64(1); ; id++ {
				select {
				case <-stop:
					return
				default:
				}
				name := fmt.Sprint("mine", i)
				if _, err := ch.DeclareQueue(&wire.QueueDeclare{Queue: name}); err != nil {
					t.Error(err)
				}
				if err := ch.BindQueue(&wire.QueueBind{Queue: name, Exchange: "amq.topic", RoutingKey: "k"}); err != nil {
					t.Error(err)
				}
				if err := send(ch, publishing{exchange: "amq.topic", key: "k", id: id}); err != nil {
					t.Error(err)
				}
				c.Flush()
				if err := ch.DeleteQueue(&wire.QueueDelete{Queue: name}, func(uint32) {}); err != nil {
					t.Error(err)
				}
			}
		})
	}
	failed := errors.New("failed")
	for range 50 {
		if err := e.Edit(func(x *engine.Edit) error { return errors.Join(fill(x, 20), failed) }); !errors.Is(err, failed) {
			t.Error(err)
		}
	}
	if e.HasVHost("new") || e.Queue("/", "q0") != nil {
		t.Error("a failed edit has left something")
	}
	if err := e.Edit(func(x *engine.Edit) error { return fill(x, 20) }); err != nil {
		t.Error(err)
	}
	close(stop)
	clients.Wait()
	if e.Queue("new", "q19") == nil || e.Queue("/", "q19") == nil {
		t.Error("queues of the edit are missing")
	}
}
