package queue

// Restore adds a message from the log to a queue that is being rebuilt. Messages may come
// in any order of their Seqs. Restore delivers and drops nothing. The host calls Restored
// after the last message. A queue gets all levels that the log names, whatever its settings are
// now. Restore and the methods below ignore messages in cold pages, so
// the host must first warm the pages that ColdIn returns.
func (m *Machine) Restore(s Seq, e Entry, enqueued Time, ttlMillis int64, count uint32) bool {
	m.grow(s.level() + 1)
	l := &m.levels[s.level()]
	if at := l.slotOf(s.pos() / pageLen); at.cold != nil || at.p != nil && l.isLive(at.p, s.pos()) {
		return false // the log may contain a message twice: it was copied before a crash
	}
	l.place(s.pos(), e, m.deadline(enqueued, ttlMillis))
	m.ready++
	m.readyBytes += int64(e.BodyBytes)
	if count > 0 {
		m.setReturnCounts(s, ReturnCounts{Returned: count})
	}
	return true
}

// RestoreAgain is for a message whose place is taken. Either it is the same message, which was moved in the log and has
// a new reference. Or back is set, and it came back to the place of a dead letter that held its key. RestoreAgain returns
// the old reference. ok is false if there is no message in that place.
func (m *Machine) RestoreAgain(s Seq, e Entry, enqueued Time, ttlMillis int64, back bool) (old uint64, ok bool) {
	l, p := m.locate(s)
	if p == nil || !l.isLive(p, s.pos()) {
		return 0, false
	}
	at := &p.entries[s.pos()%pageLen]
	old, p.changed = at.Ref, true
	if back {
		m.readyBytes += int64(e.BodyBytes) - int64(at.BodyBytes)
		delete(m.returns, s)
		delete(m.arrived, s)
		m.addBack(s)
		e.Flags |= backFlag
		p.replace(s.pos(), e, m.deadline(enqueued, ttlMillis))
	} else {
		at.Ref = e.Ref
	}
	return old, true
}

// RestoreSettled ends a range of messages. The range includes both ends, which have the
// same level. free receives the entry of each message that this removes.
func (m *Machine) RestoreSettled(from, to Seq, free func(Entry)) {
	m.eachLive(from, to, func(l *list, p *page, pos uint64) {
		e := p.entries[pos%pageLen]
		l.done(p, pos)
		m.ready--
		m.readyBytes -= int64(e.BodyBytes)
		if len(m.returns) > 0 {
			delete(m.returns, makeSeq(from.level(), pos))
		}
		if len(m.arrived) > 0 {
			delete(m.arrived, makeSeq(from.level(), pos))
		}
		free(e)
	})
	m.grow(from.level() + 1)
	l := &m.levels[from.level()]
	l.tail = max(l.tail, to.pos()+1)
}

// RestoreDelivered marks a range of messages as delivered before.
func (m *Machine) RestoreDelivered(from, to Seq) {
	m.eachLive(from, to, func(_ *list, p *page, pos uint64) {
		p.entries[pos%pageLen].Flags |= Redelivered | unsettled
	})
}

// RestoreReturned sets how often a message has come back. 0 means that it was taken back
// before it reached a consumer.
func (m *Machine) RestoreReturned(s Seq, t ReturnCounts) {
	m.eachLive(s, s, func(_ *list, p *page, pos uint64) {
		e := &p.entries[pos%pageLen]
		e.Flags &^= Redelivered | unsettled
		if t.Returned > 0 {
			e.Flags |= Redelivered
			m.setReturnCounts(s, t)
		}
	})
}

// RestoreDied marks a message as dead.
func (m *Machine) RestoreDied(s Seq, why Reason) {
	m.eachLive(s, s, func(_ *list, p *page, pos uint64) {
		e := &p.entries[pos%pageLen]
		e.Flags = e.Flags&^deathMask | Flags(why)<<deathShift&deathMask
	})
	if why == Holding {
		m.held.unknown = append(m.held.unknown, s)
		delete(m.arrived, s)
	}
}

