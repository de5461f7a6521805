package stomp

import (
	"bytes"
	"fmt"
	"math"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/exchange"
	"github.com/warrenmq/warren/internal/core/topology"
	"github.com/warrenmq/warren/internal/server/delivery"
	"github.com/warrenmq/warren/internal/server/output"
)

// ackMode is the header ack of SUBSCRIBE.
type ackMode uint8

const (
	ackAuto ackMode = iota
	ackCumulative
	ackIndividual
)

// subscription implements delivery.Encoder. Its fields above mu never change once it is subscribed.
type subscription struct {
	conn      *conn
	tag       string // of its consumer: T_ and the id, or without one Q_ and the destination
	mode      ackMode
	queue     string
	topic     bool
	head      []byte // what every MESSAGE begins with
	messageID []byte // that header's value, without the delivery tag
	cancelled atomic.Bool

	mu sync.Mutex // comes after the output's lock
	// unsettled has the delivery tags in ascending order, only with ackCumulative. All subscriptions share one sequence
	// of tags, and an ACK must not cover the messages of another.
	unsettled []uint64
}

// consumerTag returns the tag of the subscription that a frame means.
func consumerTag(f *frame) (string, *failure) {
	id, ok := f.get("id")
	switch {
	case bytes.HasPrefix(id, []byte(tempPrefix)):
		return "", refuse("Invalid id", "%s 'id' may not start with %s\n", f.command, tempPrefix)
	case len(id) > maxNameBytes:
		return "", invalidHeader("id", id, "at most 255 bytes long")
	case ok:
		return "T_" + string(id), nil
	}
	if to, ok := f.get("destination"); ok {
		return "Q_" + string(to), nil
	}
	return "", refuse("Missing destination or id", "%s must include a 'destination' or 'id' header", f.command)
}

// describe names a subscription in errors.
func describe(tag string) string {
	if tag[0] == 'T' {
		return fmt.Sprintf(`"id='%s'"`, tag[2:])
	}
	return fmt.Sprintf(`"destination='%s'"`, tag[2:])
}

// subscribed returns nil if there is no such subscription, or no longer.
func (c *conn) subscribed(tag string) *subscription {
	s := c.subscriptions[tag]
	if s != nil && s.cancelled.Load() {
		c.forget(s)
		return nil
	}
	return s
}

func (c *conn) forget(s *subscription) {
	delete(c.subscriptions, s.tag)
	if !s.settled() {
		c.ended = append(c.ended, s)
	}
}

func (c *conn) subscribe(f *frame) *failure {
	d, err := c.destinationOf(f)
	if err != nil {
		return err
	}
	s := &subscription{conn: c, queue: d.key, topic: d.kind == topic}
	if s.tag, err = consumerTag(f); err != nil {
		return err
	}
	if c.subscribed(s.tag) != nil {
		return fatal("Duplicated subscription identifier", "A subscription identified by '%s' already exists.", s.tag)
	}
	o := delivery.Options{OnOk: func() { c.receipt(f) }}
	var prefetch uint16
	if s.mode, prefetch, o.Args, err = consumerOptions(f); err != nil {
		return err
	}
	c.changeTopology()
	if d.kind == existingQueue {
		return c.consume(s, prefetch, o)
	}
	q, err := declaration(f, d)
	if err != nil {
		return err
	}
	if d.kind == ownQueue {
		if err := c.declareShared(q); err != nil {
			return err
		}
		return c.consume(s, prefetch, o)
	}
	s.queue = q.Name
	created := !q.Exclusive && !c.exists(q.Name)
	if _, err := c.session.DeclareQueue(q); err != nil {
		return fromEngine(err)
	}
	if err = fromEngine(c.session.Bind(topology.Binding{Source: d.exchange, Dest: q.Name, Kind: exchange.Queue, Key: d.key})); err == nil {
		err = c.consume(s, prefetch, o)
	}
	if err != nil && created { // nobody would ever read it
		_ = c.session.DeleteQueue(q.Name, true, false, func(uint32) {}) // fails if another client has begun to
	}
	return err
}

func (c *conn) exists(queue string) bool {
	_, err := c.session.DeclareQueue(topology.DeclareQueue{Name: queue, Passive: true})
	return err == nil || err.Code != amqp.NotFound
}

func consumerOptions(f *frame) (mode ackMode, prefetch uint16, args amqp.Table, err *failure) {
	for _, h := range f.headers {
		var arg any
		var wrong error
		switch name, value := string(h.name), string(h.value); name {
		case "ack":
			var ok bool
			if mode, ok = (map[string]ackMode{"auto": ackAuto, "client": ackCumulative, "client-individual": ackIndividual})[value]; !ok {
				return 0, 0, nil, invalidHeader(name, h.value, "auto, client or client-individual")
			}
		case "selector":
			if strings.TrimSpace(value) != "" {
				return 0, 0, nil, refuse("Invalid header", "There are no selectors: filter by a topic's key, or in the client\n")
			}
		case "prefetch-count":
			var n uint64
			n, wrong = strconv.ParseUint(value, 10, 64)
			prefetch = uint16(min(n, math.MaxUint16))
		case "x-priority":
			arg, wrong = strconv.ParseInt(value, 10, 32)
		case "x-stream-offset":
			if arg = streamOffset(value); arg == nil {
				return 0, 0, nil, invalidHeader(name, h.value, "first, last, next, offset=NUMBER or timestamp=SECONDS")
			}
		case "x-stream-filter":
			var values amqp.Array
			for v := range strings.SplitSeq(value, ",") {
				values = append(values, v)
			}
			arg = values
		case "x-stream-match-unfiltered":
			arg = f.flag(name, false)
		}
		if wrong != nil {
			return 0, 0, nil, invalidHeader(string(h.name), h.value, "a number")
		}
		if arg != nil {
			args = append(args, amqp.Field{Key: string(h.name), Value: arg})
		}
	}
	return mode, prefetch, args, nil
}

