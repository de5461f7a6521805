package channel

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/catalog"
	"github.com/warrenmq/warren/internal/core/queue"
	"github.com/warrenmq/warren/internal/core/wire"
	"github.com/warrenmq/warren/internal/engine"
	"github.com/warrenmq/warren/internal/storage/store"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

// notesFixture has every kind of note in version 0, a message that has come back to its held key, and a binding
// without a destination. TestMakeFixture makes it, and test/e2e gives it to a version that knows none of these.
const notesFixture = "testdata/data-v4-format3-notes"

func fillWithNotes(t *testing.T, fsys vfs.FS) {
	e := openDurable(t, fsys)
	conn, ch := open(t, e)
	must(t, ch.DeclareExchange(&wire.ExchangeDeclare{Exchange: "deaths", Type: "fanout", Durable: true}))
	must(t, ch.DeclareExchange(&wire.ExchangeDeclare{Exchange: "passing", Type: "fanout", Durable: true, AutoDelete: true}))
	for _, q := range []wire.QueueDeclare{
		{Queue: "turns"}, {Queue: "parked"}, {Queue: "letters"}, {Queue: "roomy"},
		{Queue: "full", Arguments: arguments("x-max-length", 1, "x-overflow", "reject-publish")},
		{Queue: "small", Arguments: arguments("x-max-length", 1, "x-parking-queue", "parked")},
		{Queue: "source", Arguments: arguments("x-queue-type", "quorum", "x-overflow", "reject-publish",
			"x-dead-letter-exchange", "deaths", "x-dead-letter-strategy", "at-least-once")},
		{Queue: "keyed", Arguments: arguments("x-key", "tenant", "x-key-on-dead", "hold",
			"x-dead-letter-exchange", "", "x-dead-letter-routing-key", "letters")},
	} {
		q.Durable = true
		declare(t, ch, &q)
	}
	declare(t, ch, &wire.QueueDeclare{Queue: "exclusive", Exclusive: true})
	must(t, ch.BindQueue(&wire.QueueBind{Queue: "exclusive", Exchange: "passing"}))
	must(t, ch.BindQueue(&wire.QueueBind{Queue: "roomy", Exchange: "deaths"}))
	must(t, ch.BindQueue(&wire.QueueBind{Queue: "full", Exchange: "deaths"}))
	id := uint64(0)
	publish := func(queue string, headers ...any) {
		id++
		must(t, send(ch, publishing{id: id, persistent: true, key: queue, headers: arguments(append(headers, "tenant", "a")...)}))
		conn.Flush()
	}
	reject := func(queue string) {
		_, err := ch.Get(queue, false)
		must(t, err)
		for _, r := range drain(t, conn) {
			if m, is := r.method.(*wire.BasicGetOk); is {
				must(t, ch.Nack(m.DeliveryTag, false, false))
			}
		}
		conn.Flush()
	}
	publish("turns") // 1 and 2 are older than the policy
	publish("turns")
	change(t, e, put(catalog.Entry{Key: catalog.Key{Kind: catalog.Policies, VHost: "/", Name: "turns"}, Value: amqp.Table{
		{Key: "pattern", Value: "^turns$"}, {Key: "apply-to", Value: "queues"}, {Key: "definition", Value: amqp.Table{{Key: "key", Value: "tenant"}}}}}))
	publish("turns")
	publish("small") // 4 is parked, and after the deletion only a note says so
	publish("small")
	must(t, ch.DeleteQueue(&wire.QueueDelete{Queue: "small"}, func(uint32) {}))
	publish("full")
	publish("source") // 7 gets to "roomy", and waits for "full"
	reject("source")
	publish("keyed") // 8 dies, 9 waits for its key, and 10 comes back in its place
	publish("keyed")
	reject("keyed")
	publish("keyed", "wrn-generation", 1)
	must(t, settled(e))
	if err := probe(e).Janitor().Checkpoint(func() bool { return false }); err != nil {
		t.Fatal(err)
	}
	publish("turns")
	must(t, settled(e))
	e.Abandon()
}

// notesIn lists what the queues know besides their messages.
func notesIn(e *engine.Engine) string {
	var lines []string
	for _, q := range probe(e).Queues() {
		for _, h := range walkAll(q) {
			if h.Entry.Flags.CameBack() {
				lines = append(lines, q.Name()+" back")
			}
		}
		q.Locked(func(m *queue.Machine) {
			var at queue.NoteCursor
			var facts []queue.Fact
			for more := true; more; {
				facts, more = m.TakeNotes(&at, facts)
			}
			for _, f := range facts {
				lines = append(lines, fmt.Sprintf("%s %s %x", q.Name(), f.NoteKind(), f.Note))
			}
		})
	}
	for _, d := range probe(e).Definitions("/") {
		if d.Name == "passing" {
			lines = append(lines, "passing is left")
		}
	}
	slices.Sort(lines)
	return strings.Join(lines, ", ")
}

const (
	fixtureArrival = "source arrival 4, "
	fixtureNotes   = "keyed back, parked parking 1, " + fixtureArrival + "turns era 2, turns layout 6c56d6f86ecb51"
)

func TestAStartFindsTheNotesOfTheFixture(t *testing.T) {
	fsys := vfs.NewMem()
	loadDir(t, fsys, notesFixture)
	for _, when := range []string{"at first", "after a checkpoint"} {
		e := openDurable(t, fsys)
		if got := notesIn(e); got != fixtureNotes {
			t.Errorf("%s: %s", when, got)
		}
		if err := probe(e).Janitor().Checkpoint(func() bool { return false }); err != nil {
			t.Fatal(err)
		}
		e.Abandon()
	}
}

// After damage, nobody knows whether a target still has its copy of a dead letter, or an exchange had other bindings.
func TestSalvageKeepsTheNotesThatDamageCannotMakeWrong(t *testing.T) {
	for _, damaged := range []bool{false, true} {
		fsys := vfs.NewMem()
		loadDir(t, fsys, notesFixture)
		in, err := store.Inspect(fsys, "/data")
		if err != nil || in.Damaged() || len(in.Bindings) != 2 {
			t.Fatalf("%+v, %v: want a whole directory with two bindings", in, err)
		}
		want := fixtureNotes
		if damaged {
			in.Queues[0].Unreadable = []store.Unreadable{{File: "log-00000001"}}
			want = strings.NewReplacer(fixtureArrival, "passing is left, ").Replace(want)
		}
		if err := in.Salvage("/salvaged"); err != nil {
			t.Fatal(err)
		}
		in.Close()
		config := durableConfig(fsys, newHandClock())
		config.Disk.Dir = "/salvaged"
		e, err := engine.New(config)
		if err != nil {
			t.Fatal(err)
		}
		if got := notesIn(e); got != want {
			t.Errorf("damaged %t: %s\nwant %s", damaged, got, want)
		}
		e.Abandon()
	}
}
