package serve

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/warrenmq/warren/broker"
	"github.com/warrenmq/warren/internal/cli/command"
	"github.com/warrenmq/warren/internal/cli/config"
	"github.com/warrenmq/warren/internal/cli/local"
	"github.com/warrenmq/warren/internal/client/transfer"
	"github.com/warrenmq/warren/internal/mgmt/definitions"
	"github.com/warrenmq/warren/internal/platform/certificate"
	"github.com/warrenmq/warren/internal/platform/version"
	"github.com/warrenmq/warren/internal/storage/seglog"
	"github.com/warrenmq/warren/internal/storage/store"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

// drainTimeout is how long serve waits for clients to close their connections, and for the log to be
// written.
const drainTimeout = 10 * time.Second

// Command is "warren serve".
func Command() *cobra.Command {
	var file string
	var print bool
	cmd := &cobra.Command{
		Use:   "serve",
		Short: "Run a broker",
		Long: `Serve runs a broker until it gets SIGTERM or SIGINT (Ctrl-C). Then it tells its clients
that it is shutting down, waits up to 10 seconds for them, and exits with status 0.
SIGHUP makes it read its certificates again and reopen its log file.

The data directory (--data, ./warren-data by default) keeps durable queues, exchanges and
bindings, and the persistent messages in durable queues. They survive a restart, a crash
and a power loss. The broker confirms such a message only when it is on the disk. With
--memory, nothing survives a restart.

You can give each setting as a flag, as an environment variable (in brackets below) or in
a TOML file. Flags take precedence over variables, and variables over the file. The file
can also be a rabbitmq.conf. --print-config prints the result as a TOML file. The variables
RABBITMQ_DEFAULT_USER, _PASS and _VHOST work as in RabbitMQ's container image.

Users and virtual hosts from all these places are combined. If no user is configured, the
broker has the user guest with the password guest, who can only log in from this machine.`,
		Example: `  warren serve
  warren serve --data /var/lib/warren
  warren serve --memory --listen 127.0.0.1:5672 --listen '[::1]:5672'
  warren serve --user-hash "anna:$(warren hash-password)" --vhost shop
  warren serve --config warren.toml --print-config`,
		Args:        command.NoArgs,
		Annotations: map[string]string{ignoresHangup: ""},
		RunE: func(cmd *cobra.Command, _ []string) error {
			c, err := config.Load(config.Sources{File: file, Getenv: os.LookupEnv, Env: os.Environ(), RabbitDir: rabbitDir(), Flags: givenSettings(cmd)})
			if err != nil {
				return &command.UsageError{Text: err.Error()}
			}
			prepare := func(*slog.Logger) {}
			if local.InImage() {
				prepare = fitImage(c, mountedVolumes(), cmd.Flags().Changed("data") || os.Getenv("WARREN_DATA") != "")
			}
			if print {
				return c.Print(cmd.OutOrStdout())
			}
			return serve(cmd.Context(), c, prepare, cmd.OutOrStdout(), cmd.ErrOrStderr())
		},
	}
	cmd.Flags().SortFlags = false
	cmd.Flags().StringVar(&file, "config", "", "settings `FILE`, in TOML or a rabbitmq.conf [$"+config.FileEnv+"]")
	cmd.Flags().BoolVar(&print, "print-config", false, "print the effective settings and exit")
	addSettings(cmd.Flags(), config.Settings())
	return cmd
}

// settingFlag is the flag of a setting. Package config checks its values, so a wrong one
// is reported like a wrong value from any other source.
type settingFlag struct {
	setting config.Setting
	values  []string
}

func (f *settingFlag) String() string { return strings.Join(f.values, ",") }

// Type returns the name of the value in the help.
func (f *settingFlag) Type() string {
	if f.setting.Bool {
		return "bool"
	}
	return f.setting.Arg
}

func (f *settingFlag) Set(value string) error {
	if !f.setting.List {
		f.values = nil // the last value is used
	}
	f.values = append(f.values, value)
	return nil
}

// addSettings adds a flag for each of these settings.
func addSettings(flags *pflag.FlagSet, settings []config.Setting) {
	for _, s := range settings {
		usage := strings.ReplaceAll(s.Usage, "`", "'") + " [$" + s.Env + "]"
		if d := s.Default(); d != "" && !s.Bool {
			usage += " (default " + d + ")"
		}
		flags.Var(&settingFlag{setting: s}, s.Flag, usage)
		if s.Bool {
			flags.Lookup(s.Flag).NoOptDefVal = "true"
		}
	}
}

// givenSettings returns the values of the flags that are on the command line.
func givenSettings(cmd *cobra.Command) map[string][]string {
	given := map[string][]string{}
	cmd.Flags().Visit(func(f *pflag.Flag) {
		if s, ok := f.Value.(*settingFlag); ok {
			given[f.Name] = s.values
		}
	})
	return given
}

// serve runs a broker until ctx ends or a listener fails.
func serve(ctx context.Context, c *config.Config, prepare func(*slog.Logger), stdout, stderr io.Writer) error {
	tended, cancelTending := context.WithCancel(ctx)
	defer cancelTending()
	p := &process{}
	p.configure(c)
	go tendHeap(tended, &p.memoryLimit)
	if c.Data != "" {
		defer addProcessors()()
	}
	if c.Log.File != "" {
		var err error
		if p.log, err = openLogFile(c.Log.File); err != nil {
			return err
		}
		defer p.log.Close()
		stderr = p.log
	}
	lines := newLogQueue(stderr)
	logger := newLogger(c.Log, &p.logLevel, lines)
	defer lines.start(logger, drainTimeout)()
	for _, s := range c.Ignored {
		logger.Warn("this setting has no effect", "place", s.Place, "setting", s.Key, "reason", s.Reason)
	}
	prepare(logger)
	open, err := openListeners(ctx, c)
	if err != nil {
		return err
	}
	a := &app{c: c, logger: logger, serve: func(ctx context.Context, open *listeners, ready func()) error {
		if c.Cluster.On() {
			returnStartMemory()
			return serveCluster(ctx, c, open, p, logger, stdout, ready)
		}
		return serveAlone(ctx, c, open, p, logger, stdout, ready)
	}}
	return a.run(ctx, open)
}

