package ctl

import (
	"context"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"github.com/warrenmq/warren/internal/cli/command"
	"github.com/warrenmq/warren/internal/client/mgmtclient"
)

// replicaVerbs are those of rabbitmq-queues and rabbitmq-upgrade that the API of RabbitMQ 4
// has, too. In a WarrenMQ cluster every node has all queues, so there is little to do.
func replicaVerbs() []Verb {
	vhosts := flag{name: "vhost-pattern", initial: ".*", usage: "only in virtual hosts whose names match"}
	queues := flag{name: "queue-pattern", initial: ".*", usage: "only queues whose names match"}
	membership := flag{name: "membership", initial: "voter", usage: "promotable or voter"}
	everywhere := flag{name: "across-all-vhosts", isSwitch: true, usage: "in all virtual hosts"}
	rebalance := func(c *call) error {
		return c.done(c.api.Send(c.ctx(), mgmtclient.Request{Method: http.MethodPost, Path: path("rebalance", "queues")}, nil), "the leaders of queues are being distributed over the nodes")
	}
	return []Verb{
		{Name: "quorum_status", Args: "QUEUE", Short: "Show the replicas of a quorum queue", run: quorumStatus},
		{Name: "rebalance", Args: "KIND", Short: "Distribute the leaders of queues over the nodes", Differs: "it is about all queues, whatever KIND and the patterns are", flags: []flag{vhosts, queues}, run: rebalance},
		{Name: "post_upgrade", Short: "Distribute the leaders of queues over the nodes after an upgrade", run: rebalance},
		{Name: "add_member", Args: "QUEUE NODE", Short: "Add a replica of a quorum queue", flags: []flag{membership}, run: func(c *call) error {
			return c.changeReplica(http.MethodPost, "add", object{"node": c.arg(1), "membership": c.text("membership")})
		}},
		{Name: "delete_member", Args: "QUEUE NODE", Short: "Remove a replica of a quorum queue", run: func(c *call) error {
			return c.changeReplica(http.MethodDelete, "delete", object{"node": c.arg(1)})
		}},
		{Name: "grow", Args: "NODE STRATEGY", Short: "Add replicas of quorum queues on a node; STRATEGY is all or even", flags: []flag{vhosts, queues, membership}, run: func(c *call) error {
			body := object{"strategy": c.arg(1), "vhost_pattern": c.text("vhost-pattern"), "queue_pattern": c.text("queue-pattern"), "membership": c.text("membership")}
			return c.changeReplicas(http.MethodPost, "grow", body)
		}},
		{Name: "shrink", Args: "NODE", Short: "Remove the replicas of quorum queues from a node", run: func(c *call) error {
			return c.changeReplicas(http.MethodDelete, "shrink", nil)
		}},
		{Name: "check_for_quorum_queues_without_an_elected_leader", Args: "[PATTERN]", Short: "Check that all quorum queues work", flags: []flag{everywhere}, run: func(c *call) error {
			at := []string{"quorum-queues-without-elected-leaders", "vhost", c.vhost}
			if c.is(everywhere.name) {
				at = []string{at[0], "all-vhosts"}
			}
			if pattern := c.arg(0); pattern != "" {
				at = append(at, "pattern", pattern)
			}
			return c.check("all quorum queues have a leader", at...)
		}},
		{Name: "await_online_quorum_plus_one", Short: "Wait until this node can stop and every quorum queue keeps its majority", run: func(c *call) error {
			return c.await("this node can stop", func(ctx context.Context) error { return healthCheck(ctx, c.api, quorumCheck) })
		}},
		{Name: "await_online_nodes", Args: "COUNT", Short: "Wait until as many nodes of the cluster are running", run: awaitNodes},
	}
}

const quorumCheck = "node-is-quorum-critical"

func quorumStatus(c *call) error {
	all, err := c.api.Objects(c.ctx(), path("queues", "quorum", c.vhost, c.arg(0), "status"))
	if err != nil {
		return c.noQueue(err)
	}
	names := []string{"Node Name", "Raft State", "Membership", "Last Log Index", "Last Written", "Last Applied", "Commit Index", "Snapshot Index", "Term", "Machine Version"}
	t := table{columns: names}
	for _, o := range all {
		row := make([]any, len(names))
		for i, name := range names {
			row[i] = o[name]
		}
		t.rows = append(t.rows, row)
	}
	return c.output.print(c.cmd.OutOrStdout(), t)
}

func (c *call) changeReplica(method, what string, body object) error {
	at := path("queues", "quorum", c.vhost, c.arg(0), "replicas", what)
	if err := c.api.Send(c.ctx(), mgmtclient.Request{Method: method, Path: at, Body: body}, nil); err != nil {
		return c.noQueue(err)
	}
	return c.say("the replicas of queue %s are as they should be", c.arg(0))
}

func (c *call) changeReplicas(method, what string, body any) error {
	at := path("queues", "quorum", "replicas", "on", c.arg(0), what)
	err := c.api.Send(c.ctx(), mgmtclient.Request{Method: method, Path: at, Body: body}, nil)
	return c.done(missing(err, "there is no node %q: see warren ctl cluster_status", c.arg(0)), "the replicas on node %s are as they should be", c.arg(0))
}

func awaitNodes(c *call) error {
	want, err := strconv.Atoi(c.arg(0))
	if err != nil || want < 1 {
		return c.usage("COUNT is not a number of nodes: %q", c.arg(0))
	}
	return c.await(fmt.Sprintf("%d nodes are running", want), func(ctx context.Context) error {
		nodes, err := c.api.Objects(ctx, path("nodes"))
		if err != nil {
			return err
		}
		running := 0
		for _, n := range nodes {
			if n["running"] == true {
				running++
			}
		}
		if running < want {
			return fmt.Errorf("%d nodes are running, not %d", running, want)
		}
		return nil
	})
}

// await asks repeatedly until it is as it should be, but no longer than --timeout.
func (c *call) await(done string, ask func(context.Context) error) error {
	limit := c.to.Timeout
	if !c.cmd.Flags().Changed("timeout") {
		limit = startupTimeout
	}
	ctx, cancel := context.WithTimeout(c.ctx(), limit)
	defer cancel()
	tick := time.NewTicker(awaitInterval)
	defer tick.Stop()
	var why error
	for {
		// One attempt is short, because a machine that is starting may not even refuse the connection.
		attempt, cancel := context.WithTimeout(ctx, askTimeout)
		err := ask(attempt)
		cancel()
		if err == nil {
			return c.say("%s", done)
		}
		if status(err) == http.StatusUnauthorized {
			return err // waiting would not help
		}
		if why == nil || ctx.Err() == nil {
			why = err // otherwise only the time for this attempt was up
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			if c.ctx().Err() != nil {
				return command.ErrInterrupted
			}
			return fmt.Errorf("not within %s: %w", limit, why)
		}
	}
}
