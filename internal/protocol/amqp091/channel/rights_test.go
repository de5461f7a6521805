package channel

import (
	"fmt"
	"testing"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/catalog"
	"github.com/warrenmq/warren/internal/core/wire"
	"github.com/warrenmq/warren/internal/engine"
	"github.com/warrenmq/warren/internal/engine/queues"
	"github.com/warrenmq/warren/internal/server/delivery"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

// limited makes an engine with the user anna, who has these permissions in "/".
func limited(t *testing.T, p catalog.Permission) (*engine.Engine, *Conn) {
	t.Helper()
	e := newTestEngine(t, engine.Config{})
	change(t, e, put(catalog.User{Hashing: catalog.SHA256}.Entry("anna")), put(p.Entry("/", "anna")))
	c, err := Open(e, "/", delivery.Info{User: "anna", FrameMax: 131072, CancelNotify: true})
	must(t, err)
	t.Cleanup(c.Close)
	return e, c
}

func refused(t *testing.T, what string, err *amqp.Error) {
	t.Helper()
	if err == nil || err.Code != amqp.AccessRefused {
		t.Errorf("%s: %v, want ACCESS_REFUSED", what, err)
	}
}

// A right that is taken away or given counts for the next message, although its route is
// cached.
func TestRightsChangeForCachedRoutes(t *testing.T) {
	all := catalog.Permission{Configure: ".*", Write: ".*", Read: ".*"}
	e, c := limited(t, all)
	ch := c.OpenChannel(1)
	declare(t, ch, &wire.QueueDeclare{Queue: "q"})
	must(t, ch.DeclareExchange(&wire.ExchangeDeclare{Exchange: "events", Type: "topic"}))
	must(t, ch.BindQueue(&wire.QueueBind{Queue: "q", Exchange: "events", RoutingKey: "#"}))
	toDefault, toTopic := publishing{key: "q", id: 1}, publishing{exchange: "events", key: "a.b", id: 2}
	must(t, send(ch, toDefault))
	must(t, send(ch, toTopic))

	change(t, e, put(catalog.TopicPermission{Write: "^a$", Read: ""}.Entry("/", "anna", "events")))
	must(t, send(ch, toDefault))
	refused(t, "a key that is not allowed", send(ch, toTopic))
	refused(t, "the same again", send(ch, toTopic))
	refused(t, "binding to the exchange", ch.BindQueue(&wire.QueueBind{Queue: "q", Exchange: "events", RoutingKey: "a"}))

	change(t, e, put(catalog.Permission{Configure: ".*", Write: "^events$", Read: ".*"}.Entry("/", "anna")))
	refused(t, "the default exchange", send(ch, toDefault))
	change(t, e, put(all.Entry("/", "anna")), remove(catalog.TopicPermission{}.Entry("/", "anna", "events")))
	must(t, send(ch, toDefault))
	must(t, send(ch, toTopic))
	c.Flush()
	if n := e.Queue("/", "q").Status().Ready; n != 5 {
		t.Errorf("%d messages arrived, want 5", n)
	}
}

// Consumers of queues that may no longer be read are cancelled; what they have in hand
// can be acknowledged, or returns with the channel.
func TestRevokedConsumer(t *testing.T) {
	e, c := limited(t, catalog.Permission{Configure: ".*", Write: ".*", Read: ".*"})
	ch := c.OpenChannel(1)
	for _, name := range []string{"kept", "lost"} {
		declare(t, ch, &wire.QueueDeclare{Queue: name})
		consume(t, ch, Consume{Queue: name, Tag: name})
		for id := range uint64(2) {
			must(t, send(ch, publishing{key: name, id: id + 1}))
		}
		c.Flush()
	}
	drain(t, c)
	change(t, e, put(catalog.Permission{Write: ".*", Read: "^kept$"}.Entry("/", "anna")))
	var cancelled []string
	for _, r := range drain(t, c) {
		if m, ok := r.method.(*wire.BasicCancel); ok {
			cancelled = append(cancelled, m.ConsumerTag)
		}
	}
	if fmt.Sprint(cancelled) != "[lost]" {
		t.Errorf("cancelled: %q, want lost", cancelled)
	}
	must(t, send(ch, publishing{key: "lost", id: 3}))
	must(t, ch.Ack(3, false))
	c.Flush()
	if n := countOf[*wire.BasicDeliver](drain(t, c)); n != 0 {
		t.Errorf("%d messages were delivered to a cancelled consumer", n)
	}
	ch.Close()
	if n := e.Queue("/", "lost").Status().Ready; n != 2 {
		t.Errorf("%d messages are in the queue, want the one that was not acknowledged and the new one", n)
	}
}

func TestLimits(t *testing.T) {
	e, c := limited(t, catalog.Permission{Configure: ".*", Write: ".*", Read: ".*"})
	limit := func(kind catalog.Kind, name string, n int64) catalog.Entry {
		k := catalog.Key{Kind: kind, VHost: "/", Name: name}
		if kind == catalog.UserLimits {
			k = catalog.Key{Kind: kind, Name: "anna", Part: name}
		}
		return catalog.ValueEntry(k, n)
	}
	want := func(what string, err *amqp.Error, text string) {
		t.Helper()
		if got := fmt.Sprint(err); err == nil && text != "" || err != nil && got != text {
			t.Errorf("%s: %s, want %s", what, got, text)
		}
	}
	open := func() *amqp.Error {
		again, err := Open(e, "/", delivery.Info{User: "anna"})
		if err == nil {
			again.Close()
		}
		return err
	}
	change(t, e, put(limit(catalog.UserLimits, "max-connections", 2)))
	want("a second connection", open(), "")
	want("another after it has gone", open(), "")
	change(t, e, put(limit(catalog.UserLimits, "max-connections", 1)))
	want("one too many", open(), "NOT_ALLOWED - connection refused for user 'anna': user connection limit (1) is reached")
	change(t, e, put(limit(catalog.UserLimits, "max-connections", -1)), put(limit(catalog.VHostLimits, "max-connections", 1)))
	want("one too many there", open(), "NOT_ALLOWED - access to vhost '/' refused for user 'anna': connection limit (1) is reached")

	change(t, e, put(limit(catalog.UserLimits, "max-channels", 1)))
	want("a channel", c.RefusesGroup(), "")
	ch := c.OpenChannel(1)
	want("a second channel", c.RefusesGroup(),
		"NOT_ALLOWED - number of channels opened for user 'anna' has reached the maximum allowed user limit of 1")
	change(t, e, put(limit(catalog.VHostLimits, "max-queues", 1)))
	declare(t, ch, &wire.QueueDeclare{Queue: "a"})
	declare(t, ch, &wire.QueueDeclare{Queue: "a"})
	_, err := ch.DeclareQueue(&wire.QueueDeclare{Queue: "b"})
	want("a second queue", err, "PRECONDITION_FAILED - cannot declare queue 'b': queue limit in vhost '/' (1) is reached")
	ch.Close()
	want("a channel instead", c.RefusesGroup(), "")
}

// Permissions and limits survive a crash. So do queues above a limit that was set later,
// and the default type holds only for queues that are declared under it.
func TestRightsAndLimitsSurviveACrash(t *testing.T) {
	fsys := vfs.NewMem()
	e := openConfigured(t, fsys, catalog.VHost{}.Entry("/"), userEntry("guest"))
	_, ch := open(t, e)
	declare(t, ch, &wire.QueueDeclare{Queue: "classic", Durable: true})
	change(t, e, put(catalog.VHost{DefaultQueueType: "quorum"}.Entry("/")))
	declare(t, ch, &wire.QueueDeclare{Queue: "quorum", Durable: true})
	declare(t, ch, &wire.QueueDeclare{Queue: "short", Durable: true, AutoDelete: true})
	change(t, e, put(catalog.User{Hashing: catalog.SHA256}.Entry("anna")), put(catalog.Permission{Write: ".*"}.Entry("/", "anna")),
		put(catalog.TopicPermission{Write: "^mine", Read: ""}.Entry("/", "anna", "amq.topic")))
	change(t, e, put(catalog.ValueEntry(catalog.Key{Kind: catalog.VHostLimits, VHost: "/", Name: "max-queues"}, int64(0))))
	fsys = fsys.CrashClone(vfs.KeepNone, nil)
	e.Abandon()
	e = openConfigured(t, fsys, catalog.VHost{}.Entry("/"), userEntry("guest"))
	defer e.Abandon()
	for name, kind := range map[string]string{"classic": "classic", "quorum": "quorum", "short": "classic"} {
		q := e.Queue("/", name)
		if q == nil {
			t.Errorf("queue %s is lost", name)
			continue
		}
		if got := q.(*queues.Queue).Status().Def.Config.Type.String(); got != kind {
			t.Errorf("queue %s is a %s queue", name, got)
		}
	}
	_, ch = open(t, e)
	if _, err := ch.DeclareQueue(&wire.QueueDeclare{Queue: "more"}); err == nil {
		t.Error("the limit did not survive")
	}
	c, err := Open(e, "/", delivery.Info{User: "anna", FrameMax: 131072})
	must(t, err)
	ch = c.OpenChannel(1)
	must(t, send(ch, publishing{exchange: "amq.topic", key: "mine"}))
	refused(t, "another key", send(ch, publishing{exchange: "amq.topic", key: "yours"}))
	_, err = ch.Get("classic", true)
	refused(t, "reading", err)
}

// However a consumer's start and the loss of its right to read fall together, the queue
// has no consumer in the end.
func TestConsumersAndRevocationsAtOnce(t *testing.T) {
	all, none := catalog.Permission{Configure: ".*", Write: ".*", Read: ".*"}, catalog.Permission{Configure: ".*", Write: ".*"}
	e, c := limited(t, all)
	ch := c.OpenChannel(1)
	declare(t, ch, &wire.QueueDeclare{Queue: "q"})
	done := make(chan struct{})
	go func() {
		defer close(done)
		for range 60 {
			for _, p := range []catalog.Permission{none, all, none} {
				if err := e.ChangeCatalog(put(p.Entry("/", "anna"))); err != nil {
					t.Error(err)
				}
			}
		}
	}()
	for i, running := 0, true; running; i++ {
		select {
		case <-done:
			running = false
		default:
		}
		tag := fmt.Sprint(i % 10)
		ch.Cancel(tag)
		if err := ch.Consume(Consume{Queue: "q", Tag: tag, NoAck: true}); err != nil && err.Code != amqp.AccessRefused {
			t.Fatal(err)
		}
		must(t, send(ch, publishing{key: "q", id: 1}))
		c.Flush()
		drain(t, c)
	}
	if n := e.Queue("/", "q").Status().Consumers; n != 0 {
		t.Errorf("%d consumers are left without the right to read", n)
	}
}
