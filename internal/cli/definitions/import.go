package definitions

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/warrenmq/warren/internal/cli/command"
	"github.com/warrenmq/warren/internal/cli/stdio"
	"github.com/warrenmq/warren/internal/client/mgmtclient"
	"github.com/warrenmq/warren/internal/core/catalog"
	"github.com/warrenmq/warren/internal/engine"
	"github.com/warrenmq/warren/internal/mgmt/definitions"
)

func indented(raw json.RawMessage) ([]byte, error) {
	var text bytes.Buffer
	if err := json.Indent(&text, raw, "", "  "); err != nil {
		return nil, err
	}
	text.WriteByte('\n')
	return text.Bytes(), nil
}

func importCommand() *cobra.Command {
	var t target
	var dryRun, strict, asJSON bool
	cmd := &cobra.Command{
		Use:   "import FILE",
		Short: "Import a definitions file into a running WarrenMQ",
		Long: `Import creates everything that the file describes. If anything in it is wrong, it
creates nothing. It accepts files from RabbitMQ 3.8 to 4.3 and from LavinMQ. Queues and
exchanges that already exist stay as they are; users, permissions, policies and
parameters are replaced.

What WarrenMQ does not support is kept for the next export, and the report lists it.
With --strict this is an error, and so is an existing queue that differs.

A RabbitMQ imports the file by its own rules. It has no dry run and gives no report, so
with --dry-run, --strict or --json nothing is sent to it.

Exit status: 0 imported, 1 refused.`,
		Example: `  warren definitions import definitions.json --dry-run
  warren definitions import definitions.json
  warren definitions export --api http://rabbit:15672 | warren definitions import -`,
		Args: oneFile,
		RunE: func(cmd *cobra.Command, args []string) error {
			raw, err := read(cmd, args[0])
			if err != nil {
				return err
			}
			if !json.Valid(bytes.TrimPrefix(raw, []byte("\ufeff"))) || !utf8.Valid(raw) {
				_, err := definitions.ParseFile(raw) // its error names the place
				return fmt.Errorf("%s: %w", args[0], err)
			}
			c, err := t.client(cmd)
			if err != nil {
				return err
			}
			defer c.Close()
			raw = bytes.TrimPrefix(raw, []byte("\ufeff"))
			about, err := c.Overview(cmd.Context())
			if err != nil {
				return err
			}
			if about.Warren == "" && !dryRun {
				return importIntoRabbitMQ(cmd, c, t.vhost, raw, strict || asJSON)
			}
			query := url.Values{"report": {"true"}, "strict": {strconv.FormatBool(strict)}}
			if dryRun {
				query.Set("dry-run", "true")
			}
			answer, err := c.ImportDefinitions(cmd.Context(), t.vhost, query, raw)
			report, err := reportOf(answer, err)
			if report == nil {
				return err
			}
			verb := "imported"
			if dryRun {
				verb = "would be imported"
			}
			return print(cmd, report, verb, asJSON, err)
		},
	}
	t.addFlags(cmd, "import writes to it (default: port 15672 on the host of --url)")
	f := cmd.Flags()
	f.BoolVar(&dryRun, "dry-run", false, "change nothing, only show what would happen")
	f.BoolVar(&strict, "strict", false, "refuse the file if anything in it would not be exactly as described")
	f.BoolVar(&asJSON, "json", false, "print the report as a JSON object, for programs")
	return cmd
}

// importIntoRabbitMQ imports a file into a broker that gives no report, and ignores what else it is asked for.
func importIntoRabbitMQ(cmd *cobra.Command, c *mgmtclient.Client, vhost string, file []byte, needsReport bool) error {
	if needsReport {
		return fmt.Errorf("%s is a RabbitMQ, which gives no report for --strict or --json: nothing was sent", c.Address())
	}
	if err := c.ImportIntoRabbitMQ(cmd.Context(), vhost, file); err != nil {
		return err
	}
	_, err := fmt.Fprintf(cmd.OutOrStdout(), "imported into the RabbitMQ at %s, which gives no report\n", c.Address())
	return err
}

func oneFile(cmd *cobra.Command, args []string) error {
	if len(args) != 1 {
		return command.Usagef(cmd, "give one definitions file (- for stdin), got %d", len(args))
	}
	return nil
}

// reportOf reads the broker's report. There is also one if the import was refused, and
// err is then the reason.
func reportOf(answer json.RawMessage, err error) (*definitions.Report, error) {
	var status *mgmtclient.StatusError
	if err == nil {
		var r definitions.Report
		if err := json.Unmarshal(answer, &r); err != nil || r.Totals == nil {
			return nil, errors.New("the broker sent no report: is it WarrenMQ?")
		}
		return &r, nil
	}
	var refused struct {
		Report *definitions.Report `json:"report"`
	}
	var notSent *mgmtclient.NotSentError
	switch {
	case errors.As(err, &notSent):
	case !errors.As(err, &status):
		return nil, fmt.Errorf("%w; the file may or may not have been imported: import it again, which does no harm", err)
	case status.Code == http.StatusBadRequest && json.Unmarshal(status.Body, &refused) == nil && refused.Report != nil:
		return refused.Report, errors.New(status.Reason)
	}
	return nil, err
}

// print prints a report. If the file was refused, it returns the command's error.
func print(cmd *cobra.Command, r *definitions.Report, verb string, asJSON bool, refused error) error {
	out := cmd.OutOrStdout()
	if asJSON {
		if err := stdio.WriteJSON(out, r); err != nil {
			return err
		}
	} else {
		for _, x := range r.Remarks {
			if _, err := fmt.Fprintln(out, stdio.OneLine(x.String())); err != nil {
				return err
			}
		}
		if refused == nil {
			for _, s := range r.Shovels {
				line := fmt.Sprintf("note: shovel '%s' in vhost '%s' takes messages from its source as soon as a broker has this file", s.Name, s.VHost)
				if _, err := fmt.Fprintln(out, stdio.OneLine(line)); err != nil {
					return err
				}
			}
			_, err := fmt.Fprintf(out, "%s: %s\n", verb, r.Summary())
			return err
		}
	}
	if refused != nil {
		return fmt.Errorf("nothing was imported: %w", refused)
	}
	return nil
}

// try imports a file into an empty broker in memory.
func try(f *definitions.File, vhost string) (*definitions.Report, error) {
	e, err := engine.New(engine.Config{Configured: func(engine.LastConfigured) []catalog.Entry {
		entries := []catalog.Entry{catalog.VHost{}.Entry("/")}
		if vhost != "" {
			entries = append(entries, catalog.VHost{}.Entry(vhost))
		}
		return entries
	}})
	if err != nil {
		return nil, err
	}
	defer e.Close()
	edit := func(change func(definitions.Target) error) error {
		return e.Edit(func(x *engine.Edit) error { return change(x) })
	}
	return definitions.Load(edit, f, definitions.Options{VHost: vhost})
}
