package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"

	"github.com/spf13/cobra"

	"github.com/warrenmq/warren/broker"
	"github.com/warrenmq/warren/internal/cli/command"
	"github.com/warrenmq/warren/internal/cli/stdio"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

// ResetPasswordCommand is "warren reset-password".
func ResetPasswordCommand() *cobra.Command {
	administrator := false
	cmd := &cobra.Command{
		Use:   "reset-password DIR USER",
		Short: "Set a new password for a user in a data directory",
		Long: `Reset-password helps if you have lost the administrator's password. It reads a new
password from stdin (one line, not shown when typed) and sets it for a user in a data
directory. The user's tags and permissions stay as they are. Stop the broker that uses
the directory first.

With --administrator, the user becomes an administrator with access to every virtual
host. If there is no such user, the command creates it.

If the configuration also defines the user, the new password holds until you edit the
user's entry there. In a directory that no broker of this version has used yet, the
configuration still takes precedence for its users.`,
		Example: `  warren reset-password ./warren-data admin
  warren reset-password ./warren-data rescue --administrator < secret.txt`,
		Args: command.ExactArgs("DIR", "USER"),
		RunE: func(cmd *cobra.Command, args []string) error {
			dir, user := args[0], args[1]
			if err := refuseNode(dir); err != nil {
				return err
			}
			if err := mayHoldData(dir); err != nil {
				return err
			}
			password, err := stdio.ReadPassword(cmd)
			if err != nil {
				return err
			}
			err = broker.ResetPassword(dir, user, password, administrator)
			if errors.Is(err, vfs.ErrLocked) {
				return inUse(dir)
			}
			if err != nil {
				return err
			}
			_, err = fmt.Fprintf(cmd.OutOrStdout(), "user %s has a new password\n", stdio.Visible(user))
			return err
		},
	}
	cmd.Flags().BoolVar(&administrator, "administrator", false, "make the user an administrator, and create the user if necessary")
	return cmd
}

// mayHoldData refuses a directory that is neither a data directory nor empty, so that a
// wrong path does not become a new data directory.
func mayHoldData(dir string) error {
	entries, err := os.ReadDir(dir)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return &command.UsageError{Text: fmt.Sprintf("there is no directory %s", dir)}
	case err != nil:
		return fmt.Errorf("data directory %s: %w", dir, err)
	}
	if len(entries) > 0 && !slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return e.Name() == "MANIFEST" }) {
		return &command.UsageError{Text: fmt.Sprintf("%s is not a data directory: it contains files, but not those of a broker", dir)}
	}
	return nil
}
