package descriptors

import (
	"errors"
	"net"
	"os"
	"syscall"
)

// Budget divides the file descriptors of the process. The zero value is for a process
// without a limit.
type Budget struct {
	// Limit is how many descriptors the process may have open, or 0 if no limit is known.
	Limit int
	// ReadFiles are for files of the data directory that are only read. Uploads are for
	// large bodies that are being written to their own files.
	ReadFiles, Uploads int
	// HTTP descriptors are for connections to the management API.
	HTTP int
	// AMQP descriptors are for everything else that serves clients: their connections,
	// and the timers for those that stream.
	AMQP int
}

const (
	// fixedFiles is for files that exist only once: the current log file, which is open
	// twice if it is written past the cache, the next log file, the lock, a checkpoint,
	// the manifest, the directory, listeners, standard streams, the runtime's poller,
	// scratch files, and a page file.
	fixedFiles = 40
	// Each of these gets a sixteenth of the limit, but no more than this:
	maxReadFiles = 256
	maxUploads   = 256
	leastOfKind  = 8
	// The management API gets an eighth, but no more than this:
	maxHTTP = 1024
)

// Divide returns the budget for a limit. If there are fewer than about 150 descriptors,
// half of them are for clients, whatever the other parts need.
func Divide(limit int) Budget {
	if limit <= 0 {
		return Budget{}
	}
	part := func(share, most int) int { return min(max(limit/share, leastOfKind), most) }
	b := Budget{Limit: limit, ReadFiles: part(16, maxReadFiles), Uploads: part(16, maxUploads), HTTP: part(8, maxHTTP)}
	b.AMQP = max(limit-fixedFiles-b.ReadFiles-b.Uploads-b.HTTP, limit/2-b.HTTP, 1)
	return b
}

// OfProcess returns the budget of this process. At the start of a program, the Go runtime
// raises its limit to the highest possible value (the hard limit).
func OfProcess() Budget { return Divide(limit()) }

// mayTake reports whether a descriptor with that number leaves enough for others. reserve
// is how many must stay free for them.
func (b Budget) mayTake(number uintptr, reserve int) bool {
	return b.Limit <= 0 || number < uintptr(b.Limit-reserve)
}

// AllowsAMQP reports whether a descriptor that was just opened for a client's
// connection may be kept.
func (b Budget) AllowsAMQP(number uintptr) bool { return b.mayTake(number, b.Limit-b.AMQP) }

// AllowsConn is AllowsAMQP for a connection. A connection without a descriptor is always
// allowed.
func (b Budget) AllowsConn(c net.Conn) bool {
	n, ok := number(c)
	return !ok || b.AllowsAMQP(n)
}

// AllowsHTTP is the same for a connection to the management API. It has some more
// descriptors, so that it can still report when there are none left for the others.
func (b Budget) AllowsHTTP(c net.Conn) bool {
	n, ok := number(c)
	return !ok || b.mayTake(n, b.Limit-b.AMQP-b.HTTP)
}

// HasDescriptor reports whether a connection takes a file descriptor.
func HasDescriptor(c net.Conn) bool {
	_, ok := number(c)
	return ok
}

// Low reports whether hardly any descriptors are left for clients, which means less than an
// eighth of their share. The margin is needed because the data directory's use varies by
// a few all the time, and a threshold at the very end would be crossed again and again.
// For the same reason Low also counts the open descriptors: a file that the data
// directory has just closed leaves a low number free.
func (b Budget) Low() bool {
	if b.Limit <= 0 {
		return false
	}
	f, err := os.Open(os.DevNull)
	if err != nil {
		return errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE)
	}
	defer f.Close()
	n, ok := number(f)
	n = max(n, uintptr(Open()))
	return ok && !b.mayTake(n, b.Limit-b.AMQP+b.AMQP/8)
}

// number returns the number of an object's descriptor.
func number(of any) (n uintptr, ok bool) {
	c, is := of.(syscall.Conn)
	if !is {
		return 0, false
	}
	raw, err := c.SyscallConn()
	if err != nil {
		return 0, false
	}
	if err := raw.Control(func(fd uintptr) { n, ok = fd, true }); err != nil {
		return 0, false
	}
	return n, ok
}

// HTTPListener returns a listener that closes connections at once if there is no
// descriptor for them, so that the remaining ones serve the existing connections.
func (b Budget) HTTPListener(l net.Listener) net.Listener { return &httpListener{l, b} }

type httpListener struct {
	net.Listener
	budget Budget
}

// Accept implements net.Listener.
func (l *httpListener) Accept() (net.Conn, error) {
	for {
		c, err := l.Listener.Accept()
		if err != nil || l.budget.AllowsHTTP(c) {
			return c, err
		}
		c.Close() // it has not been read yet
	}
}
