package policy

import (
	"fmt"

	"github.com/warrenmq/warren/internal/core/catalog"
)

// Reason says why a policy applies to a queue or an exchange, or why it does not.
type Reason string

const (
	Applies Reason = "applies"
	// Outranked: it matches, but the policy Verdict.By takes precedence.
	Outranked Reason = "outranked"
	// OtherTarget: its apply-to excludes this type of queue or exchange.
	OtherTarget Reason = "apply_to"
	// UnsupportedKey: this type does not support a key of its definition, Verdict.By, so
	// the whole policy does not apply.
	UnsupportedKey Reason = "unsupported_key"
	// OtherName: the pattern does not match the name.
	OtherName Reason = "pattern"
	// ParkingQueue: it matches a parking queue, but its pattern is not that queue's name.
	ParkingQueue Reason = "parking_queue"
)

// Verdict says whether one policy applies, and why.
type Verdict struct {
	Policy *Policy
	Reason Reason
	By     string // the name of a policy or a key, see Reason
}

// Explain tells for each policy whether it applies to the queue or exchange of that type
// and name, and if not, why. Operator policies come last. Within each kind, the policies
// with the highest priority come first.
func (s *Set) Explain(t Type, name string) []Verdict {
	if s == nil {
		return nil
	}
	list := make([]Verdict, 0, len(s.all))
	applied := s.To(t, name)
	for _, p := range s.all {
		list = append(list, p.verdict(t, name, applied))
	}
	return list
}

func (p *Policy) verdict(t Type, name string, applied Applied) Verdict {
	best := applied.User
	if p.Kind == catalog.OperatorPolicies {
		best = applied.Operator
	}
	if p == best {
		return Verdict{Policy: p, Reason: Applies}
	}
	if !p.meant(t) {
		return Verdict{Policy: p, Reason: OtherTarget}
	}
	if name, barred := p.barredFrom(t); barred {
		return Verdict{Policy: p, Reason: UnsupportedKey, By: name}
	}
	if best == nil || !p.pattern.matches(name) { // nil also if matching has just timed out
		return Verdict{Policy: p, Reason: OtherName}
	}
	return Verdict{Policy: p, Reason: Outranked, By: best.Name}
}

// meant reports whether apply-to includes the type.
func (p *Policy) meant(t Type) bool {
	if t == Exchange && p.Kind == catalog.OperatorPolicies {
		return false
	}
	to, _ := targets(p.ApplyTo)
	for _, other := range to {
		if other == t {
			return true
		}
	}
	return false
}

// Text explains the verdict in words. t is the type that it is about.
func (v Verdict) Text(t Type) string {
	switch v.Reason {
	case Applies:
		return "applies"
	case Outranked:
		return fmt.Sprintf("matches, but '%s' comes before it", v.By)
	case ParkingQueue:
		return "matches, but this is a parking queue, and the pattern is not just its name"
	case OtherTarget:
		if v.Policy.Kind == catalog.OperatorPolicies && t == Exchange {
			return "operator policies apply to queues only"
		}
		return fmt.Sprintf("applies to %s, and this is %s", v.Policy.ApplyTo, t.phrase())
	case UnsupportedKey:
		return fmt.Sprintf("sets %s, which %s does not support, so nothing of it applies", v.By, t.phrase())
	}
	return fmt.Sprintf("its pattern %q is not found in the name", v.Policy.Pattern)
}
