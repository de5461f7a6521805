package dlq

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/warrenmq/warren/internal/cli/command"
	"github.com/warrenmq/warren/internal/cli/connect"
	"github.com/warrenmq/warren/internal/cli/stdio"
	"github.com/warrenmq/warren/reliable"
)

// listing has the flags of ls, show and export.
type listing struct {
	letters
	chosen
	limit int
}

func (l *listing) addFlags(cmd *cobra.Command, limit int) {
	cmd.Flags().IntVar(&l.limit, "limit", limit, "maximum number; 0 for all")
	l.chosen.addFlags(cmd)
	l.addReadingFlags(cmd)
}

// scan calls each for the selected dead letters, oldest first. At the end it reports how
// looking at them has affected them.
func (l *listing) scan(cmd *cobra.Command, queue string, each func(*reliable.DeadLetter) error) (shown int, err error) {
	if l.limit < 0 {
		return 0, command.Usagef(cmd, "--limit cannot be negative")
	}
	f, err := l.filter(cmd)
	if err != nil {
		return 0, err
	}
	err = l.with(cmd, queue, func(ctx context.Context, d *reliable.DeadLetters) error {
		for letter, err := range d.Scan(ctx, f) {
			if err == nil {
				err = each(&letter)
			}
			if err != nil {
				return err
			}
			if shown++; shown == l.limit {
				break
			}
		}
		return nil
	})
	if l.scanned > 0 {
		note := "is"
		if l.scanned > 1 {
			note = "are"
		}
		fmt.Fprintf(cmd.ErrOrStderr(), "%s: %d of %s, which %s now marked redelivered, because AMQP can only read messages by taking them and putting them back\n",
			inLine(queue), shown, stdio.Count(l.scanned, "dead letter"), note)
	} else if err == nil {
		fmt.Fprintf(cmd.ErrOrStderr(), "%s: no dead letters\n", inLine(queue))
	}
	if err == nil {
		err = l.missing(queue, shown, l.limit)
	}
	return shown, err
}

func listCommand() *cobra.Command {
	l := &listing{}
	var from connect.API
	var vhost string
	cmd := &cobra.Command{
		Use:   "ls [QUEUE]",
		Short: "List dead letters, or the queues that hold them",
		Long: `Ls QUEUE lists the dead letters in a queue, oldest first: when they were dead-lettered
and why, how often they were tried, which work queue they come from, and the last error.

Without a QUEUE, it finds the dead-letter queues of a broker and shows how many messages
they hold. It includes the queue for messages whose work queue was deleted. For this it
reads the management API (--api), and does not touch any message.`,
		Example: `  warren dlq ls
  warren dlq ls orders.dlq
  warren dlq ls orders.dlq --reason attempts --error timeout --newer-than 24h
  warren dlq ls orders.dlq --json | jq -r .error | sort | uniq -c`,
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) > 1 {
				return command.Usagef(cmd, "ls takes one QUEUE, got %d arguments", len(args))
			}
			return command.NamesOnly(cmd, args)
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			client := from.Client
			if len(args) == 0 {
				client = from.AlwaysClient // AMQP cannot list queues
			}
			c, _, err := client(cmd, &l.Target)
			switch {
			case err != nil:
				return err
			case c == nil && cmd.Flags().Changed("vhost"):
				return command.Usagef(cmd, "--vhost goes with --api; over AMQP the virtual host is that of --url")
			case c == nil:
				return l.list(cmd, args[0])
			}
			defer c.Close()
			if len(args) > 0 {
				return command.Usagef(cmd, "--api finds queues; to list the dead letters in one, give its name without --api")
			}
			if l.any(cmd) {
				return command.Usagef(cmd, "filters choose dead letters, so they need a QUEUE")
			}
			found, err := c.DeadLetterQueues(cmd.Context(), vhost)
			if err != nil {
				return err
			}
			return printDeadLetterQueues(cmd, found, l.asJSON)
		},
	}
	from.AddFlags(cmd, "to find the dead-letter queues (default $"+connect.APIEnv+", else the usual port on the host of --url)")
	cmd.Flags().StringVar(&vhost, "vhost", "", "only this virtual host, when listing queues (default: all that the user can access)")
	l.jsonFlag(cmd, "print each as a line of JSON; dead letters have the form that export writes")
	l.addFlags(cmd, 0)
	return stdio.Streaming(cmd)
}

