package channel

import (
	"fmt"
	"slices"
	"testing"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/catalog"
	"github.com/warrenmq/warren/internal/core/wire"
	"github.com/warrenmq/warren/internal/engine"
	"github.com/warrenmq/warren/internal/server/delivery"
	"github.com/warrenmq/warren/internal/storage/store"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

func userEntry(name string) catalog.Entry {
	return catalog.User{Hashing: catalog.SHA256, AllVHosts: true}.Entry(name)
}

// configure returns a configuration with these entries.
func configure(entries ...catalog.Entry) func(engine.LastConfigured) []catalog.Entry {
	return func(engine.LastConfigured) []catalog.Entry { return entries }
}

func openConfigured(t *testing.T, fsys vfs.FS, entries ...catalog.Entry) *engine.Engine {
	t.Helper()
	config := durableConfig(fsys, newHandClock())
	config.Configured = configure(entries...)
	e, err := engine.New(config)
	if err != nil {
		t.Fatal(err)
	}
	return e
}

func change(t *testing.T, e *engine.Engine, changes ...catalog.Change) {
	t.Helper()
	if err := e.ChangeCatalog(changes...); err != nil {
		t.Fatal(err)
	}
}

func put(e catalog.Entry) catalog.Change    { return catalog.Change{Entry: e} }
func remove(e catalog.Entry) catalog.Change { return catalog.Change{Entry: e, Delete: true} }

// What was changed at run time survives a crash, with and without a checkpoint after
// it, although the configuration says otherwise.
func TestCatalogSurvivesACrash(t *testing.T) {
	root, guest, anna := catalog.VHost{}.Entry("/"), userEntry("guest"), userEntry("anna")
	for _, checkpointed := range []bool{false, true} {
		t.Run(fmt.Sprint("checkpoint ", checkpointed), func(t *testing.T) {
			fsys := vfs.NewMem()
			e := openConfigured(t, fsys, root, guest)
			change(t, e, remove(guest), put(anna), put(catalog.VHost{Description: "d"}.Entry("shop")))
			change(t, e, put(catalog.Permission{Configure: "^q$", Read: "^a"}.Entry("shop", "anna")))
			c, err := Open(e, "shop", delivery.Info{User: "anna"})
			must(t, err)
			declare(t, c.OpenChannel(1), &wire.QueueDeclare{Queue: "q", Durable: true})
			if checkpointed {
				if err := probe(e).Janitor().Checkpoint(func() bool { return false }); err != nil {
					t.Fatal(err)
				}
			}
			want := e.Catalog().Entries()
			for range 2 {
				clone := fsys.CrashClone(vfs.KeepNone, nil)
				e.Abandon()
				fsys = clone
				e = openConfigured(t, fsys, root, guest)
				if got := e.Catalog().Entries(); fmt.Sprint(got) != fmt.Sprint(want) {
					t.Fatalf("after the crash\n%v, want\n%v", got, want)
				}
				if names := e.Catalog().UserNames(); !slices.Equal(names, []string{"anna"}) {
					t.Errorf("users %v", names)
				}
				if e.Queue("shop", "q") == nil {
					t.Error("the queue in the new virtual host is lost")
				}
			}
			e.Abandon()
		})
	}
}

// A virtual host that is deleted takes its queues and their messages with it, also
// in a replay, and declares nothing any more. One of the same name starts empty.
func TestDeletedVHost(t *testing.T) {
	fsys := vfs.NewMem()
	root, shop := catalog.VHost{}.Entry("/"), catalog.VHost{}.Entry("shop")
	e := openConfigured(t, fsys, root, shop, userEntry("anna"))
	c, err := Open(e, "shop", delivery.Info{User: "anna", FrameMax: 131072, CancelNotify: true})
	must(t, err)
	ch := c.OpenChannel(1)
	must(t, ch.DeclareExchange(&wire.ExchangeDeclare{Exchange: "x", Type: "fanout", Durable: true}))
	for _, name := range []string{"kept", "memory"} {
		declare(t, ch, &wire.QueueDeclare{Queue: name, Durable: name == "kept"})
		must(t, ch.BindQueue(&wire.QueueBind{Queue: name, Exchange: "x"}))
	}
	for id := range uint64(600) {
		must(t, send(ch, publishing{exchange: "x", id: id + 1, persistent: id%2 == 0, bodyBytes: 10_000}))
	}
	c.Flush()
	consume(t, ch, Consume{Queue: "kept", Tag: "tag"})
	var heard []catalog.Key
	probe(e).OnRights(func(_, gone []catalog.Key) { heard = append(heard, gone...) })
	change(t, e, remove(shop))

	if len(heard) != 1 || heard[0] != shop.Key {
		t.Errorf("the owner heard of %v", heard)
	}
	if countOf[*wire.BasicCancel](drain(t, c)) != 1 {
		t.Error("the consumer was not cancelled")
	}
	for what, err := range map[string]*amqp.Error{
		"a queue": func() *amqp.Error {
			_, err := ch.DeclareQueue(&wire.QueueDeclare{Queue: "new", Durable: true})
			return err
		}(),
		"an exchange": ch.DeclareExchange(&wire.ExchangeDeclare{Exchange: "new", Type: "direct", Durable: true}),
		"opening":     func() *amqp.Error { _, err := Open(e, "shop", delivery.Info{}); return err }(),
	} {
		if err == nil || err.Text != "vhost shop not found" {
			t.Errorf("%s in it: %v", what, err)
		}
	}
	must(t, send(ch, publishing{exchange: "x", id: 99, persistent: true})) // routed nowhere
	c.Close()
	if used := probe(e).Arena().Used(); used > store.ChunkBytes { // of about three
		t.Errorf("%d bytes of transient messages are left", used)
	}
	for _, f := range probe(e).Janitor().Disk().Use() {
		if f.Refs != 0 {
			t.Errorf("log file %d is referred to %d times", f.Number, f.Refs)
		}
	}

	clone := fsys.CrashClone(vfs.KeepNone, nil)
	e.Abandon()
	e = openConfigured(t, clone, root, shop, userEntry("anna")) // which configuration names, as before
	if e.HasVHost("shop") {
		t.Error("the virtual host is back after a crash")
	}
	change(t, e, put(shop))
	if queues := e.Queues("shop"); len(queues) != 0 {
		t.Errorf("the new virtual host has %d queues", len(queues))
	}
	clone = clone.CrashClone(vfs.KeepNone, nil)
	e.Abandon()
	e = openConfigured(t, clone, root, userEntry("anna"))
	if !e.HasVHost("shop") || len(e.Queues("shop")) != 0 {
		t.Error("the new virtual host did not survive as it was")
	}
	e.Abandon()
}

// Changes that cannot all be made are not made at all.
func TestChangesAreAllOrNothing(t *testing.T) {
	e := newTestEngine(t, engine.Config{})
	before := fmt.Sprint(e.Catalog().Entries())
	err := e.ChangeCatalog(put(userEntry("anna")), put(catalog.VHost{}.Entry("v")), put(catalog.Permission{}.Entry("v", "otto")))
	if err == nil {
		t.Fatal("a permission of nobody was accepted")
	}
	if after := fmt.Sprint(e.Catalog().Entries()); after != before || e.HasVHost("v") {
		t.Errorf("the catalogue is now %s", after)
	}
}

// A directory of a version without a catalogue keeps its virtual hosts, whether the
// configuration names them or not.
func TestDirectoryWithoutACatalog(t *testing.T) {
	fsys := vfs.NewMem()
	loadDir(t, fsys, "testdata/data-v3")
	root := catalog.VHost{}.Entry("/")
	other := fsys.Clone()
	e := openConfigured(t, fsys, root, userEntry("guest"))
	n := len(e.Queues("/"))
	if n == 0 {
		t.Fatal("no queues")
	}
	e.Abandon()
	e = openConfigured(t, fsys)
	if got := len(e.Queues("/")); got != n || len(e.Catalog().UserNames()) != 0 {
		t.Errorf("%d queues, want %d, and users %v", got, n, e.Catalog().UserNames())
	}
	e.Abandon()
	for range 2 {
		e = openConfigured(t, other, catalog.VHost{}.Entry("shop"))
		if _, ok := e.Catalog().Get(root.Key); !ok || len(e.Queues("/")) != n {
			t.Errorf("with a configuration that does not name its virtual host: %d queues, want %d", len(e.Queues("/")), n)
		}
		e.Abandon()
	}
}
