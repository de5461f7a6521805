// Package ui has the command "warren ui", which serves the broker's web page for a
// RabbitMQ that runs elsewhere. Package uiproxy does the work. The goroutine that calls
// cli.Run waits until the server has ended.
package ui

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/warrenmq/warren/internal/cli/command"
	"github.com/warrenmq/warren/internal/cli/connect"
	"github.com/warrenmq/warren/internal/client/uiproxy"
)

const (
	readHeaderWithin = 10 * time.Second
	idleWithin       = 2 * time.Minute
	endWithin        = 5 * time.Second
)

// Command is "warren ui".
func Command() *cobra.Command {
	var to connect.Target
	var api, listen, jobsDir string
	var hosts []string
	cmd := &cobra.Command{
		Use:   "ui [--api URL] [--url URL]",
		Short: "Serve the web page for a RabbitMQ that runs elsewhere",
		Long: `Ui serves WarrenMQ's web page for a RabbitMQ broker: its topology, its dead letters, and
jobs that move, redrive or delete many messages. Log in on the page with a user of that
RabbitMQ; the page ignores the user and password in the URLs.

AMQP can only show a message by taking it from its queue. While you look at messages,
consumers do not get them. The messages go back when you say so, or a minute after you
last looked at them, and are then marked redelivered. Ui refuses to look into a queue
where that would drop or delay messages, such as a quorum queue with a delivery limit
before RabbitMQ 4.3. It changes nothing unless --url and --api are the same broker.

Only this machine can open the page, unless you set --listen. The page uses plain HTTP, so
put a proxy with TLS in front of it before you give others access.`,
		Example: `  warren ui
  warren ui --api https://rabbit:15671 --url amqps://rabbit:5671
  warren ui --listen :15673 --host mq.example.com`,
		Args: command.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			raw, uri, amqpTLS, err := to.Resolve(cmd)
			if err != nil {
				return err
			}
			if api == "" {
				if cmd.Flags().Changed("api") {
					return command.Usagef(cmd, "--api is empty")
				}
				api = connect.UsualAPI(uri)
			}
			if !cmd.Flags().Changed("jobs-dir") {
				if cache, err := os.UserCacheDir(); err == nil {
					jobsDir = filepath.Join(cache, "warren-ui")
				}
			}
			c := uiproxy.Config{API: api, AMQP: raw, AMQPTLS: amqpTLS, Hosts: hosts, JobsDir: jobsDir, Now: time.Now,
				Logger: slog.New(slog.NewTextHandler(cmd.ErrOrStderr(), nil))}
			if jobsDir == "" && !cmd.Flags().Changed("jobs-dir") {
				c.Logger.Warn("jobs cannot be resumed after a restart, because you have no cache directory: set --jobs-dir")
			}
			if strings.HasPrefix(api, "https://") {
				if c.APITLS, err = to.TLSConfig(cmd, true, ""); err != nil {
					return err
				}
			}
			return serve(cmd, c, listen)
		},
	}
	to.AddFlags(cmd)
	cmd.Flags().StringVar(&api, "api", "", "management API of the RabbitMQ (default: port 15672 of the host of --url, or 15671 with TLS)")
	cmd.Flags().StringVar(&listen, "listen", "127.0.0.1:15673", "`HOST:PORT` on which to serve the page")
	cmd.Flags().StringVar(&jobsDir, "jobs-dir", "", "`DIRECTORY` where the progress of jobs survives a restart; empty for none (default: warren-ui in your cache directory)")
	cmd.Flags().StringArrayVar(&hosts, "host", nil, "`NAME` in the address that browsers use for the page, if it is neither localhost nor this machine's name; repeat for more")
	return cmd
}

// serve runs until the command's context ends.
func serve(cmd *cobra.Command, c uiproxy.Config, address string) error {
	s, err := uiproxy.New(c)
	if err != nil {
		return command.Usagef(cmd, "%s", err)
	}
	defer s.Close()
	l, err := net.Listen("tcp", address)
	if err != nil {
		return fmt.Errorf("cannot listen on %s: %w", address, err)
	}
	server := &http.Server{Handler: s, ReadHeaderTimeout: readHeaderWithin, IdleTimeout: idleWithin}
	ended := context.AfterFunc(cmd.Context(), func() {
		closing, cancel := context.WithTimeout(context.Background(), endWithin)
		defer cancel()
		_ = server.Shutdown(closing) // clients that are not done by then are cut off
	})
	defer ended()
	fmt.Fprintf(cmd.OutOrStdout(), "web page for the RabbitMQ at %s on http://%s\n", apiName(c.API), l.Addr())
	if err := server.Serve(l); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

// apiName returns a URL for messages, without a password that it may contain.
func apiName(api string) string {
	scheme, rest, _ := strings.Cut(api, "://")
	return scheme + "://" + rest[strings.LastIndex(rest, "@")+1:]
}
