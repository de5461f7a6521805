package server

import (
	"net"
	"sync/atomic"
	"time"
)

// turns limits how much processor time TLS handshakes take. When thousands of clients come
// back at once, this leaves processors for the clients that are already connected. A
// handshake that waits for the network holds no turn.
//
// At most half of the processors compute handshakes at the same time, and each rests afterwards,
// in proportion to the time that it has computed. The rests matter more than the number. When a
// packet of another client arrives, its goroutine needs a processor at once. But the system lets
// a thread that computes go on for up to 4 ms before another one gets its processor.
type turns struct {
	free    chan time.Time // one for each turn: when its rest is over
	waiting *atomic.Int64
}

const (
	// maxWaiting is how many handshakes may wait for a turn before the server stops
	// accepting connections. Turns are given in the order of arrival. So further
	// connections are better off in the listener's queue, where they need not make room
	// for newer ones.
	maxWaiting   = 256
	crowdedPause = 5 * time.Millisecond
	// restShare is how long a turn rests for each unit of time that it has computed. So
	// handshakes take an eighth of the processors.
	restShare = 3
	// leastRest is the shortest rest, because the system's timers may not be more exact.
	// Shorter ones add up.
	leastRest = time.Millisecond
	// mostComputed is more than a handshake computes at a time, even with a long RSA key. If it
	// took longer, it was waiting for a processor itself.
	mostComputed = 10 * time.Millisecond
)

func newTurns(processors int) turns {
	t := turns{make(chan time.Time, max(1, processors/2)), new(atomic.Int64)}
	for range cap(t.free) {
		t.free <- time.Time{}
	}
	return t
}

func (t turns) crowded() bool { return t.waiting.Load() >= maxWaiting }

// take waits for a turn, and returns when its rest was over.
func (t turns) take() (rested time.Time) {
	t.waiting.Add(1)
	defer t.waiting.Add(-1)
	rested = <-t.free
	if rest := time.Until(rested); rest >= leastRest {
		time.Sleep(rest)
	}
	return rested
}

// giveBack ends a turn that has computed for this time.
func (t turns) giveBack(rested time.Time, computed time.Duration) {
	// A rest that was too long shortens the next one. Idle time does not.
	if earliest := time.Now().Add(-computed - leastRest); rested.Before(earliest) {
		rested = earliest
	}
	t.free <- rested.Add(min(computed, mostComputed) * (1 + restShare))
}

// handshakeSocket is the socket below a TLS connection. During the handshake it takes a
// turn after each read, because that is when the handshake computes, and gives it back
// before it reads or writes again. It belongs to the reader.
type handshakeSocket struct {
	net.Conn
	turns    turns
	deadline time.Time // for the client; the wait for turns does not count
	rested   time.Time // of the turn that it holds
	began    time.Time // to compute; zero if it holds no turn
	done     bool
}

func (s *handshakeSocket) Read(b []byte) (int, error) {
	if s.done {
		return s.Conn.Read(b)
	}
	s.release()
	n, err := s.Conn.Read(b)
	if err != nil {
		return n, err
	}
	came := time.Now()
	s.rested = s.turns.take()
	s.began = time.Now()
	s.deadline = s.deadline.Add(s.began.Sub(came))
	return n, s.Conn.SetDeadline(s.deadline)
}

func (s *handshakeSocket) Write(b []byte) (int, error) {
	if !s.done {
		s.release()
	}
	return s.Conn.Write(b)
}

func (s *handshakeSocket) release() {
	if !s.began.IsZero() {
		s.turns.giveBack(s.rested, time.Since(s.began))
		s.began = time.Time{}
	}
}
