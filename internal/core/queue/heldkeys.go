package queue

import (
	"slices"
	"strings"
)

// In a keyed queue with Settings.HoldKeysBy, a message that consumers have given up holds its key: after it has gone to
// the dead-letter exchange, the messages behind it with the same key wait. They go on when the dead letter comes
// back to the queue, or when somebody releases the key.
//
// The entry of the dead letter stays in its place and holds the key. So the log has what a restart needs, and a
// message that comes back can take that place, which is before all others with its key. Only the host knows the
// keys of messages, see Machine.KeyOf.

const (
	// MaxHeldKeys is how many keys a queue holds. Further dead letters release theirs.
	MaxHeldKeys = 1000
	// maxWaiting is how many messages wait for held keys. Beyond that, the other keys of their subqueue wait too.
	maxWaiting = 100_000
	// Holding is the reason of an entry that holds its key, in the place where a dead letter has its own.
	Holding Reason = 6
)

// heldKeys are the keys that dead letters hold.
type heldKeys struct {
	keys    map[uint64]*heldKey // by value, as in Subqueue
	waiting int                 // messages that wait for all of them
	// unknown are the entries whose keys the host does not know yet after a restart.
	unknown []Seq
	// back are the dead letters that have come back; some may be gone. Those that waited for them may fill the queue, so
	// they do not count when the queue drops messages at a limit. Otherwise they would be the first to go.
	back map[Seq]struct{}
}

type heldKey struct {
	name    string
	entry   Seq
	waiting []Seq
}

// HeldKey describes a key that a dead letter holds.
type HeldKey struct {
	Name    string // what the host has called it
	Waiting int    // how many messages have been found to wait for it so far
}

// mayHold reports whether a dead letter that has not arrived yet may hold its key then. Without AtLeastOnce, its reason is
// not known.
func (f Flags) mayHold() bool {
	why := f.death()
	return why == 0 || why == Rejected || why == DeliveryLimit
}

// HoldsKeyOf reports whether a dead letter that died for this reason can hold this key.
func (m *Machine) HoldsKeyOf(why Reason, key uint64) bool {
	return m.cfg.HoldKeysBy != "" && (why == Rejected || why == DeliveryLimit) && m.held.keys[key] == nil && len(m.held.keys) < MaxHeldKeys
}

// IsHeld reports whether a dead letter holds this key.
func (m *Machine) IsHeld(key uint64) bool { return m.held.keys[key] != nil }

// HeldCount returns the number of held keys.
func (m *Machine) HeldCount() int { return len(m.held.keys) }

// HeldKeys lists them, in the order of their names.
func (m *Machine) HeldKeys() (list []HeldKey) {
	for _, k := range m.held.keys {
		list = append(list, HeldKey{k.name, len(k.waiting)})
	}
	slices.SortFunc(list, func(a, b HeldKey) int { return strings.Compare(a.Name, b.Name) })
	return list
}

// FinishHolding is FinishMove for a dead letter that holds its key from now on. Dispatch has to follow.
func (m *Machine) FinishHolding(s Seq, key uint64, name string, out *Output) bool {
	l, p := m.locate(s)
	if p == nil || !l.isMoving(p, s.pos()) || p.entries[s.pos()%pageLen].Flags&postponedFlag != 0 {
		return false
	}
	e := &p.entries[s.pos()%pageLen]
	m.moving--
	m.movingBytes -= int64(e.BodyBytes)
	m.postponed.heard(s, true)
	delete(m.returns, s)
	delete(m.arrived, s)
	e.Flags = e.Flags&^deathMask | Flags(Holding)<<deathShift | postponedFlag
	p.changed = true
	if e.Flags&Persistent != 0 {
		out.Facts = append(out.Facts, Fact{Kind: Died, Seq: s, Reason: Holding})
	}
	m.LearnHeld(s, key, name)
	return true
}

// LearnHeld tells the machine the key of an entry that UnknownHeld has returned.
func (m *Machine) LearnHeld(s Seq, key uint64, name string) {
	if m.held.keys == nil {
		m.held.keys = make(map[uint64]*heldKey)
	}
	m.held.keys[key] = &heldKey{name: name, entry: s}
}

// UnknownHeld returns the entries that hold keys after a restart. The host has to call LearnHeld for each.
func (m *Machine) UnknownHeld() (list []Held) {
	for _, s := range m.held.unknown {
		_, p := m.locate(s)
		list = append(list, Held{Seq: s, Entry: p.entries[s.pos()%pageLen]})
	}
	m.held.unknown = nil
	return list
}

// ReleaseKeys lets the messages go on that wait for keys with this name, or for any key if all is set. It returns the
// number of these keys. Dispatch has to follow.
func (m *Machine) ReleaseKeys(name string, all bool, out *Output) (n int) {
	for key, k := range m.held.keys {
		if all || k.name == name {
			m.endHeld(k.entry, out)
			m.letGo(key)
			n++
		}
	}
	return n
}

// endHeld ends an entry that has held a key.
func (m *Machine) endHeld(s Seq, out *Output) {
	l, p := m.locate(s)
	e := p.entries[s.pos()%pageLen]
	l.done(p, s.pos())
	m.forget(s, e, out)
	out.Released = append(out.Released, e)
}

