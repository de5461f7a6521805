// Package nowait reads from and writes to a connection as much as is possible at once,
// and never waits. It is for callers that have something better to do than wait for a
// peer, or that want to save a switch to another goroutine.
//
// It bypasses the poller, so the caller is responsible for the order of bytes: nobody
// else may read, or write, at the same time. The functions it returns belong to one
// connection, may be used by one goroutine at a time, and allocate nothing when called.
//
// It recognizes sockets by their types, not by a SyscallConn method: a type that wraps a
// socket and changes the data, as TLS does, could have that method too.
package nowait

import (
	"net"
	"syscall"
)

// Writer returns a function that writes to conn as much as fits, which may be nothing. If
// it returns an error, the connection cannot be used any more. Writer returns nil if conn
// can only write with waiting. Types with a method WriteNow support it, and on Unix
// systems TCP and Unix sockets do.
func Writer(conn net.Conn) func([]byte) (int, error) {
	if w, ok := conn.(interface{ WriteNow([]byte) (int, error) }); ok { // a broker inside the process
		return w.WriteNow
	}
	if s := socketOf(conn); s != nil {
		return socketWriter(s)
	}
	return nil
}

// Reader returns a function that reads from conn whatever has arrived, which may be
// nothing. At the end of the stream it also reads nothing; an ordinary read tells the
// difference. Reader returns nil if conn can only read with waiting. On Unix systems, TCP
// and Unix sockets support it.
func Reader(conn net.Conn) func([]byte) (int, error) {
	if s := socketOf(conn); s != nil {
		return socketReader(s)
	}
	return nil
}

func socketOf(conn net.Conn) syscall.Conn {
	switch conn := conn.(type) {
	case *net.TCPConn:
		return conn
	case *net.UnixConn:
		return conn
	}
	return nil
}
