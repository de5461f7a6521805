package serve

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/warrenmq/warren/internal/cli/command"
	"github.com/warrenmq/warren/internal/cli/config"
	"github.com/warrenmq/warren/internal/cluster"
	"github.com/warrenmq/warren/internal/cluster/replica"
	"github.com/warrenmq/warren/internal/platform/clock"
)

const (
	// changeTimeout is how long a command waits until the cluster has confirmed a change.
	changeTimeout = time.Minute
	// leaderRetry is the time between two searches for the leader.
	leaderRetry = 200 * time.Millisecond
)

func clusterAddCommand() *cobra.Command {
	return changeCommand(&cobra.Command{
		Use:   "add NAME=HOST:PORT",
		Short: "Add a node to a running cluster",
		Long: `Add adds a node to a running cluster. Start the node first, with an empty data directory.
Its list of nodes has to contain itself and at least two nodes of the cluster. HOST:PORT is
where the other nodes reach it.

The new node gets a copy of all data. It votes, and can lead, as soon as it has caught up.
Add or remove only one node at a time.`,
		Example: `  warren cluster add d=10.0.0.4:5679 --config /etc/warren/warren.toml`,
	}, replica.Add, "node %s is joining the cluster. When it has all data, warren cluster status shows it as a follower.\n")
}

func clusterReplaceCommand() *cobra.Command {
	return changeCommand(&cobra.Command{
		Use:   "replace NAME=HOST:PORT",
		Short: "Replace a lost node by one on another machine",
		Long: `Replace puts a new machine in the place of a node that is lost for good. Start the new
node first, with the name of the lost one and an empty data directory. HOST:PORT is where
the other nodes reach it.

If the address stays the same, you do not need this command: the cluster accepts the new
node as soon as it starts.`,
		Example: `  warren cluster replace c=10.0.0.9:5679 --config /etc/warren/warren.toml`,
	}, replica.Replace, "node %s is joining the cluster. When it has all data, warren cluster status shows it as a follower.\n")
}

func clusterRemoveCommand() *cobra.Command {
	return changeCommand(&cobra.Command{
		Use:   "remove NAME",
		Short: "Remove a node from a running cluster",
		Long: `Remove removes a node from a running cluster. If it runs, it exits with status 1. Its data
directory is no longer needed.

The command refuses to remove a node if the others would have no majority, or if fewer
than three nodes would remain.`,
		Example: `  warren cluster remove b --config /etc/warren/warren.toml`,
	}, replica.Remove, "node %s does not belong to the cluster any more\n")
}

func clusterTransferCommand() *cobra.Command {
	return changeCommand(&cobra.Command{
		Use:   "transfer NAME",
		Short: "Let another node lead the cluster",
		Long: `Transfer lets the node NAME lead the cluster, for example because you want to stop the
machine of the present leader. The leader asks its clients to disconnect, and they can
reconnect at once. Nothing that was confirmed or acknowledged is lost.`,
		Example: `  warren cluster transfer b --config /etc/warren/warren.toml`,
	}, replica.Transfer, "node %s leads the cluster\n")
}

// changeCommand completes a command that changes the nodes. done is what it prints.
func changeCommand(cmd *cobra.Command, verb replica.Verb, done string) *cobra.Command {
	var settings clusterSettings
	cmd.Args = command.ExactArgs(strings.Fields(cmd.Use)[1])
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		change := replica.Change{Verb: verb, Name: args[0]}
		if verb == replica.Add || verb == replica.Replace {
			nodes, err := config.ParseNodes(args[0])
			if err == nil && len(nodes) != 1 {
				err = errors.New("give one node at a time")
			}
			if err != nil {
				return &command.UsageError{Text: err.Error()}
			}
			for name, address := range nodes {
				change.Name, change.Address = name, address
			}
		}
		c, err := settings.load(cmd, false)
		if err != nil {
			return err
		}
		if err := changeNodes(cmd.Context(), &c.Cluster, change); err != nil {
			return err
		}
		_, err = fmt.Fprintf(cmd.OutOrStdout(), done, change.Name)
		return err
	}
	settings.flags(cmd)
	return cmd
}

