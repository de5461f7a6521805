package uiproxy

import (
	"slices"
	"time"

	"github.com/warrenmq/warren/internal/core/status"
)

// A channel of RabbitMQ has at most 32 commands on their way to a quorum queue. It keeps further ones back, sends
// them later in any order, and forgets them when it is closed. Their messages then count as failed deliveries,
// which a delivery limit drops. One command settles messages of one consumer, and each basic.get is a consumer of its own.
const (
	// commandsAtOnce is how many commands are sent before their effect is awaited.
	commandsAtOnce = 16
	// returnWithin is how long messages may take to be ready again. They never are if they have expired, or a consumer has come.
	returnWithin = 5 * time.Second
	countEvery   = 2 * time.Millisecond
	// roundTrips is how many answers of a quorum queue show that nothing is kept back any more: after one it has
	// applied what was on its way, and after the next what was kept back.
	roundTrips = 2
)

// awaitAcks returns when the last n acknowledgements, which have no answer of their own, are safe.
func (h *hold) awaitAcks(n int) error {
	if !h.quorum || n <= commandsAtOnce {
		return h.channel.Qos(1, 0, false)
	}
	for range roundTrips {
		if _, err := h.get(); err != nil {
			return err
		}
	}
	return nil
}

// release returns all messages to their places in the queue. RabbitMQ 4.3 does not count an explicit nack as a
// failed delivery. If a method fails, the channel is gone, and RabbitMQ requeues the messages itself.
func (h *hold) release() {
	h.mu.Lock()
	defer h.mu.Unlock()
	inOrder := h.quorum && !h.consumed
	if inOrder {
		h.takeReturned()
	}
	open := slices.DeleteFunc(h.messages, func(m *held) bool { return m.gone })
	if inOrder {
		open = h.returnInOrder(open)
	}
	if len(open) > 0 {
		_ = h.channel.Nack(open[len(open)-1].tag, true, true)
		for i := 0; h.quorum && i < roundTrips; i++ {
			if d, ok, _ := h.channel.Get(h.queue, false); ok {
				_ = d.Nack(false, true)
			}
		}
	}
	_ = h.channel.Close()
	h.messages, h.byID = nil, map[status.MessageID]int{}
}

// takeReturned takes the rest of the messages that have come back earlier. A quorum queue puts what it gets back
// behind those, so giving back only the first of them would change their order.
func (h *hold) takeReturned() {
	for len(h.messages) > 0 && h.messages[len(h.messages)-1].returned && !h.full() {
		if more, err := h.more(); err != nil || !more {
			return
		}
	}
}

// returnInOrder gives messages back to a quorum queue, a few commands at a time. It stops when it cannot see them
// arrive, as when a consumer takes them, and returns those that it has not given back.
func (h *hold) returnInOrder(open []*held) (rest []*held) {
	for len(open) > 0 {
		q, err := h.channel.QueueDeclarePassive(h.queue, false, false, false, false, nil)
		if err != nil {
			break
		}
		n := 0
		for commands := 0; n < len(open) && commands < commandsAtOnce; n++ {
			if n+1 == len(open) || open[n].consumer == "" || open[n].consumer != open[n+1].consumer {
				_ = h.channel.Nack(open[n].tag, true, true)
				commands++
			}
		}
		if !h.awaitReady(q.Messages + n) {
			return open[n:]
		}
		open = open[n:]
	}
	return open
}

// awaitReady reports whether the queue comes to have that many ready messages.
func (h *hold) awaitReady(messages int) bool {
	for end := time.Now().Add(returnWithin); time.Now().Before(end); time.Sleep(countEvery) {
		q, err := h.channel.QueueDeclarePassive(h.queue, false, false, false, false, nil)
		if err != nil || q.Messages >= messages {
			return err == nil
		}
	}
	return false
}
