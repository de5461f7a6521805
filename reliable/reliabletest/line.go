package reliabletest

import (
	"errors"
	"net"
	"sync"

	"github.com/warrenmq/warren/internal/core/wire"
)

// errCut is the error that a client gets after a Fault has cut its connection.
var errCut = errors.New("reliabletest: the connection is cut")

// line is a connection to the broker. It looks at each frame before it lets the frame pass. The
// client reads in one goroutine and writes in any.
type line struct {
	net.Conn
	b   *Broker
	own bool // a connection of the test itself, not of the program

	writing  sync.Mutex
	toBroker frames

	toClient frames
	ready    []byte // bytes that have passed and were not read yet
	scratch  []byte

	// b.mu guards the state of the conversation.
	channels map[uint16]*channel
	over     bool
}

func newLine(b *Broker, conn net.Conn, own bool) *line {
	return &line{Conn: conn, b: b, own: own, scratch: make([]byte, 16<<10), channels: make(map[uint16]*channel)}
}

// Write passes on complete frames, and keeps the beginning of an incomplete one until its end
// comes.
func (l *line) Write(p []byte) (int, error) {
	l.writing.Lock()
	defer l.writing.Unlock()
	passed, cut := l.toBroker.take(p, l.fromProgram)
	_, err := l.Conn.Write(passed)
	if cut {
		l.Close()
		return 0, errCut
	}
	if err != nil {
		return 0, err
	}
	return len(p), nil
}

// Read returns bytes of frames that have passed.
func (l *line) Read(p []byte) (int, error) {
	for len(l.ready) == 0 {
		n, err := l.Conn.Read(l.scratch)
		passed, cut := l.toClient.take(l.scratch[:n], l.fromBroker)
		l.ready = append(l.ready[:0], passed...)
		if cut {
			l.Close()
			err = errCut
		}
		if err != nil && len(l.ready) == 0 {
			return 0, err
		}
	}
	n := copy(p, l.ready)
	l.ready = l.ready[n:]
	return n, nil
}

// Close closes the connection, whether the program, the broker or a Fault has ended it.
func (l *line) Close() error {
	l.b.forget(l)
	return l.Conn.Close()
}

// frames holds the frames of one direction of a line.
type frames struct {
	held []byte // bytes from the last take that have passed, then the beginning of a frame
	used int    // bytes of held that have passed
}

// take appends p to the bytes that it has kept, and returns the complete frames that look lets
// pass. cut means that it has stopped before a frame that look does not let pass. The result is
// valid until the next call of take.
func (f *frames) take(p []byte, look func(wire.Frame) (pass bool)) (passed []byte, cut bool) {
	f.held = append(f.held[:copy(f.held, f.held[f.used:])], p...)
	f.used = 0
	for {
		rest := f.held[f.used:]
		if len(rest) >= len(wire.ProtocolHeader) && rest[0] == wire.ProtocolHeader[0] {
			f.used += len(wire.ProtocolHeader)
			continue
		}
		if len(rest) > 0 && rest[0] == wire.ProtocolHeader[0] {
			return f.held[:f.used], false
		}
		frame, n, err := wire.ParseFrame(rest, 0)
		switch {
		case err != nil: // leave the error to the other side
			f.used = len(f.held)
			return f.held, false
		case n == 0:
			return f.held[:f.used], false
		case frame.Type != wire.FrameHeartbeat && !look(frame):
			return f.held[:f.used], true
		}
		f.used += n
	}
}
