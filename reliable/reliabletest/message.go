package reliabletest

import (
	"math/bits"
	"net"
	"strings"
	"sync"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/internal/client/amqpconv"
	values "github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/reliable"
)

// Message is a message that the program has published.
type Message struct {
	ID   string
	Type string
	// Exchange and Key are the message's destination. For a message to a queue they are "" and the
	// queue's name, even if it was delayed.
	Exchange, Key string
	// Delay is the delay that the program asked for (reliable.After, reliable.At), rounded up to a
	// multiple of reliable.DelayUnit.
	Delay time.Duration
	// Sent is how often the message was sent. It is above 1 if the connection was lost before the
	// confirm.
	Sent int

	ContentType, ContentEncoding string
	CorrelationID, ReplyTo       string
	AppID                        string
	Priority                     uint8
	Persistent                   bool
	Published                    time.Time // timestamp in whole seconds; zero if there is none
	Headers                      amqp.Table
	Body                         []byte

	codec           reliable.Codec
	rawExchange     string // the exchange in the frame
	rawKey          string
	expiration      string
	there, returned bool // guarded by the Broker's mu
}

// describe fills in the properties of the message.
func (m *Message) describe(raw []byte) {
	p, err := values.ParseProperties(raw)
	if err != nil {
		return // the broker will report the error
	}
	m.ID, m.Type, m.AppID = p.MessageID, p.Type, p.AppID
	m.ContentType, m.ContentEncoding = p.ContentType, p.ContentEncoding
	m.CorrelationID, m.ReplyTo, m.Priority = p.CorrelationID, p.ReplyTo, p.Priority
	m.Persistent, m.expiration = p.DeliveryMode == amqp.Persistent, p.Expiration
	if p.Flags&values.FlagTimestamp != 0 {
		m.Published = time.Unix(int64(p.Timestamp), 0)
	}
	if p.Headers != nil {
		m.Headers = amqpconv.ClientTable(p.Headers)
	}
}

// internal reports whether package reliable has published the message by itself: a copy for a
// retry, a dead letter, or a redriven message.
func (m *Message) internal() bool {
	for name := range m.Headers {
		if strings.HasPrefix(name, "wrn-") {
			return true
		}
	}
	return false
}

// ofToolkit reports whether all work queues share the exchange or queue with this name.
func ofToolkit(name string) bool {
	return strings.HasPrefix(name, "wrn.") || strings.Contains(name, ".wrn.")
}

// delayedSuffix ends the name of the exchange that delays messages of package reliable, and that of the
// queue in which they wait.
const delayedSuffix = ".delayed"

// direct finds the real destination of a delayed message. On a server without exchanges that delay
// messages, it is in the routing key: one digit for each level of the delay network, followed by the
// queue's name.
func (m *Message) direct() {
	m.rawExchange, m.rawKey = m.Exchange, m.Key
	if millis, ok := m.Headers["x-delay"].(int64); ok && ofToolkit(m.Exchange) && strings.HasSuffix(m.Exchange, delayedSuffix) {
		m.Exchange, m.Delay = "", time.Duration(millis)*time.Millisecond
		delete(m.Headers, "x-delay")
		return
	}
	levels := bits.Len64(uint64(reliable.MaxDelay / reliable.DelayUnit))
	words := strings.SplitN(m.Key, ".", levels+1)
	if !ofToolkit(m.Exchange) || len(words) <= levels {
		return
	}
	var units int64
	for _, digit := range words[:levels] {
		units <<= 1
		switch digit {
		case "1":
			units |= 1
		case "0":
		default:
			return
		}
	}
	m.Exchange, m.Key, m.Delay = "", words[levels], time.Duration(units)*reliable.DelayUnit
}

// Published returns the messages that the program has published, and that the broker has confirmed
// and routed to a queue. They are in the order in which they were published, each of them once.
// Messages that were published without confirms count as arrived. Copies for retries, dead letters,
// and messages from the function Publish are not included.
func (b *Broker) Published() []Message {
	b.mu.Lock()
	defer b.mu.Unlock()
	var list []Message
	at := make(map[[3]string]int) // index in list, by id and destination
	for _, m := range b.record.messages {
		key := [3]string{m.ID, m.Exchange, m.Key}
		i, again := at[key]
		switch {
		case m.ID == "":
			again = false
		case again:
			list[i].Sent++
		default:
			at[key] = len(list)
		}
		if !again {
			list = append(list, *m)
		}
		if again && m.there {
			list[i].there = true
		}
	}
	var there []Message
	for _, m := range list {
		if m.there {
			there = append(there, m)
		}
	}
	return there
}

// PublishedTo returns the messages from Published that were published to a queue by its name.
func (b *Broker) PublishedTo(q reliable.Queue) []Message {
	return b.published(func(m *Message) bool { return m.Exchange == "" && m.Key == q.Name })
}

// PublishedToExchange returns the messages from Published that were published to an exchange.
func (b *Broker) PublishedToExchange(name string) []Message {
	return b.published(func(m *Message) bool { return m.Exchange == name })
}

func (b *Broker) published(wanted func(*Message) bool) (list []Message) {
	for _, m := range b.Published() {
		if wanted(&m) {
			list = append(list, m)
		}
	}
	return list
}

// copier publishes messages a second time, on its own connection.
type copier struct {
	to func(network, addr string) (net.Conn, error)

	mu   sync.Mutex
	raw  net.Conn
	conn *amqp.Connection
}

// publish publishes a copy of m. It ignores errors: if the copy cannot be published, neither can
// the message itself, and its publisher gets the error.
func (c *copier) publish(m *Message) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.conn == nil || c.conn.IsClosed() {
		conn, err := amqp.DialConfig("amqp://guest:guest@reliabletest/", amqp.Config{Dial: c.dial})
		if err != nil {
			return
		}
		c.conn = conn
	}
	defer time.AfterFunc(patience, func() { c.raw.Close() }).Stop() // a broker that blocks publishers does not read
	ch, err := c.conn.Channel()
	if err != nil {
		return
	}
	defer ch.Close() // waits for the broker, so the copy has arrived by then
	mode := uint8(amqp.Transient)
	if m.Persistent {
		mode = amqp.Persistent
	}
	_ = ch.Publish(m.rawExchange, m.rawKey, false, false, amqp.Publishing{
		MessageId: m.ID, Type: m.Type, AppId: m.AppID, ContentType: m.ContentType, ContentEncoding: m.ContentEncoding,
		CorrelationId: m.CorrelationID, ReplyTo: m.ReplyTo, Priority: m.Priority, DeliveryMode: mode, Expiration: m.expiration,
		Timestamp: m.Published, Headers: m.Headers, Body: m.Body,
	})
}

func (c *copier) dial(network, addr string) (net.Conn, error) {
	raw, err := c.to(network, addr)
	c.raw = raw
	return raw, err
}

func (c *copier) close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.conn != nil {
		c.conn.Close() // the broker may have stopped
	}
}
