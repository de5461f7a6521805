package message

import (
	"bytes"
	"encoding/binary"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/wire"
)

const (
	// streamOffset is the header with the offset of a message in its stream.
	streamOffset = "x-stream-offset"
	// streamFilter is the header with the value by which consumers can filter.
	streamFilter = "x-stream-filter-value"
	// offsetFieldBytes is the size of the streamOffset header: name, type and value.
	offsetFieldBytes = 1 + len(streamOffset) + 1 + 8
	// wholeFrameBytes is the size of the body frames that AppendWhole makes.
	wholeFrameBytes = 128 << 10
)

// FilterValue returns the value by which consumers of a stream can filter the message.
func (r Record) FilterValue() (value []byte, ok bool) {
	props, err := amqp.ScanProps(r.Props())
	if err != nil {
		return nil, false
	}
	headers, _ := props.Headers()
	if !bytes.Contains(headers, []byte(streamFilter)) {
		return nil, false
	}
	v, _ := amqp.TableLookup(headers, streamFilter)
	s, ok := v.(string)
	return []byte(s), ok
}

// AppendInStream appends the record in the form that consumers of a stream get: with its
// offset as a header, and with a delivery mode. As in RabbitMQ, the mode is 1 if the
// message has none.
func (r Record) AppendInStream(dst []byte, offset uint64) Record {
	props := r.Props()
	flags := binary.BigEndian.Uint16(props)
	at := 2 // offset of the headers, or where they would be
	if flags&amqp.FlagContentType != 0 {
		at += 1 + int(props[at])
	}
	if flags&amqp.FlagContentEncoding != 0 {
		at += 1 + int(props[at])
	}
	var headers []byte
	rest := props[at:]
	if flags&amqp.FlagHeaders != 0 {
		n := 4 + int(binary.BigEndian.Uint32(rest))
		headers, rest = rest[4:n], rest[n:]
		if bytes.Contains(headers, []byte(streamOffset)) { // the offset in the stream from which the message was read
			if t, err := amqp.ParseTableBody(headers); err == nil {
				headers = amqp.AppendTable(nil, t.Delete(streamOffset))[4:]
			}
		}
	}
	extra := 0
	if flags&amqp.FlagDeliveryMode == 0 {
		extra = 1
	}
	head := r.headerAt()
	dst = append(dst, r[:head]...)
	size := propsAt - wire.FrameHeaderSize + at + 4 + len(headers) + offsetFieldBytes + extra + len(rest)
	dst = append(dst, r[head:head+3]...)
	dst = binary.BigEndian.AppendUint32(dst, uint32(size))
	dst = append(dst, r[head+wire.FrameHeaderSize:head+propsAt]...)
	dst = binary.BigEndian.AppendUint16(dst, flags|amqp.FlagHeaders|amqp.FlagDeliveryMode)
	dst = append(dst, props[2:at]...)
	dst = binary.BigEndian.AppendUint32(dst, uint32(len(headers)+offsetFieldBytes))
	dst = append(dst, headers...)
	dst = amqp.AppendShortstr(dst, streamOffset)
	dst = append(dst, 'l')
	dst = binary.BigEndian.AppendUint64(dst, offset)
	if extra > 0 {
		dst = append(dst, 1)
	}
	dst = append(dst, rest...)
	dst = append(dst, wire.FrameEnd)
	return append(dst, r[head+frameLen(r[head:]):]...)
}

// AppendWhole appends a record without body frames, and then its body. more returns the
// body piece by piece.
func (r Record) AppendWhole(dst []byte, more func() ([]byte, error)) (Record, error) {
	dst = append(dst, r...)
	for left := int64(r.BodyBytes()); left > 0; {
		piece, err := more()
		if err != nil {
			return nil, err
		}
		left -= int64(len(piece))
		dst = wire.AppendBodyFrames(dst, 0, piece, wholeFrameBytes)
	}
	return dst, nil
}
