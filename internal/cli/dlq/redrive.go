package dlq

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/warrenmq/warren/internal/cli/command"
	"github.com/warrenmq/warren/internal/cli/connect"
	"github.com/warrenmq/warren/reliable"
)

// redriving is the redrive command with its flags.
type redriving struct {
	letters
	chosen
	options             reliable.RedriveOptions
	toExchange, toKey   string
	setExchange, setKey bool
	all                 bool
	aimed               targets
}

func redriveCommand() *cobra.Command {
	r := &redriving{aimed: targets{}}
	cmd := &cobra.Command{
		Use:   "redrive QUEUE",
		Short: "Send dead letters back to their work queues, to be handled again",
		Long: `Redrive publishes dead letters again with their original body, properties and headers. It
removes each from the queue once its target queue has stored the message. By default that
is the work queue it came from, and its attempts start from zero. On WarrenMQ, consumers
see the original exchange and routing key. What a broker cannot keep is named in a
warning before the first such message is sent, and by --dry-run.

Choose dead letters with filters, or send all with --all. If there is no dead letter with
a given --id, the command fails.

A dead letter that cannot be sent stays in the queue, and the command exits with status
1. If you interrupt it, it waits for the confirms that are still missing. If one does not
arrive, that message may be in both queues, with the same id.`,
		Example: `  warren dlq redrive orders.dlq --all --dry-run
  warren dlq redrive orders.dlq --error 'connection refused' --rate 50
  warren dlq redrive orders.dlq --id 01998f2e-7c1b-7d3a-b2a0-5d7f9e1c0a44 --to-queue orders.repair
  warren dlq redrive wrn.v1.lost --from-queue invoices --to-exchange events --to-key invoice.late`,
		Args: command.ExactArgs("QUEUE"),
		RunE: func(cmd *cobra.Command, args []string) error { return r.run(cmd, args[0]) },
	}
	f, o := cmd.Flags(), &r.options
	f.BoolVar(&o.DryRun, "dry-run", false, "only show what would be sent, and where")
	f.BoolVar(&r.all, "all", false, "send all dead letters in the queue")
	f.IntVar(&o.Limit, "limit", 0, "send at most this many (default: all that match)")
	f.Float64Var(&o.PerSecond, "rate", 0, "send at most this many per second (default: as fast as the broker confirms)")
	f.StringVar(&o.To, "to-queue", "", "send to this queue instead of the original one")
	f.BoolVar(&o.ToOrigin, "to-origin", false, "publish to the original exchange with the original routing key: all queues bound there get it again")
	f.StringVar(&r.toExchange, "to-exchange", "", "publish to this exchange, with the original routing key or --to-key")
	f.StringVar(&r.toKey, "to-key", "", "publish with this routing key, to the original exchange or --to-exchange")
	f.BoolVar(&o.KeepAttempts, "keep-attempts", false, "keep the number of attempts: one more failure may be the last")
	f.BoolVar(&o.Duplicates, "duplicates", false, "if the queue holds copies of a dead letter, send all of them (default: send one and remove the others)")
	f.BoolVar(&o.NewIDs, "new-id", false, "assign new ids, for consumers that skip ids they have already handled")
	r.jsonFlag(cmd, "print a JSON object, for programs")
	r.chosen.addFlags(cmd)
	r.addReadingFlags(cmd)
	return cmd
}

