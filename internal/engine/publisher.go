package engine

import (
	"sync"
	"sync/atomic"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/session"
	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/engine/queues"
)

// Outcome says what has become of a run of publishes. They are numbered from 1, once the publisher confirms.
type Outcome = session.Outcome

// PublishSink is told what becomes of a Publisher's messages. Its methods may be called by any goroutine, and with the
// locks of queues held, so they must not block.
type PublishSink interface {
	// Returned gives back a message that no queue has stored: a mandatory one that is Unroutable, or the copy of a
	// moved message that is Unroutable or a Duplicate. It comes before the outcome of seq, which is 0 if the publisher
	// does not confirm.
	Returned(seq uint64, why status.Result, m queues.Message)
	// Confirmed tells outcomes, in order, when they are durable. There may be none. It returns false if nobody listens
	// any more.
	Confirmed([]Outcome) (open bool)
	// Reply sends a direct reply to the client, or drops it.
	Reply(queues.Message)
}

// Publisher is the publishing side of a channel. It takes the channel's messages and sends their
// confirms. Only the connection's reader calls its methods, unless they say otherwise.
type Publisher struct {
	c       *Session
	sink    PublishSink
	channel uint16

	confirmMu  sync.Mutex // guards confirms and outcomes against the committer
	confirms   session.Confirms
	outcomes   []Outcome
	confirming atomic.Bool // written by the reader
	missed     []Outcome   // the publishes of the current batch, or transaction, that were not accepted
	inBatch    bool        // has publishes to confirm in the current batch

	upload        *upload // for the body that is arriving, nil if it goes to no blob
	tx            *tx
	transactional atomic.Bool // tx is not nil
	replyToken    string      // of direct replies, empty without a consumer of them

	published, returned, dropped atomic.Uint64
}

// NewPublisher makes the publisher of the channel with this number. Close ends it.
func (c *Session) NewPublisher(sink PublishSink, channel uint16) *Publisher {
	return &Publisher{c: c, sink: sink, channel: channel}
}

// Close ends the publisher. Its publishes have to be flushed first.
func (p *Publisher) Close() {
	p.endUpload()
	p.CloseReplies()
	p.c.e.waitingMu.Lock()
	delete(p.c.e.waiting, p)
	p.c.e.waitingMu.Unlock()
}

// SelectConfirm turns on publisher confirms (confirm.select).
func (p *Publisher) SelectConfirm() *amqp.Error {
	if p.tx != nil {
		return amqp.ChannelError(amqp.PreconditionFailed, "cannot switch from tx to confirm mode")
	}
	p.confirming.Store(true)
	return nil
}

// PublisherStatus is the current status of a publisher.
type PublisherStatus struct {
	Confirming, Transactional    bool
	Published, Returned, Dropped uint64
	Confirmed                    uint64 // publishes that have been answered
	Unconfirmed                  uint64 // publishes that wait for a position in the log
}

// PublisherStatus returns the publisher's status. It may be called by any goroutine.
func (p *Publisher) PublisherStatus() PublisherStatus {
	s := PublisherStatus{
		Confirming: p.confirming.Load(), Transactional: p.transactional.Load(),
		Published: p.published.Load(), Returned: p.returned.Load(), Dropped: p.dropped.Load(),
	}
	p.confirmMu.Lock()
	s.Confirmed, s.Unconfirmed = p.confirms.Settled(), p.confirms.Awaiting()
	p.confirmMu.Unlock()
	return s
}
