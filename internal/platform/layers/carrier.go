package layers

import (
	"errors"
	"net"
	"os"
	"sync"
	"time"
)

// maxStrayBytes bounds what the layers may write on their own, for a peer that does not read it: answers to
// key updates and pings.
const maxStrayBytes = 64 << 10

var errUnread = errors.New("the peer asks for answers and does not read them")

// Carrier is the connection below all layers. It passes everything on to its socket until Carry is called.
type Carrier struct {
	// These belong to the reader.
	read   func([]byte) (int, error) // the socket may be read with this once more; nil if not
	waits  bool                      // read stays until the layers have something to return
	in     []byte                    // for read
	unread []byte
	filled bool // the last read has filled in

	mu       sync.Mutex
	socket   net.Conn
	pool     *Pool                     // nil until Carry
	writeNow func([]byte) (int, error) // nil if the socket can only write with waiting
	out      *[]byte                   // from the pool; nil if nothing waits
	sent     int                       // of out
	stray    int                       // bytes in out that the layers have written on their own
	gathers  bool                      // Stack is writing to the layers, and will flush
	flushing bool                      // a goroutine waits in a write to the socket
	flushed  sync.Cond
}

// NewCarrier returns a carrier on a socket.
func NewCarrier(socket net.Conn) *Carrier {
	c := &Carrier{socket: socket}
	c.flushed.L = &c.mu
	return c
}

// CarrierOf returns the carrier below a connection, or nil. A layer shows what is below it with a method NetConn.
func CarrierOf(nc net.Conn) *Carrier {
	for {
		switch layer := nc.(type) {
		case *Carrier:
			return layer
		case interface{ NetConn() net.Conn }:
			nc = layer.NetConn()
		default:
			return nil
		}
	}
}

// Socket returns the connection below the carrier.
func (c *Carrier) Socket() net.Conn {
	socket, _ := c.state()
	return socket
}

func (c *Carrier) state() (socket net.Conn, carries bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.socket, c.pool != nil
}

// Read is for the layers. Only the reader changes socket and pool, so it needs no lock for them.
func (c *Carrier) Read(b []byte) (int, error) {
	if c.pool == nil {
		return c.socket.Read(b)
	}
	if len(c.unread) == 0 && c.read != nil {
		n, err := c.read(c.in)
		if c.unread, c.filled = c.in[:n], n == len(c.in); !c.waits {
			c.read = nil
		}
		if n == 0 && err != nil {
			return 0, err
		}
	}
	if len(c.unread) == 0 {
		return 0, os.ErrDeadlineExceeded
	}
	n := copy(b, c.unread)
	c.unread = c.unread[n:]
	return n, nil
}

// Write is for the layers.
func (c *Carrier) Write(b []byte) (n int, err error) {
	c.mu.Lock()
	if socket := c.socket; c.pool == nil {
		c.mu.Unlock()
		if n, err = socket.Write(b); err == nil || c.Socket() == socket {
			return n, err
		}
		c.mu.Lock() // Carry has replaced the socket meanwhile
	}
	defer c.mu.Unlock()
	if !c.gathers {
		if c.stray += len(b); c.stray > maxStrayBytes {
			return n, errUnread
		}
	}
	if c.out == nil {
		c.out = c.pool.get()
	}
	*c.out = append(*c.out, b[n:]...)
	switch {
	case c.gathers || c.flushing:
	case c.writeNow == nil:
		err = c.flush()
	default:
		_, err = c.flushNow() // what does not fit goes before the next output
	}
	return len(b), err
}

// flushNow writes as much as fits into the socket. Called with c.mu held.
func (c *Carrier) flushNow() (n int, err error) {
	if c.out == nil || c.flushing {
		return 0, nil
	}
	n, err = c.writeNow((*c.out)[c.sent:])
	c.advance(n)
	return n, err
}

// flush returns when everything is written. Called with c.mu held, which it releases while it waits.
func (c *Carrier) flush() (err error) {
	for c.flushing {
		c.flushed.Wait()
	}
	c.flushing = true
	for c.out != nil && err == nil {
		socket, b, n := c.socket, (*c.out)[c.sent:], 0
		c.mu.Unlock()
		n, err = socket.Write(b)
		c.mu.Lock()
		c.advance(n)
	}
	c.flushing = false
	c.flushed.Broadcast()
	return err
}

func (c *Carrier) advance(sent int) {
	if c.sent += sent; c.sent == len(*c.out) {
		c.pool.put(c.out)
		c.out, c.sent, c.stray = nil, 0, 0
	}
}

// Close closes the socket.
func (c *Carrier) Close() error { return c.Socket().Close() }

// CloseWrite writes what is left, and ends the stream to the peer.
func (c *Carrier) CloseWrite() error {
	c.mu.Lock()
	socket, err := c.socket, c.flush()
	c.mu.Unlock()
	if err != nil {
		return err
	}
	return CloseWrite(socket)
}

// CloseWrite ends the stream to the peer, if the connection can do that.
func CloseWrite(nc net.Conn) error {
	if half, ok := nc.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return errors.ErrUnsupported
}

// LocalAddr implements net.Conn.
func (c *Carrier) LocalAddr() net.Addr { return c.Socket().LocalAddr() }

// RemoteAddr implements net.Conn.
func (c *Carrier) RemoteAddr() net.Addr { return c.Socket().RemoteAddr() }

// SetDeadline implements net.Conn. After Carry, only the Stack sets deadlines: TLS sets one that has passed
// when it has written its last alert, which may still wait here.
func (c *Carrier) SetDeadline(t time.Time) error { return c.set(net.Conn.SetDeadline, t) }

// SetReadDeadline is explained at SetDeadline.
func (c *Carrier) SetReadDeadline(t time.Time) error { return c.set(net.Conn.SetReadDeadline, t) }

// SetWriteDeadline is explained at SetDeadline.
func (c *Carrier) SetWriteDeadline(t time.Time) error { return c.set(net.Conn.SetWriteDeadline, t) }

func (c *Carrier) set(deadline func(net.Conn, time.Time) error, t time.Time) error {
	if socket, carries := c.state(); !carries {
		return deadline(socket, t)
	}
	return nil
}
