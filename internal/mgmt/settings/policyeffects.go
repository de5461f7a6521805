package settings

import (
	"github.com/warrenmq/warren/internal/core/catalog"
	"github.com/warrenmq/warren/internal/engine/policy"
	"github.com/warrenmq/warren/internal/mgmt/httpapi"
)

// RabbitMQ has no counterpart to the answers in this file. They explain why a policy
// applies or does not apply, and what a change of a policy would do.

// Policies explains policies and previews changes.
type Policies interface {
	// PreviewPolicies returns what changes would do in a virtual host. It does not make
	// them.
	PreviewPolicies(vhost string, changes ...catalog.Change) (policy.Effects, error)
	// ExplainPolicies returns a verdict on each policy of a virtual host.
	ExplainPolicies(vhost string, t policy.Type, name string) []policy.Verdict
	// QueueType returns the type of a queue. ok is false if the queue does not exist.
	QueueType(vhost, name string) (t policy.Type, ok bool)
	// CheckParkingRoom returns an error if the limit on queues leaves no room for a parking queue.
	CheckParkingRoom(vhost, name string) error
}

func (s *settings) addPolicyEffects(r *httpapi.Router) {
	r.Get("policies/*/matching/queues/*", httpapi.Manage, s.explainQueue)
	r.Get("policies/*/matching/exchanges/*", httpapi.Manage, s.explainExchange)
}

// explainQueue also works for a queue that does not exist. It then answers as if the
// queue were declared. The parameter type gives its type, classic by default.
func (s *settings) explainQueue(q *httpapi.Request) error {
	vhost, err := q.VHost(0)
	if err != nil {
		return err
	}
	t, exists := s.Policies.QueueType(vhost, q.Params[1])
	if !exists {
		switch name := q.HTTP.URL.Query().Get("type"); name {
		case "", "classic":
			t = policy.ClassicQueue
		case "quorum":
			t = policy.QuorumQueue
		case "stream":
			t = policy.Stream
		default:
			return httpapi.BadRequest("type has to be classic, quorum or stream")
		}
	}
	return s.explain(q, vhost, t, exists)
}

func (s *settings) explainExchange(q *httpapi.Request) error {
	vhost, err := q.VHost(0)
	if err != nil {
		return err
	}
	return s.explain(q, vhost, policy.Exchange, s.Exchange(vhost, q.Params[1]) != nil)
}

func (s *settings) explain(q *httpapi.Request, vhost string, t policy.Type, exists bool) error {
	name := q.Params[1]
	var applied policy.Applied
	rows := []httpapi.Object{}
	for _, v := range s.Policies.ExplainPolicies(vhost, t, name) {
		applies := v.Reason == policy.Applies
		kind := "policy"
		if v.Policy.Kind == catalog.OperatorPolicies {
			kind = "operator_policy"
		}
		switch {
		case applies && kind == "policy":
			applied.User = v.Policy
		case applies:
			applied.Operator = v.Policy
		}
		row := httpapi.Object{{"name", v.Policy.Name}, {"kind", kind}, {"applies", applies}, {"reason", string(v.Reason)}, {"explanation", v.Text(t)}}
		rows = append(rows, append(row, policyValue(v.Policy.Policy)...))
	}
	names := applied.Names()
	return q.Reply(httpapi.Object{{"vhost", vhost}, {"name", name}, {"type", t.String()}, {"exists", exists},
		{"policy", orNull(names.User)}, {"operator_policy", orNull(names.Operator)},
		{"effective_policy_definition", httpapi.Table(policy.Effective(applied.Definitions()))}, {"policies", rows}})
}

// previewPolicies answers with what changes of a virtual host's policies would do. The
// totals come first, then each queue and exchange for which something changes.
func (s *settings) previewPolicies(q *httpapi.Request, vhost string, changes ...catalog.Change) error {
	effects, err := s.Policies.PreviewPolicies(vhost, changes...)
	if err != nil {
		return httpapi.BadRequest(err.Error())
	}
	dropped, bytes, deadLettered, expired, lost := 0, int64(0), 0, 0, 0
	queues, exchanges := []httpapi.Object{}, []httpapi.Object{}
	for _, e := range effects.Queues {
		if e.DeadLettered {
			deadLettered += e.Dropped
		} else {
			dropped, bytes = dropped+e.Dropped, bytes+e.DroppedBytes
		}
		if e.Expires {
			expired, lost = expired+1, lost+e.Lost
		}
		queues = append(queues, append(effectRow(e.Name, e.Before, e.After, e.Settings), httpapi.Object{{"type", e.Type.String()},
			{"messages_dropped", notIf(e.DeadLettered, e.Dropped)}, {"messages_dead_lettered", notIf(!e.DeadLettered, e.Dropped)},
			{"expires", e.Expires}, {"messages_lost", e.Lost}}...))
	}
	for _, e := range effects.Exchanges {
		exchanges = append(exchanges, effectRow(e.Name, e.Before, e.After, e.Settings))
	}
	return q.Reply(httpapi.Object{{"messages_dropped", dropped}, {"message_bytes_dropped", bytes}, {"messages_dead_lettered", deadLettered},
		{"queues_expired", expired}, {"messages_lost", lost}, {"queues", queues}, {"exchanges", exchanges}})
}

func notIf(not bool, n int) int {
	if not {
		return 0
	}
	return n
}

func effectRow(name string, before, after policy.Applied, changes []policy.Setting) httpapi.Object {
	settings := httpapi.Object{}
	for _, c := range changes {
		settings = settings.With(c.Name, httpapi.Object{{"before", c.Before}, {"after", c.After}})
	}
	was, will := before.Names(), after.Names()
	return httpapi.Object{{"name", name}, {"policy", orNull(will.User)}, {"policy_before", orNull(was.User)},
		{"operator_policy", orNull(will.Operator)}, {"operator_policy_before", orNull(was.Operator)}, {"settings", settings}}
}

func orNull(s string) any {
	if s == "" {
		return nil
	}
	return s
}
