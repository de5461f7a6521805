package wire

import (
	"encoding/binary"
	"fmt"
	"github.com/warrenmq/warren/internal/core/amqp"
	"math"
)

// Frame types (specification 4.2.3).
const (
	FrameMethod    = 1
	FrameHeader    = 2
	FrameBody      = 3
	FrameHeartbeat = 8
)

const (
	// FrameEnd is the octet after every frame's payload.
	FrameEnd = 0xCE
	// FrameHeaderSize is the number of bytes before the payload: type, channel, size.
	FrameHeaderSize = 7
	// FrameOverhead is the number of bytes in a frame that are not payload.
	FrameOverhead = FrameHeaderSize + 1
	// FrameMinSize is the smallest frame_max in bytes that a peer may request
	// (specification 1.4.1, frame-min-size).
	FrameMinSize = 4096
	// ProtocolHeader is the first thing that a client sends (specification 4.2.2).
	ProtocolHeader = "AMQP\x00\x00\x09\x01"
)

// Frame is one frame. Payload aliases the buffer it was parsed from.
type Frame struct {
	Type    uint8
	Channel uint16
	Payload []byte
}

// FrameErrorKind says what is wrong with a frame.
type FrameErrorKind uint8

const (
	// FrameTooLarge is a payload size over the negotiated frame_max.
	FrameTooLarge FrameErrorKind = iota
	// FrameBadEnd is an octet other than FrameEnd after the payload.
	FrameBadEnd
)

// FrameError is the error of ParseFrame for bytes that are not a frame. After it, nobody
// knows where the next frame begins, so the connection must be closed.
type FrameError struct {
	Kind    FrameErrorKind
	Type    uint8
	Channel uint16
	Size    uint32 // announced payload size in bytes
	Max     uint32 // largest payload allowed by the negotiated limit, frame_max - 8
	End     uint8  // the octet in the place of FrameEnd (FrameBadEnd)
	Payload []byte // aliases the buffer (FrameBadEnd), else nil
}

// Error implements error.
func (e *FrameError) Error() string {
	if e.Kind == FrameTooLarge {
		return fmt.Sprintf("frame of type %d with %d bytes of payload, at most %d allowed", e.Type, e.Size, e.Max)
	}
	return fmt.Sprintf("frame of type %d ends in octet %d", e.Type, e.End)
}

// ParseFrame parses the frame at the start of buf and returns the number of bytes that it
// takes. If n is 0 and err is nil, more bytes are needed. frameMax is the negotiated limit
// for a whole frame in bytes, 0 for none. Like RabbitMQ, ParseFrame accepts 8 bytes more,
// so the payload alone may have frameMax bytes. It refuses a frame that is too large as
// soon as the 7 bytes of its header are there. The error is always a *FrameError.
func ParseFrame(buf []byte, frameMax uint32) (f Frame, n int, err error) {
	if len(buf) < FrameHeaderSize {
		return Frame{}, 0, nil
	}
	size := binary.BigEndian.Uint32(buf[3:])
	if size > frameMax && frameMax != 0 {
		return Frame{}, 0, tooLarge(buf, frameMax)
	}
	if uint64(len(buf)) < uint64(size)+FrameOverhead {
		return Frame{}, 0, nil
	}
	end := FrameHeaderSize + int(size)
	if buf[end] != FrameEnd {
		return Frame{}, 0, badEnd(buf, end)
	}
	return Frame{
		Type:    buf[0],
		Channel: binary.BigEndian.Uint16(buf[1:]),
		Payload: buf[FrameHeaderSize:end:end],
	}, end + 1, nil
}

//go:noinline
func tooLarge(buf []byte, frameMax uint32) error {
	return &FrameError{
		Kind:    FrameTooLarge,
		Type:    buf[0],
		Channel: binary.BigEndian.Uint16(buf[1:]),
		Size:    binary.BigEndian.Uint32(buf[3:]),
		Max:     max(frameMax, FrameOverhead) - FrameOverhead,
	}
}

//go:noinline
func badEnd(buf []byte, end int) error {
	return &FrameError{
		Kind:    FrameBadEnd,
		Type:    buf[0],
		Channel: binary.BigEndian.Uint16(buf[1:]),
		Size:    binary.BigEndian.Uint32(buf[3:]),
		End:     buf[end],
		Payload: buf[FrameHeaderSize:end:end],
	}
}

// BeginFrame appends a frame header without its size. After the payload has been appended,
// the caller must pass start to EndFrame. If the payload comes from the concrete AppendTo of
// a method struct, writing the frame allocates nothing.
func BeginFrame(dst []byte, frameType uint8, channel uint16) (out []byte, start int) {
	dst = append(dst, frameType, byte(channel>>8), byte(channel), 0, 0, 0, 0)
	return dst, len(dst)
}

// EndFrame fills in the size of the frame that began at start, and completes the frame.
func EndFrame(dst []byte, start int) []byte {
	binary.BigEndian.PutUint32(dst[start-4:], uint32(len(dst)-start))
	return append(dst, FrameEnd)
}

// AppendMethodFrame appends a method frame.
func AppendMethodFrame(dst []byte, channel uint16, m Method) []byte {
	dst, start := BeginFrame(dst, FrameMethod, channel)
	return EndFrame(m.AppendTo(dst), start)
}

// AppendHeartbeat appends a heartbeat frame.
func AppendHeartbeat(dst []byte) []byte {
	return append(dst, FrameHeartbeat, 0, 0, 0, 0, 0, 0, FrameEnd)
}

// AppendHeaderFrame appends a content header frame of class basic. bodySize is in bytes.
// props are the raw flags and property list, empty for no properties.
func AppendHeaderFrame(dst []byte, channel uint16, bodySize uint64, props []byte) []byte {
	dst, start := beginHeaderFrame(dst, channel, bodySize)
	if len(props) == 0 {
		dst = append(dst, 0, 0)
	}
	return EndFrame(append(dst, props...), start)
}

func beginHeaderFrame(dst []byte, channel uint16, bodySize uint64) (out []byte, start int) {
	dst, start = BeginFrame(dst, FrameHeader, channel)
	dst = append(dst, 0, classBasic, 0, 0)
	return appendLonglong(dst, bodySize), start
}

// AppendBodyFrames appends body in frames of at most frameMax bytes each, including the
// overhead. 0 means no limit, and anything below FrameMinSize counts as FrameMinSize. An
// empty body has no frames.
func AppendBodyFrames(dst []byte, channel uint16, body []byte, frameMax uint32) []byte {
	chunkBytes := math.MaxInt32
	if frameMax != 0 {
		chunkBytes = int(min(max(frameMax, FrameMinSize), math.MaxInt32)) - FrameOverhead
	}
	for len(body) > 0 {
		n := min(len(body), chunkBytes)
		var start int
		dst, start = BeginFrame(dst, FrameBody, channel)
		dst = EndFrame(append(dst, body[:n]...), start)
		body = body[n:]
	}
	return dst
}

// AppendContent appends a method with its content: method frame, header frame and body
// frames. p is nil if there are no properties.
func AppendContent(dst []byte, channel uint16, m Method, p *amqp.Properties, body []byte, frameMax uint32) []byte {
	dst = AppendMethodFrame(dst, channel, m)
	dst, start := beginHeaderFrame(dst, channel, uint64(len(body)))
	if p == nil {
		p = &amqp.Properties{}
	}
	dst = EndFrame(p.AppendTo(dst), start)
	return AppendBodyFrames(dst, channel, body, frameMax)
}
