package queue

import "slices"

// naive is a queue as one list of messages, with the rules written down as
// directly as can be and no thought of speed.
type naive struct {
	cfg       Config
	list      []*naiveMessage // everything that is not done, in order of arrival
	consumers []*naiveConsumer
	turns     map[int][]*naiveConsumer // by priority: who has not run out of credit, next one first
	out       naiveOutput
	active    *naiveConsumer // of those, the only one that gets messages
	leaving   bool           // it gets none any more

	postponing naivePostponing
	tails      map[int]int // by level: how many messages there have been
}

type naiveState uint8

const (
	naiveReady naiveState = iota
	naiveOut
	naiveMoving
	naivePostponed // among those moving
	naiveGone
	naiveDelayed
)

type naiveMessage struct {
	ref         uint64
	bytes       uint32
	level       int
	priority    int
	pos         int // in its level
	persistent  bool
	value       byte // 0 for none
	deadline    Time
	state       naiveState
	returns     ReturnCounts
	redelivered bool
	reason      Reason // of a dead one
	mustArrive  bool   // died while the queue dead-lettered at least once
	readyAt     Time   // of a delayed one; Never until it is known
	taker       *naiveConsumer
	seq         Seq // as the machine named it; 0 until seen
	seen        bool
}

type naiveConsumer struct {
	id        int
	credit    int
	priority  int
	noAck     bool
	exclusive bool
}

type naiveDelivery struct {
	consumer    int // -1 for a poll
	ref         uint64
	redelivered bool
	returns     ReturnCounts
	done        bool
}

type naiveDead struct {
	ref    uint64
	reason Reason
}

type naiveOutput struct {
	deliveries []naiveDelivery
	dead       []naiveDead
	released   []uint64
	unused     bool
}

func newNaive(cfg Config) *naive {
	return &naive{cfg: cfg, turns: map[int][]*naiveConsumer{}, tails: map[int]int{}}
}

func (n *naive) count(state naiveState) (messages int, bytes int64) {
	for _, m := range n.list {
		if m.state == state {
			messages++
			bytes += int64(m.bytes)
		}
	}
	return messages, bytes
}

func (n *naive) find(ref uint64) *naiveMessage {
	for _, m := range n.list {
		if m.ref == ref {
			return m
		}
	}
	return nil
}

func (n *naive) end(m *naiveMessage, release bool) {
	n.list = slices.DeleteFunc(n.list, func(x *naiveMessage) bool { return x == m })
	m.state = naiveGone
	if release {
		n.out.released = append(n.out.released, m.ref)
	}
}

// head is the message to deliver next: of the highest level, the oldest.
func (n *naive) head() *naiveMessage {
	var best *naiveMessage
	for _, m := range n.list {
		if m.state == naiveReady && (best == nil || m.priority > best.priority) {
			best = m
		}
	}
	return best
}

// headOf is the oldest of a level.
func (n *naive) headOf(level int) *naiveMessage {
	for _, m := range n.list {
		if m.state == naiveReady && m.level == level {
			return m
		}
	}
	return nil
}

func (n *naive) die(m *naiveMessage, reason Reason) {
	if !n.cfg.HasDLX && !(n.cfg.KeepsDropped && reason != Rejected) {
		n.end(m, true)
		return
	}
	m.state, m.reason, m.mustArrive = naiveMoving, reason, n.cfg.AtLeastOnce
	n.out.dead = append(n.out.dead, naiveDead{m.ref, reason})
}

func (n *naive) over(extraMessages int, extraBytes int64) bool {
	messages, bytes := n.count(naiveReady)
	delayed, delayedBytes := n.count(naiveDelayed)
	messages, bytes = messages+delayed, bytes+delayedBytes
	if n.cfg.AtLeastOnce {
		for _, state := range []naiveState{naiveMoving, naivePostponed} {
			more, moreBytes := n.count(state)
			messages, bytes = messages+more, bytes+moreBytes
		}
	}
	return n.cfg.MaxLength >= 0 && int64(messages+extraMessages) > n.cfg.MaxLength ||
		n.cfg.MaxLengthBytes >= 0 && bytes+extraBytes > n.cfg.MaxLengthBytes
}

