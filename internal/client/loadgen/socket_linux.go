package loadgen

import (
	"errors"
	"io"
	"net"
	"os"
	"sync/atomic"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/warrenmq/warren/internal/core/wire"
)

// socket is a TCP connection that the Go runtime does not know. Only one goroutine uses
// it. That goroutine's thread waits in the system calls themselves, and keeps its
// processor while it waits. So neither the runtime's scheduler nor its poller and
// watchdog are involved, which would cost as much as the system calls. If the runtime
// needs the thread, it sends a signal, which ends any of these waits.
type socket struct {
	net.Conn // the original connection, which is closed; only its addresses are used
	fd       int
	ending   *atomic.Bool // waits end soon after this is set

	wait      int64        // how long a read may wait, in nanoseconds; never means until the run ends
	once      bool         // wait is only for one read: the next one returns errAgain unless wait is set again
	meanwhile func() error // handles incoming data while a write waits for room; may be nil

	writes int // system calls so far
}

// patience is the longest time until a wait notices that the run has ended.
const patience = int64(5 * time.Millisecond)

// spent is the value of wait after which a read returns at once, without a system call.
const spent = -1

// errAgain means that nothing has arrived while the read was allowed to wait.
var errAgain = errors.New("nothing there yet")

// adopt converts a client's connection to a socket if it is a TCP connection. A duplicate
// of the descriptor keeps the connection open. Closing the original removes it from the
// runtime's epoll set, so that incoming data does not wake the runtime.
func adopt(c *Client, ending *atomic.Bool) error {
	tcp, ok := c.nc.(*net.TCPConn)
	if !ok {
		return nil
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return err
	}
	var fd int
	var dupErr error
	if err := raw.Control(func(old uintptr) { fd, dupErr = unix.FcntlInt(old, unix.F_DUPFD_CLOEXEC, 0) }); err != nil {
		return err
	}
	if dupErr != nil {
		return os.NewSyscallError("fcntl", dupErr)
	}
	s := &socket{Conn: tcp, fd: fd, ending: ending, wait: never}
	limit := unix.NsecToTimeval(patience)
	err = errors.Join(tcp.Close(), unix.SetNonblock(fd, false), unix.SetsockoptTimeval(fd, unix.SOL_SOCKET, unix.SO_RCVTIMEO, &limit))
	if err != nil {
		return errors.Join(err, s.Close())
	}
	c.nc = s
	return nil
}

// giveBack returns a client's connection to the runtime, if it is a socket. If that
// fails, the client has a closed connection.
func (c *Client) giveBack() {
	s, ok := c.nc.(*socket)
	if !ok {
		return
	}
	f := os.NewFile(uintptr(s.fd), "")
	defer f.Close()
	c.nc = s.Conn
	if nc, err := net.FileConn(f); err == nil { // it has its own descriptor
		c.nc = nc
	}
}

// reason returns why the connection broke. When a broker closes a connection it gives a
// reason, but a write may fail before the reason is read.
func (c *Client) reason(err error) error {
	s, ok := c.nc.(*socket)
	if _, broken := errors.AsType[*net.OpError](err); !ok || !broken {
		return err
	}
	s.wait, s.once = 0, false
	if why, ok := errors.AsType[*CloseError](c.Await(wire.IDConnectionCloseOk)); ok { // this answer never comes
		return why
	}
	return err
}

func (s *socket) Close() error { return syscall.Close(s.fd) }

func (s *socket) Read(b []byte) (int, error) {
	wait := s.wait
	if wait == spent {
		return 0, errAgain
	}
	if s.once {
		s.wait = spent
	}
	flags := 0
	if wait < never {
		flags = unix.MSG_DONTWAIT
	}
	if wait > 0 && wait < never {
		if what, err := s.poll(unix.POLLIN, min(wait, patience)); err != nil {
			return 0, err
		} else if what == 0 {
			return 0, errAgain
		}
	}
	for wait < never || !s.ending.Load() {
		n, e := s.receive(b, flags)
		switch {
		case e == 0 && n == 0 && len(b) > 0:
			return 0, io.EOF
		case e == 0:
			return n, nil
		case e != syscall.EAGAIN && e != syscall.EINTR:
			return 0, s.failed("read", e)
		case wait < never:
			return 0, errAgain
		}
	}
	return 0, os.ErrDeadlineExceeded
}

