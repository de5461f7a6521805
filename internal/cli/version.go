package cli

import (
	"fmt"
	"runtime"

	"github.com/spf13/cobra"

	"github.com/warrenmq/warren/internal/cli/command"
	"github.com/warrenmq/warren/internal/platform/version"
)

// printVersion carries out "warren version" and "warren --version".
func printVersion(cmd *cobra.Command, _ []string) error {
	built := ""
	if commit := version.Commit(); commit != "" {
		built = " (" + commit + ")"
	}
	_, err := fmt.Fprintf(cmd.OutOrStdout(), "WarrenMQ %s%s %s %s/%s\n", version.Number(), built, runtime.Version(), runtime.GOOS, runtime.GOARCH)
	return err
}

func versionCommand() *cobra.Command {
	return &cobra.Command{Use: "version", Short: "Print the version", Args: command.NoArgs, RunE: printVersion}
}