func (n *naive) enqueue(now Time, m *naiveMessage, priority uint8, ttlMillis int64) Verdict {
	for _, other := range n.list {
		if m.value != 0 && other.value == m.value && (other.state == naiveReady || other.state == naiveOut || other.state == naiveDelayed) {
			return Duplicate
		}
	}
	if n.cfg.Overflow != DropHead && n.over(1, int64(m.bytes)) {
		if n.cfg.Overflow == RejectPublishDLX && n.cfg.HasDLX {
			return RefusedToDLX
		}
		return Refused
	}
	m.level = min(int(priority), max(n.cfg.MaxPriority, 0))
	m.priority = m.level
	if n.cfg.Ranked {
		m.priority = min(int(priority), 31)
		m.level = m.priority
		if m.priority <= 4 {
			m.level = []int{1, 2, 3, 4, 0}[m.priority]
		}
	}
	m.deadline = Never
	for _, ttl := range []int64{ttlMillis, n.cfg.MessageTTLMs} {
		if ttl >= 0 {
			m.deadline = min(m.deadline, now+Time(ttl)*1e6)
		}
	}
	m.pos = n.tails[m.level]
	n.tails[m.level]++
	n.list = append(n.list, m)
	if len(n.consumers) > 0 { // else what is past its time waits for the timer
		n.dispatch(now)
	}
	if m.deadline <= now {
		n.expire(now, m.level)
	}
	n.dropOverflow()
	return Accepted
}

func (n *naive) dropOverflow() {
	if n.cfg.Overflow == DropHead {
		n.dropSurplus()
	}
}

// dropSurplus looks at what is ready or delayed, not at what is moving: dropping
// would not make that less.
func (n *naive) dropSurplus() {
	sure := n.cfg.AtLeastOnce
	for n.head() != nil {
		n.cfg.AtLeastOnce = false
		over := n.over(0, 0)
		n.cfg.AtLeastOnce = sure
		if !over {
			return
		}
		n.die(n.head(), MaxLen)
	}
}

func (n *naive) reconfigure(s Settings) {
	lowered := uint64(s.MaxLength) < uint64(n.cfg.MaxLength) || uint64(s.MaxLengthBytes) < uint64(n.cfg.MaxLengthBytes) // no limit, -1, is the highest
	n.cfg.Settings = s
	for _, m := range n.list {
		if !s.Deduplicates {
			m.value = 0 // forgotten, even if the queue removes duplicates again later
		}
	}
	if s.Overflow == DropHead || !n.cfg.CountCrashes && lowered {
		n.dropSurplus()
	}
}

func (n *naive) expire(now Time, level int) {
	if n.cfg.ByDeadline {
		for m := n.overdue(now); m != nil; m = n.overdue(now) {
			n.die(m, Expired)
		}
		return
	}
	for m := n.headOf(level); m != nil && m.deadline <= now; m = n.headOf(level) {
		n.die(m, Expired)
	}
}

// overdue is the ready message whose deadline has passed for the longest time. Of several it is the
// one on the first page, then the one of the lowest level.
func (n *naive) overdue(now Time) (first *naiveMessage) {
	order := func(m *naiveMessage) []int { return []int{int(m.deadline), m.pos / pageLen, m.level, m.pos} }
	for _, m := range n.list {
		if m.state == naiveReady && m.deadline <= now && (first == nil || slices.Compare(order(m), order(first)) < 0) {
			first = m
		}
	}
	return first
}

// naivePostponing is the dead letters that wait for another attempt, in order, with
// those of the running round among them, and those that are gone.
type naivePostponing struct {
	list   []*naiveMessage
	round  []*naiveMessage // not heard of yet
	cursor int             // where the last round ended
	resume int             // where the one before a probe did
	probe  bool
	moved  bool
	at     Time
	pause  Time
}

func (k *naivePostponing) heard(m *naiveMessage, moved bool) bool {
	i := slices.Index(k.round, m)
	if i < 0 {
		return false
	}
	k.round = slices.Delete(k.round, i, i+1)
	k.moved = k.moved || moved
	if len(k.round) == 0 && (k.moved || k.probe) {
		k.at = 0
	}
	return true
}

