package wire

import "encoding/binary"

// PublishView is a basic.publish without copies: the strings alias the payload.
type PublishView struct {
	Exchange   []byte
	RoutingKey []byte
	Mandatory  bool
	Immediate  bool
}

// ScanPublish reads the payload of a method frame as basic.publish. ok is false if it is
// another method or malformed. Then DecodeMethod returns the method or the error.
// ScanPublish allocates nothing.
func ScanPublish(payload []byte) (v PublishView, ok bool) {
	// Ids, ticket, and the length octet of the exchange's name.
	if len(payload) < 7 || binary.BigEndian.Uint32(payload) != uint32(IDBasicPublish) {
		return PublishView{}, false
	}
	key := 7 + int(payload[6])
	if key >= len(payload) {
		return PublishView{}, false
	}
	end := key + 1 + int(payload[key])
	if end+1 != len(payload) {
		return PublishView{}, false
	}
	bits := payload[end]
	return PublishView{
		Exchange:   payload[7:key:key],
		RoutingKey: payload[key+1 : end : end],
		Mandatory:  bits&1 != 0,
		Immediate:  bits&2 != 0,
	}, true
}

// ScanAck reads the payload of a method frame as basic.ack. ok is false if it is another
// method or malformed. ScanAck allocates nothing.
func ScanAck(payload []byte) (tag uint64, multiple, ok bool) {
	if len(payload) != 13 || binary.BigEndian.Uint32(payload) != uint32(IDBasicAck) {
		return 0, false, false
	}
	return binary.BigEndian.Uint64(payload[4:]), payload[12]&1 != 0, true
}

// AppendConfirm appends the frame of a basic.ack or basic.nack. It uses no interface,
// because every confirmed publish ends with one of these frames. As in RabbitMQ, a nack has
// requeue set, which is the specification's default.
func AppendConfirm(b []byte, channel uint16, tag uint64, multiple, nack bool) []byte {
	id := IDBasicAck
	var bits byte
	if multiple {
		bits = 1
	}
	if nack {
		id = IDBasicNack
		bits |= 2
	}
	return append(b, FrameMethod, byte(channel>>8), byte(channel), 0, 0, 0, 13,
		byte(id>>24), byte(id>>16), byte(id>>8), byte(id),
		byte(tag>>56), byte(tag>>48), byte(tag>>40), byte(tag>>32), byte(tag>>24), byte(tag>>16), byte(tag>>8), byte(tag),
		bits, FrameEnd)
}
