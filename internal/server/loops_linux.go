package server

import (
	"net"
	"sync"
	"sync/atomic"

	"golang.org/x/sys/unix"

	"github.com/warrenmq/warren/internal/server/output"
)

// Event loops serve connections once their handshake is done; package layers makes that possible
// with TLS and WebSocket. Each loop is a
// goroutine that waits in a system call of its own for events on its connections
// (epoll(7)). It reads the data, handles and applies it, writes the resulting output to
// all connections that it is for, and waits again. No other goroutine has to be woken.
//
// A loop never waits for anything else. Before a reader waits (for the disk, for memory,
// for room in the output, for a definition to be durable), its goroutine gives up the
// loop; see loopSocket.giveUp. A new goroutine continues with the other connections, and
// the old one ends once it is done with this connection. A connection that ends gets a
// goroutine of its own, too.

const (
	// loopEvents is how many events a loop receives from one wait.
	loopEvents = 64
	// turnReads is how many full buffers of a connection are handled before the other
	// connections get their turn.
	turnReads = 4
	// turnWrites is how often the connections that have something to send get their turn
	// before the loop reads again. It has to send more than it reads. Otherwise messages of
	// a fast publisher would pile up in a queue, although its consumer is as fast.
	turnWrites = 8
)

// loops are the event loops of a server.
type loops struct {
	all     []*loop
	next    atomic.Uint32
	out     *output.FlushList
	running sync.WaitGroup
}

// loop is one event loop. The fields from events on belong to the goroutine that runs it.
type loop struct {
	set    *loops
	epoll  int
	mu     sync.Mutex
	waker  int // an eventfd that ends a wait; -1 once it is closed, because the number may then be a file's
	socks  map[int32]*loopSocket
	posted []*loopSocket // these need a turn although their socket has no event
	asleep bool
	ending bool

	events [loopEvents]unix.EpollEvent
	at, n  int           // the next event, and the number of events
	turns  []*loopSocket // the connections that were posted before the last wait
	gathering

	reads, writes, waits, wakes atomic.Uint64 // see LoopCalls; any goroutine may write to a socket or wake the loop
}

// newLoops starts n event loops.
func newLoops(n int) (*loops, error) {
	s := &loops{}
	s.out = output.NewFlushList(func() { s.all[0].wake() })
	for range n {
		l := &loop{set: s, waker: -1, socks: make(map[int32]*loopSocket)}
		var err error
		if l.epoll, err = unix.EpollCreate1(unix.EPOLL_CLOEXEC); err == nil {
			s.all = append(s.all, l)
			if l.waker, err = unix.Eventfd(0, unix.EFD_CLOEXEC|unix.EFD_NONBLOCK); err == nil {
				err = unix.EpollCtl(l.epoll, unix.EPOLL_CTL_ADD, l.waker, &unix.EpollEvent{Events: unix.EPOLLIN | edgeTriggered, Fd: -1})
			}
		}
		if err != nil {
			s.closeFiles()
			return nil, err
		}
	}
	for _, l := range s.all {
		s.out.Awake()
		s.running.Add(1)
		go l.run()
	}
	return s, nil
}

// edgeTriggered is unix.EPOLLET, which is a negative constant there.
const edgeTriggered = 1 << 31

// close ends the loops. Their connections must have ended before.
func (s *loops) close() {
	for _, l := range s.all {
		l.mu.Lock()
		l.ending = true
		l.mu.Unlock()
		l.wake()
	}
	s.running.Wait()
	s.closeFiles()
}

// calls implements Server.LoopCalls.
func (s *loops) calls() (sum LoopCalls) {
	for _, l := range s.all {
		sum.Reads += l.reads.Load()
		sum.Writes += l.writes.Load()
		sum.Waits += l.waits.Load()
		sum.Wakes += l.wakes.Load()
	}
	return sum
}

// LoopSockets returns how many sockets the event loops know.
func (p Probe) LoopSockets() (n int) {
	for _, l := range p.eventLoops().all {
		l.mu.Lock()
		n += len(l.socks)
		l.mu.Unlock()
	}
	return n
}

func (s *loops) closeFiles() {
	for _, l := range s.all {
		l.mu.Lock()
		_ = unix.Close(l.epoll)
		if l.waker >= 0 {
			_ = unix.Close(l.waker)
			l.waker = -1
		}
		l.mu.Unlock()
	}
}

// wake ends a loop's wait, or the next one.
func (l *loop) wake() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.wakes.Add(1)
	_, _ = unix.Write(l.waker, []byte{1, 0, 0, 0, 0, 0, 0, 0}) // fails only if the loop has not waited for ages
}

// run runs the loop. It returns when its goroutine has given up the loop, or when the
// loop ends.
func (l *loop) run() {
	defer l.set.running.Done()
	gone := false
	waits := func() (goOn func()) { // to hand out messages, see FlushList.Write
		if !gone {
			gone = true
			l.passOn()
		}
		return func() {}
	}
	for {
		for l.at < l.n {
			e := &l.events[l.at]
			l.at++
			if s := l.socket(e.Fd); s != nil && s.hears(e.Events) && !l.serve(s) {
				return
			}
		}
		for len(l.turns) > 0 {
			last := len(l.turns) - 1
			s := l.turns[last]
			l.turns[last], l.turns = nil, l.turns[:last]
			if !l.serve(s) {
				return
			}
		}
		for range turnWrites {
			if l.set.out.Write(waits); gone {
				return
			}
			if l.set.out.Empty() {
				break
			}
		}
		l.gathering.rest()
		if !l.wait() {
			return
		}
	}
}

