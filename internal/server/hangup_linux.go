package server

import (
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// watchSocket asks poll(2), which reports the end of a connection even if there is unread
// data before it. TCP_USER_TIMEOUT (tcp(7)) ends a connection whose heartbeats are not
// acknowledged; without it, that takes a quarter of an hour.
func watchSocket(c syscall.Conn, patience time.Duration) (gone func() bool, stop func()) {
	raw, err := c.SyscallConn()
	if err != nil {
		return func() bool { return false }, func() {}
	}
	setUserTimeout(raw, patience)
	gone = func() bool {
		hungUp := false
		err := raw.Control(func(fd uintptr) {
			set := []unix.PollFd{{Fd: int32(fd), Events: unix.POLLRDHUP}}
			n, err := unix.Poll(set, 0)
			hungUp = err == nil && n > 0 && set[0].Revents&(unix.POLLRDHUP|unix.POLLHUP|unix.POLLERR) != 0
		})
		return hungUp || err != nil // closed on our side
	}
	return gone, func() { setUserTimeout(raw, 0) }
}

// setUserTimeout sets TCP_USER_TIMEOUT. If that fails, the system's own timeout applies.
func setUserTimeout(raw syscall.RawConn, d time.Duration) {
	_ = raw.Control(func(fd uintptr) {
		_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(d.Milliseconds()))
	})
}

// socketHasUnread reports whether a read would return data.
func socketHasUnread(c syscall.Conn) bool {
	raw, err := c.SyscallConn()
	if err != nil {
		return false
	}
	waiting := 0
	_ = raw.Control(func(fd uintptr) { waiting, _ = unix.IoctlGetInt(int(fd), unix.TIOCINQ) })
	return waiting > 0
}
