package stomp

import (
	"bytes"
	"slices"
	"strconv"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/engine/queues"
)

// idSeparator stands between the parts of a message-id: the consumer's tag, the session, and the delivery's tag.
const idSeparator = "@@"

// settlement is an ACK or a NACK.
type settlement struct {
	tag  uint64
	upTo *subscription // if not nil, it also covers the earlier messages of this subscription
	what queues.Decision
}

func (c *conn) acknowledge(f *frame) *failure {
	name := "message-id"
	if c.version == "1.2" {
		name = "id"
	}
	id, ok := f.get(name)
	if !ok {
		return refuse("Missing header", "%q must include the %q header\n", f.command, name)
	}
	consumer, tag, ok := c.parseMessageID(id)
	if !ok {
		return refuse("Invalid header", "%q must include a valid %q header\n", f.command, name)
	}
	s := settlement{tag: tag, upTo: c.cumulative(consumer, tag), what: queues.Ack}
	if string(f.command) == "NACK" {
		if s.what = queues.Discard; f.flag("requeue", !c.cfg.NackDiscards) {
			s.what = queues.Requeue
		}
	}
	tx, err := c.transactionOf(f)
	switch {
	case err != nil:
	case tx != nil:
		tx.settlements = append(tx.settlements, s)
		err = c.grow(tx, 0)
	default:
		err = c.settle(s)
	}
	if _, ok := f.get("receipt"); ok && err == nil {
		c.session.Flush()
		c.receipt(f)
	}
	return err
}

// parseMessageID refuses the ids of other connections: their tags would mean other messages here.
func (c *conn) parseMessageID(id []byte) (consumer []byte, tag uint64, ok bool) {
	i := bytes.LastIndex(id, []byte(idSeparator))
	session := i - len(c.id)
	if session < len(idSeparator) || string(id[session:i]) != c.id {
		return nil, 0, false
	}
	tag, err := strconv.ParseUint(string(id[i+len(idSeparator):]), 10, 64)
	return id[:session-len(idSeparator)], tag, err == nil && tag > 0
}

// cumulative returns the subscription with ack:client that waits for a delivery to be settled, or nil.
func (c *conn) cumulative(consumer []byte, tag uint64) *subscription {
	if s := c.subscriptions[string(consumer)]; s != nil && s.mode == ackCumulative && s.awaits(tag) {
		return s
	}
	for _, s := range c.ended {
		if s.tag == string(consumer) && s.awaits(tag) {
			return s
		}
	}
	return nil
}

func (c *conn) settle(s settlement) *failure {
	if s.upTo == nil {
		return fromEngine(c.settleOne(s.tag, s.what))
	}
	tags := s.upTo.take(s.tag)
	if len(c.ended) > 0 && c.subscriptions[s.upTo.tag] != s.upTo {
		c.ended = slices.DeleteFunc(c.ended, (*subscription).settled)
	}
	for _, tag := range tags {
		if err := c.settleOne(tag, s.what); err != nil {
			return fromEngine(err)
		}
	}
	return nil
}

func (c *conn) settleOne(tag uint64, what queues.Decision) *amqp.Error {
	if what == queues.Ack {
		return c.group.Ack(tag, false)
	}
	return c.group.Nack(tag, false, what == queues.Requeue)
}

func (s *subscription) awaits(tag uint64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, found := slices.BinarySearch(s.unsettled, tag)
	return found
}

func (s *subscription) settled() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.unsettled) == 0
}

// take removes the tags up to last, and returns them.
func (s *subscription) take(last uint64) (tags []uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	n, _ := slices.BinarySearch(s.unsettled, last+1)
	tags, s.unsettled = s.unsettled[:n], s.unsettled[n:]
	return tags
}
