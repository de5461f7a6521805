package dlq

import (
	"context"
	"errors"
	"fmt"
	"strings"

	amqp "github.com/rabbitmq/amqp091-go"
	"github.com/spf13/cobra"

	"github.com/warrenmq/warren/internal/cli/command"
	"github.com/warrenmq/warren/internal/cli/connect"
	"github.com/warrenmq/warren/internal/cli/stdio"
	"github.com/warrenmq/warren/internal/platform/wrongport"
	"github.com/warrenmq/warren/reliable"
)

// Command is "warren dlq" with all commands under it.
func Command() *cobra.Command {
	return command.NewGroup(&cobra.Command{
		Use:   "dlq (ls | show | redrive | purge | export | import)",
		Short: "List dead letters, send them back, remove or move them",
		Long: `Dlq works on dead-letter queues: those of package reliable, which record why each
message failed, and any other queue that a dead-letter exchange leads to.

The commands work on the given queue, over AMQP. To read messages, they have to take
them and put them back. Meanwhile no consumer gets these messages, and afterwards they
are marked redelivered. RabbitMQ before 4.3 counts each read against the queue's delivery
limit, so the commands refuse to read a queue there if its management API shows a limit.
Ctrl-C loses nothing: unsettled messages go back.`,
	}, listCommand(), showCommand(), redriveCommand(), purgeCommand(), exportCommand(), importCommand())
}

// letters has the flags of all commands that work on one queue of dead letters.
type letters struct {
	connect.Target
	asJSON      bool
	reads       bool // the command takes messages from the queue
	ignoreLimit bool
}

// with runs do on the queue and closes the connection afterwards. Its errors contain the
// server's explanation. If the command was interrupted, the error is "interrupted".
func (l *letters) with(cmd *cobra.Command, queue string, do func(context.Context, *reliable.DeadLetters) error) error {
	raw, uri, tlsConfig, err := l.Resolve(cmd)
	if err != nil {
		return err
	}
	ctx := cmd.Context()
	transport := reliable.Transport{URLs: []string{raw}, TLS: tlsConfig}
	c, err := reliable.Open(ctx, transport, reliable.Config{Name: cmd.CommandPath(), ConnectTimeout: l.Timeout, Passive: true})
	if err == nil {
		d := c.DeadLettersIn(queue).OnWarning(func(text string) { warn(cmd, text) })
		if l.reads {
			d, err = l.harmless(cmd, c.Health().Server, d)
		}
		if err == nil {
			err = do(ctx, d)
		}
		closing, cancel := context.WithTimeout(context.WithoutCancel(ctx), connect.EndGrace)
		defer cancel()
		if cerr := c.Close(closing); err == nil {
			err = cerr
		}
	} else {
		var wrong *wrongport.Error
		short := fmt.Errorf("cannot connect to %s: %s", connect.DisplayAddress(uri), reason(l.DialError(err)))
		if errors.As(err, &wrong) {
			short = &wrongport.Error{Err: short, Hint: wrong.Hint}
		}
		err = short
	}
	var usage *command.UsageError
	var server *amqp.Error
	var publish *reliable.PublishError
	switch {
	case err == nil, errors.As(err, &usage), errors.Is(err, command.ErrReported), errors.Is(err, errNoLetters), stdio.IsReaderGone(err):
		return err
	case ctx.Err() != nil:
		return command.ErrInterrupted
	case errors.As(err, &publish):
		return errors.New(unsentText(err))
	case errors.As(err, &server) && server.Server:
		return errors.New(inLine(connect.ReplyText(server)))
	case errors.As(err, &server):
		return fmt.Errorf("lost the connection to %s: %s; nothing is lost, run it again", connect.DisplayAddress(uri), server.Reason)
	}
	if _, hinted := errors.AsType[*wrongport.Error](err); hinted { // it may have several lines, and no text of other users
		return err
	}
	return errors.New(inLine(strings.ReplaceAll(err.Error(), "reliable: ", "")))
}

// warn tells the user something that does not make the command fail.
func warn(cmd *cobra.Command, text string) {
	fmt.Fprintf(cmd.ErrOrStderr(), "warren: warning: %s\n", inLine(text))
}

// reason returns an error without the address, which is named elsewhere.
func reason(err error) string {
	text := err.Error()
	if _, rest, names := strings.Cut(text, "cannot connect to "); names {
		_, text, _ = strings.Cut(rest, ": ")
	}
	return text
}