// Restored ends a rebuild. From now on the queue accepts messages. If the queue counts
// crashes, Restored appends facts about the messages that were out. If the broker crashes
// again before these facts are logged, this counts as the same crash.
func (m *Machine) Restored(now Time, out *Output) {
	m.restoreHeld(out)
	m.countBack()
	if m.cfg.CountCrashes {
		m.countCrashes(out)
	} else {
		m.delayReturned()
	}
	m.startDelays(now)
	for level := range m.levels {
		m.levels[level].seal()
	}
	if m.cfg.ByDeadline {
		m.scheduleAll()
	}
	m.lastUsed = now
}

func (m *Machine) eachLive(from, to Seq, f func(l *list, p *page, pos uint64)) {
	if from.level() >= len(m.levels) {
		return
	}
	l := &m.levels[from.level()]
	for pos, end := max(from.pos(), l.base*pageLen), min(to.pos()+1, l.tail); pos < end; pos++ {
		p := l.pageOf(pos)
		if p == nil {
			pos = pos/pageLen*pageLen + pageLen - 1
			continue
		}
		if l.isLive(p, pos) {
			p.changed = true
			f(l, p, pos)
		}
	}
}

func (l *list) isLive(p *page, pos uint64) bool {
	i := pos % pageLen
	return (p.ready[i/64]|p.out[i/64])>>(i%64)&1 != 0
}

// slotFor extends the deque to a page number if necessary, and returns the page's slot.
func (l *list) slotFor(n uint64) *slot {
	if l.first == len(l.pages) {
		l.pages, l.first, l.base = l.pages[:0], 0, n
	}
	if n < l.base { // rare: a compaction has moved a message
		grown := make([]slot, l.base-n, l.base-n+uint64(len(l.pages)-l.first))
		l.pages, l.first, l.base = append(grown, l.pages[l.first:]...), 0, n
	}
	for l.first+int(n-l.base) >= len(l.pages) {
		l.pages = append(l.pages, slot{})
	}
	return &l.pages[l.first+int(n-l.base)]
}

// place stores an entry at any position whose page is not cold.
func (l *list) place(pos uint64, e Entry, deadline Time) {
	n, i := pos/pageLen, pos%pageLen
	s := l.slotFor(n)
	if s.p == nil {
		s.p = l.takeSpare()
		l.hot++
	}
	p := s.p
	p.fill(i + 1)
	p.entries[i] = e
	p.changed = true
	if e.Flags.unkept() {
		p.unkept = true
	}
	if deadline != Never || len(p.deadlines) > 0 {
		for uint64(len(p.deadlines)) < uint64(len(p.entries)) {
			p.deadlines = append(p.deadlines, Never)
		}
		p.deadlines[i] = deadline
	}
	p.ready[i/64] |= 1 << (i % 64)
	p.live++
	l.ready++
	l.tail = max(l.tail, pos+1)
	l.head = min(l.head, pos)
}

// fill extends a page to n entries. The new ones count as done.
func (p *page) fill(n uint64) {
	for uint64(len(p.entries)) < n {
		p.entries = append(p.entries, Entry{})
	}
}

// seal gives the list the shape that push needs, and releases empty pages. If the next
// position begins a page, the deque ends with the page before it. Otherwise it ends with
// the page of the next position, filled up to there.
func (l *list) seal() {
	for at := l.first; at < len(l.pages); at++ {
		if p := l.pages[at].p; p != nil && p.live == 0 {
			l.pages[at] = slot{}
			l.hot--
		}
	}
	l.trim()
	n, i := l.tail/pageLen, l.tail%pageLen
	if i == 0 {
		for l.first < len(l.pages) && l.first+int(n-l.base) > len(l.pages) {
			l.pages = append(l.pages, slot{})
		}
		return
	}
	if l.first == len(l.pages) {
		l.pages, l.first, l.base = append(l.pages[:0], slot{}), 0, n
	}
	for l.first+int(n-l.base) >= len(l.pages) {
		l.pages = append(l.pages, slot{})
	}
	at := l.first + int(n-l.base)
	if l.pages[at].p == nil {
		l.pages[at].p = l.takeSpare()
		l.hot++
	}
	l.pages[at].p.fill(i)
	if p := l.pages[at].p; len(p.deadlines) > 0 {
		for uint64(len(p.deadlines)) < i {
			p.deadlines = append(p.deadlines, Never)
		}
	}
}
