package topology

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/warrenmq/warren/internal/cli/command"
	"github.com/warrenmq/warren/internal/cli/connect"
	"github.com/warrenmq/warren/internal/cli/stdio"
	"github.com/warrenmq/warren/internal/client/topoplan"
	"github.com/warrenmq/warren/internal/platform/version"
	"github.com/warrenmq/warren/reliable"
)

// Command is "warren topology" with the subcommands plan, apply and verify.
func Command() *cobra.Command {
	return command.NewGroup(&cobra.Command{
		Use:   "topology (plan | apply | verify) QUEUE...",
		Short: "Print, create or check the queues that retries and dead letters need",
		Long: `Package reliable needs some more queues, exchanges and bindings for each work queue: for
delayed retries, for dead letters, and for messages whose work queue was deleted. Plan
prints them and needs no broker. Apply creates them, and verify checks whether a broker
has them. They are exactly those that the package declares itself.`,
	}, planCommand(), applyCommand(), verifyCommand())
}

// workQueues has the flags that say which queues are meant and how they are declared.
type workQueues struct {
	kind          string
	deliveryLimit int
	args          []string
}

func (w *workQueues) addFlags(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringVar(&w.kind, "type", "auto", "type of the queues: quorum, classic, or auto (quorum if the server supports what is needed)")
	f.IntVar(&w.deliveryLimit, "delivery-limit", 0, "deliveries without an acknowledgement before a quorum queue dead-letters the message: 0 for 20, -1 for no limit")
	f.StringArrayVar(&w.args, "arg", nil, "another argument of the work queues, "+command.ArgumentUsage+"; repeat for more")
}

func (w *workQueues) queues(cmd *cobra.Command, names []string) ([]reliable.Queue, reliable.QueueType, error) {
	kinds := map[string]reliable.QueueType{"auto": reliable.Auto, "quorum": reliable.Quorum, "classic": reliable.Classic}
	kind, known := kinds[w.kind]
	if !known {
		return nil, kind, command.Usagef(cmd, "--type: %q is not auto, quorum or classic", w.kind)
	}
	table, err := command.ParseArguments(cmd, "arg", w.args)
	if err != nil {
		return nil, kind, err
	}
	var queues []reliable.Queue
	for _, name := range names {
		queues = append(queues, reliable.Queue{Name: name, DeliveryLimit: w.deliveryLimit, Arguments: table})
	}
	return queues, kind, nil
}

func queueNames(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return command.Usagef(cmd, "%s needs the names of work queues", cmd.Name())
	}
	return command.NamesOnly(cmd, args)
}

// policyFlags has the flags of a retry policy.
type policyFlags struct {
	topoplan.Policy
	delays []time.Duration
}

func (p *policyFlags) addFlags(cmd *cobra.Command) {
	f := cmd.Flags()
	f.IntVar(&p.Attempts, "attempts", 10, "how often a message is tried")
	f.DurationVar(&p.Base, "base", time.Second, "delay after the first attempt")
	f.DurationVar(&p.Max, "max", time.Hour, "longest delay")
	f.Float64Var(&p.Factor, "factor", 2, "factor from one delay to the next")
	f.Float64Var(&p.Jitter, "jitter", 0.25, "random variation of each delay, as a fraction from 0 to 1")
	f.DurationSliceVar(&p.delays, "delays", nil, "list of delays, such as 1s,10s,5m, instead of --base, --max and --factor; the last one repeats, and jitter is 0 unless you set it")
}

func (p *policyFlags) policy(cmd *cobra.Command) (topoplan.Policy, error) {
	f := cmd.Flags()
	policy := p.Policy
	policy.Delays = p.delays
	if f.Changed("delays") {
		if f.Changed("base") || f.Changed("max") || f.Changed("factor") {
			return policy, command.Usagef(cmd, "give either --delays, or --base, --max and --factor")
		}
		if !f.Changed("jitter") {
			policy.Jitter = 0
		}
		if !f.Changed("attempts") {
			policy.Attempts = len(p.delays) + 1
		}
	}
	if err := policy.Check(); err != nil {
		return policy, command.Usagef(cmd, "%s", err)
	}
	return policy, nil
}

func planCommand() *cobra.Command {
	var queues workQueues
	var policy policyFlags
	var server, vhost string
	var asJSON, definitions bool
	cmd := &cobra.Command{
		Use:   "plan QUEUE...",
		Short: "Print the topology of work queues, and the path of a message that fails",
		Long: `Plan prints the exact exchanges, queues, arguments, bindings and routing keys that
package reliable declares for the work queues, and what each is for. It also prints the
delays between the attempts of a message that always fails. It needs no broker.

--definitions prints a definitions file, which RabbitMQ can import:
  rabbitmqctl import_definitions FILE`,
		Example: `  warren topology plan orders
  warren topology plan orders --attempts 5 --base 2s --factor 3 --max 10m
  warren topology plan orders --delays 1s,1m,1h --json | jq '.schedule'
  warren topology plan orders invoices --server rabbitmq:3.10 --definitions > definitions.json`,
		Args: queueNames,
		RunE: func(cmd *cobra.Command, names []string) error {
			if asJSON && definitions {
				return command.Usagef(cmd, "give either --json or --definitions, not both")
			}
			s, err := serverNamed(cmd, server)
			if err != nil {
				return err
			}
			list, kind, err := queues.queues(cmd, names)
			if err != nil {
				return err
			}
			p, err := policy.policy(cmd)
			if err != nil {
				return err
			}
			plan, err := topoplan.New(s, kind, list, p)
			if err != nil {
				return command.Usagef(cmd, "%s", err)
			}
			if !asJSON && !definitions {
				return plan.Text(cmd.OutOrStdout())
			}
			form := plan.JSON
			if definitions {
				form = func() ([]byte, error) { return plan.Definitions(vhost) }
			}
			text, err := form()
			if err == nil {
				_, err = cmd.OutOrStdout().Write(text)
			}
			return err
		},
	}
	queues.addFlags(cmd)
	policy.addFlags(cmd)
	f := cmd.Flags()
	f.StringVar(&server, "server", "rabbitmq:4.3", "`SERVER` to plan for: warren, or rabbitmq with its version")
	f.StringVar(&vhost, "vhost", "/", "virtual host in the definitions file")
	f.BoolVar(&asJSON, "json", false, "print a JSON object, for programs")
	f.BoolVar(&definitions, "definitions", false, "print a definitions file in RabbitMQ's format")
	return cmd
}

