package stomp

import (
	"bytes"
	"encoding/binary"
	"strconv"

	"github.com/warrenmq/warren/internal/core/amqp"
)

// propertyNames returns the headers that stand for AMQP's properties, in the order of their flags from the highest bit
// down. The third property is the table of all other headers.
func propertyNames() [13]string {
	return [...]string{"content-type", "content-encoding", "", "persistent", "priority", "correlation-id", "reply-to",
		"expiration", "amqp-message-id", "timestamp", "type", "user-id", "app-id"}
}

// property returns the place of a header in propertyNames, or -1.
func property(name []byte) int {
	for i, n := range propertyNames() {
		if n == string(name) && n != "" {
			return i
		}
	}
	return -1
}

// appendProperties appends the properties of a SEND in wire form. replyTo replaces that header, unless it is empty.
func appendProperties(dst []byte, f *frame, replyTo string) ([]byte, *failure) {
	start, flags := len(dst), uint16(0)
	dst = append(dst, 0, 0)
	for i, name := range propertyNames() {
		flag, before := uint16(1<<15)>>i, len(dst)
		switch value, ok := f.get(name); {
		case flag == amqp.FlagHeaders:
			var err *failure
			if dst, err = appendTable(dst, f); err != nil {
				return dst, err
			}
		case !ok:
		case flag == amqp.FlagDeliveryMode:
			if f.flag(name, false) {
				dst = append(dst, 2)
			}
		case flag == amqp.FlagPriority:
			n, err := strconv.ParseUint(string(value), 10, 8)
			if err != nil {
				return dst, invalidHeader(name, value, "a number from 0 to 255")
			}
			dst = append(dst, byte(n))
		case flag == amqp.FlagTimestamp:
			n, err := strconv.ParseUint(string(value), 10, 64)
			if err != nil {
				return dst, invalidHeader(name, value, "a number of seconds")
			}
			dst = binary.BigEndian.AppendUint64(dst, n)
		case flag == amqp.FlagReplyTo && replyTo != "":
			dst = amqp.AppendShortstr(dst, replyTo)
		case len(value) > maxNameBytes:
			return dst, invalidHeader(name, value, "at most 255 bytes long")
		default:
			dst = append(append(dst, byte(len(value))), value...)
		}
		if len(dst) > before {
			flags |= flag
		}
	}
	binary.BigEndian.PutUint16(dst[start:], flags)
	return dst, nil
}

// appendTable appends the headers that are no properties, and nothing if there are none.
func appendTable(dst []byte, f *frame) ([]byte, *failure) {
	start := len(dst)
	dst = append(dst, 0, 0, 0, 0)
	for _, h := range f.headers {
		if property(h.name) >= 0 || string(h.name) == "destination" {
			continue
		}
		if len(h.name) > maxNameBytes {
			return dst, refuse("Invalid header", "The name of a header has at most %d bytes\n", maxNameBytes)
		}
		dst = append(append(dst, byte(len(h.name))), h.name...)
		dst = append(binary.BigEndian.AppendUint32(append(dst, 'S'), uint32(len(h.value))), h.value...)
	}
	if len(dst) == start+4 {
		return dst[:start], nil
	}
	binary.BigEndian.PutUint32(dst[start:], uint32(len(dst)-start-4))
	return dst, nil
}

// appendHeaders appends the valid properties of a stored message as the headers of a MESSAGE.
func appendHeaders(dst, props []byte) []byte {
	r := amqp.NewReader(props)
	flags := r.Short()
	var table []byte
	for i, name := range propertyNames() {
		switch flags & (1 << 15 >> i) {
		case 0:
		case amqp.FlagHeaders:
			table = r.LongBytes()
		case amqp.FlagDeliveryMode:
			if r.Octet() == 2 {
				dst = append(dst, "persistent:true\n"...)
			}
		case amqp.FlagPriority:
			dst = appendNumber(dst, name, uint64(r.Octet()))
		case amqp.FlagTimestamp:
			dst = appendNumber(dst, name, r.Longlong())
		case amqp.FlagReplyTo:
			dst = appendReplyTo(dst, r.ShortBytes())
		default:
			dst = appendHeader(dst, name, r.ShortBytes())
		}
	}
	for key, value, rest := amqp.NextField(table); value != nil; key, value, rest = amqp.NextField(rest) {
		if i := property(key); (i < 0 || flags&(1<<15>>i) == 0) && !serverSets(key) {
			dst = appendField(dst, key, value)
		}
	}
	return dst
}

// serverSets reports whether a header must not come from a publisher.
func serverSets(name []byte) bool {
	switch string(name) {
	case "", "destination", "message-id", "subscription", "ack", "redelivered", "content-length", "user-id":
		return true
	}
	return false
}

// appendField leaves out what is neither a string nor an integer, as RabbitMQ does.
func appendField(dst, key, value []byte) []byte {
	var n int64
	switch tag, v := value[0], value[1:]; tag {
	case 'S':
		return appendHeader(dst, key, v[4:])
	case 'b', 's', 'I', 'l', 'L':
		n = int64(int8(v[0])) >> 8 // the sign
		fallthrough
	case 'B', 'u', 'i':
		for _, b := range v {
			n = n<<8 | int64(b)
		}
		return append(strconv.AppendInt(append(appendEscaped(dst, key), ':'), n, 10), '\n')
	}
	return dst
}

// appendReplyTo makes a destination of what AMQP takes for the name of a queue.
func appendReplyTo(dst, to []byte) []byte {
	for _, prefix := range prefixes() {
		if bytes.HasPrefix(to, []byte(prefix)) {
			return appendHeader(dst, "reply-to", to)
		}
	}
	return append(appendEscaped(append(dst, "reply-to:"+replyPrefix...), to), '\n')
}
