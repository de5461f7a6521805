package queue

import (
	"hash/fnv"
	"slices"
)

// A policy can change which level a message goes to: it makes the queue fair or keyed, names another header, or ends that.
// Messages keep their levels, so those with one value are then in several levels, and positions no longer say which came
// first. So each change of Settings.Layout ends an era, and the queue remembers where it ended in each level. The
// messages of the eras that have ended are the backlog. An era's messages are handed out when no older one is ready.
//
// In a fair or keyed queue, new messages need not wait if the backlog has none with their value. Only the host can find
// that out; see LearnBacklog. A keyed queue also hands out its backlog one message of a key at a time.

const (
	// maxEras is how many eras can have messages. Beyond that, the two oldest become one.
	maxEras = 64
	// maxBacklogValues is how many values of its backlog a fair queue tells from others.
	maxBacklogValues = 4096
)

// backlog is what a queue knows about the messages from before a change of its layout.
type backlog struct {
	// eras has for each era, oldest first, the position in each level at which it ends. That is 0 for a level that was empty.
	eras      [][]uint64
	layout    uint64 // of the messages behind the last era; see layoutID
	noted     bool   // the log has said what layout is
	lastPlain bool   // the last era is known to have had no subqueues

	learned  bool                // the host has looked at the backlog
	complete bool                // and values has all of its values
	values   map[uint64]struct{} // in a keyed queue, the numbers of their subqueues instead
	plain    bool                // it has messages without a value
	busy     map[uint8][]Seq     // in a keyed queue: those that may hold up their keys, by the subqueue of the key

	// These are the results of findOldest.
	oldest int // the first era with ready messages, len(eras) if there is none
	first  int // the highest level with such a message
	top    int // the same among the levels of priorities
}

// layoutID returns a number for a Settings.Layout that fits into a note.
func layoutID(layout string) uint64 {
	if layout == "" {
		return 0
	}
	h := fnv.New64a()
	h.Write([]byte(layout))
	return h.Sum64()>>(64-NoteBits) | 1
}

// eraOf returns the era of a position, len(b.eras) if it is not in the backlog.
func (b *backlog) eraOf(level int, pos uint64) int {
	for i, ends := range b.eras {
		if level < len(ends) && pos < ends[level] {
			return i
		}
	}
	return len(b.eras)
}

// end returns the first position of a level that is not in the backlog.
func (b *backlog) end(level int) (pos uint64) {
	for _, ends := range b.eras {
		if level < len(ends) {
			pos = max(pos, ends[level])
		}
	}
	return pos
}

// HasBacklog reports whether messages from before a change of Settings.Layout may be left.
func (m *Machine) HasBacklog() bool { return len(m.backlog.eras) > 0 }

// changeLayout ends an era in the first levels, because new messages go to other levels from now on.
func (m *Machine) changeLayout(levels int, out *Output) {
	m.dropDoneEras()
	b, layout := &m.backlog, layoutID(m.cfg.Layout)
	ends, any := make([]uint64, levels), false
	for level := range ends {
		if l := &m.levels[level]; !l.empty() {
			ends[level], any = l.tail, any || l.liveIn(b.end(level), l.tail)
		}
	}
	eras, lastPlain := b.eras, b.lastPlain
	switch {
	case any:
		eras, lastPlain = append(eras, ends), b.layout == 0
	case lastPlain && layout == 0: // as if the policy had never been there, so that new messages can have a higher priority
		eras, lastPlain = eras[:len(eras)-1], false
	}
	*b = backlog{eras: eras[max(len(eras)-maxEras, 0):], layout: layout, lastPlain: lastPlain}
	if m.cfg.Durable {
		out.Facts = m.appendEras(out.Facts)
	}
}

// ResumeLayout is for a queue that has been rebuilt and has its final settings. Its layout may differ from the one
// in the log: a crash has come right after a policy, or a policy has begun to apply because the log has another format now.
func (m *Machine) ResumeLayout(out *Output) {
	switch b := &m.backlog; {
	case b.noted && b.layout != layoutID(m.cfg.Layout):
		m.changeLayout(len(m.levels), out)
	case !b.noted && m.cfg.Layout != "": // what is in subqueues is new, but the rest may be older than the policy
		m.changeLayout(min(m.firstSubqueue(), len(m.levels)), out)
	case !b.noted:
		b.layout = 0
	}
	m.dropDoneEras()
}

// appendEras appends the notes that replace all earlier ones about eras.
func (m *Machine) appendEras(facts []Fact) []Fact {
	facts = append(facts, noteAt(0, layoutNote, m.backlog.layout))
	for i, ends := range m.backlog.eras {
		for level, end := range ends {
			if end > 0 {
				facts = append(facts, noteAt(level, eraNote+uint64(i), end))
			}
		}
	}
	return facts
}

func (m *Machine) restoreEra(era, level int, end uint64) {
	b := &m.backlog
	for len(b.eras) <= era {
		b.eras = append(b.eras, nil)
	}
	for len(b.eras[era]) <= level {
		b.eras[era] = append(b.eras[era], 0)
	}
	b.eras[era][level] = end
	m.grow(level + 1)
	m.levels[level].tail = max(m.levels[level].tail, end) // the log does not have the positions of transient messages
}

