package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/warrenmq/warren/internal/cli/command"
	"github.com/warrenmq/warren/internal/cli/stdio"
	"github.com/warrenmq/warren/internal/storage/backup"
	"github.com/warrenmq/warren/internal/storage/backup/s3"
	"github.com/warrenmq/warren/internal/storage/store"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

// backupTries is how often a backup is tried, because it has to start again if a broker
// is started meanwhile.
const backupTries = 3

// BackupCommand is "warren backup".
func BackupCommand() *cobra.Command {
	keep := 0
	var timeout time.Duration
	cmd := &cobra.Command{
		Use:   "backup DIR REPOSITORY",
		Short: "Back up a data directory while its broker runs",
		Long: `Backup copies a data directory to a repository. The repository is a separate directory,
preferably on another disk. The broker can keep running and needs no settings for this.
The backup contains everything that was confirmed before the command started.

The first backup copies everything, later ones copy only what is new. The broker deletes
no files during a backup, so its data directory may grow meanwhile.

REPOSITORY can also be in an object store that speaks S3: s3://BUCKET/PREFIX.
Credentials and region are found as by Amazon's tools: in AWS_ACCESS_KEY_ID,
AWS_SECRET_ACCESS_KEY and AWS_REGION, in a profile, or in the role of the machine or
pod. AWS_ENDPOINT_URL is the address of a store other than Amazon's.

Only one backup at a time can write to a repository. Another one is refused.`,
		Example: `  warren backup /var/lib/warren /mnt/backup/warren
  warren backup /var/lib/warren /mnt/backup/warren --keep 48    # from a timer, each half hour
  warren backup /var/lib/warren s3://backups/warren
  warren restore /mnt/backup/warren --list`,
		Args: command.ExactArgs("DIR", "REPOSITORY"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if keep < 0 {
				return command.Usagef(cmd, "--keep must be at least 1, or 0 to keep all")
			}
			if err := refuseNode(args[0]); err != nil {
				return err
			}
			r, err := openRepository(cmd, args[1], timeout, backup.Open)
			if err != nil {
				return explainLocked(args[1], err)
			}
			defer r.Close() // releases the lock
			var b *backup.Backup
			for try := 1; ; try++ {
				b, err = r.Create(cmd.Context(), vfs.OS{}, args[0])
				if !errors.Is(err, backup.ErrRestarted) || try == backupTries {
					break
				}
			}
			if errors.Is(err, fs.ErrNotExist) {
				return &command.UsageError{Text: args[0] + " is not a data directory: " + err.Error()}
			}
			if err != nil {
				return explainLocked(args[1], err)
			}
			fmt.Fprintf(cmd.OutOrStdout(), "backed up everything up to %s: %d new bytes\n", b.Time.Format(time.RFC3339Nano), b.AddedBytes)
			for _, what := range b.Damage {
				fmt.Fprintf(cmd.ErrOrStderr(), "warren: a stream is damaged, and the backup has the rest: %s\n", stdio.Visible(what))
			}
			if len(b.Missed) > 0 {
				fmt.Fprintf(cmd.ErrOrStderr(), "warren: the repository had lost %s, such as %s: this backup is complete, but older ones may not be\n",
					stdio.Count(len(b.Missed), "piece"), stdio.Visible(b.Missed[0]))
			}
			if keep == 0 {
				return nil
			}
			removed, err := r.Prune(cmd.Context(), keep)
			if removed > 0 {
				fmt.Fprintf(cmd.OutOrStdout(), "removed %s\n", stdio.Count(removed, "old backup"))
			}
			return err
		},
	}
	cmd.Flags().IntVar(&keep, "keep", 0, "remove all but the newest `N` backups (default: remove none)")
	timeoutFlag(cmd, &timeout)
	return cmd
}

func timeoutFlag(cmd *cobra.Command, timeout *time.Duration) {
	cmd.Flags().DurationVar(timeout, "timeout", s3.DefaultTimeout, "give up a request to an object store if no byte moves for this `DURATION`")
}

