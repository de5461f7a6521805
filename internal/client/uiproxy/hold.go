package uiproxy

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"
	"sync"
	"time"

	client "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/queue"
	"github.com/warrenmq/warren/internal/core/status"
)

const (
	// maxHeld and maxHeldBytes limit what is held of one queue.
	maxHeld      = 50_000
	maxHeldBytes = 256 << 20
	// holdIdle is how long messages are held after somebody last looked at them.
	holdIdle = time.Minute
	// fetchAtOnce is how many messages are requested at once when many are wanted.
	// fetchWithin is how long to wait for the next one, since other consumers may have
	// taken it.
	fetchAtOnce = 1000
	fetchWithin = time.Second
)

var errFullHold = amqp.ChannelError(amqp.ResourceError, "no more than the first %d messages or %d MiB of a queue of RabbitMQ can be looked at: work on these first",
	maxHeld, maxHeldBytes>>20)

// held is a message that is unacknowledged on the hold's channel.
type held struct {
	id         status.MessageID
	tag        uint64
	consumer   string // "" after basic.get
	properties amqp.Properties
	exchange   string
	key        string
	body       []byte
	returned   bool // it was delivered before
	out        bool // a job is working on it
	gone       bool // acknowledged
}

// hold has the messages that are held of one queue, in the queue's order.
type hold struct {
	queue  string
	quorum bool
	// consumed says that the queue had consumers at first. Later it cannot be asked: a quorum queue counts
	// each basic.get as one while its message is held.
	consumed bool

	mu       sync.Mutex
	channel  *client.Channel
	messages []*held
	byID     map[status.MessageID]int
	bytes    int
	used     time.Time
	left     int  // messages in the queue behind the held ones, as of the last request
	single   bool // messages are fetched one by one, without a consumer
}

// idOf computes an id from the content of a message, because AMQP gives messages no
// lasting name. So the message can be found again after it was returned to the queue, and
// after a restart of this program. Equal messages get consecutive ids.
func (h *hold) idOf(d *client.Delivery, headers amqp.Table) status.MessageID {
	sum := sha256.New()
	for _, part := range []string{d.Exchange, d.RoutingKey, d.MessageId, d.Type, d.CorrelationId, fmt.Sprint(headers)} {
		sum.Write([]byte(part)) // a hash returns no error
		sum.Write([]byte{0})
	}
	sum.Write(d.Body)
	for id := status.MessageID(binary.BigEndian.Uint64(sum.Sum(nil)) >> 24); ; id++ {
		if _, taken := h.byID[id]; !taken {
			return id
		}
	}
}

func (h *hold) add(d *client.Delivery) {
	p := propertiesOf(d)
	m := &held{id: h.idOf(d, p.Headers), tag: d.DeliveryTag, consumer: d.ConsumerTag, properties: p, exchange: d.Exchange, key: d.RoutingKey, body: d.Body, returned: d.Redelivered}
	h.byID[m.id] = len(h.messages)
	h.messages = append(h.messages, m)
	h.bytes += len(m.body) + 500
}

// get takes one message. It reports false at the end of the queue.
func (h *hold) get() (bool, error) {
	d, ok, err := h.channel.Get(h.queue, false)
	if h.left = int(d.MessageCount); ok {
		h.add(&d)
	}
	return ok, err
}

// more takes further messages from the queue: one at a time at first, and many at once if
// somebody keeps reading. It reports false at the end of the queue.
func (h *hold) more() (bool, error) {
	before := len(h.messages)
	if before < 100 || h.left < 2 || h.single {
		return h.get()
	}
	want := min(h.left, fetchAtOnce, h.room())
	if err := h.channel.Qos(want, 0, false); err != nil {
		return false, err
	}
	tag := fmt.Sprint("warren-ui-", h.messages[before-1].tag) // a new tag each time: a quorum queue counts a tag's unacked messages against its prefetch
	deliveries, err := h.channel.Consume(h.queue, tag, false, false, false, false, nil)
	if err != nil {
		return false, err
	}
	quiet := time.NewTimer(fetchWithin)
	defer quiet.Stop()
	for got, waiting := 0, true; got < want && waiting; {
		select {
		case d, ok := <-deliveries:
			if !ok {
				return false, client.ErrClosed
			}
			h.add(&d)
			got++
			quiet.Reset(fetchWithin)
		case <-quiet.C:
			waiting = false
		}
	}
	if err := h.channel.Cancel(tag, false); err != nil {
		return false, err
	}
	for d := range deliveries { // deliveries that were still on their way
		h.add(&d)
	}
	h.left -= len(h.messages) - before
	if len(h.messages) == before {
		h.single = true // basic.get tells for certain whether there is another message
		return h.more()
	}
	return true, nil
}

