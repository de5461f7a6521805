package channel

import (
	"fmt"
	"testing"
	"time"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/catalog"
	"github.com/warrenmq/warren/internal/core/topology"
	"github.com/warrenmq/warren/internal/core/wire"
	"github.com/warrenmq/warren/internal/engine"
)

// setPolicy puts a policy for everything whose name has the pattern in it.
func setPolicy(t *testing.T, e *engine.Engine, kind catalog.Kind, name, pattern string, definition amqp.Table) {
	t.Helper()
	p := catalog.Policy{Pattern: pattern, ApplyTo: "all", Definition: definition}
	if err := e.ChangeCatalog(catalog.Change{Entry: p.Entry(kind, "/", name)}); err != nil {
		t.Fatal(err)
	}
}

func clearPolicy(t *testing.T, e *engine.Engine, kind catalog.Kind, name string) {
	t.Helper()
	key := catalog.Key{Kind: kind, VHost: "/", Name: name}
	if err := e.ChangeCatalog(catalog.Change{Entry: catalog.Entry{Key: key}, Delete: true}); err != nil {
		t.Fatal(err)
	}
}

// What follows from a policy follows before the change returns: dead letters move,
// timers are set, publishes are refused; and taking it away brings the old settings back.
func TestPolicyOfRunningQueue(t *testing.T) {
	clock := newHandClock()
	e := newTestEngine(t, engine.Config{Clock: clock})
	c, ch := open(t, e)
	declare(t, ch, &wire.QueueDeclare{Queue: "dead"})
	declare(t, ch, &wire.QueueDeclare{Queue: "q", Arguments: arguments("x-max-length", 4)})
	count := func(name string) uint32 {
		t.Helper()
		d, err := ch.DeclareQueue(&wire.QueueDeclare{Queue: name, Passive: true})
		must(t, err)
		return d.Messages
	}
	publish := func(id uint64) {
		t.Helper()
		must(t, send(ch, publishing{key: "q", id: id}))
		c.Flush()
	}
	want := func(q, dead uint32) {
		t.Helper()
		if gotQ, gotDead := count("q"), count("dead"); gotQ != q || gotDead != dead {
			t.Fatalf("q has %d and dead %d messages, want %d and %d", gotQ, gotDead, q, dead)
		}
	}
	for id := range uint64(4) {
		publish(id + 1)
	}
	toDead := arguments("dead-letter-exchange", "", "dead-letter-routing-key", "dead")
	setPolicy(t, e, catalog.OperatorPolicies, "o", "^q$", arguments("max-length", int64(2)))
	want(2, 0)
	clearPolicy(t, e, catalog.OperatorPolicies, "o")
	publish(5)
	setPolicy(t, e, catalog.Policies, "p", "^q$", toDead.Set("max-length", int64(1)))
	want(1, 2)

	setPolicy(t, e, catalog.Policies, "p", "^q$", toDead.Set("message-ttl", int64(1000)))
	publish(6)
	want(2, 2)
	clock.advance(2 * time.Second) // it is behind one that lives for ever
	want(2, 2)
	must(t, ch.DeclareExchange(&wire.ExchangeDeclare{Exchange: "x", Type: "fanout"}))
	setPolicy(t, e, catalog.Policies, "p", "^q$", arguments("max-length", int64(2), "overflow", "reject-publish"))
	publish(7)
	want(2, 2)

	must(t, ch.BindQueue(&wire.QueueBind{Queue: "dead", Exchange: "amq.fanout"}))
	setPolicy(t, e, catalog.Policies, "alternate", "^x", arguments("alternate-exchange", "amq.fanout"))
	for i, x := range []string{"x", "xlater"} { // one was there, one comes after
		if i > 0 {
			must(t, ch.DeclareExchange(&wire.ExchangeDeclare{Exchange: x, Type: "fanout"}))
		}
		must(t, send(ch, publishing{exchange: x, id: 7}))
		c.Flush()
	}
	want(2, 4)
	clearPolicy(t, e, catalog.Policies, "alternate")
	must(t, send(ch, publishing{exchange: "x", id: 8, mandatory: true}))
	c.Flush()
	if n := countOf[*wire.BasicReturn](drain(t, c)); n != 1 {
		t.Errorf("%d messages returned without the alternate exchange, want 1", n)
	}
	clearPolicy(t, e, catalog.Policies, "p")
	for id := range uint64(4) {
		publish(id + 10)
	}
	want(4, 4) // by its own argument again
}

