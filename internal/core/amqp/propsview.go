package amqp

import (
	"encoding/binary"
	"errors"
)

const (
	// flagContinued announces a second word of flags, which class basic with its 14
	// properties never has. RabbitMQ ignores this flag. But if such raw properties were
	// passed on, a consumer's parser would misread them.
	flagContinued = 1
	flagsKnown    = 0xFFFC
)

// Errors in content properties.
var (
	ErrPropsFlags  = errors.New("content properties: more flags than class basic has")
	ErrPropsBounds = errors.New("content properties: a value is cut short")
	ErrPropsExtra  = errors.New("content properties: bytes after the last value")
)

// PropsView gives access to validated raw properties without decoding all of them. The
// returned slices alias the raw properties. The zero value has no properties.
type PropsView struct {
	raw          []byte // flags and list
	flags        uint16
	deliveryMode uint8
	priority     uint8
}

// ScanProps validates raw properties of class basic (flags and list), including the header
// table. It accepts exactly what ParseProperties accepts, and allocates nothing. Errors are
// the values ErrProps… and ErrTable…. RabbitMQ answers all of them with INTERNAL_ERROR.
func ScanProps(props []byte) (PropsView, error) {
	if len(props) < 2 {
		return PropsView{}, ErrPropsBounds
	}
	flags := binary.BigEndian.Uint16(props)
	// Nearly every message has no properties or only a delivery mode.
	switch {
	case flags == 0 && len(props) == 2:
		return PropsView{raw: props}, nil
	case flags == FlagDeliveryMode && len(props) == 3:
		return PropsView{raw: props, flags: flags, deliveryMode: props[2]}, nil
	}
	return scanProps(props, flags)
}

func scanProps(props []byte, flags uint16) (PropsView, error) {
	if flags&flagContinued != 0 {
		return PropsView{}, ErrPropsFlags
	}
	v := PropsView{raw: props, flags: flags & flagsKnown}
	at := 2
	if flags&FlagContentType != 0 {
		at = skipShort(props, at)
	}
	if flags&FlagContentEncoding != 0 {
		at = skipShort(props, at)
	}
	if flags&FlagHeaders != 0 {
		if at > len(props) {
			return PropsView{}, ErrPropsBounds
		}
		n, err := checkTable(props[at:])
		if err != nil {
			return PropsView{}, err
		}
		at += n
	}
	if flags&FlagDeliveryMode != 0 {
		if at < len(props) {
			v.deliveryMode = props[at]
		}
		at++
	}
	if flags&FlagPriority != 0 {
		if at < len(props) {
			v.priority = props[at]
		}
		at++
	}
	if flags&flagsTail != 0 {
		at = skipTail(props, at, flags)
	}
	if at > len(props) {
		return PropsView{}, ErrPropsBounds
	}
	if at < len(props) {
		return PropsView{}, ErrPropsExtra
	}
	return v, nil
}

// flagsTail are the properties after priority.
const flagsTail = FlagCorrelationID | FlagReplyTo | FlagExpiration | FlagMessageID | FlagTimestamp |
	FlagType | FlagUserID | FlagAppID | FlagClusterID

// skipShort returns the offset after the short string at offset at. An offset
// past the end of b means that something did not fit, and stays past the end.
func skipShort(b []byte, at int) int {
	if at >= len(b) {
		return len(b) + 1
	}
	return at + 1 + int(b[at])
}

// skipTail returns the offset after the properties from correlation-id on.
func skipTail(b []byte, at int, flags uint16) int {
	for bit := uint16(FlagCorrelationID); bit >= FlagClusterID; bit >>= 1 {
		switch {
		case flags&bit == 0:
		case bit == FlagTimestamp:
			at += 8
		default:
			at = skipShort(b, at)
		}
	}
	return at
}

// Has reports whether the property with this Flag constant is present.
func (v *PropsView) Has(flag uint16) bool { return v.flags&flag != 0 }

// Flags returns the presence bits, as in Properties.Flags.
func (v *PropsView) Flags() uint16 { return v.flags }

// Raw returns the flags and the list that were scanned.
func (v *PropsView) Raw() []byte { return v.raw }

// DeliveryMode returns 2 for persistent, 1 for transient and 0 if it is absent. Other
// values are as the publisher sent them.
func (v *PropsView) DeliveryMode() uint8 { return v.deliveryMode }

// Priority returns the priority, if present.
func (v *PropsView) Priority() (uint8, bool) { return v.priority, v.flags&FlagPriority != 0 }

// ContentType returns the content type, if present.
func (v *PropsView) ContentType() ([]byte, bool) { return v.short(FlagContentType) }

// CorrelationID returns the correlation id, if present.
func (v *PropsView) CorrelationID() ([]byte, bool) { return v.short(FlagCorrelationID) }

// ReplyTo returns the reply-to address, if present.
func (v *PropsView) ReplyTo() ([]byte, bool) { return v.short(FlagReplyTo) }

// Expiration returns the message's own TTL as it was sent: decimal milliseconds as text.
// The text has not been validated.
func (v *PropsView) Expiration() ([]byte, bool) { return v.short(FlagExpiration) }

// MessageID returns the message id, if present.
func (v *PropsView) MessageID() ([]byte, bool) { return v.short(FlagMessageID) }

// UserID returns the user id, if present.
func (v *PropsView) UserID() ([]byte, bool) { return v.short(FlagUserID) }

// Timestamp returns the publisher's timestamp, if present.
func (v *PropsView) Timestamp() (Timestamp, bool) {
	if v.flags&FlagTimestamp == 0 {
		return 0, false
	}
	return Timestamp(binary.BigEndian.Uint64(v.raw[v.offset(FlagTimestamp):])), true
}

// Headers returns the entries of the header table without its u32 length, for
// TableLookup or ParseTableBody.
func (v *PropsView) Headers() ([]byte, bool) {
	if v.flags&FlagHeaders == 0 {
		return nil, false
	}
	b := v.raw[v.offset(FlagHeaders):]
	size := int(binary.BigEndian.Uint32(b))
	return b[4 : 4+size : 4+size], true
}

func (v *PropsView) short(flag uint16) ([]byte, bool) {
	if v.flags&flag == 0 {
		return nil, false
	}
	b := v.raw[v.offset(flag):]
	size := int(b[0])
	return b[1 : 1+size : 1+size], true
}

// offset returns the position in v.raw of the value of a property that is present.
// ScanProps has already validated all lengths before it.
func (v *PropsView) offset(flag uint16) int {
	before := v.flags &^ (flag | (flag - 1)) // present and earlier in the list
	at := 2
	if before&FlagContentType != 0 {
		at += 1 + int(v.raw[at])
	}
	if before&FlagContentEncoding != 0 {
		at += 1 + int(v.raw[at])
	}
	if before&FlagHeaders != 0 {
		at += 4 + int(binary.BigEndian.Uint32(v.raw[at:]))
	}
	if before&FlagDeliveryMode != 0 {
		at++
	}
	if before&FlagPriority != 0 {
		at++
	}
	return skipTail(v.raw, at, before)
}
