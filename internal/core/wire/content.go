package wire

import (
	"encoding/binary"
	"errors"
)

const (
	classBasic = 60
	// headerFixedBytes is the part of a content header before the properties:
	// class, weight, body size.
	headerFixedBytes = 12
)

// ErrHeaderShort is the error for a content header that is too short.
var ErrHeaderShort = errors.New("content header: too short")

// HeaderView is a content header. Props aliases the frame's payload.
type HeaderView struct {
	Class    uint16
	Weight   uint16 // always 0 (specification 4.2.6.1); the caller checks
	BodySize uint64 // bytes of body to come
	Props    []byte // flags and property list, for ScanProps or ParseProperties
}

// ScanHeader splits the payload of a header frame. It does not look at the properties,
// which may even be missing. The error is ErrHeaderShort; RabbitMQ's text for it is
// UnknownFrameText.
func ScanHeader(payload []byte) (HeaderView, error) {
	if len(payload) < headerFixedBytes {
		return HeaderView{}, ErrHeaderShort
	}
	return HeaderView{
		Class:    binary.BigEndian.Uint16(payload),
		Weight:   binary.BigEndian.Uint16(payload[2:]),
		BodySize: binary.BigEndian.Uint64(payload[4:]),
		Props:    payload[headerFixedBytes:],
	}, nil
}
