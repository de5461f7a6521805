package policy

import "github.com/warrenmq/warren/internal/core/topology"

// Since finds the policies that apply after a change, based on those that applied before.
// Where possible it matches only policies that are new or have changed, because there may
// be thousands of policies, each for one queue.
type Since struct {
	now            *Set
	user, operator [types]sinceList
}

// sinceList holds the policies that can apply to a type. For each it has the place in the
// list before the change, or -1 if the policy is new.
type sinceList struct {
	now    []*Policy
	was    []int
	places map[*Policy]int
}

// Since compares the set with the one before it. Either may be nil.
func (s *Set) Since(last *Set) *Since {
	if s == nil {
		s = &Set{}
	}
	if last == nil {
		last = &Set{}
	}
	c := &Since{now: s}
	for t := range types {
		c.user[t], c.operator[t] = sinceOf(s.user[t], last.user[t]), sinceOf(s.operator[t], last.operator[t])
	}
	return c
}

func sinceOf(now, last []*Policy) sinceList {
	l := sinceList{now: now, was: make([]int, len(now)), places: make(map[*Policy]int, len(last))}
	for i, p := range last {
		l.places[p] = i
	}
	for i, p := range now {
		l.was[i] = -1
		if place, ok := l.places[p]; ok {
			l.was[i] = place
		}
	}
	return l
}

// To is Set.To for a queue or exchange to which the policies in was applied before.
func (c *Since) To(t Type, name string, was Applied) Applied {
	return Applied{User: c.user[t].first(name, was.User), Operator: c.operator[t].first(name, was.Operator)}
}

// ToQueue is To for a queue.
func (c *Since) ToQueue(q *topology.Queue, was Applied) Applied {
	if q.Delaying {
		return was // see Set.ToQueue
	}
	t := TypeOf(q.Config.Type)
	return c.now.withNamed(c.To(t, q.Name, was), t, q.Name)
}

// first finds the first policy that matches. Of the policies that already existed, those
// before the one that applied do not match, and the one that applied does. So only the
// others have to be matched.
func (l *sinceList) first(name string, was *Policy) *Policy {
	applied := len(l.places)
	if was != nil {
		applied = l.places[was] // it applied, so it is there
	}
	for i, p := range l.now {
		place := l.was[i]
		if p == was || (place < 0 || place > applied) && p.pattern.matches(name) {
			return p
		}
	}
	return nil
}