// serverNamed reads --server.
func serverNamed(cmd *cobra.Command, text string) (topoplan.Server, error) {
	name, number, _ := strings.Cut(text, ":")
	var major, minor int
	switch _, err := fmt.Sscanf(number, "%d.%d", &major, &minor); {
	case name == "warren":
		return topoplan.Server{Product: "WarrenMQ", Version: version.Number()}, nil
	case name == "rabbitmq" && err == nil:
		return topoplan.Server{Product: "RabbitMQ", Version: number}, nil
	}
	return topoplan.Server{}, command.Usagef(cmd, "--server: %q is neither warren nor rabbitmq with a version, such as rabbitmq:3.10", text)
}

// planFor makes a plan for an existing server. The retry policy does not matter.
func (w *workQueues) planFor(cmd *cobra.Command, s topoplan.Server, names []string) (*topoplan.Plan, error) {
	list, kind, err := w.queues(cmd, names)
	if err != nil {
		return nil, err
	}
	plan, err := topoplan.New(s, kind, list, topoplan.Policy{Attempts: 1, Delays: []time.Duration{0}})
	if err != nil {
		return nil, command.Usagef(cmd, "%s", err)
	}
	return plan, nil
}

func applyCommand() *cobra.Command {
	var queues workQueues
	var to connect.Target
	cmd := &cobra.Command{
		Use:   "apply QUEUE...",
		Short: "Create the topology of work queues on a broker",
		Long: `Apply creates what plan prints, in the form that suits the broker's version, and says what
already existed. You can run it again at any time. If something exists with other
properties, it says what differs and creates nothing, because the arguments of a queue
cannot be changed.`,
		Example: `  warren topology apply orders invoices
  warren topology apply orders --arg x-max-length=1000000 --url amqp://guest:guest@broker/shop`,
		Args: queueNames,
		RunE: func(cmd *cobra.Command, names []string) error {
			raw, _, tlsConfig, err := to.Resolve(cmd)
			if err != nil {
				return err
			}
			return to.WithClient(cmd, func(c *connect.Client) error {
				plan, err := queues.planFor(cmd, topoplan.ServerOf(c.Conn.Properties), names)
				if err != nil {
					return err
				}
				found, err := topoplan.Survey(c.Conn, &plan.Topology)
				if err != nil {
					return err
				}
				if err := refuse(cmd, found); err != nil {
					return err
				}
				t := reliable.Transport{URLs: []string{raw}, TLS: tlsConfig}
				if err := declare(cmd.Context(), t, &to, plan); err != nil {
					return err
				}
				return printApplied(cmd, plan, found)
			})
		},
	}
	queues.addFlags(cmd)
	to.AddFlags(cmd)
	return cmd
}

// refuse reports the objects that exist with other properties.
func refuse(cmd *cobra.Command, found []topoplan.Finding) error {
	differs := 0
	for _, f := range found {
		if f.State == topoplan.Different {
			differs++
			fmt.Fprintf(cmd.ErrOrStderr(), "warren: %s %s: %s\n", f.Kind, f.Name, stdio.OneLine(f.Note))
		}
	}
	if differs == 0 {
		return nil
	}
	return fmt.Errorf("%s already there with other properties: nothing was created. Delete what is in the way (this also deletes the messages in a queue), or choose another name", stdio.Count(differs, "thing"))
}

// declare declares the plan with package reliable's own client.
func declare(ctx context.Context, t reliable.Transport, to *connect.Target, plan *topoplan.Plan) error {
	ctx, cancel := context.WithTimeout(ctx, 6*to.Timeout) // creating a quorum queue takes a while
	defer cancel()
	c, err := reliable.Open(ctx, t, reliable.Config{Name: "warren topology apply", ConnectTimeout: to.Timeout})
	if err != nil {
		return err
	}
	err = c.Declare(ctx, plan.Topology)
	return errors.Join(err, c.Close(ctx))
}

func printApplied(cmd *cobra.Command, plan *topoplan.Plan, found []topoplan.Finding) error {
	var b strings.Builder
	made, there := 0, 0
	for _, f := range found {
		switch f.State {
		case topoplan.Missing:
			made++
			fmt.Fprintf(&b, "%s %s: created\n", f.Kind, f.Name)
		case topoplan.Same:
			there++
			fmt.Fprintf(&b, "%s %s: already existed\n", f.Kind, f.Name)
		}
	}
	fmt.Fprintf(&b, "%s: %d exchanges and queues created, %d already existed; all %d bindings are in place (AMQP does not tell which of them are new)\n",
		plan.Server, made, there, len(plan.Topology.Bindings))
	_, err := fmt.Fprint(cmd.OutOrStdout(), b.String())
	return err
}
