package queue

import "encoding/binary"

// A fair queue takes turns between the values that its messages have. Each value that has
// messages in the queue has a subqueue of its own, which is a priority level. The levels are
// served in turn, and not by priority. So whatever works for levels works for subqueues, also
// across restarts.
//
// A value keeps its subqueue until the subqueue is empty, so the order within a value is kept. The next
// subqueue may be behind the old one, and then the value gets another turn in the same round. There
// are as many subqueues as levels. If more values have messages at a time, the surplus ones
// share one subqueue.

const (
	// FairSubqueues is the number of subqueues.
	FairSubqueues = maxLevels
	// plainSubqueue is for messages without a value.
	plainSubqueue = 0
)

// A queue with Config.Keyed works in the same way, but hands out only one message of a subqueue at a
// time. The next one waits until that one is done, or has come back and been delivered again. Here the
// value itself decides on the subqueue. So a value can have to wait for another one in its subqueue, but any
// number of values can have messages.

// subqueues says which values have subqueues, and whose turn it is.
type subqueues struct {
	keyed bool
	holds bool // the subqueue of a dead letter waits until that has arrived
	most  int  // Settings.FairUnacked
	// weights are those of Settings.FairWeights, and more is how many further messages last gets in its turn.
	weights map[uint64]uint8
	more    int
	// first is the first subqueue for messages with a value. In a fair queue, this one is for values that
	// find no free subqueue. While it has messages, nobody knows of which values, so all values without a
	// subqueue go there. The subqueues behind it belong to one value each.
	first int
	of    map[uint64]uint8 // the subqueue of each value
	each  []subqueue       // as many as there are levels
	used  int              // no subqueue from this one on has messages
	last  int              // the subqueue of the last message that was handed out
}

type subqueue struct {
	out   uint64 // the position + 1 of the last message that was handed out; only with keyed
	owner uint64 // the value that it belongs to, if owned
	owned bool
}

// useSubqueues begins or ends the turns, as the settings say. Messages keep their levels, which are in
// the log; see backlog.go.
func (m *Machine) useSubqueues() {
	if !m.cfg.Fair && !m.cfg.Keyed {
		m.fair = nil
		return
	}
	defer func() {
		f := m.fair
		f.holds, f.most, f.weights, f.more = m.cfg.HoldKeysBy != "", int(m.cfg.FairUnacked), m.cfg.FairWeights.byValue(), 0
	}()
	if m.fair != nil && m.fair.keyed == m.cfg.Keyed {
		return
	}
	m.fair = &subqueues{keyed: m.cfg.Keyed, first: m.firstSubqueue(), of: make(map[uint64]uint8)}
	m.grow(len(m.levels))
}

// firstSubqueue returns the first level for messages with a value. The levels before it are those of priorities, when
// the turns end.
func (m *Machine) firstSubqueue() int {
	if m.cfg.Ranked {
		return highestRank + 1
	}
	return plainSubqueue + 1
}

// Weights says how many messages values get in their turn. It is text so that Settings can be compared. Make it with
// AppendWeight.
type Weights string

// AppendWeight appends the weight of a value, as in Subqueue, to what becomes Weights.
func AppendWeight(to []byte, value uint64, weight uint8) []byte {
	return append(binary.LittleEndian.AppendUint64(to, value), weight)
}

func (w Weights) byValue() map[uint64]uint8 {
	const size = 9
	if w == "" {
		return nil
	}
	m := make(map[uint64]uint8, len(w)/size)
	for ; len(w) >= size; w = w[size:] {
		m[binary.LittleEndian.Uint64([]byte(w[:8]))] = w[8]
	}
	return m
}

// cover notes how many levels there are now. All of them may have messages.
func (f *subqueues) cover(levels int) {
	f.each = append(f.each, make([]subqueue, levels-len(f.each))...)
	f.used = levels
}

// Subqueue returns the priority that makes a message go to the subqueue of its value. The caller
// passes it to Enqueue next. has is false for a message without a value.
func (m *Machine) Subqueue(value uint64, has bool) uint8 {
	if !has {
		return plainSubqueue
	}
	subqueue, known := m.fair.of[value]
	if !known {
		subqueue = m.subqueueFor(value)
	}
	if int(subqueue) >= len(m.levels) {
		m.grow(int(subqueue) + 1) // most queues need only a few
	}
	return subqueue
}

// subqueueFor finds a subqueue for a value that has none of its own.
func (m *Machine) subqueueFor(value uint64) uint8 {
	f := m.fair
	if f.keyed {
		return uint8(f.first + int(value%uint64(FairSubqueues-f.first)))
	}
	if len(m.levels) > f.first && !m.levels[f.first].empty() {
		return uint8(f.first)
	}
	for subqueue := f.first + 1; subqueue < FairSubqueues; subqueue++ {
		if subqueue >= len(m.levels) || m.levels[subqueue].empty() {
			m.Own(uint8(subqueue), value)
			return uint8(subqueue)
		}
	}
	return uint8(f.first)
}

