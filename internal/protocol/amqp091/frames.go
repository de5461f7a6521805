package amqp091

import (
	"encoding/binary"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/message"
	"github.com/warrenmq/warren/internal/core/session"
	"github.com/warrenmq/warren/internal/core/wire"
	"github.com/warrenmq/warren/internal/protocol/amqp091/channel"
)

// channelState is one open or closing channel.
type channelState struct {
	id        uint16
	eng       *channel.Channel // nil while closing
	content   session.Content
	mandatory bool
	listed    bool // in conn.busy
	// closedByBoth: the client's channel.close crossed ours.
	closedByBoth bool
}

// channelSet holds a connection's channels by number. It keeps the most recent one at
// hand, because the three frames of a message all ask for the same channel.
type channelSet struct {
	byID map[uint16]*channelState
	last *channelState
}

func (s *channelSet) get(id uint16) *channelState {
	if s.last != nil && s.last.id == id {
		return s.last
	}
	ch := s.byID[id]
	if ch != nil {
		s.last = ch
	}
	return ch
}

func (s *channelSet) add(ch *channelState) { s.byID[ch.id] = ch }

func (s *channelSet) remove(id uint16) {
	delete(s.byID, id)
	s.last = nil
}

// handleFrame handles one frame. f is the parsed frame. frame is the same frame as bytes;
// its capacity reaches to the end of the read buffer. It reports true when the connection
// is over.
func (c *conn) handleFrame(f wire.Frame, frame []byte) (over bool) {
	if f.Channel == 0 || c.Closing() {
		return c.handleChannelZero(f)
	}
	ch := c.channels.get(f.Channel)
	if ch == nil {
		return c.handleUnopened(f)
	}
	if ch.eng == nil {
		return c.handleClosingChannel(ch, f)
	}
	var err *amqp.Error
	switch f.Type {
	case wire.FrameMethod:
		if len(f.Payload) < 4 {
			err = unknownFrame(f)
		} else {
			err = c.handleMethodFrame(ch, f, frame)
		}
	case wire.FrameHeader:
		err = c.handleHeader(ch, f, frame)
	case wire.FrameBody:
		err = c.handleBody(ch, frame)
	default:
		err = badFrame(f)
	}
	if err != nil {
		return c.fail(f.Channel, err)
	}
	return false
}

// publishes reports whether a frame belongs to a publish, or commits publishes.
func (c *conn) publishes(f wire.Frame) bool {
	if f.Channel == 0 || c.Closing() {
		return false
	}
	ch := c.channels.get(f.Channel)
	if ch == nil || ch.eng == nil {
		return false
	}
	if f.Type != wire.FrameMethod {
		return ch.content.Busy()
	}
	switch wire.PeekMethod(f.Payload) {
	case wire.IDBasicPublish:
		return true
	case wire.IDTxCommit:
		return ch.eng.CommitPublishes()
	}
	return false
}

// badFrame is the error for a frame type that does not belong on a channel.
func badFrame(f wire.Frame) *amqp.Error {
	if f.Type == wire.FrameHeartbeat && len(f.Payload) == 0 {
		return amqp.ConnectionError(amqp.UnexpectedFrame, "%s", wire.FrameText(f.Type, f.Payload))
	}
	return unknownFrame(f)
}

func unknownFrame(f wire.Frame) *amqp.Error {
	return amqp.ConnectionError(amqp.FrameErrorCode, "%s", wire.UnknownFrameText(f.Type, f.Payload))
}

// handleUnopened handles a frame on a channel that is not open.
func (c *conn) handleUnopened(f wire.Frame) (over bool) {
	switch f.Type {
	case wire.FrameMethod:
		if len(f.Payload) < 4 {
			return c.fail(0, unknownFrame(f))
		}
		m, err := wire.DecodeMethod(f.Payload)
		if err != nil {
			return c.failDecode(err)
		}
		if _, ok := m.(*wire.ChannelOpen); !ok {
			return c.fail(0, amqp.ConnectionError(amqp.ChannelErrorCode, "expected 'channel.open'").On(uint32(m.ID())))
		}
		if c.eng.GroupCount() >= int(c.channelMax) {
			return c.fail(0, amqp.ConnectionError(amqp.NotAllowed,
				"number of channels opened (%d) has reached the negotiated channel_max (%d)", c.eng.GroupCount(), c.channelMax))
		}
		if err := c.eng.RefusesGroup(); err != nil {
			return c.fail(0, err)
		}
		c.channels.add(&channelState{id: f.Channel, eng: c.eng.OpenChannel(f.Channel)})
		c.eng.Send(f.Channel, &wire.ChannelOpenOk{})
		return false
	case wire.FrameHeader, wire.FrameBody:
		return c.fail(0, amqp.ConnectionError(amqp.UnexpectedFrame, "expected method frame, got non method frame instead"))
	}
	return c.fail(0, badFrame(f))
}

// handleClosingChannel waits for the client's answer to our channel.close. Everything
// else that still arrives for the channel is ignored.
//
// A client may close the channel at the same moment. It gets its answer, and then either
// answers our close too or opens the channel again.
func (c *conn) handleClosingChannel(ch *channelState, f wire.Frame) (over bool) {
	if f.Type != wire.FrameMethod {
		return false
	}
	switch wire.PeekMethod(f.Payload) {
	case wire.IDChannelCloseOk:
		c.channels.remove(ch.id)
	case wire.IDChannelClose:
		ch.closedByBoth = true
		c.eng.Send(ch.id, &wire.ChannelCloseOk{})
	case wire.IDChannelOpen:
		if ch.closedByBoth {
			c.channels.remove(ch.id)
			return c.handleUnopened(f)
		}
	}
	return false
}

