package server

import "time"

// Timing has the times that tests change.
type Timing struct {
	Quiet time.Duration // between the ticks of a connection without heartbeats
	ToDie int           // ticks without progress after which a connection is closed
	Grace time.Duration // see handshakingGrace
}

// Probe lets tests look into a server.
type Probe struct{ *Server }

// Timing may be changed before the first connection comes.
func (p Probe) Timing() *Timing { return &p.timing }

// ConnState is a moment in the life of a connection.
type ConnState struct {
	Handshaking, ReaderHeld bool
	Writing                 bool   // it is in a write, or its event loop waits for room
	Writes                  uint64 // changes when a write begins or ends
}

// Conns returns the states of all connections, in no particular order.
func (p Probe) Conns() (all []ConnState) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for c := range p.conns {
		s := ConnState{Handshaking: c.handshaking != nil, Writes: c.writeSeq.Load()}
		if c.ready.Load() {
			s.ReaderHeld, s.Writing = c.session.ReaderHeld(), s.Writes%2 != 0 || c.session.Out.Full()
		}
		all = append(all, s)
	}
	return all
}
