package queue

// Gate manages a consumer's credit. The machine calls it with the queue locked, once for
// each delivery. Take reserves consumer prefetch, channel prefetch and space in the output
// budget for one message of this size, or nothing. After Take has returned false, the
// machine does not ask again until the host calls Unblock.
type Gate interface {
	Take(bodyBytes int) bool
	// Held returns the number of messages that the consumer has not settled yet.
	Held() int
}

// Consumer is one subscription. The host uses the pointer to it as a handle.
type Consumer struct {
	Gate      Gate
	NoAck     bool
	Exclusive bool
	// Priority is the x-priority argument; higher goes first.
	Priority int
	// Protocol is for the host, which counts deliveries by it. The machine does not read it.
	Protocol uint8

	attached bool
	blocked  bool
}

// Blocked reports whether the consumer's gate has refused a message and Unblock has not
// been called since.
func (c *Consumer) Blocked() bool { return c.blocked }

// Offer asks the consumer's gate to take a message. It is for hosts that run no machine.
// After a refusal the consumer is Blocked until Admit is called.
func (c *Consumer) Offer(bodyBytes int) bool {
	c.blocked = !c.Gate.Take(bodyBytes)
	return !c.blocked
}

// Admit ends the state that a refused Offer causes.
func (c *Consumer) Admit() { c.blocked = false }

// consumers holds the subscriptions of one queue. For each priority it has a ring of the
// consumers that may have credit.
type consumers struct {
	all       []*Consumer // in order of subscription
	tiers     []tier      // highest priority first
	exclusive bool

	single    bool // x-single-active-consumer: only the active consumer gets deliveries
	relievers bool // a consumer with a higher priority replaces the active one
	active    *Consumer
	// leaving says that the active consumer gets no more deliveries. It stays active until
	// it has settled those that it has, so that two consumers never work on the queue at
	// the same time.
	leaving bool
}

type tier struct {
	priority int
	ring     []*Consumer // consumers that are not blocked
	next     int
}

func (s *consumers) tierOf(priority int) *tier {
	i := 0
	for i < len(s.tiers) && s.tiers[i].priority > priority {
		i++
	}
	if i == len(s.tiers) || s.tiers[i].priority != priority {
		s.tiers = append(s.tiers, tier{})
		copy(s.tiers[i+1:], s.tiers[i:])
		s.tiers[i] = tier{priority: priority}
	}
	return &s.tiers[i]
}

func (s *consumers) add(c *Consumer) {
	c.attached, c.blocked = true, false
	s.all = append(s.all, c)
	s.tierOf(c.Priority).join(c)
	s.exclusive = s.exclusive || c.Exclusive
	switch {
	case !s.single:
	case s.active == nil:
		s.active = c
	case s.relievers && c.Priority > s.active.Priority:
		s.leaving = true
		s.settled(s.active)
	}
}

// settled chooses the next active consumer if c is the active one, is leaving, and has
// settled everything.
func (s *consumers) settled(c *Consumer) (changed bool) {
	if !s.leaving || c != s.active || c.Gate.Held() > 0 {
		return false
	}
	s.activate()
	return true
}

// activate chooses the active consumer: of those with the highest priority, the one that
// subscribed first.
func (s *consumers) activate() {
	s.active, s.leaving = nil, false
	for _, c := range s.all {
		if s.active == nil || c.Priority > s.active.Priority {
			s.active = c
		}
	}
}

func (s *consumers) remove(c *Consumer) bool {
	if !c.attached {
		return false
	}
	if !c.blocked {
		s.leaveRing(c)
	}
	c.attached, c.blocked = false, false
	s.all = without(s.all, c)
	if c.Exclusive {
		s.exclusive = false
	}
	if c == s.active {
		s.activate()
	}
	for i := range s.tiers {
		if s.tiers[i].priority == c.Priority && !s.priorityInUse(c.Priority) {
			s.tiers = append(s.tiers[:i], s.tiers[i+1:]...)
			break
		}
	}
	return true
}

func (s *consumers) priorityInUse(priority int) bool {
	for _, c := range s.all {
		if c.Priority == priority {
			return true
		}
	}
	return false
}

func (s *consumers) leaveRing(c *Consumer) {
	t := s.tierOf(c.Priority)
	for i, x := range t.ring {
		if x == c {
			t.ring = append(t.ring[:i], t.ring[i+1:]...)
			if i < t.next {
				t.next--
			}
			return
		}
	}
}

func (s *consumers) block(c *Consumer) {
	s.leaveRing(c)
	c.blocked = true
}

func (s *consumers) unblock(c *Consumer) bool {
	if !c.attached || !c.blocked {
		return false
	}
	c.blocked = false
	s.tierOf(c.Priority).join(c)
	return true
}

// join puts c last in the turn, just before the consumer whose turn is next.
func (t *tier) join(c *Consumer) {
	t.ring = append(t.ring, nil)
	copy(t.ring[t.next+1:], t.ring[t.next:])
	t.ring[t.next] = c
	t.next++
}

// pick reserves credit with the next consumer. It goes round-robin within the highest
// priority that has credit. It returns nil if no consumer can take another message.
func (s *consumers) pick(bodyBytes int) *Consumer {
	if s.single {
		return s.pickActive(bodyBytes)
	}
	for i := range s.tiers {
		t := &s.tiers[i]
		for len(t.ring) > 0 {
			if t.next >= len(t.ring) {
				t.next = 0
			}
			c := t.ring[t.next]
			if c.Gate.Take(bodyBytes) {
				t.next++
				return c
			}
			s.block(c)
		}
	}
	return nil
}

// pickActive reserves credit with the active consumer. The others get nothing.
func (s *consumers) pickActive(bodyBytes int) *Consumer {
	c := s.active
	if c == nil || c.blocked || s.leaving {
		return nil
	}
	if c.Gate.Take(bodyBytes) {
		return c
	}
	s.block(c)
	return nil
}

func without(list []*Consumer, c *Consumer) []*Consumer {
	for i, x := range list {
		if x == c {
			return append(list[:i], list[i+1:]...)
		}
	}
	return list
}
