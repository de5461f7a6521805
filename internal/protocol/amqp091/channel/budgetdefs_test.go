package channel

import (
	"fmt"
	"strings"
	"testing"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/catalog"
	"github.com/warrenmq/warren/internal/core/wire"
	"github.com/warrenmq/warren/internal/engine"
	"github.com/warrenmq/warren/internal/server/delivery"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

// Queues, exchanges, bindings, channels and consumers with large arguments are
// refused before they take the memory that the limit allows, existing ones may be
// declared again, and what goes gives back what it has counted.
func TestDefinitionsCount(t *testing.T) {
	const limit = 16 << 20
	large := amqp.Table{{Key: "x-note", Value: strings.Repeat("n", 60_000)}}
	for _, x := range []struct {
		what string
		make func(ch *Channel, i int) *amqp.Error
	}{
		{"queues", func(ch *Channel, i int) *amqp.Error {
			_, err := ch.DeclareQueue(&wire.QueueDeclare{Queue: fmt.Sprint("q", i), Arguments: large})
			return err
		}},
		{"exchanges", func(ch *Channel, i int) *amqp.Error {
			return ch.DeclareExchange(&wire.ExchangeDeclare{Exchange: fmt.Sprint("x", i), Type: "fanout", Arguments: large})
		}},
		{"bindings", func(ch *Channel, i int) *amqp.Error {
			return ch.BindQueue(&wire.QueueBind{Queue: "q0", Exchange: "amq.headers", RoutingKey: fmt.Sprint(i), Arguments: large})
		}},
		{"consumers", func(ch *Channel, i int) *amqp.Error {
			return ch.Consume(Consume{Queue: "q0", Tag: fmt.Sprint(i), Args: large})
		}},
	} {
		t.Run(x.what, func(t *testing.T) {
			e := newTestEngine(t, engine.Config{MemoryLimitBytes: limit})
			budget := &probe(e).Alarm().Budget
			c, ch := open(t, e)
			declare(t, ch, &wire.QueueDeclare{Queue: "q0"})
			empty := budget.Definitions.Load()
			made := 0
			var err *amqp.Error
			for ; err == nil && made < 10_000; made++ {
				err = x.make(ch, made+1)
			}
			if err == nil || err.Code != amqp.ResourceError || err.Scope != amqp.ScopeConnection {
				t.Fatalf("%d of 60 kB each: %v", made, err)
			}
			if n := budget.Clients(); made < 20 || n > limit/8*5+100_000 {
				t.Errorf("%d were made, they count %d of %d bytes", made, n, limit)
			}
			if x.what != "consumers" {
				must(t, x.make(ch, 1)) // as it is there, with the same arguments
			}
			for i := range made {
				must(t, ch.DeleteExchange(&wire.ExchangeDelete{Exchange: fmt.Sprint("x", i)}))
				if i > 0 {
					must(t, ch.DeleteQueue(&wire.QueueDelete{Queue: fmt.Sprint("q", i)}, func(uint32) {}))
				}
				must(t, ch.UnbindQueue(&wire.QueueUnbind{Queue: "q0", Exchange: "amq.headers", RoutingKey: fmt.Sprint(i), Arguments: large}))
				ch.Cancel(fmt.Sprint(i))
			}
			if n := budget.Definitions.Load(); n != empty {
				t.Errorf("%d bytes count after all is deleted, want %d", n, empty)
			}
			c.Close()
			if n := clientBytes(e); n != 0 {
				t.Errorf("%d bytes count although nobody is there", n)
			}
		})
	}
}

// A start admits what the data directory holds, whatever the limit, and a deleted
// virtual host gives back all that it had.
func TestDefinitionsOfADirectoryCount(t *testing.T) {
	fsys := vfs.NewMem()
	shop := catalog.VHost{}.Entry("shop")
	e := openConfigured(t, fsys, catalog.VHost{}.Entry("/"), shop, userEntry("guest"))
	c, err := Open(e, "shop", delivery.Info{User: "guest"})
	must(t, err)
	ch := c.OpenChannel(1)
	large := amqp.Table{{Key: "x-note", Value: strings.Repeat("n", 60_000)}}
	for i := range 100 {
		must(t, ch.DeclareExchange(&wire.ExchangeDeclare{Exchange: fmt.Sprint("x", i), Type: "fanout", Durable: true, Arguments: large}))
		declare(t, ch, &wire.QueueDeclare{Queue: fmt.Sprint("q", i), Durable: true})
		must(t, ch.BindQueue(&wire.QueueBind{Queue: fmt.Sprint("q", i), Exchange: fmt.Sprint("x", i)}))
	}
	want := probe(e).Alarm().Budget.Definitions.Load()
	e.Abandon()
	config := durableConfig(fsys, newHandClock())
	config.MemoryLimitBytes = 4 << 20
	e, gone := engine.New(config)
	if gone != nil {
		t.Fatal(gone)
	}
	if n := probe(e).Alarm().Budget.Definitions.Load(); n != want || n < 6_000_000 {
		t.Errorf("the directory counts %d bytes, before %d", n, want)
	}
	change(t, e, remove(shop))
	if n := probe(e).Alarm().Budget.Definitions.Load(); n != 0 {
		t.Errorf("%d bytes count after the virtual host is deleted", n)
	}
	e.Abandon()
}
