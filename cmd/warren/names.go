package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/warrenmq/warren/internal/cli"
	"github.com/warrenmq/warren/internal/cli/serve"
)

// arguments are those after the program's name. The container image has this program under the
// names of RabbitMQ's, too, because health checks and scripts call them.
func arguments(all []string) []string {
	switch name := filepath.Base(all[0]); name {
	case "rabbitmqctl", "rabbitmq-diagnostics", "rabbitmq-queues", "rabbitmq-streams", "rabbitmq-upgrade":
		return append([]string{"ctl", "--script-name=" + name}, all[1:]...)
	case "rabbitmq-plugins":
		return append([]string{"ctl", "--script-name=" + name, "plugins"}, all[1:]...)
	case "rabbitmq-server":
		return append([]string{"serve"}, all[1:]...)
	}
	return all[1:]
}

// leaveRoot runs before every command. ctl stays root, as RabbitMQ's tools do: it only talks to the broker.
func leaveRoot(args []string) {
	if len(args) > 0 && args[0] == "ctl" {
		return
	}
	if err := serve.LeaveRoot(os.Stderr); err != nil {
		fmt.Fprintf(os.Stderr, "warren: %v\n", err)
		os.Exit(1)
	}
}

// enterContainer is the entry point of the image. The command of a container is one of warren's, or
// else any program, as in RabbitMQ's image. That program then takes the place of this process.
func enterContainer(all []string) {
	if filepath.Base(all[0]) != "docker-entrypoint.sh" || len(all) < 2 || strings.HasPrefix(all[1], "-") ||
		slices.ContainsFunc(cli.Root().Commands(), func(c *cobra.Command) bool { return c.Name() == all[1] }) {
		return
	}
	program, err := exec.LookPath(all[1])
	if err != nil {
		return // warren says that it has no such command
	}
	err = syscall.Exec(program, all[1:], os.Environ())
	fmt.Fprintf(os.Stderr, "warren: cannot run %s: %v\n", program, err)
	os.Exit(1)
}
