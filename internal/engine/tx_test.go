package engine

import (
	"testing"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/engine/memory"
	"github.com/warrenmq/warren/internal/engine/queues"
)

// TestTransactionOfAcks: what is settled counts, too, and all of it returns with the channel.
func TestTransactionOfAcks(t *testing.T) {
	e, err := New(Config{})
	if err != nil {
		t.Fatal(err)
	}
	defer e.Close()
	acks := tx{alarm: e.rt.Alarm}
	if err := acks.settle(make([]queues.Out, memory.MaxTxBytes/txSettledBytes), queues.Ack); err != nil {
		t.Fatal(err)
	}
	if err := acks.settle(make([]queues.Out, 1), queues.Ack); err == nil || err.Code != amqp.PreconditionFailed {
		t.Errorf("one ack too many: %v", err)
	}
	p := &Publisher{tx: &acks}
	if back, _ := p.Rollback(); len(back) != memory.MaxTxBytes/txSettledBytes+1 {
		t.Errorf("%d deliveries return with the channel", len(back))
	}
}
