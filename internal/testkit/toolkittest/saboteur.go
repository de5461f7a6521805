package toolkittest

import (
	"context"
	"errors"
	"math/rand/v2"
	"net"
	"sync"

	"github.com/warrenmq/warren/reliable"
)

// Saboteur is a dialer whose connections break after a number of bytes, either between
// two frames or in the middle of one.
type Saboteur struct {
	to  reliable.Dialer
	now bool

	mu     sync.Mutex
	toGo   int // bytes until the next cut; negative means never
	writes bool
	cuts   int
	open   map[net.Conn]bool
	last   string // the address of the last connection
}

// NewSaboteur returns a Saboteur that connects with the given dialer. It cuts nothing at
// first.
func NewSaboteur(to reliable.Dialer) *Saboteur { return &Saboteur{to: to, toGo: -1} }

// NewSaboteurNow returns a Saboteur whose connections support writing without waiting, so
// that publishers write single messages themselves. The connections of the given dialer
// must support it too.
func NewSaboteurNow(to reliable.Dialer) *Saboteur { return &Saboteur{to: to, now: true, toGo: -1} }

// CutAll cuts all connections now.
func (s *Saboteur) CutAll() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for conn := range s.open {
		conn.Close()
	}
	clear(s.open)
}

// Arm cuts a connection after the client has written, or read, n more bytes.
func (s *Saboteur) Arm(n int, writes bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.toGo, s.writes = n, writes
}

// Again arms the saboteur at a random place, unless a cut is still pending. The place is
// within the next limit bytes that are written, or within a fortieth of limit for bytes
// that are read. Confirms are short, and one confirm can be for many messages.
func (s *Saboteur) Again(limit int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.toGo < 0 {
		if s.writes = rand.IntN(2) == 0; !s.writes {
			limit /= 40
		}
		s.toGo = rand.IntN(limit)
	}
}

// Off cancels a pending cut, and reports whether the last cut has taken place.
func (s *Saboteur) Off() (fired bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	fired = s.toGo < 0
	s.toGo = -1
	return fired
}

// Armed reports whether a cut is still pending.
func (s *Saboteur) Armed() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.toGo >= 0
}

// Count returns how many cuts there were.
func (s *Saboteur) Count() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.cuts
}

// Address returns the remote address of any open connection, or of the last one.
func (s *Saboteur) Address() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	for conn := range s.open {
		return conn.RemoteAddr().String()
	}
	return s.last
}

// pass counts n bytes, and returns how many of them may still pass before a cut.
func (s *Saboteur) pass(n int, write bool) (may int, cut bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.toGo < 0 || write != s.writes {
		return n, false
	}
	if n <= s.toGo {
		s.toGo -= n
		return n, false
	}
	may = s.toGo
	s.toGo = -1
	s.cuts++
	return may, true
}

// DialContext connects with the underlying dialer.
func (s *Saboteur) DialContext(ctx context.Context, network, addr string) (net.Conn, error) {
	conn, err := s.to.DialContext(ctx, network, addr)
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.open == nil {
		s.open = make(map[net.Conn]bool)
	}
	s.open[conn], s.last = true, addr
	if s.now {
		return &sabotagedNow{sabotaged{conn, s}}, nil
	}
	return &sabotaged{conn, s}, nil
}

type sabotaged struct {
	net.Conn
	s *Saboteur
}

func (c *sabotaged) Close() error {
	c.s.mu.Lock()
	delete(c.s.open, c.Conn)
	c.s.mu.Unlock()
	return c.Conn.Close()
}

func (c *sabotaged) Write(b []byte) (int, error) {
	may, cut := c.s.pass(len(b), true)
	n, err := c.Conn.Write(b[:may])
	if cut {
		c.Conn.Close()
		return n, errors.New("cut")
	}
	return n, err
}

type sabotagedNow struct{ sabotaged }

func (c *sabotagedNow) WriteNow(b []byte) (int, error) {
	may, cut := c.s.pass(len(b), true)
	n, err := c.Conn.(interface{ WriteNow([]byte) (int, error) }).WriteNow(b[:may])
	if cut {
		c.Conn.Close()
		return n, errors.New("cut")
	}
	return n, err
}

func (c *sabotaged) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	may, cut := c.s.pass(n, false)
	if cut {
		c.Conn.Close()
		return may, errors.New("cut")
	}
	return n, err
}
