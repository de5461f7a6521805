package queue

// A queue with Settings.Deduplicates takes no message while another one with the same Value is in
// it, ready or with a consumer. So a publisher may repeat a message whose confirm it has lost.

// Value identifies the value of a header: a hash, so that values of any size take the same memory.
type Value [16]byte

// ValueBytes is about how much memory the machine takes for one message with a Value.
const ValueBytes = 128

// values are those of the messages in a queue. The nil values is that of a queue that does not
// deduplicate.
type values struct {
	seqs      map[Value]Seq
	values    map[Seq]Value
	deadlines map[Seq]Time // of those that expire
}

// useValues begins or ends to remember values, as the settings say.
func (m *Machine) useValues() {
	if !m.cfg.Deduplicates {
		m.values = nil
	} else if m.values == nil {
		m.values = &values{seqs: make(map[Value]Seq), values: make(map[Seq]Value), deadlines: make(map[Seq]Time)}
	}
}

// ValueCount returns how many messages have a Value.
func (m *Machine) ValueCount() int {
	if m.values == nil {
		return 0
	}
	return len(m.values.values)
}

// HasValue reports whether a message with this Value is in the queue.
func (m *Machine) HasValue(v Value) bool {
	_, has := m.values.seqs[v]
	return has
}

// LearnValue tells the machine the Value of a message that was restored.
func (m *Machine) LearnValue(s Seq, v Value) { m.values.add(s, v) }

// ReleaseValue is for a message that is about to end in the same transaction that publishes others.
// These may have its Value.
func (m *Machine) ReleaseValue(s Seq) {
	if m.values != nil {
		m.values.remove(s)
	}
}

func (x *values) add(s Seq, v Value) { x.seqs[v], x.values[s] = s, v }

// remove forgets the Value of a message. Another message may have it already, see ReleaseValue.
func (x *values) remove(s Seq) {
	v, has := x.values[s]
	if !has {
		return
	}
	delete(x.values, s)
	delete(x.deadlines, s)
	if x.seqs[v] == s {
		delete(x.seqs, v)
	}
}

// removePage does the same for all messages of a page.
func (x *values) removePage(level int, number uint64) {
	for i := range uint64(pageLen) {
		x.remove(makeSeq(level, number*pageLen+i))
	}
}
