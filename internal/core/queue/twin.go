package queue

// Twin reports whether the message with a Value will do in place of a new one: it can be read and has not expired. If
// persistent is set, it must also survive a restart.
func (m *Machine) Twin(v Value, now Time, persistent bool) bool {
	s, has := m.values.seqs[v]
	if !has {
		return false
	}
	l, p := m.locate(s)
	if p == nil { // a cold page, whose messages are all persistent
		c := l.slotOf(s.pos() / pageLen).cold
		deadline, expires := m.values.deadlines[s]
		return c != nil && !c.Lost && (!expires || deadline > now)
	}
	flags := p.entries[s.pos()%pageLen].Flags
	withConsumer := l.isOut(p, s.pos()) && !l.isMoving(p, s.pos())
	return flags&asideFlag == 0 && (withConsumer || p.deadline(s.pos()) > now) && (!persistent || flags&Persistent != 0)
}

// LearnDeadline tells the machine when a message with a Value expires, so that Twin knows that while its page is cold.
func (m *Machine) LearnDeadline(s Seq, deadline Time) {
	if _, has := m.values.values[s]; has && deadline != Never {
		m.values.deadlines[s] = deadline
	}
}

// ForgetValue lets the next message with a Value in, which then counts in place of the one that has it now.
func (m *Machine) ForgetValue(v Value) {
	if s, has := m.values.seqs[v]; has {
		m.values.remove(s)
	}
}
