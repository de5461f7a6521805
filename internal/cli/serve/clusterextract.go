package serve

import (
	"errors"
	"fmt"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/warrenmq/warren/internal/cli/command"
	"github.com/warrenmq/warren/internal/cluster"
	"github.com/warrenmq/warren/internal/cluster/replica"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

func clusterExtractCommand() *cobra.Command {
	var data, out string
	cmd := &cobra.Command{
		Use:   "extract",
		Short: "Copy the broker's data out of a stopped node",
		Long: `Extract copies the broker's data from the directory of a stopped node to a new
directory. warren serve can open the copy without a cluster, and warren check, backup
and dump can read it. You can also create a new cluster from it: use the copy as the data
directory of one node, and start the others with empty directories.

A node that was behind the others lacks the newest messages. So if you have several
nodes, use the one for which extract prints the highest entry. The copy can contain
messages that were never confirmed. The node's directory does not change. Do not start
the old nodes again once you use the copy.`,
		Example: `  warren cluster extract --data /var/lib/warren --out /var/lib/warren-rescued`,
		Args:    command.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if data == "" || out == "" {
				return &command.UsageError{Text: "give the directory of the node with --data, and a new directory with --out"}
			}
			to, err := filepath.Abs(out)
			if err != nil {
				return err
			}
			done, err := replica.Extract(vfs.OS{}, filepath.Join(data, cluster.ReplicaDir), to)
			if errors.Is(err, vfs.ErrLocked) {
				return fmt.Errorf("the node with the data in %s runs: stop it first", data)
			}
			if err != nil {
				return fmt.Errorf("cannot copy the data of the node in %s: %w", data, err)
			}
			fmt.Fprintf(cmd.OutOrStdout(), "%d files with %d bytes, up to entry %d\n", done.Files, done.Bytes, done.Last)
			if done.Torn {
				return errors.New("this node had not received all data when it stopped, so the copied files contradict each other: use the data of another node. If there are none, rescue what you can with warren salvage")
			}
			return nil
		},
	}
	cmd.Flags().StringVar(&data, "data", "", "data `DIRECTORY` of the stopped node")
	cmd.Flags().StringVar(&out, "out", "", "new `DIRECTORY` for the broker's data")
	return cmd
}
