package local

import (
	"net"
	"slices"
	"syscall"
)

// peerIs reports whether one of these users is at the other end.
func peerIs(nc *net.UnixConn, users ...int) (is bool) {
	raw, err := nc.SyscallConn()
	if err != nil {
		return false
	}
	err = raw.Control(func(fd uintptr) {
		peer, err := syscall.GetsockoptUcred(int(fd), syscall.SOL_SOCKET, syscall.SO_PEERCRED)
		is = err == nil && slices.Contains(users, int(peer.Uid))
	})
	return is && err == nil
}
