package channel

import (
	"strings"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/engine"
)

// consumeReply starts the channel's consumer of direct replies.
func (ch *Channel) consumeReply(r Consume) *amqp.Error {
	switch {
	case !r.NoAck:
		return amqp.ChannelError(amqp.PreconditionFailed, "reply consumer cannot acknowledge")
	case ch.replyTag != "":
		return amqp.ChannelError(amqp.PreconditionFailed, "reply consumer already set")
	}
	ch.replyTag = r.Tag
	ch.ReceiveReplies(&consumer{ch.target, r.Tag})
	r.ok()
	return nil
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