// room is how many more messages can be held, if they have the average size of those
// already held. It is at least 1.
func (h *hold) room() int {
	return max(1, (maxHeldBytes-h.bytes)/(h.bytes/max(1, len(h.messages))+1))
}

func (h *hold) full() bool { return len(h.messages) >= maxHeld || h.bytes >= maxHeldBytes }

// forgetGone makes room by removing acknowledged messages from the list.
func (h *hold) forgetGone() {
	h.messages = slices.DeleteFunc(h.messages, func(m *held) bool { return m.gone })
	h.bytes = 0
	clear(h.byID)
	for i, m := range h.messages {
		h.byID[m.id] = i
		h.bytes += len(m.body) + 500
	}
}

// browse shows the messages from an id on. next is the id to continue with, and more is
// false at the end.
func (h *hold) browse(from status.MessageID, each func(*status.Browsed) bool) (next status.MessageID, more bool, err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if from == start && h.full() {
		h.forgetGone()
	}
	at, looking, shown := 0, from != start, 0
	for {
		h.used = time.Now()
		if at == len(h.messages) {
			if h.full() {
				if shown < 2 { // one is the message at which the last request ended
					return 0, false, errFullHold
				}
				return from, true, nil
			}
			more, err := h.more()
			if err != nil || !more {
				return 0, false, err
			}
		}
		m := h.messages[at]
		if looking && m.id != from {
			if i, known := h.byID[from]; known {
				at = i
			} else {
				at = len(h.messages)
			}
			continue
		}
		looking = false
		at++
		if m.gone {
			continue
		}
		from = m.id
		shown++
		b := status.Browsed{ID: m.id, State: queue.Ready, Exchange: m.exchange, Key: m.key, Properties: m.properties,
			BodyBytes: int64(len(m.body)), Body: m.body, Redelivered: m.returned, Priority: int(m.properties.Priority)}
		if m.out {
			b.State = queue.Out
		}
		if !each(&b) {
			return h.next(at)
		}
	}
}

// next returns the first message at or after a position that is not acknowledged. If
// necessary, it takes one more from the queue.
func (h *hold) next(at int) (status.MessageID, bool, error) {
	for ; at < len(h.messages); at++ {
		if !h.messages[at].gone {
			return h.messages[at].id, true, nil
		}
	}
	if h.left == 0 || len(h.messages) >= maxHeld {
		return 0, false, nil
	}
	if more, err := h.more(); err != nil || !more {
		return 0, false, err
	}
	return h.messages[at].id, true, nil
}

// take marks a message as taken by a job. ok is false if the message is not available any
// more.
func (h *hold) take(id status.MessageID) (m *held, ok bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.used = time.Now()
	i, known := h.byID[id]
	if !known || h.messages[i].gone || h.messages[i].out {
		return nil, false
	}
	h.messages[i].out = true
	return h.messages[i], true
}

// settle acknowledges messages that were taken.
func (h *hold) settle(messages []*held) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.used = time.Now()
	for _, m := range messages {
		if err := h.channel.Ack(m.tag, false); err != nil {
			return err
		}
		m.out, m.gone, m.body = false, true, nil
	}
	return h.awaitAcks(len(messages))
}

// giveBack undoes take: the messages stay held as before.
func (h *hold) giveBack(messages []*held) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, m := range messages {
		m.out = false
	}
}

// count is how many messages are withheld from consumers.
func (h *hold) count() (n int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, m := range h.messages {
		if !m.gone {
			n++
		}
	}
	return n
}
