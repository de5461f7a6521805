package queue

// State is the state of a message in a queue.
type State uint8

const (
	Ready State = iota
	Out         // with a consumer, not settled yet
	// Delayed messages have come back, and become ready again after a delay.
	Delayed
	// DeadLettering messages are dead letters that stay until every target has them.
	DeadLettering
)

// State returns the message's state.
func (h *Held) State() State {
	switch {
	case h.Out:
		return Out
	case h.Entry.Flags&postponedFlag == 0:
		return Ready
	case h.Died == 0:
		return Delayed
	}
	return DeadLettering
}

// Front returns the position where Browse begins: the oldest message of the highest
// priority.
func (m *Machine) Front() Seq { return makeSeq(m.levelOf(m.priorities(len(m.levels))-1), 0) }

// Browse appends the messages of one page, oldest first, beginning at a position. It
// changes nothing. If the page is cold, Browse returns it instead of its messages. The host
// must then read the page into memory and call Browse again. next is the position to
// continue from. more is false when there are no more messages. Browse skips messages that
// are on their way to a dead-letter exchange.
func (m *Machine) Browse(from Seq, to []Held) (held []Held, cold ColdPage, next Seq, more bool) {
	priority, pos := m.priorityOf(min(from.level(), len(m.levels)-1)), from.pos()
	for ; priority >= 0; priority, pos = priority-1, 0 {
		level := m.levelOf(priority)
		if level >= len(m.levels) {
			continue
		}
		l := &m.levels[level]
		for n := max(pos/pageLen, l.base); l.first+int(n-l.base) < len(l.pages); n++ {
			i := l.first + int(n-l.base)
			next = makeSeq(level, (n+1)*pageLen)
			if c := l.pages[i].cold; c != nil {
				return to, ColdPage{level, n, c}, next, true
			}
			if l.pages[i].p == nil {
				continue
			}
			l.eachInPage(i, func(p *page, at uint64) {
				e := p.entries[at%pageLen]
				if at >= pos && (!l.isMoving(p, at) || e.Flags&postponedFlag != 0) && e.Flags.death() != Holding {
					s := makeSeq(level, at)
					to = append(to, Held{Seq: s, Entry: e, Deadline: p.deadline(at), ReturnCounts: m.returns[s], Priority: uint8(priority),
						Out: l.isOut(p, at) && !l.isMoving(p, at), Died: e.Flags.death()})
				}
			})
			return to, ColdPage{}, next, true
		}
	}
	return to, ColdPage{}, 0, false
}

// At returns the entry of a message if it still exists and its page is not cold.
func (m *Machine) At(s Seq) (e Entry, ok bool) {
	l, p := m.locate(s)
	if p == nil || !l.isLive(p, s.pos()) || l.isMoving(p, s.pos()) && p.entries[s.pos()%pageLen].Flags&postponedFlag == 0 {
		return Entry{}, false
	}
	return p.entries[s.pos()%pageLen], true
}

// Pick hands out one ready message from any position, as Get does with the first one. It
// returns false if the message is not ready or its page is cold.
func (m *Machine) Pick(now Time, s Seq, out *Output) (Delivery, bool) {
	l, p := m.locate(s)
	if p == nil || !l.isLive(p, s.pos()) || l.isOut(p, s.pos()) || l.isMoving(p, s.pos()) {
		return Delivery{}, false
	}
	m.lastUsed = now
	if f := m.fair; f != nil && f.keyed && f.held(l, s.level()) {
		waitsFor := f.each[s.level()].out // its key still waits for the same message
		defer func() { f.each[s.level()].out = waitsFor }()
	}
	var d Delivery
	m.handOut(l, s.level(), p, s.pos(), &d, out)
	return d, true
}

// Deadline returns when a message expires whose page is in memory, Never if it does not.
func (m *Machine) Deadline(s Seq) Time {
	if _, p := m.locate(s); p != nil {
		return p.deadline(s.pos())
	}
	return Never
}
