package queue

// A queue can have millions of messages. So it is emptied in parts, and others use the queue or its virtual host in
// between.

// emptyPages is how many pages a part has at most, which are 16,384 messages.
const emptyPages = 64

// Purge drops the ready, postponed and delayed messages, a part at a time. It returns how many it has dropped now, and
// whether there are more. Messages that arrive after the first call may stay.
func (m *Machine) Purge(c *Cursor, out *Output) (dropped int, more bool) {
	if *c == (Cursor{}) {
		m.ReleaseKeys("", true, out)
		dropped = m.purgePostponed(out) + m.purgeDelayed(out)
	}
	before := m.ready
	for range emptyPages {
		l, i, ok := c.at(m)
		if !ok {
			if m.moving == 0 {
				m.arrived = nil // those of cold pages are still there
			}
			return dropped + before - m.ready, false
		}
		if c.end == 0 {
			c.end = l.tail/pageLen + 1 // publishers could add pages for ever
		}
		if c.page >= c.end {
			c.level, c.page, c.end = c.level+1, 0, 0
			continue
		}
		c.page++
		if cold := l.pages[i].cold; cold == nil {
			m.purgePage(l, c.level, i, out)
		} else if !cold.Lost {
			m.purgeCold(l, c.level, i, out)
		}
		l.trim()
	}
	return dropped + before - m.ready, true
}

func (m *Machine) purgePage(l *list, level, i int, out *Output) {
	l.eachInPage(i, func(p *page, pos uint64) {
		if l.isOut(p, pos) {
			return
		}
		e := p.entries[pos%pageLen]
		l.done(p, pos)
		m.ready--
		m.readyBytes -= int64(e.BodyBytes)
		m.forget(makeSeq(level, pos), e, out)
		out.Released = append(out.Released, e)
	})
}

// purgeCold drops a whole cold page.
func (m *Machine) purgeCold(l *list, level, i int, out *Output) {
	c := l.pages[i].cold
	first := (l.base + uint64(i-l.first)) * pageLen
	out.Facts = extendRange(out.Facts, Settled, makeSeq(level, first), makeSeq(level, first+pageLen-1))
	out.Cold = append(out.Cold, c)
	if m.values != nil {
		m.values.removePage(level, first/pageLen)
	}
	l.pages[i] = slot{}
	l.cold--
	l.ready -= int(c.Messages)
	m.ready -= int(c.Messages)
	m.readyBytes -= c.BodyBytes
}

// Remains are the messages that a deleted queue had, in any state. The host must drop their references; see Next.
type Remains struct{ levels []list }

// Close empties the queue, because it is being deleted, and detaches the consumers.
func (m *Machine) Close() Remains {
	r := Remains{m.levels}
	m.levels = make([]list, len(r.levels))
	for _, c := range m.consumers.all {
		c.attached, c.blocked = false, false
	}
	m.consumers = consumers{single: m.cfg.SingleActive, relievers: m.cfg.PriorityTakesOver}
	m.ready, m.unacked, m.moving, m.readyBytes, m.outBytes, m.movingBytes, m.returns = 0, 0, 0, 0, 0, 0, nil
	m.postponed, m.delayed, m.schedule, m.held = postponing{}, delays{}, schedule{}, heldKeys{}
	m.fair, m.arrived, m.backlog = nil, nil, backlog{}
	m.useSubqueues()
	m.values = nil
	m.useValues()
	return r
}

// Next appends the next part of the messages to Output.Released and Output.Cold. more is false after the last part.
// It needs no lock.
func (r *Remains) Next(out *Output) (more bool) {
	for pages := 0; len(r.levels) > 0; r.levels = r.levels[1:] {
		l := &r.levels[0]
		for ; l.first < len(l.pages); l.first, l.base = l.first+1, l.base+1 {
			if pages++; pages > emptyPages {
				return true
			}
			if c := l.pages[l.first].cold; c != nil {
				out.Cold = append(out.Cold, c)
			}
			l.eachInPage(l.first, func(p *page, pos uint64) {
				out.Released = append(out.Released, p.entries[pos%pageLen])
			})
			l.pages[l.first] = slot{} // its memory is free now
		}
	}
	return false
}
