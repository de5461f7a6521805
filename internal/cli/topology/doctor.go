package topology

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/warrenmq/warren/internal/cli/command"
	"github.com/warrenmq/warren/internal/cli/connect"
	"github.com/warrenmq/warren/internal/cli/stdio"
	"github.com/warrenmq/warren/internal/client/doctor"
	"github.com/warrenmq/warren/internal/client/mgmtclient"
	"github.com/warrenmq/warren/internal/platform/clock"
	"github.com/warrenmq/warren/internal/platform/suggest"
)

// examine has the flags of doctor.
type examine struct {
	from     connect.API
	to       connect.Target
	vhost    string
	interval time.Duration
	sample   int
	asJSON   bool
	options  doctor.Options
}

// CheckSource reports the features of a running RabbitMQ that would not work on WarrenMQ.
type CheckSource func(cmd *cobra.Command, url string, to connect.Target, asJSON bool) error

// DoctorCommand is "warren doctor". With --source it calls checkSource instead.
func DoctorCommand(checkSource CheckSource) *cobra.Command {
	var e examine
	var source string
	cmd := &cobra.Command{
		Use:   "doctor [QUEUE...]",
		Short: "Find common mistakes on a running broker, and say how to fix them",
		Long: `Doctor checks a broker for settings and states in which messages can be lost, handled
twice, or get stuck: consumers that acknowledge too early, publishers without confirms,
queues without a dead-letter exchange, queues that nobody consumes, and more. For each
finding it says what it saw, what can go wrong, and which command or change to your
program fixes it.

It reads the management API (--api) twice, --interval apart, to see which queues grow. If
you name queues and leave out --api, it checks these queues over AMQP. It then sees only
some of their properties, and says what it could not check. It changes nothing, unless you give
--sample. Then it takes messages from the head of the queues and puts them back. This
marks them redelivered, and may count against the delivery limit of the queue.

With --source, it reads the management API of a running RabbitMQ instead, and lists what
that broker uses and WarrenMQ does not have.

Exit status: 0 no findings, 1 findings, 2 the broker could not be checked.`,
		Example: `  warren doctor
  warren doctor --api http://broker:15672 --url amqp://monitor:secret@broker --vhost shop --handler-timeout 45m
  warren doctor --api http://localhost:15672 --json | jq '.findings[] | select(.severity == "loss")'
  warren doctor orders orders.dlq --sample 20
  warren doctor --source http://admin:secret@rabbit:15672`,
		Args: command.NamesOnly,
		RunE: func(cmd *cobra.Command, names []string) error {
			if source != "" {
				if len(names) > 0 {
					return command.Usagef(cmd, "--source checks a whole broker, so leave out the names of queues")
				}
				return checkSource(cmd, source, e.to, e.asJSON)
			}
			e.options.Queues = names
			report, err := e.report(cmd)
			if err != nil {
				return command.NotSeen(err)
			}
			if e.asJSON {
				err = stdio.WriteJSON(cmd.OutOrStdout(), report)
			} else {
				_, err = fmt.Fprint(cmd.OutOrStdout(), report.Text())
			}
			if err == nil && len(report.Findings) > 0 {
				return command.ErrReported
			}
			return err
		},
	}
	f := cmd.Flags()
	e.from.AddFlags(cmd, "doctor reads from it (default without names of queues: $"+connect.APIEnv+", else the usual port on the host of --url)")
	f.StringVar(&e.vhost, "vhost", "", "only this virtual host, with --api (default: all that the user can access)")
	f.DurationVar(&e.interval, "interval", 6*time.Second, "time between the two readings, 0 for a single one; RabbitMQ's figures are up to 5s old")
	f.DurationVar(&e.options.HandlerTimeout, "handler-timeout", 0, "how long your handlers may take; doctor compares this with the server's acknowledgement timeout")
	f.IntVar(&e.options.Backlog, "backlog", 1000, "report a growing queue if it has at least this many ready messages")
	f.IntVar(&e.sample, "sample", 0, fmt.Sprintf("read this many messages of each queue, at most %d; this marks them redelivered", doctor.MaxSample))
	f.BoolVar(&e.asJSON, "json", false, "print a JSON object, for programs")
	f.StringVar(&source, "source", "", "management API of a RabbitMQ: list what it uses that would not work on WarrenMQ")
	e.to.AddFlags(cmd)
	return stdio.Streaming(cmd)
}

