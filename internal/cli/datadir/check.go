package datadir

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/warrenmq/warren/internal/cli/command"
	"github.com/warrenmq/warren/internal/cli/stdio"
	"github.com/warrenmq/warren/internal/core/topology"
	"github.com/warrenmq/warren/internal/mgmt/desk/jobfile"
	"github.com/warrenmq/warren/internal/platform/suggest"
	"github.com/warrenmq/warren/internal/storage/inspect"
	"github.com/warrenmq/warren/internal/storage/seglog"
	"github.com/warrenmq/warren/internal/storage/store"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

// CheckCommand is "warren check".
func CheckCommand() *cobra.Command {
	asJSON := false
	cmd := &cobra.Command{
		Use:   "check DIR",
		Short: "Verify a data directory and show what is in it",
		Long: `Check reads a whole data directory. It verifies every checksum, that no record is
missing, and that each message is where its queue expects it. It prints what it found
in each file and queue, and what is damaged. It changes nothing. Stop the broker that
uses the directory first.

Exit status: 0 everything can be read, 1 something is damaged, 2 there is nothing
to check.`,
		Example: `  warren check ./warren-data
  warren check ./warren-data --json | jq '.queues[] | {name, messages}'`,
		Args: command.ExactArgs("DIR"),
		RunE: func(cmd *cobra.Command, args []string) error {
			in, err := open(args[0])
			if err != nil {
				return err
			}
			defer in.Close()
			show := printInspection
			if asJSON {
				show = printInspectionJSON
			}
			if err := show(cmd.OutOrStdout(), args[0], in); err != nil {
				return err
			}
			if in.Damaged() {
				return command.ErrReported
			}
			return nil
		},
	}
	cmd.Flags().BoolVar(&asJSON, "json", false, "print a JSON object, for programs")
	return cmd
}

// SalvageCommand is "warren salvage".
func SalvageCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "salvage DIR NEWDIR",
		Short: "Copy everything readable from a damaged data directory to a new one",
		Long: `Salvage reads a data directory as check does, and writes everything that can be read
to NEWDIR: exchanges, queues, bindings, and messages in their order. NEWDIR must not
exist yet, or be empty. For each queue, salvage prints how many messages were kept
and lost. It does not change DIR.

Unreadable acknowledgements are lost too, so messages that were already handled may
come back. If the definition of a queue is lost, its messages go to a queue named
salvaged-queue-N in the virtual host /.

Exit status: 0 nothing was lost, 1 something was lost, 2 there is nothing to salvage.`,
		Example: `  warren salvage ./warren-data ./warren-data-salvaged
  warren serve --data ./warren-data-salvaged`,
		Args: command.ExactArgs("DIR", "NEWDIR"),
		RunE: func(cmd *cobra.Command, args []string) error {
			in, err := open(args[0])
			if err != nil {
				return err
			}
			defer in.Close()
			if err := in.Salvage(args[1]); errors.Is(err, store.ErrNotEmpty) {
				return &command.UsageError{Text: err.Error() + ": salvage writes to a new one"}
			} else if err != nil {
				return fmt.Errorf("cannot write %s: %w", args[1], err)
			}
			if err := printSalvaged(cmd.OutOrStdout(), args[0], args[1], in); err != nil {
				return err
			}
			if in.Damaged() {
				return command.ErrReported
			}
			return nil
		},
	}
}

func inUse(dir string) error {
	return &command.UsageError{Text: fmt.Sprintf("the data directory %s is in use by a broker: stop it first", dir)}
}

// refuseNode returns an error if a directory belongs to a node of a cluster, because its files have other names.
func refuseNode(dir string) error {
	_, plain := os.Stat(filepath.Join(dir, "MANIFEST"))
	if _, err := os.Stat(filepath.Join(dir, "cluster", "MANIFEST")); err != nil || plain == nil {
		return nil
	}
	return &command.UsageError{Text: fmt.Sprintf("%s belongs to a node of a cluster: stop the node, copy the data of its broker to a new directory "+
		"with 'warren cluster extract --data %s --out NEWDIR', and repeat this command with NEWDIR", dir, word(dir))}
}

