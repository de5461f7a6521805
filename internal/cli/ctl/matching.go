package ctl

import (
	"fmt"

	"github.com/warrenmq/warren/internal/client/mgmtclient"
	"github.com/warrenmq/warren/internal/core/catalog"
	"github.com/warrenmq/warren/internal/engine/policy"
)

func matchingVerb() Verb {
	return Verb{Name: "list_policies_that_match", Args: "QUEUE", run: listMatching, Short: "List the policies that match a queue or an exchange; the first of each kind applies",
		Differs: "it also lists operator policies, and --why explains for each policy why it applies or not", flags: []flag{
			{name: "object-type", initial: "queue", usage: "queue or exchange"},
			{name: "why", isSwitch: true, usage: "list all policies, with the reason"},
		}}
}

// listMatching evaluates the policies here, with the broker's own code. So it also works
// with a RabbitMQ, whose API does not offer this.
func listMatching(c *call) error {
	of, err := c.policyTarget()
	if err != nil {
		return err
	}
	all := catalog.New()
	if err := all.Put(catalog.Entry{Key: catalog.Key{Kind: catalog.VHosts, Name: c.vhost}}); err != nil {
		return fmt.Errorf("virtual host %q: %w", c.vhost, err)
	}
	listed := map[catalog.Key]mgmtclient.Object{}
	for kind, at := range map[catalog.Kind]string{catalog.Policies: "policies", catalog.OperatorPolicies: "operator-policies"} {
		policies, err := c.api.Objects(c.ctx(), path(at, c.vhost))
		if err != nil {
			return c.noVHost(err)
		}
		for _, p := range policies {
			entry := policyOf(p).Entry(kind, c.vhost, p.Text("name"))
			if err := all.Put(entry); err != nil {
				return fmt.Errorf("policy %q: %w", p.Text("name"), err)
			}
			listed[entry.Key] = p
		}
	}
	var rows []mgmtclient.Object
	for _, v := range policy.Compile(all, c.vhost, nil).Explain(of, c.arg(0)) {
		row := listed[catalog.Key{Kind: v.Policy.Kind, VHost: c.vhost, Name: v.Policy.Name}]
		row["why"] = v.Text(of)
		row["kind"] = map[bool]string{true: "operator", false: "user"}[v.Policy.Kind == catalog.OperatorPolicies]
		if c.is("why") || v.Reason == policy.Applies || v.Reason == policy.Outranked {
			rows = append(rows, row)
		}
	}
	if c.is("why") {
		return c.printAll(&list{columns: "name kind priority why"}, rows)
	}
	return c.printAll(&list{columns: "vhost name pattern apply-to definition priority"}, rows)
}

// policyTarget returns the type of the queue or exchange that the first argument names.
func (c *call) policyTarget() (policy.Type, error) {
	switch kind := c.text("object-type"); kind {
	case "exchange":
		_, err := c.api.Object(c.ctx(), path("exchanges", c.vhost, c.arg(0)))
		return policy.Exchange, missing(err, "there is no exchange %q in virtual host %q", c.arg(0), c.vhost)
	case "queue":
		q, err := c.api.Object(c.ctx(), path("queues", c.vhost, c.arg(0)))
		if err != nil {
			return 0, c.noQueue(err)
		}
		types := map[string]policy.Type{"quorum": policy.QuorumQueue, "stream": policy.Stream}
		return types[q.Text("type")], nil // the others are classic queues
	default:
		return 0, c.usage("--object-type: %q is neither queue nor exchange", kind)
	}
}

// policyOf reads a policy from the API. The values of its definition do not matter here,
// so they stay text.
func policyOf(o mgmtclient.Object) catalog.Policy {
	p := catalog.Policy{Pattern: o.Text("pattern"), ApplyTo: o.Text("apply-to"), Priority: number(o["priority"])}
	definition, _ := o["definition"].(object)
	for key, value := range definition {
		p.Definition = p.Definition.Set(key, compact(value))
	}
	return p
}
