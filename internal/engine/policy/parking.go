package policy

import (
	"slices"
	"strings"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/catalog"
	"github.com/warrenmq/warren/internal/core/topology"
)

// A parking queue has the messages that limits have pushed out of other queues. A policy with such limits usually matches
// the parking queue, too, and would drop them for good. So only policies whose pattern is its name apply to it.

// ParkingOf returns the parking queue that a policy's definition names, "" if there is none.
func ParkingOf(definition amqp.Table) string {
	v, _ := definition.Get("parking-queue")
	name, _ := v.(string)
	return topology.CleanName(name)
}

// ParkingQueues returns the parking queues that the policies name. The caller must not change the list.
func (s *Set) ParkingQueues() []string {
	if s == nil {
		return nil
	}
	return s.parking
}

// indexForParking follows the sorting of the policies.
func (s *Set) indexForParking() {
	s.byName = make(map[string][]*Policy)
	for _, p := range s.all {
		name := strings.ReplaceAll(strings.TrimSuffix(strings.TrimPrefix(p.Pattern, "^"), "$"), `\`, "")
		s.byName[name] = append(s.byName[name], p)
		if parking := ParkingOf(p.Definition); parking != "" {
			s.parking = append(s.parking, parking)
		}
	}
}

// withNamed adds to a the policies whose pattern is the name.
func (s *Set) withNamed(a Applied, t Type, name string) Applied {
	for _, p := range s.byName[name] {
		best := &a.namedUser
		if p.Kind == catalog.OperatorPolicies {
			best = &a.namedOperator
		}
		if *best == nil && slices.Contains(p.to, t) && p.pattern.matches(name) {
			*best = p
		}
	}
	return a
}

// ForParking returns the policies that apply instead if the queue is a parking queue. a has to come from ToQueue.
func (a Applied) ForParking() Applied {
	return Applied{User: a.namedUser, Operator: a.namedOperator, namedUser: a.namedUser, namedOperator: a.namedOperator}
}

// ExplainParking is Explain for a parking queue.
func (s *Set) ExplainParking(t Type, name string) []Verdict {
	list := s.Explain(t, name)
	for i, v := range list {
		applied := s.withNamed(Applied{}, t, name).ForParking()
		switch {
		case v.Reason != Applies && v.Reason != Outranked:
		case slices.Contains(s.byName[name], v.Policy):
			list[i] = v.Policy.verdict(t, name, applied)
		default:
			list[i] = Verdict{Policy: v.Policy, Reason: ParkingQueue}
		}
	}
	return list
}
