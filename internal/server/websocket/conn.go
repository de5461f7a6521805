package websocket

import (
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"unicode/utf8"

	"github.com/coder/websocket"
)

// Conn is a WebSocket as a stream of bytes. It reads text and binary messages alike. Addresses and deadlines are those of
// the connection below.
type Conn struct {
	net.Conn
	endpoint       *Endpoint
	ws             *websocket.Conn
	out            sender
	foreign        bool
	user, password string
	hasLogin       bool
	closed         sync.Once

	reading io.Reader // the current message, nil between two

	writing io.WriteCloser // a message whose frame has not been written completely, or nil
	missing int            // the bytes that it lacks
}

// Foreign reports whether the client is a web page that is neither from this machine nor from a listed origin.
func (c *Conn) Foreign() bool { return c.foreign }

// BasicAuth returns the login of the HTTP request.
func (c *Conn) BasicAuth() (user, password string, ok bool) { return c.user, c.password, c.hasLogin }

func (c *Conn) Read(b []byte) (n int, err error) {
	for n == 0 && err == nil && len(b) > 0 {
		if c.reading == nil {
			if _, c.reading, err = c.ws.Reader(context.Background()); err != nil {
				c.reading = nil
				break
			}
		}
		if n, err = c.reading.Read(b); err == io.EOF { // only unwrapped is it the end of the message
			c.reading, err = nil, nil
		}
	}
	if err != nil && websocket.CloseStatus(err) >= 0 {
		err = io.EOF
	}
	return n, err
}

// Write sends each frame in b as a message, and all of them with one write. Only a frame's body may be incomplete.
func (c *Conn) Write(b []byte) (int, error) {
	c.out.gather()
	err := c.writeFrames(b)
	if err = errors.Join(err, c.out.flush()); err != nil {
		return 0, err
	}
	return len(b), nil
}

func (c *Conn) writeFrames(b []byte) (err error) {
	for ctx := context.Background(); len(b) > 0 && err == nil; {
		if c.writing != nil {
			n := min(c.missing, len(b))
			if _, err = c.writing.Write(b[:n]); n == c.missing && err == nil {
				err, c.writing = c.writing.Close(), nil
			}
			b, c.missing = b[n:], c.missing-n
			continue
		}
		switch n := c.endpoint.FrameBytes(b); {
		case n > len(b):
			c.writing, err = c.ws.Writer(ctx, websocket.MessageBinary)
			c.missing = n
		case c.endpoint.Binary || !utf8.Valid(b[:n]): // a browser ends the connection at a text that is not UTF-8
			err, b = c.ws.Write(ctx, websocket.MessageBinary, b[:n]), b[n:]
		default:
			err, b = c.ws.Write(ctx, websocket.MessageText, b[:n]), b[n:]
		}
	}
	return err
}

// CloseWrite sends the frame that closes a WebSocket normally. The library would also wait for the answer, which is
// left to the reader here.
func (c *Conn) CloseWrite() error {
	c.out.gather()
	c.out.end("\x88\x02\x03\xe8")
	return c.out.flush()
}

// Close closes the connection below. First it sends a close frame, without which a browser reports a failure, so the
// caller sets a deadline for writes.
func (c *Conn) Close() (err error) {
	c.closed.Do(func() {
		c.endpoint.open.Add(-1)
		_ = c.CloseWrite() // fails if the client has gone
		err = c.Conn.Close()
		_ = c.ws.CloseNow() // it only frees the library's memory
	})
	return err
}

// maxUnsentBytes bounds the pongs for a client that does not read them.
const maxUnsentBytes = 64 << 10

// sender is what the library writes to. Its Write never blocks, because the library answers pings while it reads, and
// the reader may be an event loop.
type sender struct {
	below net.Conn
	// turn is held while bytes go to the connection below, and from gather to flush.
	turn sync.Mutex

	mu        sync.Mutex
	unsent    []byte
	gathering bool // a call of flush will follow
	ended     bool // the close frame is in unsent or gone
	flushing  bool // a goroutine has been started for what the reader has written
}

func (s *sender) Write(b []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.ended:
		return len(b), nil
	case !s.gathering && len(s.unsent) > maxUnsentBytes:
		return 0, errors.New("the client sends pings, and does not read the pongs")
	case !s.gathering && !s.flushing:
		s.flushing = true
		go s.flushAlone()
	}
	s.unsent = append(s.unsent, b...)
	return len(b), nil
}

func (s *sender) gather() {
	s.turn.Lock()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.gathering = true
}

func (s *sender) end(frame string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.ended {
		s.unsent, s.ended = append(s.unsent, frame...), true
	}
}

// flush writes what is unsent, and ends the turn that gather has begun.
func (s *sender) flush() (err error) {
	defer s.turn.Unlock()
	s.mu.Lock()
	b := s.unsent
	s.unsent, s.gathering, s.flushing = nil, false, false
	s.mu.Unlock()
	if len(b) > 0 {
		_, err = s.below.Write(b)
	}
	return err
}

// flushAlone writes what the reader has left. A failure shows at the next read or write.
func (s *sender) flushAlone() {
	s.turn.Lock()
	_ = s.flush()
}