// postpone keeps a dead letter that did not reach every target.
func (n *naive) postpone(now Time, m *naiveMessage) {
	k := &n.postponing
	if k.heard(m, false) {
		m.state = naivePostponed
		return
	}
	if len(k.round) == 0 && k.waiting() == 0 {
		*k = naivePostponing{at: now + 1e9, pause: 2e9}
	}
	m.state = naivePostponed
	k.list = append(k.list, m)
}

func (k *naivePostponing) waiting() (count int) {
	for _, m := range k.list {
		if m.state == naivePostponed {
			count++
		}
	}
	return count
}

// retry begins the next round, if it is time and the last one is over.
func (k *naivePostponing) retry(now Time, out *naiveOutput) {
	waiting := k.waiting()
	if waiting == 0 || len(k.round) > 0 || now < k.at {
		return
	}
	if k.moved {
		k.pause = 1e9
	} else if k.probe {
		k.cursor = max(k.cursor, k.resume)
	}
	k.at = now + k.pause
	from, size, before := 0, 32, k.cursor
	oldestAlone := !k.moved && !k.probe && waiting > 32
	if k.moved || k.probe {
		from = k.cursor
	} else if oldestAlone {
		size = 1
	}
	for range k.list {
		if len(k.round) == size {
			break
		}
		m := k.list[from%len(k.list)]
		from = from%len(k.list) + 1
		if m.state == naivePostponed {
			m.state = naiveMoving
			k.round = append(k.round, m)
			out.dead = append(out.dead, naiveDead{m.ref, m.reason})
		}
	}
	k.cursor, k.probe, k.moved = from, oldestAlone, false
	if oldestAlone {
		k.resume = before
	} else {
		k.pause = min(2*k.pause, 30e9)
	}
}

// moved ends a dead letter that did.
func (n *naive) moved(m *naiveMessage) {
	n.postponing.heard(m, true)
	n.end(m, true)
}
func (n *naive) expireAll(now Time) {
	n.postponing.retry(now, &n.out)
	back := n.endDelays(now)
	for level := 0; level < 32; level++ {
		n.expire(now, level)
	}
	if back && len(n.consumers) > 0 {
		n.dispatch(now)
	}
}

func (n *naive) liveHead(now Time) *naiveMessage {
	m := n.head()
	for m != nil && m.deadline < now {
		n.die(m, Expired)
		m = n.head()
	}
	return m
}

func (n *naive) dispatch(now Time) {
	if len(n.consumers) == 0 {
		return // what is past its time waits for the timer
	}
	for m := n.liveHead(now); m != nil; m = n.liveHead(now) {
		c := n.pick()
		if c == nil {
			return
		}
		n.handOut(m, c, c.noAck)
	}
}

func (n *naive) pick() *naiveConsumer {
	if n.cfg.SingleActive {
		if c := n.active; c != nil && !n.leaving && slices.Contains(n.turns[c.priority], c) {
			return n.ask(c)
		}
		return nil
	}
	for priority := 10; priority >= -10; priority-- {
		for len(n.turns[priority]) > 0 {
			if c := n.ask(n.turns[priority][0]); c != nil {
				return c
			}
		}
	}
	return nil
}

// ask moves c to the end of its turn, or out of it if it has no credit.
func (n *naive) ask(c *naiveConsumer) *naiveConsumer {
	n.leaveTurn(c)
	if c.credit == 0 {
		return nil
	}
	c.credit--
	n.turns[c.priority] = append(n.turns[c.priority], c)
	return c
}

func (n *naive) leaveTurn(c *naiveConsumer) {
	n.turns[c.priority] = slices.DeleteFunc(n.turns[c.priority], func(x *naiveConsumer) bool { return x == c })
}

func (n *naive) unblock(c *naiveConsumer) {
	if slices.Contains(n.consumers, c) && !slices.Contains(n.turns[c.priority], c) {
		n.turns[c.priority] = append(n.turns[c.priority], c)
	}
	n.handOver()
}

