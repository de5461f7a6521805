package channel

import (
	"slices"
	"testing"

	"github.com/warrenmq/warren/internal/core/catalog"
	"github.com/warrenmq/warren/internal/core/topology"
	"github.com/warrenmq/warren/internal/core/wire"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

// Events are published by a goroutine, which a shutdown waits for. So the test reads them
// after a restart, which shows that they and their exchange survive it.
func TestEvents(t *testing.T) {
	fsys := vfs.NewMem()
	e := openDurable(t, fsys)
	c, ch := open(t, e)
	if x := e.Exchange("/", topology.EventExchange); x != nil {
		t.Error("the exchange for events is there before anybody wants it")
	}
	declare(t, ch, &wire.QueueDeclare{Queue: "tap", Durable: true}) // nobody hears of this
	must(t, ch.BindQueue(&wire.QueueBind{Queue: "tap", Exchange: topology.EventExchange, RoutingKey: "#"}))
	client, work := open(t, e)
	declare(t, work, &wire.QueueDeclare{Queue: "a"})
	must(t, work.BindQueue(&wire.QueueBind{Queue: "a", Exchange: "amq.topic", RoutingKey: "k"}))
	consume(t, work, Consume{Queue: "a", Tag: "tag"})
	must(t, client.DeleteQueue("a", false, false, func(uint32) {}))
	if err := e.ChangeCatalog(catalog.Change{Entry: catalog.VHost{}.Entry("other")}, catalog.Change{Entry: userEntry("eve")}); err != nil {
		t.Fatal(err)
	}
	client.Close()
	c.Close()
	if err := e.Close(); err != nil {
		t.Fatal(err)
	}

	e = openDurable(t, fsys)
	c, ch = open(t, e)
	var got []string
	for {
		ok, err := ch.Get("tap", true)
		if must(t, err); !ok {
			break
		}
		for _, r := range drain(t, c) {
			if d, ok := r.method.(*wire.BasicGetOk); ok {
				got = append(got, d.RoutingKey)
			}
		}
	}
	want := []string{
		"binding.created", "connection.created", "channel.created", "queue.created", "binding.created", "consumer.created",
		"queue.deleted", "binding.deleted", "consumer.deleted", "vhost.created", "user.created", "user.tags.set",
		"connection.closed", "channel.closed", "connection.closed", "channel.closed",
	}
	// Behind them may come that this connection was made.
	if got = got[:min(len(got), len(want))]; !slices.Equal(got, want) {
		t.Errorf("events:\n%q, want\n%q", got, want)
	}
	c.Close()
	if err := e.Close(); err != nil {
		t.Fatal(err)
	}
}
