package loadgen

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"net"
	"strings"
	"sync/atomic"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/wire"
)

// Client is one connection with one channel, or several after OpenChannels. After the
// setup it allocates nothing. One goroutine may read while another one writes.
type Client struct {
	nc       net.Conn
	buf      []byte
	r, w     int
	ack      []byte
	body     []byte // of the last delivery, if it came in several frames
	frameMax uint32 // maximum size of a frame in bytes, as negotiated
	server   amqp.Table
	cut      atomic.Bool // a write has failed, perhaps in the middle of a frame
}

// channelNumber is the channel that Connect opens. Calls without a channel argument use
// it.
const channelNumber = 1

// frameMax is the frame size, in bytes, that a Client asks for. The read buffer begins
// small, because some loads consist only of connections. Once a read has filled it, it
// grows to its full size, which must be large enough for a frame.
const (
	frameMax       = 128 << 10
	firstReadBytes = 4 << 10
	readBytes      = 256 << 10
)

// Login has the user and the virtual host of a Client.
type Login struct {
	User, Password string
	VHost          string
	Name           string // name of the connection in the broker's lists
}

// Connect logs in to the virtual host / as guest and opens the channel.
func Connect(nc net.Conn) (*Client, error) {
	return Handshake(nc, Login{User: "guest", Password: "guest", VHost: "/"})
}

// Handshake logs in and opens the channel. It switches heartbeats off, because a load
// always has traffic. If it fails, nc stays open.
func Handshake(nc net.Conn, l Login) (*Client, error) {
	c := &Client{nc: nc, buf: make([]byte, firstReadBytes), frameMax: frameMax}
	if _, err := nc.Write([]byte(wire.ProtocolHeader)); err != nil {
		return nil, err
	}
	var start *wire.ConnectionStart
	if err := await(c, wire.IDConnectionStart, &start); err != nil {
		return nil, err
	}
	c.server = start.ServerProperties
	if err := c.send(0, &wire.ConnectionStartOk{
		ClientProperties: amqp.Table{
			{Key: "product", Value: "warren bench"}, {Key: "connection_name", Value: l.Name},
			{Key: "capabilities", Value: amqp.Table{
				{Key: "connection.blocked", Value: true}, {Key: "basic.nack", Value: true},
				{Key: "consumer_cancel_notify", Value: true}, {Key: "authentication_failure_close", Value: true}}},
		},
		Mechanism: "PLAIN", Response: "\x00" + l.User + "\x00" + l.Password, Locale: "en_US",
	}); err != nil {
		return nil, err
	}
	var tune *wire.ConnectionTune
	if err := await(c, wire.IDConnectionTune, &tune); err != nil {
		return nil, err
	}
	channels := uint16(2047)
	if tune.ChannelMax != 0 {
		channels = min(channels, tune.ChannelMax)
	}
	if tune.FrameMax != 0 {
		c.frameMax = min(c.frameMax, tune.FrameMax)
	}
	// Send both at once, because there is no answer to wait for in between.
	both := wire.AppendMethodFrame(nil, 0, &wire.ConnectionTuneOk{ChannelMax: channels, FrameMax: c.frameMax})
	if err := c.Write(wire.AppendMethodFrame(both, 0, &wire.ConnectionOpen{VirtualHost: l.VHost})); err != nil {
		return nil, err
	}
	if err := c.Await(wire.IDConnectionOpenOk); err != nil {
		return nil, err
	}
	return c, c.Call(&wire.ChannelOpen{}, wire.IDChannelOpenOk)
}

// Server returns the product and version that the broker gives itself, such as "RabbitMQ
// 4.3.0". For this project's broker the product is always WarrenMQ, even if it is
// configured to claim another one.
func (c *Client) Server() string {
	product, _ := c.server.Get("product")
	version, _ := c.server.Get("version")
	if own, _ := c.server.Get("warren_version"); own != nil {
		product, version = "WarrenMQ", own // even if it is configured to claim another product
	}
	return strings.TrimSpace(fmt.Sprintf("%v %v", product, version))
}

// Close closes the connection abruptly.
func (c *Client) Close() error { return c.nc.Close() }

// OpenChannels opens the channels from 2 to upTo.
func (c *Client) OpenChannels(upTo uint16) error {
	for n := uint16(channelNumber + 1); n <= upTo; n++ {
		if err := c.CallOn(n, &wire.ChannelOpen{}, wire.IDChannelOpenOk); err != nil {
			return err
		}
	}
	return nil
}

// CallOn is Call on another channel.
func (c *Client) CallOn(channel uint16, m wire.Method, answer wire.MethodID) error {
	if err := c.send(channel, m); err != nil {
		return err
	}
	return c.Await(answer)
}

// Call sends a method on the channel and waits for its answer.
func (c *Client) Call(m wire.Method, answer wire.MethodID) error {
	return c.CallOn(channelNumber, m, answer)
}