// receive makes one system call, which waits no longer than patience. It must be a
// function, because a goroutine checks at function calls whether the runtime wants it to
// stop.
//
//go:noinline
func (s *socket) receive(b []byte, flags int) (int, syscall.Errno) {
	n, _, e := syscall.RawSyscall6(unix.SYS_RECVFROM, uintptr(s.fd), uintptr(unsafe.Pointer(unsafe.SliceData(b))), uintptr(len(b)), uintptr(flags), 0, 0)
	return int(n), e
}

// Write waits until all of b is written. Once the run has ended, it waits only a little
// longer.
func (s *socket) Write(b []byte) (int, error) {
	var end time.Time
	for done := 0; ; {
		rest := b[done:]
		s.writes++
		n, _, e := syscall.RawSyscall6(unix.SYS_SENDTO, uintptr(s.fd), uintptr(unsafe.Pointer(unsafe.SliceData(rest))), uintptr(len(rest)), unix.MSG_DONTWAIT|unix.MSG_NOSIGNAL, 0, 0)
		switch e {
		case 0:
			if done += int(n); done == len(b) {
				return done, nil
			}
		case syscall.EAGAIN, syscall.EINTR:
		default:
			return done, s.failed("write", e)
		}
		if s.ending.Load() {
			if end.IsZero() {
				end = time.Now().Add(leaveTime / 2)
			} else if time.Now().After(end) {
				return done, os.ErrDeadlineExceeded
			}
		}
		if err := s.room(); err != nil {
			return done, err
		}
	}
}

// room waits until there may be room for writing.
func (s *socket) room() error {
	events := int16(unix.POLLOUT)
	if s.meanwhile != nil {
		events |= unix.POLLIN
	}
	what, err := s.poll(events, patience)
	if err == nil && what&^unix.POLLOUT != 0 && s.meanwhile != nil {
		return s.meanwhile()
	}
	return err
}

// poll waits for events, and returns those that have occurred.
func (s *socket) poll(events int16, nanos int64) (what int16, err error) {
	set := unix.PollFd{Fd: int32(s.fd), Events: events}
	ts := unix.NsecToTimespec(nanos)
	_, _, e := syscall.RawSyscall6(unix.SYS_PPOLL, uintptr(unsafe.Pointer(&set)), 1, uintptr(unsafe.Pointer(&ts)), 0, 0, 0)
	if e != 0 && e != syscall.EINTR {
		return 0, s.failed("poll", e)
	}
	return set.Revents, nil
}

// failed returns the same error as the net package would.
func (s *socket) failed(op string, e syscall.Errno) error {
	return &net.OpError{Op: op, Net: "tcp", Source: s.LocalAddr(), Addr: s.RemoteAddr(), Err: os.NewSyscallError(op, e)}
}

// burst is the number of writes after which drive checks for incoming data. It limits how
// late a confirm can seem to be.
const burst = 16

// drive does the work of write and read in one goroutine. It publishes and handles
// confirms until the run ends or the connection breaks.
func (p *publisher) drive(s *socket) error {
	s.once, s.wait = true, spent
	s.meanwhile = func() error { return p.look(s, 0) } // the broker may stop reading until its confirms are read
	p.begin()
	if p.rate > 0 {
		precise()
	}
	for writes := 0; !p.r.ending.Load(); {
		frames, until := p.step()
		if frames != nil {
			if err := p.c.Write(frames); err != nil {
				return err
			}
			if writes++; writes < burst {
				continue
			}
		}
		writes = 0
		if until > 0 && until < never {
			until = max(until-p.r.since(), 0)
		}
		if err := p.look(s, until); err != nil {
			return err
		}
	}
	return nil
}

// look handles what one read returns. The read may wait for the given time.
func (p *publisher) look(s *socket, wait int64) error {
	s.wait = wait
	if err := p.read(); !errors.Is(err, errAgain) {
		return err
	}
	return nil
}
