package topology

import (
	"errors"
	"fmt"

	amqp "github.com/rabbitmq/amqp091-go"
	"github.com/spf13/cobra"

	"github.com/warrenmq/warren/internal/cli/command"
	"github.com/warrenmq/warren/internal/cli/connect"
	"github.com/warrenmq/warren/internal/cli/stdio"
)

// DeleteCommand is "warren delete" with the subcommands for queues and exchanges.
func DeleteCommand() *cobra.Command {
	return command.NewGroup(&cobra.Command{
		Use:   "delete (queue | exchange) NAME",
		Short: "Delete a queue with its messages, or an exchange",
	}, deleteQueueCommand(), deleteExchangeCommand())
}

func deleteQueueCommand() *cobra.Command {
	var to connect.Target
	var ifUnused, ifEmpty, ifExists bool
	cmd := &cobra.Command{
		Use:   "queue NAME",
		Short: "Delete a queue with its messages",
		Long: `Delete queue deletes a queue and every message in it. If there is no such queue, the
command fails, because the name may be mistyped. With --if-exists it succeeds.`,
		Example: `  warren delete queue orders
  warren delete queue orders --if-empty --if-unused`,
		Args: command.ExactArgs("NAME"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return to.WithClient(cmd, func(c *connect.Client) error {
				if _, err := c.Channel.QueueDeclarePassive(args[0], false, false, false, false, nil); err != nil {
					return notThere(cmd, c, err, "queue", args[0], ifExists)
				}
				n, err := c.Channel.QueueDelete(args[0], ifUnused, ifEmpty, false)
				if err != nil {
					return c.Explain(err)
				}
				_, err = fmt.Fprintf(cmd.OutOrStdout(), "queue %s deleted with %s\n", args[0], stdio.Count(n, "message"))
				return err
			})
		},
	}
	cmd.Flags().BoolVar(&ifUnused, "if-unused", false, "fail if the queue has consumers")
	cmd.Flags().BoolVar(&ifEmpty, "if-empty", false, "fail if the queue has messages")
	cmd.Flags().BoolVar(&ifExists, "if-exists", false, "do not fail if there is no such queue")
	to.AddFlags(cmd)
	return cmd
}

func deleteExchangeCommand() *cobra.Command {
	var to connect.Target
	var ifUnused, ifExists bool
	cmd := &cobra.Command{
		Use:   "exchange NAME",
		Short: "Delete an exchange with its bindings",
		Long: `Delete exchange deletes an exchange and its bindings. If there is no such exchange, the
command fails, because the name may be mistyped. With --if-exists it succeeds.`,
		Example: `  warren delete exchange events --if-unused`,
		Args:    command.ExactArgs("NAME"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return to.WithClient(cmd, func(c *connect.Client) error {
				if err := c.Channel.ExchangeDeclarePassive(args[0], amqp.ExchangeDirect, false, false, false, false, nil); err != nil {
					return notThere(cmd, c, err, "exchange", args[0], ifExists)
				}
				if err := c.Channel.ExchangeDelete(args[0], ifUnused, false); err != nil {
					return c.Explain(err)
				}
				_, err := fmt.Fprintf(cmd.OutOrStdout(), "exchange %s deleted\n", args[0])
				return err
			})
		},
	}
	cmd.Flags().BoolVar(&ifUnused, "if-unused", false, "fail if anything is bound to the exchange")
	cmd.Flags().BoolVar(&ifExists, "if-exists", false, "do not fail if there is no such exchange")
	to.AddFlags(cmd)
	return cmd
}

// notThere reports the failure of a passive declare. In the protocol, deleting a queue or exchange
// that does not exist succeeds, so without that check a mistyped name would look like a deletion.
func notThere(cmd *cobra.Command, c *connect.Client, failed error, kind, name string, allowed bool) error {
	if server, ok := errors.AsType[*amqp.Error](failed); !ok || !server.Server || server.Code != amqp.NotFound {
		return c.Explain(failed)
	}
	if !allowed {
		return fmt.Errorf("there is no %s %s (with --if-exists this is not an error)", kind, name)
	}
	_, err := fmt.Fprintf(cmd.OutOrStdout(), "%s %s does not exist\n", kind, name)
	return err
}
