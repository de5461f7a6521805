package stomp

import (
	"slices"

	"github.com/warrenmq/warren/internal/core/message"
	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/engine"
	"github.com/warrenmq/warren/internal/engine/memory"
	"github.com/warrenmq/warren/internal/engine/queues"
)

// txEntryBytes is what a transaction, and each frame in it, counts besides its contents.
const txEntryBytes = 128

// transaction is what a client has sent since BEGIN. Nothing of it is in the engine before COMMIT.
type transaction struct {
	messages    []txMessage
	receipts    []string // of the messages
	settlements []settlement
	bytes       int
	spoiled     bool // one of its frames was refused, so the rest must not be committed
}

type txMessage struct {
	to  destination
	rec message.Record // a copy
}

// transactionOf returns nil if the frame names none.
func (c *conn) transactionOf(f *frame) (*transaction, *failure) {
	name, ok := f.get("transaction")
	tx := c.transactions[string(name)]
	switch {
	case !ok:
		return nil, nil
	case tx == nil:
		return nil, refuse("Bad transaction", "Invalid transaction identifier: %q\n", name)
	}
	return tx, nil
}

func transactionName(f *frame) (string, *failure) {
	name, ok := f.get("transaction")
	if !ok {
		return "", refuse("Missing transaction", "%q must include a 'transaction' header\n", f.command)
	}
	return string(name), nil
}

func (c *conn) grow(tx *transaction, bytes int) *failure {
	tx.bytes += txEntryBytes + bytes
	if c.txBytes += txEntryBytes + bytes; c.txBytes > memory.MaxTxBytes {
		return fatal("Bad transaction", "The open transactions are larger than %d bytes\n", memory.MaxTxBytes)
	}
	return nil
}

func (c *conn) begin(f *frame) *failure {
	name, err := transactionName(f)
	if err != nil {
		return err
	}
	if c.transactions[name] != nil {
		return refuse("Bad transaction", "The transaction %q is already open\n", name)
	}
	if c.transactions == nil {
		c.transactions = make(map[string]*transaction)
	}
	c.transactions[name] = &transaction{}
	if err = c.grow(c.transactions[name], len(name)); err == nil {
		c.receipt(f)
	}
	return err
}

func (c *conn) sendLater(tx *transaction, f *frame, to destination, rec message.Record) *failure {
	tx.messages = append(tx.messages, txMessage{to, slices.Clone(rec)})
	id, ok := f.get("receipt")
	if ok {
		tx.receipts = append(tx.receipts, string(id))
	}
	return c.grow(tx, len(rec)+len(id))
}

// takeTransaction ends the transaction that a frame names.
func (c *conn) takeTransaction(f *frame) (*transaction, *failure) {
	name, err := transactionName(f)
	if err != nil {
		return nil, err
	}
	tx, err := c.transactionOf(f)
	if err == nil {
		delete(c.transactions, name)
		c.txBytes -= tx.bytes
	}
	return tx, err
}

func (c *conn) abort(f *frame) *failure {
	_, err := c.takeTransaction(f)
	if err == nil {
		c.receipt(f)
	}
	return err
}

// commitsMessages reports whether a frame has to wait for the end of an alarm although it is no SEND.
func (c *conn) commitsMessages(f *frame) bool {
	name, _ := f.get("transaction")
	tx := c.transactions[string(name)]
	return string(f.command) == "COMMIT" && tx != nil && len(tx.messages) > 0
}

// commit stores the messages first, and settles only if that has succeeded. So a client that consumes one message and
// sends another loses neither to a full queue. If a COMMIT fails, the connection ends and its deliveries return.
func (c *conn) commit(f *frame) *failure {
	tx, err := c.takeTransaction(f)
	if err != nil {
		return err
	}
	if tx.spoiled {
		return fatal("Bad transaction", "Nothing was committed, because a frame of the transaction was refused\n")
	}
	if len(tx.messages) > 0 {
		if err := c.store(tx.messages); err != nil {
			return err
		}
	}
	for _, s := range tx.settlements {
		if err := c.settle(s); err != nil {
			return err
		}
	}
	c.session.Flush()
	for _, id := range tx.receipts {
		c.replies.add(reply{after: c.published, receipt: id})
	}
	c.receipt(f)
	return nil
}

// store publishes messages in one transaction of the engine, and waits until they are safe.
func (c *conn) store(messages []txMessage) *failure {
	c.changeTopology()
	var sink txSink
	p := c.session.NewPublisher(&sink, channel)
	defer p.Close()
	_ = p.SelectTx()                       // fails only with confirms
	defer func() { _, _ = p.Rollback() }() // of what was not committed
	for _, m := range messages {
		if m.to.isQueue() && c.session.Unrouted(m.rec) {
			q, ok := c.declared[m.to.key]
			if !ok || m.to.kind != ownQueue {
				return fatal("Message not stored", "Nothing was committed, because the queue '%s' does not exist\n", m.to.key)
			}
			if err := c.declareShared(q); err != nil {
				return err
			}
		}
		if err := c.publish(p, m.rec, m.to.isQueue()); err != nil {
			return err
		}
	}
	if err := p.CommitTx(func([]queues.Out) {}, func() {}); err != nil {
		return fromEngine(err)
	}
	if sink.returned {
		return fatal("Message not stored", "A queue was deleted during the commit\n")
	}
	return nil
}

// txSink implements engine.PublishSink for a COMMIT. It is called only during CommitTx.
type txSink struct{ returned bool }

func (s *txSink) Returned(uint64, status.Result, queues.Message) { s.returned = true }
func (*txSink) Confirmed([]engine.Outcome) bool                  { return true }
func (*txSink) Reply(queues.Message)                             {}
