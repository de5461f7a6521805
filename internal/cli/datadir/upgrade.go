package datadir

import (
	"errors"
	"fmt"
	"io/fs"

	"github.com/spf13/cobra"

	"github.com/warrenmq/warren/internal/cli/command"
	"github.com/warrenmq/warren/internal/cli/stdio"
	"github.com/warrenmq/warren/internal/storage/seglog"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

// UpgradeFormatCommand is "warren upgrade-format".
func UpgradeFormatCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "upgrade-format DIR",
		Short: "Convert a data directory to the newest format; this cannot be undone",
		Long: `A new version of warren does not change the format of an existing data directory, so
you can go back to the previous version. Upgrade-format converts the directory to the
newest format that this version writes. Older versions that do not know this format
can no longer open the directory, and the conversion cannot be undone.

Stop the broker that uses the directory first.`,
		Example: `  warren upgrade-format ./warren-data`,
		Args:    command.ExactArgs("DIR"),
		RunE: func(cmd *cobra.Command, args []string) error {
			dir := args[0]
			if err := refuseNode(dir); err != nil {
				return err
			}
			from, to, err := seglog.Upgrade(vfs.OS{}, dir)
			switch {
			case errors.Is(err, vfs.ErrLocked):
				return inUse(dir)
			case errors.Is(err, fs.ErrNotExist):
				return &command.UsageError{Text: dir + " is not a data directory: " + err.Error()}
			case err != nil:
				return fmt.Errorf("data directory %s: %w", dir, err)
			case from == to:
				_, err = fmt.Fprintf(cmd.OutOrStdout(), "%s already has format %d, the newest that this version writes: nothing changed\n", stdio.Visible(dir), to)
			default:
				_, err = fmt.Fprintf(cmd.OutOrStdout(), "%s now has format %d instead of %d: older versions may no longer be able to open it\n", stdio.Visible(dir), to, from)
			}
			return err
		},
	}
}
