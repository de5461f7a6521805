package server

import (
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// loopSocket is the socket of a connection that an event loop serves. It is not
// registered with the runtime's poller, which would otherwise be woken for each segment
// too. Its loop reads. Any loop may write as much as fits into the socket's buffer. Write
// is for the connection's writer, and blocks.
type loopSocket struct {
	c             *Conn
	loop          *loop
	file          *os.File // counts the users of the descriptor, so that it is closed after the last one
	raw           syscall.RawConn
	fd            int32
	local, remote net.Addr

	turnState atomic.Int32 // one of the states below
	leads     *loop        // the loop that the serving goroutine runs; nil if it has given up the loop
	hungUp    atomic.Bool  // the client has closed its end: read until the end of the stream
	isDue     atomic.Bool  // the read deadline has passed

	input, output transfer                  // used by the loops
	read          func([]byte) (int, error) // readNow, made once

	mu            sync.Mutex
	closed        bool
	deadline      *time.Timer // for reads
	writeDeadline time.Time
	room          chan struct{} // signals that there may be room again
}

// States of a turn.
const (
	nobodysTurn = iota
	someonesTurn
	anotherTurn // more has happened since the turn began
)

// newLoopSocket takes a connection's socket away from the runtime's poller. It returns
// nil if that is not possible; the connection is then unchanged.
func newLoopSocket(c *Conn, set *loops) *loopSocket {
	fd := duplicate(c.bottom().(syscall.Conn))
	if fd < 0 {
		return nil
	}
	if !c.srv.cfg.Descriptors.AllowsAMQP(uintptr(fd)) {
		_ = unix.Close(fd)
		return nil
	}
	s := &loopSocket{
		c: c, loop: set.all[int(set.next.Add(1))%len(set.all)], fd: int32(fd), local: c.nc.LocalAddr(), remote: c.nc.RemoteAddr(),
		room: make(chan struct{}, 1),
	}
	// os.NewFile registers a non-blocking descriptor with the runtime's poller. So the
	// descriptor is in blocking mode during this call.
	_ = unix.SetNonblock(fd, false)
	s.file = os.NewFile(uintptr(fd), "socket")
	err := unix.SetNonblock(fd, true)
	if err == nil {
		s.raw, err = s.file.SyscallConn()
	}
	if err != nil {
		_ = s.file.Close()
		return nil
	}
	s.input.call, s.output.call = syscall.Read, syscall.Write
	s.read = s.readNow
	s.turnState.Store(someonesTurn)
	return s
}

// duplicate returns another descriptor of the same socket, or -1.
func duplicate(c syscall.Conn) int {
	raw, err := c.SyscallConn()
	if err != nil {
		return -1
	}
	fd := -1
	if raw.Control(func(of uintptr) {
		fd, err = unix.FcntlInt(of, unix.F_DUPFD_CLOEXEC, 0)
	}) != nil || err != nil {
		return -1
	}
	return fd
}

// register registers the socket with its loop. It reports false if that fails.
func (s *loopSocket) register() bool {
	l := s.loop
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return false
	}
	l.mu.Lock()
	l.socks[s.fd] = s
	l.mu.Unlock()
	var err error
	failed := s.raw.Control(func(fd uintptr) {
		err = unix.EpollCtl(l.epoll, unix.EPOLL_CTL_ADD, int(fd),
			&unix.EpollEvent{Events: unix.EPOLLIN | unix.EPOLLOUT | unix.EPOLLRDHUP | edgeTriggered, Fd: int32(fd)})
	})
	return failed == nil && err == nil
}

// hears handles the events of the socket, and reports whether there may be something to
// read.
func (s *loopSocket) hears(events uint32) bool {
	if events&(unix.EPOLLRDHUP|unix.EPOLLHUP|unix.EPOLLERR) != 0 {
		s.hungUp.Store(true)
	}
	if events&(unix.EPOLLOUT|unix.EPOLLHUP|unix.EPOLLERR) != 0 {
		s.c.session.Out.MadeRoom()
		select {
		case s.room <- struct{}{}:
		default:
		}
	}
	return events&^unix.EPOLLOUT != 0
}

// begin begins a turn. It reports false if another goroutine is serving the connection.
// That goroutine will then look again.
func (s *loopSocket) begin() bool {
	for {
		if s.turnState.CompareAndSwap(nobodysTurn, someonesTurn) {
			return true
		}
		if s.turnState.CompareAndSwap(someonesTurn, anotherTurn) || s.turnState.Load() == anotherTurn {
			return false
		}
	}
}

// end ends a turn. It reports false if another one has to follow.
func (s *loopSocket) end() bool {
	if s.turnState.CompareAndSwap(someonesTurn, nobodysTurn) {
		return true
	}
	s.turnState.Store(someonesTurn)
	return false
}

// handOver ends a turn, and makes the loop begin another.
func (s *loopSocket) handOver() {
	s.turnState.Store(nobodysTurn)
	s.loop.post(s)
}

// transfer reads from a socket, or writes to it, without waiting.
type transfer struct {
	call func(fd int, b []byte) (int, error)
	try  func(fd uintptr) bool // made once, so that a call allocates nothing
	b    []byte
	n    int
	err  error
}

