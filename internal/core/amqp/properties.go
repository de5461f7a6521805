package amqp

import "encoding/binary"

// Properties are the 14 properties of class basic (specification 1.8.1), fully
// decoded. Flags tells which are present, in the wire's bit order (content-type
// is bit 15, cluster-id bit 2).
type Properties struct {
	Flags           uint16
	ContentType     string
	ContentEncoding string
	Headers         Table
	DeliveryMode    uint8
	Priority        uint8
	CorrelationID   string
	ReplyTo         string
	Expiration      string
	MessageID       string
	Timestamp       Timestamp
	Type            string
	UserID          string
	AppID           string
	ClusterID       string
}

// Property presence bits in Properties.Flags.
const (
	FlagContentType     = 1 << 15
	FlagContentEncoding = 1 << 14
	FlagHeaders         = 1 << 13
	FlagDeliveryMode    = 1 << 12
	FlagPriority        = 1 << 11
	FlagCorrelationID   = 1 << 10
	FlagReplyTo         = 1 << 9
	FlagExpiration      = 1 << 8
	FlagMessageID       = 1 << 7
	FlagTimestamp       = 1 << 6
	FlagType            = 1 << 5
	FlagUserID          = 1 << 4
	FlagAppID           = 1 << 3
	FlagClusterID       = 1 << 2
)

// ParseProperties decodes raw properties of class basic (flags and list). The result does
// not alias raw. Errors are the values ErrProps… and ErrTable….
func ParseProperties(raw []byte) (Properties, error) {
	v, err := ScanProps(raw)
	if err != nil {
		return Properties{}, err
	}
	p := Properties{Flags: v.flags, DeliveryMode: v.deliveryMode, Priority: v.priority}
	r := Reader{b: raw[2:]}
	str := func(dst *string, flag uint16) {
		if v.Has(flag) {
			*dst = r.Shortstr()
		}
	}
	str(&p.ContentType, FlagContentType)
	str(&p.ContentEncoding, FlagContentEncoding)
	if v.Has(FlagHeaders) {
		p.Headers = decodeTable(r.LongBytes())
	}
	if v.Has(FlagDeliveryMode) {
		r.Octet()
	}
	if v.Has(FlagPriority) {
		r.Octet()
	}
	str(&p.CorrelationID, FlagCorrelationID)
	str(&p.ReplyTo, FlagReplyTo)
	str(&p.Expiration, FlagExpiration)
	str(&p.MessageID, FlagMessageID)
	if v.Has(FlagTimestamp) {
		p.Timestamp = Timestamp(r.Longlong())
	}
	str(&p.Type, FlagType)
	str(&p.UserID, FlagUserID)
	str(&p.AppID, FlagAppID)
	str(&p.ClusterID, FlagClusterID)
	return p, nil
}

// AppendTo appends the flags and the properties that are present according to Flags. It
// leaves out all others. It truncates strings at 255 bytes.
func (p *Properties) AppendTo(dst []byte) []byte {
	dst = binary.BigEndian.AppendUint16(dst, p.Flags&flagsKnown)
	str := func(s string, flag uint16) {
		if p.Flags&flag != 0 {
			dst = AppendShortstr(dst, s)
		}
	}
	str(p.ContentType, FlagContentType)
	str(p.ContentEncoding, FlagContentEncoding)
	if p.Flags&FlagHeaders != 0 {
		dst = AppendTable(dst, p.Headers)
	}
	if p.Flags&FlagDeliveryMode != 0 {
		dst = append(dst, p.DeliveryMode)
	}
	if p.Flags&FlagPriority != 0 {
		dst = append(dst, p.Priority)
	}
	str(p.CorrelationID, FlagCorrelationID)
	str(p.ReplyTo, FlagReplyTo)
	str(p.Expiration, FlagExpiration)
	str(p.MessageID, FlagMessageID)
	if p.Flags&FlagTimestamp != 0 {
		dst = binary.BigEndian.AppendUint64(dst, uint64(p.Timestamp))
	}
	str(p.Type, FlagType)
	str(p.UserID, FlagUserID)
	str(p.AppID, FlagAppID)
	str(p.ClusterID, FlagClusterID)
	return dst
}
