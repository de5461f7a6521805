package queue

// wouldOverflow reports whether another ready message of this size would exceed a limit. As
// in RabbitMQ, this is decided before a consumer is looked for. Delayed messages count too,
// and so do dead letters of a queue with AtLeastOnce.
func (m *Machine) wouldOverflow(bodyBytes uint32) bool {
	messages, bytes := m.ready+m.delayed.count, m.readyBytes+m.delayed.bytes
	if m.cfg.AtLeastOnce {
		messages, bytes = messages+m.moving, bytes+m.movingBytes
	}
	return m.cfg.MaxLength >= 0 && int64(messages)+1 > m.cfg.MaxLength ||
		m.cfg.MaxLengthBytes >= 0 && bytes+int64(bodyBytes) > m.cfg.MaxLengthBytes
}

// Refuses reports whether Enqueue would refuse a message of this size.
func (m *Machine) Refuses(bodyBytes uint32) bool {
	return m.cfg.Overflow != DropHead && m.wouldOverflow(bodyBytes)
}

// dropOverflow calls dropSurplus if the queue drops messages at its limits instead of
// refusing new ones, or if a change of settings still has messages to drop.
func (m *Machine) dropOverflow(out *Output) {
	if m.cfg.Overflow == DropHead || m.surplus {
		m.dropSurplus(out)
	}
}

// dropSurplus drops messages until the queue is within its limits again. It begins at the
// head of the highest priority, or of the longest subqueue in a fair queue. If too many messages are moving, Expire
// continues later.
func (m *Machine) dropSurplus(out *Output) {
	m.surplus = false
	if m.cfg.MaxLength < 0 && m.cfg.MaxLengthBytes < 0 {
		return
	}
	for m.ready+m.held.waiting > 0 && m.overLimit() {
		if m.mustWait(MaxLen) {
			m.surplus, m.waiting = true, true
			return
		}
		level := m.levelToDrop()
		if m.held.waiting > 0 && m.dropWaiting(m.levels[level].ready, out) {
			continue
		}
		l := &m.levels[level]
		pos, p, ok := l.peek()
		if !ok {
			out.Warm, m.surplus = true, true
			return
		}
		m.kill(l, level, p, pos, MaxLen, out)
	}
}

// overLimit reports whether the queue has more messages than a limit allows.
func (m *Machine) overLimit() bool {
	over := func(messages int, bytes int64) bool {
		return m.cfg.MaxLength >= 0 && int64(messages) > m.cfg.MaxLength || m.cfg.MaxLengthBytes >= 0 && bytes > m.cfg.MaxLengthBytes
	}
	messages, bytes := m.ready+m.delayed.count, m.readyBytes+m.delayed.bytes
	if len(m.held.back) > 0 && over(messages, bytes) {
		n, size := m.countBack()
		messages, bytes = messages-n, bytes-size
	}
	return over(messages, bytes)
}

// levelToDrop returns the level whose first ready message goes when the queue is over a limit.
func (m *Machine) levelToDrop() int {
	if m.fair != nil {
		return m.fair.longest(m.levels)
	}
	if m.HasBacklog() {
		if m.findOldest(); m.backlog.oldest < len(m.backlog.eras) {
			return m.backlog.first
		}
	}
	return m.highest()
}

// dies reports whether the host gets a message that ends for this reason. Otherwise the message
// is dropped.
func (m *Machine) dies(why Reason) bool { return m.cfg.HasDLX || m.cfg.KeepsDropped && why != Rejected }

// kill ends a ready message. The host gets it if it dies; otherwise it is dropped.
func (m *Machine) kill(l *list, level int, p *page, pos uint64, why Reason, out *Output) {
	e := p.entries[pos%pageLen]
	s := makeSeq(level, pos)
	m.ready--
	m.readyBytes -= int64(e.BodyBytes)
	if m.dies(why) {
		m.die(l, level, p, pos, why, out)
		return
	}
	m.totals.Dropped++
	l.done(p, pos)
	m.forget(s, e, out)
	out.Released = append(out.Released, e)
}