// A queue that is declared while a policy applies has its settings from the start;
// one that expires by policy goes when its time is over.
func TestDeclaredUnderAPolicy(t *testing.T) {
	clock := newHandClock()
	e := newTestEngine(t, engine.Config{Clock: clock})
	_, ch := open(t, e)
	setPolicy(t, e, catalog.Policies, "p", "", arguments("expires", int64(5000)))
	declare(t, ch, &wire.QueueDeclare{Queue: "new"})
	clock.advance(4 * time.Second)
	if e.Queue("/", "new") == nil {
		t.Fatal("gone too early")
	}
	setPolicy(t, e, catalog.Policies, "p", "", arguments("expires", int64(60_000)))
	clock.advance(2 * time.Second)
	if e.Queue("/", "new") == nil {
		t.Fatal("it expired by the policy that was replaced")
	}
	setPolicy(t, e, catalog.Policies, "p", "", arguments("expires", int64(7000)))
	clock.advance(7*time.Second - time.Millisecond)
	if e.Queue("/", "new") == nil {
		t.Fatal("the time before the policy has counted")
	}
	clock.advance(2 * time.Millisecond)
	if q := e.Queue("/", "new"); q != nil {
		t.Fatalf("%s is still there", q.Name())
	}
}

// A policy that comes with many other definitions applies to what they declare and to
// what was there.
func TestPolicyInAnEdit(t *testing.T) {
	e := newTestEngine(t, engine.Config{})
	c, ch := open(t, e)
	declare(t, ch, &wire.QueueDeclare{Queue: "old"})
	for id := range uint64(5) {
		must(t, send(ch, publishing{key: "old", id: id + 1}))
	}
	c.Flush()
	err := e.Edit(func(x *engine.Edit) error {
		p := catalog.Policy{Pattern: ".", ApplyTo: "queues", Definition: arguments("max-length", int64(2))}
		if err := x.Put(p.Entry(catalog.Policies, "/", "p")); err != nil {
			return err
		}
		_, err := x.DeclareQueue("/", topology.DeclareQueue{Name: "new", Durable: true})
		if err != nil {
			return err
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	for id := range uint64(5) {
		must(t, send(ch, publishing{key: "new", id: id + 1}))
	}
	c.Flush()
	for _, name := range []string{"old", "new"} {
		if s := e.Queue("/", name).Status(); s.Ready != 2 || s.Policy != "p" {
			t.Errorf("%s has %d messages and policy %q", name, s.Ready, s.Policy)
		}
	}
}

// BenchmarkPolicyChange changes one of 20 policies while there are 10,000 queues, half of
// which it applies to.
func BenchmarkPolicyChange(b *testing.B) {
	e := newTestEngine(b, engine.Config{})
	_, ch := open(b, e)
	for i := range 10_000 {
		declare(b, ch, &wire.QueueDeclare{Queue: fmt.Sprint([]string{"orders.", "mails."}[i%2], i)})
	}
	set := func(name, pattern string, priority, length int64) {
		p := catalog.Policy{Pattern: pattern, ApplyTo: "queues", Priority: priority, Definition: arguments("max-length", length)}
		if err := e.ChangeCatalog(catalog.Change{Entry: p.Entry(catalog.Policies, "/", name)}); err != nil {
			b.Fatal(err)
		}
	}
	for i := range int64(19) {
		set(fmt.Sprint("other", i), fmt.Sprintf(`^(?!amq\.).*\.%dx$`, i), i+2, 1)
	}
	for n := int64(0); b.Loop(); n++ {
		set("orders", `^orders\.`, 1, 1000+n)
	}
}
