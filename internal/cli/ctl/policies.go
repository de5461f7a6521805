package ctl

import (
	"net/http"
	"net/url"
	"strconv"

	"github.com/warrenmq/warren/internal/client/mgmtclient"
)

func policyVerbs() []Verb {
	policies := &list{columns: "vhost name pattern apply-to definition priority"}
	flags := []flag{
		{name: "priority", initial: "0", usage: "if several policies match, only the one with the highest priority applies"},
		{name: "apply-to", initial: "all", usage: "all, exchanges, queues, classic_queues, quorum_queues or streams"},
		previewFlag(),
	}
	listed := func(kind string) func(*call) error {
		return func(c *call) error {
			return c.noVHost(c.printList(policies, path(kind, c.vhost)))
		}
	}
	set := func(kind, what string) func(*call) error {
		return func(c *call) error {
			definition, err := c.jsonObject(2)
			if err != nil {
				return err
			}
			priority, err := strconv.Atoi(c.text("priority"))
			if err != nil {
				return c.usage("--priority: %q is not a whole number", c.text("priority"))
			}
			body := object{"pattern": c.arg(1), "definition": definition, "priority": priority, "apply-to": c.text("apply-to")}
			if c.is("dry-run") {
				return c.noVHost(c.previewPolicy(http.MethodPut, path(kind, c.vhost, c.arg(0)), body))
			}
			err = c.put(path(kind, c.vhost, c.arg(0)), body)
			return c.done(c.noVHost(err), "%s %s in virtual host %s set", what, c.arg(0), c.vhost)
		}
	}
	clear := func(kind, what string) func(*call) error {
		return func(c *call) error {
			if c.is("dry-run") {
				err := c.previewPolicy(http.MethodDelete, path(kind, c.vhost, c.arg(0)), nil)
				return missing(err, "there is no %s %q in virtual host %q", what, c.arg(0), c.vhost)
			}
			err := c.delete(path(kind, c.vhost, c.arg(0)), nil)
			return c.done(missing(err, "there is no %s %q in virtual host %q", what, c.arg(0), c.vhost), "%s %s in virtual host %s removed", what, c.arg(0), c.vhost)
		}
	}
	const user, operator = "policy", "operator policy"
	return []Verb{
		{Name: "list_policies", Short: "List the policies of a virtual host", run: listed("policies")},
		{Name: "set_policy", Args: "NAME PATTERN DEFINITION", Short: `Set a policy, such as {"max-length":1000}, for queues and exchanges whose names match`, flags: flags, run: set("policies", user)},
		{Name: "clear_policy", Args: "POLICY", Short: "Remove a policy", flags: []flag{previewFlag()}, run: clear("policies", user)},
		{Name: "list_operator_policies", Short: "List the operator policies of a virtual host", run: listed("operator-policies")},
		{Name: "set_operator_policy", Args: "NAME PATTERN DEFINITION", Short: "Set limits that policies and arguments of queues cannot exceed", flags: flags, run: set("operator-policies", operator)},
		{Name: "clear_operator_policy", Args: "OPERATOR_POLICY", Short: "Remove an operator policy", flags: []flag{previewFlag()}, run: clear("operator-policies", operator)},
		matchingVerb(),
	}
}

func previewFlag() flag {
	return flag{name: "dry-run", isSwitch: true, usage: "change nothing, and say which queues and exchanges would change, and how many messages would be lost"}
}

// previewPolicy prints what a change of a policy would do.
func (c *call) previewPolicy(method, path string, body any) error {
	var effects mgmtclient.Object
	err := c.api.Send(c.ctx(), mgmtclient.Request{Method: method, Path: path, Query: url.Values{"dry-run": {"true"}}, Body: body}, &effects)
	if err != nil {
		return err
	}
	var rows []mgmtclient.Object
	for _, kind := range []string{"queues", "exchanges"} {
		list, _ := effects[kind].([]any)
		for _, x := range list {
			row, _ := x.(map[string]any)
			row["kind"] = kind[:len(kind)-1]
			rows = append(rows, row)
		}
	}
	if err := c.printAll(&list{columns: "name kind policy_before policy messages_dropped messages_dead_lettered messages_lost settings", json: []string{"settings"}}, rows); err != nil || c.output.formatter == "json" {
		return err
	}
	return c.say("nothing was changed; %d messages would be dropped, %d dead-lettered, and %d lost with queues that expire",
		number(effects["messages_dropped"]), number(effects["messages_dead_lettered"]), number(effects["messages_lost"]))
}
