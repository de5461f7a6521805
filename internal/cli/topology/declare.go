package topology

import (
	"fmt"

	amqp "github.com/rabbitmq/amqp091-go"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/warrenmq/warren/internal/cli/command"
	"github.com/warrenmq/warren/internal/cli/connect"
	"github.com/warrenmq/warren/internal/cli/stdio"
)

// DeclareCommand is "warren declare" with the subcommands for queues and exchanges.
func DeclareCommand() *cobra.Command {
	return command.NewGroup(&cobra.Command{
		Use:   "declare (queue | exchange) NAME",
		Short: "Create a queue or an exchange, or check an existing one",
	}, declareQueueCommand(), declareExchangeCommand())
}

func declareQueueCommand() *cobra.Command {
	var to connect.Target
	var arguments queueArguments
	var transient, autoDelete, passive, generate bool
	cmd := &cobra.Command{
		Use:   "queue (NAME | --generate-name)",
		Short: "Create a queue, or check an existing one",
		Long: `Declare queue creates a durable queue. If a queue with this name, the same properties
and the same arguments already exists, nothing happens. If it differs, the broker says
how, and the command exits with status 1. With --generate-name instead of NAME, the
broker chooses the name, and the command prints it.`,
		Example: `  warren declare queue orders
  warren declare queue orders --type quorum --delivery-limit 5
  warren declare queue retry --ttl 30s --dead-letter-exchange '' --dead-letter-routing-key orders
  warren declare queue last --max-length 1 --arg x-queue-mode=default
  warren declare queue orders --passive          does it exist, and how long is it?`,
		Args: func(cmd *cobra.Command, args []string) error {
			switch {
			case !generate:
				return command.ExactArgs("NAME")(cmd, args)
			case len(args) > 0:
				return command.Usagef(cmd, "--generate-name lets the broker choose the name; leave out %q", args[0])
			case passive:
				return command.Usagef(cmd, "--generate-name creates a queue, and --passive only checks one")
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			table, err := arguments.table(cmd)
			if err == nil {
				err = onlyPassive(cmd, passive)
			}
			if err != nil {
				return err
			}
			if generate {
				args = []string{""}
			}
			return to.WithClient(cmd, func(c *connect.Client) error {
				declare := c.Channel.QueueDeclare
				if passive {
					declare = c.Channel.QueueDeclarePassive
				}
				q, err := declare(args[0], !transient, autoDelete, false, false, table)
				if err != nil {
					return c.Explain(err)
				}
				_, err = fmt.Fprintf(cmd.OutOrStdout(), "queue %s: %s, %s\n", q.Name, stdio.Count(q.Messages, "message"), stdio.Count(q.Consumers, "consumer"))
				return err
			})
		},
	}
	f := cmd.Flags()
	f.BoolVar(&transient, "transient", false, "delete the queue when the broker restarts")
	f.BoolVar(&autoDelete, "auto-delete", false, "delete the queue when its last consumer ends")
	f.BoolVar(&passive, "passive", false, "create nothing, and fail if there is no such queue; does not compare properties")
	f.BoolVar(&generate, "generate-name", false, "let the broker choose a name; the queue exists until somebody deletes it")
	arguments.addFlags(cmd)
	to.AddFlags(cmd)
	return cmd
}

func declareExchangeCommand() *cobra.Command {
	var to connect.Target
	var kind, alternate string
	var args []string
	var transient, autoDelete, internal, passive bool
	cmd := &cobra.Command{
		Use:   "exchange NAME",
		Short: "Create an exchange, or check an existing one",
		Long: `Declare exchange creates a durable exchange. Its type determines where messages go:
  direct   to queues bound with exactly the message's routing key
  topic    to queues whose pattern matches: words separated by dots, * for one word, # for any number
  fanout   to every bound queue
  headers  to queues whose binding arguments match the message's headers`,
		Example: `  warren declare exchange events --type topic
  warren declare exchange events --type topic --alternate-exchange unrouted`,
		Args: command.ExactArgs("NAME"),
		RunE: func(cmd *cobra.Command, names []string) error {
			table, err := command.ParseArguments(cmd, "arg", args)
			if err == nil {
				err = onlyPassive(cmd, passive)
			}
			if err != nil {
				return err
			}
			if cmd.Flags().Changed("alternate-exchange") {
				if _, twice := table["alternate-exchange"]; twice {
					return command.Usagef(cmd, "--alternate-exchange is the same as --arg alternate-exchange; give one of them")
				}
				table["alternate-exchange"] = alternate
			}
			return to.WithClient(cmd, func(c *connect.Client) error {
				declare := c.Channel.ExchangeDeclare
				if passive {
					declare = c.Channel.ExchangeDeclarePassive
				}
				if err := declare(names[0], kind, !transient, autoDelete, internal, false, table); err != nil {
					return c.Explain(err)
				}
				_, err := fmt.Fprintf(cmd.OutOrStdout(), "exchange %s\n", names[0])
				return err
			})
		},
	}
	f := cmd.Flags()
	f.StringVar(&kind, "type", amqp.ExchangeDirect, "direct, topic, fanout, headers, or another type that the broker has")
	f.StringVar(&alternate, "alternate-exchange", "", "exchange for messages that match no binding")
	f.BoolVar(&transient, "transient", false, "delete the exchange when the broker restarts")
	f.BoolVar(&autoDelete, "auto-delete", false, "delete the exchange when its last binding is removed")
	f.BoolVar(&internal, "internal", false, "clients cannot publish to it, only other exchanges can")
	f.BoolVar(&passive, "passive", false, "create nothing, and fail if there is no such exchange; does not compare properties")
	f.StringArrayVar(&args, "arg", nil, "exchange argument, "+command.ArgumentUsage+"; repeat for more")
	to.AddFlags(cmd)
	return cmd
}

// onlyPassive refuses flags about the properties of an object if the command only checks
// whether the object exists. The protocol does not compare properties then, and it would
// look as if they had been checked.
func onlyPassive(cmd *cobra.Command, passive bool) error {
	if !passive {
		return nil
	}
	var connection connect.Target
	connecting := &cobra.Command{}
	connection.AddFlags(connecting)
	var err error
	cmd.Flags().Visit(func(f *pflag.Flag) {
		if err == nil && f.Name != "passive" && connecting.Flags().Lookup(f.Name) == nil {
			err = command.Usagef(cmd, "--passive only checks that it exists, and would not compare --%s", f.Name)
		}
	})
	return err
}
