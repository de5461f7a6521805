package policy

import (
	"cmp"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/catalog"
	"github.com/warrenmq/warren/internal/core/topology"
	"github.com/warrenmq/warren/internal/platform/pattern"
)

// Policy is a policy that is ready for matching.
type Policy struct {
	catalog.Policy
	Kind catalog.Kind // Policies or OperatorPolicies
	Name string

	value   amqp.Table // as in the catalogue
	pattern *matcher
	to      []Type // the types that it can apply to, according to apply-to and the keys of its definition
}

// matcher is a pattern that stops matching for good once it has been too slow too often.
type matcher struct {
	pattern.Pattern
	slow atomic.Int32
}

// maxSlow is how many names may time out before a pattern is given up. Each costs about
// 50 ms, and there may be thousands of queues to match.
const maxSlow = 3

func (m *matcher) matches(name string) bool {
	if m.slow.Load() >= maxSlow {
		return false
	}
	found, err := m.Find(name)
	if err != nil {
		m.slow.Add(1)
	}
	return found
}

// Set holds the policies of one virtual host. The nil Set is empty.
type Set struct {
	all []*Policy // operator policies last; within each kind the highest priority first
	// The policies that can apply to each type, in the same order.
	user, operator [types][]*Policy
	patterns       map[string]*matcher
	byKey          map[catalog.Key]*Policy
	byName         map[string][]*Policy // by the name that their pattern spells, if it spells one
	parking        []string             // see ParkingQueues
}

// Compile makes the Set of a virtual host. It reuses the policies in last, an earlier Set
// of the same virtual host, that have not changed. last may be nil.
func Compile(c *catalog.Catalog, vhost string, last *Set) *Set {
	s := &Set{patterns: make(map[string]*matcher), byKey: make(map[catalog.Key]*Policy)}
	for _, kind := range []catalog.Kind{catalog.Policies, catalog.OperatorPolicies} {
		for _, entry := range c.In(kind, vhost) {
			s.add(kind, entry, last)
		}
	}
	if len(s.all) == 0 {
		return nil
	}
	// RabbitMQ does not promise which of two policies with the same priority applies.
	// Here it is the first one by name, which is the order in which they are added.
	slices.SortStableFunc(s.all, func(a, b *Policy) int {
		return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(b.Priority, a.Priority))
	})
	for _, p := range s.all {
		lists := &s.user
		if p.Kind == catalog.OperatorPolicies {
			lists = &s.operator
		}
		for _, t := range p.to {
			lists[t] = append(lists[t], p)
		}
	}
	s.indexForParking()
	return s
}

func (s *Set) add(kind catalog.Kind, entry catalog.Entry, last *Set) {
	if last != nil {
		if p := last.byKey[entry.Key]; p != nil && amqp.EqualTables(p.value, entry.Value) {
			s.patterns[p.Pattern], s.byKey[entry.Key] = p.pattern, p
			s.all = append(s.all, p)
			return
		}
	}
	p := &Policy{Policy: catalog.PolicyOf(entry.Value), Kind: kind, Name: entry.Name, value: entry.Value}
	s.byKey[entry.Key] = p
	m := s.patterns[p.Pattern]
	if m == nil && last != nil {
		m = last.patterns[p.Pattern]
	}
	if m == nil {
		compiled, _ := pattern.Compile(p.Pattern) // for an invalid pattern this is the zero value, which matches nothing
		m = &matcher{Pattern: compiled}
	}
	s.patterns[p.Pattern], p.pattern = m, m
	to, _ := targets(p.ApplyTo)
	for _, t := range to {
		// Operator policies never apply to exchanges, because none of their keys has a
		// meaning there.
		if _, barred := p.barredFrom(t); !barred && !(t == Exchange && kind == catalog.OperatorPolicies) {
			p.to = append(p.to, t)
		}
	}
	s.all = append(s.all, p)
}

// barredFrom returns the key that prevents a policy from applying to a type.
func (p *Policy) barredFrom(t Type) (name string, barred bool) {
	for _, f := range p.Definition {
		k, _ := keyNamed(f.Key)
		if strings.HasPrefix(f.Key, "ha-") { // from an old definitions file; the other keys of the policy still count
			k.bars = classicOnly
		}
		if slices.Contains(k.bars, t) {
			return f.Key, true
		}
	}
	return "", false
}

// Applied holds the policies that apply to a queue or an exchange; nil means none.
type Applied struct {
	User, Operator           *Policy
	namedUser, namedOperator *Policy // see ForParking
}

// To returns the policies that apply to the queue or exchange of that type and name.
func (s *Set) To(t Type, name string) Applied {
	if s == nil {
		return Applied{}
	}
	return Applied{User: first(s.user[t], name), Operator: first(s.operator[t], name)}
}

// ToQueue is To for a queue.
func (s *Set) ToQueue(q *topology.Queue) Applied {
	if q.Delaying || s == nil {
		return Applied{} // a queue with delayed messages belongs to an exchange, and no policy applies to it
	}
	t := TypeOf(q.Config.Type)
	return s.withNamed(s.To(t, q.Name), t, q.Name)
}

func first(list []*Policy, name string) *Policy {
	for _, p := range list {
		if p.pattern.matches(name) {
			return p
		}
	}
	return nil
}

// Definitions returns the definitions of the two policies, nil for a policy that is
// missing.
func (a Applied) Definitions() (user, operator amqp.Table) {
	if a.User != nil {
		user = a.User.Definition
	}
	if a.Operator != nil {
		operator = a.Operator.Definition
	}
	return user, operator
}

// Names returns the names of the two policies, "" for a policy that is missing.
func (a Applied) Names() (n Names) {
	if a.User != nil {
		n.User = a.User.Name
	}
	if a.Operator != nil {
		n.Operator = a.Operator.Name
	}
	return n
}

// Names holds the names of a user policy and an operator policy.
type Names struct{ User, Operator string }

// Effective merges the definitions of a user policy and an operator policy, either of
// which may be nil. The result is sorted by key. It does not include the queue's own
// arguments.
func Effective(user, operator amqp.Table) amqp.Table {
	out := slices.Clone(user)
	for _, f := range operator {
		v := f.Value
		if own, ok := user.Get(f.Key); ok {
			k, _ := keyNamed(f.Key)
			v = k.withOperator().Pick(v, own)
		}
		out = out.Set(f.Key, v)
	}
	return sorted(out)
}
