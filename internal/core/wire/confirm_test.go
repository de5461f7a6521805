package wire

import (
	"bytes"
	"testing"
)

func TestAppendConfirm(t *testing.T) {
	for _, x := range []struct {
		multiple, nack bool
		m              Method
	}{
		{false, false, &BasicAck{DeliveryTag: 1 << 40}},
		{true, false, &BasicAck{DeliveryTag: 1 << 40, Multiple: true}},
		{true, true, &BasicNack{DeliveryTag: 1 << 40, Multiple: true, Requeue: true}},
	} {
		got := AppendConfirm([]byte("x"), 0x0102, 1<<40, x.multiple, x.nack)
		if want := AppendMethodFrame([]byte("x"), 0x0102, x.m); !bytes.Equal(got, want) {
			t.Errorf("%+v: %x, want %x", x.m, got, want)
		}
	}
}
