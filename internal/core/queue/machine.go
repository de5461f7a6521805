package queue

// Machine is one queue. It is not safe for concurrent use. The host guards it with the
// queue's lock.
type Machine struct {
	// Resident, if set, returns a message's record if it is in memory. Only such messages are delivered, and the record goes
	// with the delivery. For others, the machine sets Output.Fetch.
	Resident func(ref uint64) (record []byte, ok bool)
	// KeyOf returns the key of a message that is in memory, as the host passes it to Subqueue. record is as in Delivery. It is
	// called only while keys are held, or a keyed queue has a backlog.
	KeyOf func(ref uint64, record []byte) (key uint64, has bool)
	// ParksRestored, if set, is called while the queue is rebuilt, where the log says what NoteParks was told. Messages
	// that follow may need other settings.
	ParksRestored func(parks bool)
	// Paused stops deliveries to consumers. Get still works. When the host ends the pause,
	// it must call Dispatch.
	Paused bool

	cfg       Config
	levels    []list // indexed by priority
	used      int    // no level from this one on has messages; see usedLevels
	consumers consumers

	ready       int
	unacked     int
	moving      int
	readyBytes  int64
	outBytes    int64 // size of the bodies that are out
	movingBytes int64 // size of the bodies that are moving

	totals    Totals
	returns   map[Seq]ReturnCounts // only messages that came back
	postponed postponing
	arrived   map[Seq]arrivals // only dead letters that some of their targets have
	backlog   backlog
	parks     bool // see NoteParks
	delayed   delays
	schedule  schedule   // only with cfg.ByDeadline
	fair      *subqueues // nil unless cfg.Fair or cfg.Keyed; see useSubqueues
	held      heldKeys   // only with cfg.HoldKeysBy
	values    *values    // nil unless cfg.Deduplicates
	expiring  bool       // some message has had a deadline
	surplus   bool       // there are still messages to drop, but they are in a cold page, or wait as below
	waiting   bool       // surplus messages, or consumers, wait until fewer messages are moving
	lastUsed  Time       // for ExpiresMs
}

// New returns an empty queue. now is the time of its creation.
func New(cfg Config, now Time) *Machine {
	m := &Machine{cfg: cfg, lastUsed: now, backlog: backlog{layout: layoutID(cfg.Layout)}}
	m.grow(max(cfg.MaxPriority, 0) + 1)
	m.consumers.single, m.consumers.relievers = cfg.SingleActive, cfg.PriorityTakesOver
	m.useSubqueues()
	m.useValues()
	return m
}

// ReadyCount returns the number of messages that wait for delivery.
func (m *Machine) ReadyCount() int { return m.ready }

// ReadyBytes returns the sum of their bodies.
func (m *Machine) ReadyBytes() int64 { return m.readyBytes }

// UnackedCount returns the number of messages that are out with consumers.
func (m *Machine) UnackedCount() int { return m.unacked }

// UnackedBytes returns the sum of their bodies.
func (m *Machine) UnackedBytes() int64 { return m.outBytes }

// MovingCount returns the number of messages on their way to a dead-letter exchange.
func (m *Machine) MovingCount() int { return m.moving }

// MovingBytes returns the sum of their bodies.
func (m *Machine) MovingBytes() int64 { return m.movingBytes }

// ConsumerCount returns the number of consumers.
func (m *Machine) ConsumerCount() int { return len(m.consumers.all) }

// Consumers returns the consumers in order of subscription. The slice belongs to the
// machine: read it with the queue locked, and do not keep it.
func (m *Machine) Consumers() []*Consumer { return m.consumers.all }

// Verdict says what Enqueue did with a message.
type Verdict uint8

const (
	// Accepted: the queue took the message. It may already have been delivered, dropped or
	// expired.
	Accepted Verdict = iota
	// Refused: the queue is full and rejects publishes. The machine has not stored the
	// message.
	Refused
	// RefusedToDLX is like Refused, but the host must dead-letter the message with the
	// reason maxlen (x-overflow reject-publish-dlx).
	RefusedToDLX
	// Duplicate: another message in the queue has the same Value. The machine has not stored
	// the message.
	Duplicate
)

