package channel

import (
	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/message"
	"github.com/warrenmq/warren/internal/core/session"
	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/core/wire"
	"github.com/warrenmq/warren/internal/engine"
	"github.com/warrenmq/warren/internal/engine/queues"
	"github.com/warrenmq/warren/internal/server/delivery"
)

// Conn is the session of an AMQP 0-9-1 client.
type Conn struct {
	*delivery.Session
	FrameMax uint32 // negotiated, 0 for no limit
	// CloseChannel makes the connection's reader close a channel with an error, unless it is closed by
	// then. It is called by any goroutine, without locks. It may be nil.
	CloseChannel func(*Channel, *amqp.Error)
}

// Open adds a connection without a socket to a virtual host.
func Open(e *engine.Engine, vhost string, info delivery.Info) (*Conn, *amqp.Error) {
	s, err := delivery.Open(e, vhost, info)
	if err != nil {
		return nil, err
	}
	return &Conn{Session: s, FrameMax: info.FrameMax}, nil
}

// Send appends a method frame to the output.
func (c *Conn) Send(channel uint16, m wire.Method) {
	c.Out.Append(func(dst []byte) []byte { return wire.AppendMethodFrame(dst, channel, m) })
}

// Channel is one open channel.
type Channel struct {
	*delivery.Group
	conn      *Conn
	target    message.Target
	replyTag  string // of the consumer of direct replies; empty without one
	lastQueue string // the last queue declared on this channel
}

// OpenChannel opens the channel with that number, which must not be open.
func (c *Conn) OpenChannel(id uint16) *Channel {
	ch := &Channel{conn: c, target: message.Target{Channel: id, FrameMax: c.FrameMax}}
	ch.Group = c.NewGroup(id, ch)
	return ch
}

// TimedOut implements delivery.Owner.
func (ch *Channel) TimedOut(why *amqp.Error) {
	if ch.conn.CloseChannel != nil {
		ch.conn.CloseChannel(ch, why)
	}
}

// Confirmed implements engine.PublishSink.
func (ch *Channel) Confirmed(outcomes []engine.Outcome) (open bool) {
	return ch.Append(func(dst []byte) []byte {
		for len(outcomes) > 0 {
			var x session.Confirm
			x, outcomes = session.NextConfirm(outcomes)
			dst = wire.AppendConfirm(dst, ch.target.Channel, x.Seq, x.Multiple, x.Nack)
		}
		return dst
	})
}

// Returned implements engine.PublishSink. It sends basic.return.
func (ch *Channel) Returned(_ uint64, why status.Result, m queues.Message) {
	if why == status.Duplicate {
		ch.Return(m, duplicate{ch})
	} else {
		ch.Return(m, unroutable{ch})
	}
}

// Consume has the arguments of basic.consume.
type Consume struct {
	Queue     string // empty: the channel's last declared queue
	Tag       string // empty: the broker chooses
	NoAck     bool
	Exclusive bool
	Args      amqp.Table
	// OnOk is called with the consumer's tag before the first delivery can be sent. It sends
	// consume-ok.
	OnOk func(tag string)
}

// Consume starts a consumer.
func (ch *Channel) Consume(r Consume) *amqp.Error {
	if r.Tag == "" {
		r.Tag = engine.ServerName("amq.ctag-")
	}
	if r.Queue == engine.DirectReplyTo {
		return ch.consumeReply(r)
	}
	find := ch.findQueue
	if v, _ := r.Args.Get(message.MoveHeader); v == true && !r.NoAck {
		find = ch.conn.FindQueueToMove // also the queue in which an exchange delays messages
	}
	q, err := find(r.Queue)
	if err != nil {
		return err
	}
	return ch.Subscribe(q, delivery.Options{Tag: r.Tag, NoAck: r.NoAck, Exclusive: r.Exclusive, Args: r.Args, OnOk: r.ok}, &consumer{ch.target, r.Tag})
}

func (r Consume) ok() {
	if r.OnOk != nil {
		r.OnOk(r.Tag)
	}
}

// Cancel ends a consumer. Its unacked deliveries stay unacked. An unknown tag is no error.
func (ch *Channel) Cancel(tag string) {
	if tag != "" && tag == ch.replyTag {
		ch.ReceiveReplies(nil)
		ch.replyTag = ""
		return
	}
	ch.Group.Cancel(tag)
}

// Get polls a queue (basic.get). It sends get-ok with the message; ok is false
// if the queue is empty.
func (ch *Channel) Get(name string, noAck bool) (ok bool, err *amqp.Error) {
	q, err := ch.findQueue(name)
	if err != nil {
		return false, err
	}
	return ch.Group.Get(q, noAck, polled{ch})
}