// Own gives a subqueue to a value. After a restart, the host does this for each subqueue that
// Unowned returns.
func (m *Machine) Own(subqueue uint8, value uint64) {
	f := m.fair
	if int(subqueue) >= len(m.levels) {
		m.grow(int(subqueue) + 1)
	}
	f.release(int(subqueue))
	f.of[value], f.each[subqueue].owner, f.each[subqueue].owned = subqueue, value, true
	f.used = max(f.used, int(subqueue)+1)
	if f.last == int(subqueue) {
		f.more = 0 // that was the turn of another value
	}
}

func (f *subqueues) release(subqueue int) {
	if s := &f.each[subqueue]; s.owned {
		delete(f.of, s.owner)
		s.owned = false
	}
}

// Unowned returns a message of each subqueue that belongs to one value and whose value is not
// known, because the queue has been restored. For a subqueue of which no page is in memory, it
// returns a cold page instead.
func (m *Machine) Unowned() (list []Held, cold []ColdPage) {
	for subqueue := m.fair.first + 1; subqueue < len(m.levels) && !m.fair.keyed; subqueue++ {
		l := &m.levels[subqueue]
		if l.empty() || m.fair.each[subqueue].owned || l.liveIn(0, m.backlog.end(subqueue)) {
			continue
		}
		m.fair.used = max(m.fair.used, subqueue+1)
		found := false
		for i := l.first; i < len(l.pages) && !found; i++ {
			l.eachInPage(i, func(p *page, pos uint64) {
				if !found {
					found, list = true, append(list, Held{Seq: makeSeq(subqueue, pos), Entry: p.entries[pos%pageLen]})
				}
			})
		}
		for i := l.first; i < len(l.pages) && !found; i++ {
			if c := l.pages[i].cold; c != nil {
				found, cold = true, append(cold, ColdPage{subqueue, l.base + uint64(i-l.first), c})
			}
		}
	}
	return list, cold
}

// turns returns the number of subqueues to look at. It forgets the values of empty subqueues behind
// the last one that is in use.
func (f *subqueues) turns(levels []list) int {
	if f.keyed {
		return f.used
	}
	for f.used > f.first+1 && levels[f.used-1].empty() {
		f.used--
		f.release(f.used)
	}
	if f.last >= f.used {
		f.last, f.more = -1, 0 // the round is over
	}
	return f.used
}

// inTurn returns the subqueue to look at when left subqueues are left. They are counted from the last one that was served if
// its turn is not over, else from the one behind it.
func (f *subqueues) inTurn(left int) int {
	if f.more > 0 {
		return (f.last + f.used - left) % f.used
	}
	return (f.last + 1 + f.used - left) % f.used
}

// served notes that a message has been handed out.
func (f *subqueues) served(subqueue int, pos uint64) {
	s := &f.each[subqueue]
	switch {
	case subqueue == f.last && f.more > 0:
		f.more--
	case s.owned && f.weights != nil:
		f.more = max(int(f.weights[s.owner]), 1) - 1
	default:
		f.more = 0
	}
	f.last, s.out = subqueue, pos+1
}

// held reports whether a subqueue has to wait. In a fair queue, it waits while consumers have as many of its messages as
// they may. In a keyed queue, it waits for its last message, which a consumer has or which is delayed before its next
// delivery. A dead letter does not hold its subqueue, unless the queue holds keys and the dead letter has not arrived yet.
// Messages without a value hold nothing.
func (f *subqueues) held(l *list, subqueue int) bool {
	if !f.keyed {
		return f.most > 0 && subqueue >= f.first && l.with >= f.most
	}
	if subqueue < f.first {
		return false
	}
	if l.with > 0 || f.each[subqueue].out == 0 { // Pick can take several
		return l.with > 0
	}
	if f.holdsUp(l, f.each[subqueue].out-1) {
		return true
	}
	f.each[subqueue].out = 0
	return false
}

// holdsUp reports whether the messages with the same key have to wait for the one at a position.
func (f *subqueues) holdsUp(l *list, pos uint64) bool {
	p := l.pageOf(pos)
	if p == nil || !l.isOut(p, pos) {
		return false
	}
	flags := p.entries[pos%pageLen].Flags
	with := !l.isMoving(p, pos) && flags&asideFlag == 0 // a consumer has it
	return with || flags&postponedFlag != 0 && flags.death() == 0 || f.holds && flags.mayHold()
}

// longest returns the subqueue with the most ready messages.
func (f *subqueues) longest(levels []list) (subqueue int) {
	for i := range levels[:f.used] {
		if levels[i].ready > levels[subqueue].ready {
			subqueue = i
		}
	}
	return subqueue
}

// empty reports whether the level has no messages in any state.
func (l *list) empty() bool {
	if l.cold > 0 || l.hot > 1 {
		return false
	}
	last := len(l.pages) - 1 // the page that takes new messages stays when it is empty
	return l.hot == 0 || l.pages[last].p != nil && l.pages[last].p.live == 0
}
