package amqp091

import (
	"slices"
	"testing"
	"time"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/wire"
)

// alarmed starts a server and fills a queue until the memory alarm is up. clear ends
// the alarm.
func alarmed(t *testing.T, quiet time.Duration) (r *rig, clear func()) {
	t.Helper()
	r = newQuietRig(t, Config{}, 4<<20, quiet)
	c := r.open(t, tuning{})
	c.call(1, &wire.QueueDeclare{Queue: "fill"}, wire.IDQueueDeclareOk)
	return r, func() {
		t.Helper()
		c.call(1, &wire.QueuePurge{Queue: "fill"}, wire.IDQueuePurgeOk)
	}
}

// raise publishes until the memory alarm is up.
func (r *rig) raise(t *testing.T) {
	t.Helper()
	c := r.open(t, tuning{})
	c.call(1, &wire.ConfirmSelect{}, wire.IDConfirmSelectOk)
	for range 100 {
		c.write(publishFrames(1, "fill", make([]byte, 100_000)))
		c.await(wire.IDBasicAck)
		if r.engine.NodeStatus().MemoryAlarm {
			c.Close()
			return
		}
	}
	t.Fatal("ten megabytes do not raise the alarm")
}

// TestFirstPublishOfAConnectionIsBlocked: a program that connects for each message
// is held back by an alarm like any other, with a body or without.
func TestFirstPublishOfAConnectionIsBlocked(t *testing.T) {
	t.Parallel()
	r, clear := alarmed(t, quietBeat)
	watch := r.open(t, tuning{})
	watch.call(1, &wire.QueueDeclare{Queue: "q"}, wire.IDQueueDeclareOk)
	r.raise(t)
	const publishers = 20
	var conns []*raw
	for i := range publishers {
		c := r.open(t, blockedCapability)
		c.call(1, &wire.ConfirmSelect{}, wire.IDConfirmSelectOk)
		// What stands before the publish is handled, what stands behind it waits.
		b := wire.AppendMethodFrame(nil, 1, &wire.BasicQos{})
		b = append(b, publishFrames(1, "q", make([]byte, i%2*60_000))...)
		c.write(wire.AppendMethodFrame(b, 1, &wire.ChannelFlow{Active: true}))
		c.await(wire.IDBasicQosOk)
		if _, m, err := c.method(); err != nil || m.ID() != wire.IDConnectionBlocked {
			t.Fatalf("%v came (%v), want connection.blocked", m, err)
		}
		conns = append(conns, c)
	}
	eventually(t, "all publishers are held", func() bool { return r.heldReaders() == publishers })
	if n := watch.readyCount("q"); n != 0 {
		t.Errorf("%d messages came in during an alarm", n)
	}
	clear()
	for _, c := range conns {
		c.await(wire.IDConnectionUnblocked)
		got := map[wire.MethodID]bool{}
		for range 2 {
			_, m, err := c.method()
			if err != nil {
				t.Fatal(err)
			}
			got[m.ID()] = true
		}
		if !got[wire.IDBasicAck] || !got[wire.IDChannelFlowOk] {
			t.Errorf("after the alarm came %v, want an ack and flow-ok", got)
		}
	}
	if n := watch.readyCount("q"); n != publishers {
		t.Errorf("after the alarm there are %d messages, want %d", n, publishers)
	}
}

// TestBodyUnderWayIsBlocked: a message whose body has come in part when an alarm
// comes up is not completed before it is over. The connection may be closed meanwhile.
func TestBodyUnderWayIsBlocked(t *testing.T) {
	t.Parallel()
	r, clear := alarmed(t, quietBeat)
	watch := r.open(t, tuning{})
	watch.call(1, &wire.QueueDeclare{Queue: "q"}, wire.IDQueueDeclareOk)
	half := func() *raw {
		c := r.open(t, blockedCapability)
		c.call(1, &wire.ConfirmSelect{}, wire.IDConfirmSelectOk)
		c.call(2, &wire.ChannelOpen{}, wire.IDChannelOpenOk)
		c.write(append(publishHead(1, "q", 2000), bodyFrame(1, make([]byte, 1000))...))
		c.sync(2)
		return c
	}
	stays, closed := half(), half()
	r.raise(t)
	for _, c := range []*raw{stays, closed} {
		c.write(bodyFrame(1, make([]byte, 1000)))
		c.await(wire.IDConnectionBlocked)
	}
	eventually(t, "both are held", func() bool { return r.heldReaders() == 2 })
	if name := closed.LocalAddr().String() + " -> " + r.addr; !r.CloseConnection(name, "by hand") {
		t.Fatalf("there is no connection %q", name)
	}
	closed.wantClosed(amqp.ConnectionForced)
	if n := watch.readyCount("q"); n != 0 {
		t.Errorf("%d messages came in during an alarm", n)
	}
	clear()
	stays.await(wire.IDBasicAck)
	if n := watch.readyCount("q"); n != 1 {
		t.Errorf("after the alarm there are %d messages, want 1", n)
	}
}

