package load

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/warrenmq/warren/internal/cli/command"
	"github.com/warrenmq/warren/internal/client/benchsuite"
)

// suiteFlags are the flags of bench that are for --suite and --report.
type suiteFlags struct {
	tlsURLs []string
	only    []string
	rounds  int
	out     string
	disk    string
	resume  bool
	report  string
	scale   float64
}

// suiteTime is the length of a run if --time is not given.
const suiteTime = 10 * time.Second

func (s *suiteFlags) add(cmd *cobra.Command, suite *bool) {
	f := cmd.Flags()
	f.BoolVar(suite, "suite", false, "run the fixed list of loads against each --url in turn")
	f.StringArrayVar(&s.tlsURLs, "tls-url", nil, "amqps:// address of the broker, for the row with TLS; repeat it for each --url")
	f.StringSliceVar(&s.only, "only", nil, "only these rows of the suite, by name or the beginning of the name; a wrong name lists them all")
	f.IntVar(&s.rounds, "rounds", 5, "rounds of each row; the table shows medians")
	f.StringVar(&s.out, "out", "warren-bench", "`DIRECTORY` for the results, with table.md and chart.svg")
	f.StringVar(&s.disk, "disk", "", "`DIRECTORY` on the brokers' disk, in which to measure fdatasync between the rows with confirms (default --out)")
	f.BoolVar(&s.resume, "resume", false, "skip rounds that --out already has from runs with the same --time")
	f.Float64Var(&s.scale, "scale", 1, "scale the message counts of the suite, such as 1 million queued messages; use less than 1 for a quick try")
	f.StringVar(&s.report, "report", "", "measure nothing, and create the table and the chart from the results in this `DIRECTORY`")
}

// suiteOnly are the flags that make no sense without --suite. suiteToo are those that a
// single load and --suite share.
var (
	suiteOnly = [...]string{"tls-url", "only", "rounds", "out", "disk", "scale", "resume"}
	suiteToo  = [...]string{"suite", "url", "pid", "time", "quiet", "timeout", "tls-ca", "tls-cert", "tls-key", "tls-server-name", "tls-insecure", "help"}
)

// runSuite measures all loads of the suite and prints the table.
func (b *benching) runSuite(cmd *cobra.Command) error {
	if err := b.onlySuiteFlags(cmd); err != nil {
		return err
	}
	o := benchsuite.Options{Only: b.only, Rounds: b.rounds, Duration: suiteTime, Out: b.out, Disk: b.disk, Resume: b.resume, Scale: b.scale}
	if cmd.Flags().Changed("time") {
		o.Duration = time.Duration(b.duration)
	}
	if !b.quiet {
		o.Progress = func(line string) { fmt.Fprintln(cmd.ErrOrStderr(), line) }
	}
	brokers, err := b.brokers(cmd, b.urls)
	if err != nil {
		return err
	}
	for i := range brokers {
		o.Brokers = append(o.Brokers, &brokers[i].Broker)
	}
	for _, raw := range b.tlsURLs {
		if !strings.HasPrefix(raw, "amqps://") {
			return command.Usagef(cmd, "--tls-url: an address for TLS begins with amqps://")
		}
	}
	if len(b.tlsURLs) > 0 {
		encrypted, err := b.brokers(cmd, b.tlsURLs)
		if err != nil {
			return err
		}
		for i := range encrypted {
			o.Encrypted = append(o.Encrypted, &encrypted[i].Broker)
		}
	}
	if err := o.Check(); err != nil {
		return command.Usagef(cmd, "%s", err)
	}
	failed := benchsuite.Run(cmd.Context(), o)
	if failed != nil && !errors.Is(failed, benchsuite.ErrFailedRuns) {
		if cmd.Context().Err() != nil {
			return fmt.Errorf("interrupted; the results so far are in %s (warren bench --report %s shows them, and --resume continues)", b.out, b.out)
		}
		return failed
	}
	b.report = b.out
	return errors.Join(failed, b.showReport(cmd))
}

// onlySuiteFlags refuses the flags of a single load, because they would be ignored.
func (b *benching) onlySuiteFlags(cmd *cobra.Command) error {
	allowed := map[string]bool{}
	for _, name := range suiteOnly {
		allowed[name] = true
	}
	for _, name := range suiteToo {
		allowed[name] = true
	}
	var err error
	cmd.Flags().Visit(func(f *pflag.Flag) {
		if err == nil && !allowed[f.Name] {
			err = command.Usagef(cmd, "--%s cannot be used with --suite, which has a fixed list of loads (--only selects some of them)", f.Name)
		}
	})
	return err
}

// showReport makes a table and a chart from a folder of records.
func (b *benching) showReport(cmd *cobra.Command) error {
	records, err := benchsuite.Load(b.report)
	if err != nil {
		return err
	}
	table, err := benchsuite.Table(records)
	if err != nil {
		return err
	}
	chart, err := benchsuite.Chart(records)
	if err != nil {
		return err
	}
	for name, text := range map[string]string{"table.md": table, "chart.svg": chart} {
		if err := os.WriteFile(filepath.Join(b.report, name), []byte(text), 0o644); err != nil {
			return err
		}
	}
	_, err = fmt.Fprint(cmd.OutOrStdout(), table)
	return err
}
