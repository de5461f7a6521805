package stomp

import (
	"bytes"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/message"
	"github.com/warrenmq/warren/internal/core/topology"
	"github.com/warrenmq/warren/internal/engine"
)

const (
	// bodyPartBytes is the size of the parts in which a body is stored: AMQP's default frame_max.
	bodyPartBytes = 131072
	// maxPooledBytes bounds the buffers that are used again.
	maxPooledBytes = 512 << 10
	// maxDeclared bounds the queues that a connection remembers. At the limit it begins anew.
	maxDeclared = 1024
)

// sendBuffers holds the records of one read, until the engine has taken them.
type sendBuffers struct{ records, props []byte }

func (c *conn) releaseBuffers() {
	if b := c.buffers; b != nil && cap(b.records) <= maxPooledBytes {
		b.records = b.records[:0]
		c.pool.Put(b)
	}
	c.buffers = nil
}

func (c *conn) destinationOf(f *frame) (destination, *failure) {
	text, ok := f.get("destination")
	if !ok {
		return destination{}, refuse("Missing destination", "%q must include a 'destination' header\n", f.command)
	}
	if string(text) != c.lastText || len(text) == 0 {
		d, err := parseDestination(string(text), string(f.command), c.cfg.TopicExchange)
		if err != nil {
			return d, err
		}
		c.lastText, c.last = string(text), d
	}
	return c.last, nil
}

func (c *conn) send(f *frame) *failure {
	d, err := c.destinationOf(f)
	if err != nil {
		return err
	}
	tx, err := c.transactionOf(f)
	if err != nil {
		return err
	}
	rec, err := c.record(f, d)
	if err == nil && d.kind == ownQueue {
		err = c.ensureQueue(f, d, rec)
	}
	if err != nil {
		return err
	}
	if tx != nil {
		return c.sendLater(tx, f, d, rec)
	}
	if id, ok := f.get("receipt"); ok {
		c.replies.add(reply{after: c.published + 1, receipt: string(id), send: true, toQueue: d.isQueue()})
	}
	if err := c.publish(c.group.Publisher, rec, false); err != nil {
		c.replies.withdraw(c.published + 1)
		return err
	}
	c.published++
	return nil
}

// record makes the stored form of a SEND. It is valid until the end of the read.
func (c *conn) record(f *frame, d destination) (rec message.Record, err *failure) {
	if _, ok := f.get("message-id"); ok {
		return nil, refuse("Invalid header", "'message-id' is not allowed on 'SEND'.\n")
	}
	if most := c.socket.MaxMessageBytes(); uint64(len(f.body)) > most {
		return nil, fromEngine(amqp.ChannelError(amqp.PreconditionFailed, "message size %d is larger than configured max size %d", len(f.body), most))
	}
	replyTo := ""
	if to, _ := f.get("reply-to"); bytes.HasPrefix(to, []byte(tempPrefix)) {
		if replyTo, err = c.tempQueue(to); err != nil {
			return nil, err
		}
	}
	if c.buffers == nil {
		c.buffers = c.pool.Get().(*sendBuffers)
	}
	b := c.buffers
	if b.props, err = appendProperties(b.props[:0], f, replyTo); err != nil {
		return nil, err
	}
	start := len(b.records)
	b.records = message.Build(b.records, d.exchange, d.key, b.props, f.body, bodyPartBytes)
	return b.records[start:len(b.records):len(b.records)], nil
}

// publish hands a record to the engine. A large body goes to a file of its own.
func (c *conn) publish(p *engine.Publisher, rec message.Record, mandatory bool) *failure {
	props, err := amqp.ScanProps(rec.Props())
	if err != nil {
		return fatal("Invalid header", "The headers cannot be stored: %s\n", err)
	}
	if size := rec.BodyBytes(); p.MayUpload(size) {
		c.socket.WillBlock()
		if p.BeginUpload(size, &props) {
			rec = rec.CutBody(p.Upload)
		}
	}
	return fromEngine(p.Publish(rec, &props, mandatory))
}

// ensureQueue declares the queue behind /queue at its first use, and again if it has been deleted since.
func (c *conn) ensureQueue(f *frame, d destination, rec message.Record) (err *failure) {
	q, known := c.declared[d.key]
	if known && !c.session.Unrouted(rec) {
		return nil
	}
	if !known {
		if q, err = declaration(f, d); err != nil {
			return err
		}
	}
	return c.declareShared(q)
}

func (c *conn) declareShared(q topology.DeclareQueue) *failure {
	c.changeTopology()
	if _, err := c.session.DeclareQueue(q); err != nil {
		return fromEngine(err)
	}
	if c.declared == nil || len(c.declared) >= maxDeclared {
		c.declared = make(map[string]topology.DeclareQueue)
	}
	c.declared[q.Name], c.holds = q, c.holds || q.Exclusive
	return nil
}

// changeTopology comes before a change of queues, bindings or consumers, which must not overtake earlier frames and may
// wait for the disk.
func (c *conn) changeTopology() {
	c.session.Flush()
	c.socket.WillBlock()
}