// TestHalfFrameIsBlocked: the rest of a body frame is not read during an alarm, because
// it would have to be kept; it is whole after.
func TestHalfFrameIsBlocked(t *testing.T) {
	t.Parallel()
	r, clear := alarmed(t, quietBeat)
	watch := r.open(t, tuning{})
	watch.call(1, &wire.QueueDeclare{Queue: "q"}, wire.IDQueueDeclareOk)
	c := r.open(t, blockedCapability)
	c.call(1, &wire.ConfirmSelect{}, wire.IDConfirmSelectOk)
	c.call(2, &wire.ChannelOpen{}, wire.IDChannelOpenOk)
	c.write(publishHead(1, "q", 100_000))
	c.sync(2)
	r.raise(t)
	frame := bodyFrame(1, make([]byte, 100_000))
	c.write(frame[:3000])
	c.await(wire.IDConnectionBlocked)
	eventually(t, "it is held", func() bool { return r.heldReaders() == 1 })
	sent := c.pipelined(frame[3000:])
	clear()
	c.await(wire.IDBasicAck)
	<-sent
	if n := watch.readyCount("q"); n != 1 {
		t.Errorf("after the alarm there are %d messages, want 1", n)
	}
}

// TestCommitIsBlocked: what a transaction has taken before an alarm comes in after it.
// A commit that publishes nothing goes on, and so does a rollback.
func TestCommitIsBlocked(t *testing.T) {
	t.Parallel()
	r, clear := alarmed(t, quietBeat)
	watch := r.open(t, tuning{})
	watch.call(1, &wire.QueueDeclare{Queue: "q"}, wire.IDQueueDeclareOk)
	c := r.open(t, blockedCapability)
	for channel := uint16(1); channel <= 2; channel++ {
		if channel > 1 {
			c.call(channel, &wire.ChannelOpen{}, wire.IDChannelOpenOk)
		}
		c.call(channel, &wire.TxSelect{}, wire.IDTxSelectOk)
		c.write(publishFrames(channel, "q", make([]byte, 100)))
	}
	c.call(3, &wire.ChannelOpen{}, wire.IDChannelOpenOk)
	c.call(3, &wire.TxSelect{}, wire.IDTxSelectOk)
	r.raise(t)
	c.call(3, &wire.TxCommit{}, wire.IDTxCommitOk)
	c.call(2, &wire.TxRollback{}, wire.IDTxRollbackOk)
	c.send(1, &wire.TxCommit{})
	if _, m, err := c.method(); err != nil || m.ID() != wire.IDConnectionBlocked {
		t.Fatalf("%v came (%v), want connection.blocked", m, err)
	}
	eventually(t, "it is held", func() bool { return r.heldReaders() == 1 })
	if n := watch.readyCount("q"); n != 0 {
		t.Errorf("%d messages came in during an alarm", n)
	}
	clear()
	c.await(wire.IDTxCommitOk)
	if n := watch.readyCount("q"); n != 1 {
		t.Errorf("after the alarm there are %d messages, want 1", n)
	}
}

// TestBlockedClientThatHangsUp: an alarm that is never cleared does not keep the
// exclusive queue of a client that has gone, whatever it has sent before.
func TestBlockedClientThatHangsUp(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds")
	}
	t.Parallel()
	r, _ := alarmed(t, time.Hour) // no heartbeat shows that it is gone
	watch := r.open(t, tuning{})
	c := r.open(t, blockedCapability)
	c.call(1, &wire.QueueDeclare{Queue: "mine", Exclusive: true}, wire.IDQueueDeclareOk)
	r.raise(t)
	c.write(publishFrames(1, "mine", make([]byte, 50_000)))
	c.await(wire.IDConnectionBlocked)
	c.Close()
	eventually(t, "its queue is gone", func() bool { return r.engine.NodeStatus().Churn.QueuesDeleted == 1 })
	watch.call(1, &wire.QueueDeclare{Queue: "mine"}, wire.IDQueueDeclareOk)

	// Another one has more to send than its system gets rid of.
	c = r.open(t, blockedCapability)
	c.call(1, &wire.QueueDeclare{Queue: "mine too", Exclusive: true}, wire.IDQueueDeclareOk)
	sent := c.pipelined(slices.Repeat(publishFrames(1, "mine too", make([]byte, 50_000)), 400))
	c.await(wire.IDConnectionBlocked)
	c.Close()
	<-sent
	eventually(t, "its queue is gone as well", func() bool { return r.engine.NodeStatus().Churn.QueuesDeleted == 2 })
}
