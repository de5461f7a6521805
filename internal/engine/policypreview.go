package engine

import (
	"slices"
	"strings"

	"github.com/warrenmq/warren/internal/core/catalog"
	"github.com/warrenmq/warren/internal/engine/policy"
	"github.com/warrenmq/warren/internal/engine/queues"
)

// PreviewPolicies returns what changes of policies would do in a virtual host, and changes nothing.
// Errors are those of ChangeCatalog.
func (e *Engine) PreviewPolicies(vhost string, changes ...catalog.Change) (effects policy.Effects, err error) {
	next := e.Catalog().Clone()
	for _, ch := range changes {
		if _, err := next.Apply(ch); err != nil {
			return effects, err
		}
	}
	vh := e.vhost(vhost)
	if vh == nil {
		return effects, nil
	}
	vh.mu.RLock()
	before := vh.policies
	exchanges, defs := vh.top.Exchanges(), vh.top.Queues()
	vh.mu.RUnlock()
	after := policy.Compile(next, vhost, before)
	for _, x := range exchanges {
		was, will := before.To(policy.Exchange, x.Name), after.To(policy.Exchange, x.Name)
		settings := policy.ExchangeSettings(x, was, will)
		if was.Names() != will.Names() || settings != nil {
			effects.Exchanges = append(effects.Exchanges, policy.ExchangeEffect{Name: x.Name, Before: was, After: will, Settings: settings})
		}
	}
	for _, def := range defs {
		was, will := before.ToQueue(def), after.ToQueue(def)
		q, matches := def.Runtime.(*queues.Queue), will
		was, will = q.InEffect(was), q.InEffect(will)
		settings := policy.QueueSettings(def, was, will)
		if was.Names() == will.Names() && settings == nil {
			continue
		}
		effect := policy.QueueEffect{Name: def.Name, Type: policy.TypeOf(def.Config.Type), Before: was, After: will, Settings: settings}
		if settings != nil {
			q.Preview(&effect, matches)
		}
		effects.Queues = append(effects.Queues, effect)
	}
	slices.SortFunc(effects.Exchanges, func(a, b policy.ExchangeEffect) int { return strings.Compare(a.Name, b.Name) })
	slices.SortFunc(effects.Queues, func(a, b policy.QueueEffect) int { return strings.Compare(a.Name, b.Name) })
	return effects, nil
}

// ExplainPolicies says for each policy of a virtual host whether it applies to the queue or
// exchange of that type and name, which need not exist.
func (e *Engine) ExplainPolicies(vhost string, t policy.Type, name string) []policy.Verdict {
	if q, _ := e.Queue(vhost, name).(*queues.Queue); t != policy.Exchange && q != nil && q.Parks() {
		return e.policiesOf(vhost).ExplainParking(t, name)
	}
	return e.policiesOf(vhost).Explain(t, name)
}

// QueueType returns the type of a queue. ok is false if there is no queue of that name.
func (e *Engine) QueueType(vhost, name string) (t policy.Type, ok bool) {
	vh := e.vhost(vhost)
	if vh == nil {
		return t, false
	}
	vh.mu.RLock()
	defer vh.mu.RUnlock()
	def := vh.top.Queue(name)
	if def == nil {
		return t, false
	}
	return policy.TypeOf(def.Config.Type), true
}

// ExchangePolicy returns the name of the policy that applies to an exchange, "" if there is none.
func (e *Engine) ExchangePolicy(vhost, name string) string {
	return e.policiesOf(vhost).To(policy.Exchange, name).Names().User
}

func (e *Engine) policiesOf(vhost string) *policy.Set {
	vh := e.vhost(vhost)
	if vh == nil {
		return nil
	}
	vh.mu.RLock()
	defer vh.mu.RUnlock()
	return vh.policies
}
