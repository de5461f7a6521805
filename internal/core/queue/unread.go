package queue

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
