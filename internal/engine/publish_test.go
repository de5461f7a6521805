package engine

import (
	"syscall"
	"testing"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/exchange"
	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/core/topology"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

func TestPublishesTakeEffectAtTheFlush(t *testing.T) {
	c := begin(t, nil)
	c.queue("q")
	c.publish(msg{key: "q", word: "a"}, msg{key: "q", word: "b"})
	c.holds("q")
	c.Flush()
	c.holds("q", "a", "b")
	c.hasHeardNothing()
}

func TestAQueueKeepsTheOrderOfPublishesOverAllRoutes(t *testing.T) {
	c := begin(t, nil)
	c.queue("q")
	c.queue("other")
	c.exchange("one", nil, "q")
	c.exchange("both", nil, "q", "other")
	c.exchange("once", table(exchange.DedupArg, true), "q")
	c.send(msg{key: "q", word: "a"}, msg{exchange: "one", word: "b"}, msg{key: "other", word: "c"}, msg{key: "q", word: "d"},
		msg{exchange: "both", word: "e"}, msg{key: "q", word: "f"}, withValue("g", "1"), msg{key: "q", word: "h"})
	c.holds("q", "a", "b", "d", "e", "f", "g", "h")
	c.holds("other", "c", "e")
}

func TestARouteFollowsTheBindings(t *testing.T) {
	c := begin(t, nil)
	c.queue("q")
	c.send(msg{exchange: "amq.fanout", word: "before"})
	c.must(c.Bind(topology.Binding{Source: "amq.fanout", Kind: exchange.Queue, Dest: "q"}))
	c.send(msg{exchange: "amq.fanout", word: "after"})
	c.holds("q", "after")
}

func TestEachPublishGetsItsOutcomeInOrder(t *testing.T) {
	c := begin(t, nil)
	c.queue("q", "x-max-length", int64(2), "x-overflow", "reject-publish")
	c.exchange("once", table(exchange.DedupArg, true), "q")
	c.must(c.p.SelectConfirm())
	c.send(withValue("a", "1"), withValue("b", "1"), msg{key: "nowhere", word: "c"}, msg{key: "q", word: "d"}, msg{key: "q", word: "e"})
	c.hears("1 accepted", "2 duplicate", "3 unroutable", "4 accepted", "5 refused")
	c.holds("q", "a", "d")
}

func TestAMandatoryMessageReturnsBeforeItsOutcome(t *testing.T) {
	c := begin(t, nil)
	c.send(msg{key: "nowhere", word: "a", mandatory: true})
	c.hears("return 0 unroutable a")
	c.must(c.p.SelectConfirm())
	c.send(msg{key: "nowhere", word: "b", mandatory: true})
	c.hears("return 1 unroutable b", "1 unroutable")
}

func TestAQueueThatIsDeletedBeforeTheFlushAcceptsNothing(t *testing.T) {
	c := begin(t, nil)
	c.queue("q")
	c.must(c.p.SelectConfirm())
	c.publish(msg{key: "q", word: "a", mandatory: true})
	c.must(connect(t, c.e, status.AMQP091).DeleteQueue("q", false, false, func(uint32) {}))
	c.Flush()
	c.hears("return 1 unroutable a", "1 unroutable")
}

// Whichever way a message takes at the end, it passes the same checks and reaches the same places.
func TestAllKindsOfPublishingShareOnePath(t *testing.T) {
	for name, kind := range map[string]struct {
		tx    bool
		value []any
	}{"plain": {}, "transaction": {tx: true}, "deduplicated": {value: []any{exchange.DedupHeader, "1"}}} {
		t.Run(name, func(t *testing.T) {
			disk := vfs.NewMem()
			c := begin(t, disk)
			c.queue("classic")
			c.queue("quorum", "x-queue-type", "quorum")
			c.queue("later")
			c.exchange("x", table(exchange.DedupArg, true), "classic", "quorum")
			c.exchange("delays", table(exchange.DelayedArg, true), "later")
			c.must(c.Bind(topology.Binding{Source: "x", Kind: exchange.Exchange, Dest: "delays"}))
			if kind.tx {
				c.must(c.p.SelectTx())
			} else {
				c.must(c.p.SelectConfirm())
			}
			m := msg{exchange: "x", word: "a", transient: true, headers: table(append(kind.value, "x-delay", int64(3_600_000))...)}
			bad := m
			bad.exchange = "missing"
			c.fails(bad.publishWith(c.p), amqp.NotFound, "no exchange 'missing'")
			bad = m
			bad.expiration = "soon"
			c.fails(bad.publishWith(c.p), amqp.PreconditionFailed, "invalid expiration")
			if c.send(m); kind.tx {
				c.must(c.commit(c.p))
				c.hears("committed")
			} else {
				c.hears("1 accepted")
			}
			c.holds("classic", "a")
			if n := c.e.ExchangeCounts("/", c.e.Exchange("/", "x")); n.In != 1 || n.Out != 2 {
				t.Errorf("the exchange counts %d in and %d out, want 1 and 2", n.In, n.Out)
			}
			c = afterPowerLoss(t, disk)
			c.holds("classic")
			c.holds("quorum", "a") // it keeps transient messages, and so does an exchange that delays them
			c.holds(c.e.Exchange("/", "delays").DelaysIn(), "a")
			c.holds("later")
		})
	}
}

func TestAConfirmWaitsForTheSync(t *testing.T) {
	mem := vfs.NewMem()
	disk := vfs.NewFault(mem)
	c := begin(t, disk)
	c.queue("q")
	c.must(c.p.SelectConfirm())
	syncing, release := hold(t, disk, vfs.OpDatasync)
	c.send(msg{key: "q", word: "a"})
	await(t, "the sync", syncing)
	c.send(msg{key: "q", word: "b", transient: true}) // it needs no disk, but must not overtake
	c.hasHeardNothing()
	afterPowerLoss(t, mem).holds("q")

	other := connect(t, c.e, status.AMQP091)
	other.must(other.p.SelectConfirm())
	other.send(msg{key: "q", word: "c", transient: true})
	other.hears("1 accepted")

	release()
	c.hears("1 accepted", "2 accepted")
	afterPowerLoss(t, mem).holds("q", "a")
}

func TestNothingIsConfirmedAfterAFailedSync(t *testing.T) {
	disk, failed := vfs.NewFault(vfs.NewMem()), make(chan error, 1)
	config := configFor(disk)
	config.Disk.OnFailure = func(err error) { failed <- err }
	e, err := New(config)
	if err != nil {
		t.Fatal(err)
	}
	defer e.Abandon()
	c := connect(t, e, status.AMQP091)
	c.queue("q")
	c.must(c.p.SelectConfirm())
	disk.Add(vfs.Rule{Kinds: vfs.OpDatasync, Nth: 1, Err: syscall.EIO})
	c.send(msg{key: "q", word: "a"})
	if await(t, "the failure", failed) == nil || e.Err() == nil {
		t.Error("the engine does not say that it has failed")
	}
	c.send(msg{key: "q", word: "b"})
	c.hasHeardNothing()
}

func TestADirectReplyPassesNoQueue(t *testing.T) {
	c := begin(t, nil)
	c.queue("requests")
	request := msg{key: "requests", word: "question", replyTo: DirectReplyTo}
	c.fails(request.publishWith(c.p), amqp.PreconditionFailed, "fast reply consumer does not exist")
	c.p.OpenReplies()
	c.send(request)
	connect(t, c.e, status.AMQP091).send(msg{key: c.p.ReplyAddress(), word: "answer"})
	c.hears("reply answer")
}

func withValue(word, value string) msg {
	return msg{exchange: "once", word: word, headers: table(exchange.DedupHeader, value)}
}

func TestADuplicateIsConfirmedOnlyWhenItsTwinIsDurable(t *testing.T) {
	mem := vfs.NewMem()
	disk := vfs.NewFault(mem)
	c := begin(t, disk)
	c.queue("q")
	c.exchange("once", table(exchange.DedupArg, true), "q")
	c.must(c.p.SelectConfirm())
	syncing, release := hold(t, disk, vfs.OpDatasync)
	c.send(withValue("first", "1"))
	await(t, "the sync", syncing)
	other := connect(t, c.e, status.AMQP091)
	other.must(other.p.SelectConfirm())
	other.send(withValue("second", "1"))
	other.hasHeardNothing()
	release()
	other.hears("1 duplicate")

	c = afterPowerLoss(t, mem)
	c.send(withValue("third", "1"), withValue("new", "2"))
	c.holds("q", "first", "new")
}

func TestARefusedMessageIsNoDuplicateOfItself(t *testing.T) {
	c := begin(t, nil)
	c.queue("q", "x-max-length", int64(1), "x-overflow", "reject-publish")
	c.exchange("once", table(exchange.DedupArg, true), "q")
	c.must(c.p.SelectConfirm())
	c.send(withValue("a", "1"), withValue("b", "2"))
	c.must(c.get("q"))
	c.send(withValue("b", "2"))
	c.hears("1 accepted", "2 refused", "got a", "3 accepted")
}

func TestAQueueTakesAValueAgainOnceItsMessageIsAcknowledged(t *testing.T) {
	c := begin(t, nil)
	c.queue("q", exchange.DedupArg, true)
	c.exchange("once", nil, "q")
	c.consume("q", consumer{})
	c.send(withValue("a", "1"), withValue("b", "1"))
	c.Ack(c.received())
	c.send(withValue("c", "1")) // in the same batch as the ack
	c.hears("deliver a", "deliver c")
}

func TestCountersKnowTheProtocol(t *testing.T) {
	publisher := begin(t, nil)
	e := publisher.e
	publisher.queue("q")
	stomp := connect(t, e, status.STOMP)
	stomp.send(msg{key: "q", word: "a"})
	stomp.must(stomp.get("q"))
	stomp.consume("q", consumer{})
	publisher.send(msg{key: "q", word: "b"}, msg{key: "q", word: "c"}) // its worker delivers them
	list := stomp.received()
	stomp.CountAcked(list)
	stomp.Ack(list)
	stomp.Flush()
	e.CountDecoderPanic(status.STOMP)

	s := e.VHostStatus("/")
	for p, want := range map[status.Protocol][6]uint64{status.AMQP091: {1, 0, 2, 0, 0, 0}, status.STOMP: {1, 1, 1, 1, 2, 2}} {
		n, out := s.ByProtocol[p], s.ByProtocol[p].ByType[topology.Classic]
		got := [6]uint64{uint64(n.Connections), uint64(n.Consumers), n.Published[status.Publish], out[status.GetNoAck], out[status.Deliver], out[status.Ack]}
		if got != want {
			t.Errorf("%s: connections, consumers, publishes, polls, deliveries and acks are %v, want %v", p, got, want)
		}
	}
	if s.Counts[status.Publish] != 3 || s.Counts[status.Deliver] != 2 {
		t.Errorf("the totals are %v", s.Counts)
	}
	if n := e.NodeStatus().Churn.DecoderPanics; n[status.STOMP] != 1 || n[status.AMQP091] != 0 {
		t.Errorf("panics: %v", n)
	}
}

func TestASessionTakesItsExclusiveQueuesAlong(t *testing.T) {
	owner := begin(t, nil)
	_, err := owner.DeclareQueue(topology.DeclareQueue{Name: "mine", Exclusive: true})
	owner.must(err)
	other := connect(t, owner.e, status.STOMP)
	other.fails(other.get("mine"), amqp.ResourceLocked, "exclusive access")
	if !owner.Leave() || owner.Leave() {
		t.Error("a session has to leave exactly once")
	}
	owner.DeleteExclusive()
	other.fails(other.get("mine"), amqp.NotFound, "no queue 'mine'")
	if list := other.e.Connections(); len(list) != 1 || list[0].Client().ID != other.ID {
		t.Errorf("the connections are %v", list)
	}
}