func (l *listing) list(cmd *cobra.Command, queue string) error {
	out := cmd.OutOrStdout()
	if l.asJSON {
		_, err := l.scan(cmd, queue, lineWriter(out))
		return err
	}
	header := false
	_, err := l.scan(cmd, queue, func(d *reliable.DeadLetter) error {
		if !header {
			header = true
			if err := printLetterRow(out, "ID", "DIED", "REASON", "TRIED", "FROM", "ERROR"); err != nil {
				return err
			}
		}
		return printLetterRow(out, d.ID, shortTime(d.Died), d.Reason, strconv.Itoa(d.Attempts), d.Queue, d.Error)
	})
	return err
}

func printLetterRow(out io.Writer, id, died, reason, tried, from, text string) error {
	row := fmt.Sprintf("%-36s  %-20s  %-14s %5s  %-20s  %s", cell(id, 60), cell(died, 20), cell(reason, 30), tried, cell(from, 60), cell(text, 120))
	_, err := fmt.Fprintln(out, strings.TrimRight(row, " "))
	return err
}

// cell shortens a text for one column, and removes what could break the line or control
// the terminal. Other people choose these texts.
func cell(s string, most int) string {
	if s == "" {
		return "-"
	}
	s = visible(stdio.OneLine(s))
	if utf8.RuneCountInString(s) > most {
		s = string([]rune(s)[:most-1]) + "…"
	}
	return s
}

// visible quotes a text if the terminal would not show it as it is.
func visible(s string) string {
	odd := func(r rune) bool { return r == utf8.RuneError || !unicode.IsPrint(r) && r != '\n' && r != '\t' }
	if strings.ContainsFunc(s, odd) {
		return strconv.Quote(s)
	}
	return s
}

// inLine makes a text safe as a part of a line. Unlike visible, it leaves the rest as it is.
func inLine(s string) string {
	var b strings.Builder
	for len(s) > 0 {
		r, size := utf8.DecodeRuneInString(s)
		if r == utf8.RuneError || !unicode.IsPrint(r) {
			b.WriteString(strings.Trim(strconv.Quote(s[:size]), `"`))
		} else {
			b.WriteRune(r)
		}
		s = s[size:]
	}
	return b.String()
}

// jsonOutput escapes the control characters that JSON allows in strings, and that a terminal would
// act on. Each write has to consist of whole characters.
type jsonOutput struct{ io.Writer }

func (o jsonOutput) Write(p []byte) (int, error) {
	safe := make([]byte, 0, len(p))
	for _, r := range string(p) {
		if r > '~' && (unicode.IsControl(r) || unicode.Is(unicode.Bidi_Control, r)) {
			safe = fmt.Appendf(safe, `\u%04x`, r)
		} else {
			safe = utf8.AppendRune(safe, r)
		}
	}
	if _, err := o.Writer.Write(safe); err != nil {
		return 0, err
	}
	return len(p), nil
}

func shortTime(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return t.UTC().Format("2006-01-02T15:04:05Z")
}

// lineWriter returns a function that writes dead letters in the format of an export.
func lineWriter(out io.Writer) func(*reliable.DeadLetter) error {
	var buf bytes.Buffer
	return func(d *reliable.DeadLetter) error {
		buf.Reset()
		e := json.NewEncoder(&buf)
		e.SetEscapeHTML(false)
		if err := e.Encode(d); err != nil {
			return fmt.Errorf("dead letter %s cannot be written as JSON: %w", d.ID, err)
		}
		_, err := jsonOutput{out}.Write(buf.Bytes())
		return err
	}
}