func (e *examine) report(cmd *cobra.Command) (*doctor.Report, error) {
	switch {
	case e.interval < 0 || e.interval > time.Hour:
		return nil, command.Usagef(cmd, "--interval must be from 0 to 1h")
	case e.sample < 0 || e.sample > doctor.MaxSample:
		return nil, command.Usagef(cmd, "--sample must be from 0 to %d", doctor.MaxSample)
	case e.options.Backlog < 1:
		return nil, command.Usagef(cmd, "--backlog must be at least 1")
	case e.options.HandlerTimeout < 0:
		return nil, command.Usagef(cmd, "--handler-timeout cannot be negative")
	}
	e.options.Interval, e.options.Sampled = e.interval, e.sample > 0
	client := e.from.Client
	if len(e.options.Queues) == 0 {
		client = e.from.AlwaysClient // AMQP cannot list queues
	}
	c, uri, err := client(cmd, &e.to)
	if err != nil {
		return nil, err
	}
	e.options.Broker = e.to.Suggestions(uri)
	if c != nil {
		defer c.Close()
		if !e.to.Named() || c.Host() != uri.Host {
			port, secure, err := c.AMQPPort(cmd.Context(), strings.HasPrefix(c.Address(), "https://"))
			if err != nil {
				return nil, err
			}
			e.options.Broker.URL = suggest.BehindAPI(c.Address(), c.User(), secure, port).URL
		}
		e.options.Broker.API, e.options.Broker.Guessed = c.Address(), true // the findings are about the broker of the API
		return e.throughAPI(cmd.Context(), c)
	}
	if cmd.Flags().Changed("vhost") {
		return nil, command.Usagef(cmd, "--vhost goes with --api; over AMQP the virtual host is that of --url")
	}
	return e.overAMQP(cmd, uri.Vhost)
}

func (e *examine) throughAPI(ctx context.Context, c *mgmtclient.Client) (*doctor.Report, error) {
	first, err := doctor.LookAt(ctx, c, e.vhost)
	if err != nil {
		return nil, err
	}
	for _, name := range e.options.Queues {
		known := false
		for i := range first.Queues {
			known = known || first.Queues[i].Name == name
		}
		if !known {
			return nil, fmt.Errorf("there is no queue %s that the user may see", name)
		}
	}
	var second *doctor.Look
	if e.interval > 0 {
		if clock.Sleep(ctx, e.interval) != nil {
			return nil, command.ErrInterrupted
		}
		if second, err = doctor.LookAt(ctx, c, e.vhost); err != nil {
			return nil, err
		}
	}
	if e.sample > 0 {
		if err := doctor.Sample(ctx, c, first, &e.options, e.sample); err != nil {
			return nil, err
		}
	}
	return doctor.Examine(first, second, e.options), nil
}

func (e *examine) overAMQP(cmd *cobra.Command, vhost string) (report *doctor.Report, err error) {
	err = e.to.WithClient(cmd, func(c *connect.Client) error {
		first, err := doctor.LookOverAMQP(c.Conn, vhost, &e.options, e.sample)
		if err != nil {
			return err
		}
		var second *doctor.Look
		if e.interval > 0 {
			if clock.Sleep(cmd.Context(), e.interval) != nil {
				return command.ErrInterrupted
			}
			if second, err = doctor.LookOverAMQP(c.Conn, vhost, &e.options, 0); err != nil {
				return err
			}
		}
		report, err = doctor.ExamineOverAMQP(c.Conn, vhost, first, second, e.options)
		return err
	})
	return report, err
}
