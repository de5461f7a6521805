package server

import (
	"net"
	"syscall"
	"time"
)

// watchHangUp is for a reader that does not read for a while. gone reports whether the
// client has closed its end, or has acknowledged nothing for the time patience. Where the
// system cannot tell, gone always returns false, and the connection ends when a heartbeat
// cannot be written. stop has to be called before the connection is read again.
func watchHangUp(nc net.Conn, patience time.Duration) (gone func() bool, stop func()) {
	switch nc := nc.(type) {
	case interface{ HungUp() bool }: // a connection inside the process
		return nc.HungUp, func() {}
	case syscall.Conn:
		return watchSocket(nc, patience)
	}
	return func() bool { return false }, func() {}
}

// hasUnread reports whether data of the client waits to be read. Where the system cannot
// tell, it returns false.
func hasUnread(nc net.Conn) bool {
	switch nc := nc.(type) {
	case interface{ HasUnread() bool }: // a connection inside the process
		return nc.HasUnread()
	case syscall.Conn:
		return socketHasUnread(nc)
	}
	return false
}