// dropDoneEras forgets the oldest eras as far as their messages are done.
func (m *Machine) dropDoneEras() {
	b := &m.backlog
	for ; len(b.eras) > 0; b.eras = b.eras[1:] {
		for level, end := range b.eras[0] {
			if m.levels[level].liveIn(0, end) {
				return
			}
		}
	}
	*b = backlog{layout: b.layout, noted: b.noted}
}

// liveIn reports whether a message between two positions may not be done. to is not included.
func (l *list) liveIn(from, to uint64) (live bool) {
	for n := max(from/pageLen, l.base); from < to && n*pageLen < to && l.first+int(n-l.base) < len(l.pages) && !live; n++ {
		i := l.first + int(n-l.base)
		live = l.pages[i].cold != nil
		l.eachInPage(i, func(_ *page, pos uint64) { live = live || from <= pos && pos < to })
	}
	return live
}

// findOldest finds the era whose turn it is. Its results stay safe while messages only leave.
func (m *Machine) findOldest() {
	b := &m.backlog
	b.oldest = len(b.eras)
	for priority := m.priorities(len(m.levels)) - 1; priority >= 0; priority-- {
		level := m.levelOf(priority)
		if level >= len(m.levels) || m.levels[level].ready == 0 {
			continue
		}
		m.levels[level].peek() // for its head, which may be in a cold page
		era := b.eraOf(level, m.levels[level].head)
		if era < b.oldest {
			b.oldest, b.first, b.top = era, level, -1
		}
		if era == b.oldest && b.top < 0 && level < m.firstSubqueue() {
			b.top = level
		}
	}
	if b.oldest > 0 {
		before := len(b.eras)
		m.dropDoneEras()
		b.oldest = max(b.oldest-(before-len(b.eras)), 0)
	}
}

// behindBacklog reports whether the first ready message of a level has to wait for older ones.
func (m *Machine) behindBacklog(level int, pos uint64) bool {
	b, f := &m.backlog, m.fair
	if era := b.eraOf(level, pos); era < len(b.eras) {
		return era != b.oldest || level < m.firstSubqueue() && level != b.top
	}
	if f != nil && f.keyed && (!b.learned || m.busy(uint8(level))) {
		return true
	}
	switch {
	case b.oldest == len(b.eras):
		return false
	case f == nil || !b.complete:
		return true
	case level == plainSubqueue:
		return b.plain
	}
	value := uint64(level)
	if !f.keyed {
		if !f.each[level].owned {
			return true
		}
		value = f.each[level].owner
	}
	_, older := b.values[value]
	return older
}

// backlogSubqueue returns the subqueue that a message of a keyed queue's backlog would go to now. ok is false for all other
// messages, and for those without a key. The message has to be in memory.
func (m *Machine) backlogSubqueue(s Seq, ref uint64, record []byte) (subqueue uint8, ok bool) {
	if !m.cfg.Keyed || m.KeyOf == nil || m.backlog.eraOf(s.Split()) == len(m.backlog.eras) {
		return 0, false
	}
	key, has := m.KeyOf(ref, record)
	return m.subqueueFor(key), has
}

// busy reports whether a message of the backlog holds up the keys of a subqueue.
func (m *Machine) busy(subqueue uint8) bool {
	list := m.backlog.busy[subqueue]
	if len(list) == 0 {
		return false
	}
	list = slices.DeleteFunc(list, func(s Seq) bool { return !m.fair.holdsUp(&m.levels[s.level()], s.pos()) })
	m.backlog.busy[subqueue] = list
	return len(list) > 0
}

func (b *backlog) addBusy(subqueue uint8, s Seq) {
	if b.busy == nil {
		b.busy = make(map[uint8][]Seq)
	}
	b.busy[subqueue] = append(b.busy[subqueue], s)
}

// Backlog continues a walk, and appends the messages of one page that are in the backlog. cold says that the page
// has such messages, but is not in memory. more says that the walk is not finished.
func (m *Machine) Backlog(c *Cursor, to []Held) (held []Held, cold, more bool) {
	for {
		l, i, ok := c.at(m)
		if !ok {
			return to, false, false
		}
		end := m.backlog.end(c.level)
		if c.page*pageLen >= end {
			c.level, c.page = c.level+1, 0
			continue
		}
		cold = l.pages[i].cold != nil
		m.Walk(c, func(h Held) {
			if h.Seq.pos() < end {
				to = append(to, h)
			}
		})
		return to, cold, true
	}
}

// LearnBacklog tells a fair or keyed queue the value of a message that Backlog has returned, as in Subqueue.
func (m *Machine) LearnBacklog(s Seq, value uint64, has bool) {
	b := &m.backlog
	if len(b.eras) == 0 {
		return
	}
	if !has {
		b.plain = true
		return
	}
	if m.fair.keyed {
		subqueue := m.subqueueFor(value)
		if value = uint64(subqueue); m.fair.holdsUp(&m.levels[s.level()], s.pos()) {
			b.addBusy(subqueue, s)
		}
	}
	if b.values == nil {
		b.values = make(map[uint64]struct{})
	}
	if len(b.values) <= maxBacklogValues {
		b.values[value] = struct{}{}
	}
}

// BacklogLearned follows the last LearnBacklog. complete says that no message was left out. Otherwise all new messages
// wait while the backlog has ready ones. Dispatch has to follow.
func (m *Machine) BacklogLearned(complete bool) {
	b := &m.backlog
	b.learned, b.complete = true, complete && len(b.values) <= maxBacklogValues
}
