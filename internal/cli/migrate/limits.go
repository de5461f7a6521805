package migrate

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"reflect"
	"slices"
	"time"

	"github.com/warrenmq/warren/internal/client/mgmtclient"
)

// never stands for a time limit that a queue does not have.
const never = 1<<63 - 1

// timeLimit reads milliseconds from a row of the list of queues: the lower of an argument and its policy key.
func timeLimit(row mgmtclient.Object, key string) (ms int64) {
	ms = never
	if row["effective_policy_definition"] == nil { // RabbitMQ has no statistics for the queue, so a policy may set any limit
		ms = 1
	}
	for _, member := range []string{"arguments.x-" + key, "effective_policy_definition." + key} {
		text, _ := row.Member(member).(json.Number)
		if n, err := text.Int64(); err == nil {
			ms = min(ms, n)
		}
	}
	return ms
}

// expiresSooner says how a queue of the target would lose messages that the source keeps, or returns "". Equal definitions do
// not rule that out: a parking queue is exempt from policies only on the broker that has parked messages in it.
func (o *options) expiresSooner(here *stock, there *mgmtclient.Queue) string {
	parking, _ := there.Argument("x-parking-queue").(string)
	if o.allowExpiry || o.to.warren && parking != "" && parking != there.Name {
		return ""
	}
	const advice = "; change that there, or give --allow-expiry"
	if ms, has := there.Argument("x-message-ttl").(float64); has && int64(ms) < here.ttlMs && there.Argument("x-dead-letter-exchange") == nil {
		return fmt.Sprintf("the target would drop the messages after %v (message-ttl), sooner than the source", time.Duration(ms)*time.Millisecond) + advice
	}
	if ms, has := there.Argument("x-expires").(float64); has && int64(ms) < here.expiresMs {
		return fmt.Sprintf("the target would delete the queue after %v without use (expires), sooner than the source", time.Duration(ms)*time.Millisecond) + advice
	}
	return ""
}

// policy is a policy or an operator policy, as definitions and the API have it.
type policy struct {
	VHost, Name, Pattern string
	ApplyTo              string `json:"apply-to"`
	Priority             float64
	Definition           any  // a table
	copied               bool // the target does not have it yet
}

func (p *policy) covers(q *mgmtclient.Queue) bool {
	kinds := []string{"", "all", "queues", q.Type + "_queues", q.Type + "s"}
	return p.VHost == q.VHost && slices.Contains(kinds, p.ApplyTo) && anyMayMatch([]string{p.Pattern}, q.Name)
}

// shortens reports whether a queue is longer than the policy allows.
func (p *policy) shortens(q *mgmtclient.Queue) bool {
	definition, _ := p.Definition.(map[string]any)
	messages, byMessages := definition["max-length"].(float64)
	bytes, byBytes := definition["max-length-bytes"].(float64)
	return byMessages && float64(q.Ready) > messages || byBytes && q.Bytes != nil && float64(*q.Bytes) > bytes
}

// policiesIn returns the policies of a definitions file, by the name of their list in the API.
func policiesIn(file map[string]json.RawMessage) map[string][]policy {
	var user, operator []policy
	var parameters []struct {
		Component, VHost, Name string
		Value                  json.RawMessage
	}
	_ = json.Unmarshal(file["policies"], &user) // the target says what is wrong with them
	_ = json.Unmarshal(file["parameters"], &parameters)
	for _, x := range parameters {
		if p := (policy{VHost: x.VHost, Name: x.Name}); x.Component == "operator_policy" && json.Unmarshal(x.Value, &p) == nil {
			operator = append(operator, p)
		}
	}
	return map[string][]policy{"policies": user, "operator-policies": operator}
}

// checkPolicies refuses definitions whose length limits would push out messages that the target has already. It does not
// use the dry run of policies: RabbitMQ has none, and one policy alone says nothing about which of several applies.
func (s *side) checkPolicies(ctx context.Context, vhost string, file map[string]json.RawMessage) error {
	lists := policiesIn(file)
	if len(lists["policies"])+len(lists["operator-policies"]) == 0 {
		return nil
	}
	queues, err := s.client.Queues(ctx, vhost)
	if status, ok := errors.AsType[*mgmtclient.StatusError](err); ok && status.Code == http.StatusNotFound {
		return nil
	} else if err != nil {
		return err
	}
	for _, list := range slices.Sorted(maps.Keys(lists)) {
		var all []policy
		if err := s.client.Send(ctx, mgmtclient.Request{Method: http.MethodGet, Path: mgmtclient.InVHost(list, vhost)}, &all); err != nil {
			return err
		}
		for _, p := range lists[list] {
			p.VHost = cmp.Or(vhost, p.VHost)
			i := slices.IndexFunc(all, func(old policy) bool { return old.VHost == p.VHost && old.Name == p.Name })
			if p.copied = i < 0 || !reflect.DeepEqual(all[i], p); i < 0 {
				all = append(all, p)
			} else {
				all[i] = p
			}
		}
		slices.SortFunc(all, func(a, b policy) int { return cmp.Or(cmp.Compare(b.Priority, a.Priority), cmp.Compare(a.Name, b.Name)) })
		for _, q := range queues {
			if q.Ready == 0 {
				continue
			}
			if i := slices.IndexFunc(all, func(p policy) bool { return p.covers(&q) }); i >= 0 && all[i].copied && all[i].shortens(&q) {
				return fmt.Errorf("the length limit of policy %q would push messages out of the target's queue %s, so nothing was changed; "+
					"let consumers shorten the queue, or give --definitions=false", all[i].Name, printable(place{vhost: q.VHost, name: q.Name}.String()))
			}
		}
	}
	return nil
}
