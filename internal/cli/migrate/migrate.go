package migrate

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
	"github.com/spf13/cobra"

	"github.com/warrenmq/warren/internal/cli/command"
	"github.com/warrenmq/warren/internal/cli/stdio"
)

type options struct {
	from, to    side
	vhost       string
	queues      []string
	definitions bool
	dryRun      bool
	follow      bool
	allowMemory bool
	allowExpiry bool
	patience    time.Duration
}

// Command is "warren migrate".
func Command() *cobra.Command {
	var o options
	cmd := &cobra.Command{
		Use:   "migrate --from URL --to URL",
		Short: "Move definitions and messages from one broker to another, such as RabbitMQ",
		Long: `Migrate copies all definitions from one broker to another, and then moves the messages
in its queues. Each of the two can be RabbitMQ or WarrenMQ, so you can also migrate back.

Migrate removes a message from the source only after the target has stored it. No
message is lost, and each queue keeps its order. If the command is interrupted, run it
again to continue. Up to 500 messages of each queue may then be duplicated.

Switch the publishers to the new broker first, and stop the consumers of the old one.
Streams, exclusive queues, and messages that are unacknowledged or wait for a retry are not
moved, but counted. Delayed messages are moved between two WarrenMQs. --dry-run only shows
what there is to move, and what consumers will see differently.

Exit status: 0 everything was moved, 1 something was left, 2 the command line is wrong.`,
		Example: `  warren migrate --from amqp://admin:secret@rabbit --to amqp://admin:secret@warren --dry-run
  warren migrate --from amqp://admin:secret@rabbit --to amqp://admin:secret@warren
  warren migrate --from amqp://admin:secret@warren --to amqp://admin:secret@rabbit      # and back
  warren migrate --from amqp://rabbit --to amqp://warren --queue orders --follow`,
		Args: command.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return run(cmd, &o) },
	}
	f := cmd.Flags()
	f.SortFlags = false
	f.StringVar(&o.from.url, "from", "", "`URL` of the broker to empty, amqp:// or amqps://")
	f.StringVar(&o.to.url, "to", "", "`URL` of the broker to fill")
	f.StringVar(&o.from.api, "from-api", "", "`URL` of the management API of --from (default port 15672 of its host)")
	f.StringVar(&o.to.api, "to-api", "", "`URL` of the management API of --to")
	f.StringVar(&o.vhost, "vhost", "", "only this virtual host (default all)")
	f.StringArrayVar(&o.queues, "queue", nil, "only this queue; repeat for more")
	f.BoolVar(&o.definitions, "definitions", true, "copy definitions first; use --definitions=false if the target already has them")
	f.BoolVar(&o.dryRun, "dry-run", false, "change nothing, only show what there is to move")
	f.BoolVar(&o.follow, "follow", false, "keep moving new messages until interrupted")
	f.DurationVar(&o.patience, "patience", 30*time.Second, "how long to wait for room in a full queue of the target; with --follow there is no limit")
	f.BoolVar(&o.allowMemory, "allow-memory-target", false, "move messages to a WarrenMQ without a data directory, which loses them when it stops")
	f.BoolVar(&o.allowExpiry, "allow-expiry", false, "move messages to queues in which they expire sooner than at the source")
	return cmd
}

func run(cmd *cobra.Command, o *options) error {
	if o.from.url == "" || o.to.url == "" {
		return command.Usagef(cmd, "--from and --to are both needed")
	}
	if o.patience < 0 {
		return command.Usagef(cmd, "--patience cannot be negative")
	}
	o.from.flag, o.to.flag = "--from", "--to"
	for _, s := range []*side{&o.from, &o.to} {
		if err := s.connect(cmd); err != nil {
			return err
		}
		defer s.close()
	}
	ctx, out := cmd.Context(), cmd.OutOrStdout()
	if err := o.check(ctx); err != nil {
		return err
	}
	all, err := o.from.count(ctx, o.vhost, o.dryRun)
	if err != nil {
		return err
	}
	for _, name := range o.queues {
		if !slices.ContainsFunc(all, func(q stock) bool { return q.name == name && !q.exchange }) {
			return fmt.Errorf("--queue: %s has no queue %q", o.from.client.Address(), name)
		}
	}
	m := &migration{options: o, stderr: stdio.Locked(cmd.ErrOrStderr())}
	m.update(all)
	for _, line := range o.changes() {
		fmt.Fprintln(out, "note:", line)
	}
	if o.definitions {
		if err := copyDefinitions(cmd, o); err != nil {
			return err
		}
	}
	o.to.changed = time.Now()
	if o.dryRun {
		if !o.definitions { // otherwise the target is not yet as it will be
			if _, err := m.plan(ctx); err != nil {
				return err
			}
		}
		return m.preview(out)
	}
	if err := m.run(ctx); err != nil {
		return err
	}
	return m.report(out)
}

// text returns an error in the broker's words, if it comes from the broker.
func text(err error) string {
	var said *amqp.Error
	if errors.As(err, &said) {
		return strings.Replace(err.Error(), said.Error(), fmt.Sprintf("%s (%d)", said.Reason, said.Code), 1)
	}
	return err.Error()
}
