package definitions

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/warrenmq/warren/internal/cli/command"
	"github.com/warrenmq/warren/internal/cli/connect"
	"github.com/warrenmq/warren/internal/client/mgmtclient"
	"github.com/warrenmq/warren/internal/mgmt/definitions"
)

// check has the flags of "warren definitions check".
type check struct {
	source string
	to     connect.Target
	asJSON bool
}

func checkCommand() *cobra.Command {
	var k check
	cmd := &cobra.Command{
		Use:   "check (FILE | --source URL)",
		Short: "Check whether a definitions file, or a running RabbitMQ, would work on WarrenMQ",
		Long: `Check imports a definitions file into an empty broker in memory. It needs no running
broker and changes nothing. It lists what WarrenMQ would refuse, and what would behave
differently than on RabbitMQ.

With --source, it gets the definitions from a running RabbitMQ, and also checks plugins,
listeners and the protocols that clients use. It only reads. The user needs the tag
administrator, because definitions contain password hashes.

Exit status: 0 everything would work, 1 something would not, 2 the check was not possible.`,
		Example: `  warren definitions check definitions.json
  warren definitions check --source http://admin:secret@rabbit:15672`,
		Args: atMostOne,
		RunE: func(cmd *cobra.Command, args []string) error {
			if (len(args) == 1) == (k.source != "") {
				return command.Usagef(cmd, "give a definitions file or --source")
			}
			return k.run(cmd, args)
		},
	}
	cmd.Flags().StringVar(&k.source, "source", "", "management API of a running RabbitMQ, such as http://admin:secret@rabbit:15672")
	cmd.Flags().BoolVar(&k.asJSON, "json", false, "print the report as a JSON object, for programs")
	k.to.AddConnectionFlags(cmd)
	return cmd
}

// CheckSource does the same as "warren definitions check --source URL", but with the
// flags of warren doctor.
func CheckSource(cmd *cobra.Command, url string, to connect.Target, asJSON bool) error {
	k := check{source: url, to: to, asJSON: asJSON}
	return k.run(cmd, nil)
}

func (k *check) run(cmd *cobra.Command, args []string) error {
	report, refused, err := k.report(cmd, args)
	if err != nil {
		return command.NotSeen(err)
	}
	if err := print(cmd, report, "would be imported", k.asJSON, refused); err != nil {
		return err
	}
	if len(report.Remarks) > 0 {
		return command.ErrReported
	}
	return nil
}

func (k *check) report(cmd *cobra.Command, args []string) (report *definitions.Report, refused, err error) {
	var missing []definitions.Remark
	var raw []byte
	if k.source == "" {
		raw, err = read(cmd, args[0])
	} else {
		raw, missing, err = k.ask(cmd)
	}
	if err != nil {
		return nil, nil, err
	}
	f, err := definitions.ParseFile(raw)
	if err != nil {
		return nil, nil, err
	}
	report, err = try(f, "")
	if errors.Is(err, definitions.ErrOneVHost) {
		vhost := cmp.Or(f.VHost, "/")
		report, err = try(f, vhost)
	}
	var no *definitions.RefusedError
	if err != nil && !errors.As(err, &no) {
		return nil, nil, err
	}
	report.Remarks = append(missing, report.Remarks...)
	return report, err, nil
}

// ask reads the definitions and features of a running RabbitMQ.
func (k *check) ask(cmd *cobra.Command) (raw []byte, missing []definitions.Remark, err error) {
	tlsConfig, err := k.to.TLSConfig(cmd, strings.HasPrefix(k.source, "https://"), "https:// URL with --source")
	if err != nil {
		return nil, nil, err
	}
	c, err := mgmtclient.New(mgmtclient.Config{URL: k.source, User: "guest", Password: "guest", Timeout: k.to.Timeout, TLS: tlsConfig})
	if err != nil {
		return nil, nil, command.Usagef(cmd, "--source is %s", err)
	}
	defer c.Close()
	f, err := c.Features(cmd.Context())
	if err != nil {
		return nil, nil, err
	}
	fmt.Fprintf(cmd.ErrOrStderr(), "%s %s at %s\n", f.Product, f.Version, c.Address())
	if !f.PluginsKnown {
		fmt.Fprintln(cmd.ErrOrStderr(), "it does not list its plugins yet: run the command again in a few seconds to check them, too")
	}
	raw, err = c.Definitions(cmd.Context(), "", nil)
	return raw, definitions.Missing(definitions.Features{Nodes: f.Nodes, Plugins: f.Plugins, Listeners: f.Listeners, Clients: f.Clients}), err
}