// letGo makes the messages ready again that wait for a key.
func (m *Machine) letGo(key uint64) {
	k := m.held.keys[key]
	delete(m.held.keys, key)
	m.held.waiting -= len(k.waiting)
	for _, s := range k.waiting {
		m.endWait(s)
	}
}

func (m *Machine) endWait(s Seq) (*list, *page) {
	l, p := m.locate(s)
	e := m.leaveDelay(p, s)
	l.giveBack(p, s.pos())
	m.note(s.level(), p, s.pos())
	m.ready++
	m.readyBytes += int64(e.BodyBytes)
	return l, p
}

// dropWaiting is for a queue that is over a limit. It drops the first message of the key for which most wait, if at least
// this many do. Otherwise one held key could take all the room, and each message with another key would be dropped at once.
func (m *Machine) dropWaiting(least int, out *Output) bool {
	var most *heldKey
	for _, k := range m.held.keys {
		if most == nil || len(k.waiting) > len(most.waiting) || len(k.waiting) == len(most.waiting) && k.entry < most.entry {
			most = k
		}
	}
	if len(most.waiting) < least {
		return false
	}
	s := most.waiting[0]
	most.waiting = most.waiting[1:]
	m.held.waiting--
	l, p := m.endWait(s)
	m.kill(l, s.level(), p, s.pos(), MaxLen, out)
	return true
}

// addBack notes that a message has come back to its held key.
func (m *Machine) addBack(s Seq) {
	if m.held.back == nil {
		m.held.back = make(map[Seq]struct{})
	}
	m.held.back[s] = struct{}{}
}

// countBack returns how many of the ready and delayed messages have come back, and the size of their bodies. It forgets those
// that are gone.
func (m *Machine) countBack() (messages int, bodyBytes int64) {
	for s := range m.held.back {
		l, p := m.locate(s)
		if p == nil || !l.isLive(p, s.pos()) || p.entries[s.pos()%pageLen].Flags.death() != 0 {
			delete(m.held.back, s)
		} else if e := p.entries[s.pos()%pageLen]; !l.isOut(p, s.pos()) || e.Flags&postponedFlag != 0 {
			messages, bodyBytes = messages+1, bodyBytes+int64(e.BodyBytes)
		}
	}
	return messages, bodyBytes
}

// waits makes a ready message wait if its key is held. stuck says that too many wait, so that its whole subqueue has to.
func (m *Machine) waits(l *list, p *page, s Seq, record []byte) (waits, stuck bool) {
	e := &p.entries[s.pos()%pageLen]
	key, has := m.KeyOf(e.Ref, record)
	k := m.held.keys[key]
	if !has || k == nil {
		return false, false
	}
	if m.held.waiting >= maxWaiting {
		return true, true
	}
	m.ready--
	m.readyBytes -= int64(e.BodyBytes)
	l.take(p, s.pos(), true)
	e.Flags |= postponedFlag
	m.delayed.count++
	m.delayed.bytes += int64(e.BodyBytes)
	m.held.waiting++
	k.waiting = append(k.waiting, s)
	return true, false
}

// takeBack puts a message into the place of the dead letter that holds its key, and releases the key.
func (m *Machine) takeBack(key uint64, e Entry, deadline Time, out *Output) Seq {
	s := m.held.keys[key].entry
	l, p := m.locate(s)
	e.Flags |= backFlag
	old := p.replace(s.pos(), e, deadline)
	if len(m.held.back) >= MaxHeldKeys {
		m.countBack()
	}
	if old.Flags&Persistent != 0 && e.Flags&Persistent == 0 {
		out.Facts = extend(out.Facts, Settled, s)
	}
	out.Released = append(out.Released, old)
	l.giveBack(p, s.pos())
	m.addBack(s)
	m.letGo(key)
	return s
}

// replace puts another message into a place, and returns the old one.
func (p *page) replace(pos uint64, e Entry, deadline Time) (old Entry) {
	i := pos % pageLen
	old, p.entries[i] = p.entries[i], e
	p.changed, p.unkept = true, p.unkept || e.Flags.unkept()
	if deadline != Never || len(p.deadlines) > 0 {
		for len(p.deadlines) < len(p.entries) {
			p.deadlines = append(p.deadlines, Never)
		}
		p.deadlines[i] = deadline
	}
	return old
}

// restoreHeld is the part of Restored that finds the entries that hold keys. If the queue does not hold keys any more,
// they end.
func (m *Machine) restoreHeld(out *Output) {
	found := m.held.unknown
	m.held.unknown = nil
	for _, s := range found {
		l, p := m.locate(s)
		if p == nil || !l.isLive(p, s.pos()) || l.isOut(p, s.pos()) || p.entries[s.pos()%pageLen].Flags.death() != Holding {
			continue // released since, or found twice
		}
		e := &p.entries[s.pos()%pageLen]
		m.ready--
		m.readyBytes -= int64(e.BodyBytes)
		l.take(p, s.pos(), true)
		delete(m.returns, s)
		e.Flags = e.Flags&^unsettled | postponedFlag
		if m.cfg.HoldKeysBy == "" {
			m.endHeld(s, out)
		} else {
			m.held.unknown = append(m.held.unknown, s)
		}
	}
}