func (r *redriving) run(cmd *cobra.Command, queue string) error {
	o := &r.options
	r.setExchange, r.setKey = cmd.Flags().Changed("to-exchange"), cmd.Flags().Changed("to-key")
	switch {
	case cmd.Flags().Changed("to-queue") && o.To == "":
		return command.Usagef(cmd, "--to-queue is empty")
	case o.To != "" && (o.ToOrigin || r.setExchange || r.setKey):
		return command.Usagef(cmd, "give either --to-queue, or --to-origin, --to-exchange and --to-key")
	case o.To == queue:
		return command.Usagef(cmd, "--to-queue is the queue that the dead letters are already in")
	case o.PerSecond < 0 || o.PerSecond == 0 && cmd.Flags().Changed("rate"):
		return command.Usagef(cmd, "--rate must be above 0")
	}
	if err := checkLimit(cmd, o.Limit); err != nil {
		return err
	}
	if err := r.need(cmd, "redrive", "--error", r.all); err != nil {
		return err
	}
	f, err := r.filter(cmd)
	if err != nil {
		return err
	}
	o.ToOrigin = o.ToOrigin || r.setExchange || r.setKey
	o.Grace = connect.EndGrace
	o.Edit = r.edit
	return r.with(cmd, queue, func(ctx context.Context, d *reliable.DeadLetters) error {
		done, err := d.Redrive(ctx, f, *o)
		report := reportOf(queue, done, o.DryRun, err)
		if o.DryRun {
			report.Targets = r.aimed
		}
		if err != nil && done.Scanned == 0 {
			return err
		}
		if perr := report.print(cmd, r.asJSON, "sent back", "would be sent back"); err == nil {
			err = perr
		}
		if err == nil {
			err = r.missing(queue, done.Matched, o.Limit)
		}
		return err
	})
}

// edit changes the destination of a dead letter, and counts it.
func (r *redriving) edit(d *reliable.DeadLetter) {
	if r.setExchange {
		d.Exchange = r.toExchange
	}
	if r.setKey {
		d.Key = r.toKey
	}
	switch {
	case r.options.To != "":
		r.aimed.add("queue " + r.options.To)
	case r.options.ToOrigin:
		r.aimed.add(fmt.Sprintf("exchange %q with key %q", d.Exchange, d.Key))
	case d.Queue != "":
		r.aimed.add("queue " + d.Queue)
	}
}

// targets counts the dead letters by destination.
type targets map[string]int

// maxTargets limits the number of destinations that are counted separately.
const maxTargets = 100

func (t targets) add(place string) {
	if _, known := t[place]; !known && len(t) >= maxTargets {
		place = "other places"
	}
	t[place]++
}

func (t targets) text() string {
	var b strings.Builder
	for _, place := range slices.Sorted(maps.Keys(t)) {
		fmt.Fprintf(&b, "  %d to %s\n", t[place], inLine(place))
	}
	return b.String()
}

// purging is the purge command of dlq with its flags.
type purging struct {
	letters
	chosen
	limit       int
	dryRun, all bool
}

func purgeCommand() *cobra.Command {
	p := &purging{}
	cmd := &cobra.Command{
		Use:   "purge QUEUE",
		Short: "Remove dead letters for good",
		Long: `Purge removes the dead letters that match the filters, or all of them with --all. This
cannot be undone, so export them first if you may need them. On RabbitMQ it can also remove
matching dead letters that arrive while it runs.`,
		Example: `  warren dlq purge orders.dlq --older-than 720h --dry-run
  warren dlq purge orders.dlq --reason unreadable
  warren dlq purge orders.dlq --all`,
		Args: command.ExactArgs("QUEUE"),
		RunE: func(cmd *cobra.Command, args []string) error { return p.run(cmd, args[0]) },
	}
	f := cmd.Flags()
	f.BoolVar(&p.dryRun, "dry-run", false, "only show what would be removed")
	f.BoolVar(&p.all, "all", false, "remove all dead letters in the queue")
	f.IntVar(&p.limit, "limit", 0, "remove at most this many (default: all that match)")
	p.jsonFlag(cmd, "print a JSON object, for programs")
	p.chosen.addFlags(cmd)
	p.addReadingFlags(cmd)
	return cmd
}

func (p *purging) run(cmd *cobra.Command, queue string) error {
	if err := p.need(cmd, "purge", "--older-than", p.all); err != nil {
		return err
	}
	if err := checkLimit(cmd, p.limit); err != nil {
		return err
	}
	f, err := p.filter(cmd)
	if err != nil {
		return err
	}
	return p.with(cmd, queue, func(ctx context.Context, d *reliable.DeadLetters) error {
		done, err := d.Purge(ctx, f, reliable.PurgeOptions{Limit: p.limit, DryRun: p.dryRun})
		if err != nil && done.Scanned == 0 {
			return err
		}
		if perr := reportOf(queue, done, p.dryRun, err).print(cmd, p.asJSON, "removed", "would be removed"); err == nil {
			err = perr
		}
		if err == nil {
			err = p.missing(queue, done.Matched, p.limit)
		}
		return err
	})
}
