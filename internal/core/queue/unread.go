package queue

// Peek returns what Get would hand out, so that the host can read the message before the queue gives it up. If there is
// nothing, it has done all that Get does then.
func (m *Machine) Peek(now Time, out *Output) (Delivery, bool) {
	m.lastUsed = now
	l, level, p, pos := m.head(now, true, out)
	if l == nil {
		if out.Fetch == 0 {
			m.totals.GotEmpty++
		}
		return Delivery{}, false
	}
	s := makeSeq(level, pos)
	return Delivery{Seq: s, Entry: p.entries[pos%pageLen], ReturnCounts: m.returns[s]}, true
}

// Borrow is Pick for the original of a move, which is no attempt to deliver it. So nothing is recorded, and if the broker
// ends while the message is out, that does not count towards its delivery limit.
func (m *Machine) Borrow(now Time, s Seq, out *Output) (Delivery, bool) {
	facts := out.Facts
	out.Facts = nil
	d, ok := m.Pick(now, s, out)
	out.Facts = facts
	if ok && m.fair == nil { // in a subqueue, those behind it have to wait as they would for a consumer
		l, p := m.locate(s)
		l.with--
		p.entries[s.pos()%pageLen].Flags |= asideFlag
	}
	return d, ok
}
