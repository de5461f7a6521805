package channel

import (
	"strings"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/engine"
	"github.com/warrenmq/warren/internal/engine/memory"
	"github.com/warrenmq/warren/internal/engine/queues"
)

// consumeReply starts the channel's consumer of direct replies.
func (ch *Channel) consumeReply(r Consume) *amqp.Error {
	switch {
	case !r.NoAck:
		return amqp.ChannelError(amqp.PreconditionFailed, "reply consumer cannot acknowledge")
	case ch.hasReply:
		return amqp.ChannelError(amqp.PreconditionFailed, "reply consumer already set")
	}
	if r.Tag == "" {
		r.Tag = engine.ServerName("amq.ctag-")
	}
	ch.setReply(true, r.Tag)
	ch.OpenReplies()
	if r.OnOk != nil {
		r.OnOk(r.Tag)
	}
	return nil
}

func (ch *Channel) cancelReply(tag string) bool {
	if !ch.hasReply || ch.replyTag != tag {
		return false
	}
	ch.CloseReplies()
	ch.setReply(false, "")
	return true
}

// setReply changes what Reply reads, under the same lock.
func (ch *Channel) setReply(has bool, tag string) {
	ch.conn.Out.mu.Lock()
	defer ch.conn.Out.mu.Unlock()
	ch.hasReply, ch.replyTag = has, tag
}

// Reply implements engine.PublishSink. It sends a direct reply to the client that waits for it. The
// reply is lost if the channel is closed or the client does not read (at most once). The
// publisher's confirm does not depend on that.
func (ch *Channel) Reply(m queues.Message) {
	o := ch.conn.Out
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.closed || ch.closed || !ch.hasReply || o.held.Load() > memory.OutputHardCapBytes {
		return
	}
	before := len(o.buf)
	o.buf = m.Record.AppendDeliver(o.buf, ch.target, ch.replyTag, ch.unacked.Skip(), false)
	ch.sent(m, before)
}

// Returned implements engine.PublishSink. It sends basic.return.
func (ch *Channel) Returned(_ uint64, why status.Result, m queues.Message) {
	text := "NO_ROUTE"
	if why == status.Duplicate {
		text = "DUPLICATE"
	}
	o := ch.conn.Out
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.closed {
		return
	}
	before := len(o.buf)
	o.buf = m.Record.AppendReturn(o.buf, ch.target, amqp.NoRoute, text)
	ch.sent(m, before)
}

// sent counts the message that was appended to the write queue, and adds the body if that is in a
// blob. Called with the write queue's lock held.
func (ch *Channel) sent(m queues.Message, before int) {
	o := ch.conn.Out
	o.held.Add(int64(len(o.buf) - before))
	if m.Blob != nil {
		o.held.Add(o.stream(m.Blob, m.BodyBytes, ch.target, ch.conn.logger))
	}
	o.wake()
}

// isReplyAddress reports whether a queue's name is the pseudo queue of direct replies, or a reply
// address.
func isReplyAddress(name string) bool {
	return name == engine.DirectReplyTo || strings.HasPrefix(name, engine.DirectReplyTo+".")
}

// probeReply answers the declaration of a reply address. Clients use that to ask whether the
// requester is still there.
func (ch *Channel) probeReply(name string) (engine.Declared, *amqp.Error) {
	if !ch.conn.HasReplies(name) {
		return engine.Declared{}, ch.conn.NoQueue(name)
	}
	return engine.Declared{Name: name, Consumers: 1}, nil
}
