package cli

import (
	"context"
	"crypto/tls"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/warrenmq/warren/internal/cli/connect"
	"github.com/warrenmq/warren/internal/cli/ctl"
	"github.com/warrenmq/warren/internal/cli/datadir"
	"github.com/warrenmq/warren/internal/client/mgmtclient"
	"github.com/warrenmq/warren/internal/core/exchange"
)

// completeTime limits how long the shell waits for the broker after TAB was pressed.
const completeTime = time.Second

// completeTimeKey is for a context with another limit. A test needs it, because a busy machine can take a second.
type completeTimeKey struct{}

func completeLimit(cmd *cobra.Command) time.Duration {
	if limit, ok := cmd.Context().Value(completeTimeKey{}).(time.Duration); ok {
		return limit
	}
	return completeTime
}

// completion says how to complete an argument or the value of a flag.
type completion struct {
	names  string   // the list in the management API: "queues", "exchanges", "vhosts", "users" ...
	values []string // fixed values
	dirs   bool     // directories
	exts   []string // files with these extensions
	files  bool     // any file
}

// argumentCompletions returns the completions of the commands' arguments, by the path of
// the command without "warren". If more is set, the last one also applies to all
// following arguments.
func argumentCompletions() map[string]struct {
	each []completion
	more bool
} {
	queue, exchange, dir := completion{names: "queues"}, completion{names: "exchanges"}, completion{dirs: true}
	type list = struct {
		each []completion
		more bool
	}
	one := func(c ...completion) list { return list{each: c} }
	many := list{each: []completion{queue}, more: true}
	all := map[string]list{
		"consume": one(queue), "get": one(queue), "purge": one(queue),
		"delete queue": one(queue), "declare queue": one(queue), "delete exchange": one(exchange), "declare exchange": one(exchange),
		"bind": one(exchange, queue), "unbind": one(exchange, queue),
		"dlq ls": one(queue), "dlq show": one(queue), "dlq redrive": one(queue), "dlq purge": one(queue), "dlq export": one(queue), "dlq import": one(queue),
		"topology plan": many, "topology apply": many, "topology verify": many, "doctor": many,
		"check": one(dir), "dump": one(dir), "salvage": one(dir, dir), "upgrade-format": one(dir), "backup": one(dir, dir), "restore": one(dir, dir),
	}
	for _, section := range ctl.Verbs() {
		for _, v := range section.Verbs {
			var each []completion
			names, more := v.Arguments()
			for _, name := range names {
				each = append(each, ctlCompletion(name, &v))
			}
			all["ctl "+v.Name] = list{each, more}
		}
	}
	return all
}

// ctlCompletion completes an argument of warren ctl, according to the argument's name.
func ctlCompletion(argument string, v *ctl.Verb) completion {
	switch argument {
	case "COLUMN":
		return completion{values: v.Columns}
	case "TAG":
		return completion{values: []string{"administrator", "monitoring", "policymaker", "management", "impersonator"}}
	case "LIMIT":
		return completion{values: []string{"all", "max-connections", "max-channels"}}
	case "FILE", "PIDFILE":
		return completion{files: true}
	}
	return completion{names: map[string]string{"QUEUE": "queues", "EXCHANGE": "exchanges", "VHOST": "vhosts", "USER": "users",
		"CONNECTION": "connections", "POLICY": "policies", "OPERATOR_POLICY": "operator-policies"}[argument]}
}

// flagCompletions returns the completions of flags, by the name of the flag or by command
// and flag. A flag that is missing here takes a text that cannot be suggested.
func flagCompletions() map[string]completion {
	queue, exchanges, vhost := completion{names: "queues"}, completion{names: "exchanges"}, completion{names: "vhosts"}
	values := func(list ...string) completion { return completion{values: list} }
	pem := completion{exts: []string{"pem", "crt", "cer", "key"}}
	var kinds completion
	for _, t := range exchange.Types() {
		kinds.values = append(kinds.values, string(t.Type))
	}
	workQueue := values("auto", "quorum", "classic")
	return map[string]completion{
		"queue": queue, "to-queue": queue, "from-queue": queue,
		"exchange": exchanges, "to-exchange": exchanges, "from-exchange": exchanges, "dead-letter-exchange": exchanges, "alternate-exchange": exchanges,
		"vhost": vhost, "serve vhost": {},
		"declare queue type": values("classic", "quorum"), "overflow": values("drop-head", "reject-publish", "reject-publish-dlx"),
		"declare exchange type": kinds, "bench type": kinds, "flag": values("persistent", "mandatory"),
		"dump type": {values: datadir.RecordTypes()}, "topology plan type": workQueue, "topology apply type": workQueue, "topology verify type": workQueue,
		"server":    values("warren", "rabbitmq:4.3", "rabbitmq:4.2", "rabbitmq:3.13", "rabbitmq:3.10"),
		"reason":    values("permanent", "attempts", "rejected", "expired", "maxlen", "delivery_limit", "no-queue", "unreadable"),
		"log-level": values("debug", "info", "warn", "error"), "log-format": values("text", "json"),
		"formatter": values(ctl.Formatters()...), "object-type": values("queue", "exchange"), "apply-to": values("all", "queues", "exchanges", "classic_queues", "quorum_queues", "streams"),
		"default-queue-type": values("classic", "quorum"),
		"management":         values("off"), "config": {exts: []string{"toml"}}, "content-type": values("application/json", "text/plain", "application/octet-stream"),
		"data": {dirs: true}, "out": {dirs: true}, "report": {dirs: true}, "disk": {dirs: true},
		"file": {files: true}, "output": {files: true}, "tls-ca": pem, "tls-cert": pem, "tls-key": pem,
	}
}

