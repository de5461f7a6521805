package definitions

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"

	"github.com/spf13/cobra"

	"github.com/warrenmq/warren/internal/cli/command"
	"github.com/warrenmq/warren/internal/cli/connect"
	"github.com/warrenmq/warren/internal/cli/stdio"
	"github.com/warrenmq/warren/internal/client/mgmtclient"
	"github.com/warrenmq/warren/internal/mgmt/definitions"
)

// Command is "warren definitions" with the subcommands export, import and check.
func Command() *cobra.Command {
	return command.NewGroup(&cobra.Command{
		Use:   "definitions (export | import | check) [FILE]",
		Short: "Export, import or check users, policies, queues and everything else that is defined",
		Long: `Definitions are everything that is configured or declared on a broker: virtual hosts,
users with their permissions and limits, policies, parameters, queues, exchanges and
bindings, but no messages. The file has RabbitMQ's format, so each broker can import
what the other one exports.`,
	}, exportCommand(), importCommand(), checkCommand())
}

// maxFileBytes limits the size of a file. The management API has the same limit.
const maxFileBytes = 20 << 20

// target is the broker of a command, and the virtual host if the command is about only
// one.
type target struct {
	api   connect.API
	to    connect.Target
	vhost string
}

func (t *target) addFlags(cmd *cobra.Command, usage string) {
	t.api.AddFlags(cmd, usage)
	t.to.AddFlags(cmd)
	cmd.Flags().StringVar(&t.vhost, "vhost", "", "only what belongs to this virtual host")
}

func (t *target) client(cmd *cobra.Command) (*mgmtclient.Client, error) {
	c, _, err := t.api.AlwaysClient(cmd, &t.to)
	return c, err
}

func exportCommand() *cobra.Command {
	var t target
	var reader string
	cmd := &cobra.Command{
		Use:   "export [FILE]",
		Short: "Write the definitions of a running broker to a file",
		Long: `Export gets all definitions from the management API of a WarrenMQ or RabbitMQ broker,
and writes them to FILE, or to stdout. They contain password hashes, so only you can
read the file.

With --for rabbitmq, it leaves out what RabbitMQ 4.3 would refuse, and lists it.`,
		Example: `  warren definitions export definitions.json
  warren definitions export --api http://rabbit:15672 | jq '.queues | length'
  warren definitions export --for rabbitmq for-rabbitmq.json`,
		Args: atMostOne,
		RunE: func(cmd *cobra.Command, args []string) error {
			query := url.Values{}
			if reader != "" {
				if reader != "rabbitmq" {
					return command.Usagef(cmd, "--for: %q is not rabbitmq", reader)
				}
				query.Set("for", reader)
			}
			c, err := t.client(cmd)
			if err != nil {
				return err
			}
			defer c.Close()
			raw, err := c.Definitions(cmd.Context(), t.vhost, query)
			if err != nil {
				return err
			}
			return write(cmd, args, raw)
		},
	}
	t.addFlags(cmd, "export reads from it (default: port 15672 on the host of --url)")
	cmd.Flags().StringVar(&reader, "for", "", "broker that will import the file, if not WarrenMQ: rabbitmq")
	return cmd
}

func atMostOne(cmd *cobra.Command, args []string) error {
	if len(args) > 1 {
		return command.Usagef(cmd, "give one file, got %d", len(args))
	}
	return nil
}

// write writes the definitions to the file in args, or to stdout, and reports what the
// broker has left out.
func write(cmd *cobra.Command, args []string, raw json.RawMessage) error {
	text, err := indented(raw)
	if err != nil {
		return err
	}
	if len(args) == 0 || args[0] == "-" {
		_, err = cmd.OutOrStdout().Write(text)
	} else {
		err = writeFile(args[0], text)
	}
	if err != nil {
		return err
	}
	var said struct {
		LeftOut []definitions.Remark `json:"left_out"`
	}
	if err := json.Unmarshal(raw, &said); err != nil {
		return err
	}
	for _, x := range said.LeftOut {
		x.Outcome = "left out"
		fmt.Fprintln(cmd.ErrOrStderr(), stdio.OneLine(x.String()))
	}
	return nil
}

// writeFile replaces the file only after the new one is complete.
func writeFile(name string, text []byte) error {
	if info, err := os.Stat(name); err == nil && !info.Mode().IsRegular() {
		return os.WriteFile(name, text, 0o600) // for a pipe, or /dev/stdout
	}
	part := name + ".part"
	if err := os.WriteFile(part, text, 0o600); err != nil {
		return err
	}
	if err := os.Rename(part, name); err != nil {
		return errors.Join(err, os.Remove(part))
	}
	return nil
}

// read reads the file that a command names; "-" means stdin.
func read(cmd *cobra.Command, name string) ([]byte, error) {
	in := cmd.InOrStdin()
	if name != "-" {
		f, err := os.Open(name)
		if err != nil {
			return nil, err
		}
		defer f.Close()
		in = f
	}
	raw, err := io.ReadAll(io.LimitReader(in, maxFileBytes+1))
	if err == nil && len(raw) > maxFileBytes {
		err = fmt.Errorf("%s is larger than %d MiB", name, maxFileBytes>>20)
	}
	return raw, err
}