func showCommand() *cobra.Command {
	l := &listing{}
	cmd := &cobra.Command{
		Use:   "show QUEUE [ID...]",
		Short: "Show dead letters in full",
		Long: `Show prints everything that is known about the dead letters with the given ids, or about
those that match the filters. Without ids it shows only the oldest one, unless you set
--limit. If no dead letter matches, it exits with status 3.`,
		Example: `  warren dlq show orders.dlq
  warren dlq show orders.dlq 01998f2e-7c1b-7d3a-b2a0-5d7f9e1c0a44
  warren dlq show orders.dlq --error timeout --limit 10`,
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				return command.Usagef(cmd, "show needs a QUEUE, and optionally ids")
			}
			return command.NamesOnly(cmd, args)
		},
		RunE: func(cmd *cobra.Command, args []string) error { return l.show(cmd, args[0], args[1:]) },
	}
	l.jsonFlag(cmd, "print each as a line of JSON, as export does")
	l.addFlags(cmd, 1)
	return stdio.Streaming(cmd)
}

func (l *listing) show(cmd *cobra.Command, queue string, ids []string) error {
	for _, id := range ids {
		if err := cmd.Flags().Set("id", id); err != nil {
			return err
		}
	}
	if len(l.ids) > 0 && !cmd.Flags().Changed("limit") {
		l.limit = 0
	}
	each := lineWriter(cmd.OutOrStdout())
	if !l.asJSON {
		between := ""
		each = func(d *reliable.DeadLetter) error {
			_, err := fmt.Fprint(cmd.OutOrStdout(), between, letterText(d))
			between = "\n"
			return err
		}
	}
	shown, err := l.scan(cmd, queue, each)
	if err == nil && shown == 0 {
		err = noSuchLetter(queue, l.any(cmd))
	}
	return err
}

// errNoLetters is the error of a show that found nothing.
const errNoLetters = command.EmptyError("no such dead letter")

func noSuchLetter(queue string, filtered bool) error {
	if filtered {
		return fmt.Errorf("%w in %s", errNoLetters, inLine(queue))
	}
	return fmt.Errorf("%w: %s", command.ErrEmpty, inLine(queue))
}

// letterText describes a dead letter in a readable form.
func letterText(d *reliable.DeadLetter) string {
	var b strings.Builder
	line := func(name, format string, args ...any) {
		if text := fmt.Sprintf(format, args...); text != "" {
			fmt.Fprintf(&b, "%-14s %s\n", name, strings.ReplaceAll(visible(text), "\n", "\n"+strings.Repeat(" ", 15))) // no line may pass for another field
		}
	}
	line("id", "%s", d.ID)
	line("died", "%s", shortTime(d.Died))
	line("reason", "%s", d.Reason)
	line("error", "%s", d.Error)
	line("tried", "%s", map[bool]string{true: "unknown: only the server saw it fail", false: strconv.Itoa(d.Attempts)}[d.Attempts == 0])
	if d.Generation > 0 {
		line("sent back", "%s before", stdio.Count(d.Generation, "time"))
	}
	for _, h := range d.History {
		line("  attempt "+strconv.Itoa(h.Number), "%s  %s", shortTime(h.At), stdio.OneLine(h.Error))
	}
	if d.Duplicate {
		line("duplicate", "the same message is already further ahead in the queue")
	}
	line("work queue", "%s", d.Queue)
	line("published to", "exchange %q, routing key %q", d.Exchange, d.Key)
	line("published", "%s", shortTime(d.Published))
	line("first failed", "%s", shortTime(d.FirstFailed))
	line("type", "%s", d.Type)
	line("content type", "%s", d.ContentType)
	line("encoding", "%s", d.ContentEncoding)
	line("correlation", "%s", d.CorrelationID)
	line("reply to", "%s", d.ReplyTo)
	line("application", "%s", d.AppID)
	line("user", "%s", d.UserID)
	line("expiration", "%s", d.Expiration)
	if d.Priority > 0 {
		line("priority", "%d", d.Priority)
	}
	for _, name := range slices.Sorted(maps.Keys(d.Headers)) {
		line("header", "%s: %s", name, headerText(d.Headers[name]))
	}
	line("body", "%s", stdio.Count(len(d.Body), "byte"))
	if len(d.Body) > 0 {
		b.WriteString(visible(string(d.Body)))
		if !bytes.HasSuffix(d.Body, []byte("\n")) {
			b.WriteByte('\n')
		}
	}
	return b.String()
}