// unsentText says in the broker's words why a dead letter could not be published.
func unsentText(err error) string {
	var e *reliable.PublishError
	text := strings.ReplaceAll(err.Error(), "reliable: ", "")
	if !errors.As(err, &e) {
		return inLine(strings.ReplaceAll(text, "set RedriveOptions.To", "choose a target with --to-queue"))
	}
	to := fmt.Sprintf("exchange %q with key %q", e.Exchange, e.Key)
	if e.Exchange == "" {
		to = fmt.Sprintf("queue %q", e.Key)
	}
	text = fmt.Sprintf("dead letter %s to %s: %s", cell(e.ID, 100), to, e.Kind)
	var server *amqp.Error
	switch {
	case errors.As(e.Cause, &server) && server.Code == amqp.NoRoute:
		text += ": no queue takes it"
	case errors.As(e.Cause, &server):
		text += ": " + connect.ReplyText(server)
	case e.Cause != nil:
		text += ": " + e.Cause.Error()
	}
	return inLine(text)
}

// Report is the summary that redrive, purge, export and import print at the end.
type Report struct {
	Queue      string   `json:"queue"`
	Scanned    int      `json:"scanned"`
	Matched    int      `json:"matched"`
	Done       int      `json:"done"`
	Failed     int      `json:"failed"`
	Duplicates int      `json:"duplicates"`
	DryRun     bool     `json:"dry_run,omitempty"`
	Broken     bool     `json:"broken_off,omitempty"` // the command stopped early, and the other numbers are what it had done by then
	Errors     []string `json:"errors,omitempty"`
	Targets    targets  `json:"targets,omitempty"`
}

// reportOf converts a report of package reliable.
func reportOf(queue string, r reliable.Report, dryRun bool, err error) *Report {
	out := &Report{Queue: queue, Scanned: r.Scanned, Matched: r.Matched, Done: r.Done, Failed: r.Failed,
		Duplicates: r.Duplicates, DryRun: dryRun, Broken: err != nil}
	for _, e := range r.Errors {
		out.Errors = append(out.Errors, unsentText(e))
	}
	return out
}

// print prints the report. done says what happened to the dead letters, and will what
// would happen to them in a dry run. Failures go to stderr, one per line.
func (r *Report) print(cmd *cobra.Command, asJSON bool, done, will string) error {
	for _, text := range r.Errors {
		fmt.Fprintf(cmd.ErrOrStderr(), "warren: %s\n", text)
	}
	if more := r.Failed - len(r.Errors); more > 0 && len(r.Errors) > 0 {
		fmt.Fprintf(cmd.ErrOrStderr(), "warren: and %s more\n", stdio.Count(more, "failure"))
	}
	if asJSON {
		if err := stdio.WriteJSON(jsonOutput{cmd.OutOrStdout()}, r); err != nil {
			return err
		}
	} else if _, err := fmt.Fprint(cmd.OutOrStdout(), r.text(done, will)); err != nil {
		return err
	}
	if r.Failed > 0 {
		return command.ErrReported
	}
	return nil
}

func (r *Report) text(done, will string) string {
	verb := done
	if r.DryRun {
		verb = will
	}
	text := fmt.Sprintf("%s: %s %s", inLine(r.Queue), stdio.Count(r.Done, "dead letter"), verb)
	if r.Scanned > 0 {
		text += fmt.Sprintf(", %d read", r.Scanned)
	}
	if r.Duplicates > 0 {
		text += fmt.Sprintf(", %s %s", stdio.Count(r.Duplicates, "duplicate"), map[bool]string{false: "removed", true: "would be removed"}[r.DryRun])
	}
	if r.Failed > 0 {
		text += fmt.Sprintf(", %d failed and stay", r.Failed)
	}
	switch {
	case r.Broken && r.Scanned > 0:
		text += "; stopped early, the others stay"
	case r.Broken:
		text += "; stopped early"
	case r.DryRun && r.Scanned > 0:
		text += "; nothing was changed, except that they are now marked redelivered"
	}
	return text + "\n" + r.Targets.text()
}

// jsonFlag adds --json.
func (l *letters) jsonFlag(cmd *cobra.Command, what string) {
	cmd.Flags().BoolVar(&l.asJSON, "json", false, what)
}

// checkLimit refuses limits that make no sense.
func checkLimit(cmd *cobra.Command, limit int) error {
	if limit < 0 || limit == 0 && cmd.Flags().Changed("limit") {
		return command.Usagef(cmd, "--limit must be at least 1; without it there is no limit")
	}
	return nil
}
