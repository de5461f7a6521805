package loadgen

// stalls counts the seconds in which something stood still. It checks once a second,
// whatever the interval of the progress reports is. It is a part of watch.
type stalls struct {
	seen []int64 // the counts of each publisher, and then of each consumer, at the last check

	all     int // seconds in which nothing was published, or nothing was delivered
	single  int // the same for single publishers and consumers, added up
	blocked int // seconds with connection.blocked in force
}

// begin starts counting, or restarts it.
func (s *stalls) begin(r *runner) {
	s.look(r)
	s.all, s.single, s.blocked = 0, 0, 0
}

// look evaluates one second. A publisher may stand still if it has sent everything, or if
// its rate is below two per second. A consumer may stand still if it has a rate, or if
// nothing is being published.
func (s *stalls) look(r *runner) {
	cfg := r.cfg
	publishing, in := false, false
	for i, p := range r.publishers {
		n := p.sent.Load()
		if p.window > 0 {
			n = p.settled.Load()
		}
		moved := n != s.seen[i]
		s.seen[i] = n
		in = in || moved
		if !p.finished() && (cfg.Rate == 0 || cfg.Rate >= 2) {
			publishing = true
			if !moved {
				s.single++
			}
		}
	}
	// Without publishers, the consumers take the messages that are already in the queues.
	// How many each of them gets is a matter of chance.
	taking := len(r.consumers) > 0 && cfg.ConsumerRate == 0
	draining := taking && len(r.publishers) == 0 && cfg.Prefill > 0
	consuming := taking && publishing
	out := false
	for i, k := range r.consumers {
		n, at := k.received.Load(), len(r.publishers)+i
		moved := n != s.seen[at]
		s.seen[at] = n
		out = out || moved
		if consuming && !moved {
			s.single++
		}
	}
	if publishing && !in || (consuming || draining) && !out {
		s.all++
	}
	if r.blocked.Load() > 0 {
		s.blocked++
	}
}
