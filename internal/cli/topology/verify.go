package topology

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/warrenmq/warren/internal/cli/command"
	"github.com/warrenmq/warren/internal/cli/connect"
	"github.com/warrenmq/warren/internal/cli/stdio"
	"github.com/warrenmq/warren/internal/client/mgmtclient"
	"github.com/warrenmq/warren/internal/client/topoplan"
)

func verifyCommand() *cobra.Command {
	var queues workQueues
	var to connect.Target
	var from connect.API
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "verify QUEUE...",
		Short: "Compare a broker with the topology of work queues",
		Long: `Verify compares a broker with what plan prints, and says what is missing or different. It
changes nothing. Over AMQP it can check exchanges and queues with their properties, but no
bindings, and the user needs the configure permission. With --api it checks everything
through the management API, in the virtual host of --url.

Exit status: 0 everything that could be checked is as planned, 1 something is not, 2 the
broker could not be checked.`,
		Example: `  warren topology verify orders
  warren topology verify orders invoices --api http://localhost:15672
  warren topology verify orders --api http://localhost:15672 --json | jq '.findings[] | select(.state != "same")'`,
		Args: queueNames,
		RunE: func(cmd *cobra.Command, names []string) error {
			v, err := verify(cmd, &queues, &to, &from, names)
			if err != nil {
				return command.NotSeen(err)
			}
			return v.print(cmd, asJSON)
		},
	}
	queues.addFlags(cmd)
	from.AddFlags(cmd, "to compare bindings as well")
	cmd.Flags().BoolVar(&asJSON, "json", false, "print a JSON object, for programs")
	to.AddFlags(cmd)
	return cmd
}

// Verification is the result of verify.
type Verification struct {
	Server   topoplan.Server    `json:"server"`
	VHost    string             `json:"vhost"`
	Type     string             `json:"type"`
	Complete bool               `json:"complete"` // false if the bindings could not be checked
	Findings []topoplan.Finding `json:"findings"`
}

func verify(cmd *cobra.Command, queues *workQueues, to *connect.Target, from *connect.API, names []string) (v Verification, err error) {
	c, uri, err := from.Client(cmd, to)
	if err != nil {
		return v, err
	}
	v.VHost = uri.Vhost
	if c != nil {
		defer c.Close()
		v.Complete = true
		err = v.throughAPI(cmd, c, queues, names)
		return v, err
	}
	err = to.WithClient(cmd, func(c *connect.Client) error {
		v.Server = topoplan.ServerOf(c.Conn.Properties)
		plan, err := queues.planFor(cmd, v.Server, names)
		if err != nil {
			return err
		}
		v.Type = plan.Type.String()
		v.Findings, err = topoplan.Survey(c.Conn, &plan.Topology)
		return err
	})
	return v, err
}

func (v *Verification) throughAPI(cmd *cobra.Command, c *mgmtclient.Client, queues *workQueues, names []string) error {
	ctx := cmd.Context()
	overview, err := c.Overview(ctx)
	if err != nil {
		return err
	}
	v.Server = topoplan.Server{Product: overview.Product, Version: overview.Version}
	plan, err := queues.planFor(cmd, v.Server, names)
	if err != nil {
		return err
	}
	v.Type = plan.Type.String()
	live, err := listLive(ctx, c, v.VHost)
	if err != nil {
		return err
	}
	v.Findings = topoplan.Compare(&plan.Topology, live)
	return nil
}

func listLive(ctx context.Context, c *mgmtclient.Client, vhost string) (*topoplan.Live, error) {
	var live topoplan.Live
	var err error
	if live.Exchanges, err = c.Exchanges(ctx, vhost); err != nil {
		return nil, err
	}
	if live.Queues, err = c.Queues(ctx, vhost); err != nil {
		return nil, err
	}
	live.Bindings, err = c.Bindings(ctx, vhost)
	return &live, err
}

func (v *Verification) print(cmd *cobra.Command, asJSON bool) error {
	differs, unseen := 0, 0
	var b strings.Builder
	for _, f := range v.Findings {
		switch {
		case f.Differs():
			differs++
			fmt.Fprintf(&b, "%s %s: %s", f.Kind, f.Name, f.State)
			if f.Note != "" {
				fmt.Fprintf(&b, ": %s", stdio.OneLine(f.Note))
			}
			b.WriteByte('\n')
		case f.State == topoplan.Unseen:
			unseen++
		}
	}
	if differs == 0 {
		fmt.Fprintf(&b, "%s: as planned, %d items compared\n", v.Server, len(v.Findings)-unseen)
	} else {
		fmt.Fprintf(&b, "%s: %d of %d items are not as planned\n", v.Server, differs, len(v.Findings)-unseen)
	}
	if unseen > 0 {
		fmt.Fprintf(&b, "%d bindings were not compared, because AMQP does not show them: use --api\n", unseen)
	}
	var err error
	if asJSON {
		err = stdio.WriteJSON(cmd.OutOrStdout(), v)
	} else {
		_, err = fmt.Fprint(cmd.OutOrStdout(), b.String())
	}
	if err == nil && differs > 0 {
		return command.ErrReported
	}
	return err
}
