package dlq

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/warrenmq/warren/internal/cli/command"
	"github.com/warrenmq/warren/internal/cli/stdio"
	"github.com/warrenmq/warren/reliable"
)

func exportCommand() *cobra.Command {
	l := &listing{}
	var path string
	cmd := &cobra.Command{
		Use:   "export QUEUE",
		Short: "Write dead letters as JSON lines, and leave them in their queue",
		Long: `Export writes dead letters as JSON, one per line, oldest first. Nothing is lost: import
restores the exact body, exchange, routing key, properties and headers. A body that is not
UTF-8 is written as base64. The dead letters stay in the queue; purge removes them.`,
		Example: `  warren dlq export orders.dlq --output orders.jsonl
  warren dlq export orders.dlq --reason attempts | jq -r .error | sort | uniq -c
  warren dlq export orders.dlq | warren dlq import orders.dlq --url amqp://guest:guest@other/`,
		Args: command.ExactArgs("QUEUE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if path == "" {
				if cmd.Flags().Changed("output") {
					return command.Usagef(cmd, "--output is empty")
				}
				out := cmd.OutOrStdout()
				return stdio.WhileRead(cmd, []io.Writer{out}, func() error { return l.export(cmd, args[0], out) })
			}
			file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
			if errors.Is(err, os.ErrExist) {
				return fmt.Errorf("--output: %s already exists and is not overwritten: choose another name", path)
			} else if err != nil {
				return fmt.Errorf("--output: %w", err)
			}
			err = l.export(cmd, args[0], file)
			if err == nil {
				err = file.Sync()
			}
			written, _ := file.Seek(0, io.SeekCurrent)
			if err = errors.Join(err, file.Close()); err != nil && written == 0 {
				os.Remove(path) // it would pass for the export of an empty queue, and be in the way of the next try
			}
			return err
		},
	}
	cmd.Flags().StringVarP(&path, "output", "o", "", "file to write to instead of stdout; it must not exist yet")
	l.addFlags(cmd, 0)
	return cmd
}

func (l *listing) export(cmd *cobra.Command, queue string, to io.Writer) error {
	out := bufio.NewWriter(to)
	_, err := l.scan(cmd, queue, lineWriter(out))
	return errors.Join(err, out.Flush())
}

// importing is the import command with its flags.
type importing struct {
	letters
	path   string
	dryRun bool
}

func importCommand() *cobra.Command {
	i := &importing{}
	cmd := &cobra.Command{
		Use:   "import QUEUE",
		Short: "Put exported dead letters into a dead-letter queue",
		Long: `Import publishes exported dead letters to a queue, and waits until the broker has
confirmed each of them. They keep their reason and history, so redrive can send them
to the work queue that they came from.

Import stops at the first line that is wrong or cannot be published, and names it. The
lines before it are then in the queue. If you import a line twice, it is there twice.`,
		Example: `  warren dlq import orders.dlq --file orders.jsonl
  warren dlq import orders.dlq --file orders.jsonl --dry-run`,
		Args: command.ExactArgs("QUEUE"),
		RunE: func(cmd *cobra.Command, args []string) error { return i.run(cmd, args[0]) },
	}
	cmd.Flags().StringVarP(&i.path, "file", "f", "", "file to read instead of stdin")
	cmd.Flags().BoolVar(&i.dryRun, "dry-run", false, "only check that every line can be read; needs no broker")
	i.jsonFlag(cmd, "print a JSON object, for programs")
	i.Target.AddFlags(cmd)
	return cmd
}

func (i *importing) run(cmd *cobra.Command, queue string) error {
	in := cmd.InOrStdin()
	switch {
	case i.path == "" && cmd.Flags().Changed("file"):
		return command.Usagef(cmd, "--file is empty")
	case i.path != "":
		file, err := os.Open(i.path)
		if err != nil {
			return fmt.Errorf("--file: %w", err)
		}
		defer file.Close()
		in = file
	}
	in = &interruptible{lines: stdio.ReadLines(cmd.Context(), in, '\n'), ctx: cmd.Context()}
	if i.dryRun {
		return i.check(cmd, queue, in)
	}
	return i.with(cmd, queue, func(ctx context.Context, d *reliable.DeadLetters) error {
		done, err := d.Import(ctx, in)
		r := reportOf(queue, done, false, err)
		r.Scanned = 0 // an import does not look at any dead letters
		if err != nil && done.Scanned == 0 {
			return err
		}
		perr := r.print(cmd, i.asJSON, "imported", "")
		if err != nil {
			return err
		}
		return perr
	})
}

// check reads all lines in the same way as the import.
func (i *importing) check(cmd *cobra.Command, queue string, in io.Reader) error {
	r := &Report{Queue: queue, DryRun: true}
	for _, err := range reliable.ReadDeadLetters(in) {
		switch {
		case cmd.Context().Err() != nil:
			return command.ErrInterrupted
		case err != nil:
			return errors.New(inLine(strings.ReplaceAll(err.Error(), "reliable: ", "")))
		}
		r.Done++
	}
	return r.print(cmd, i.asJSON, "", "could be imported")
}

// interruptible reads lines until the command ends, because reading stdin directly cannot
// be interrupted.
type interruptible struct {
	lines <-chan stdio.Line
	ctx   context.Context
	rest  []byte
}

func (i *interruptible) Read(p []byte) (int, error) {
	if len(i.rest) == 0 {
		select {
		case l, more := <-i.lines:
			switch {
			case !more:
				return 0, io.EOF
			case l.Err != nil:
				return 0, l.Err
			}
			i.rest = append(l.Data, '\n')
		case <-i.ctx.Done():
			return 0, context.Cause(i.ctx)
		}
	}
	n := copy(p, i.rest)
	i.rest = i.rest[n:]
	return n, nil
}
