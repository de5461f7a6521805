package reliabletest

import (
	"fmt"

	"github.com/warrenmq/warren/internal/core/wire"
)

// Point is a moment in the life of a message at which CutAt can cut a connection.
type Point int

// These are the points for CutAt.
const (
	// BeforePublish cuts the connection before the broker gets the message. The publisher sends it
	// again after it has reconnected.
	BeforePublish Point = iota
	// BeforeConfirm cuts the connection when the broker has the message, and the publisher does not
	// know it yet. The publisher sends it again, so it arrives twice, with the same id.
	BeforeConfirm
	// BeforeDelivery cuts the connection before a consumer gets the message. No handler has seen
	// it. It comes again, marked as redelivered.
	BeforeDelivery
	// BeforeAck cuts the connection when the handler has finished, and the broker does not know it
	// yet. The message comes again, marked as redelivered. After a retry or a dead letter this is
	// the original, whose copy was already confirmed.
	BeforeAck
)

func (p Point) String() string {
	switch p {
	case BeforePublish:
		return "before a publish"
	case BeforeConfirm:
		return "before a confirm"
	case BeforeDelivery:
		return "before a delivery"
	case BeforeAck:
		return "before an acknowledgement"
	}
	return fmt.Sprintf("Point(%d)", int(p))
}

// Fault is a failure that happens once.
type Fault struct {
	b        *Broker
	point    Point
	frames   int // CutAtFrame: number of frames that still pass; -1 for CutAt
	happened bool
}

// CutAt cuts the next connection on which the point is reached, as a network failure would: neither
// side is told. It does not affect the test's own connections.
func (b *Broker) CutAt(p Point) *Fault {
	b.t.Helper()
	if p < BeforePublish || p > BeforeAck {
		b.t.Fatalf("reliabletest: CutAt(%v): it has to be BeforePublish, BeforeConfirm, BeforeDelivery or BeforeAck", p)
	}
	return b.arm(&Fault{b: b, point: p, frames: -1})
}

// CutAtFrame cuts a connection of the program in place of the n-th frame from now. It counts the
// frames of all of the program's connections, in both directions, starting at 1 and without
// heartbeats. Call it with n = 1, 2, … until the Fault no longer happens, and the test covers every
// way to lose a connection between two frames.
func (b *Broker) CutAtFrame(n int) *Fault {
	b.t.Helper()
	if n < 1 {
		b.t.Fatalf("reliabletest: CutAtFrame(%d): frames count from 1", n)
	}
	return b.arm(&Fault{b: b, frames: n - 1})
}

func (b *Broker) arm(f *Fault) *Fault {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.faults = append(b.faults, f)
	return f
}

// Happened reports whether the failure has happened.
func (f *Fault) Happened() bool {
	f.b.mu.Lock()
	defer f.b.mu.Unlock()
	return f.happened
}

// Cancel cancels a failure that has not happened yet. It returns true if it has happened.
func (f *Fault) Cancel() (happened bool) {
	f.b.mu.Lock()
	defer f.b.mu.Unlock()
	f.b.disarm(f)
	return f.happened
}

// disarm removes a fault from the list. The caller holds b.mu.
func (b *Broker) disarm(f *Fault) {
	for i, g := range b.faults {
		if g == f {
			b.faults = append(b.faults[:i], b.faults[i+1:]...)
			return
		}
	}
}

// cuts reports whether a fault cuts the connection before this frame. The caller holds b.mu.
func (b *Broker) cuts(f wire.Frame, toBroker bool) bool {
	point, there := pointOf(f, toBroker)
	for _, fault := range b.faults {
		switch {
		case fault.frames > 0:
			fault.frames--
			continue
		case fault.frames < 0 && (!there || fault.point != point):
			continue
		}
		fault.happened = true
		b.disarm(fault)
		return true
	}
	return false
}

// pointOf returns the point that is reached just before a frame.
func pointOf(f wire.Frame, toBroker bool) (p Point, there bool) {
	if f.Type != wire.FrameMethod {
		return 0, false
	}
	switch wire.PeekMethod(f.Payload) {
	case wire.IDBasicPublish:
		return BeforePublish, true
	case wire.IDBasicDeliver:
		return BeforeDelivery, true
	case wire.IDBasicReject:
		return BeforeAck, true
	case wire.IDBasicAck, wire.IDBasicNack:
		if toBroker {
			return BeforeAck, true
		}
		return BeforeConfirm, true
	}
	return 0, false
}

// Duplicate makes the next n messages arrive twice, with the same id, as if their publisher had
// lost its connection before the confirm. It affects messages from the program and from the
// function Publish, but not copies for retries.
func (b *Broker) Duplicate(n int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.twice += n
}

// CutConnections cuts all connections now, without telling either side.
func (b *Broker) CutConnections() { b.inner.CutConnections() }

// HoldConfirms holds back all confirms until ReleaseConfirms, as a disk that does not respond
// would. Settle waits for them.
func (b *Broker) HoldConfirms() { b.inner.HoldConfirms() }

// ReleaseConfirms ends HoldConfirms and sends the confirms that were held back.
func (b *Broker) ReleaseConfirms() { b.inner.ReleaseConfirms() }

// Block makes the broker accept no publishes until Unblock, as if its disk were full
// (connection.blocked). As with a real server, a connection is told so when it publishes, and that
// message then waits. Consumers continue.
func (b *Broker) Block() { b.inner.FillDisk() }

// Unblock ends Block, so publishers can continue.
func (b *Broker) Unblock() { b.inner.FreeDisk() }

// CrashAndRestart ends the broker as a power loss would, and starts another one from what was on
// its disk. Confirmed messages are still there. Messages that were not acknowledged come again.
// Clients reconnect by themselves.
func (b *Broker) CrashAndRestart() { b.inner.CrashAndRestart() }