// Await reads until the given method arrives. It fails if the broker closes the
// connection or the channel instead.
func (c *Client) Await(id wire.MethodID) error {
	var m wire.Method
	return await(c, id, &m)
}

// await is Await, but also returns the method.
func await[M wire.Method](c *Client, id wire.MethodID, to *M) error {
	for {
		f, err := c.Next()
		if err != nil {
			return fmt.Errorf("waiting for %s: %w", id, err)
		}
		if f.Type != wire.FrameMethod {
			continue
		}
		switch wire.PeekMethod(f.Payload) {
		case id:
			m, err := wire.DecodeMethod(f.Payload)
			if err != nil {
				return fmt.Errorf("reading %s: %w", id, err)
			}
			*to = m.(M)
			return nil
		case wire.IDConnectionClose, wire.IDChannelClose:
			return closed(f.Payload)
		}
	}
}

// CloseError is returned if the broker has closed the connection or a channel.
type CloseError struct {
	Code    int
	Text    string
	Channel bool // only the channel
}

func (e *CloseError) Error() string { return fmt.Sprintf("%s (%d)", e.Text, e.Code) }

// closed converts a close method to an error.
func closed(payload []byte) error {
	m, err := wire.DecodeMethod(payload)
	if err != nil {
		return fmt.Errorf("the broker closed, and its reason cannot be read: %w", err)
	}
	switch m := m.(type) {
	case *wire.ConnectionClose:
		return &CloseError{Code: int(m.ReplyCode), Text: m.ReplyText}
	case *wire.ChannelClose:
		return &CloseError{Code: int(m.ReplyCode), Text: m.ReplyText, Channel: true}
	}
	return fmt.Errorf("the broker closed with %s", m.ID())
}

func (c *Client) send(channel uint16, m wire.Method) error {
	_, err := c.nc.Write(wire.AppendMethodFrame(nil, channel, m))
	return err
}

// Next returns the next frame; it is valid until the following call.
func (c *Client) Next() (wire.Frame, error) { return c.frame(nil) }

func (c *Client) fill() error {
	if c.w == len(c.buf) && len(c.buf) < readBytes {
		c.buf = append(make([]byte, 0, readBytes), c.buf[:c.w]...)[:readBytes]
	}
	c.w = copy(c.buf, c.buf[c.r:c.w])
	c.r = 0
	n, err := c.nc.Read(c.buf[c.w:])
	c.w += n
	if n > 0 {
		return nil
	}
	return err
}

// Publishes returns the frames of count publishes to a queue, for Write.
func Publishes(queue string, count int, bodyBytes int, persistent bool) []byte {
	return bytes.Repeat(AppendPublish(nil, channelNumber, "", queue, persistent, make([]byte, bodyBytes)), count)
}

// Write sends prebuilt frames.
func (c *Client) Write(frames []byte) error {
	_, err := c.nc.Write(frames)
	if err != nil {
		c.cut.Store(true)
	}
	return err
}

// Deliveries reads until count messages have been delivered. If ack is set, it
// acknowledges everything at the end of each read.
func (c *Client) Deliveries(count int, ack bool) error {
	var tag uint64
	for got := 0; got < count; {
		f, n, err := wire.ParseFrame(c.buf[c.r:c.w], 0)
		if err != nil {
			return err
		}
		if n > 0 {
			c.r += n
			if f.Type == wire.FrameMethod && wire.PeekMethod(f.Payload) == wire.IDBasicDeliver {
				tagAt := 5 + int(f.Payload[4])
				tag = binary.BigEndian.Uint64(f.Payload[tagAt:])
				got++
			}
			continue
		}
		if ack && tag > 0 {
			if err := c.Ack(tag); err != nil {
				return err
			}
			tag = 0
		}
		if err := c.fill(); err != nil {
			return err
		}
	}
	// The content of the last delivery is still to come. The next call skips it.
	if ack && tag > 0 {
		return c.Ack(tag)
	}
	return nil
}

// Ack acknowledges everything up to a delivery tag.
func (c *Client) Ack(tag uint64) error { return c.ackOne(tag, true) }

// ackOne acknowledges a delivery, or with multiple also all deliveries before it.
func (c *Client) ackOne(tag uint64, multiple bool) error {
	if c.ack == nil {
		c.ack = wire.AppendMethodFrame(nil, channelNumber, &wire.BasicAck{})
	}
	const tagAt = wire.FrameHeaderSize + 4
	binary.BigEndian.PutUint64(c.ack[tagAt:], tag)
	c.ack[tagAt+8] = 0
	if multiple {
		c.ack[tagAt+8] = 1
	}
	return c.Write(c.ack)
}

// Confirms reads until the publish with that number has been confirmed.
func (c *Client) Confirms(upTo uint64) error {
	for {
		switch k, err := c.NextConfirmation(nil); {
		case err != nil:
			return err
		case k.Refused:
			return fmt.Errorf("not confirmed: %s", wire.IDBasicNack)
		case k.Tag >= upTo:
			return nil
		}
	}
}