// passOn lets a new goroutine run the loop. The one that has run it must not use it any more.
func (l *loop) passOn() {
	l.set.running.Add(1)
	go l.run()
}

// wait waits until there is something to do. It reports false if the loop has to end.
func (l *loop) wait() bool {
	l.mu.Lock()
	l.turns, l.posted = l.posted, l.turns
	l.asleep = len(l.turns) == 0
	asleep, ending := l.asleep, l.ending
	l.mu.Unlock()
	if ending {
		return false
	}
	timeout := 0
	if asleep && l.set.out.Sleep() {
		timeout = -1
	}
	l.waits.Add(1)
	n, err := unix.EpollWait(l.epoll, l.events[:], timeout)
	if err != nil {
		n = 0 // interrupted
	}
	if timeout != 0 {
		l.set.out.Awake()
	}
	if asleep {
		l.mu.Lock()
		l.asleep = false
		l.mu.Unlock()
	}
	l.at, l.n = 0, n
	return true
}

func (l *loop) socket(fd int32) *loopSocket {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.socks[fd]
}

// post gives a connection a turn although its socket has no event.
func (l *loop) post(s *loopSocket) {
	l.mu.Lock()
	l.posted = append(l.posted, s)
	wake := l.asleep
	l.asleep = false
	l.mu.Unlock()
	if wake {
		l.wake()
	}
}

// serve handles the data that a connection has sent. It reports false if the goroutine
// has given up the loop meanwhile.
func (l *loop) serve(s *loopSocket) (stays bool) {
	if !s.begin() {
		return true // the goroutine that serves it will look again
	}
	for {
		s.leads = l
		over := !s.c.guard(func() bool { return !s.c.turn(s) })
		stays, s.leads = s.leads != nil, nil
		switch {
		case over:
			go s.c.end() // and the turn never ends
			return stays
		case !stays:
			s.handOver()
			return false
		case s.end():
			return true
		}
	}
}

// giveUp must be called before the goroutine that serves s waits for something. If this
// goroutine runs the loop, a new one takes the loop over.
func (s *loopSocket) giveUp() {
	if l := s.leads; l != nil {
		s.leads = nil
		l.passOn()
	}
}

// serveByLoop lets an event loop read the connection until its end, and then call end. It
// reports false if that is not possible; the connection is then unchanged.
func (c *Conn) serveByLoop() bool {
	old := c.bottom()
	switch old.(type) {
	case *net.TCPConn, *net.UnixConn:
	default: // inside the process, or wrapped by the listener
		return false
	}
	set := c.srv.eventLoops()
	if set == nil {
		return false
	}
	c.srv.mu.Lock() // other goroutines close the connection, or ask it to end
	s := newLoopSocket(c, set)
	if s == nil {
		c.srv.mu.Unlock()
		return false
	}
	c.giveUp = s.giveUp
	c.runOn(s)
	c.srv.mu.Unlock()
	old.Close() // the loop uses another descriptor of the same socket
	c.session.Out.ServeByLoops(set.out, c.pusher(), c.session.Refill, s.giveUp)
	c.writer.Add(1)
	go c.writeLoop()
	c.heartbeat.start(c)
	if s.register() && c.guard(func() bool { return c.work(s) }) { // this goroutine takes the first turn
		s.handOver()
	} else {
		c.end()
	}
	return true
}

// turn reads the data that has arrived, and handles it. It reports true when the
// connection is over.
func (c *Conn) turn(s *loopSocket) (over bool) {
	for range turnReads {
		if s.due() {
			if !c.obey() {
				return true
			}
			if !c.work(s) {
				return true
			}
		}
		n, more, err := c.readNow(s, c.buf[c.w:])
		if n == 0 && (err != nil || !more) {
			return err != nil
		}
		c.w += n
		c.readCount.Add(1)
		c.session.CountRead(n)
		if !c.work(s) {
			return true
		}
		if !more {
			return false
		}
	}
	s.loop.post(s)
	return false
}

// readNow reads what has arrived. Unless more is true, nothing can be read before the socket's next event.
func (c *Conn) readNow(s *loopSocket, b []byte) (n int, more bool, err error) {
	if c.stack != nil {
		n, more, err = c.stack.ReadNow(b, s.read)
	} else {
		n, err = s.readNow(b)
		more = n == len(b)
	}
	// The end of the stream, or an error, may follow the data without an event of its own.
	return n, more || err != nil || s.hungUp.Load() && s.input.n > 0, err
}

// work handles the data that has been read, and waits where it has to. It reports false
// when the connection is over.
func (c *Conn) work(s *loopSocket) bool {
	for {
		read, ok := c.apply(false)
		if !ok {
			return false
		}
		if s.leads != nil {
			s.leads.heard(read)
		}
		c.session.Out.WaitRoom()
		if !c.blocked {
			return true
		}
		c.WillBlock()
		if !c.awaitUnblocked() {
			return false
		}
	}
}

var _ net.Conn = (*loopSocket)(nil)
