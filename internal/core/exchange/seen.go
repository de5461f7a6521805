package exchange

import "math"

// Forever is the end of values without a time limit.
const Forever = math.MaxInt64

// Transient is the position of a message that does not survive a restart.
const Transient = math.MaxUint64

// Seen is what an exchange remembers in order to recognise duplicates. The zero value is
// empty.
type Seen struct {
	of map[Value]seenValue
	// order has the values from the oldest to the newest. An element is outdated if the value
	// has been remembered again since, or forgotten.
	order []seenElement
	first int
	last  uint64
}

type seenValue struct {
	until    int64
	position uint64
	number   uint64 // of its element in order
}

type seenElement struct {
	value  Value
	number uint64
}

// SeenBytes is about how much memory one value takes.
const SeenBytes = 128

// Len returns the number of values.
func (s *Seen) Len() int { return len(s.of) }

// Find reports whether a value is known at this time. position is what Remember was told.
func (s *Seen) Find(v Value, now int64) (position uint64, found bool) {
	x, found := s.of[v]
	return x.position, found && x.until > now
}

// Remember adds a value with the position of its message in the log. Then it forgets what
// has expired and, if there are more than most, the oldest values.
func (s *Seen) Remember(v Value, until int64, position uint64, now int64, most int) {
	if s.of == nil {
		s.of = make(map[Value]seenValue)
	}
	s.last++
	s.of[v] = seenValue{until, position, s.last}
	s.order = append(s.order, seenElement{v, s.last})
	for s.first < len(s.order) {
		x, current := s.oldest()
		if current && len(s.of) <= most && x.until > now {
			break
		}
		s.forgetFirst()
	}
	if len(s.order) > 2*len(s.of)+64 {
		s.tidy()
	}
}

// ForgetOldest forgets one value, if there is any.
func (s *Seen) ForgetOldest() {
	for n := len(s.of); n > 0 && len(s.of) == n; {
		s.forgetFirst()
	}
}

// oldest returns the value at the front of order. current is false if the element is
// outdated.
func (s *Seen) oldest() (x seenValue, current bool) {
	e := s.order[s.first]
	x, known := s.of[e.value]
	return x, known && x.number == e.number
}

func (s *Seen) forgetFirst() {
	if _, current := s.oldest(); current {
		delete(s.of, s.order[s.first].value)
	}
	s.first++
}

// tidy removes the outdated elements of order.
func (s *Seen) tidy() {
	kept := s.order[:0]
	for _, e := range s.order[s.first:] {
		if s.of[e.value].number == e.number {
			kept = append(kept, e)
		}
	}
	s.order, s.first = kept, 0
}

// Each calls f for every value whose message is not Transient, the oldest first.
func (s *Seen) Each(f func(v Value, until int64)) {
	for _, e := range s.order[s.first:] {
		if x := s.of[e.value]; x.number == e.number && x.position != Transient {
			f(e.value, x.until)
		}
	}
}