// open reads a directory. If it cannot be read at all, that is a usage error, so that
// the exit status distinguishes it from damage.
func open(dir string) (*inspect.Inspection, error) {
	if err := refuseNode(dir); err != nil {
		return nil, err
	}
	in, err := inspect.Dir(vfs.OS{}, dir)
	switch {
	case err == nil:
		return in, nil
	case errors.Is(err, vfs.ErrLocked):
		return nil, inUse(dir)
	case errors.Is(err, fs.ErrNotExist):
		return nil, &command.UsageError{Text: dir + " is not a data directory: " + err.Error()}
	}
	return nil, &command.UsageError{Text: fmt.Sprintf("the data directory %s cannot be read: %v", dir, err)}
}

func printInspection(w io.Writer, dir string, in *inspect.Inspection) error {
	var b strings.Builder
	fmt.Fprintf(&b, "data directory %s\n\n", stdio.Visible(dir))
	t := tabwriter.NewWriter(&b, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(t, "file\trecords\tfirst\tlast\tbytes\t")
	for _, f := range in.Log.Files {
		last := fmt.Sprint(f.End - 1)
		if f.End == f.First {
			last = "-"
		}
		fmt.Fprintf(t, "%s\t%d\t%d\t%s\t%d\t\n", f.Name, f.Records, f.First, last, f.UsedBytes)
	}
	t.Flush() // writes to memory, so it cannot fail
	if in.Checkpoint != "" {
		fmt.Fprintf(&b, "checkpoint %s: at its next start the broker reads the log from LSN %d\n", stdio.Visible(in.Checkpoint), in.Log.Checkpoint.From)
	}
	switch {
	case in.Log.Clean:
		b.WriteString("shut down cleanly\n")
	case in.Log.TornBytes > 0:
		fmt.Fprintf(&b, "not shut down cleanly; the last %d bytes were incomplete and never confirmed\n", in.Log.TornBytes)
	default:
		b.WriteString("not shut down cleanly\n")
	}
	fmt.Fprintf(&b, "%s, %s, %s\n", stdio.Count(len(in.Exchanges), "exchange"), stdio.Count(len(in.Queues), "queue"), stdio.Count(len(in.Bindings), "binding"))
	if in.Blobs+in.LeftBlobs > 0 {
		fmt.Fprintf(&b, "%s with a large body each, %d bytes", stdio.Count(in.Blobs, "file"), in.BlobBytes)
		if in.LeftBlobs > 0 {
			fmt.Fprintf(&b, "; %d more that are not needed, the next start deletes them", in.LeftBlobs)
		}
		b.WriteString("\n")
	}
	if len(in.Queues) > 0 {
		b.WriteString("\n")
		t = tabwriter.NewWriter(&b, 0, 0, 2, ' ', tabwriter.AlignRight)
		fmt.Fprintln(t, "messages\tredelivered\tbytes\tlost\t  queue")
		for _, q := range in.Queues {
			fmt.Fprintf(t, "%d\t%d\t%d\t%d\t  %s\n", q.Messages, q.Redelivered, q.BodyBytes, len(q.Unreadable), named(&q.Definition))
		}
		t.Flush() // writes to memory, so it cannot fail
	}
	b.WriteString("\n")
	printWithoutEffect(&b, in)
	jobsRead := printJobs(&b, dir)
	if in.Damaged() {
		printDamage(&b, in)
		fmt.Fprintf(&b, "'warren salvage %s NEWDIR' copies everything that can be read\n", word(dir))
	} else if jobsRead {
		b.WriteString("everything can be read\n")
	} else {
		b.WriteString("everything else can be read\n")
	}
	_, err := io.WriteString(w, b.String())
	return err
}

// named returns the name of a queue or an exchange with its virtual host, for a terminal.
func named(d *store.Definition) string { return stdio.Visible(d.Name + " in " + d.VHost) }

// word returns a directory as part of a suggested command.
func word(dir string) string {
	if strings.HasPrefix(dir, "-") {
		dir = "./" + dir
	}
	return suggest.Quote(dir)
}

// printWithoutEffect lists the features that the directory's format does not have, and the stored
// arguments that a broker ignores. Neither is damage.
func printWithoutEffect(b *strings.Builder, in *inspect.Inspection) {
	if missing := store.MissingFeatures(in.Log.Format); len(missing) > 0 {
		fmt.Fprintf(b, "format %d: until 'warren upgrade-format' these are off: %s\n", in.Log.Format, strings.Join(missing, "; "))
	}
	note := func(kind string, d *store.Definition, ignored []topology.IgnoredArg) {
		for _, a := range ignored {
			fmt.Fprintf(b, "%s %s: the argument %s has no effect, and would be refused in a new %s: %s\n", kind, named(d), a.Name, kind, stdio.Visible(a.Reason))
		}
	}
	// The errors are among the damage.
	for _, q := range in.Queues {
		ignored, _ := topology.CheckStoredQueue(q.Args)
		note("queue", &q.Definition, ignored)
	}
	for _, x := range in.Exchanges {
		ignored, _ := topology.CheckStoredExchange(x.Name, x.Type, x.Args)
		note("exchange", &x, ignored)
	}
}

// printJobs describes the file with the jobs of the management API, if there is one. Damage to it is no
// damage to the directory: nothing but the list of jobs is lost. ok is false if there is any.
func printJobs(b *strings.Builder, dir string) (ok bool) {
	jobs, err := jobfile.Read(vfs.OS{}, filepath.Join(dir, jobfile.Name))
	if err != nil {
		fmt.Fprintf(b, "%s cannot be read, so the next start forgets the earlier jobs; no message is affected: %s\n", jobfile.Name, stdio.Visible(err.Error()))
		return false
	}
	running := 0
	for i := range jobs {
		if jobs[i].Running() || jobs[i].State == "interrupted" {
			running++
		}
	}
	if len(jobs) > 0 {
		fmt.Fprintf(b, "%s: %s, %d of them interrupted\n", jobfile.Name, stdio.Count(len(jobs), "job"), running)
	}
	return true
}

// maxShown limits how many places are listed for each queue.
const maxShown = 20

// printDamage lists every damaged place and what is lost there.
func printDamage(b *strings.Builder, in *inspect.Inspection) {
	for _, s := range in.Bad {
		fmt.Fprintf(b, "DAMAGED %s at offset %d: %s%s\n", stdio.Visible(s.File), s.Offset, stdio.Visible(s.Why), lostRecords(s))
	}
	unreadable := 0
	for _, q := range in.Queues {
		if q.Orphan {
			fmt.Fprintf(b, "LOST the definition of the queue with id %d, which holds %s\n", q.ID, stdio.Count(q.Messages, "message"))
		}
		for i, u := range q.Unreadable {
			if i == maxShown {
				fmt.Fprintf(b, "LOST %d more of queue %s\n", len(q.Unreadable)-i, named(&q.Definition))
				break
			}
			fmt.Fprintf(b, "LOST a message of queue %s, which was in %s at offset %d\n", named(&q.Definition), u.File, u.Offset)
		}
		unreadable += len(q.Unreadable)
	}
	lost := in.Log.Lost()
	fmt.Fprintf(b, "%s damaged", stdio.Count(len(in.Bad), "place"))
	switch {
	case lost == 0 && unreadable == 0:
		b.WriteString("; no confirmed message is lost\n")
	case lost == 0:
		fmt.Fprintf(b, "; %s lost\n", stdio.Count(unreadable, "message"))
	default:
		fmt.Fprintf(b, "; %s lost, each a message, an acknowledgement or a definition", stdio.Count(int(lost), "confirmed record"))
		if unreadable > 0 {
			fmt.Fprintf(b, "; %s missing from queues", stdio.Count(unreadable, "message"))
		}
		b.WriteString("\n")
	}
}

func lostRecords(s seglog.BadSpot) string {
	switch s.End - s.First {
	case 0:
		return ""
	case 1:
		return fmt.Sprintf("; LSN %d is lost", s.First)
	}
	return fmt.Sprintf("; LSN %d to %d are lost", s.First, s.End-1)
}

func printSalvaged(w io.Writer, dir, newDir string, in *inspect.Inspection) error {
	var b strings.Builder
	fmt.Fprintf(&b, "copied from %s to %s: %s, %s, %s\n", stdio.Visible(dir), stdio.Visible(newDir),
		stdio.Count(len(in.Exchanges), "exchange"), stdio.Count(len(in.Queues), "queue"), stdio.Count(len(in.Bindings), "binding"))
	for _, q := range in.Queues {
		fmt.Fprintf(&b, "queue %s: %s kept, %d lost\n", named(&q.Definition), stdio.Count(q.Messages, "message"), len(q.Unreadable))
	}
	if in.Damaged() {
		printDamage(&b, in)
	} else {
		b.WriteString("nothing was damaged or lost\n")
	}
	_, err := io.WriteString(w, b.String())
	return err
}
