package ctl

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/warrenmq/warren/internal/cli/command"
	"github.com/warrenmq/warren/internal/cli/connect"
	brokerstatus "github.com/warrenmq/warren/internal/core/status"
)

// defaultTimeout is the default of rabbitmqctl.
const defaultTimeout = time.Minute

// options are the flags that all verbs have.
type options struct {
	to     connect.Target
	api    connect.API
	vhost  string
	node   string // the name of an Erlang node
	script string // the name of RabbitMQ's tool by which the program was called
	output output
}

// Command is "warren ctl".
func Command() *cobra.Command {
	o := &options{}
	cmd := &cobra.Command{
		Use:   "ctl",
		Short: "Administer a broker with the verbs of rabbitmqctl",
		Long: `Ctl does what rabbitmqctl, rabbitmq-diagnostics and rabbitmqadmin do. It uses the
management API of WarrenMQ or RabbitMQ, and needs neither Erlang nor a cookie.

Set the address of the API with --api or $WARREN_API. By default, it is the usual port on
the host of the AMQP URL. The user, password and virtual host also come from the AMQP URL,
unless you set them with --api or -p.

Beside a WarrenMQ, as the broker's user, it needs no password: without an AMQP URL it uses
the broker's local socket.`,
		Example: `  warren ctl status
  warren ctl list_queues name messages consumers
  warren ctl add_user anna secret
  warren ctl set_permissions -p / anna '.*' '.*' '.*'
  warren ctl list_policies_that_match orders
  warren ctl --api https://mq.example.com:15671 check_alarms`,
		Args: cobra.ArbitraryArgs,
		RunE: func(cmd *cobra.Command, args []string) error {
			return o.withoutVerb(cmd, args)
		},
	}
	o.addFlags(cmd)
	for i, s := range Verbs() {
		group := strconv.Itoa(i)
		cmd.AddGroup(&cobra.Group{ID: group, Title: s.Title + ":"})
		for _, v := range s.Verbs {
			sub := v.command(o)
			sub.GroupID = group
			cmd.AddCommand(sub)
		}
	}
	return cmd
}

// withoutVerb answers a command line whose first word is no verb.
func (o *options) withoutVerb(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return command.Group(cmd, args)
	}
	switch args[0] {
	case "help":
		about, _, err := cmd.Find(args[1:])
		if err != nil || about == cmd && len(args) > 1 {
			return command.Group(cmd, args[1:]) // it says that there is no such verb
		}
		return about.Help()
	case "version": // RabbitMQ's tools print their own, also while the broker is down
		_, err := fmt.Fprintln(cmd.OutOrStdout(), brokerstatus.DefaultVersion)
		return err
	}
	if why := Elsewhere()[args[0]]; why != "" {
		return command.Usagef(cmd, "%s is not here: %s", args[0], why)
	}
	return command.Group(cmd, args)
}

// addFlags adds the flags that all verbs share. They may also come before the verb.
func (o *options) addFlags(cmd *cobra.Command) {
	connection := &cobra.Command{}
	o.to.AddFlags(connection)
	o.api.AddFlags(connection, "default $"+connect.APIEnv+", else the usual port on the host of --url")
	connection.Flags().VisitAll(func(f *pflag.Flag) {
		if f.Name == "timeout" {
			o.to.Timeout = defaultTimeout
			f.Shorthand, f.Value, f.DefValue = "t", (*seconds)(&o.to.Timeout), defaultTimeout.String()
			f.Usage = "time for each request, in seconds or with a unit"
		}
		cmd.PersistentFlags().AddFlag(f)
	})
	f := cmd.PersistentFlags()
	f.StringVarP(&o.vhost, "vhost", "p", "", "virtual host (default that of --url)")
	o.output.addFlags(f)
	f.StringVarP(&o.node, "node", "n", "", "`NAME@HOST`: use the broker on this host; without a host, the one on this machine")
	f.StringVar(&o.script, "script-name", "", "")
	// These have no meaning without Erlang, but are in many scripts.
	f.BoolP("longnames", "l", false, "")
	f.String("erlang-cookie", "", "")
	f.Bool("print-stacktrace", false, "")
	for _, name := range []string{"longnames", "erlang-cookie", "script-name", "print-stacktrace"} {
		_ = f.MarkHidden(name) // fails only if there is no such flag
	}
}

// hostOf returns the host that the name of an Erlang node stands for. A name without a host,
// such as "rabbit", and the name of this machine stand for this machine.
func hostOf(node string) string {
	_, host, _ := strings.Cut(node, "@")
	own, err := os.Hostname()
	short, _, _ := strings.Cut(own, ".")
	if host == "" || err == nil && (host == own || host == short) {
		return "localhost"
	}
	return host
}

// seconds is a duration that can also be written as a number of seconds, as in
// rabbitmqctl.
type seconds time.Duration

func (s *seconds) String() string { return time.Duration(*s).String() }
func (s *seconds) Type() string   { return "duration" }

// Set implements pflag.Value.
func (s *seconds) Set(text string) error {
	if n, err := strconv.ParseUint(text, 10, 31); err == nil {
		text = fmt.Sprintf("%ds", n)
	}
	d, err := time.ParseDuration(text)
	if err == nil && d <= 0 {
		err = fmt.Errorf("%s is not a valid timeout", text)
	}
	*s = seconds(d)
	return err
}

// command returns the cobra command for a verb.
func (v *Verb) command(o *options) *cobra.Command {
	long := v.Short + "."
	if v.Differs != "" {
		long += "\n\nUnlike RabbitMQ's: " + v.Differs + "."
	}
	cmd := &cobra.Command{
		Use: v.Name + " " + v.Args, Short: v.Short, Long: long,
		Args: func(cmd *cobra.Command, args []string) error {
			if !v.fits(len(args)) {
				return command.WrongArgs(cmd, orNothing(v.Args), len(args))
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error { return o.run(cmd, v, args) },
	}
	for _, f := range v.flags {
		if f.isSwitch {
			cmd.Flags().BoolP(f.name, f.short, false, f.usage)
		} else {
			cmd.Flags().StringP(f.name, f.short, f.initial, f.usage)
		}
	}
	return cmd
}

func orNothing(args string) string {
	if args == "" {
		return "no argument"
	}
	return args
}

func (o *options) run(cmd *cobra.Command, v *Verb, args []string) error {
	if cmd.Flags().Changed("node") {
		if cmd.Flags().Changed("api") {
			return command.Usagef(cmd, "--node and --api both choose the broker: use one of them")
		}
		o.api.OnHost(hostOf(o.node))
	}
	if err := o.output.check(cmd); err != nil {
		return err
	}
	c := &call{cmd: cmd, args: args, vhost: o.vhost, output: &o.output, to: &o.to, asRabbit: o.asRabbit()}
	c.connect = func() error {
		api, uri, err := o.api.AlwaysClient(cmd, &o.to)
		if err != nil {
			return err
		}
		c.api, c.user, c.socket = api, uri.Username, o.preferSocket(cmd, api)
		if !cmd.Flags().Changed("vhost") {
			c.vhost = uri.Vhost
		}
		return nil
	}
	defer func() {
		if c.api != nil {
			c.api.Close()
		}
	}()
	if !v.local {
		if err := c.connect(); err != nil {
			return err
		}
	}
	return v.run(c)
}