// explainLocked says what to do if the error is that another process writes to a repository.
func explainLocked(address string, err error) error {
	switch {
	case !errors.Is(err, vfs.ErrLocked):
		return err
	case s3.IsURL(address):
		return fmt.Errorf("another backup to %s is running: wait until it has finished, or for five minutes if it was killed", address)
	}
	return fmt.Errorf("another backup to %s is running: wait until it has finished", address)
}

// RestoreCommand is "warren restore".
func RestoreCommand() *cobra.Command {
	var at string
	var timeout time.Duration
	list := false
	cmd := &cobra.Command{
		Use:   "restore REPOSITORY NEWDIR",
		Short: "Create a data directory from a backup",
		Long: `Restore writes the data directory as it was at the newest backup, or at another time
(--at), and verifies all of it. NEWDIR must not exist yet, or be empty. If a restore is
interrupted, run it again with the same NEWDIR.

The time can lie between two backups. Messages that were consumed before the second
backup may then be missing, and restore lists them. If the log between the two backups is
no longer complete, restore says which times are possible.

Exit status: 0 everything was restored, 1 something is missing or went wrong, 2 the
command line is wrong or there is no such backup.`,
		Example: `  warren restore /mnt/backup/warren --list
  warren restore /mnt/backup/warren /var/lib/warren-restored
  warren restore /mnt/backup/warren /var/lib/warren-restored --at 2026-12-24T18:30:00Z`,
		Args: cobra.RangeArgs(1, 2),
		RunE: func(cmd *cobra.Command, args []string) error {
			r, err := openRepository(cmd, args[0], timeout, backup.OpenRead)
			if err != nil {
				return &command.UsageError{Text: err.Error()}
			}
			defer r.Close() // it was only read
			if list {
				return listBackups(cmd, r)
			}
			if len(args) != 2 {
				return command.Usagef(cmd, "restore needs REPOSITORY and NEWDIR")
			}
			var point time.Time
			if at != "" {
				if point, err = time.Parse(time.RFC3339Nano, at); err != nil {
					return command.Usagef(cmd, "--at needs a time such as 2026-12-24T18:30:00Z, got %q", at)
				}
			}
			in, err := r.Restore(cmd.Context(), vfs.OS{}, args[1], point)
			if errors.Is(err, backup.ErrNone) || errors.Is(err, store.ErrNotEmpty) || errors.Is(err, backup.ErrGap) {
				return &command.UsageError{Text: err.Error()}
			}
			if err != nil {
				return err
			}
			defer in.Close()
			if err := printInspection(cmd.OutOrStdout(), args[1], in); err != nil {
				return err
			}
			if in.Damaged() {
				return command.ErrReported
			}
			return nil
		},
	}
	cmd.Flags().StringVar(&at, "at", "", "restore the state at this `TIME`, such as 2026-12-24T18:30:00Z")
	cmd.Flags().BoolVar(&list, "list", false, "list the backups and exit")
	timeoutFlag(cmd, &timeout)
	return cmd
}

// openRepository opens a repository in a directory with open, or one in an object store.
func openRepository(cmd *cobra.Command, address string, timeout time.Duration, open func(vfs.FS, string) (*backup.Repository, error)) (*backup.Repository, error) {
	if !s3.IsURL(address) {
		return open(vfs.OS{}, address)
	}
	if timeout <= 0 {
		return nil, command.Usagef(cmd, "--timeout must be more than 0")
	}
	vault, err := s3.Open(cmd.Context(), s3.Config{URL: address, Timeout: timeout})
	if err != nil {
		return nil, command.Usagef(cmd, "%s", err)
	}
	return backup.New(vault), nil
}

func listBackups(cmd *cobra.Command, r *backup.Repository) error {
	all, err := r.List(cmd.Context())
	if len(all) == 0 && err != nil {
		return err
	}
	t := tabwriter.NewWriter(cmd.OutOrStdout(), 0, 0, 2, ' ', 0)
	fmt.Fprintln(t, "made\tlast write\tnew bytes")
	for _, b := range all {
		fmt.Fprintf(t, "%s\t%s\t%d\n", b.Taken.Format(time.RFC3339Nano), b.Time.Format(time.RFC3339Nano), b.AddedBytes)
	}
	return errors.Join(t.Flush(), err) // which names those that cannot be read
}