// changeNodes lets the leader change the nodes, whichever node that is.
func changeNodes(ctx context.Context, c *config.Cluster, change replica.Change) error {
	client, err := nodesTLS(c)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	elsewhere := false
	for {
		err := errors.New("no node leads the cluster: a majority of its nodes has to run, see warren cluster status")
		answers := askNodes(ctx, c, client)
		if i := slices.IndexFunc(answers, func(a nodeAnswer) bool { return a.works() && a.Status.Role == "leader" }); i >= 0 {
			if elsewhere && made(answers[i].Status, &change) {
				return nil
			}
			if elsewhere, err = cluster.AskChange(ctx, answers[i].Address, client, change); !elsewhere {
				return err
			}
		}
		if clock.Sleep(ctx, leaderRetry) != nil {
			return err
		}
	}
}

// made reports whether a change is in the list of nodes. A leader may have made it, and not have led long enough to say so.
func made(s *replica.Status, c *replica.Change) bool {
	if c.Verb == replica.Transfer {
		return s.Leader == c.Name
	}
	address := "" // also that of a node that is being removed
	for _, m := range s.Members {
		if m.Name == c.Name {
			address = m.Address
		}
	}
	return address == c.Address
}

func clusterRecoverCommand() *cobra.Command {
	var settings clusterSettings
	var accept bool
	cmd := &cobra.Command{
		Use:   "recover",
		Short: "Begin a cluster anew with the last node that has data",
		Long: `Recover begins a cluster anew with the data of one stopped node, after so many other nodes
have lost their data that no majority is left. Confirmed messages that this node has not
received are lost.

Run it on the machine of the node, with its configuration. Then start the node, and the other
nodes with empty data directories. The cluster serves clients as soon as two nodes have the
data. Nodes that still have old data cannot join it, and exit as soon as they meet it.

The command refuses to work if enough other nodes run. In that case, start this node, and
nothing is lost.`,
		Example: `  warren cluster recover --config /etc/warren/warren.toml --accept-loss`,
		Args:    command.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			c, err := settings.load(cmd, true)
			if err != nil {
				return err
			}
			return recoverCluster(cmd.Context(), c, accept, cmd.OutOrStdout())
		},
	}
	settings.flags(cmd, "data")
	cmd.Flags().BoolVar(&accept, "accept-loss", false, "begin anew although confirmed messages may be lost")
	return cmd
}

func recoverCluster(ctx context.Context, c *config.Config, accept bool, out io.Writer) error {
	client, err := nodesTLS(&c.Cluster)
	if err != nil {
		return err
	}
	answers := askNodes(ctx, &c.Cluster, client)
	if slices.ContainsFunc(answers, func(a nodeAnswer) bool { return a.Status != nil && a.Node == c.Cluster.Node }) {
		return fmt.Errorf("node %s runs: stop it first", c.Cluster.Node)
	}
	nodes, err := cluster.LastNodes(c.Data)
	if err != nil {
		return fmt.Errorf("cannot begin anew with the data in %s: %w", c.Data, err)
	}
	// The configuration may be out of date, and so may this node.
	known := c.Cluster
	if known.Nodes = nodes; len(nodes) == 0 { // from a version that relied on the configuration
		known.Nodes = c.Cluster.Nodes
	}
	others := map[string]bool{}
	for _, a := range append(answers, askNodes(ctx, &known, client)...) {
		if a.Status != nil && len(a.Status.Members) > 0 {
			others[a.Node] = true
		}
	}
	if 2*(len(others)+1) > len(known.Nodes) {
		return errors.New("enough other nodes run: start this node, and the cluster works without a loss")
	}
	last, err := cluster.LastWrite(c.Data)
	if err != nil {
		return err
	}
	when := last.Format(time.DateTime)
	if !accept {
		return fmt.Errorf("node %s last received something at %s, so messages that were confirmed after that may be lost. "+
			"Start the other nodes if their data still exist. If not, repeat the command with --accept-loss", c.Cluster.Node, when)
	}
	done, err := cluster.Recover(c.Data, maps.Clone(c.Cluster.Nodes))
	if err != nil {
		return fmt.Errorf("cannot begin anew with the data in %s: %w", c.Data, err)
	}
	_, err = fmt.Fprintf(out, `The cluster begins anew with the data of node %s: %d files with %d bytes, generation %d.
Messages that were confirmed after %s may be missing.
Start this node, and the other nodes with empty data directories.
`, done.Name, done.Files, done.Bytes, done.Generation, when)
	return err
}