// now tries once. It returns 0 and no error if the socket is not ready.
func (t *transfer) now(raw func(func(uintptr) bool) error, b []byte) (int, error) {
	if t.try == nil {
		t.try = func(fd uintptr) bool {
			t.n, t.err = 0, syscall.EINTR
			for t.err == syscall.EINTR {
				t.n, t.err = t.call(int(fd), t.b)
			}
			return true // never wait, whatever the result
		}
	}
	t.b, t.n, t.err = b, 0, nil // raw does not call try if the socket is closed
	err := raw(t.try)
	t.b = nil
	if err == nil {
		err = t.err
	}
	if err == syscall.EAGAIN {
		return 0, nil
	}
	return max(t.n, 0), err
}

// readNow reads the data that has arrived. At the end of the stream it returns io.EOF.
func (s *loopSocket) readNow(b []byte) (int, error) {
	s.loop.reads.Add(1)
	n, err := s.input.now(s.raw.Read, b)
	if n == 0 && err == nil && s.input.err == nil {
		err = io.EOF
	}
	return n, err
}

// WriteNow writes as much as fits into the socket's buffer. It is for one goroutine at a time.
func (s *loopSocket) WriteNow(b []byte) (int, error) {
	s.loop.writes.Add(1)
	return s.output.now(s.raw.Write, b)
}

// Write implements net.Conn. It waits until everything is written, the connection is
// closed, or the deadline has passed.
func (s *loopSocket) Write(b []byte) (written int, err error) {
	t := transfer{call: syscall.Write}
	for {
		s.loop.writes.Add(1)
		n, err := t.now(s.raw.Write, b[written:])
		written += n
		if err != nil || written == len(b) {
			return written, err
		}
		if n == 0 {
			if err := s.awaitRoom(); err != nil {
				return written, err
			}
		}
	}
}

func (s *loopSocket) awaitRoom() error {
	s.mu.Lock()
	until, closed := s.writeDeadline, s.closed
	s.mu.Unlock()
	if closed {
		return net.ErrClosed
	}
	var late <-chan time.Time
	if !until.IsZero() {
		t := time.NewTimer(time.Until(until))
		defer t.Stop()
		late = t.C
	}
	select {
	case <-s.room:
		return nil
	case <-late:
		return os.ErrDeadlineExceeded
	}
}

// Read implements net.Conn. It always fails, because only the loop reads.
func (s *loopSocket) Read([]byte) (int, error) { return 0, net.ErrClosed }

// Close implements net.Conn. It ends all waits to write or to read, and the loop gives
// the connection a last turn.
func (s *loopSocket) Close() error {
	s.mu.Lock()
	if s.closed {
		s.mu.Unlock()
		return net.ErrClosed
	}
	s.closed = true
	if s.deadline != nil {
		s.deadline.Stop()
		s.deadline = nil
	}
	s.mu.Unlock()
	l := s.loop
	l.mu.Lock()
	if l.socks[s.fd] == s {
		delete(l.socks, s.fd) // before the system reuses the number
	}
	l.mu.Unlock()
	err := s.file.Close()
	select {
	case s.room <- struct{}{}:
	default:
	}
	s.c.session.Out.Close()
	s.c.session.WakeBlocked()
	s.isDue.Store(true)
	l.post(s)
	return err
}

// CloseWrite ends the stream to the client.
func (s *loopSocket) CloseWrite() error {
	var err error
	if failed := s.raw.Control(func(fd uintptr) { err = unix.Shutdown(int(fd), unix.SHUT_WR) }); failed != nil {
		return failed
	}
	return err
}

// due reports whether the read deadline has passed, or the connection is closed.
func (s *loopSocket) due() bool { return s.isDue.Load() }

// SetReadDeadline implements net.Conn.
func (s *loopSocket) SetReadDeadline(t time.Time) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return net.ErrClosed
	}
	if s.deadline != nil {
		s.deadline.Stop()
		s.deadline = nil
	}
	s.isDue.Store(false)
	switch left := time.Until(t); {
	case t.IsZero():
	case left <= 0:
		s.isDue.Store(true)
		s.loop.post(s)
	default:
		var timer *time.Timer
		timer = time.AfterFunc(left, func() {
			s.mu.Lock()
			defer s.mu.Unlock()
			if s.deadline == timer {
				s.isDue.Store(true)
				s.loop.post(s)
			}
		})
		s.deadline = timer
	}
	return nil
}

// SetWriteDeadline implements net.Conn.
func (s *loopSocket) SetWriteDeadline(t time.Time) error {
	s.mu.Lock()
	s.writeDeadline = t
	s.mu.Unlock()
	select {
	case s.room <- struct{}{}: // a waiting writer looks at the new deadline
	default:
	}
	return nil
}

// SetDeadline implements net.Conn.
func (s *loopSocket) SetDeadline(t time.Time) error {
	_ = s.SetWriteDeadline(t)
	return s.SetReadDeadline(t)
}

// LocalAddr implements net.Conn.
func (s *loopSocket) LocalAddr() net.Addr { return s.local }

// RemoteAddr implements net.Conn.
func (s *loopSocket) RemoteAddr() net.Addr { return s.remote }

// SyscallConn implements syscall.Conn.
func (s *loopSocket) SyscallConn() (syscall.RawConn, error) { return s.raw, nil }