// serveAlone runs a broker that is not in a cluster.
func serveAlone(ctx context.Context, c *config.Config, open *listeners, p *process, logger *slog.Logger, stdout io.Writer, ready func()) error {
	p.configure(c)
	if err := refuseNode(c.Data); err != nil {
		open.close()
		return err
	}
	b, err := broker.Open(broker.InProcess(broker.WithShovels(c.Broker(logger, version.Number()), transfer.Start), p.forOperators()))
	if err != nil {
		open.close()
		return openError(c.Data, err)
	}
	returnStartMemory()
	manager := findSupervisor(logger)
	defer manager.close()
	var reload func() error
	if c.TLS.On() {
		reload = b.ReloadCertificates
	}
	go handleHangup(ctx, reload, p.log, logger)
	failed := open.serve(b)
	defer open.serveOperators(b, logger)()
	fmt.Fprintf(stdout, "WarrenMQ %s listening on %s (%s)%s\n%s", version.Number(), open.amqpText(), where(c), open.moreText(), open.readyText())
	manager.tell("READY=1")
	logger.Info("Server startup complete")
	ready()
	watched, endWatching := context.WithCancel(context.WithoutCancel(ctx))
	defer endWatching()
	go manager.feedWatchdog(watched, watchdogInterval(), func(asked context.Context) error {
		if ctx.Err() != nil {
			return nil // it is closing its log; the service manager limits how long a stop may take
		}
		return b.Live(asked)
	})
	left := cap(failed)
	select {
	case <-ctx.Done():
		logger.Info("shutting down", "connections", b.ConnectionCount())
	case err = <-failed:
		left--
		err = fmt.Errorf("a listener failed: %w", err)
	case <-b.Failed():
		err = fmt.Errorf("the data directory %s has failed, so the broker has stopped; everything that was confirmed is on the disk: %w", c.Data, b.Err())
		logger.Error("stopping because the data directory has failed", "data", c.Data, "error", b.Err())
	}
	tellStopping(ctx, manager)
	drain, cancel := context.WithTimeout(context.WithoutCancel(ctx), drainTimeout)
	defer cancel()
	switch shutdownErr := b.Shutdown(drain); {
	case shutdownErr == nil:
	case errors.Is(shutdownErr, context.DeadlineExceeded):
		logger.Warn("some clients did not disconnect in time", "reason", shutdownErr)
	case err == nil:
		err = shutdownErr
	}
	if err == nil {
		err = b.Err() // the disk may have failed at the last moment
	}
	for range left {
		if serveErr := <-failed; !errors.Is(serveErr, broker.ErrClosed) && err == nil {
			err = serveErr
		}
	}
	if err == nil {
		logger.Info("stopped")
	}
	return err
}

// where returns the part of the start line that says what survives a restart.
func where(c *config.Config) string {
	if c.Data == "" {
		return "memory only: nothing survives a restart"
	}
	if path, err := filepath.Abs(c.Data); err == nil {
		return "data in " + path
	}
	return "data in " + c.Data
}

// openError says what to do if the certificates or the data directory cannot be used.
func openError(dir string, err error) error {
	var wrong *certificate.Error
	var file *definitions.FileError
	switch {
	case errors.As(err, &file):
		return file
	case errors.As(err, &wrong):
		return fmt.Errorf("the certificates for TLS cannot be used: %w", wrong)
	case dir == "":
		return err
	case errors.Is(err, vfs.ErrLocked):
		return fmt.Errorf("the data directory %s is in use by another broker: stop that broker, or choose another directory with --data", dir)
	case errors.Is(err, seglog.ErrDamaged):
		_, what, _ := strings.Cut(err.Error(), seglog.ErrDamaged.Error()+": ") // the beginning is already in the new text
		return fmt.Errorf("the data directory %s is damaged, and the broker has changed nothing: %s; "+
			"'warren check %s' shows what is wrong, and 'warren salvage %s NEWDIR' copies everything that can be read", dir, what, dir, dir)
	case errors.Is(err, store.ErrFormat):
		return fmt.Errorf("the data directory %s was written by a newer version, and the broker has changed nothing: %s; use that version", dir, plainOpen(dir, err))
	}
	hint := ""
	if errors.Is(err, fs.ErrPermission) {
		hint = "; the directory and all files in it must belong to the user who runs the broker"
		if uid := os.Getuid(); uid >= 0 { // there is none on Windows
			hint += fmt.Sprintf(": run 'chown -R %d %s' as root", uid, dir)
		}
		hint = cmp.Or(volumeHint(dir), hint)
	}
	return fmt.Errorf("the data directory %s cannot be used: %s%s", dir, plainOpen(dir, err), hint)
}

// plainOpen returns an error of broker.Open without its beginning, which names the package and the directory.
func plainOpen(dir string, err error) string {
	return strings.TrimPrefix(strings.TrimPrefix(err.Error(), "broker: "), "data directory "+dir+": ")
}

func newLogger(c config.Log, level *slog.LevelVar, w io.Writer) *slog.Logger {
	level.Set(c.Level)
	options := &slog.HandlerOptions{Level: level}
	if c.Format == "json" {
		return slog.New(slog.NewJSONHandler(w, options))
	}
	return slog.New(slog.NewTextHandler(w, options))
}