// Enqueue offers one message to the queue. It appends to out the deliveries that the
// message makes possible, the messages that are dropped because of a limit, and those that
// have expired. A dead letter that comes back to its held key is always accepted: the messages that fill the queue,
// or that repeat it, may be waiting for this very one.
func (m *Machine) Enqueue(now Time, msg Message, out *Output) Verdict {
	back := msg.Back != nil && m.IsHeld(*msg.Back)
	if !back && msg.Value != nil && m.HasValue(*msg.Value) {
		return Duplicate
	}
	if !back && m.Refuses(msg.BodyBytes) {
		if m.cfg.Overflow == RejectPublishDLX && m.cfg.HasDLX {
			return RefusedToDLX
		}
		return Refused
	}
	level := 0
	if m.fair != nil {
		level = int(msg.Priority) // from Subqueue
	} else if m.cfg.MaxPriority > 0 {
		level = min(int(msg.Priority), m.cfg.MaxPriority)
	} else if m.cfg.Ranked {
		level = m.rank(msg.Priority)
	}
	if !m.cfg.Durable {
		msg.Flags &^= Persistent
	}
	deadline := m.deadline(now, msg.TTLMillis)
	var pos uint64
	if back {
		level, pos = m.takeBack(*msg.Back, msg.Entry, deadline, out).Split()
	} else {
		pos = m.levels[level].push(msg.Entry, deadline)
	}
	l := &m.levels[level]
	m.ready++
	m.readyBytes += int64(msg.BodyBytes)
	if m.cfg.ByDeadline {
		m.note(level, l.pageOf(pos), pos)
	}
	m.totals.Published++
	m.totals.Transient += uint64(1 - msg.Flags&Persistent)
	out.LastSeq = makeSeq(level, pos)
	if msg.Value != nil {
		m.values.add(out.LastSeq, *msg.Value)
	}
	if msg.Flags&Persistent != 0 && !out.NoEnqueued {
		out.Facts = append(out.Facts, Fact{Kind: Enqueued, Seq: out.LastSeq, Entry: msg.Entry})
	}
	if len(m.consumers.tiers) > 0 {
		m.Dispatch(now, out)
	}
	if deadline <= now {
		m.expireAt(l, level, now, out)
	}
	m.dropOverflow(out)
	return Accepted
}

// Dispatch hands out ready messages as long as consumers have credit.
func (m *Machine) Dispatch(now Time, out *Output) {
	if len(m.consumers.all) == 0 || m.Paused {
		return // without a consumer, the head need not be in memory
	}
	for m.ready > 0 {
		l, level, p, pos, record := m.head(now, false, out)
		if l == nil {
			return
		}
		e := &p.entries[pos%pageLen]
		c := m.consumers.pick(int(e.BodyBytes))
		if c == nil {
			return
		}
		out.Deliveries = append(out.Deliveries, Delivery{})
		d := &out.Deliveries[len(out.Deliveries)-1]
		d.Consumer, d.Record, d.Done = c, record, c.NoAck
		m.handOut(l, level, p, pos, d, out)
	}
}

