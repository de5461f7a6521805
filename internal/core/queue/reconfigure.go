package queue

// Settings are the part of a queue's configuration that a policy can change while the queue
// is running. The rest of Config is fixed when the queue is declared.
type Settings struct {
	MessageTTLMs   int64 // -1 none
	ExpiresMs      int64 // -1 none: delete the queue after this long without use
	MaxLength      int64 // -1 none; ready messages
	MaxLengthBytes int64 // -1 none; bodies of ready messages
	Overflow       Overflow
	HasDLX         bool
	// KeepsDropped: the host also gets the messages that a queue without a dead-letter exchange
	// would drop, except rejected ones.
	KeepsDropped bool
	// AtLeastOnce: a dead letter stays until every target has it; see Postpone. It has no
	// effect without HasDLX, and needs an Overflow that refuses messages.
	AtLeastOnce bool
	// DeliveryLimit is how many failed deliveries a message survives; -1 means no limit.
	DeliveryLimit int64
	// Retry delays messages that come back.
	Retry RetryDelay
	// ByDeadline: a message expires at its deadline at any position. In other queues it
	// expires only at the head, as in RabbitMQ.
	ByDeadline bool
	// Fair: the queue takes turns between the values of Subqueue. It has no priorities.
	Fair bool
	// FairUnacked is how many messages of one value consumers may have at a time in a queue that is Fair; 0
	// means any number. It does not apply to messages without a value.
	FairUnacked int64
	// FairWeights says which values get more than one message in their turn.
	FairWeights Weights
	// Ranked: messages have the priorities of RabbitMQ's quorum queues, and Config.MaxPriority is not
	// set. While the queue is Fair or Keyed, they have none, but the levels stay free for them.
	Ranked bool
	// Keyed: messages with the same value of Subqueue are handed out one at a time, and the next one
	// when the one before is done. A queue can be Fair or Keyed, but not both.
	Keyed bool
	// Layout says how a policy makes the queue Fair or Keyed, "" if none does. It has to differ whenever
	// a message would get another subqueue; see backlog.go.
	Layout string
	// KeepsSurplus: a new length limit drops nothing if the queue refuses messages, as in a quorum queue.
	KeepsSurplus bool
	// Deduplicates: the queue takes no message whose Value another one in it has.
	Deduplicates bool
	// HoldKeysBy is set if a queue that is Keyed holds the keys of messages that consumers have given up; see
	// heldkeys.go. It is the name of the header, because a change of the header releases all keys.
	HoldKeysBy string
}

// RestoreSettings sets the settings that a queue had at this point, while the queue is
// rebuilt. It drops no messages, because the log says which ones were dropped.
func (m *Machine) RestoreSettings(s Settings) {
	m.cfg.Settings = s
	m.useSubqueues()
	m.useValues()
}

// Reconfigure changes the settings of a queue. The effects are those of RabbitMQ (tested
// with 3.10 and 4.3):
//
//   - With ByDeadline, messages that are past their deadline expire with the next Expire.
//   - A new time to live applies to messages that are published from now on. Messages
//     in the queue keep their deadlines.
//   - Messages beyond a length limit are dropped from the head at once. A classic queue
//     does this even if it refuses new messages, if the limit is lower. A quorum queue that refuses new
//     messages keeps what it has.
//   - The time after which an unused queue expires counts from its last use. The host
//     calls Touch if that time changes.
//   - The delivery limit and the retry delay apply to messages that come back from now
//     on.
//   - Dead letters that are already moving without AtLeastOnce continue as before.
//   - HoldKeysBy applies to dead letters from now on. If it changes, all keys are released.
//   - Fair and Keyed apply to messages that are published from now on. With a new Layout,
//     the others come first.
//   - Deduplicates applies to messages that are published from now on. They are not compared
//     with the others.
func (m *Machine) Reconfigure(s Settings, out *Output) {
	before, layout, keep := m.cfg.ByDeadline, m.cfg.Layout, m.keepsSurplus(s)
	if s.HoldKeysBy != m.cfg.HoldKeysBy {
		m.ReleaseKeys("", true, out)
	}
	m.cfg.Settings, m.surplus = s, false
	if s.Layout != layout {
		m.fair = nil // its values are those of another header
		m.changeLayout(len(m.levels), out)
	}
	m.useSubqueues()
	m.useValues()
	if s.ByDeadline && !before {
		m.forgetDue()
		m.scheduleAll()
	} else if !s.ByDeadline {
		m.schedule = schedule{}
	}
	if !keep {
		m.dropSurplus(out)
	}
}

// keepsSurplus reports whether new settings drop nothing. A queue that refuses messages can be over its limit by those that have
// come back from consumers. Only a lower limit may drop these.
func (m *Machine) keepsSurplus(s Settings) bool {
	lower := func(limit, before int64) bool { return limit >= 0 && (before < 0 || limit < before) }
	lowered := m.surplus || lower(s.MaxLength, m.cfg.MaxLength) || lower(s.MaxLengthBytes, m.cfg.MaxLengthBytes)
	return s.Overflow != DropHead && (m.cfg.CountCrashes || s.KeepsSurplus || !lowered)
}

// Surplus returns how many messages Reconfigure would drop with these settings, and the
// size of their bodies. If the last of them are in a cold page, this is an estimate.
func (m *Machine) Surplus(s Settings) (messages int, bodyBytes int64) {
	if m.keepsSurplus(s) || s.MaxLength < 0 && s.MaxLengthBytes < 0 {
		return 0, 0
	}
	length, size := int64(m.ready+m.delayed.count), m.readyBytes+m.delayed.bytes
	over := func() bool {
		return messages < m.ready && (s.MaxLength >= 0 && length-int64(messages) > s.MaxLength ||
			s.MaxLengthBytes >= 0 && size-bodyBytes > s.MaxLengthBytes)
	}
	for priority := m.priorities(len(m.levels)) - 1; priority >= 0 && over(); priority-- {
		level := m.levelOf(priority)
		if level >= len(m.levels) {
			continue
		}
		l := &m.levels[level]
		for i := l.first; i < len(l.pages) && over(); i++ {
			if c := l.pages[i].cold; c != nil && !c.Lost && c.Messages > 0 {
				each := c.BodyBytes / int64(c.Messages)
				for range c.Messages {
					if over() {
						messages, bodyBytes = messages+1, bodyBytes+each
					}
				}
			}
			p := l.pages[i].p
			for at := 0; p != nil && at < len(p.entries) && over(); at++ {
				if word, bit := at/64, uint64(1)<<(at%64); p.ready[word]&^p.out[word]&bit != 0 {
					messages, bodyBytes = messages+1, bodyBytes+int64(p.entries[at].BodyBytes)
				}
			}
		}
	}
	return messages, bodyBytes
}

// IdleWith is like Idle, but for a queue with these settings.
func (m *Machine) IdleWith(s Settings, now Time) bool {
	return s.ExpiresMs >= 0 && len(m.consumers.all) == 0 && now >= m.lastUsed+Time(s.ExpiresMs)*millisecond
}
