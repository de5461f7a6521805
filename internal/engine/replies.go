package engine

import (
	"slices"
	"strings"
	"sync"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/engine/queues"
)

// DirectReplyTo is the pseudo queue of RabbitMQ's direct reply-to. A channel that consumes from it
// can name it in the reply_to of its requests. The broker replaces it with an address that leads
// straight back to the channel. Replies pass no queue, and are delivered at most once.
const DirectReplyTo = "amq.rabbitmq.reply-to"

// replyTarget is the destination of a direct reply.
type replyTarget struct{ ch PublishSink }

// replies finds the channel that a reply address names.
type replies struct {
	mu      sync.RWMutex
	byToken map[string]PublishSink
}

// target returns the target for a routing key, nil if the key is no reply address. A target without
// a channel is an address at which nobody listens any more. Messages to it count as routed and are
// lost (RabbitMQ 4.2 and newer).
func (r *replies) target(key string) *replyTarget {
	token, ok := strings.CutPrefix(key, DirectReplyTo+".")
	if !ok || len(token) != len(ServerName("")) {
		return nil // such an address was never given out
	}
	r.mu.RLock()
	defer r.mu.RUnlock()
	return &replyTarget{r.byToken[token]}
}

// targets returns the targets of the routing keys that are reply addresses, each
// once, and the other keys. Only the default exchange knows reply addresses.
func (r *replies) targets(exchange string, keys []string) (found []*replyTarget, others []string) {
	if exchange != "" {
		return nil, keys
	}
	for i, key := range keys {
		t := r.target(key)
		switch {
		case t == nil:
			others = append(others, key)
		case !slices.Contains(keys[:i], key):
			found = append(found, t)
		}
	}
	return found, others
}

// OpenReplies makes the publisher's channel receive direct replies. Requests that it publishes get
// its reply address.
func (p *Publisher) OpenReplies() {
	r := &p.c.e.replies
	p.replyToken = ServerName("")
	r.mu.Lock()
	r.byToken[p.replyToken] = p.sink
	r.mu.Unlock()
}

// ReplyAddress is the address for replies after OpenReplies.
func (p *Publisher) ReplyAddress() string { return DirectReplyTo + "." + p.replyToken }

// CloseReplies ends OpenReplies.
func (p *Publisher) CloseReplies() {
	if p.replyToken == "" {
		return
	}
	r := &p.c.e.replies
	r.mu.Lock()
	delete(r.byToken, p.replyToken)
	r.mu.Unlock()
	p.replyToken = ""
}

// HasReplies reports whether a channel listens at a reply address. The pseudo queue itself always
// exists.
func (c *Session) HasReplies(name string) bool {
	t := c.e.replies.target(name)
	return name == DirectReplyTo || t != nil && t.ch != nil
}

// rewriteReplyTo replaces the pseudo queue's name in a request by this
// channel's address.
func (p *Publisher) rewriteReplyTo(it *queues.Publish) *amqp.Error {
	if p.replyToken == "" {
		return amqp.ChannelError(amqp.PreconditionFailed, "fast reply consumer does not exist")
	}
	props, err := it.Rec.Properties()
	if err != nil {
		return amqp.ConnectionError(amqp.InternalError, "")
	}
	props.ReplyTo = p.ReplyAddress()
	it.Rec = it.Rec.Rewrite(nil, string(it.Rec.Exchange()), string(it.Rec.Key()), &props)
	return nil
}

// sendReplies hands a message to the channels whose reply addresses it was routed to. It then counts as
// routed, whatever happens in its queues. The copy of a moved message does so only if somebody listens.
func sendReplies(targets []*replyTarget, it *queues.Publish) {
	for _, t := range targets {
		if t.ch != nil || it.Move == nil {
			it.Arrived()
		}
		if t.ch != nil {
			t.ch.Reply(it.Message())
		}
	}
}