func (n *naive) handOut(m *naiveMessage, c *naiveConsumer, noAck bool) {
	d := naiveDelivery{consumer: -1, ref: m.ref, redelivered: m.redelivered, returns: m.returns, done: noAck}
	if c != nil {
		d.consumer = c.id
	}
	n.out.deliveries = append(n.out.deliveries, d)
	if noAck {
		n.end(m, false)
		return
	}
	m.state, m.taker = naiveOut, c
}

func (n *naive) get(now Time, noAck bool) bool {
	m := n.liveHead(now)
	if m == nil {
		return false
	}
	n.handOut(m, nil, noAck)
	n.expireAll(now)
	return true
}

func (n *naive) giveBack(m *naiveMessage, reason ReturnReason) {
	m.state = naiveReady
	if reason != Undelivered {
		m.returns.Returned++
		m.redelivered = true
	}
	if reason == Failed {
		m.returns.Failed++
		if n.cfg.DeliveryLimit >= 0 && int64(m.returns.Failed) > n.cfg.DeliveryLimit {
			n.die(m, DeliveryLimit)
			return
		}
	}
	if r := n.cfg.Retry; r.Failed && reason == Failed || r.Requeue && reason == Requeue {
		m.state, m.readyAt = naiveDelayed, Never
	}
}

// endDelays makes ready what has been delayed long enough.
func (n *naive) endDelays(now Time) (any bool) {
	for _, m := range n.list {
		if m.state == naiveDelayed && m.readyAt <= now {
			m.state, any = naiveReady, true
		}
	}
	return any
}

func (n *naive) requeued(now Time) {
	for _, m := range n.list {
		if m.state == naiveDelayed && m.readyAt == Never {
			ms := n.cfg.Retry.MinMs * int64(max(m.returns.Failed, 1))
			if n.cfg.Retry.Exponential {
				ms = n.cfg.Retry.MinMs << min(max(m.returns.Failed, 1)-1, 40)
			}
			m.readyAt = now + Time(min(ms, n.cfg.Retry.MaxMs))*1e6
		}
	}
	n.dropOverflow()
	n.expireAll(now)
	n.dispatch(now)
}

func (n *naive) purge() (purged int) {
	for m := n.head(); m != nil; m = n.head() {
		n.end(m, true)
		purged++
	}
	for _, m := range slices.Clone(n.list) {
		if m.state == naivePostponed || m.state == naiveDelayed {
			n.end(m, true)
			purged++
		}
	}
	return purged
}

func (n *naive) subscribe(c *naiveConsumer) bool {
	for _, x := range n.consumers {
		if x.exclusive {
			return false
		}
	}
	if c.exclusive && (len(n.consumers) > 0 || n.cfg.SingleActive) {
		return false
	}
	n.consumers = append(n.consumers, c)
	n.turns[c.priority] = append(n.turns[c.priority], c)
	switch {
	case n.active == nil:
		n.active = c
	case n.cfg.PriorityTakesOver && c.priority > n.active.priority:
		n.leaving = true
		n.handOver()
	}
	return true
}

// handOver changes the active consumer if that one is to leave and has nothing left.
func (n *naive) handOver() {
	holds := slices.ContainsFunc(n.list, func(m *naiveMessage) bool { return m.state == naiveOut && m.taker == n.active })
	if n.leaving && !holds {
		n.choose()
	}
}

// choose makes the best consumer the active one.
func (n *naive) choose() {
	best := slices.Clone(n.consumers)
	slices.SortStableFunc(best, func(a, b *naiveConsumer) int { return b.priority - a.priority })
	n.active, n.leaving = nil, false
	if len(best) > 0 {
		n.active = best[0]
	}
}

func (n *naive) unsubscribe(now Time, c *naiveConsumer) {
	n.leaveTurn(c)
	n.consumers = slices.DeleteFunc(n.consumers, func(x *naiveConsumer) bool { return x == c })
	if c == n.active {
		n.choose()
	}
	n.out.unused = n.cfg.AutoDelete && len(n.consumers) == 0
	if n.cfg.SingleActive {
		n.dispatch(now)
	}
}