// addCompletions lets the shell complete the arguments and flag values of all commands.
func addCompletions(root *cobra.Command) {
	arguments, flags := argumentCompletions(), flagCompletions()
	var walk func(*cobra.Command)
	walk = func(cmd *cobra.Command) {
		path := strings.TrimPrefix(cmd.CommandPath(), root.Name()+" ")
		a := arguments[path]
		if !cmd.HasSubCommands() {
			cmd.ValidArgsFunction = func(cmd *cobra.Command, args []string, begun string) ([]string, cobra.ShellCompDirective) {
				switch n := len(args); {
				case n < len(a.each):
					return a.each[n].complete(cmd, args, begun)
				case a.more:
					return a.each[len(a.each)-1].complete(cmd, args, begun)
				}
				return nil, cobra.ShellCompDirectiveNoFileComp
			}
		}
		cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
			c, known := flags[path+" "+f.Name]
			if !known && f.Value.Type() != "bool" {
				c = flags[f.Name]
			}
			_ = cmd.RegisterFlagCompletionFunc(f.Name, c.complete) // fails only if the flag already has a completion
		})
		for _, sub := range cmd.Commands() {
			walk(sub)
		}
	}
	walk(root)
}

// complete answers the shell. It does not report errors.
func (c completion) complete(cmd *cobra.Command, args []string, begun string) ([]string, cobra.ShellCompDirective) {
	switch {
	case c.dirs:
		return nil, cobra.ShellCompDirectiveFilterDirs
	case len(c.exts) > 0:
		return c.exts, cobra.ShellCompDirectiveFilterFileExt
	case c.files:
		return nil, cobra.ShellCompDirectiveDefault
	case c.names != "":
		return c.live(cmd, args, begun), cobra.ShellCompDirectiveNoFileComp
	}
	return slices.DeleteFunc(slices.Clone(c.values), func(v string) bool { return !strings.HasPrefix(v, begun) }), cobra.ShellCompDirectiveNoFileComp
}

// live returns names from the broker, if its management API answers in time.
func (c completion) live(cmd *cobra.Command, args []string, begun string) []string {
	api, vhost := completionAPI(cmd)
	if api == nil {
		return nil
	}
	defer api.Close()
	ctx, cancel := context.WithTimeout(cmd.Context(), completeLimit(cmd))
	defer cancel()
	names, err := api.Names(ctx, c.names, vhost, begun)
	if err != nil {
		return nil
	}
	return slices.DeleteFunc(names, func(n string) bool { return n == "" || slices.Contains(args, n) })
}

// completionAPI returns the management API of the broker on the command line. This is the
// one in --api, or otherwise connect.UsualAPI.
func completionAPI(cmd *cobra.Command) (api *mgmtclient.Client, vhost string) {
	text := func(flag string) string {
		f := cmd.Flags().Lookup(flag)
		if f == nil || !f.Changed {
			return ""
		}
		if list, ok := f.Value.(pflag.SliceValue); ok { // bench accepts several URLs
			all := list.GetSlice()
			return all[len(all)-1]
		}
		return f.Value.String()
	}
	to := connect.Target{URL: text("url"), TLSCA: text("tls-ca"), TLSCert: text("tls-cert"), TLSKey: text("tls-key"),
		TLSName: text("tls-server-name"), TLSInsecure: text("tls-insecure") == "true"}
	_, uri, err := to.Address(cmd)
	if err != nil {
		return nil, ""
	}
	base := text("api")
	if base == "" {
		base = connect.UsualAPI(uri)
	}
	var secure *tls.Config
	if strings.HasPrefix(base, "https:") {
		if secure, err = to.TLSConfig(cmd, true, ""); err != nil {
			return nil, ""
		}
	}
	api, err = mgmtclient.New(mgmtclient.Config{URL: base, User: uri.Username, Password: uri.Password, Timeout: completeLimit(cmd), TLS: secure})
	if err != nil {
		return nil, ""
	}
	return api, uri.Vhost
}