// head returns the next message to deliver, which is the first ready one of the highest
// level, or of the next subqueue in a fair queue. Expired messages in front of it are dropped. If too
// many messages are moving, consumers wait for that, but a client that polls would take the queue for empty.
func (m *Machine) head(now Time, polled bool, out *Output) (*list, int, *page, uint64, []byte) {
	left, ranked, readyBefore := m.used, false, m.ready
	if m.HasBacklog() {
		m.findOldest()
	}
	if m.fair != nil {
		left = m.fair.turns(m.levels)
	} else if left > 1 {
		if left = m.usedLevels(); left > 1 && m.cfg.Ranked {
			left, ranked = m.priorities(left), true
		}
	}
	for ; left > 0; left-- {
		level := left - 1
		if m.fair != nil {
			level = m.fair.inTurn(left)
		} else if ranked {
			if level = m.levelOf(level); level >= len(m.levels) {
				continue
			}
		}
		l := &m.levels[level]
		if m.fair != nil && m.fair.held(l, level) {
			continue
		}
		for l.ready > 0 {
			pos, p, ok := l.peek()
			if !ok {
				out.Warm, m.schedule.head = true, true
				return nil, 0, nil, 0, nil
			}
			if m.expiring && p.deadline(pos) < now {
				if !polled && m.mustWait(Expired) {
					m.waiting = true
					return nil, 0, nil, 0, nil
				}
				m.kill(l, level, p, pos, Expired, out)
				continue
			}
			if m.HasBacklog() && m.behindBacklog(level, pos) {
				break
			}
			var record []byte
			if ref := p.entries[pos%pageLen].Ref; m.Resident != nil {
				if record, ok = m.Resident(ref); !ok {
					out.Fetch = ref
					return nil, 0, nil, 0, nil
				}
			}
			if len(m.held.keys) > 0 {
				if waits, stuck := m.waits(l, p, makeSeq(level, pos), record); stuck {
					break
				} else if waits {
					continue
				}
			}
			if m.HasBacklog() {
				if subqueue, ok := m.backlogSubqueue(makeSeq(level, pos), p.entries[pos%pageLen].Ref, record); ok && m.busy(subqueue) {
					break
				}
			}
			return l, level, p, pos, record
		}
	}
	if m.HasBacklog() && m.ready < readyBefore { // it may be the turn of another era now
		return m.head(now, polled, out)
	}
	return nil, 0, nil, 0, nil
}

// handOut completes a delivery that has its Consumer, Record and Done. It works in place, because a Delivery is costly to copy.
func (m *Machine) handOut(l *list, level int, p *page, pos uint64, d *Delivery, out *Output) {
	if m.fair != nil {
		m.fair.served(level, pos)
		if subqueue, ok := m.backlogSubqueue(makeSeq(level, pos), p.entries[pos%pageLen].Ref, d.Record); ok {
			m.backlog.addBusy(subqueue, makeSeq(level, pos))
		}
	}
	e := p.entries[pos%pageLen]
	m.ready--
	m.readyBytes -= int64(e.BodyBytes)
	m.totals.handedOut(d.Consumer != nil, d.Done, e.Flags&Redelivered != 0)
	d.Seq, d.Entry = makeSeq(level, pos), e
	if len(m.returns) > 0 {
		d.ReturnCounts = m.returns[d.Seq]
	}
	if d.Done {
		l.done(p, pos)
		m.forget(d.Seq, e, out)
		return
	}
	l.take(p, pos, false)
	l.with++
	m.unacked++
	m.outBytes += int64(e.BodyBytes)
	if e.Flags&Persistent != 0 {
		out.Facts = extend(out.Facts, Delivered, d.Seq)
	}
}

// forget records that a message is done. The caller takes care of its body reference.
func (m *Machine) forget(s Seq, e Entry, out *Output) {
	if len(m.returns) > 0 {
		delete(m.returns, s)
	}
	if len(m.arrived) > 0 {
		delete(m.arrived, s)
	}
	if m.values != nil {
		m.values.remove(s)
	}
	if e.Flags&Persistent != 0 {
		out.Facts = extend(out.Facts, Settled, s)
	}
}

// Settle ends a message that is out, because its consumer has acknowledged it. It returns
// false if the message is not out.
func (m *Machine) Settle(s Seq, out *Output) bool {
	l, p := m.locate(s)
	if p == nil || !l.isOut(p, s.pos()) || l.isMoving(p, s.pos()) {
		return false
	}
	e := p.entries[s.pos()%pageLen]
	l.done(p, s.pos())
	l.leaves(&e)
	m.unacked--
	m.outBytes -= int64(e.BodyBytes)
	m.totals.Acked++
	m.forget(s, e, out)
	out.Released = append(out.Released, e)
	return true
}

// Requeued must follow one or more calls of Return. It applies the limits again, expires
// messages, and dispatches the rest.
func (m *Machine) Requeued(now Time, out *Output) {
	m.startDelays(now)
	m.dropOverflow(out)
	m.Expire(now, out)
	m.Dispatch(now, out)
}

