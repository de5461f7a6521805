package engine

import (
	"testing"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/exchange"
	"github.com/warrenmq/warren/internal/engine/memory"
	"github.com/warrenmq/warren/internal/engine/queues"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

// TestTransactionOfAcks: what is settled counts, too, and all of it returns with the channel.
func TestTransactionOfAcks(t *testing.T) {
	e, err := New(Config{})
	if err != nil {
		t.Fatal(err)
	}
	defer e.Close()
	acks := tx{alarm: e.rt.Alarm}
	if err := acks.settle(make([]queues.Out, memory.MaxTxBytes/txSettledBytes), queues.Ack); err != nil {
		t.Fatal(err)
	}
	if err := acks.settle(make([]queues.Out, 1), queues.Ack); err == nil || err.Code != amqp.PreconditionFailed {
		t.Errorf("one ack too many: %v", err)
	}
	p := &Publisher{tx: &acks}
	if back, _ := p.Rollback(); len(back) != memory.MaxTxBytes/txSettledBytes+1 {
		t.Errorf("%d deliveries return with the channel", len(back))
	}
}

func TestATransactionIsDurableAsAWholeWhenItIsCommitted(t *testing.T) {
	mem := vfs.NewMem()
	disk := vfs.NewFault(mem)
	c := begin(t, disk)
	c.queue("in")
	c.queue("out")
	c.must(c.p.SelectConfirm())
	c.send(msg{key: "in", word: "order"})
	c.hears("1 accepted")
	c.consume("in", consumer{})
	c.hears("deliver order")
	c.must(c.settled())

	tx := c.NewPublisher(c, 1)
	c.must(tx.SelectTx())
	c.must(msg{key: "out", word: "invoice"}.publishWith(tx))
	c.must(tx.SettleInTx(c.received(), queues.Ack))
	c.Flush()
	c.holds("in", "order")
	c.holds("out")

	syncing, release := hold(t, disk, vfs.OpDatasync)
	done := make(chan *amqp.Error, 1)
	go func() { done <- c.commit(tx) }()
	await(t, "the sync", syncing)
	c.hasHeardNothing()
	before := afterPowerLoss(t, mem)
	before.holds("in", "order")
	before.holds("out")

	release()
	c.hears("committed")
	after := afterPowerLoss(t, mem)
	after.holds("in")
	after.holds("out", "invoice")
	c.must(await(t, "the commit", done))
}

func TestARollbackDropsPublishesAndGivesBackDeliveries(t *testing.T) {
	c := begin(t, nil)
	c.queue("q")
	c.consume("q", consumer{})
	c.send(msg{key: "q", word: "a"})
	c.must(c.p.SelectTx())
	c.must(c.p.SettleInTx(c.received(), queues.Ack))
	c.send(msg{key: "q", word: "b"})
	back, err := c.p.Rollback()
	c.must(err)
	if len(back) != 1 {
		t.Errorf("%d deliveries come back, want 1", len(back))
	}
	c.must(c.commit(c.p))
	c.holds("q", "a")
}

func TestTransactionsOfOneSessionTakeEffectInTheOrderOfTheirCommits(t *testing.T) {
	c := begin(t, nil)
	c.queue("q")
	first, second := c.NewPublisher(c, 1), c.NewPublisher(c, 1)
	c.must(first.SelectTx())
	c.must(second.SelectTx())
	c.must(msg{key: "q", word: "first"}.publishWith(first))
	c.must(msg{key: "q", word: "second"}.publishWith(second))
	c.publish(msg{key: "q", word: "outside"})
	c.must(c.commit(second))
	c.must(c.commit(first))
	c.holds("q", "outside", "second", "first")
}

func TestAMandatoryMessageReturnsAtTheCommit(t *testing.T) {
	c := begin(t, nil)
	c.must(c.p.SelectTx())
	c.send(msg{key: "nowhere", word: "a", mandatory: true})
	c.hasHeardNothing()
	c.must(c.commit(c.p))
	c.hears("return 0 unroutable a", "committed")
}

func TestACommitFailsIfAQueueRefuses(t *testing.T) {
	c := begin(t, nil)
	c.queue("q", "x-max-length", int64(1), "x-overflow", "reject-publish")
	c.must(c.p.SelectTx())
	c.send(msg{key: "q", word: "a"}, msg{key: "q", word: "b"})
	c.fails(c.commit(c.p), amqp.PreconditionFailed, "partial tx completion")
	c.hasHeardNothing()
	c.holds("q", "a")
}

func TestWhatATransactionCannotDo(t *testing.T) {
	c := begin(t, nil)
	c.exchange("once", table(exchange.DedupArg, true))
	c.fails(c.commit(c.p), amqp.PreconditionFailed, "not transactional")
	c.must(c.p.SelectTx())
	c.fails(c.p.SelectConfirm(), amqp.PreconditionFailed, "from tx to confirm")
	c.fails(withValue("a", "1").publishWith(c.p), amqp.PreconditionFailed, "removes duplicates")
}
