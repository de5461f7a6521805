package ledger

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"testing/synctest"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

// message is what a publisher has sent. Its number is its message id.
type message struct {
	n          int
	bytes      int
	persistent bool
	priority   uint8 // 0: none
	ttl, delay int64 // ms; -1 and 0: none
	// headers are "k" and "t", for keys, turns and headers exchanges, and dedupHeader.
	headers   map[string]string
	firstKeys []string // the routing key, and those in CC
}

const (
	dedupHeader = "x-deduplication-header"
	smallBody   = 20
	largeBody   = 100_000
	blobBody    = 300_000 // gets a file of its own
)

func (m *message) String() string { return "m" + strconv.Itoa(m.n) }

func (m *message) body() []byte { return bytes.Repeat([]byte{byte(m.n), byte(m.n >> 8)}, m.bytes/2) }

func (m *message) describe() string {
	text := fmt.Sprintf("%s(%d B", m, m.bytes)
	for _, part := range []struct {
		has  bool
		text string
	}{
		{!m.persistent, "transient"}, {m.priority > 0, fmt.Sprint("priority=", m.priority)}, {m.ttl >= 0, fmt.Sprint("ttl=", m.ttl)},
		{m.delay > 0, fmt.Sprint("delay=", m.delay)}, {len(m.firstKeys) > 1, fmt.Sprint("CC=", m.firstKeys[1:])},
		{m.headers["k"] != "", "k=" + m.headers["k"]}, {m.headers["t"] != "", "t=" + m.headers["t"]},
		{m.headers[dedupHeader] != "", "value=" + m.headers[dedupHeader]},
	} {
		if part.has {
			text += " " + part.text
		}
	}
	return text + ")"
}

func (m *message) publishing() amqp.Publishing {
	p := amqp.Publishing{MessageId: strconv.Itoa(m.n), Body: m.body(), Priority: m.priority, Headers: amqp.Table{}}
	if m.persistent {
		p.DeliveryMode = amqp.Persistent
	}
	if m.ttl >= 0 {
		p.Expiration = strconv.FormatInt(m.ttl, 10)
	}
	if m.delay > 0 {
		p.Headers["x-delay"] = m.delay
	}
	if len(m.firstKeys) > 1 {
		p.Headers["CC"] = anys(m.firstKeys[1:]...)
	}
	for name, value := range m.headers {
		p.Headers[name] = value
	}
	return p
}

// arguments converts a table for the client.
func arguments(t table) amqp.Table {
	args := amqp.Table{}
	for name, v := range t {
		if inner, ok := v.(table); ok {
			v = arguments(inner)
		}
		args[name] = v
	}
	return args
}

// answer is what became of a publish.
type answer string

const (
	confirmed  answer = "confirmed"
	nacked     answer = "nacked"
	returned   answer = "returned"
	unanswered answer = "not answered" // its channel was closed first
)

type publish struct {
	*message
	exchange string
	by       *publisher
	confirm  *amqp.DeferredConfirmation
	answer   answer
}

// publisher has a connection of its own, because an alarm blocks it.
type publisher struct {
	conn     *amqp.Connection
	ch       *amqp.Channel
	returns  chan amqp.Return
	returned []string
}

func (w *world) send(m *message, exchange string, mandatory bool) {
	if w.publisher == nil {
		w.publisher = &publisher{conn: w.dial("admin")}
	}
	p := w.publisher
	if p.ch == nil || p.ch.IsClosed() {
		ch, err := p.conn.Channel()
		w.must(err)
		w.must(ch.Confirm(false))
		p = &publisher{conn: p.conn, ch: ch, returns: ch.NotifyReturn(make(chan amqp.Return, 16))}
		w.publisher = p
	}
	confirm, err := p.ch.PublishWithDeferredConfirm(exchange, m.firstKeys[0], mandatory, false, m.publishing())
	if err != nil {
		confirm = nil // the broker has closed the channel because of the message before
	}
	if w.oldFormat && m.delay > 0 {
		synctest.Wait() // the broker may close the channel; see commit
	}
	w.pending = append(w.pending, &publish{message: m, exchange: exchange, by: p, confirm: confirm})
}

// commit publishes messages in a transaction.
func (w *world) commit(messages []*message, exchange string) error {
	ch, err := w.client.Channel()
	w.must(err)
	defer ch.Close()
	w.must(ch.Tx())
	for _, m := range messages {
		_ = ch.Publish(exchange, m.firstKeys[0], false, false, m.publishing()) // if it fails, so does the commit
		synctest.Wait()                                                        // or the client might send a frame after it has confirmed the channel's end
	}
	answer := confirmed
	if err = ch.TxCommit(); err != nil {
		answer = unanswered
	}
	for _, m := range messages {
		w.pending = append(w.pending, &publish{message: m, exchange: exchange, answer: answer})
	}
	return err
}

// answers returns the publishes that have ended since the last call.
func (w *world) answers() (ended []*publish) {
	w.pending = slices.DeleteFunc(w.pending, func(p *publish) bool {
		if p.answer = p.outcome(); p.answer != "" {
			ended = append(ended, p)
		}
		return p.answer != ""
	})
	return ended
}

func (p *publish) outcome() answer {
	if p.confirm == nil {
		return cmp.Or(p.answer, unanswered)
	}
	select {
	case <-p.confirm.Done():
	default:
		return ""
	}
	for len(p.by.returns) > 0 {
		p.by.returned = append(p.by.returned, (<-p.by.returns).MessageId)
	}
	switch {
	case slices.Contains(p.by.returned, strconv.Itoa(p.n)):
		return returned
	case p.confirm.Acked():
		return confirmed
	case p.by.ch.IsClosed():
		return unanswered
	}
	return nacked
}

// reader is a channel that takes messages from one queue, as a consumer or with basic.get.
type reader struct {
	queue    string
	ch       *amqp.Channel
	consumes bool
	of       *past
	unacked  []delivery

	mu       sync.Mutex
	received []amqp.Delivery
}

type delivery struct {
	*message
	queue string
	tag   uint64
	at    time.Time // not before
}

func (w *world) newReader(queue string) *reader {
	ch, err := w.client.Channel()
	w.must(err)
	r := &reader{queue: queue, ch: ch, of: w.now.queues[queue].past}
	w.readers = append(w.readers, r)
	return r
}

func (r *reader) receive(d amqp.Delivery) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.received = append(r.received, d)
}

func (r *reader) consume(prefetch int, args amqp.Table) error {
	if err := r.ch.Qos(prefetch, 0, false); err != nil {
		return err
	}
	deliveries, err := r.ch.Consume(r.queue, "", false, false, false, false, args)
	if err != nil {
		return err
	}
	r.consumes = true
	go func() {
		for d := range deliveries {
			r.receive(d)
		}
	}()
	return nil
}

// deliveries returns what readers have received since the last call.
func (w *world) deliveries(readers []*reader) (all []delivery) {
	for _, r := range readers {
		r.mu.Lock()
		for _, d := range r.received {
			m := w.messageOf(d.MessageId)
			if !bytes.Equal(d.Body, m.body()) {
				w.fault("changed", "%s from %s has another body", m, r.queue)
			}
			got := delivery{m, r.queue, d.DeliveryTag, w.now.at}
			r.unacked, all = append(r.unacked, got), append(all, got)
		}
		r.received = nil
		r.mu.Unlock()
	}
	return all
}

func (w *world) messageOf(id string) *message {
	n, err := strconv.Atoi(id)
	if err != nil || n >= len(w.messages) {
		w.t.Fatalf("step %d: nobody has published a message with the id %q", w.steps, id)
	}
	return w.messages[n]
}
