package wire

import (
	"encoding/binary"
	"strconv"

	"github.com/warrenmq/warren/internal/core/amqp"
)

//go:generate go run gen.go

// maxShortBytes is the longest short string (specification 4.2.5.3).
const maxShortBytes = 255

func bit(v bool, n uint) uint8 {
	if v {
		return 1 << n
	}
	return 0
}

// readBits reads an octet into flags, from its lowest bit on.
func readBits(r *amqp.Reader, flags ...*bool) {
	bits := r.Octet()
	for i, flag := range flags {
		*flag = bits&(1<<i) != 0
	}
}

func appendOctet(dst []byte, v uint8) []byte   { return append(dst, v) }
func appendShort(dst []byte, v uint16) []byte  { return binary.BigEndian.AppendUint16(dst, v) }
func appendLong(dst []byte, v uint32) []byte   { return binary.BigEndian.AppendUint32(dst, v) }
func appendLonglong(d []byte, v uint64) []byte { return binary.BigEndian.AppendUint64(d, v) }

// MethodID is class id << 16 | method id.
type MethodID uint32

// Class returns the class id, for example 60 for basic.
func (m MethodID) Class() uint16 { return uint16(m >> 16) }

// Method returns the method id within its class.
func (m MethodID) Method() uint16 { return uint16(m) }

// Method is one decoded method. The implementations are pointers to the
// structs of methods_gen.go (*BasicPublish and so on).
type Method interface {
	// ID returns the class and method id.
	ID() MethodID
	// AppendTo appends the payload of the method frame: both ids, then the arguments. It
	// truncates short strings at 255 bytes.
	AppendTo(dst []byte) []byte
}

// String returns the method's name as RabbitMQ's texts spell it, for example
// "basic.publish". If there is no such method, it returns "class.method" in numbers.
func (m MethodID) String() string {
	if s := methodName(m); s != "" {
		return s
	}
	return strconv.Itoa(int(m.Class())) + "." + strconv.Itoa(int(m.Method()))
}

// Known reports whether the protocol has a method with this id.
func (m MethodID) Known() bool { return methodName(m) != "" }

// DecodeErrorKind says why DecodeMethod could not decode a payload.
type DecodeErrorKind uint8

const (
	// Malformed arguments: too short, a bad table, or bytes left over.
	Malformed DecodeErrorKind = iota
	// UnknownMethod is a class and method id that the protocol does not have.
	UnknownMethod
	// BadUTF8: a short string among the arguments is not UTF-8. As in RabbitMQ,
	// basic.publish may contain any bytes; ScanPublish reads it.
	BadUTF8
)

// DecodeError is the error of DecodeMethod.
type DecodeError struct {
	Kind   DecodeErrorKind
	Method MethodID // 0 if the payload is too short to contain it
	Args   []byte   // the undecodable arguments; aliases the payload
}

// Error implements error.
func (e *DecodeError) Error() string {
	if e.Kind == UnknownMethod {
		return "unknown method " + e.Method.String()
	}
	return "malformed arguments of method " + e.Method.String()
}

// DecodeMethod decodes the payload of a method frame. The result is a pointer
// to one of the method structs and keeps nothing of payload. The error is
// always a *DecodeError. Bytes after the last argument are an error.
func DecodeMethod(payload []byte) (Method, error) {
	if len(payload) < 4 {
		return nil, &DecodeError{Kind: Malformed, Args: payload}
	}
	id := MethodID(binary.BigEndian.Uint32(payload))
	r := amqp.NewReader(payload[4:])
	m := decodeArgs(id, r)
	if m == nil {
		return nil, &DecodeError{Kind: UnknownMethod, Method: id, Args: payload[4:]}
	}
	if r.BadUTF8() && id != IDBasicPublish {
		return nil, &DecodeError{Kind: BadUTF8, Args: payload[4:]}
	}
	if r.Bad() || r.Len() > 0 {
		return nil, &DecodeError{Kind: Malformed, Method: id, Args: payload[4:]}
	}
	return m, nil
}

// PeekMethod returns the id of a method frame's payload, 0 if it is too short.
func PeekMethod(payload []byte) MethodID {
	if len(payload) < 4 {
		return 0
	}
	return MethodID(binary.BigEndian.Uint32(payload))
}
