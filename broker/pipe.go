package broker

import (
	"io"
	"net"
	"os"
	"sync"
	"time"
)

// pipeBytes is how much one direction of an in-process connection buffers before writers wait: as
// much as a socket buffer.
const pipeBytes = 256 << 10

// pipe makes an in-process connection. Unlike net.Pipe, it is buffered, so both ends can write at
// the same time, as on a socket.
func pipe() (client, server net.Conn) {
	a, b := newFlow(), newFlow()
	return &pipeEnd{in: a, out: b}, &pipeEnd{in: b, out: a}
}

// pipeAddr is the address of both ends. It is a loopback address, so that users who are limited to
// loopback can connect.
var pipeAddr = &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)}

// pipeEnd is one end of a pipe.
type pipeEnd struct{ in, out *flow }

func (p *pipeEnd) Read(b []byte) (int, error)  { return p.in.read(b) }
func (p *pipeEnd) Write(b []byte) (int, error) { return p.out.write(b) }
func (p *pipeEnd) LocalAddr() net.Addr         { return pipeAddr }
func (p *pipeEnd) RemoteAddr() net.Addr        { return pipeAddr }

// WriteNow writes as much as fits into the buffer, without waiting. Package reliable and package
// amqp091 use it if a connection has this method.
func (p *pipeEnd) WriteNow(b []byte) (int, error) { return p.out.writeNow(b) }

// HungUp reports whether the peer has closed its end: only what is already in the buffer can still
// be read. Package amqp091 uses it if a connection has this method.
func (p *pipeEnd) HungUp() bool { return p.in.ended() }

// HasUnread reports whether something waits to be read. Package amqp091 uses it if a connection
// has this method.
func (p *pipeEnd) HasUnread() bool { return p.in.waiting() }

// Close closes both directions. The peer can still read what was written, and then gets EOF.
func (p *pipeEnd) Close() error {
	p.in.close(true)
	p.out.close(false)
	return nil
}

// CloseWrite closes only the direction from this end to the peer, as a TCP connection's CloseWrite
// does.
func (p *pipeEnd) CloseWrite() error {
	p.out.close(false)
	return nil
}

func (p *pipeEnd) SetDeadline(t time.Time) error {
	p.in.readLimit.set(p.in, t)
	p.out.writeLimit.set(p.out, t)
	return nil
}

func (p *pipeEnd) SetReadDeadline(t time.Time) error {
	p.in.readLimit.set(p.in, t)
	return nil
}

func (p *pipeEnd) SetWriteDeadline(t time.Time) error {
	p.out.writeLimit.set(p.out, t)
	return nil
}

// flow is one direction of a pipe: a ring buffer that grows up to pipeBytes.
type flow struct {
	mu           sync.Mutex
	change       sync.Cond
	buf          []byte
	start, used  int
	readerClosed bool // writes fail
	writerClosed bool // reads end once the ring is empty
	readLimit    limit
	writeLimit   limit
}

func newFlow() *flow {
	f := &flow{buf: make([]byte, 4096)}
	f.change.L = &f.mu
	return f
}

func (f *flow) read(b []byte) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for {
		switch {
		case f.readerClosed:
			return 0, net.ErrClosed
		case f.readLimit.passed:
			return 0, os.ErrDeadlineExceeded
		case len(b) == 0:
			return 0, nil
		case f.used > 0:
			n := copy(b, f.buf[f.start:min(f.start+f.used, len(f.buf))])
			f.start = (f.start + n) % len(f.buf)
			f.used -= n
			if n < len(b) && f.used > 0 {
				m := copy(b[n:], f.buf[f.start:f.start+f.used])
				f.start, f.used = f.start+m, f.used-m
				n += m
			}
			f.change.Broadcast()
			return n, nil
		case f.writerClosed:
			return 0, io.EOF
		}
		f.change.Wait()
	}
}

func (f *flow) write(b []byte) (written int, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for {
		n, err := f.put(b[written:])
		written += n
		if err != nil || written == len(b) {
			return written, err
		}
		f.change.Wait()
	}
}

func (f *flow) writeNow(b []byte) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.put(b)
}

// put writes as much as fits.
func (f *flow) put(b []byte) (written int, err error) {
	switch {
	case f.writerClosed:
		return 0, net.ErrClosed
	case f.readerClosed:
		return 0, io.ErrClosedPipe
	case f.writeLimit.passed:
		return 0, os.ErrDeadlineExceeded
	}
	f.grow(len(b))
	for written < len(b) && f.used < len(f.buf) { // twice, if the free part wraps around
		end := (f.start + f.used) % len(f.buf)
		room := len(f.buf) - f.used
		n := copy(f.buf[end:min(end+room, len(f.buf))], b[written:])
		f.used += n
		written += n
	}
	if written > 0 {
		f.change.Broadcast()
	}
	return written, nil
}

// grow makes room for n more bytes, up to pipeBytes.
func (f *flow) grow(n int) {
	want := len(f.buf)
	for want < f.used+n && want < pipeBytes {
		want *= 2
	}
	if want == len(f.buf) {
		return
	}
	bigger := make([]byte, want)
	k := copy(bigger, f.buf[f.start:min(f.start+f.used, len(f.buf))])
	copy(bigger[k:], f.buf[:f.used-k])
	f.buf, f.start = bigger, 0
}

func (f *flow) waiting() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.used > 0
}

func (f *flow) ended() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.writerClosed
}

// close closes the flow for its reader or its writer, and stops that side's timer. A running timer
// would keep the flow in memory, possibly for minutes.
func (f *flow) close(byReader bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if byReader {
		f.readerClosed = true
		f.readLimit.end()
		f.buf, f.start, f.used = nil, 0, 0 // nobody will read it
	} else {
		f.writerClosed = true
		f.writeLimit.end()
	}
	f.change.Broadcast()
}

// limit is a read or write deadline. The flow's lock guards its fields.
type limit struct {
	passed bool
	timer  *time.Timer
	number uint64 // counts calls of set, so that an old timer does nothing
	over   bool   // this side is closed, so new deadlines are ignored
}

// end stops the timer for good. The caller holds the flow's lock.
func (l *limit) end() {
	l.over = true
	if l.timer != nil {
		l.timer.Stop()
		l.timer = nil
	}
}

func (l *limit) set(f *flow, t time.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if l.over {
		return
	}
	if l.timer != nil {
		l.timer.Stop()
		l.timer = nil
	}
	l.number++
	l.passed = false
	if t.IsZero() {
		return
	}
	d := time.Until(t)
	if d <= 0 {
		l.passed = true
		f.change.Broadcast()
		return
	}
	number := l.number
	l.timer = time.AfterFunc(d, func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		if l.number == number {
			l.passed = true
			f.change.Broadcast()
		}
	})
}
