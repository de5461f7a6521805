package layers

import (
	"bytes"
	"errors"
	"net"
	"os"
	"sync"
	"time"

	"github.com/warrenmq/warren/internal/platform/nowait"
)

const (
	// BatchBytes is the most that is read from a socket at a time, and about the most that is written.
	BatchBytes = 64 << 10
	// pooledBytes leaves room for what the layers add to a batch.
	pooledBytes = BatchBytes + 4<<10
	// closeWait is how long Close waits for a socket that can only write with waiting.
	closeWait = 5 * time.Second
)

// Pool has the buffers that connections need only during a call, so that idle ones keep none. The zero value
// is ready to use.
type Pool struct{ buffers sync.Pool }

func (p *Pool) get() *[]byte {
	if b, ok := p.buffers.Get().(*[]byte); ok {
		return b
	}
	return new(make([]byte, 0, pooledBytes))
}

func (p *Pool) put(b *[]byte) {
	if *b = (*b)[:0]; cap(*b) <= 8*pooledBytes {
		p.buffers.Put(b)
	}
}

// Stack is a connection with all its layers. Its addresses and deadlines are those of the socket.
type Stack struct {
	net.Conn // the socket
	// ReadBytes is how much is read from the socket at a time, up to BatchBytes. Read keeps a buffer of that size.
	ReadBytes int
	// Whole keeps a write in one piece, for a layer that looks into it.
	Whole bool

	top  net.Conn
	c    *Carrier
	read func([]byte) (int, error) // of the socket; made once
	// ahead is how many bytes the layers have taken that do not count as written yet. The next write begins
	// with them again.
	ahead int
}

// Carry makes the carrier buffer for top, the highest layer on it. From now on it uses socket, which is its own or
// another descriptor of it. The reader calls Carry once, and then uses the result in place of top.
func (c *Carrier) Carry(top, socket net.Conn, pool *Pool) *Stack {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.socket, c.pool, c.writeNow = socket, pool, nowait.Writer(socket)
	return &Stack{Conn: socket, ReadBytes: BatchBytes, top: top, c: c, read: socket.Read}
}

// Read waits until the layers have something, and returns all that they can make of what has been read by then.
func (s *Stack) Read(b []byte) (int, error) {
	c := s.c
	if size := min(s.ReadBytes, BatchBytes); len(c.in) != size {
		c.in = make([]byte, size)
	}
	c.read, c.waits = s.read, true
	n, err := s.top.Read(b)
	c.read, c.waits = nil, false
	if err != nil {
		return n, err
	}
	rest, err := s.drain(b[n:])
	return n + rest, err
}

// ReadNow never waits. It reads the socket at most once, with read, which returns 0 and no error if nothing has
// arrived. Unless more is true, nothing can be read before new data arrives. An error is repeated by the next call.
func (s *Stack) ReadNow(b []byte, read func([]byte) (int, error)) (n int, more bool, err error) {
	c, buf := s.c, s.c.pool.get()
	c.read, c.in, c.filled = read, (*buf)[:min(s.ReadBytes, BatchBytes)], false
	n, err = s.drain(b)
	more = n == len(b) || c.filled
	c.read, c.in, c.unread = nil, nil, bytes.Clone(c.unread)
	c.pool.put(buf)
	return n, more, err
}

// drain reads from the layers until b is full or they need more than the carrier has.
func (s *Stack) drain(b []byte) (n int, err error) {
	for n < len(b) && err == nil {
		var m int
		m, err = s.top.Read(b[n:])
		n += m
	}
	if errors.Is(err, os.ErrDeadlineExceeded) {
		err = nil
	}
	return n, err
}

// seal passes the beginning of b through the layers, unless some bytes are ahead. It returns with the carrier's
// lock held.
func (s *Stack) seal(b []byte) (err error) {
	c := s.c
	c.mu.Lock()
	if s.ahead > 0 {
		return nil
	}
	if !s.Whole {
		b = b[:min(len(b), BatchBytes)]
	}
	c.gathers = true
	c.mu.Unlock()
	s.ahead, err = s.top.Write(b)
	c.mu.Lock()
	c.gathers = false
	return err
}

// Write waits until all of b is in the socket.
func (s *Stack) Write(b []byte) (n int, err error) {
	for n < len(b) {
		if err = s.seal(b[n:]); err == nil {
			err = s.c.flush()
		}
		s.c.mu.Unlock()
		if err != nil {
			return n, err
		}
		n, s.ahead = n+s.ahead, 0
	}
	return n, nil
}

// WriteNow writes as much as fits into the socket. If that is not all, the next write has to begin with the rest
// of b. Nothing is left in the carrier when all of b counts as written, so a caller that waits for room for its
// own bytes need not know about the carrier's.
func (s *Stack) WriteNow(b []byte) (n int, err error) {
	for n < len(b) && s.c.writeNow != nil {
		sent := 0
		if err = s.seal(b[n:]); err == nil {
			sent, err = s.c.flushNow()
		}
		left := s.c.out != nil
		s.c.mu.Unlock()
		if err != nil {
			return n, err
		}
		if left {
			sent = min(sent, s.ahead-1) // roughly; it shows that a slow peer does read
			s.ahead -= sent
			return n + sent, nil
		}
		n, s.ahead = n+s.ahead, 0
	}
	return n, nil
}

// CloseWrite lets the layers end their streams, and waits until that is in the socket.
func (s *Stack) CloseWrite() error {
	err := CloseWrite(s.top)
	s.c.mu.Lock()
	defer s.c.mu.Unlock()
	return errors.Join(err, s.c.flush())
}

// Close closes the layers and the socket. The last words of the layers are sent if there is room for them.
func (s *Stack) Close() error {
	_ = s.SetWriteDeadline(time.Now().Add(closeWait))
	return s.top.Close()
}