// streamOffset returns the argument for a value of x-stream-offset, nil if it is invalid.
func streamOffset(text string) any {
	what, number, _ := strings.Cut(text, "=")
	switch n, err := strconv.ParseUint(number, 10, 63); {
	case text == "first", text == "last", text == "next":
		return text
	case what == "offset" && err == nil:
		return int64(n)
	case what == "timestamp" && err == nil:
		return amqp.Timestamp(n)
	}
	return nil
}

func (c *conn) consume(s *subscription, prefetch uint16, o delivery.Options) *failure {
	c.holds = true
	q, err := c.session.FindQueue(s.queue)
	if err != nil {
		return fromEngine(err)
	}
	if s.head = []byte("MESSAGE\n"); s.tag[0] == 'T' {
		s.head = appendHeader(s.head, "subscription", s.tag[2:])
	}
	s.messageID = appendEscaped(nil, s.tag+idSeparator+c.id+idSeparator)
	o.Tag, o.NoAck = s.tag, s.mode == ackAuto
	c.group.Qos(prefetch, false)
	if err := c.group.Subscribe(q, o, s); err != nil {
		return fromEngine(err)
	}
	if c.subscriptions == nil {
		c.subscriptions = make(map[string]*subscription)
	}
	c.subscriptions[s.tag] = s
	return nil
}

// tempQueue returns the queue behind a reply-to header. At the first use it makes the queue, and subscribes to it.
func (c *conn) tempQueue(destination []byte) (string, *failure) {
	if len(destination) > maxNameBytes {
		return "", invalidHeader("reply-to", destination, "at most 255 bytes long")
	}
	tag := "T_" + string(destination)
	if s := c.subscribed(tag); s != nil {
		return s.queue, nil
	}
	c.changeTopology()
	q, err := c.session.DeclareQueue(topology.DeclareQueue{Exclusive: true, AutoDelete: true})
	if err != nil {
		return "", fromEngine(err)
	}
	return q.Name, c.consume(&subscription{conn: c, tag: tag, queue: q.Name}, 0, delivery.Options{})
}

func (c *conn) unsubscribe(f *frame) *failure {
	tag, err := consumerTag(f)
	if err != nil {
		return err
	}
	s := c.subscribed(tag)
	if s == nil {
		return refuse("No subscription found", "UNSUBSCRIBE must refer to an existing subscription.\nSubscription to %s not found.\n", describe(tag))
	}
	c.changeTopology()
	c.group.Cancel(tag)
	c.forget(s)
	if s.topic && f.flag("durable", f.flag("persistent", false)) {
		if err := c.session.DeleteQueue(s.queue, false, false, func(uint32) {}); err != nil {
			return fromEngine(err)
		}
	}
	c.receipt(f)
	return nil
}

// AppendMessage implements delivery.Encoder.
func (s *subscription) AppendMessage(dst []byte, m delivery.Message) []byte {
	dst = appendDestination(append(dst, s.head...), m.Record.Exchange(), m.Record.Key(), s.conn.cfg.TopicExchange)
	dst = strconv.AppendUint(append(append(dst, "message-id:"...), s.messageID...), m.Tag, 10)
	if s.mode != ackAuto && s.conn.version == "1.2" {
		dst = strconv.AppendUint(append(append(dst, "\nack:"...), s.messageID...), m.Tag, 10)
	}
	dst = append(strconv.AppendBool(append(dst, "\nredelivered:"...), m.Redelivered), '\n')
	if size := m.Record.BodyBytes(); size > 0 {
		dst = appendNumber(dst, "content-length", size)
	}
	dst = append(appendHeaders(dst, m.Record.Props()), '\n')
	if s.mode == ackCumulative {
		s.mu.Lock()
		s.unsettled = append(s.unsettled, m.Tag)
		s.mu.Unlock()
	}
	if m.Streamed {
		return dst
	}
	return append(m.Record.AppendBody(dst), frameEnd...)
}

// Body implements delivery.Encoder.
func (*subscription) Body() output.Framer { return bodyFramer{} }

type bodyFramer struct{}

func (bodyFramer) AppendPart(dst, part []byte, last bool) []byte {
	if dst = append(dst, part...); last {
		dst = append(dst, frameEnd...)
	}
	return dst
}

// AppendCancel implements delivery.Encoder.
func (s *subscription) AppendCancel(dst []byte, _ *amqp.Error) []byte {
	s.cancelled.Store(true)
	s.conn.socket.Post(func() { s.conn.subscribed(s.tag) })
	e := refuse("Server cancelled subscription", "The server has canceled a subscription.\nNo more messages will be delivered for %s.\n", describe(s.tag))
	return e.appendFrame(dst, "subscription", s.tag[2:])
}