// Reject dead-letters a message that is out. Without a dead-letter exchange, the message is
// dropped.
func (m *Machine) Reject(s Seq, out *Output) bool {
	l, p := m.locate(s)
	if p == nil || !l.isOut(p, s.pos()) || l.isMoving(p, s.pos()) {
		return false
	}
	l.leaves(&p.entries[s.pos()%pageLen])
	m.unacked--
	m.outBytes -= int64(p.entries[s.pos()%pageLen].BodyBytes)
	if m.cfg.HasDLX {
		m.die(l, s.level(), p, s.pos(), Rejected, out)
		return true
	}
	e := p.entries[s.pos()%pageLen]
	l.done(p, s.pos())
	m.forget(s, e, out)
	out.Released = append(out.Released, e)
	return true
}

// grow makes sure that there are n levels. Levels are never removed, because their positions
// must not be used again.
func (m *Machine) grow(n int) {
	if n > len(m.levels) {
		m.levels = append(m.levels, make([]list, n-len(m.levels))...)
	}
	m.used = len(m.levels)
	if m.fair != nil {
		m.fair.cover(len(m.levels))
	}
}

// usedLevels returns the number of levels that can have messages. The levels above the highest
// priority belonged to subqueues. Nothing new goes there.
func (m *Machine) usedLevels() int {
	for m.used > max(m.cfg.MaxPriority, 0)+1 && m.levels[m.used-1].empty() {
		m.used--
	}
	return m.used
}

func (m *Machine) locate(s Seq) (*list, *page) {
	if s.level() >= len(m.levels) {
		return nil, nil
	}
	l := &m.levels[s.level()]
	return l, l.pageOf(s.pos())
}

// Get hands out one message for basic.get. Without noAck the message is out until it is
// settled.
func (m *Machine) Get(now Time, noAck bool, out *Output) (Delivery, bool) {
	m.lastUsed = now
	l, level, p, pos, record := m.head(now, true, out)
	if l == nil {
		if out.Fetch == 0 {
			m.totals.GotEmpty++
		}
		return Delivery{}, false
	}
	d := Delivery{Record: record, Done: noAck}
	m.handOut(l, level, p, pos, &d, out)
	m.Expire(now, out) // a message that is now at the head may be past its deadline
	return d, true
}

// Touch marks the queue as used now, because it was declared again. This delays its
// expiry (x-expires).
func (m *Machine) Touch(now Time) { m.lastUsed = now }

// Subscribe adds a consumer. It returns false if the queue is in exclusive use, or if c is
// exclusive and the queue has other consumers or a single active consumer. The caller then
// calls Dispatch.
func (m *Machine) Subscribe(now Time, c *Consumer) bool {
	if m.consumers.exclusive || c.Exclusive && (len(m.consumers.all) > 0 || m.cfg.SingleActive) {
		return false
	}
	m.consumers.add(c)
	m.lastUsed = now
	return true
}

// Unsubscribe removes a consumer. Messages that are out with it stay out. If an auto-delete
// queue loses its last consumer, Unsubscribe sets Output.Unused.
func (m *Machine) Unsubscribe(now Time, c *Consumer, out *Output) bool {
	if !m.consumers.remove(c) {
		return false
	}
	m.lastUsed = now
	if m.cfg.AutoDelete && len(m.consumers.all) == 0 {
		out.Unused = true
	}
	if m.cfg.SingleActive {
		m.Dispatch(now, out) // there may be a new active consumer
	}
	return true
}

// Unblock gives a consumer its turn again after its gate has refused a message and credit
// has come back. If it returns true, something has changed and the caller must call
// Dispatch.
func (m *Machine) Unblock(c *Consumer) bool {
	changed := m.consumers.settled(c)
	return m.consumers.unblock(c) || changed
}

// Settled is for a consumer that has settled messages but remains blocked. If it returns
// true, another consumer is now active and the caller must call Dispatch.
func (m *Machine) Settled(c *Consumer) bool { return m.consumers.settled(c) }