// handleMethodFrame handles a method on an open channel. The two methods of the hot path
// are parsed in place. Before any other method, the operations gathered so far are
// applied.
func (c *conn) handleMethodFrame(ch *channelState, f wire.Frame, frame []byte) *amqp.Error {
	if ch.content.Busy() {
		return ch.content.WrongFrame()
	}
	switch wire.MethodID(binary.BigEndian.Uint32(f.Payload)) {
	case wire.IDBasicPublish:
		v, ok := wire.ScanPublish(f.Payload)
		if !ok {
			break // the decoder below says what is wrong
		}
		if v.Immediate {
			return amqp.ConnectionError(amqp.NotImplemented, "immediate=true").On(uint32(wire.IDBasicPublish))
		}
		ch.mandatory = v.Mandatory
		ch.content.Begin(frame[:len(frame):cap(frame)], c.frameMax)
		if !ch.listed {
			ch.listed = true
			c.busy = append(c.busy, ch)
		}
		return nil
	case wire.IDBasicAck:
		tag, multiple, ok := wire.ScanAck(f.Payload)
		if !ok {
			break
		}
		if err := ch.eng.Ack(tag, multiple); err != nil {
			return err.On(uint32(wire.IDBasicAck))
		}
		return nil
	}
	m, err := wire.DecodeMethod(f.Payload)
	if err != nil {
		return decodeError(err)
	}
	c.eng.Flush()
	if changesTopology(m.ID()) {
		c.WillBlock()
	}
	if werr := c.handleMethod(ch, m); werr != nil {
		if werr.Method == 0 {
			werr = werr.On(uint32(m.ID()))
		}
		return werr
	}
	// One read may contain a thousand small requests with large answers.
	c.eng.Out.WaitRoom()
	return nil
}

// changesTopology reports whether a method belongs to class exchange or queue. Such a
// method may wait for other changes of the topology, and for the disk.
func changesTopology(id wire.MethodID) bool { return id.Class() == 40 || id.Class() == 50 }

func (c *conn) handleHeader(ch *channelState, f wire.Frame, frame []byte) *amqp.Error {
	if !ch.content.WantsHeader() {
		if ch.content.Busy() {
			return ch.content.WrongFrame()
		}
		return amqp.ConnectionError(amqp.UnexpectedFrame, "expected method frame, got non method frame instead")
	}
	h, err := wire.ScanHeader(f.Payload)
	if err != nil {
		if len(f.Payload) < 12 {
			return unknownFrame(f)
		}
		return badProperties()
	}
	done, werr := ch.content.Header(frame, &h, c.MaxMessageBytes())
	if werr != nil || !done {
		if werr == nil && ch.content.Kept() && ch.eng.MayUpload(h.BodySize) {
			c.divert(ch)
		}
		return werr
	}
	return c.publish(ch)
}

// divert writes a large body to disk as it arrives, if the engine asks for that.
func (c *conn) divert(ch *channelState) {
	rec := message.Record(ch.content.Raw())
	props, err := amqp.ScanProps(rec.Props())
	if err != nil {
		return // reported once the content is complete
	}
	c.WillBlock() // for the disk
	if ch.eng.BeginUpload(rec.BodyBytes(), &props) {
		ch.content.Divert()
	}
}

func (c *conn) handleBody(ch *channelState, frame []byte) *amqp.Error {
	if !ch.content.Busy() {
		return amqp.ConnectionError(amqp.UnexpectedFrame, "expected method frame, got non method frame instead")
	}
	if ch.content.WantsHeader() {
		return ch.content.WrongFrame()
	}
	done, err := ch.content.Body(frame)
	if err == nil && ch.content.Diverted() {
		c.WillBlock()
		ch.eng.Upload(frame[wire.FrameHeaderSize : len(frame)-1])
	}
	if err != nil || !done {
		return err
	}
	return c.publish(ch)
}

// publish hands a complete message to the engine.
func (c *conn) publish(ch *channelState) *amqp.Error {
	rec := message.Record(ch.content.Raw())
	props, err := amqp.ScanProps(rec.Props())
	if err != nil {
		return badProperties()
	}
	if err := ch.content.TooLarge(c.MaxMessageBytes()); err != nil {
		return err.On(uint32(wire.IDBasicPublish))
	}
	if err := ch.eng.Publish(rec, &props, ch.mandatory); err != nil {
		return err.On(uint32(wire.IDBasicPublish))
	}
	if ch.content.Owned() {
		c.eng.Flush() // the channel's next content reuses this memory
	}
	return nil
}

// badProperties is RabbitMQ's answer to a content header that it cannot decode.
func badProperties() *amqp.Error { return amqp.ConnectionError(amqp.InternalError, "") }

// knownClass reports whether the protocol has a class of that id.
func knownClass(class uint16) bool {
	switch class {
	case 10, 20, 30, 40, 50, 60, 85, 90:
		return true
	}
	return false
}

func decodeError(err error) *amqp.Error {
	de := err.(*wire.DecodeError)
	if de.Kind == wire.UnknownMethod && !knownClass(de.Method.Class()) {
		return amqp.Unimplemented().On(uint32(de.Method))
	}
	return amqp.ConnectionError(amqp.FrameErrorCode, "%s", de.Text()).On(uint32(de.Method))
}
