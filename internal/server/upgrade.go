package server

import (
	"errors"
	"io"
	"iter"
	"net"
	"os"
	"time"

	"github.com/warrenmq/warren/internal/platform/layers"
)

// upgraded is a connection on top of Transport.Upgrade. The server interrupts a reader with a deadline,
// and libraries for WebSocket give up after any error. So the library reads in a coroutine, which pauses
// instead of showing it the error.
type upgraded struct {
	net.Conn          // the one below: it has the deadlines and the addresses
	top      net.Conn // what Upgrade has returned

	resume func() (error, bool)
	stop   func()
	pause  func(error) bool // nil until the coroutine runs
	unread []byte           // of the coroutine's own buffer; a paused read must not keep the caller's
	closed bool
}

// upgradedBufferBytes is how much is read from the library at a time.
const upgradedBufferBytes = 4 << 10

// upgrade runs Transport.Upgrade, if there is one. It reports false if that fails.
func (c *Conn) upgrade() bool {
	if c.transport.Upgrade == nil {
		return true
	}
	u := &upgraded{Conn: c.nc}
	var err error
	if u.top, err = c.transport.Upgrade(belowUpgrade{c.nc, u}); err != nil {
		if n, ok := c.srv.said.Allow("upgrade failed", sayAgain); ok && !errors.Is(err, io.EOF) {
			c.srv.logger.Info("connection refused: no WebSocket handshake", "peer", c.peer, "error", err, "times", n)
		}
		c.CloseWrite()
		return false
	}
	u.resume, u.stop = iter.Pull(u.run)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.nc, c.upgraded = u, u.top
	return true
}

// Upgraded returns what Transport.Upgrade has returned, or nil. It is not for reading or writing.
func (c *Conn) Upgraded() net.Conn { return c.upgraded }

// run is the coroutine.
func (u *upgraded) run(pause func(error) bool) {
	u.pause = pause
	for buf := make([]byte, upgradedBufferBytes); ; {
		n, err := u.top.Read(buf)
		if u.unread = buf[:n]; !pause(err) || err != nil {
			return
		}
	}
}

func (u *upgraded) Read(b []byte) (int, error) {
	for len(u.unread) == 0 {
		err, running := u.resume()
		if !running {
			return 0, io.EOF
		}
		if err != nil && len(u.unread) == 0 {
			return 0, err
		}
	}
	n := copy(b, u.unread)
	u.unread = u.unread[n:]
	return n, nil
}

func (u *upgraded) Write(b []byte) (int, error) { return u.top.Write(b) }

// CloseWrite ends the stream to the client, in each layer that can.
func (u *upgraded) CloseWrite() error {
	_ = layers.CloseWrite(u.top)
	return layers.CloseWrite(u.Conn)
}

// Close is for the reader only.
func (u *upgraded) Close() error {
	if u.closed {
		return nil
	}
	u.closed = true
	u.stop()
	_ = u.SetWriteDeadline(time.Now().Add(CloseWait))
	return errors.Join(u.top.Close(), u.Conn.Close())
}

// belowUpgrade is the connection as the library sees it.
type belowUpgrade struct {
	net.Conn
	u *upgraded
}

func (b belowUpgrade) Read(p []byte) (int, error) {
	for !b.u.closed {
		n, err := b.Conn.Read(p)
		if n > 0 || b.u.pause == nil || !errors.Is(err, os.ErrDeadlineExceeded) {
			return n, err
		}
		b.u.pause(err)
	}
	return 0, net.ErrClosed
}
